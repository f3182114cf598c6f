//! `medulla patient restore`: restores the resources that an earlier copy of one patient contains
//! and the node lacks. They are written as new versions in one transaction, so the journal and the
//! audit log keep the full history, and no other patient is affected.

use std::collections::BTreeMap;
use std::path::PathBuf;

use hyper::Method;
use serde_json::{Value, json};

use super::formatting::{at, list};
use crate::client::http::{HttpRequest, percent_encode};
use crate::client::remote::{Api, RemoteWithPurpose, failure_from_response};
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Options for restoring a patient.
#[derive(Debug, Clone, clap::Args)]
pub struct RestorePatient {
    /// A file written by `medulla patient copy`, either earlier or from a node that serves a backup
    #[arg(value_name = "FILE")]
    copy: PathBuf,
    /// Also restore this resource although it has changed since: TYPE/ID, or `all`. Changes may be
    /// corrections, so none is undone by default; `all` does not include consents
    #[arg(long, value_name = "WHICH")]
    changed: Vec<String>,
    /// Only show what would be restored
    #[arg(long = "try")]
    is_trial: bool,
    #[command(flatten)]
    remote: RemoteWithPurpose,
}

/// Resources by `TYPE/ID`.
type Record<'a> = BTreeMap<String, &'a Value>;

/// A resource of the copy that is missing or different on the node.
#[derive(Debug, PartialEq, Eq)]
struct Difference<'a> {
    name: &'a str,
    /// The version that the node has instead, if any.
    present: Option<String>,
    is_restored: bool,
}

fn record(copy: &Value) -> Record<'_> {
    let resources = list(copy, "/entry").iter().map(|entry| &entry["resource"]);
    let kept = resources.filter(|resource| resource["resourceType"] != "AuditEvent");
    kept.map(|one| (format!("{}/{}", at(one, "/resourceType"), at(one, "/id")), one)).collect()
}

/// Returns a resource without `meta.versionId` and `meta.lastUpdated`.
fn content(resource: &Value) -> Value {
    let mut content = resource.clone();
    if let Some(meta) = content.get_mut("meta").and_then(Value::as_object_mut) {
        meta.retain(|name, _| name != "versionId" && name != "lastUpdated");
    }
    content
}

fn differences<'a>(
    then: &'a Record<'_>,
    now: &Record<'_>,
    changed: &[String],
) -> Vec<Difference<'a>> {
    let differing = then.iter().filter(|(name, resource)| {
        now.get(*name).is_none_or(|present| content(present) != content(resource))
    });
    let classified = differing.map(|(name, _)| {
        let present = now.get(name).map(|present| at(present, "/meta/versionId"));
        let is_usual = present.is_none() || changed.iter().any(|which| which == "all");
        // The patient's latest consent decision applies, so a Consent is restored only if it is
        // named explicitly.
        let is_restored = changed.contains(name) || (is_usual && !name.starts_with("Consent/"));
        Difference { name, present, is_restored }
    });
    classified.collect()
}

/// Runs the command.
pub(crate) async fn run(wanted: RestorePatient, screen: &Screen) -> Result<(), Failure> {
    let wrong =
        |what: &dyn std::fmt::Display| Failure::usage(format!("{}: {what}", wanted.copy.display()));
    let bytes = std::fs::read(&wanted.copy).map_err(|error| wrong(&error.kind()))?;
    let no_copy = || wrong(&"not a file written by `medulla patient copy`");
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
    let copy: Value = serde_json::from_slice(bytes).map_err(|_| no_copy())?;
    if at(&copy, "/entry/0/resource/resourceType") != "Patient" {
        return Err(no_copy());
    }
    let (patient, then) = (at(&copy, "/entry/0/resource/id"), record(&copy));
    let is_unknown = |which: &&String| *which != "all" && !then.contains_key(*which);
    if let Some(unknown) = wanted.changed.iter().find(is_unknown) {
        return Err(wrong(&format!("the copy does not contain {unknown}")));
    }
    let api = wanted.remote.api()?;
    let present = fetch_current_copy(&api, &patient).await?;
    let differences = differences(&then, &record(&present), &wanted.changed);
    let restored: Vec<_> = differences.iter().filter(|one| one.is_restored).collect();
    if !wanted.is_trial && !restored.is_empty() {
        write(&api, &then, &restored).await?;
    }
    let done = if wanted.is_trial { "would be restored" } else { "restored" };
    let mut table = Table::new(&["resource", "at the node", ""]);
    for Difference { name, present, is_restored } in &differences {
        let state =
            present.as_ref().map_or("missing".to_owned(), |it| format!("changed, version {it}"));
        let what = if *is_restored { done } else { "skipped: specify it with --changed" };
        table.row([(*name).to_owned(), state, what.to_owned()]);
    }
    table.print(screen);
    let (same, left) = (then.len() - differences.len(), differences.len() - restored.len());
    screen.say(format!("{patient}: {} {done}, {left} left, {same} the same", restored.len()));
    let names = |is_restored: bool| -> Vec<&str> {
        differences
            .iter()
            .filter(|one| one.is_restored == is_restored)
            .map(|one| one.name)
            .collect()
    };
    let (restored, left, is_trial) = (names(true), names(false), wanted.is_trial);
    screen.result(&json!({
        "patient": patient, "restored": restored, "left": left, "same": same, "tried": is_trial,
    }));
    Ok(())
}

