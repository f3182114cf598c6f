//! Details that identify a person in addition to the current name and birth date.

use serde::{Deserialize, Serialize};

use super::{Identifier, PersonName};
use crate::phi::Phi;

/// Details used for patient matching (ID-1). In a patch, the lists are additions and `None` keeps
/// the stored value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct IdentityDetails {
    /// Former names and aliases; sorted in a record.
    pub other_names: Vec<Phi<PersonName>>,
    /// Birth dates that were estimated or corrected; sorted in a record.
    pub other_birth_dates: Vec<Phi<String>>,
    /// For a multiple birth the order from 1, or 0 if the order is unknown (PID-24, PID-25).
    pub birth_order: Option<u8>,
    /// Whether the name is an alias because the identity is unknown (PID-31).
    pub is_unidentified: Option<bool>,
    /// Identifiers that a deliberate correction removes. Used only in a patch, and always empty in
    /// a stored record.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_identifiers: Vec<Identifier>,
}
