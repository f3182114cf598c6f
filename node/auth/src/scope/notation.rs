//! The notations in which identity providers and clients write SMART scopes.

use std::borrow::Cow;

use schema_fhir_r4::definitions::resource_types;

/// The prefix of the URI form (SMART App Launch 2.2, section 2.3). Version 1 spelt it with `FHIR`
/// in capitals.
const URI_PREFIX: &str = "http://smarthealthit.org/fhir/scopes/";
const CONTEXTS: [&str; 3] = ["patient", "user", "system"];

/// Converts a scope to the standard notation. Microsoft Entra ID allows neither `/` nor `*` in a
/// scope, and uses `patient.all.read` for `patient/*.read`.
pub(crate) fn standard(word: &str) -> Cow<'_, str> {
    let word = match word.split_at_checked(URI_PREFIX.len()) {
        Some((prefix, rest)) if prefix.eq_ignore_ascii_case(URI_PREFIX) => rest,
        Some(_) | None => word,
    };
    let (head, filter) = word.split_at(word.find('?').unwrap_or(word.len()));
    let star = |part| if part == "all" { "*" } else { part };
    match head.split('.').collect::<Vec<_>>()[..] {
        ["launch", context] => format!("launch/{context}{filter}").into(),
        [context, resource_type, actions] if CONTEXTS.contains(&context) => {
            format!("{context}/{}.{}{filter}", star(resource_type), star(actions)).into()
        }
        _ => word.into(),
    }
}

/// Returns whether a word is intended as a SMART scope, even if it is misspelt or in an unknown
/// notation.
pub(super) fn is_smart(word: &str) -> bool {
    let head = standard(word).split('?').next().unwrap_or_default().to_ascii_lowercase();
    let head = head.replace("%2f", "/");
    let is_plain = match head.split_once('/') {
        Some((first, _)) => first == "launch" || CONTEXTS.contains(&first),
        None => head == "launch" || head == "fhiruser",
    };
    // Providers prefix scopes with the name of the API, and some separate scopes with commas.
    let starts = head.match_indices(['/', ',']).map(|(at, _)| at + 1);
    is_plain
        || word.contains("smarthealthit.org/")
        || starts.chain([0]).any(|start| names_type(&head[start..]))
}

/// Returns whether lower-case text starts with a context and a resource type.
fn names_type(text: &str) -> bool {
    let mut parts = text.split(['/', '.', '-', '_', ':']);
    let is_type = |name: &str| {
        matches!(name, "*" | "all")
            || resource_types().iter().any(|known| known.eq_ignore_ascii_case(name))
    };
    parts.next().is_some_and(|first| CONTEXTS.contains(&first)) && parts.next().is_some_and(is_type)
}
