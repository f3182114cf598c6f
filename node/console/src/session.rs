//! Browser sessions. The node's token is encrypted in a cookie that only the console can decrypt.
//! The cookie is not a credential for the API, and every node of the site accepts it.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::address::{url_decode, url_encode};
use crate::api::Api;
use crate::limits::RENEW_AFTER_SECONDS;
use crate::settings::Settings;

/// The session cookie. With the `__Host-` prefix, browsers accept it only over TLS, only from this
/// host, and for all paths.
pub(crate) const COOKIE: &str = "__Host-medulla";
const NOTICE_COOKIE: &str = "medulla-said";
const QUIET_COOKIE: &str = "medulla-quiet";
const PURPOSE_COOKIE: &str = "medulla-purpose";
const COOKIE_AAD: &[u8] = b"medulla console session 1";

/// The purposes of use that a user can select (HL7 v3 PurposeOfUse).
pub(crate) const PURPOSES: [(&str, &str); 6] = [
    ("TREAT", "Treatment"),
    ("HOPERAT", "Hospital operations"),
    ("HPAYMT", "Payment"),
    ("HSYSADMIN", "System administration"),
    ("HRESCH", "Research"),
    ("ETREAT", "Emergency treatment"),
];

/// The session of a signed-in user.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct BrowserSession {
    /// The node's token.
    token: String,
    /// The user's name.
    pub(crate) name: String,
    /// When the token was issued, in seconds since the Unix epoch.
    given_at: i64,
    /// The session ID, which survives token renewal. CSRF tokens are derived from it. It is secret
    /// because the cookie is encrypted.
    id: String,
}

/// The node's response to a successful sign-in.
#[derive(Deserialize)]
pub(crate) struct TokenResponse {
    pub(crate) access_token: String,
    principal: String,
    expires_in: i64,
}

impl BrowserSession {
    pub(crate) fn new(issued: TokenResponse, settings: &Settings) -> Self {
        let mut drawn = [0; 16];
        settings.rng.fill(&mut drawn);
        Self::with_session_id(issued, settings, BASE64.encode(drawn))
    }

    fn with_session_id(issued: TokenResponse, settings: &Settings, id: String) -> Self {
        let given_at = (settings.now)() / 1_000_000;
        let (token, name) = (issued.access_token, issued.principal);
        Self { token, name, given_at, id }
    }

    pub(crate) fn token(&self) -> &str {
        &self.token
    }

    /// Returns the CSRF token for this session's forms.
    pub(crate) fn csrf_token(&self) -> String {
        let digest = Sha256::new().chain_update(b"form").chain_update(&self.id).finalize();
        BASE64.encode(&digest[..16])
    }

    /// Decrypts the session from a request's cookie.
    pub(crate) async fn of(settings: &Settings, headers: &HeaderMap) -> Option<Self> {
        let cookie = cookie(headers, COOKIE)?;
        let sealed = BASE64.decode(&cookie).ok()?;
        let (nonce, sealed) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let mut bytes = sealed.to_vec();
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let opened = key(settings).await?.open_in_place(nonce, Aad::from(COOKIE_AAD), &mut bytes);
        serde_json::from_slice(opened.ok()?).ok()
    }

    /// Encrypts the session into a `Set-Cookie` header value.
    pub(crate) async fn to_set_cookie(&self, settings: &Settings) -> Option<HeaderValue> {
        let mut nonce = [0; NONCE_LEN];
        settings.rng.fill(&mut nonce);
        let mut bytes = serde_json::to_vec(self).ok()?;
        let number = Nonce::assume_unique_for_key(nonce);
        let key = key(settings).await?;
        key.seal_in_place_append_tag(number, Aad::from(COOKIE_AAD), &mut bytes).ok()?;
        let sealed = BASE64.encode([&nonce[..], &bytes].concat());
        let text = format!("{COOKIE}={sealed}; Path=/; Secure; HttpOnly; SameSite=Strict");
        HeaderValue::from_str(&text).ok()
    }

