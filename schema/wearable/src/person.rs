//! Identifies the person to whom measurements belong.

use schema_conversion::{ConversionContext, Draft, DraftName, identifier, link, strip_empty_json};
use serde_json::{Value, json};

/// A person's identifier in some system.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Person {
    /// The identifier system; may be empty.
    pub system: String,
    /// The identifier value.
    pub value: String,
}

impl std::fmt::Debug for Person {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("<phi>")
    }
}

/// Returns the identifier system for a source's user ids.
#[must_use]
pub fn user_system(source: &str) -> String {
    let mut system = "urn:medulla:user:".to_owned();
    for byte in source.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
            system.push(char::from(byte));
        } else {
            system.push_str(&format!("%{byte:02X}"));
        }
    }
    system
}

/// The person to whom a file's measurements belong: the converted Patient and the reference to it.
#[derive(Debug, Clone)]
pub(crate) struct Owner {
    pub(crate) draft: Draft,
    /// The reference to use in `subject`.
    pub(crate) link: String,
    /// A prefix that distinguishes this person's resources from other people's.
    pub(crate) scope: String,
}

impl Owner {
    /// Creates the owner from the person that the caller named, or else from the source's user.
    pub(crate) fn new(
        person: Option<&Person>,
        user: &str,
        reading: &ConversionContext<'_>,
    ) -> Self {
        Self::with_demographics(person, user, reading, json!({}))
    }

    /// Creates the owner with additional demographics, given as Patient members.
    pub(crate) fn with_demographics(
        person: Option<&Person>,
        user: &str,
        reading: &ConversionContext<'_>,
        known: Value,
    ) -> Self {
        let user = Some(user)
            .filter(|user| !user.is_empty())
            .map(|user| Person { system: user_system(reading.source), value: user.to_owned() });
        let first = person.or(user.as_ref());
        let scope = first.map(|first| format!("{}|{}", first.system, first.value));
        let scope = scope.unwrap_or_default();
        // If the caller named the person, the source's user id is still added as an identifier,
        // because later files may contain only that id.
        let all = [person, user.as_ref()].into_iter().flatten();
        let identifiers: Vec<Value> = all.map(|one| identifier(&one.system, &one.value)).collect();
        let mut patient = json!({ "resourceType": "Patient", "identifier": identifiers });
        if let (Value::Object(patient), Value::Object(known)) = (&mut patient, known) {
            patient.extend(known);
        }
        let name = DraftName::Sender(scope.clone());
        let link = link("Patient", &name);
        Self { draft: Draft::new(name, "user", strip_empty_json(patient)), link, scope }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_of_any_name_has_a_system() {
        assert_eq!(user_system("MONITOR|NORTH"), "urn:medulla:user:MONITOR%7CNORTH");
    }
}
