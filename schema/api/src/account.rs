//! Who is known to a site, what somebody may do, and what waits for people. No secret is told
//! twice.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// A page of accounts. Users of identity providers are managed there.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AccountList {
    /// Whether the node requires authentication; development nodes do not.
    pub asks: bool,
    /// The roles that can be assigned.
    pub roles: Vec<String>,
    /// The accounts of people and systems.
    pub accounts: Vec<Account>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// An account of a user or system.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Account {
    /// The name, as shown in the audit log.
    pub name: String,
    /// How the account authenticates.
    #[schemars(extend("enum" = ["password", "certificate", "signature", "provider"]))]
    pub proof: String,
    /// Their roles, as used in policies.
    pub roles: Vec<String>,
    /// The facilities where they work; empty: not limited to any.
    pub facilities: Vec<String>,
    /// Their organisation; empty: the site's own organisation.
    pub tenant: String,
    /// Whether the account is locked.
    pub locked: bool,
    /// Whether the account is in the directory file. The file then defines its roles, and only
    /// there can it be removed.
    pub in_file: bool,
}

/// A new account.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AccountRequest {
    /// The initial password of a user. Without one, the account is a system that uses a certificate
    /// with this name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// Their roles, as used in policies.
    pub roles: Vec<String>,
    /// The facilities where they work; empty: not limited to any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub facilities: Vec<String>,
    /// Their organisation; by default the site's own.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tenant: String,
    /// The key of the user's own patient record. Required for the role `patient`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub record: String,
    /// The id of the FHIR Practitioner that describes the user.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub practitioner: String,
}

/// The result of a change to an account.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AccountChanged {
    /// The account.
    pub name: String,
    /// The new second factor for an authenticator, returned only once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub otpauth: Option<String>,
}

/// Locks or unlocks an account.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LockRequest {
    /// True locks the account, false unlocks it.
    pub locked: bool,
}

/// The caller.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Me {
    /// The name, as shown in the audit log.
    pub name: String,
    /// Their roles, as used in policies.
    pub roles: Vec<String>,
    /// The facilities where they work; empty: not limited to any.
    pub facilities: Vec<String>,
    /// Whether emergency access is active.
    pub emergency: bool,
    /// Whether they have a password on this system.
    pub has_password: bool,
    /// When the session ends unless it is renewed; null without authentication.
    pub idle_until: Option<Time>,
    /// When the session ends in any case.
    pub ends_at: Option<Time>,
}

/// What the caller may view.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MyPurposes {
    /// Each purpose of use that allows the caller to view something.
    pub purposes: Vec<MyPurpose>,
}

/// What the caller may view for one purpose.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MyPurpose {
    /// HL7 v3 PurposeOfUse.
    pub purpose: String,
    /// The areas of the console, as named in policies; and `history` if the caller may ask over
    /// all patients, which SQL and the hospital's day need.
    pub desks: Vec<String>,
}

/// Changes the caller's password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PasswordRequest {
    /// The current password.
    pub password: String,
    /// The current one-time code.
    pub code: String,
    /// The new password.
    pub new: String,
}

/// Replaces the caller's second factor.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FactorRequest {
    /// The current password.
    pub password: String,
    /// The current one-time code of the old factor.
    pub code: String,
}

/// Waiting work, as far as the caller may see it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Waiting {
    /// Alerts that nobody has acknowledged.
    pub alerts: Option<u64>,
    /// Refused input.
    pub quarantined: Option<u64>,
    /// Emergency accesses that have not been reviewed.
    pub emergencies: Option<u64>,
    /// Feeds that cannot make progress, so that data may be missing.
    #[serde(default)]
    pub stalled_feeds: Vec<crate::feed::StalledFeed>,
}
