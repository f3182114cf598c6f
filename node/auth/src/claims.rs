//! Extracts values from the claims of a token. Providers put them in a string, a list or nested
//! objects.

use serde_json::{Map, Value};

/// The maximum number of values read from one claim (LIM-1).
const WORDS_MAX: usize = 256;
/// The maximum depth of nested objects that is searched (LIM-1).
const DEPTH_MAX: usize = 8;

/// Returns the values of a claim. `name` may be a dotted path into nested objects, such as
/// `realm_access.roles`. Claim names may themselves contain dots, so the longest matching name
/// wins.
pub(crate) fn words(claims: &Map<String, Value>, name: &str) -> Vec<String> {
    let mut words = find_claim(claims, name, DEPTH_MAX).map(flatten_claim).unwrap_or_default();
    words.truncate(WORDS_MAX);
    words
}

fn find_claim<'a>(claims: &'a Map<String, Value>, path: &str, depth: usize) -> Option<&'a Value> {
    if let Some(value) = claims.get(path) {
        return Some(value);
    }
    let depth = depth.checked_sub(1)?;
    path.rmatch_indices('.').find_map(|(at, _)| {
        let within = claims.get(&path[..at])?.as_object()?;
        find_claim(within, &path[at + 1..], depth)
    })
}

fn flatten_claim(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => text.split_whitespace().map(str::to_owned).collect(),
        Value::Array(list) => list.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
        // An object that contains a list, as in `"realm_access": {"roles": [...]}`.
        Value::Object(within) => {
            within.values().filter(|one| one.is_array()).flat_map(flatten_claim).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn claim_values_are_found_in_every_provider_layout() {
        let claims = json!({
            "roles": ["clinician", 7, "auditor"],
            "groups": "clinician auditor",
            "realm_access": { "roles": ["clinician", "auditor"] },
            "resource_access": { "medulla.north": { "roles": ["clinician", "auditor"] } },
            "https://idp.example/roles": ["clinician", "auditor"],
            "realm_access.roles.x": ["other"],
            "name": { "roles": "clinician" },
        });
        let claims = claims.as_object().unwrap();
        let names = [
            "roles",
            "groups",
            "realm_access.roles",
            "realm_access",
            "resource_access.medulla.north.roles",
            "https://idp.example/roles",
        ];
        for name in names {
            assert_eq!(words(claims, name), ["clinician", "auditor"], "{name}");
        }
        assert_eq!(
            words(claims, "realm_access.roles.x"),
            ["other"],
            "the longest name takes precedence"
        );
        for none in ["", ".", "role", "realm_access.role", "roles.0", "realm_access..roles"] {
            assert_eq!(words(claims, none), Vec::<String>::new(), "{none:?}");
        }
    }
}