    /// Renews the token if it is old enough, so that a session expires only when idle. Returns the
    /// new cookie and the idle expiry in seconds since the Unix epoch.
    pub(crate) async fn renew_if_due(
        &self,
        api: &Api,
        settings: &Settings,
    ) -> Option<(HeaderValue, i64)> {
        let is_fresh = (settings.now)() / 1_000_000 - self.given_at < RENEW_AFTER_SECONDS;
        if is_fresh { None } else { self.renew(api, settings).await }
    }

    pub(crate) async fn renew(&self, api: &Api, settings: &Settings) -> Option<(HeaderValue, i64)> {
        let issued: TokenResponse = api.post("/auth/renew", &json!({})).await.ok()?;
        let until = (settings.now)() / 1_000_000 + issued.expires_in;
        let stored = Self::with_session_id(issued, settings, self.id.clone())
            .to_set_cookie(settings)
            .await?;
        Some((stored, until))
    }
}

/// Whether this request is a reload that the page's script made because the session ended. Such a
/// reload does not count as user activity.
pub(crate) fn is_automatic_reload(headers: &HeaderMap) -> bool {
    cookie(headers, QUIET_COOKIE).is_some()
}

async fn key(settings: &Settings) -> Option<LessSafeKey> {
    let secret = (settings.secret)().await?;
    UnboundKey::new(&AES_256_GCM, &secret).ok().map(LessSafeKey::new)
}

pub(crate) fn cookie(headers: &HeaderMap, name: &str) -> Option<String> {
    let all = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = all.flat_map(|text| text.split(';')).filter_map(|pair| pair.split_once('='));
    pairs.find(|(known, _)| known.trim() == name).map(|(_, value)| value.trim().to_owned())
}

/// Returns the purpose of use stored in the browser's cookie, or the default.
pub(crate) fn purpose(headers: &HeaderMap) -> &'static str {
    let stored = cookie(headers, PURPOSE_COOKIE).unwrap_or_default();
    let known = PURPOSES.iter().find(|(code, _)| *code == stored);
    known.map_or(PURPOSES[0].0, |(code, _)| *code)
}

/// Builds the cookie that stores a purpose of use.
pub(crate) fn purpose_cookie(code: &str, secure: &str) -> String {
    format!("{PURPOSE_COOKIE}={code}; Path=/console; HttpOnly; SameSite=Strict{secure}")
}

/// The outcome of an action, shown once on the next page. It is passed in a cookie because a URL
/// parameter could be forged.
pub(crate) struct ActionNotice {
    pub(crate) is_done: bool,
    pub(crate) words: String,
}

impl ActionNotice {
    pub(crate) fn of(headers: &HeaderMap) -> Option<Self> {
        let stored = cookie(headers, NOTICE_COOKIE)?;
        let (name, words) = stored.split_once('.')?;
        Some(Self { is_done: name == "done", words: url_decode(words) })
    }

    /// Builds the cookie that carries the notice.
    pub(crate) fn to_cookie(&self) -> String {
        let name = if self.is_done { "done" } else { "not" };
        let words = url_encode(&self.words);
        format!(
            "{NOTICE_COOKIE}={name}.{words}; Path=/console; HttpOnly; SameSite=Strict; Max-Age=60"
        )
    }

    /// Builds the cookie that clears the notice after it has been shown.
    pub(crate) fn clearing_cookie() -> String {
        format!("{NOTICE_COOKIE}=; Path=/console; HttpOnly; SameSite=Strict; Max-Age=0")
    }
}

pub(crate) fn with_cookie(mut response: Response, text: String) -> Response {
    if let Ok(value) = HeaderValue::from_str(&text) {
        response.headers_mut().append(header::SET_COOKIE, value);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cookies_are_read_by_name() {
        let mut headers = HeaderMap::new();
        headers.insert(header::COOKIE, HeaderValue::from_static("a=1; medulla-purpose=HOPERAT"));
        assert_eq!(purpose(&headers), "HOPERAT");
        headers.insert(header::COOKIE, HeaderValue::from_static("medulla-purpose=ANYTHING"));
        assert_eq!(purpose(&headers), "TREAT");
    }
}