/// Fetches the node's current copy of the patient, or null if the patient is unknown or gone.
async fn fetch_current_copy(api: &Api, patient: &str) -> Result<Value, Failure> {
    let question = HttpRequest::get(format!("/api/v1/patients/{}/copy", percent_encode(patient)));
    let answer = api.http.ask(question).await.map_err(|error| api.unreachable(&error))?;
    match answer.status {
        200 => serde_json::from_slice(&answer.body)
            .map_err(|_| Failure::failed("the node's response is not JSON")),
        404 | 410 => Ok(Value::Null),
        _ => Err(failure_from_response(&answer)),
    }
}

/// Writes the resources in one transaction. Nothing is written if one of them has changed since it
/// was fetched.
async fn write(api: &Api, then: &Record<'_>, restored: &[&Difference<'_>]) -> Result<(), Failure> {
    let entry = |one: &&Difference<'_>| {
        let mut request = json!({ "method": "PUT", "url": one.name });
        if let Some(version) = one.present.as_ref().filter(|version| !version.is_empty()) {
            request["ifMatch"] = format!("W/\"{version}\"").into();
        }
        json!({ "resource": then[one.name], "request": request })
    };
    let entries: Vec<Value> = restored.iter().map(entry).collect();
    let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
    let question = HttpRequest::new(Method::POST, "/fhir", bundle.to_string().into());
    let answer = api.http.ask(question).await.map_err(|error| api.unreachable(&error))?;
    if answer.status == 200 {
        return Ok(());
    }
    let outcome: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    let code = Some(at(&outcome, "/issue/0/details/coding/0/code")).filter(|it| !it.is_empty());
    let (why, place) =
        (at(&outcome, "/issue/0/diagnostics"), at(&outcome, "/issue/0/expression/0"));
    let message = format!("nothing was restored (HTTP {}): {why} {place}", answer.status);
    Err(Failure::Failed { code, message: message.trim_end().to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(resources: &[(&str, &str, u32, &str)]) -> Value {
        let entry = |(kind, id, version, says): &(&str, &str, u32, &str)| {
            let meta = json!({ "versionId": version.to_string() });
            json!({ "resource": { "resourceType": kind, "id": id, "meta": meta, "status": says } })
        };
        json!({ "entry": resources.iter().map(entry).collect::<Vec<_>>() })
    }

    #[test]
    fn missing_resources_are_restored_but_not_changes_or_consents() {
        let then = copy(&[
            ("AuditEvent", "a", 1, ""),
            ("Condition", "gone", 1, ""),
            ("Consent", "gone", 1, "active"),
            ("Observation", "corrected", 1, "final"),
            ("Patient", "same", 1, ""),
        ]);
        let now = copy(&[("Observation", "corrected", 2, "amended"), ("Patient", "same", 3, "")]);
        let (then, now) = (record(&then), record(&now));
        let restored = |changed: &[&str]| {
            let changed: Vec<String> = changed.iter().map(|it| (*it).to_owned()).collect();
            let found = differences(&then, &now, &changed);
            assert_eq!(found.len(), 3);
            found.iter().filter(|it| it.is_restored).map(|it| it.name).collect::<Vec<_>>()
        };
        assert_eq!(restored(&[]), ["Condition/gone"]);
        assert_eq!(restored(&["all"]), ["Condition/gone", "Observation/corrected"]);
        assert_eq!(restored(&["Consent/gone"]), ["Condition/gone", "Consent/gone"]);
    }
}
