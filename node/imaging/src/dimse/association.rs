//! An established association, which exchanges messages in order in both directions.

use std::collections::BTreeMap;
use std::time::Duration;

use dicom_dictionary_std::tags;
use dicom_ul::Pdu;
use dicom_ul::pdu::{AbortRQServiceProviderReason, AbortRQSource};
use schema_dicom::encode_file_head;

use super::command::{Command, Operation};
use super::memory_budget::{MemoryBudget, MemoryReservation};
use super::wire::{ConnectionError, Fragment, Fragments, ReceivedPdu, Wire};
use crate::limits::{
    COMMAND_BYTES_MAX, IDENTIFIER_BYTES_MAX, IDLE_SECONDS_MAX, INSTANCE_BYTES_MAX,
    PDU_BYTES_SENT_MAX,
};

/// A negotiated presentation context (PS3.8 9.3.3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Context {
    pub(super) sop_class: String,
    pub(super) syntax: String,
}

/// A received message.
pub(super) struct Message {
    pub(super) context: u8,
    pub(super) command: Command,
    /// The data set or, for C-STORE, the complete file.
    pub(super) data: Vec<u8>,
    /// Whether the data set was discarded because it was too large or the memory budget was
    /// exhausted.
    pub(super) is_refused: bool,
}

/// An event received on an association.
pub(super) enum Event {
    Message(Message),
    /// The peer requested release of the association.
    Release,
}

/// A partially received message.
struct PartialMessage {
    context: u8,
    command: Vec<u8>,
    known: Option<Command>,
    data: Vec<u8>,
    place: MemoryReservation,
    is_refused: bool,
}

/// An association.
pub(super) struct Association {
    wire: Wire,
    pub(super) contexts: BTreeMap<u8, Context>,
    /// The peer's AE title.
    pub(super) peer: String,
    /// The maximum PDU size that the peer accepts, in bytes.
    unit_bytes_max: usize,
    room: MemoryBudget,
    fragments: Option<Fragments>,
    arriving: Option<PartialMessage>,
    last_id: u16,
}

impl Association {
    pub(super) fn new(
        wire: Wire,
        contexts: BTreeMap<u8, Context>,
        peer: String,
        unit_bytes_max: u32,
        room: MemoryBudget,
    ) -> Self {
        // Zero means that the peer has no limit.
        let limit = usize::try_from(unit_bytes_max).ok().filter(|limit| *limit >= 128);
        let unit_bytes_max =
            limit.map_or(PDU_BYTES_SENT_MAX, |limit| limit.min(PDU_BYTES_SENT_MAX));
        Self {
            wire,
            contexts,
            peer,
            unit_bytes_max,
            room,
            fragments: None,
            arriving: None,
            last_id: 0,
        }
    }

    /// Whether a message has been partially received.
    pub(super) const fn is_arriving(&self) -> bool {
        self.arriving.is_some() || self.fragments.is_some()
    }

    /// Receives the next message. This method is cancel-safe.
    pub(super) async fn receive(&mut self) -> Result<Event, ConnectionError> {
        let timeout = Duration::from_secs(IDLE_SECONDS_MAX);
        loop {
            if let Some(fragments) = &mut self.fragments {
                match fragments.next()? {
                    Some(fragment) => {
                        if let Some(message) = self.add(&fragment)? {
                            return Ok(Event::Message(message));
                        }
                    }
                    None => self.fragments = None,
                }
                continue;
            }
            match self.wire.read(timeout).await? {
                ReceivedPdu::Data(fragments) => self.fragments = Some(fragments),
                ReceivedPdu::Control(Pdu::ReleaseRQ) => return Ok(Event::Release),
                ReceivedPdu::Control(Pdu::AbortRQ { .. }) => return Err(ConnectionError::Gone),
                ReceivedPdu::Control(_) => return Err(ConnectionError::Nonsense),
            }
        }
    }

    fn add(&mut self, fragment: &Fragment) -> Result<Option<Message>, ConnectionError> {
        let room = &self.room;
        let arriving = self.arriving.get_or_insert_with(|| PartialMessage {
            context: fragment.context,
            command: Vec::new(),
            known: None,
            data: Vec::new(),
            place: room.new_reservation(),
            is_refused: false,
        });
        if arriving.context != fragment.context || fragment.is_command == arriving.known.is_some() {
            return Err(ConnectionError::Nonsense);
        }
        if fragment.is_command {
            arriving.command.extend_from_slice(&fragment.bytes);
            if arriving.command.len() > COMMAND_BYTES_MAX {
                return Err(ConnectionError::Nonsense);
            }
            if !fragment.is_last {
                return Ok(None);
            }
            let command = Command::read(&arriving.command);
            let is_whole = !command.has_data();
            if command.operation() == Operation::Store {
                let syntax = self.contexts.get(&fragment.context).map(|one| one.syntax.as_str());
                let class = command.0.first(tags::AFFECTED_SOP_CLASS_UID);
                let instance = command.0.first(tags::AFFECTED_SOP_INSTANCE_UID);
                arriving.data = encode_file_head(class, instance, syntax.unwrap_or_default());
            }
            arriving.known = Some(command);
            return Ok(if is_whole { self.finish() } else { None });
        }
        arriving.add_data(&fragment.bytes);
        Ok(if fragment.is_last { self.finish() } else { None })
    }

