//! The storage encoding: Cap'n Proto schemas, and conversions between them and `schema-types`.
//!
//! Each kind of data has a module with plain `encode_*` and `decode_*` functions. Encoding is
//! canonical, so the bytes can be hashed (DET-1). Decoding never panics on any input and uses
//! memory in proportion to the input size (LIM-1). This crate performs no I/O or encryption, and is
//! the only crate on the storage path that depends on Cap'n Proto.
//!
//! # Panics
//! Encoding panics if a value cannot be stored without loss: it is larger than
//! [`limits::RECORD_BYTES_MAX`], a score part has an unregistered name, or a map key contradicts
//! its value. These are invariant violations by the caller, and nothing is stored.

pub mod audit;
mod bytes;
mod canonical;
mod common;
pub mod device;
mod error;
pub mod facility;
mod fuzz;
pub mod journal;
pub mod limits;
pub mod live;
pub mod patient;
pub mod patient_set;

#[path = "gen/audit_capnp.rs"]
mod audit_capnp;
#[path = "gen/calls_capnp.rs"]
mod calls_capnp;
#[path = "gen/common_capnp.rs"]
mod common_capnp;
#[path = "gen/corrections_capnp.rs"]
mod corrections_capnp;
#[path = "gen/device_capnp.rs"]
mod device_capnp;
#[path = "gen/facility_capnp.rs"]
mod facility_capnp;
#[path = "gen/journal_capnp.rs"]
mod journal_capnp;
#[path = "gen/monitoring_capnp.rs"]
mod monitoring_capnp;
#[path = "gen/patient_capnp.rs"]
mod patient_capnp;
#[path = "gen/privacy_capnp.rs"]
mod privacy_capnp;
#[path = "gen/rpc_capnp.rs"]
pub mod rpc_capnp;

pub use error::WireError;
#[doc(hidden)]
pub use fuzz::fuzz_entry;
