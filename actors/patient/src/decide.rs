//! Decides patient commands: turns a command into events, effects and a reply, or rejects it. Pure.
//! Each concern has its own submodule, and all of them modify one pending decision, so that a
//! command is atomic.

mod adt;
mod alert_responses;
mod alerts;
mod corrections;
mod critical;
mod devices;
mod discharge;
mod erase;
mod flagged;
mod identity;
mod links;
mod merged_parts;
mod monitoring;
mod not_duplicate;
mod observations;
mod pending_decision;
mod person;
mod preview;
mod reads;
mod resources;
mod scores;
mod visit;

use std::borrow::Cow;

use actors_core::resource::audit_action;
use actors_core::{AuditDescription, Context, Decision, RecordFormat, Rejection};
use merged_parts::Parts;
use pending_decision::PendingDecision;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::patient::PatientNotice;

use crate::Patient;
use crate::command::{Command, Reply, Timer};
use crate::state::State;

pub use erase::LEGAL_HOLD;
pub use preview::{ReportPreview, preview_report};

/// The reason a command is rejected, before the audit description is added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CommandError {
    code: ErrorCode,
    reason: Cow<'static, str>,
    denied: bool,
}

impl CommandError {
    const fn invalid(code: ErrorCode, reason: &'static str) -> Self {
        Self { code, reason: Cow::Borrowed(reason), denied: false }
    }

    /// Creates a rejection with a detailed, dynamically built reason. The reason must not contain
    /// patient data.
    fn with_detail(code: ErrorCode, reason: String) -> Self {
        Self { code, reason: Cow::Owned(reason), denied: false }
    }

    const fn denied(code: ErrorCode, reason: &'static str) -> Self {
        Self { code, reason: Cow::Borrowed(reason), denied: true }
    }

    const fn limit(reason: &'static str) -> Self {
        Self::invalid(ErrorCode::EntityLimit, reason)
    }
}

type DecideResult<T = ()> = Result<T, CommandError>;

/// Decides a command. Pure: the same arguments give the same decision.
///
/// # Errors
/// Returns a [`Rejection`] if the command is invalid, exceeds a limit, or is a read without a
/// purpose of use.
pub fn decide(
    state: &State,
    context: &Context<'_>,
    command: Command,
) -> Result<Decision<Patient>, Rejection> {
    decide_in_format(state, context, command, RecordFormat::NEWEST)
}

pub(crate) fn decide_in_format(
    state: &State,
    context: &Context<'_>,
    command: Command,
    form: RecordFormat,
) -> Result<Decision<Patient>, Rejection> {
    let audit = audit_note(&command);
    let mut draft = PendingDecision::new(state, context, form);
    match decide_in(&mut draft, command) {
        Ok(CommandOutcome::Changed(reply)) => {
            monitoring::reconcile_monitoring(&mut draft);
            devices::reconcile_devices(&mut draft);
            let (events, effects, changes) = draft.finish();
            let reply = match reply {
                ChangedReply::Done => Reply::Done(changes),
                ChangedReply::Stored(versions) => Reply::Stored { versions, changes },
                ChangedReply::Alerts => Reply::Alerts(changes.alerts),
            };
            Ok(Decision { events, effects, reply, audit })
        }
        Ok(CommandOutcome::Read(reply)) => {
            Ok(Decision { events: Vec::new(), effects: Vec::new(), reply, audit })
        }
        Err(CommandError { code, reason, denied: true }) => {
            Err(Rejection::denied(code, reason, audit))
        }
        Err(CommandError { code, reason, denied: false }) => {
            Err(Rejection::invalid(code, reason, audit))
        }
    }
}

/// The outcome of a command.
enum CommandOutcome {
    Changed(ChangedReply),
    Read(Reply),
}

/// The kind of reply to build from the pending decision's changes.
enum ChangedReply {
    Done,
    Stored(Vec<crate::command::StoredVersion>),
    Alerts,
}

fn decide_in(
    draft: &mut PendingDecision<'_>,
    mut command: Command,
) -> DecideResult<CommandOutcome> {
    corrections::reject_removed_items(draft, &mut command)?;
    let done = || CommandOutcome::Changed(ChangedReply::Done);
    match command {
        Command::ApplyAdt(report) => adt::decide_apply_adt(draft, *report).map(|()| done()),
        Command::Merge { retired, at, provenance } => {
            links::decide_merge(draft, &retired, at, provenance).map(|()| done())
        }
        Command::Unmerge { retired, at } => {
            links::decide_unmerge(draft, &retired, at).map(|()| done())
        }
        Command::RecordObservations(report) => {
            observations::decide_record_observations(draft, *report).map(|()| done())
        }
        Command::StoreResources { operation: _, writes } => {
            resources::decide_store_resources(draft, writes)
                .map(|versions| CommandOutcome::Changed(ChangedReply::Stored(versions)))
        }
        Command::ReportWithResources { report, writes } => {
            let answer = decide_report(draft, *report)?;
            resources::decide_store_resources(draft, writes)?;
            Ok(answer)
        }
        Command::AcknowledgeAlert { .. }
        | Command::ResolveAlert { .. }
        | Command::MuteAlert { .. }
        | Command::UnmuteAlert { .. }
        | Command::CallTeam { .. } => alert_responses::decide_alert_response(draft, command)
            .map(|()| CommandOutcome::Changed(ChangedReply::Alerts)),
        Command::ListCalls { alert, steps } => {
            alert_responses::decide_list_calls(draft, &alert, steps);
            Ok(done())
        }
        Command::NoteCall { alert, call, delivered } => {
            alert_responses::decide_call_outcome(draft, &alert, call, delivered);
            Ok(done())
        }
        Command::Notice(notice) => decide_notice(draft, notice).map(|()| done()),
        Command::Timer(Timer::EscalateAlert { label, due }) => {
            alerts::decide_escalation(draft, &label, due);
            Ok(done())
        }
        Command::Timer(Timer::LookForResults { due }) => {
            monitoring::check_overdue_results(draft, due);
            Ok(done())
        }
        Command::Read(read) => {
            reads::decide_read(draft.base, draft.context, read).map(CommandOutcome::Read)
        }
        Command::Correct(command) => corrections::decide_correct(draft, *command).map(|()| done()),
        Command::Erase => erase::decide_erase(draft).map(|()| done()),
        Command::TellApart { other } => {
            not_duplicate::decide_not_duplicate(draft, other).map(|()| done())
        }
    }
}

