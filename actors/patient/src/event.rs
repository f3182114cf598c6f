//! Patient events, re-exported under the entity's own names. The types are defined in
//! `schema_types`, their storage encoding in `schema_wire`, and their effect on the state in
//! `evolve`.

pub use schema_types::patient::{LinkRole, PatientEvent as Event};
