//! Data that the control plane stores for other components without interpreting it: tenants,
//! policies and the signed tree heads of audit logs.

use serde::{Deserialize, Serialize};

use crate::bytes::{Blob, Digest32};

/// The service status of a tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TenantServiceStatus {
    /// The tenant is served.
    Active,
    /// The tenant is temporarily not served.
    Suspended,
    /// The tenant is no longer served, and its data may be destroyed.
    Closed,
}

/// A tenant's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tenant {
    /// The revision number, starting at 1 and incremented by each change.
    pub revision: u64,
    /// Whether the tenant is served.
    pub standing: TenantServiceStatus,
    /// Settings that are opaque to the control plane.
    pub settings: Blob,
}

/// A policy's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The version number, starting at 1 and incremented by each change.
    pub version: u64,
    /// SHA-256 of the content.
    pub digest: Digest32,
    /// The policy content, which is empty if the policy has been withdrawn.
    pub content: Blob,
}

/// The latest recorded Merkle tree head of a shard's audit log (AUD-2).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditHead {
    /// The number of records in the log.
    pub size: u64,
    /// The root of the Merkle tree over the records.
    pub root: Digest32,
    /// The signed head, exactly as stored.
    pub signed: Blob,
}
