//! Resources on their way, and what could not be read.

use schema_budget::OverBudget;
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::Value;

/// The scheme of references between drafts.
const SCHEME: &str = "urn:draft:";

/// What belongs together in a file: one document, one claim, one batch of measurements. It is
/// stored as one transaction.
#[derive(Debug, Clone, Default)]
pub struct Part {
    /// Where it begins, for example `ST[2]` or `ClinicalDocument`.
    pub place: String,
    /// When the sender wrote it: what came later and says less is no reason to forget the newer
    /// word. `None`: the order of arrival counts.
    pub stated_at: Option<Timestamp>,
    /// What it amounts to. Those that others refer to come first.
    pub drafts: Vec<Draft>,
    /// What of it could not be read: the rest counts all the same.
    pub left: Vec<LeftOut>,
    /// Its own bytes, where a file speaks of several persons: each keeps only what is about them.
    /// Empty: the whole file.
    pub bytes: Phi<Vec<u8>>,
}

/// A resource without an id.
#[derive(Debug, Clone)]
pub struct Draft {
    /// By what it is the same thing when it is sent again.
    pub name: DraftName,
    /// What it was made of, for example `ClinicalDocument.component[3].entry[2]`.
    pub place: String,
    /// The resource. It refers to other drafts of its part by [`link`].
    pub resource: Phi<Value>,
}

/// By what a resource is known when it comes again, within its type.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DraftName {
    /// A name that nobody else uses, such as an OID with its extension: whoever sends it means the
    /// same thing.
    World(String),
    /// A name that the sender gives, such as a claim number.
    Sender(String),
}

impl DraftName {
    /// The name as text; tells both kinds apart.
    #[must_use]
    pub fn as_text(&self) -> String {
        match self {
            Self::World(name) => format!("w:{name}"),
            Self::Sender(name) => format!("s:{name}"),
        }
    }
}

/// What could not be read or has no place in FHIR.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeftOut {
    /// Where it stands.
    pub place: String,
    /// The stable code.
    pub code: ErrorCode,
    /// What is wrong, without patient data.
    pub reason: String,
}

/// Why nothing could be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {reason}")]
pub struct Refusal {
    /// Where it stands; may be empty.
    pub place: String,
    /// The stable code.
    pub code: ErrorCode,
    /// What is wrong, without patient data.
    pub reason: String,
}

impl Refusal {
    /// A refusal at a place.
    #[must_use]
    pub fn new(code: ErrorCode, place: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { place: place.into(), code, reason: reason.into() }
    }
}

impl From<OverBudget> for Refusal {
    fn from(_: OverBudget) -> Self {
        Self::new(ErrorCode::FileTooLarge, "", OverBudget::REASON)
    }
}

impl LeftOut {
    /// Something that is left out at a place.
    #[must_use]
    pub fn new(code: ErrorCode, place: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { place: place.into(), code, reason: reason.into() }
    }
}

impl Draft {
    /// A draft of a resource.
    #[must_use]
    pub fn new(name: DraftName, place: impl Into<String>, resource: Value) -> Self {
        Self { name, place: place.into(), resource: Phi::new(resource) }
    }

    /// Its resource type; empty when it has none.
    #[must_use]
    pub fn resource_type(&self) -> &str {
        self.resource.expose().get("resourceType").and_then(Value::as_str).unwrap_or_default()
    }
}

/// The text of a reference to a draft of the same part, for `reference`.
#[must_use]
pub fn link(resource_type: &str, name: &DraftName) -> String {
    format!("{SCHEME}{resource_type}/{}", name.as_text())
}

/// Type and name in a reference that [`link`] made.
#[must_use]
pub fn linked(reference: &str) -> Option<(&str, DraftName)> {
    let (resource_type, name) = reference.strip_prefix(SCHEME)?.split_once('/')?;
    let name = match name.split_once(':')? {
        ("w", name) => DraftName::World(name.to_owned()),
        ("s", name) => DraftName::Sender(name.to_owned()),
        _ => return None,
    };
    Some((resource_type, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_leads_to_type_and_name() {
        let name = DraftName::World("1.2.3/4:5".to_owned());
        assert_eq!(linked(&link("Claim", &name)), Some(("Claim", name)));
        let name = DraftName::Sender(String::new());
        assert_eq!(linked(&link("Patient", &name)), Some(("Patient", name)));
        assert_eq!(linked("Patient/1"), None);
    }
}
