//! `medulla erase`: destroys the encryption key of a patient's record (KEY-1).

use schema_api::patient::Erased;
use serde_json::json;

use super::typed::read;
use crate::client::http::percent_encode;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::Screen;

/// The default purpose of use: a patient request (HL7 v3 PurposeOfUse). Use `HOPERAT` for an
/// expired retention period.
const DEFAULT_PURPOSE: &str = "PATRQT";

/// Follow-up steps for the operator. An old backup can still be read in full with the old root key.
const NOTE: &str = "the root key changes within seconds: if it is a file, copy it again and \
    destroy the old copies,\nbecause they open older backups that still contain this patient\nto \
    make an older backup open with the new key, and without the patient, run\n  medulla backup \
    --data DIR --out BACKUP --keys-only\n(deploy/docs/operations/back-up-and-restore.md)";

/// Make a patient's record permanently unreadable, in every copy of the data
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Rejected while the record is under a legal hold (an active FHIR Flag with the \
        code legal-hold), has an open encounter, is associated with a device or is merged with \
        another record. The audit log retains who accessed the record, and still verifies.\n\n\
        Example:\n  medulla erase N000017"
)]
pub struct EraseArguments {
    /// The patient's record key or any identifier
    patient: String,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the request fails or the patient's key was not destroyed.
pub async fn run(arguments: EraseArguments, screen: Screen) -> Result<(), Failure> {
    let path = format!("/api/v1/patients/{}/erase", percent_encode(&arguments.patient));
    let answer = arguments.remote.api(DEFAULT_PURPOSE)?.post(path, &json!({})).await?;
    let erased: Erased = read(&answer)?;
    let what = match erased.key_destroyed {
        true => "the key is destroyed",
        false => "the record is gone, but its key is still in the keyring: see the node's log",
    };
    if let (Some(shard), Some(index)) = (erased.audit_shard, erased.audit_index) {
        screen.say(format!("{what}; see audit record {index} of shard {shard}"));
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
