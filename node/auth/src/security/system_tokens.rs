//! Issues tokens to systems that present a signed assertion or a client certificate.

use crate::lifetimes::{ASSERTION_SECONDS_MAX, SYSTEM_SECONDS_MAX};
use crate::refusal::Refusal;
use crate::scope::restrict_grant;
use crate::security::{IssuedToken, Security};
use crate::token;

impl Security {
    /// Issues a token to a system that presents a signed assertion (`private_key_jwt`). The token
    /// is limited to the requested scopes, or has the registered scopes if none are requested.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the assertion is invalid or was already used.
    pub fn exchange_assertion(
        &self,
        assertion: &str,
        scopes: &str,
    ) -> Result<IssuedToken, Refusal> {
        self.exchange_assertion_at(assertion, scopes, None)
    }

    /// Like `exchange_assertion`, but also accepts `url`, the URL of the request, as the audience,
    /// as SMART specifies. Pass `None` if the URL is not known to be this server's.
    ///
    /// # Errors
    /// Fails in the same cases as [`Security::exchange_assertion`].
    pub fn exchange_assertion_at(
        &self,
        assertion: &str,
        scopes: &str,
        url: Option<&str>,
    ) -> Result<IssuedToken, Refusal> {
        let now = self.now();
        let id = token::claimed_client(assertion)?;
        let directory = self.directory();
        let client = directory.client.iter().find(|client| client.id == id);
        let client = client.ok_or(Refusal::Token)?;
        let audiences: Vec<&str> = url.into_iter().chain([&*self.site.token_address]).collect();
        let read = client.read(assertion, &audiences, now)?;
        let token_id = read.token_id.ok_or(Refusal::Token)?;
        self.use_once((id.clone(), token_id), now + 2 * ASSERTION_SECONDS_MAX)?;
        let grant = restrict_grant(client.rights.system_grant(&self.site.tenant), scopes);
        self.issue(&id, grant, now, SYSTEM_SECONDS_MAX)
    }

    /// Issues a token to a system that presented a certificate with this name (`tls_client_auth`,
    /// RFC 8705 section 2), for interfaces that accept only tokens. Scopes apply as in
    /// [`Security::exchange_assertion`].
    ///
    /// # Errors
    /// Fails in the same cases as [`Security::authenticate_certificate`].
    pub fn token_of_certificate(&self, name: &str, scopes: &str) -> Result<IssuedToken, Refusal> {
        let identity = self.authenticate_certificate(name)?;
        let grant = restrict_grant((*identity.grant).clone(), scopes);
        self.issue(name, grant, self.now(), SYSTEM_SECONDS_MAX)
    }
}
