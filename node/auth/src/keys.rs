//! Parses third-party JSON Web Key Sets (<https://www.rfc-editor.org/rfc/rfc7517>). Unsupported
//! keys are skipped, and a key is used only for its declared purpose.

use jsonwebtoken::Algorithm;
use jsonwebtoken::jwk::{
    AlgorithmParameters, EllipticCurve, Jwk, JwkSet, KeyOperations, PublicKeyUse,
};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// The maximum number of keys read from one set (LIM-1).
pub const KEYS_MAX: usize = 256;

/// Parses a key set. Keys with an unknown type or curve, or with missing members, are skipped (RFC
/// 7517 section 5).
///
/// # Errors
/// Returns an error message if the value is not a key set.
pub fn key_set(set: &Value) -> Result<JwkSet, &'static str> {
    let keys = set.get("keys").and_then(Value::as_array).ok_or("not a set of keys")?;
    let known = keys.iter().filter_map(|key| Jwk::deserialize(key).ok());
    Ok(JwkSet { keys: known.take(KEYS_MAX).collect() })
}

/// Deserialises a key set embedded in a file, using `key_set`.
pub(crate) fn stated<'de, D: Deserializer<'de>>(deserializer: D) -> Result<JwkSet, D::Error> {
    key_set(&Value::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

/// Returns whether `key` may verify signatures made with `algorithm`. Symmetric keys are never
/// accepted, and a key's declared use and algorithm are enforced.
pub(crate) fn may_sign(key: &Jwk, algorithm: Algorithm) -> bool {
    let common = &key.common;
    let is_for_signatures = match (&common.public_key_use, &common.key_operations) {
        (Some(stated), _) => *stated == PublicKeyUse::Signature,
        (None, Some(stated)) => stated.contains(&KeyOperations::Verify),
        (None, None) => true,
    };
    let is_stated = common.key_algorithm.is_none_or(|stated| {
        stated.to_string().parse::<Algorithm>().is_ok_and(|stated| stated == algorithm)
    });
    is_for_signatures && is_stated && algorithms_of(key).contains(&algorithm)
}

/// Returns the algorithms that the key's type supports.
fn algorithms_of(key: &Jwk) -> Vec<Algorithm> {
    match &key.algorithm {
        AlgorithmParameters::RSA(_) => vec![
            Algorithm::RS256,
            Algorithm::RS384,
            Algorithm::RS512,
            Algorithm::PS256,
            Algorithm::PS384,
            Algorithm::PS512,
        ],
        AlgorithmParameters::EllipticCurve(curve) => match curve.curve {
            EllipticCurve::P256 => vec![Algorithm::ES256],
            EllipticCurve::P384 => vec![Algorithm::ES384],
            EllipticCurve::P521 | EllipticCurve::Ed25519 => Vec::new(),
        },
        AlgorithmParameters::OctetKeyPair(_) => vec![Algorithm::EdDSA],
        AlgorithmParameters::OctetKey(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn key(more: &Value) -> Value {
        let mut key = json!({ "kty": "EC", "crv": "P-256", "x": "AA", "y": "AA" });
        for (name, value) in more.as_object().unwrap() {
            key[name] = value.clone();
        }
        key
    }

    #[test]
    fn unsupported_key_is_skipped_and_the_others_are_used() {
        let strange = [
            json!({ "kty": "AKP", "alg": "ML-DSA-65", "pub": "AA" }),
            json!({ "kty": "EC", "crv": "secp256k1", "x": "AA", "y": "AA" }),
            json!({ "kty": "OKP", "crv": "X448", "x": "AA" }),
            json!({ "kty": "RSA", "e": "AQAB" }),
            json!({ "kid": "no type" }),
            json!("no key"),
        ];
        for one in strange {
            let set = json!({ "keys": [one, key(&json!({ "kid": "k1" }))], "more": 1 });
            let read = key_set(&set).unwrap();
            let names: Vec<_> = read.keys.iter().map(|key| key.common.key_id.clone()).collect();
            assert_eq!(names, [Some("k1".to_owned())], "{one}");
        }
        assert_eq!(key_set(&json!({ "keys": [] })).unwrap().keys.len(), 0, "all were withdrawn");
        for none in [json!({}), json!([]), json!({ "keys": {} }), json!("keys")] {
            assert!(key_set(&none).is_err(), "{none}");
        }
    }

    #[test]
    fn key_is_used_only_for_its_declared_purpose() {
        let cells = [
            (json!({}), true),
            (json!({ "use": "sig", "alg": "ES256" }), true),
            (json!({ "key_ops": ["verify"] }), true),
            (json!({ "use": "enc" }), false),
            (json!({ "use": "later" }), false),
            (json!({ "key_ops": ["deriveKey"] }), false),
            (json!({ "alg": "ES384" }), false),
            (json!({ "alg": "ES256K" }), false),
        ];
        for (more, wanted) in cells {
            let set = key_set(&json!({ "keys": [key(&more)] })).unwrap();
            let may = set.keys.iter().any(|key| may_sign(key, Algorithm::ES256));
            assert_eq!(may, wanted, "{more}");
        }
    }
}
