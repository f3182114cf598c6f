//! Accounts, the caller's permissions and work queue counts. Secrets are returned only once.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// A page of accounts. Users of an identity provider are managed in that provider.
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
    /// The account's roles, as used in policies.
    pub roles: Vec<String>,
    /// The facilities that the account is restricted to; empty if it is unrestricted.
    pub facilities: Vec<String>,
    /// The account's organisation; empty for the site's own organisation.
    pub tenant: String,
    /// Whether the account is locked.
    pub locked: bool,
    /// Whether the account is defined in the directory file. If so, the file defines its roles, and
    /// it can be removed only by editing the file.
    pub in_file: bool,
}

/// A new account.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AccountRequest {
    /// The initial password of a user. Without a password, the account is a system account that
    /// authenticates with a certificate of the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// The account's roles, as used in policies.
    pub roles: Vec<String>,
    /// The facilities that the account is restricted to; empty if it is unrestricted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub facilities: Vec<String>,
    /// The account's organisation. Defaults to the site's own organisation.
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
    /// The account name.
    pub name: String,
    /// The `otpauth` URI with the new TOTP secret, for an authenticator app. It is returned only
    /// once.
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
    /// The caller's roles, as used in policies.
    pub roles: Vec<String>,
    /// The facilities that the caller is restricted to; empty if unrestricted.
    pub facilities: Vec<String>,
    /// Whether break-glass access is active.
    pub emergency: bool,
    /// Whether the caller has a password on this system.
    pub has_password: bool,
    /// When the session ends unless it is renewed; null without authentication.
    pub idle_until: Option<Time>,
    /// When the session ends, even if it is renewed.
    pub ends_at: Option<Time>,
}

/// The caller's view permissions, by purpose of use.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MyPurposes {
    /// The purposes of use under which the caller may view any data.
    pub purposes: Vec<MyPurpose>,
}

/// The caller's view permissions for one purpose of use.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MyPurpose {
    /// HL7 v3 PurposeOfUse.
    pub purpose: String,
    /// The console areas that the caller may view, as named in policies. Includes `history` if the
    /// caller may query across all patients, which SQL and the daily hospital overview require.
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

/// The sizes of the work queues that the caller may view.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Waiting {
    /// The number of unacknowledged alerts.
    pub alerts: Option<u64>,
    /// The number of rejected inputs in quarantine.
    pub quarantined: Option<u64>,
    /// The number of break-glass accesses that have not been reviewed.
    pub emergencies: Option<u64>,
    /// Stalled feeds, which may cause data to be missing.
    #[serde(default)]
    pub stalled_feeds: Vec<crate::feed::StalledFeed>,
}

/// The preferred name for [`Waiting`].
pub type WorkQueueCounts = Waiting;
