//! Delegation from a user to an app: how the app's permissions derive from the user's, and the
//! contents of authorization codes and refresh tokens.

use actors_core::Grant;
use node_auth::Security;
use node_auth::apps::{CONTEXT_SCOPES, RegisteredApp};
use node_auth::directory::PATIENT_ROLE;
use node_auth::security::Delegation;
use node_gateway::authorizations::digest;
use serde::{Deserialize, Serialize};

use super::sealed::Sealed;

const DAY_SECONDS: u64 = 86_400;
/// The maximum lifetime of `offline_access` for a local account, in days.
const OFFLINE_DAYS_MAX: u64 = 365;
/// The number of seconds after which an unused refresh token expires.
const OFFLINE_IDLE_SECONDS_MAX: u64 = 90 * DAY_SECONDS;
const ONLINE_IDLE_SECONDS_MAX: u64 = 3_600;

/// A user's authorization of an app, as encrypted in the authorization code or refresh token.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Ticket {
    pub(super) delegation: Delegation,
    /// See [`node_gateway::authorizations::Authorization::generation`].
    pub(super) generation: u64,
    /// Identifies the local account by its second factor, so that neither a new account with the
    /// same name nor one whose second factor was replaced inherits the authorization.
    pub(super) account: Option<String>,
}

impl Sealed for Ticket {
    const KIND: &'static str = "refresh";
}

/// An authorization code.
#[derive(Serialize, Deserialize)]
pub(super) struct Code {
    pub(super) ticket: Ticket,
    pub(super) redirect_uri: String,
    pub(super) challenge: String,
    pub(super) nonce: Option<String>,
}

impl Sealed for Code {
    const KIND: &'static str = "code";
}

/// Returns the record of a user with the role `patient`.
pub(super) fn own_record(user: &Grant) -> Option<&str> {
    let is_patient = user.roles.iter().any(|role| role == PATIENT_ROLE);
    (is_patient && !user.patient.is_empty()).then_some(user.patient.as_str())
}

/// Returns the user's permissions with a patient in context. The role `patient` gives access to
/// whichever patient is in the grant, so the role is removed if that patient is not the user.
/// Emergency access is not delegated.
pub(super) fn in_context(user: &Grant, patient: Option<&str>) -> Grant {
    let own = own_record(user);
    let patient = patient.or(own);
    let mut grant = user.clone();
    if patient != own {
        grant.roles.retain(|role| role != PATIENT_ROLE);
    }
    patient.unwrap_or_default().clone_into(&mut grant.patient);
    Grant { is_emergency: false, ..grant }
}

/// Returns all granted scopes, separated by spaces.
pub(super) fn scope_text(context: &[String], grant: &Grant) -> String {
    let all = context.iter().chain(grant.scopes.iter().flatten());
    all.map(String::as_str).collect::<Vec<_>>().join(" ")
}

/// Replaces the granted scopes.
pub(super) fn set_scopes(delegation: &mut Delegation, scopes: Vec<String>) {
    let (access, context): (Vec<String>, Vec<String>) =
        scopes.into_iter().partition(|scope| !CONTEXT_SCOPES.contains(&scope.as_str()));
    (delegation.grant.scopes, delegation.app.scopes) = (Some(access), context);
}

/// Returns how long a user can grant `offline_access` for, in seconds, or `None` if the principal
/// is not a user.
pub(super) fn offline_seconds(security: &Security, principal: &str) -> Option<u64> {
    if security.account(principal).is_some() {
        return Some(OFFLINE_DAYS_MAX * DAY_SECONDS);
    }
    let is_issuer = |issuer: &str| {
        principal.strip_prefix(issuer).is_some_and(|subject| subject.starts_with('#'))
    };
    let provider = security.providers().into_iter().find(|one| is_issuer(&one.issuer))?;
    Some(u64::from(provider.login.map_or(0, |login| login.offline_days)) * DAY_SECONDS)
}

/// See [`Ticket::account`].
pub(super) fn account_digest(security: &Security, principal: &str) -> Option<String> {
    security.account(principal).map(|account| digest(&account.codes))
}

impl Ticket {
    pub(super) fn has_scope(&self, scope: &str) -> bool {
        self.delegation.app.scopes.iter().any(|granted| granted == scope)
    }

    /// Revalidates the ticket against the current directory, applying the account's current
    /// permissions and the app's current registration. Returns `None` if the user or the app no
    /// longer qualifies.
    pub(super) fn current(mut self, security: &Security, client: &RegisteredApp) -> Option<Self> {
        let (delegation, home) = (&mut self.delegation, security.home_tenant());
        offline_seconds(security, &delegation.principal)?;
        let is_same = delegation.app.client_id == client.id
            && client.serves(&delegation.grant.tenant, home)
            && self.account == account_digest(security, &delegation.principal);
        let scopes = client.grantable(&scope_text(&delegation.app.scopes, &delegation.grant));
        if let Some(account) = security.account(&delegation.principal) {
            let patient = delegation.app.has_patient.then_some(delegation.grant.patient.as_str());
            let grant = in_context(&account.grant(home), patient);
            // An account with scopes of its own cannot authorise apps.
            if grant.tenant != delegation.grant.tenant || grant.scopes.is_some() {
                return None;
            }
            delegation.grant = grant;
        }
        set_scopes(delegation, scopes);
        is_same.then_some(self)
    }

    /// Returns the expiry of a refresh token issued now, or `None` if the app gets none.
    pub(super) fn refresh_expires_at(&self, now: u64) -> Option<u64> {
        let idle_seconds = if self.has_scope("offline_access") {
            OFFLINE_IDLE_SECONDS_MAX
        } else if self.has_scope("online_access") && self.delegation.app.user_session.is_some() {
            ONLINE_IDLE_SECONDS_MAX
        } else {
            return None;
        };
        Some(self.delegation.ends_at.min(now + idle_seconds))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_patient_role_does_not_follow_the_context_to_another_record() {
        let roles = vec!["clinician".to_owned(), "patient".to_owned()];
        let user =
            Grant { roles, patient: "own".to_owned(), is_emergency: true, ..Grant::default() };
        let other = in_context(&user, Some("other"));
        assert_eq!(other.roles, ["clinician"]);
        assert_eq!((other.patient.as_str(), other.is_emergency), ("other", false));
        for context in [None, Some("own")] {
            let own = in_context(&user, context);
            assert_eq!((own.roles.len(), own.patient.as_str()), (2, "own"));
        }
    }
}
