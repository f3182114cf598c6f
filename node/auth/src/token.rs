//! JSON Web Tokens (<https://www.rfc-editor.org/rfc/rfc7519>): this site's session tokens and those
//! of identity providers. The key determines the accepted algorithms, never the token, which
//! prevents `none` and algorithm confusion attacks.

use actors_core::Grant;
use jsonwebtoken::jwk::{Jwk, JwkSet};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use schema_types::ids::TenantId;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::defaults::tenant_or;
use crate::directory::{Provider, SigningClient, record_key};
use crate::keys::may_sign;
use crate::lifetimes::{ASSERTION_SECONDS_MAX, SESSION_SECONDS_MAX};
use crate::refusal::Refusal;
use crate::{claims, scope};

/// The `kid` of this site's tokens.
const SESSION_KEY_ID: &str = "medulla-session";
/// The `iss` and `aud` of this site's tokens.
const SESSION_ISSUER: &str = "medulla";
/// The `aud` of SMART app tokens. Nodes on earlier releases reject it.
pub(crate) const APP_AUDIENCE: &str = "medulla-app";
/// The maximum length of a token, in bytes (LIM-1).
const TOKEN_BYTES_MAX: usize = 16 * 1024;
/// The tolerated clock skew, in seconds.
pub(crate) const LEEWAY_SECONDS: u64 = 30;

/// The claims of a session token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SessionClaims {
    pub(crate) iss: String,
    pub(crate) aud: String,
    /// The principal.
    pub(crate) sub: String,
    /// The session id, which does not change when the token is renewed.
    pub(crate) sid: String,
    /// The issue time, in seconds since the Unix epoch. `exp` is the expiry time unless the token
    /// is renewed.
    pub(crate) iat: u64,
    pub(crate) exp: u64,
    /// The time until which the token can be renewed.
    pub(crate) end: u64,
    pub(crate) grant: Grant,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) fhir_user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) app: Option<AppContext>,
}

/// The verified content of a provider's token or a client assertion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProviderToken {
    pub(crate) subject: String,
    pub(crate) token_id: Option<String>,
    pub(crate) expires_at: u64,
    pub(crate) claims: Map<String, Value>,
}

impl SessionClaims {
    pub(crate) fn new(sub: String, sid: String, grant: Grant, times: [u64; 3]) -> Self {
        let [iat, exp, end] = times;
        let issuer = || SESSION_ISSUER.to_owned();
        let (fhir_user, app) = (None, None);
        Self { iss: issuer(), aud: issuer(), sub, sid, iat, exp, end, grant, fhir_user, app }
    }

    pub(crate) fn sign(&self, key: &[u8; 32]) -> Result<String, Refusal> {
        let mut header = Header::new(Algorithm::HS256);
        header.kid = Some(SESSION_KEY_ID.to_owned());
        let signed = jsonwebtoken::encode(&header, self, &EncodingKey::from_secret(key));
        signed.map_err(|_| Refusal::Token)
    }

    pub(crate) fn read(token: &str, key: &[u8; 32], now: u64) -> Result<Self, Refusal> {
        let mut wanted = validation(vec![Algorithm::HS256]);
        wanted.set_issuer(&[SESSION_ISSUER]);
        wanted.set_audience(&[SESSION_ISSUER, APP_AUDIENCE]);
        let key = DecodingKey::from_secret(key);
        let read = jsonwebtoken::decode::<Self>(token, &key, &wanted);
        let session = read.map_err(|_| Refusal::Token)?.claims;
        if now >= session.exp || now >= session.end { Err(Refusal::Expired) } else { Ok(session) }
    }
}

/// Returns whether a token's header marks it as this site's. Does not verify the token.
pub(crate) fn is_session(token: &str) -> Result<bool, Refusal> {
    if token.len() > TOKEN_BYTES_MAX {
        return Err(Refusal::Token);
    }
    let header = jsonwebtoken::decode_header(token).map_err(|_| Refusal::Token)?;
    Ok(header.kid.as_deref() == Some(SESSION_KEY_ID))
}

