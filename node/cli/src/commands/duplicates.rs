//! `medulla patient duplicates`: lists possible duplicate records with the evidence, and merges a
//! pair or marks it as distinct.

use schema_api::duplicate::{Duplicate, DuplicateList, FieldAgreement};
use serde_json::json;

use super::typed::read;
use crate::client::http::with_query;
use crate::client::remote::RemoteWithPurpose;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

const PATH: &str = "/api/v1/patients/duplicates";

/// Options for reviewing possible duplicate records.
#[derive(Debug, Clone, clap::Args)]
pub struct Duplicates {
    /// Merge the second record into the first
    #[arg(long, num_args = 2, value_names = ["ID", "RETIRED"], conflicts_with = "refuse")]
    join: Option<Vec<String>>,
    /// Mark two records as different people, so that the pair is not listed again
    #[arg(long, num_args = 2, value_names = ["ID", "OTHER"])]
    refuse: Option<Vec<String>>,
    /// List only pairs that are certainly the same person
    #[arg(long)]
    same: bool,
    #[command(flatten)]
    remote: RemoteWithPurpose,
}

/// Runs the command.
pub(super) async fn run(wanted: Duplicates, screen: &Screen) -> Result<(), Failure> {
    let api = wanted.remote.api()?;
    if let Some([patient, retired]) = wanted.join.as_deref() {
        let body = json!({ "patient": patient, "retired": retired });
        let answer = api.post(format!("{PATH}/join"), &body).await?;
        screen.say(format!("record {retired} was retired into {patient}"));
        screen.result(&answer);
        return Ok(());
    }
    if let Some([patient, other]) = wanted.refuse.as_deref() {
        let body = json!({ "patient": patient, "other": other });
        let answer = api.post(format!("{PATH}/refuse"), &body).await?;
        screen.say(format!("{patient} and {other} are two people"));
        screen.result(&answer);
        return Ok(());
    }
    let mut found: Vec<Duplicate> = Vec::new();
    let (mut after, mut is_complete) = (None, true);
    loop {
        let verdict = wanted.same.then(|| "same".to_owned());
        let parameters =
            [("after", after), ("verdict", verdict), ("limit", Some("1000".to_owned()))];
        let page: DuplicateList = read(&api.get(with_query(PATH, &parameters)).await?)?;
        found.extend(page.duplicates);
        is_complete &= page.complete;
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    found.sort_by(|one, other| other.score.total_cmp(&one.score));
    show(&found, is_complete, screen);
    Ok(())
}

fn show(found: &[Duplicate], is_complete: bool, screen: &Screen) {
    if screen.is_json {
        screen.result(&json!({ "duplicates": found, "complete": is_complete }));
        return;
    }
    let mut table =
        Table::new(&["patient", "other", "verdict", "probability", "agrees", "differs"]);
    for pair in found {
        let fields = |differs: bool| {
            let fields = pair.fields.iter().filter(|field| {
                field.field != "name-order" && (field.agreement == "different") == differs
            });
            let name = |field: &FieldAgreement| match field.agreement.as_str() {
                "same" | "different" => field.field.clone(),
                agreement => format!("{} ({agreement})", field.field),
            };
            fields.map(name).collect::<Vec<String>>().join(", ")
        };
        let mut cells = pair.patients.clone();
        cells.extend([pair.verdict.clone(), json!(pair.probability).to_string()]);
        cells.extend([fields(false), fields(true)]);
        table.row(cells);
    }
    table.print(screen);
    if !is_complete {
        screen.say("older records are still being checked: run the command again later");
    }
}
