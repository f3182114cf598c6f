//! The asset inventory of a site and its record of processing activities, which describe what
//! handles patient data and for which purposes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::Node;
use crate::value::Time;

/// Everything that handles patient data at a site.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Inventory")]
pub struct Inventory<N = Node> {
    /// Start of the period.
    pub from: Time,
    /// End of the period.
    pub to: Time,
    /// The nodes.
    pub nodes: Vec<N>,
    /// The node's listeners.
    pub listeners: Vec<Listener>,
    /// Where data are stored.
    pub store: StorePlace,
    /// Ids of the keys that sign the Merkle tree heads of the audit logs.
    pub audit_keys: Vec<String>,
    /// The users and systems that used the data. Without `limit`, all are returned.
    pub systems: Vec<SystemUse>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False if there were too many records to read them all.
    pub complete: bool,
}

/// A listener of the node.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Listener {
    /// The protocol.
    pub protocol: String,
    /// The listen address.
    pub address: String,
    /// Whether the listener requires TLS and authentication.
    pub tls: bool,
}

/// The storage location.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StorePlace {
    /// The folder or address.
    pub place: String,
    /// Whether the node encrypts the stored data.
    pub sealed: bool,
}

/// The activity of one user or system.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SystemUse {
    /// The user or system.
    pub principal: String,
    /// The purposes of use.
    pub purposes: Vec<String>,
    /// The operations used.
    pub data: Vec<String>,
    /// Number of patients.
    pub patients: usize,
    /// Number of devices.
    pub devices: usize,
    /// Number of accesses.
    pub records: u64,
    /// The time of the first access.
    pub first: Time,
    /// The time of the last access.
    pub last: Time,
}

/// The record of processing activities (GDPR article 30).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Processing {
    /// Start of the period.
    pub from: Time,
    /// End of the period.
    pub to: Time,
    /// The controller, who is responsible for the data.
    pub controller: String,
    /// The contact for questions.
    pub contact: String,
    /// The retention period of records.
    pub retention: String,
    /// The processing activities by purpose. Without `limit`, all are returned.
    pub processing: Vec<PurposeUse>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// The data protection measures.
    pub protection: Protection,
    /// False if there were too many records to read them all.
    pub complete: bool,
}

/// The processing for one purpose.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PurposeUse {
    /// The purpose (HL7 v3 PurposeOfUse).
    pub purpose: String,
    /// The users and systems that processed the data.
    pub recipients: Vec<String>,
    /// The operations used.
    pub data: Vec<String>,
    /// Number of patients.
    pub patients: usize,
    /// Number of devices.
    pub devices: usize,
    /// Number of accesses.
    pub records: u64,
    /// The time of the first access.
    pub first: Time,
    /// The time of the last access.
    pub last: Time,
}

/// The data protection measures.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Protection {
    /// Whether data is encrypted at rest.
    pub sealed: bool,
    /// Whether data is encrypted in transit.
    pub tls: bool,
}