/// Returns the validation settings. The library's time checks are disabled, because times are
/// checked against the node's clock.
fn validation(algorithms: Vec<Algorithm>) -> Validation {
    let mut wanted = Validation::default();
    wanted.algorithms = algorithms;
    wanted.validate_exp = false;
    wanted.validate_nbf = false;
    wanted.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
    wanted
}

/// Verifies a token that is signed by one of `keys` and addressed to one of `audiences`.
pub(crate) fn read_signed(
    token: &str,
    keys: &JwkSet,
    issuer: &str,
    audiences: &[&str],
    now: u64,
) -> Result<ProviderToken, Refusal> {
    let header = jsonwebtoken::decode_header(token).map_err(|_| Refusal::Token)?;
    // A key without a `kid` is also a candidate.
    let is_named = |key: &&Jwk| {
        header.kid.is_none() || key.common.key_id.is_none() || key.common.key_id == header.kid
    };
    let is_meant = |key: &&Jwk| is_named(key) && may_sign(key, header.alg);
    for key in keys.keys.iter().filter(is_meant) {
        let Ok(decoding) = DecodingKey::from_jwk(key) else { continue };
        let mut wanted = validation(vec![header.alg]);
        wanted.set_issuer(&[issuer]);
        wanted.set_audience(audiences);
        if let Ok(read) = jsonwebtoken::decode::<Map<String, Value>>(token, &decoding, &wanted) {
            return validate_times_and_subject(read.claims, now);
        }
    }
    Err(Refusal::Token)
}

/// Parses an RFC 7519 NumericDate, truncating fractional seconds.
fn seconds(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.to_string().split_once('.')?.0.parse().ok())
}

fn validate_times_and_subject(
    claims: Map<String, Value>,
    now: u64,
) -> Result<ProviderToken, Refusal> {
    let text = |name: &str| claims.get(name).and_then(Value::as_str).map(str::to_owned);
    let expires_at = claims.get("exp").and_then(seconds).ok_or(Refusal::Token)?;
    let begins_at = claims.get("nbf").and_then(seconds).unwrap_or(0);
    if now >= expires_at.saturating_add(LEEWAY_SECONDS) {
        return Err(Refusal::Expired);
    }
    if begins_at > now + LEEWAY_SECONDS {
        return Err(Refusal::Token);
    }
    // Require a subject, because the audit log cannot attribute access to an unnamed or shared
    // principal.
    let subject = text("sub").filter(|name| !name.trim().is_empty()).ok_or(Refusal::Token)?;
    Ok(ProviderToken { subject, token_id: text("jti"), expires_at, claims })
}

impl ProviderToken {
    /// Returns the token's issue time (0 if unspecified) and expiry time. The lifetime is capped at
    /// that of this site's sessions.
    pub(crate) fn lifetime(&self, now: u64) -> Result<(u64, u64), Refusal> {
        let issued_at = self.claims.get("iat").and_then(seconds);
        let earliest = self.expires_at.saturating_sub(SESSION_SECONDS_MAX);
        let begins = issued_at.unwrap_or(earliest);
        let ends = self.expires_at.min(begins.saturating_add(SESSION_SECONDS_MAX));
        if begins > now + LEEWAY_SECONDS {
            return Err(Refusal::Token);
        }
        if now >= ends { Err(Refusal::Expired) } else { Ok((issued_at.unwrap_or(0), ends)) }
    }
}

impl Provider {
    /// Verifies an access token of the provider.
    pub(crate) fn read(&self, token: &str, now: u64) -> Result<ProviderToken, Refusal> {
        read_signed(token, &self.keys, &self.issuer, &[&self.audience], now)
    }

