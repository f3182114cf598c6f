//! `medulla cohort`: the patients that a query selects, stored with the query as a FHIR Group.

use std::collections::BTreeSet;

use bytes::Bytes;
use clap::Subcommand;
use hyper::Method;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::formatting::at;
use super::measure::explain_hidden_identities;
use super::spreadsheet;
use crate::client::http::{HttpRequest, percent_encode};
use crate::client::remote::{Api, Remote, failure_from_response};
use crate::failure::Failure;
use crate::screen::Screen;

/// The system URI of the identifier and the code of a cohort's Group.
const SYSTEM: &str = "urn:medulla:cohort";
/// The Group extension that contains the cohort's query.
const QUERY_EXTENSION: &str = "urn:medulla:question";
/// Maximum number of members of a Group that can still be exported.
const MEMBERS_MAX: usize = 100_000;
/// The page size when searching for Groups.
const PAGE: usize = 100;

/// Save the patients that a query selects as a named cohort
#[derive(Debug, Clone, Subcommand)]
#[command(
    after_help = "Examples:\n  medulla cohort list\n\nA cohort is a FHIR Group: `medulla export \
        --group ID` exports its members' records, and\n`medulla measure run MEASURE --cohort \
        NAME` evaluates a measure on them."
)]
pub enum CohortCommand {
    /// Save the patients that a SELECT returns as a cohort
    #[command(after_help = "Example:\n  medulla cohort keep intensive-care \\\n    \
        \"select patient_key from stay where unit like 'ICU%'\"")]
    Keep {
        /// The cohort name: lowercase letters, digits and hyphens
        #[arg(value_name = "NAME")]
        name: String,
        /// A SELECT with the column `patient_key`
        #[arg(value_name = "SELECT")]
        question: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// List the cohorts
    #[command(after_help = "Example:\n  medulla cohort list")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Rerun a cohort's query, and show which patients were added and removed
    #[command(after_help = "Example:\n  medulla cohort renew intensive-care")]
    Renew {
        /// The cohort name
        #[arg(value_name = "NAME")]
        name: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Remove a cohort; patient records are not affected
    #[command(after_help = "Example:\n  medulla cohort remove intensive-care")]
    Remove {
        /// The cohort name
        #[arg(value_name = "NAME")]
        name: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: CohortCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        CohortCommand::Keep { name, question, remote } => {
            create_cohort(&remote.api("HOPERAT")?, &name, &question, &screen).await
        }
        CohortCommand::List { remote } => list(&remote.api("HOPERAT")?, &screen).await,
        CohortCommand::Renew { name, remote } => {
            renew(&remote.api("HOPERAT")?, &name, &screen).await
        }
        CohortCommand::Remove { name, remote } => {
            let api = remote.api("HOPERAT")?;
            let group = find_cohort(&api, &name).await?;
            let path = format!("/fhir/Group/{}", percent_encode(&at(&group, "/id")));
            write(&api, Method::DELETE, path, &Value::Null).await?;
            screen.say(format!("removed {name}"));
            screen.result(&json!({ "name": name }));
            Ok(())
        }
    }
}

async fn write(api: &Api, method: Method, path: String, body: &Value) -> Result<Value, Failure> {
    let body = if body.is_null() { Bytes::new() } else { Bytes::from(body.to_string()) };
    let mut question = HttpRequest::new(method, path, body);
    question.content_type = "application/fhir+json";
    let answer = api.http.ask(question).await.map_err(|error| api.unreachable(&error))?;
    if !(200..300).contains(&answer.status) {
        return Err(fhir_failure(&answer));
    }
    Ok(serde_json::from_slice(&answer.body).unwrap_or_default())
}

/// Converts an error response with a FHIR `OperationOutcome` to a failure.
fn fhir_failure(answer: &crate::client::http::HttpResponse) -> Failure {
    let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    let issue = &body["issue"][0];
    let text = issue["diagnostics"].as_str().or_else(|| issue["details"]["text"].as_str());
    let code = issue["details"]["coding"][0]["code"].as_str().map(str::to_owned);
    match text {
        Some(text) => Failure::Failed { code, message: text.to_owned() },
        None => failure_from_response(answer),
    }
}

/// Returns the Groups whose cohort identifier matches `value`.
async fn groups(api: &Api, value: &str) -> Result<Vec<Value>, Failure> {
    let token = percent_encode(&format!("{SYSTEM}|{value}"));
    let mut path = format!("/fhir/Group?identifier={token}&_count={PAGE}");
    let mut found = Vec::new();
    loop {
        let page = write(api, Method::GET, path, &Value::Null).await?;
        let entries = page["entry"].as_array().into_iter().flatten();
        found.extend(entries.map(|entry| entry["resource"].clone()));
        let links = page["link"].as_array().into_iter().flatten();
        let next = links.filter(|link| link["relation"] == "next").find_map(|link| {
            let url = link["url"].as_str()?;
            url.find("/fhir").map(|start| url[start..].to_owned())
        });
        match next {
            Some(next) => path = next,
            None => return Ok(found),
        }
    }
}

async fn find_cohort(api: &Api, name: &str) -> Result<Value, Failure> {
    let found = groups(api, name).await?.into_iter().next();
    found.ok_or_else(|| {
        Failure::failed(format!(
            "there is no cohort {name}: `medulla cohort list` lists the cohorts"
        ))
    })
}

/// Rephrases an error in terms of the user's query rather than the query that wraps it.
fn explain_query_failure(failure: Failure) -> Failure {
    match explain_hidden_identities(failure) {
        Failure::Failed { code, message } if message.contains("no column patient_key") => {
            let message =
                "the query returns no column patient_key, which identifies the cohort's members";
            Failure::Failed { code, message: message.to_owned() }
        }
        other @ (Failure::Usage { .. } | Failure::Failed { .. } | Failure::Checked) => other,
    }
}

/// Returns the sorted ids of the patients that a query selects, and the store version that was
/// queried.
async fn members(api: &Api, question: &str) -> Result<(BTreeSet<String>, Value), Failure> {
    let (mut found, mut version) = (BTreeSet::new(), Value::Null);
    let question = question.trim().trim_end_matches(';');
    loop {
        let after = found.last().map_or(String::new(), |last: &String| last.replace('\'', "''"));
        // Join through `person`, so that a merged record resolves to the surviving record.
        let query = format!(
            "SELECT DISTINCT p.patient_id FROM (\n{question}\n) AS q \
             JOIN person r ON r.record_key = q.patient_key \
             JOIN patient p ON p.patient_key = r.patient_key \
             WHERE p.patient_id > '{after}' ORDER BY 1"
        );
        let mut request = json!({ "query": query });
        if !version.is_null() {
            request["version"] = version;
        }
        let answer =
            api.post("/api/v1/sql".to_owned(), &request).await.map_err(explain_query_failure)?;
        // If the lake is behind or incomplete, fail instead of warning: the cohort is stored, and
        // later users would not see the warning.
        let behind = (answer["is_fresh"] == false).then(|| super::sql::BEHIND.to_owned());
        if let Some(message) = behind.or_else(|| super::sql::incomplete_tables(&answer).next()) {
            let code = Some(ErrorCode::Inconsistent.as_str().to_owned());
            return Err(Failure::Failed { code, message });
        }
        let rows = answer["rows"].as_array().into_iter().flatten();
        found.extend(rows.filter_map(|row| row[0].as_str().map(str::to_owned)));
        version = answer["version"].clone();
        if found.len() > MEMBERS_MAX {
            let reason = format!("a cohort has at most {MEMBERS_MAX} members: narrow the query");
            return Err(Failure::failed(reason));
        }
        if answer["truncated"] != true {
            return Ok((found, version));
        }
    }
}

fn group(name: &str, question: &str, members: &BTreeSet<String>) -> Value {
    let member = |id: &String| json!({ "entity": { "reference": format!("Patient/{id}") } });
    let members: Vec<Value> = members.iter().map(member).collect();
    let mut group = json!({
        "resourceType": "Group",
        "extension": [{ "url": QUERY_EXTENSION, "valueString": question }],
        "identifier": [{ "system": SYSTEM, "value": name }],
        "active": true, "type": "person", "actual": true,
        "code": { "coding": [{ "system": SYSTEM, "code": name }] },
        "name": name, "quantity": members.len(),
    });
    // Omit `member` if it is empty, because FHIR allows neither empty arrays nor nulls.
    if !members.is_empty() {
        group["member"] = Value::Array(members);
    }
    group
}

async fn create_cohort(
    api: &Api,
    name: &str,
    question: &str,
    screen: &Screen,
) -> Result<(), Failure> {
    let is_plain = |sign: u8| sign.is_ascii_lowercase() || sign.is_ascii_digit() || sign == b'-';
    if name.is_empty() || name.len() > 60 || !name.bytes().all(is_plain) {
        let reason = "a cohort name consists of at most 60 lowercase letters, digits and hyphens";
        return Err(Failure::usage(reason));
    }
    if !groups(api, name).await?.is_empty() {
        let reason = format!(
            "there is a cohort {name} already: `medulla cohort renew {name}` reruns its query, \
             and `medulla cohort remove {name}` frees the name"
        );
        return Err(Failure::failed(reason));
    }
    let (members, version) = members(api, question).await?;
    let made = group(name, question, &members);
    let made = write(api, Method::POST, "/fhir/Group".to_owned(), &made).await?;
    let id = at(&made, "/id");
    screen.say(format!("kept {name}: {} patients, as Group/{id}", members.len()));
    screen.result(&json!({
        "name": name, "group": id, "members": members.len(), "version": version,
    }));
    Ok(())
}

/// Returns the query stored in a cohort's Group.
fn stored_query(group: &Value) -> Option<&str> {
    let extensions = group["extension"].as_array()?;
    extensions.iter().find(|one| one["url"] == QUERY_EXTENSION)?["valueString"].as_str()
}

async fn list(api: &Api, screen: &Screen) -> Result<(), Failure> {
    let columns = ["name", "patients", "group", "renewed_at", "question"];
    let rows: Vec<Vec<Value>> = groups(api, "")
        .await?
        .iter()
        .map(|group| {
            let question = stored_query(group).unwrap_or_default();
            let question = question.split_whitespace().collect::<Vec<_>>().join(" ");
            let renewed_at = group["meta"]["lastUpdated"].clone();
            let size = group["quantity"].clone();
            vec![group["name"].clone(), size, group["id"].clone(), renewed_at, json!(question)]
        })
        .collect();
    if rows.is_empty() {
        screen.say("there are no cohorts: see `medulla cohort keep --help`");
    } else {
        spreadsheet::table(&columns, &rows).print(screen);
    }
    screen.result(&Value::Array(spreadsheet::objects(&columns, &rows)));
    Ok(())
}

async fn renew(api: &Api, name: &str, screen: &Screen) -> Result<(), Failure> {
    let known = find_cohort(api, name).await?;
    let question = stored_query(&known);
    let question = question.ok_or_else(|| {
        Failure::failed(format!(
            "the Group of {name} has no query: remove the cohort and create it again"
        ))
    })?;
    let before: BTreeSet<String> = known["member"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|member| member["entity"]["reference"].as_str()?.strip_prefix("Patient/"))
        .map(str::to_owned)
        .collect();
    let (now, version) = members(api, question).await?;
    let came: Vec<&String> = now.difference(&before).collect();
    let left: Vec<&String> = before.difference(&now).collect();
    if !came.is_empty() || !left.is_empty() {
        let id = at(&known, "/id");
        let mut renewed = group(name, question, &now);
        renewed["id"] = json!(id);
        write(api, Method::PUT, format!("/fhir/Group/{}", percent_encode(&id)), &renewed).await?;
    }
    came.iter().for_each(|patient| screen.say(format!("came  {patient}")));
    left.iter().for_each(|patient| screen.say(format!("left  {patient}")));
    let counts = (now.len(), came.len(), left.len());
    screen.say(format!("{name}: {} patients, {} came, {} left", counts.0, counts.1, counts.2));
    screen.result(&json!({
        "name": name, "members": now.len(), "came": came, "left": left, "version": version,
    }));
    Ok(())
}
