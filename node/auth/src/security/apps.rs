//! Credentials of SMART apps: client assertions, access tokens, and logins at an identity provider.
//! Authorization codes and refresh tokens need the store, and are in the gateway.

use std::sync::Arc;

use actors_core::Grant;
use schema_types::ids::TenantId;
use serde::{Deserialize, Serialize};

use super::accounts::LOGOUT_PREFIX;
use super::{Identity, IssuedToken, REVOKED_BYTES_MAX, REVOKED_ENTRY_BYTES, Security};
use crate::apps::RegisteredApp;
use crate::directory::{PATIENT_ROLE, Provider};
use crate::lifetimes::{ASSERTION_SECONDS_MAX, IDLE_SECONDS_MAX, SESSION_SECONDS_MAX};
use crate::openid::ProviderClient;
use crate::refusal::Refusal;
use crate::token::{self, APP_AUDIENCE, AppContext, SessionClaims};

/// The purpose of use of patients who access their own record.
pub const PATIENT_PURPOSE: &str = "PATRQT";

/// The contents of an access token for an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delegation {
    /// The id of the authorization, which is the same in all of its tokens.
    pub id: String,
    /// The user.
    pub principal: String,
    /// The time at which the user logged in, in seconds since the Unix epoch.
    pub logged_in_at: u64,
    /// The time at which the authorization ends, in seconds since the Unix epoch.
    pub ends_at: u64,
    /// The user's rights, with the app's scopes and patient.
    pub grant: Grant,
    /// See [`Identity::fhir_user`].
    pub fhir_user: Option<String>,
    /// The app.
    pub app: AppContext,
}

impl Identity {
    /// Returns the purpose of use for a FHIR or DICOMweb request that specifies none.
    #[must_use]
    pub fn default_purpose(&self) -> Option<&'static str> {
        (self.grant.roles == [PATIENT_ROLE]).then_some(PATIENT_PURPOSE)
    }
}

impl Security {
    /// Returns the site's own organisation.
    #[must_use]
    pub const fn home_tenant(&self) -> &TenantId {
        &self.site.tenant
    }

    /// Returns all registered apps.
    #[must_use]
    pub fn apps(&self) -> Vec<RegisteredApp> {
        self.directory().app.clone()
    }

    /// Returns the app with this `client_id`.
    #[must_use]
    pub fn app(&self, id: &str) -> Option<RegisteredApp> {
        self.directory().app.iter().find(|app| app.id == id).cloned()
    }

    /// Returns whether a registered app has pages at this web origin.
    #[must_use]
    pub fn is_app_origin(&self, origin: &str) -> bool {
        self.directory().app.iter().any(|app| app.has_origin(origin))
    }

    /// Returns all identity providers.
    #[must_use]
    pub fn providers(&self) -> Vec<Provider> {
        self.directory().provider.clone()
    }

    /// Sets the client for requests to identity providers. Only the first call has an effect.
    pub fn set_provider_client(&self, client: Arc<dyn ProviderClient>) {
        self.provider_client.get_or_init(|| client);
    }

    /// Returns the client for requests to identity providers.
    #[must_use]
    pub fn provider_client(&self) -> Option<Arc<dyn ProviderClient>> {
        self.provider_client.get().cloned()
    }

    /// Verifies a client assertion (RFC 7523) and returns the app that signed it. `url` is as in
    /// [`Security::exchange_assertion_at`].
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the assertion is invalid or was already used.
    pub fn app_of_assertion(
        &self,
        assertion: &str,
        url: Option<&str>,
    ) -> Result<RegisteredApp, Refusal> {
        let now = self.now();
        let app = self.app(&token::claimed_client(assertion)?).ok_or(Refusal::Token)?;
        let audiences: Vec<&str> = url.into_iter().chain([&*self.site.token_address]).collect();
        let read = token::read_assertion(
            assertion,
            app.id.as_str(),
            &app.keys,
            app.keys_url.as_str(),
            &audiences,
            now,
        )?;
        let token_id = read.token_id.ok_or(Refusal::Token)?;
        self.use_once((format!("app:{}", app.id), token_id), now + 2 * ASSERTION_SECONDS_MAX)?;
        Ok(app)
    }

    /// Issues an access token for an app. Only [`Security::authenticate_any_token`] accepts it, so
    /// it can be neither renewed nor exchanged for break-glass access.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the authorization has ended or the user's sessions were revoked.
    pub fn issue_to_app(&self, delegation: Delegation) -> Result<IssuedToken, Refusal> {
        let Delegation { id, principal, logged_in_at, ends_at, grant, fhir_user, app } = delegation;
        let now = self.now();
        let expires_at = ends_at.min(now + IDLE_SECONDS_MAX);
        // Always set a list of scopes, even an empty one, because a grant without a list is not
        // restricted at all.
        let grant = Grant { scopes: Some(grant.scopes.clone().unwrap_or_default()), ..grant };
        let claims =
            SessionClaims::new(principal, id, grant, [logged_in_at, expires_at, expires_at]);
        let (aud, app) = (APP_AUDIENCE.to_owned(), Some(app));
        self.sign(SessionClaims { aud, fhir_user, app, ..claims }, now)
    }

    /// Revokes the access tokens of an authorization. Returns `false` if the revocation list is
    /// already half full. The other half is reserved, so that apps cannot fill the list and block
    /// revocations by administrators.
    #[must_use]
    pub fn revoke_app_tokens(&self, id: &str) -> bool {
        let used: usize = {
            let mut memory = self.memory();
            memory.prune_logouts(self.now());
            memory.revoked.keys().map(|name| name.len() + REVOKED_ENTRY_BYTES).sum()
        };
        used < REVOKED_BYTES_MAX / 2 && self.revoke(&format!("{LOGOUT_PREFIX}{id}"))
    }

    /// Starts a session for a user who logged in at a provider, using the provider's token
    /// response. Rights come from the ID token or, if that has no roles, from the access token.
    ///
    /// # Errors
    /// Returns a [`Refusal`] unless the ID token is valid, addressed to this site and has this
    /// nonce.
    pub fn log_in_at_provider(
        &self,
        provider: &Provider,
        id_token: &str,
        access_token: &str,
        nonce: &str,
    ) -> Result<IssuedToken, Refusal> {
        let now = self.now();
        let client_id = provider.login.as_ref().ok_or(Refusal::Token)?.client_id.as_str();
        let read =
            token::read_signed(id_token, &provider.keys, &provider.issuer, &[client_id], now)?;
        let text = |name: &str| read.claims.get(name).and_then(|value| value.as_str());
        if text("nonce") != Some(nonce) || text("azp").is_some_and(|party| party != client_id) {
            return Err(Refusal::Token);
        }
        let mut grant = provider.grant(&read.claims, &self.site.tenant);
        if grant.roles.is_empty()
            && let Ok(access) = provider.read(access_token, now)
            && access.subject == read.subject
        {
            grant = provider.grant(&access.claims, &self.site.tenant);
        }
        if grant.roles.is_empty() || self.known.has_only_unknown_roles(&grant.roles) {
            return Err(Refusal::Roles);
        }
        let name = format!("{}#{}", provider.issuer, read.subject);
        self.issue_to_user(&name, grant, provider.fhir_user(&read.claims), now)
    }

    pub(super) fn issue_to_user(
        &self,
        name: &str,
        grant: Grant,
        fhir_user: Option<String>,
        now: u64,
    ) -> Result<IssuedToken, Refusal> {
        let claims = self.new_session(name, grant, now, SESSION_SECONDS_MAX);
        self.sign(SessionClaims { fhir_user, ..claims }, now)
    }
}
