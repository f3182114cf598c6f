//! MLLP framing: an encoder, and an incremental decoder that accepts input split at any byte.
//!
//! A frame consists of `0x0B`, the message and `0x1C 0x0D`. Nothing is dropped silently: anything
//! that is not a complete frame is returned as a [`FrameError`] with its bytes. Socket I/O is left
//! to the gateway.

use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;

use crate::error::{Hl7Error, MessagePosition};
use crate::limits::OVERSIZE_KEPT_BYTES_MAX;

/// Starts a frame.
pub const START_BLOCK: u8 = 0x0B;
/// Ends a frame, together with [`CARRIAGE_RETURN`].
pub const END_BLOCK: u8 = 0x1C;
/// Follows the end block.
pub const CARRIAGE_RETURN: u8 = 0x0D;

/// Returns whether a byte between frames can be ignored: line endings, spaces, NUL and other
/// control characters that devices and terminal servers send as keep-alives.
#[must_use]
pub const fn is_idle(byte: u8) -> bool {
    (byte <= b' ' || byte == 0x7F) && byte != START_BLOCK && byte != END_BLOCK
}

/// Returns whether a frame is an MLLP Release 2 commit acknowledgement (a lone `ACK` or `NAK` byte)
/// for a response from this side. It requires no reply.
#[must_use]
pub fn is_confirmation(content: &[u8]) -> bool {
    matches!(content.trim_ascii(), [0x06 | 0x15])
}

/// The content of one frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// The bytes between start and end block.
    pub bytes: Phi<Vec<u8>>,
}

/// The kind of framing error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FrameProblem {
    /// Bytes were received outside a frame.
    StartMissing,
    /// The frame has no end block, because a new frame started or the stream ended.
    Truncated,
    /// The frame contains an end block before its end.
    EndInside,
    /// The data exceeds the size limit. Only its first bytes were retained.
    TooLarge,
}

/// A part of the stream that is not a valid frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameError {
    /// The kind of error.
    pub problem: FrameProblem,
    /// The bytes, for quarantine. Oversize data is truncated to [`OVERSIZE_KEPT_BYTES_MAX`].
    pub bytes: Phi<Vec<u8>>,
}

