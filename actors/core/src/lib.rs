//! Contracts between the pure entity cores and the shell that runs them.
//!
//! An entity is two pure functions: `decide` turns a command into events, effects and a reply;
//! `evolve` folds an event into the state (DET-1). Neither reads a clock, draws a random number or
//! performs I/O: `now` arrives in the [`Context`], effects leave as data.

pub mod access;
pub mod consent;
pub mod effect;
pub mod entity;
pub mod envelope;
pub mod form;
pub mod found;
pub mod purpose;
pub mod resource;
pub mod stay;

pub use access::{Authority, Facts, Grant};
pub use effect::{
    CORRECT, ERASE, Effect, IndexEntry, LoadCount, NameKind, Notice, RECORD_CONSENT, ResourceBody,
};
pub use entity::{AuditNote, ConsentChange, Context, Decision, DecodeError, Entity, Rejection};
pub use envelope::{Envelope, Header};
pub use form::RecordForm;
pub use found::{Found, FoundValue, found_by};
pub use stay::{FoldedStay, fold_stay};
