//! Simulated clinical staff for the console demo. They configure call lists, acknowledge most
//! alerts, mute a few and leave some for the user of the console.

use node_cli::client::remote::Api;
use node_cli::commands::formatting::at;
use node_cli::failure::Failure;
use serde_json::{Value, json};

use crate::generator::FACILITY;

/// The user names of the staff.
const PEOPLE: [&str; 4] = ["sister.thimble", "dr.elderflower", "sister.oakapple", "dr.farlight"];
/// The alerts of about one patient in this many are left unacknowledged.
const UNACKNOWLEDGED_ONE_IN: u32 = 9;

/// Configures the escalation call lists of the wards.
pub(crate) async fn configure_call_lists(url: &str) -> Result<(), Failure> {
    let api = Api::new(url, Some(PEOPLE[0].to_owned()), "TREAT".to_owned())?;
    let path = format!("/api/v1/facilities/{FACILITY}/call-lists");
    let step = |after_minutes: u32, recipient: &str| {
        let way = "screen";
        json!({ "after_minutes": after_minutes, "whom": recipient, "way": way })
    };
    let steps = [step(0, "Nurse in charge"), step(5, "Doctor on call"), step(15, "Emergency team")];
    api.post(path.clone(), &json!({ "steps": steps })).await?;
    let steps = [step(0, "Intensive care nurse"), step(3, "Intensive care doctor")];
    api.post(path, &json!({ "ward": "ICU1", "steps": steps })).await?;
    Ok(())
}

/// Acknowledges or mutes active and escalated alerts.
pub(crate) async fn respond_to_alerts(url: &str) -> Result<(), Failure> {
    let people = PEOPLE.map(|name| Api::new(url, Some(name.to_owned()), "TREAT".to_owned()));
    let people = people.into_iter().collect::<Result<Vec<Api>, Failure>>()?;
    let alerts = people[0].list("/api/v1/alerts", &[], "alerts").await?;
    let waits = |alert: &&Value| {
        // The alerts of some patients are left for the user of the console.
        let is_left =
            at(alert, "/patient").bytes().map(u32::from).sum::<u32>() % UNACKNOWLEDGED_ONE_IN == 1;
        matches!(&*at(alert, "/status"), "active" | "escalated") && !is_left
    };
    for (place, alert) in alerts.iter().filter(waits).enumerate() {
        let path = format!("/api/v1/alerts/{}/{}", at(alert, "/patient"), at(alert, "/id"));
        let api = &people[place % people.len()];
        let answered = match place % 8 {
            3 => {
                let body = json!({ "minutes": 45, "reason": "known, treated" });
                api.post(format!("{path}/mute"), &body).await
            }
            _ => api.post(format!("{path}/acknowledge"), &json!({})).await,
        };
        match answered {
            // A rejection is ignored, because the alert may have been resolved in the meantime.
            Ok(_) | Err(Failure::Failed { code: Some(_), .. }) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(())
}