impl FrameError {
    /// Returns the error to report in the acknowledgement.
    #[must_use]
    pub fn error(&self) -> Hl7Error {
        let (code, reason) = match self.problem {
            FrameProblem::StartMissing => (ErrorCode::Hl7Frame, "bytes outside a frame"),
            FrameProblem::Truncated => (ErrorCode::Hl7Frame, "the frame has no end block"),
            FrameProblem::EndInside => (ErrorCode::Hl7Frame, "an end block inside the frame"),
            FrameProblem::TooLarge => {
                (ErrorCode::Hl7TooLarge, "the message is larger than the limit")
            }
        };
        Hl7Error::new(code, MessagePosition::default(), reason)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FrameState {
    /// Between frames. `kept` contains stray bytes.
    Between,
    /// Inside a frame. `kept` contains the content so far.
    Inside,
    /// An end block was read. The next byte determines whether the frame ends.
    Ending,
    /// Too large: skip to the next start or end block.
    Skipping,
    /// Skipping, and an end block was seen.
    SkippingEnding,
}

/// Splits a byte stream into frames. Memory is bounded by the limit and the bytes pushed since
/// the iterator was last drained (LIM-1).
#[derive(Debug)]
pub struct FrameDecoder {
    message_bytes_max: usize,
    state: FrameState,
    kept: Phi<Vec<u8>>,
    end_inside: bool,
    input: Phi<Vec<u8>>,
    consumed: usize,
}

impl FrameDecoder {
    /// Creates a decoder for frames of at most `message_bytes_max` bytes.
    #[must_use]
    pub fn new(message_bytes_max: usize) -> Self {
        Self {
            message_bytes_max,
            state: FrameState::Between,
            kept: Phi::default(),
            end_inside: false,
            input: Phi::default(),
            consumed: 0,
        }
    }

    /// Appends received bytes. Drain the iterator with `next` before pushing again.
    pub fn push(&mut self, bytes: &[u8]) {
        let mut input = std::mem::take(&mut self.input).into_exposed();
        input.drain(..self.consumed.min(input.len()));
        input.extend_from_slice(bytes);
        self.consumed = 0;
        self.input = Phi::new(input);
    }

    /// Returns whether a frame is complete except for the carriage return after its end block. Some
    /// senders omit it and wait for the ACK, so call [`Self::end_of_burst`] after a short idle
    /// period.
    #[must_use]
    pub fn is_waiting_for_carriage_return(&self) -> bool {
        self.state == FrameState::Ending && self.consumed == self.input.expose().len()
    }

    /// Completes a pending frame whose end block was not followed by a carriage return.
    pub fn end_of_burst(&mut self) -> Option<Result<Frame, FrameError>> {
        if self.is_waiting_for_carriage_return() { Some(self.end_frame()) } else { None }
    }

    /// Handles the end of the stream and returns any unfinished frame or stray bytes. Drain the
    /// iterator first.
    pub fn finish(mut self) -> Option<Result<Frame, FrameError>> {
        match self.state {
            FrameState::Between => self.take_stray().map(Err),
            FrameState::Inside => Some(Err(self.take_kept(FrameProblem::Truncated))),
            FrameState::Ending => Some(self.end_frame()),
            FrameState::Skipping | FrameState::SkippingEnding => None,
        }
    }

    fn take_kept(&mut self, problem: FrameProblem) -> FrameError {
        self.end_inside = false;
        FrameError { problem, bytes: std::mem::take(&mut self.kept) }
    }

    fn take_stray(&mut self) -> Option<FrameError> {
        if self.kept.expose().is_empty() {
            return None;
        }
        Some(self.take_kept(FrameProblem::StartMissing))
    }

    fn end_frame(&mut self) -> Result<Frame, FrameError> {
        self.state = FrameState::Between;
        if self.end_inside {
            return Err(self.take_kept(FrameProblem::EndInside));
        }
        Ok(Frame { bytes: std::mem::take(&mut self.kept) })
    }

    /// Buffers `bytes`. If the limit is exceeded, returns an error with only the first bytes and
    /// starts skipping.
    fn keep(&mut self, bytes: &[u8]) -> Option<FrameError> {
        let mut kept = std::mem::take(&mut self.kept).into_exposed();
        let room = self.message_bytes_max.saturating_sub(kept.len());
        kept.extend_from_slice(&bytes[..bytes.len().min(room)]);
        let too_large = bytes.len() > room;
        if too_large {
            kept.truncate(OVERSIZE_KEPT_BYTES_MAX);
            kept.shrink_to_fit();
            self.state = FrameState::Skipping;
        }
        self.kept = Phi::new(kept);
        too_large.then(|| self.take_kept(FrameProblem::TooLarge))
    }

    /// Advances the state machine once. Returns the number of bytes consumed and any output.
    fn step(&mut self, rest: &[u8]) -> (usize, Option<Result<Frame, FrameError>>) {
        let Some(first) = rest.first().copied() else { return (0, None) };
        match self.state {
            FrameState::Between => self.step_between(first, rest),
            FrameState::Inside => self.step_inside(first, rest),
            FrameState::Ending => self.step_ending(first),
            FrameState::Skipping => match first {
                START_BLOCK => self.begin(None),
                END_BLOCK => self.move_to(FrameState::SkippingEnding, 1),
                _ => (plain_length(rest), None),
            },
            FrameState::SkippingEnding => match first {
                CARRIAGE_RETURN | b'\n' => self.move_to(FrameState::Between, 1),
                START_BLOCK | END_BLOCK => self.move_to(FrameState::Skipping, 0),
                _ => self.move_to(FrameState::Skipping, 1),
            },
        }
    }

    fn step_between(
        &mut self,
        first: u8,
        rest: &[u8],
    ) -> (usize, Option<Result<Frame, FrameError>>) {
        match first {
            START_BLOCK => {
                let stray = self.take_stray();
                self.begin(stray)
            }
            END_BLOCK => (1, self.take_stray().map(Err)),
            _ if is_idle(first) && self.kept.expose().is_empty() => (1, None),
            _ => {
                let length = plain_length(rest);
                (length, self.keep(&rest[..length]).map(Err))
            }
        }
    }

    fn step_inside(
        &mut self,
        first: u8,
        rest: &[u8],
    ) -> (usize, Option<Result<Frame, FrameError>>) {
        match first {
            START_BLOCK => {
                let cut = self.take_kept(FrameProblem::Truncated);
                self.begin(Some(cut))
            }
            END_BLOCK => self.move_to(FrameState::Ending, 1),
            _ => {
                let length = plain_length(rest);
                (length, self.keep(&rest[..length]).map(Err))
            }
        }
    }

    fn step_ending(&mut self, next: u8) -> (usize, Option<Result<Frame, FrameError>>) {
        match next {
            CARRIAGE_RETURN | b'\n' => (1, Some(self.end_frame())),
            START_BLOCK => (0, Some(self.end_frame())),
            // Some senders send the end block twice.
            END_BLOCK => (1, None),
            _ if is_idle(next) && self.kept.expose().ends_with(&[CARRIAGE_RETURN]) => {
                (1, Some(self.end_frame()))
            }
            _ => {
                self.end_inside = true;
                self.state = FrameState::Inside;
                (0, self.keep(&[END_BLOCK]).map(Err))
            }
        }
    }

    fn begin(&mut self, before: Option<FrameError>) -> (usize, Option<Result<Frame, FrameError>>) {
        self.state = FrameState::Inside;
        self.end_inside = false;
        (1, before.map(Err))
    }

    fn move_to(
        &mut self,
        state: FrameState,
        used: usize,
    ) -> (usize, Option<Result<Frame, FrameError>>) {
        self.state = state;
        (used, None)
    }
}

impl Iterator for FrameDecoder {
    type Item = Result<Frame, FrameError>;

    /// Returns the next frame or error, or `None` if more input is needed.
    fn next(&mut self) -> Option<Self::Item> {
        let input = std::mem::take(&mut self.input);
        let mut output = None;
        while output.is_none() && self.consumed < input.expose().len() {
            let (used, found) = self.step(&input.expose()[self.consumed..]);
            self.consumed += used;
            output = found;
        }
        self.input = input;
        output
    }
}

/// Returns the number of bytes before the next start or end block, and at least 1.
fn plain_length(rest: &[u8]) -> usize {
    rest.iter()
        .position(|byte| matches!(*byte, START_BLOCK | END_BLOCK))
        .unwrap_or(rest.len())
        .max(1)
}

/// Wraps a message in an MLLP frame.
#[must_use]
pub fn encode_frame(message: &[u8]) -> Vec<u8> {
    let mut frame = Vec::with_capacity(message.len() + 3);
    frame.push(START_BLOCK);
    frame.extend_from_slice(message);
    frame.extend_from_slice(&[END_BLOCK, CARRIAGE_RETURN]);
    frame
}
