//! HL7 v2 codec: MLLP framing, character sets, messages, batches, acknowledgements, and the mapping
//! of supported ADT and ORU messages to the domain types of `schema-types`.
//!
//! The crate converts bytes to domain types or an [`Hl7Error`]. It performs no I/O, reads no clock
//! and does not panic on any input. Errors and `Debug` output never contain message content
//! (PHI-1).

pub mod ack;
pub mod batch;
pub mod charset;
pub mod delimiters;
pub mod error;
mod fuzz;
pub mod header;
pub mod limits;
pub mod message;
pub mod mllp;
pub mod time;
pub mod typed;
pub mod write;

pub use error::{AckRefusal, Hl7Error, MessagePosition, SegmentName};
#[doc(hidden)]
pub use fuzz::fuzz_entry;
pub use header::Header;
pub use message::Message;
pub use typed::{DecodeContext, DecodedMessage, MessageContent, PatientIdentity, decode};
