//! The device entity: which patient a device is associated with, how recent and complete its feed
//! is, and its clock offset.
//!
//! The entity tracks associations, sequence gaps, clock offset, inactivity and battery level. It
//! never stores a patient's values: samples are forwarded to the patient who was associated when
//! they were taken.

pub mod clock;
pub mod command;
pub mod decide;
pub mod event;
pub mod evolve;
pub mod limits;
pub mod live;
pub mod state;

use actors_core::{Context, Decision, DecodeError, Entity, Notice, RecordFormat, Rejection};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::Timestamp;
use schema_wire::device as wire;

pub use command::{Command, Reply};
pub use event::Event;
pub use state::State;

/// The name of the durable timer that detects inactivity.
pub const SILENCE_TIMER: &str = "silence";

/// The device entity: pure logic that implements the contract of `actors-core`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Device;

impl Entity for Device {
    type Command = Command;
    type Event = Event;
    type State = State;
    type Reply = Reply;

    const KIND: EntityKind = EntityKind::Device;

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

    fn timer_command(name: &str, due: Timestamp) -> Option<Command> {
        (name == SILENCE_TIMER).then_some(Command::Timer(command::Timer::Silence { due }))
    }

    fn notice_command(notice: Notice) -> Option<Command> {
        match notice {
            Notice::Device(notice) => Some(Command::Notice(notice)),
            Notice::Patient(_) | Notice::Facility(_) => None,
        }
    }

    fn encode_event(event: &Event) -> Vec<u8> {
        wire::encode_event(event)
    }

    fn decode_event(bytes: &[u8]) -> Result<Event, DecodeError> {
        wire::decode_event(bytes).map_err(|error| DecodeError::new("device event", &error))
    }

    fn encode_state(state: &State) -> Vec<u8> {
        wire::encode_state(state)
    }

    fn decode_state(bytes: &[u8]) -> Result<State, DecodeError> {
        wire::decode_state(bytes).map_err(|error| DecodeError::new("device state", &error))
    }

    fn live_row(entity: &EntityId, state: &State) -> Option<Vec<u8>> {
        live::row(entity, state)
    }
}
