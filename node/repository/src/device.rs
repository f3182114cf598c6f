//! Device data that concerns patients: attribution, waveforms and access checks.

pub mod attribution;
pub(crate) mod wearer;
pub mod write_access;