    fn finish(&mut self) -> Option<Message> {
        let PartialMessage { context, known, data, is_refused, .. } = self.arriving.take()?;
        Some(Message { context, command: known?, data, is_refused })
    }

    /// Sends a message.
    pub(super) async fn send(
        &mut self,
        context: u8,
        command: &Command,
        data: Option<&[u8]>,
    ) -> Result<(), ConnectionError> {
        let piece = self.unit_bytes_max.saturating_sub(6).max(64);
        let mut output = Vec::with_capacity(piece.min(data.map_or(0, <[u8]>::len)) + 512);
        let command = command.encode(data.is_some());
        self.put(&mut output, context, true, &command, piece).await?;
        if let Some(data) = data {
            self.put(&mut output, context, false, data, piece).await?;
        }
        self.wire.write(&output).await
    }

    async fn put(
        &mut self,
        output: &mut Vec<u8>,
        context: u8,
        is_command: bool,
        bytes: &[u8],
        piece: usize,
    ) -> Result<(), ConnectionError> {
        let count = bytes.len().div_ceil(piece).max(1);
        for number in 0..count {
            let rest = bytes.get(number * piece..).unwrap_or_default();
            let part = rest.get(..piece).unwrap_or(rest);
            if output.len() + part.len() > PDU_BYTES_SENT_MAX {
                self.wire.write(output).await?;
                output.clear();
            }
            Wire::frame(output, context, is_command, part, number + 1 == count);
        }
        Ok(())
    }

    /// Returns a message ID for an outgoing request.
    pub(super) fn next_id(&mut self) -> u16 {
        self.last_id = self.last_id.checked_add(1).unwrap_or(1);
        self.last_id
    }

    /// Sends a request and waits for its response. Returns `Ok(None)` if the peer releases the
    /// association instead. Requests received in the meantime, such as a cancellation, are passed
    /// to `noticed`.
    pub(super) async fn send_request(
        &mut self,
        context: u8,
        command: &Command,
        data: &[u8],
        mut noticed: impl FnMut(&Command),
    ) -> Result<Option<Command>, ConnectionError> {
        let id = command.id();
        self.send(context, command, Some(data)).await?;
        loop {
            match self.receive().await? {
                Event::Message(message) if message.command.operation() == Operation::Answer => {
                    if message.command.responded_to_id() == id {
                        return Ok(Some(message.command));
                    }
                }
                Event::Message(message) => noticed(&message.command),
                Event::Release => return Ok(None),
            }
        }
    }

    /// Requests release of the association and closes the connection.
    pub(super) async fn release(mut self) {
        if self.wire.send_control(&Pdu::ReleaseRQ).await.is_ok() {
            let timeout = Duration::from_secs(crate::limits::NEGOTIATION_SECONDS_MAX);
            while matches!(self.wire.read(timeout).await, Ok(ReceivedPdu::Data(_))) {}
        }
        self.wire.close().await;
    }

    /// Confirms the peer's release request and closes the connection.
    pub(super) async fn confirm_release(mut self) {
        drop(self.wire.send_control(&Pdu::ReleaseRP).await);
        self.wire.close().await;
    }

    /// Aborts the association.
    pub(super) async fn abort(mut self) {
        let reason = AbortRQServiceProviderReason::ReasonNotSpecified;
        let source = AbortRQSource::ServiceProvider(reason);
        drop(self.wire.send_control(&Pdu::AbortRQ { source }).await);
        self.wire.close().await;
    }
}

impl PartialMessage {
    fn add_data(&mut self, bytes: &[u8]) {
        if self.is_refused {
            return;
        }
        let is_object =
            self.known.as_ref().is_some_and(|known| known.operation() == Operation::Store);
        let bytes_max = if is_object { INSTANCE_BYTES_MAX } else { IDENTIFIER_BYTES_MAX };
        let length = self.data.len() + bytes.len();
        if length > bytes_max || !self.place.try_grow_to(length) {
            self.is_refused = true;
            self.data = Vec::new();
            return;
        }
        self.data.extend_from_slice(bytes);
    }
}
