//! Registered SMART apps: their entries in the directory file, and the scopes that they can be
//! granted. The `scope` module decides what a granted scope allows.

use jsonwebtoken::jwk::JwkSet;
use schema_types::ids::TenantId;
use serde::{Deserialize, Serialize};

use crate::defaults::{no_keys, tenant_or};
use crate::keys;
use crate::scope::{self, Context, Scope, standard};
use crate::url::{is_plain, is_protected_url, origin_of};

/// Scopes that do not grant access to resources.
pub const CONTEXT_SCOPES: [&str; 7] = [
    "openid",
    "fhirUser",
    "profile",
    "launch",
    "launch/patient",
    "online_access",
    "offline_access",
];
/// Scopes that identify the user's FHIR resource; `profile` is the name in SMART version 1.
pub const USER_SCOPES: [&str; 2] = ["fhirUser", "profile"];
/// Purposes of use for which an app can be registered (HL7 v3 PurposeOfUse).
const PURPOSES: [&str; 5] = ["TREAT", "HOPERAT", "HPAYMT", "HRESCH", "PATRQT"];
/// The maximum length of a `client_id`, in bytes (LIM-1).
const ID_BYTES_MAX: usize = 128;
const SHA256_HEX_DIGITS: usize = 64;

/// An app that users may authorise (SMART App Launch). It is confidential if it has a secret or
/// keys, and public otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegisteredApp {
    /// The app's `client_id`.
    pub id: String,
    /// The name that users see.
    pub name: String,
    /// The URIs to which authorization codes may be sent. They must match exactly.
    pub redirect_uris: Vec<String>,
    /// The maximum scopes that the app can be granted, separated by spaces.
    pub scopes: String,
    /// The URL at which an EHR launch starts. If empty, the app cannot be launched from the
    /// console's patient chart.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub launch_url: String,
    /// The purpose of use of the app's requests, except when patients use it for their own record.
    #[serde(default = "treatment")]
    pub purpose: String,
    /// The SHA-256 hash of the client secret, in hexadecimal.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub secret_sha256: String,
    /// The app's public keys, as a JSON Web Key Set.
    #[serde(default = "no_keys", deserialize_with = "keys::stated")]
    pub keys: JwkSet,
    /// The URL at which the app publishes its keys, if any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub keys_url: String,
    /// The organisation whose users may authorise the app. If empty, the site's own organisation.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tenant: String,
}

fn treatment() -> String {
    "TREAT".to_owned()
}

impl RegisteredApp {
    /// Returns whether the app authenticates with a signed assertion.
    #[must_use]
    pub fn has_keys(&self) -> bool {
        !self.keys.keys.is_empty() || !self.keys_url.is_empty()
    }

    /// Returns whether the app is a public client, without credentials.
    #[must_use]
    pub fn is_public(&self) -> bool {
        !self.has_keys() && self.secret_sha256.is_empty()
    }

    /// Returns whether the app is registered for `tenant`. `home` is the site's own tenant.
    #[must_use]
    pub fn serves(&self, tenant: &TenantId, home: &TenantId) -> bool {
        tenant_or(&self.tenant, home) == *tenant
    }

    /// Returns whether a redirect URI or the launch URL has this web origin.
    pub(crate) fn has_origin(&self, origin: &str) -> bool {
        let mut urls = self.redirect_uris.iter().chain([&self.launch_url]);
        urls.any(|url| origin_of(url) == Some(origin))
    }

    /// Returns the part of the requested scopes that the registration allows. Scopes that are too
    /// wide are narrowed, and unrecognised scopes are dropped.
    #[must_use]
    pub fn grantable(&self, requested: &str) -> Vec<String> {
        let mut granted: Vec<String> = Vec::new();
        for word in requested.split_whitespace() {
            for scope in narrowed(&standard(word), &self.scopes) {
                if !granted.contains(&scope) {
                    granted.push(scope);
                }
            }
        }
        granted
    }

