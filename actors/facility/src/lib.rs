//! The facility entity: beds, wards, their occupants, and a directory of shared resources.
//!
//! The entity owns the bed statuses and a copy of each encounter, from which it computes the census
//! and the bed board. It never modifies an encounter: encounters belong to patient entities, which
//! send the complete encounter with each notice.

pub mod board;
pub mod booking;
pub mod census;
pub mod command;
pub mod decide;
pub mod event;
pub mod eviction;
pub mod evolve;
pub mod forecast;
pub mod historical_census;
pub mod limits;
pub mod live;
pub mod locations;
pub mod state;

use actors_core::{Context, Decision, DecodeError, Entity, Facts, Notice, RecordFormat, Rejection};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::Timestamp;
use schema_wire::facility as wire;

pub use command::{Command, Reply};
pub use event::Event;
pub use state::State;

/// The facility entity: pure logic that implements the contract of `actors-core`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Facility;

impl Entity for Facility {
    type Command = Command;
    type Event = Event;
    type State = State;
    type Reply = Reply;

    const KIND: EntityKind = EntityKind::Facility;

    fn facts(entity: &EntityId, _: &State) -> Facts {
        Facts { facilities: vec![entity.key().to_owned()], ..Facts::default() }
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

    fn evolve(state: &mut State, event: &Event) {
        evolve::evolve(state, event);
    }

    /// A facility has no timers.
    fn timer_command(_name: &str, _due: Timestamp) -> Option<Command> {
        None
    }

    fn notice_command(notice: Notice) -> Option<Command> {
        match notice {
            Notice::Facility(notice) => Some(Command::Notice(notice)),
            Notice::Patient(_) | Notice::Device(_) => None,
        }
    }

    fn encode_event(event: &Event) -> Vec<u8> {
        wire::encode_event(event)
    }

    fn decode_event(bytes: &[u8]) -> Result<Event, DecodeError> {
        wire::decode_event(bytes).map_err(|error| DecodeError::new("facility event", &error))
    }

    fn encode_state(state: &State) -> Vec<u8> {
        wire::encode_state(state)
    }

    fn decode_state(bytes: &[u8]) -> Result<State, DecodeError> {
        wire::decode_state(bytes).map_err(|error| DecodeError::new("facility state", &error))
    }
}
