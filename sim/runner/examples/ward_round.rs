//! An example of a custom scenario. Nurses record heart rates over FHIR while faults are injected,
//! then check that every acknowledged observation exists.
//!
//! `cargo run --profile sim -p sim-runner --example ward_round -- \
//!     scenario sim/runner/examples/ward_round.toml --seeds 20`

use std::process::ExitCode;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use serde_json::{Value, json};
use sim_runner::{FinishedRun, Hook, HookClient};

struct WardRound;

impl Hook for WardRound {
    fn name(&self) -> &'static str {
        "ward-round"
    }

    fn work(&self, client: HookClient) -> LocalBoxFuture<'static, ()> {
        async move {
            let mut confirmed = Vec::new();
            let mut number = 0;
            while !client.is_over() {
                let id = format!("round-{}-{number}", client.number());
                let body = heart_rate(&id, client.number(), 60 + client.below(40));
                // `PUT` is idempotent, so it can be retried until it is acknowledged.
                let path = format!("/fhir/Observation/{id}");
                while !matches!(
                    client.ask("PUT", &path, Some(body.clone())).await,
                    Ok((200 | 201, _))
                ) {
                    client.pause(200).await;
                }
                confirmed.push(path);
                number += 1;
                client.pause(300).await;
            }
            for path in confirmed {
                let is_there = matches!(client.ask("GET", &path, None).await, Ok((200, _)));
                client.note(path, json!(is_there));
            }
        }
        .boxed_local()
    }

    fn check(&self, ended: &FinishedRun<'_>) -> Vec<String> {
        let lost = ended.notes.iter().filter(|note| note.value != json!(true));
        let mut wrong: Vec<String> =
            lost.map(|note| format!("{} is missing", note.about)).collect();
        if ended.notes.is_empty() {
            wrong.push("no observations were checked".to_owned());
        }
        wrong
    }
}

fn heart_rate(id: &str, patient: u32, value: u64) -> Value {
    json!({
        "resourceType": "Observation",
        "id": id,
        "status": "final",
        "subject": { "reference": format!("Patient/round-{patient}") },
        "code": { "coding": [{ "system": "http://loinc.org", "code": "8867-4" }] },
        "effectiveDateTime": "2025-12-31T12:00:00Z",
        "valueQuantity": {
            "value": value, "system": "http://unitsofmeasure.org", "code": "/min", "unit": "/min"
        },
    })
}

fn main() -> ExitCode {
    sim_runner::main(&[&WardRound])
}