    /// Returns the SMART `fhirUser` claim.
    pub(crate) fn fhir_user(&self, claims: &Map<String, Value>) -> Option<String> {
        claims::words(claims, &self.fhir_user_claim).into_iter().next()
    }

    /// Returns the id in a `fhirUser` claim that references a Practitioner or PractitionerRole.
    fn practitioner(&self, claims: &Map<String, Value>) -> Option<String> {
        let user = self.fhir_user(claims)?;
        let is_type = |segment: &&str| matches!(*segment, "Practitioner" | "PractitionerRole");
        user.split('/').skip_while(|segment| !is_type(segment)).nth(1).map(str::to_owned)
    }

    /// Builds a grant from a token's claims.
    pub(crate) fn grant(&self, claims: &Map<String, Value>, home: &TenantId) -> Grant {
        let words = |name: &str| claims::words(claims, name);
        let scopes = [words("scope"), words("scp")].concat().join(" ");
        let patient = words(&self.patient_claim).into_iter().next().unwrap_or_default();
        Grant {
            tenant: tenant_or(&self.tenant, home),
            roles: words(&self.roles_claim),
            facilities: words(&self.facilities_claim),
            practitioner: self.practitioner(claims).unwrap_or_default(),
            patient: record_key(&patient).to_owned(),
            scopes: scope::is_bound(&scopes).then(|| scope::clinical(&scopes)),
            fhir_records: None,
            is_emergency: false,
        }
    }
}

impl SigningClient {
    /// Verifies an assertion with which the client requests a token (RFC 7523 section 3). It must
    /// be addressed to one of `audiences`.
    pub(crate) fn read(
        &self,
        assertion: &str,
        audiences: &[&str],
        now: u64,
    ) -> Result<ProviderToken, Refusal> {
        read_assertion(assertion, &self.id, &self.keys, &self.keys_url, audiences, now)
    }
}

/// Verifies an assertion of the client or app with the given id and keys.
pub(crate) fn read_assertion(
    assertion: &str,
    id: &str,
    keys: &JwkSet,
    keys_url: &str,
    audiences: &[&str],
    now: u64,
) -> Result<ProviderToken, Refusal> {
    let header = jsonwebtoken::decode_header(assertion).map_err(|_| Refusal::Token)?;
    // SMART requires `jku` to match the client's registered key set URL.
    if header.jku.is_some_and(|url| url != keys_url) {
        return Err(Refusal::Token);
    }
    let read = read_signed(assertion, keys, id, audiences, now)?;
    if read.expires_at > now + ASSERTION_SECONDS_MAX + LEEWAY_SECONDS {
        return Err(Refusal::Lifetime);
    }
    let is_own = read.subject == id && read.token_id.is_some();
    if is_own { Ok(read) } else { Err(Refusal::Token) }
}

/// Returns the client id that an assertion claims. Does not verify the assertion.
pub(crate) fn claimed_client(assertion: &str) -> Result<String, Refusal> {
    if assertion.len() > TOKEN_BYTES_MAX {
        return Err(Refusal::Token);
    }
    let read = jsonwebtoken::dangerous::insecure_decode::<Map<String, Value>>(assertion);
    let claims = read.map_err(|_| Refusal::Token)?.claims;
    claims.get("iss").and_then(Value::as_str).map(str::to_owned).ok_or(Refusal::Token)
}

/// The claims that an app's access token contains in addition to its user's grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppContext {
    /// The app's `client_id`.
    pub client_id: String,
    /// The purpose of use of all of the app's requests.
    pub purpose: String,
    /// The granted scopes that give no access to data. The other scopes are in the grant.
    pub scopes: Vec<String>,
    /// Whether the app was given the patient of the grant as launch context.
    pub has_patient: bool,
    /// The issuer of the app's ID tokens.
    pub issuer: String,
    /// The user's session. The app's access ends with it. `None` for `offline_access`.
    pub user_session: Option<String>,
}
