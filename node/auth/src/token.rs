//! Tokens: sessions of this site, and those of identity providers (RFC 7519). Which algorithm
//! counts is said by the key, never by the token, so that neither `none` nor another family gets
//! through.

use actors_core::Grant;
use jsonwebtoken::jwk::{Jwk, JwkSet};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use schema_types::ids::TenantId;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::claims;
use crate::directory::{Provider, SigningClient, record_key, tenant_or};
use crate::keys::may_sign;
use crate::refusal::Refusal;
use crate::scope;
use crate::security::{AppContext, SESSION_SECONDS_MAX};

/// `kid` of tokens of this site.
const SESSION_KEY_ID: &str = "medulla-session";
/// `iss` and `aud` of tokens of this site.
const SESSION_ISSUER: &str = "medulla";
/// `aud` of the tokens of SMART apps. Nodes of earlier releases reject it.
pub(crate) const APP_AUDIENCE: &str = "medulla-app";
/// Longest token, bytes (LIM-1).
const TOKEN_BYTES_MAX: usize = 16 * 1024;
/// Clocks may differ by so much, seconds.
pub(crate) const LEEWAY_SECONDS: u64 = 30;
/// Longest life of an assertion (RFC 7523 leaves it to us; SMART wants five minutes), seconds.
pub(crate) const ASSERTION_SECONDS_MAX: u64 = 300;

/// A session as its token tells it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SessionClaims {
    pub(crate) iss: String,
    pub(crate) aud: String,
    /// Who.
    pub(crate) sub: String,
    /// Names the session; stays the same when the token is renewed.
    pub(crate) sid: String,
    /// Seconds since 1970: from when, and until when unless renewed.
    pub(crate) iat: u64,
    pub(crate) exp: u64,
    /// Until when it can be renewed.
    pub(crate) end: u64,
    pub(crate) grant: Grant,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) fhir_user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) app: Option<AppContext>,
}

/// What a provider's token says that matters here.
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

/// Whether a token says that it is one of this site. Proves nothing.
pub(crate) fn is_session(token: &str) -> Result<bool, Refusal> {
    if token.len() > TOKEN_BYTES_MAX {
        return Err(Refusal::Token);
    }
    let header = jsonwebtoken::decode_header(token).map_err(|_| Refusal::Token)?;
    Ok(header.kid.as_deref() == Some(SESSION_KEY_ID))
}

/// Times are judged by the node's clock, not by that of the library.
fn validation(algorithms: Vec<Algorithm>) -> Validation {
    let mut wanted = Validation::default();
    wanted.algorithms = algorithms;
    wanted.validate_exp = false;
    wanted.validate_nbf = false;
    wanted.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
    wanted
}

/// Reads a token that one of these keys signed, for one of these audiences.
pub(crate) fn read_signed(
    token: &str,
    keys: &JwkSet,
    (issuer, audiences): (&str, &[&str]),
    now: u64,
) -> Result<ProviderToken, Refusal> {
    let header = jsonwebtoken::decode_header(token).map_err(|_| Refusal::Token)?;
    // A key without a name may be the one.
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
            return timely(read.claims, now);
        }
    }
    Err(Refusal::Token)
}

/// A time of RFC 7519, which may have parts of a second.
fn seconds(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.to_string().split_once('.')?.0.parse().ok())
}

fn timely(claims: Map<String, Value>, now: u64) -> Result<ProviderToken, Refusal> {
    let text = |name: &str| claims.get(name).and_then(Value::as_str).map(str::to_owned);
    let expires_at = claims.get("exp").and_then(seconds).ok_or(Refusal::Token)?;
    let begins_at = claims.get("nbf").and_then(seconds).unwrap_or(0);
    if now >= expires_at.saturating_add(LEEWAY_SECONDS) {
        return Err(Refusal::Expired);
    }
    if begins_at > now + LEEWAY_SECONDS {
        return Err(Refusal::Token);
    }
    // A shared or nameless principal is nobody in an audit log.
    let subject = text("sub").filter(|name| !name.trim().is_empty()).ok_or(Refusal::Token)?;
    Ok(ProviderToken { subject, token_id: text("jti"), expires_at, claims })
}

impl ProviderToken {
    /// From when (0 where nothing says so) and until when the token counts: no longer than a
    /// session of this site.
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
    /// Reads an access token of the provider.
    pub(crate) fn read(&self, token: &str, now: u64) -> Result<ProviderToken, Refusal> {
        read_signed(token, &self.keys, (&self.issuer, &[&self.audience]), now)
    }

    /// The `fhirUser` claim of SMART.
    pub(crate) fn fhir_user(&self, claims: &Map<String, Value>) -> Option<String> {
        claims::words(claims, &self.fhir_user_claim).into_iter().next()
    }

    /// The id in a `fhirUser` claim that names a Practitioner or PractitionerRole.
    fn practitioner(&self, claims: &Map<String, Value>) -> Option<String> {
        let user = self.fhir_user(claims)?;
        let is_type = |segment: &&str| matches!(*segment, "Practitioner" | "PractitionerRole");
        user.split('/').skip_while(|segment| !is_type(segment)).nth(1).map(str::to_owned)
    }

    /// What the token's claims amount to.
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
    /// Reads an assertion by which the client asks for a token (RFC 7523 section 3), addressed to
    /// one of these audiences.
    pub(crate) fn read(
        &self,
        assertion: &str,
        audiences: &[&str],
        now: u64,
    ) -> Result<ProviderToken, Refusal> {
        read_assertion(assertion, (&self.id, &self.keys, &self.keys_url), audiences, now)
    }
}

/// Reads an assertion of the client or app with this id and these keys.
pub(crate) fn read_assertion(
    assertion: &str,
    (id, keys, keys_url): (&str, &JwkSet, &str),
    audiences: &[&str],
    now: u64,
) -> Result<ProviderToken, Refusal> {
    let header = jsonwebtoken::decode_header(assertion).map_err(|_| Refusal::Token)?;
    // SMART: keys come from where the client is known to keep them.
    if header.jku.is_some_and(|url| url != keys_url) {
        return Err(Refusal::Token);
    }
    let read = read_signed(assertion, keys, (id, audiences), now)?;
    if read.expires_at > now + ASSERTION_SECONDS_MAX + LEEWAY_SECONDS {
        return Err(Refusal::Lifetime);
    }
    let is_own = read.subject == id && read.token_id.is_some();
    if is_own { Ok(read) } else { Err(Refusal::Token) }
}

/// The client that an assertion says to be from. Proves nothing.
pub(crate) fn claimed_client(assertion: &str) -> Result<String, Refusal> {
    if assertion.len() > TOKEN_BYTES_MAX {
        return Err(Refusal::Token);
    }
    let read = jsonwebtoken::dangerous::insecure_decode::<Map<String, Value>>(assertion);
    let claims = read.map_err(|_| Refusal::Token)?.claims;
    claims.get("iss").and_then(Value::as_str).map(str::to_owned).ok_or(Refusal::Token)
}
