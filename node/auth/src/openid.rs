//! OpenID Connect: the key that signs the site's ID tokens, and the settings for sending users to
//! the login page of an identity provider.

use std::pin::Pin;

use jsonwebtoken::jwk::{Jwk, PublicKeyUse, ThumbprintHash};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::url::is_protected_url;

/// The number of bytes before the PKCS #1 key in the PKCS #8 encoding of a 2048-bit RSA key.
const PKCS8_HEADER_BYTES: usize = 26;

/// An RSA key for ID tokens. SMART requires RS256.
pub struct IdTokenKey {
    private: EncodingKey,
    public: Jwk,
}

impl std::fmt::Debug for IdTokenKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("IdTokenKey(..)")
    }
}

impl IdTokenKey {
    /// Generates a key in the format that [`IdTokenKey::from_der`] reads. Takes up to a second.
    #[must_use]
    pub fn generate() -> Option<Vec<u8>> {
        let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256).ok()?;
        let der = pair.serialize_der().get(PKCS8_HEADER_BYTES..)?.to_vec();
        Self::from_der(&der).map(|_| der)
    }

    /// Parses a private key in PKCS #1 format.
    #[must_use]
    pub fn from_der(der: &[u8]) -> Option<Self> {
        let private = EncodingKey::from_rsa_der(der);
        let mut public = Jwk::from_encoding_key(&private, Algorithm::RS256).ok()?;
        public.common.key_id = Some(public.thumbprint(ThumbprintHash::SHA256));
        public.common.public_key_use = Some(PublicKeyUse::Signature);
        Some(Self { private, public })
    }

    /// Returns the public key as a JSON Web Key Set.
    #[must_use]
    pub fn key_set(&self) -> Value {
        serde_json::json!({ "keys": [self.public] })
    }

    /// Signs a JSON Web Token with the given claims.
    #[must_use]
    pub fn sign(&self, claims: &Value) -> Option<String> {
        let mut header = Header::new(Algorithm::RS256);
        header.kid.clone_from(&self.public.common.key_id);
        jsonwebtoken::encode(&header, claims, &self.private).ok()
    }
}

/// The settings for login at an identity provider (authorization code flow with PKCE).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProviderLogin {
    /// The name on the sign-in page.
    pub name: String,
    /// The provider's authorization endpoint.
    pub authorization_endpoint: String,
    /// The provider's token endpoint.
    pub token_endpoint: String,
    /// The site's `client_id` at the provider.
    pub client_id: String,
    /// The site's client secret. If empty, the site is a public client.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub client_secret: String,
    /// The scopes that are requested, separated by spaces.
    #[serde(default = "login_scopes")]
    pub scopes: String,
    /// The number of days for which an app retains `offline_access` for a user of this provider. It
    /// is limited because the site is not notified when the provider disables a user.
    #[serde(default = "one_day")]
    pub offline_days: u16,
}

fn login_scopes() -> String {
    "openid profile".to_owned()
}

const fn one_day() -> u16 {
    1
}

impl std::fmt::Debug for ProviderLogin {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("ProviderLogin(..)")
    }
}

impl ProviderLogin {
    pub(crate) fn check(&self) -> Result<(), String> {
        if is_protected_url(&self.authorization_endpoint) && is_protected_url(&self.token_endpoint)
        {
            return Ok(());
        }
        Err(format!("login {:?}: the endpoints must use https", self.name))
    }
}

/// A request to the token endpoint of an identity provider.
pub struct TokenRequest {
    /// The endpoint.
    pub url: String,
    /// The `Authorization` header, if the site has a client secret.
    pub authorization: Option<String>,
    /// The URL-encoded form.
    pub form: String,
}

impl std::fmt::Debug for TokenRequest {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("TokenRequest(..)")
    }
}

/// The JSON body of a successful response, or the reason for the failure.
pub type TokenResponse = Pin<Box<dyn Future<Output = Result<Value, String>> + Send>>;

/// Sends requests to identity providers.
pub trait ProviderClient: Send + Sync + 'static {
    /// Posts the request, within a time and size limit.
    fn post(&self, request: TokenRequest) -> TokenResponse;
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::keys::key_set;
    use crate::token::read_signed;

    #[test]
    fn an_id_token_verifies_with_the_published_key() {
        let key = IdTokenKey::from_der(&IdTokenKey::generate().unwrap()).unwrap();
        let token = key.sign(&json!({ "iss": "i", "aud": "a", "sub": "ada", "exp": 100 })).unwrap();
        let published = key_set(&key.key_set()).unwrap();
        assert_eq!(read_signed(&token, &published, "i", &["a"], 50).unwrap().subject, "ada");
        assert!(key.key_set()["keys"][0].get("d").is_none());
    }
}
