//! The profile of a source system: how to interpret its times, numbers and names. This module
//! defines only the data, not its storage or access control.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The profile of a source system. Empty fields fall back to the site's settings.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SourceProfile {
    /// The zone of times without an offset: an IANA name such as `Europe/Berlin`, or an offset.
    pub time_zone: String,
    /// The character set of messages that declare none, by its HL7 or common name.
    pub character_set: String,
    /// Maps the source's names for assigning authorities to the names used in Medulla: a namespace,
    /// an OID or a URI.
    pub authorities: BTreeMap<String, String>,
    /// The default identifier type (HL7 table 0203) by assigning authority: `MR`, `VN`, `AN` and so
    /// on.
    pub numbers: BTreeMap<String, String>,
    /// Default units for results sent without a unit, by code.
    pub units: BTreeMap<String, String>,
    /// Whether the source only reports results, and neither registers nor transfers patients.
    pub reports_only: bool,
    /// Whether all its messages are test messages, regardless of MSH-11.
    pub is_test: bool,
}