/// Decides the inner command of a `ReportWithResources`. Only ADT and observation reports are
/// allowed there, which prevents commands from nesting recursively.
fn decide_report(draft: &mut PendingDecision<'_>, report: Command) -> DecideResult<CommandOutcome> {
    if matches!(report, Command::ApplyAdt(_) | Command::RecordObservations(_)) {
        return decide_in(draft, report);
    }
    Err(CommandError::invalid(
        ErrorCode::BadRequest,
        "only an ADT or observation report can be combined with resources",
    ))
}

fn decide_notice(draft: &mut PendingDecision<'_>, notice: PatientNotice) -> DecideResult {
    match notice {
        PatientNotice::Contribution { from, values } => {
            links::on_contribution(draft, &from, values);
            Ok(())
        }
        PatientNotice::Parts { from, stays, devices, plans } => {
            merged_parts::on_parts(draft, &from, Parts { stays, devices, plans });
            Ok(())
        }
        PatientNotice::Movement { encounter, movement } => {
            adt::record_movement(draft, &encounter, *movement)
        }
        PatientNotice::Retired { into, at, provenance } => {
            links::on_retired(draft, &into, at, provenance);
            Ok(())
        }
        PatientNotice::Separated { from, at } => {
            links::on_separated(draft, &from, at);
            Ok(())
        }
        PatientNotice::DeviceObservations { device, observations } => {
            observations::on_device_observations(draft, &device, observations)
        }
        PatientNotice::DeviceAssociation { device, associated, at } => {
            devices::on_association(draft, &device, associated, at)
        }
        PatientNotice::DeviceSilence { device, silent, at } => {
            devices::on_silence(draft, &device, silent, at)
        }
    }
}

pub(crate) fn audit_note(command: &Command) -> AuditDescription {
    use AuditAction::{Create, Delete, Execute, Read, Update};
    match command {
        Command::ApplyAdt(report) => AuditDescription::new(Update, report.operation.clone()),
        Command::Merge { .. } => AuditDescription::new(Execute, "merge"),
        Command::Unmerge { .. } => AuditDescription::new(Execute, "unmerge"),
        Command::RecordObservations(report) => {
            AuditDescription::new(Create, report.operation.clone())
        }
        Command::StoreResources { operation, writes } => {
            let modes = writes.iter().map(|write| write.mode);
            AuditDescription::new(audit_action(modes), operation.clone())
        }
        Command::ReportWithResources { report, .. } => audit_note(report),
        Command::AcknowledgeAlert { .. } => AuditDescription::new(Execute, "alert-acknowledge"),
        Command::ResolveAlert { .. } => AuditDescription::new(Execute, "alert-resolve"),
        Command::MuteAlert { .. } => AuditDescription::new(Execute, "alert-mute"),
        Command::UnmuteAlert { .. } => AuditDescription::new(Execute, "alert-unmute"),
        Command::CallTeam { .. } => AuditDescription::new(Execute, "alert-call"),
        Command::ListCalls { .. } => AuditDescription::new(Execute, "alert-call-list"),
        Command::NoteCall { .. } => AuditDescription::new(Execute, "alert-told"),
        Command::Notice(notice) => AuditDescription::new(Execute, notice_label(notice)),
        Command::Timer(Timer::EscalateAlert { .. }) => {
            AuditDescription::new(Execute, "timer-alert")
        }
        Command::Timer(Timer::LookForResults { .. }) => {
            AuditDescription::new(Execute, "timer-monitoring")
        }
        Command::Read(read) => AuditDescription::new(Read, reads::operation(read)),
        Command::Correct(command) => {
            AuditDescription::new(Execute, crate::corrections::operation(command.correction.kind))
        }
        Command::Erase => AuditDescription::new(Delete, actors_core::ERASE),
        Command::TellApart { .. } => AuditDescription::new(Execute, "tell-apart"),
    }
}

const fn notice_label(notice: &PatientNotice) -> &'static str {
    match notice {
        PatientNotice::Contribution { .. } => "notice-contribution",
        PatientNotice::Parts { .. } => "notice-parts",
        PatientNotice::Movement { .. } => "notice-movement",
        PatientNotice::Retired { .. } => "notice-retired",
        PatientNotice::Separated { .. } => "notice-separated",
        PatientNotice::DeviceObservations { .. } => "notice-device-observations",
        PatientNotice::DeviceAssociation { .. } => "notice-device-association",
        PatientNotice::DeviceSilence { .. } => "notice-device-silence",
    }
}
