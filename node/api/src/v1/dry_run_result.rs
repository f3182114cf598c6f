//! Converts the dry run of a message to its API representation, omitting any record data that the
//! caller may not see.

use std::collections::BTreeMap;

use actors_patient::command::{Command, Read};
use actors_patient::{Event, Patient, Withheld};
use actors_runtime::SubmitError;
use node_gateway::dry_run::DryRunCommand;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_hl7::message::{self, MessageFailure};
use node_rest::access::audit_as;
use node_rest::app::App;
use node_rest::request::RequestHead;
use node_rest::response::ApiResult;
use schema_api::source::{Finding, MessageHeader, Reason, Rehearsal, Rehearsed};
use schema_hl7::Hl7Error;
use schema_types::audit::AuditAction;
use schema_types::ids::{EntityId, MessageDigest, SourceId};

use super::timeline_text::{ItemSource, items_of};

/// Returns the effects that an HL7 v2 message would have.
pub(super) async fn hl7_dry_run_to_api(
    app: &App,
    head: &RequestHead,
    dry_run: &message::MessageDryRun,
) -> ApiResult<Rehearsal> {
    let message::MessageDryRun { header, failure, warnings, possible_duplicates, commands } =
        dry_run;
    let source = header.as_ref().map(|header| header.source.clone());
    let source = source.unwrap_or_else(|| SourceId::new("unknown"));
    let pair = |(one, other): &(EntityId, EntityId)| (one.key().to_owned(), other.key().to_owned());
    Ok(Rehearsal {
        message: header.as_ref().map(|header| MessageHeader {
            message_type: format!("{}^{}", header.message_type, header.trigger),
            control_id: header.control_id.clone(),
            sent_at: header.sent_at.map(instant),
        }),
        would_be_taken: failure.is_none() && commands.iter().all(|command| command.events.is_ok()),
        refused: failure.as_ref().map(failure_to_api),
        warnings: warnings.iter().map(warning).collect(),
        perhaps_one_person: possible_duplicates.iter().map(pair).collect(),
        ..dry_run_commands_to_api(app, head, &source, commands).await?
    })
}

/// Returns the effects that a FHIR write would have, or the reason why it would be rejected.
pub(super) async fn fhir_dry_run_to_api(
    app: &App,
    head: &RequestHead,
    source: &SourceId,
    acts: Result<Vec<DryRunCommand>, ApiError>,
) -> ApiResult<Rehearsal> {
    let acts = match acts {
        Ok(acts) => acts,
        Err(error) if !error.concerns_content() => return Err(error),
        Err(error) => {
            let location = error.problems.first().map(|problem| problem.path.clone());
            let location = location.unwrap_or_default();
            let code = error.code.as_str().to_owned();
            let refused = Some(Finding { code, location, reason: error.message });
            let none = dry_run_commands_to_api(app, head, source, &[]).await?;
            return Ok(Rehearsal { would_be_taken: false, refused, ..none });
        }
    };
    dry_run_commands_to_api(app, head, source, &acts).await
}

async fn dry_run_commands_to_api(
    app: &App,
    head: &RequestHead,
    source: &SourceId,
    acts: &[DryRunCommand],
) -> ApiResult<Rehearsal> {
    let mut views = BTreeMap::new();
    for act in acts {
        if !views.contains_key(&act.patient) {
            views.insert(act.patient.clone(), view(app, head, act).await?);
        }
    }
    let patients = acts.iter().map(|act| {
        let view = views.get(&act.patient).unwrap_or(&None);
        dry_run_command_to_api(app, head, source, act, view)
    });
    Ok(Rehearsal {
        source: source.as_str().to_owned(),
        message: None,
        would_be_taken: acts.iter().all(|act| act.events.is_ok()),
        refused: None,
        warnings: Vec::new(),
        perhaps_one_person: Vec::new(),
        patients: patients.collect(),
    })
}

/// The parts of a patient's record that are withheld from the caller. `None` means that only the
/// content of the message itself is visible.
type RecordVisibility = Option<Withheld>;

/// Determines how much of a patient's record the caller may see. Scores and alerts are derived from
/// the entire record, so they are hidden from callers who may not read it. The patient entity
/// authorises and audits the read (AUD-1).
async fn view(
    app: &App,
    head: &RequestHead,
    act: &DryRunCommand,
) -> Result<RecordVisibility, ApiError> {
    let patient = &act.patient;
    if !act.is_known {
        audit_as(app, head, patient.clone(), AuditAction::Read, "try-message").await?;
        return Ok(Some(Withheld::default()));
    }
    let read = Command::Read(Read::State);
    match app.gateway.ask::<Patient>(&head.caller, patient.clone(), read).await {
        Ok(_) => Ok(Some(app.gateway.withheld(&head.caller, patient).await?)),
        Err(SubmitError::Rejected(rejection)) if rejection.denied => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn is_event_visible(view: &RecordVisibility, event: &Event) -> bool {
    match view {
        Some(withheld) => !withheld.hides_event(event),
        None => {
            matches!(event, Event::ObservationRecorded { .. } | Event::MovementRecorded { .. })
        }
    }
}

fn failure_to_api(failure: &MessageFailure) -> Finding {
    Finding {
        code: failure.code.as_str().to_owned(),
        location: failure.location(),
        reason: failure.reason.clone(),
    }
}

fn warning(warning: &Hl7Error) -> Finding {
    Finding {
        code: warning.code.as_str().to_owned(),
        location: warning.position.to_string(),
        reason: warning.reason.to_owned(),
    }
}

fn dry_run_command_to_api(
    app: &App,
    head: &RequestHead,
    source: &SourceId,
    act: &DryRunCommand,
    view: &RecordVisibility,
) -> Rehearsed {
    let (would_record, refused) = match &act.events {
        Ok(events) => {
            let item_source = ItemSource {
                recorded_at: app.gateway.runtime.now(),
                source,
                message: MessageDigest::default(),
                by: head.caller.principal.as_str(),
            };
            let api_events: Vec<Event> =
                events.iter().filter(|event| is_event_visible(view, event)).cloned().collect();
            (items_of(&item_source, &api_events), None)
        }
        Err(rejection) => {
            let (code, reason) = (rejection.code.as_str(), rejection.reason.to_string());
            (Vec::new(), Some(Reason { code: code.to_owned(), reason }))
        }
    };
    Rehearsed {
        patient: act.patient.key().to_owned(),
        known: act.is_known,
        would_record,
        withheld: view.is_none(),
        refused,
    }
}
