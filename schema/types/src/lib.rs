//! Medulla's domain types: ids, time, quantities, codes, events and states as plain data.
//!
//! This crate performs no I/O, reads no clock and defines no wire or disk format. `schema/wire`,
//! `schema/fhir` and `schema/hl7` convert to and from these types. Types used in calls between
//! nodes also implement the serde traits, and the runtime chooses their encoding.

pub mod audit;
pub mod clinical;
pub mod cluster;
pub mod device;
pub mod error_code;
pub mod facility;
pub mod ids;
pub mod letters;
pub mod live;
pub mod measure;
mod octets;
pub mod patient;
pub mod phi;
pub mod privacy;
pub mod quantity;
pub mod score;
mod serial;
pub mod source;
pub mod time;

pub use rust_decimal::Decimal;

pub use patient::history;
pub use quantity::units;
