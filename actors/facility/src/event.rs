//! Facility events. The types are defined in the schema with their storage encoding, and
//! re-exported here under the name that every entity crate uses.

pub use schema_types::facility::FacilityEvent as Event;
