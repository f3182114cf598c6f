//! Contracts between the pure entity logic and the runtime that executes it.
//!
//! An entity consists of two pure functions: `decide` turns a command into events, effects and a
//! reply, and `evolve` folds an event into the state (DET-1). Neither reads a clock, generates
//! random numbers or performs I/O: `now` is passed in the [`Context`], and effects are returned as
//! data.

pub mod access;
pub mod consent;
pub mod effect;
pub mod encounter;
pub mod entity;
pub mod envelope;
pub mod purpose;
pub mod record_format;
pub mod resource;
pub mod search_index;

pub use access::{Authority, Facts, Grant};
pub use effect::{
    CORRECT, ERASE, Effect, IndexEntry, LoadCount, NameKind, Notice, RECORD_CONSENT, ResourceBody,
};
pub use encounter::{FoldedEncounter, fold_encounter};
pub use entity::{
    AuditDescription, ConsentChange, Context, Decision, DecodeError, Entity, Rejection,
};
pub use envelope::{Envelope, Header};
pub use record_format::RecordFormat;
pub use search_index::{SearchEntryValue, SearchIndexEntry, search_parameter_id};