    /// Returns the app's registered scopes that are standard but not supported.
    pub(crate) fn unsupported_scopes(&self) -> impl Iterator<Item = &str> {
        self.scopes.split_whitespace().filter(|word| is_unsupported(word))
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        let wrong = |reason: &str| Err(format!("app {:?}: {reason}", self.id));
        let is_id = (1..=ID_BYTES_MAX).contains(&self.id.len())
            && self.id.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_id || self.name.trim().is_empty() {
            return wrong("a name and an id of at most 128 printable characters are required");
        }
        if self.redirect_uris.is_empty() || !self.redirect_uris.iter().all(|uri| is_redirect(uri)) {
            return wrong(
                "each redirect URI must use https, http on a loopback address, or a private scheme \
                 such as com.example.app, and have no fragment",
            );
        }
        if !self.launch_url.is_empty() && !is_protected_url(&self.launch_url) {
            return wrong("launch_url must use https, or http on a loopback address");
        }
        let is_known = |word: &&str| {
            CONTEXT_SCOPES.contains(word) || is_unsupported(word) || access(word).is_some()
        };
        if let Some(word) = self.scopes.split_whitespace().find(|word| !is_known(word)) {
            return wrong(&format!("{word:?} is not a scope that an app can be granted"));
        }
        if !PURPOSES.contains(&self.purpose.as_str()) {
            return wrong(&format!("purpose must be one of {}", PURPOSES.join(", ")));
        }
        let secret = &self.secret_sha256;
        let is_digest = secret.len() == SHA256_HEX_DIGITS
            && secret.bytes().all(|byte| byte.is_ascii_hexdigit());
        if !secret.is_empty() && (!is_digest || self.has_keys()) {
            return wrong(
                "secret_sha256 must have 64 hexadecimal digits, and cannot be combined with keys",
            );
        }
        Ok(())
    }
}

/// Returns whether `uri` is an acceptable redirect URI. Native apps use a reversed domain name as
/// the scheme (RFC 8252 section 7.1).
fn is_redirect(uri: &str) -> bool {
    let is_private = |scheme: &str| {
        scheme.contains('.') && scheme.chars().all(|c| c.is_alphanumeric() || ".-+".contains(c))
    };
    is_protected_url(uri)
        || (is_plain(uri) && uri.split_once(':').is_some_and(|(scheme, _)| is_private(scheme)))
}

/// Parses a `patient/` or `user/` scope. Apps cannot have `system/` scopes.
fn access(word: &str) -> Option<Scope<'_>> {
    Scope::parse(word).filter(|scope| scope.context != Context::System)
}

fn is_unsupported(word: &str) -> bool {
    matches!(word, "email" | "address" | "phone")
        || (word.starts_with("launch/") && !CONTEXT_SCOPES.contains(&word))
}

/// Returns whether the scopes in `limits` allow everything that the scope `word` allows.
#[must_use]
pub fn is_covered(word: &str, limits: &str) -> bool {
    let mut limits = limits.split_whitespace();
    match access(word) {
        Some(scope) => scope.is_covered_by(&limits.filter_map(access).collect::<Vec<_>>()),
        None => CONTEXT_SCOPES.contains(&word) && limits.any(|limit| limit == word),
    }
}

fn narrowed(word: &str, limits: &str) -> Vec<String> {
    if is_covered(word, limits) {
        return vec![word.to_owned()];
    }
    scope::narrowed(word, &limits.split_whitespace().filter_map(access).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn app(name: &str, value: Value) -> RegisteredApp {
        let mut entry = json!({
            "id": "growth", "name": "Growth", "redirect_uris": ["https://app.example:443/done"],
            "scopes": "openid patient/Observation.rs patient/Patient.r user/*.read",
        });
        entry[name] = value;
        serde_json::from_value(entry).unwrap()
    }

    #[test]
    fn requested_scopes_are_narrowed_to_the_registration() {
        let app = app("purpose", json!("TREAT"));
        for (requested, granted) in [
            ("patient/Observation.read openid openid", "patient/Observation.read openid"),
            ("patient/*.cruds", "patient/Observation.rs patient/Patient.r"),
            ("user/Condition.*", "user/Condition.rs"),
            ("patient/Condition.rs user/*.write system/*.rs offline_access email", ""),
        ] {
            assert_eq!(app.grantable(requested).join(" "), granted, "{requested}");
        }
    }

    #[test]
    fn unsafe_registrations_are_rejected() {
        for uri in ["https://a.example/x?y=1", "http://127.0.0.1:81/x", "com.example.app:/done"] {
            assert_eq!(app("redirect_uris", json!([uri])).check(), Ok(()), "{uri}");
        }
        for uri in [
            "http://a.example/",
            "http://localhost.a.example/",
            "http://localhost:1@a.example/",
            "https://a.example/#x",
            "javascript:alert(1)",
            "/done",
        ] {
            assert!(app("redirect_uris", json!([uri])).check().is_err(), "{uri}");
        }
        for (name, value) in
            [("scopes", "system/*.rs"), ("purpose", "ETREAT"), ("secret_sha256", "secret")]
        {
            assert!(app(name, json!(value)).check().is_err(), "{name}");
        }
        let standard = app("scopes", json!("openid profile email launch/encounter"));
        assert_eq!(standard.check(), Ok(()));
        assert_eq!(standard.grantable(&standard.scopes), ["openid", "profile"]);
        let app = app("launch_url", json!(""));
        assert!(app.has_origin("https://app.example") && !app.has_origin("https://app.exam"));
    }
}
