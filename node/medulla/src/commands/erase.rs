//! `medulla erase`: destroys the key of a patient's record (KEY-1).

use schema_api::patient::Erased;
use serde_json::json;

use super::typed::read;
use crate::client::http::encoded;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::Screen;

/// The patient asks for it (HL7 v3 PurposeOfUse); an expired retention period is `HOPERAT`.
const USUAL_PURPOSE: &str = "PATRQT";

/// What else an operator has to do: the old root key and an old backup together still show it all.
const NOTE: &str = "\
the root key changes within seconds: if it is a file, copy it anew and destroy the old copies,
since they open older backups, with this patient in them
older backups open with the new key, and without the patient, after
  medulla backup --data DIR --out BACKUP --keys-only
(deploy/runbooks/back-up-and-restore.md)";

/// Make a patient's record unreadable for ever, in every copy of the data
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Refused while the record is under a legal hold (an active FHIR Flag with the \
    code legal-hold), in an open stay, measured by a device or joined to another record. The \
    audit log keeps who saw it, and verifies.\n\nExample:\n  \
    medulla erase N000017"
)]
pub(crate) struct EraseArguments {
    /// The patient's key or any identifier
    patient: String,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
pub(crate) async fn run(arguments: EraseArguments, screen: Screen) -> Result<(), Failure> {
    let path = format!("/api/v1/patients/{}/erase", encoded(&arguments.patient));
    let answer = arguments.remote.api(USUAL_PURPOSE)?.post(path, &json!({})).await?;
    let erased: Erased = read(&answer)?;
    let what = match erased.key_destroyed {
        true => "the key is destroyed",
        false => "the record is gone, but its key is still in the keyring: see the node's log",
    };
    if let (Some(shard), Some(index)) = (erased.audit_shard, erased.audit_index) {
        screen.say(format!("{what}; audit record {index} of shard {shard} says so"));
    } else {
        screen.say(what);
    }
    for place in &erased.unreached {
        screen.say(format!("not reached: {}: {}", place.place, place.reason));
        place.items.iter().for_each(|item| screen.say(format!("  {item}")));
    }
    if erased.key_destroyed {
        screen.say(NOTE);
    }
    screen.result(&answer);
    if erased.key_destroyed { Ok(()) } else { Err(Failure::Checked) }
}
