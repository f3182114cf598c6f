//! The patient entity: pure logic that decides commands and folds events (DET-1). It owns a
//! person's live record, scores and alerts. It performs no I/O, reads no clock and does not depend
//! on the runtime. Its invariants are listed in the `PAT-n` table in README.md.

pub mod bedside;
pub mod calendar;
pub mod command;
pub mod corrections;
pub mod decide;
mod downgrade;
pub mod effective_time;
pub mod escalation;
pub mod event;
pub mod evolve;
pub mod limits;
pub mod live;
pub mod matching;
pub mod names;
pub mod person;
mod privacy;
pub mod resource_write;
pub mod search_index;
pub mod state;
mod state_serde;
pub mod view;
pub mod withheld;

use std::collections::BTreeMap;

use actors_core::{
    ConsentChange, Context, Decision, DecodeError, Entity, Facts, Notice, RecordFormat, Rejection,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::Timestamp;
use schema_wire::patient as wire;

pub use command::{Command, Reply};
pub use event::Event;
pub use state::State;
pub use withheld::Withheld;

/// The patient entity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patient;

impl Entity for Patient {
    type Command = Command;
    type Event = Event;
    type State = State;
    type Reply = Reply;

    const KIND: EntityKind = EntityKind::Patient;
    const UNKNOWN: (ErrorCode, &'static str) =
        (ErrorCode::PatientUnknown, "there is no such patient");

    fn facts(_: &EntityId, state: &State) -> Facts {
        privacy::facts(state)
    }

    fn merged_with(state: &State) -> Vec<EntityId> {
        privacy::merged_with(state)
    }

    fn attach_merged(
        entity: &EntityId,
        state: &mut State,
        others: Option<&BTreeMap<&EntityId, &State>>,
    ) {
        privacy::attach(entity, state, others);
    }

    fn labels_written(state: &State, command: &Command) -> Vec<String> {
        withheld::labels_written(state, command)
    }

    fn is_question(command: &Command) -> bool {
        matches!(command, Command::Read(_))
    }

    fn consent_change(command: &Command) -> ConsentChange {
        if let Command::Correct(command) = command {
            let mut keys = command.correction.items.iter().map(|item| &item.key);
            let has_consent = keys.any(|key| key.resource_type == "Consent");
            return if has_consent { ConsentChange::Also } else { ConsentChange::None };
        }
        let Command::StoreResources { writes, .. } = command else { return ConsentChange::None };
        let consents = writes.iter().filter(|write| write.key.resource_type == "Consent").count();
        match consents {
            0 => ConsentChange::None,
            all if all == writes.len() => ConsentChange::Only,
            _ => ConsentChange::Also,
        }
    }

    fn with_labels_kept(state: &State, command: Command, labels: &[String]) -> Command {
        withheld::with_labels_kept(state, command, labels)
    }

    fn labels(state: &State) -> Vec<String> {
        withheld::labels(state).into_iter().map(str::to_owned).collect()
    }

    fn labelled_parts(state: &State) -> Vec<(String, Facts)> {
        privacy::labelled_parts(state)
    }

    fn changes_parts(state: &State, command: &Command, parts: &[String]) -> bool {
        Withheld::of(state, parts).is_changed_by(state, command)
    }

    fn without(state: &State, labels: &[String]) -> State {
        Withheld::of(state, labels).without(state)
    }

    fn retain_critical_alerts(reply: &mut Self::Reply) {
        if let Reply::Alerts(alerts) = reply {
            alerts.retain(|alert| alert.severity == schema_types::patient::Severity::Critical);
        }
    }

    fn decide(
        state: &State,
        context: &Context<'_>,
        command: Command,
    ) -> Result<Decision<Self>, Rejection> {
        decide::decide(state, context, command)
    }

    fn decide_in_format(
        state: &State,
        context: &Context<'_>,
        command: Command,
        form: RecordFormat,
    ) -> Result<Decision<Self>, Rejection> {
        decide::decide_in_format(state, context, command, form)
    }

    fn convert_to_format(command: &mut Command, form: RecordFormat) -> Result<(), Rejection> {
        downgrade::convert_to_format(command, form).map_err(|what| {
            let reason = format!("{what} are unavailable until the cluster upgrade is finished");
            Rejection::invalid(ErrorCode::ClusterRefused, reason, decide::audit_note(command))
        })
    }

    fn evolve(state: &mut State, event: &Event) {
        evolve::evolve(state, event);
    }

    fn timer_command(name: &str, due: Timestamp) -> Option<Command> {
        if name == state::MONITORING_TIMER {
            return Some(Command::Timer(command::Timer::LookForResults { due }));
        }
        let label = name.strip_prefix(state::TIMER_PREFIX)?.to_owned();
        Some(Command::Timer(command::Timer::EscalateAlert { label, due }))
    }

    fn notice_command(notice: Notice) -> Option<Command> {
        match notice {
            Notice::Patient(notice) => Some(Command::Notice(notice)),
            Notice::Device(_) | Notice::Facility(_) => None,
        }
    }

    fn encode_event(event: &Event) -> Vec<u8> {
        wire::encode_event(event)
    }

    fn decode_event(bytes: &[u8]) -> Result<Event, DecodeError> {
        wire::decode_event(bytes).map_err(|error| DecodeError::new("patient event", &error))
    }

    fn encode_state(state: &State) -> Vec<u8> {
        wire::encode_state(state)
    }

    fn decode_state(bytes: &[u8]) -> Result<State, DecodeError> {
        wire::decode_state(bytes).map_err(|error| DecodeError::new("patient state", &error))
    }

    fn live_row(entity: &EntityId, state: &State) -> Option<Vec<u8>> {
        live::row(entity, state)
    }

    const HAS_TIME_INDEX: bool = true;

    fn moments(event: &Event, recorded_at: Timestamp, found: &mut dyn FnMut(Timestamp, bool)) {
        effective_time::for_each_effective_time(event, recorded_at, found);
    }
}
