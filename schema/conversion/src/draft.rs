//! Converted resources that are not yet stored (drafts), and conversion errors.

use schema_budget::OverBudget;
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::Value;

/// The URI prefix of references between drafts.
const SCHEME: &str = "urn:draft:";

/// A self-contained unit of a file, such as one document, claim or batch of measurements. It is
/// stored as one transaction.
#[derive(Debug, Clone, Default)]
pub struct Part {
    /// The position in the file, for example `ST[2]` or `ClinicalDocument`.
    pub place: String,
    /// When the sender created this content. The timestamp prevents an older version that arrives
    /// late from replacing newer data. If `None`, the order of arrival applies.
    pub stated_at: Option<Timestamp>,
    /// The converted resources. Referenced resources come first.
    pub drafts: Vec<Draft>,
    /// The items that could not be converted. The rest of the part is still stored.
    pub left: Vec<SkippedItem>,
    /// The source bytes of this part, if the file covers several patients, so that each record
    /// stores only its own data. If empty, the entire file is used.
    pub bytes: Phi<Vec<u8>>,
}

/// A converted resource that has no id yet.
#[derive(Debug, Clone)]
pub struct Draft {
    /// The name that identifies the resource when it is sent again.
    pub name: DraftName,
    /// The position in the source, for example `ClinicalDocument.component[3].entry[2]`.
    pub place: String,
    /// The resource. It references other drafts of its part with [`link`].
    pub resource: Phi<Value>,
}

/// A name that identifies a resource within its type, so that it is recognised when it is sent
/// again.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DraftName {
    /// A globally unique name, such as an OID with its extension. It identifies the same resource
    /// for every sender.
    World(String),
    /// A name that is unique only for one sender, such as a claim number.
    Sender(String),
}

impl DraftName {
    /// Returns the name as text, with a prefix that distinguishes the two kinds.
    #[must_use]
    pub fn as_text(&self) -> String {
        match self {
            Self::World(name) => format!("w:{name}"),
            Self::Sender(name) => format!("s:{name}"),
        }
    }
}

/// An item that was skipped because it is invalid or has no FHIR equivalent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedItem {
    /// The position in the file.
    pub place: String,
    /// The stable error code.
    pub code: ErrorCode,
    /// A description of the fault, without patient data.
    pub reason: String,
}

/// The reason why an entire file was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {reason}")]
pub struct Refusal {
    /// The position in the file; may be empty.
    pub place: String,
    /// The stable error code.
    pub code: ErrorCode,
    /// A description of the fault, without patient data.
    pub reason: String,
}

impl Refusal {
    /// Creates an error for a position in the file.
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

impl SkippedItem {
    /// Creates a skipped item for a position in the file.
    #[must_use]
    pub fn new(code: ErrorCode, place: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { place: place.into(), code, reason: reason.into() }
    }
}

impl Draft {
    /// Creates a draft of a resource.
    #[must_use]
    pub fn new(name: DraftName, place: impl Into<String>, resource: Value) -> Self {
        Self { name, place: place.into(), resource: Phi::new(resource) }
    }

    /// Returns the resource type, or an empty string if there is none.
    #[must_use]
    pub fn resource_type(&self) -> &str {
        self.resource.expose().get("resourceType").and_then(Value::as_str).unwrap_or_default()
    }
}

/// Builds the `reference` value that points to a draft of the same part.
#[must_use]
pub fn link(resource_type: &str, name: &DraftName) -> String {
    format!("{SCHEME}{resource_type}/{}", name.as_text())
}

/// Parses a reference built by [`link`] into its type and name.
#[must_use]
pub fn parse_draft_link(reference: &str) -> Option<(&str, DraftName)> {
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
    fn a_link_parses_to_its_type_and_name() {
        let name = DraftName::World("1.2.3/4:5".to_owned());
        assert_eq!(parse_draft_link(&link("Claim", &name)), Some(("Claim", name)));
        let name = DraftName::Sender(String::new());
        assert_eq!(parse_draft_link(&link("Patient", &name)), Some(("Patient", name)));
        assert_eq!(parse_draft_link("Patient/1"), None);
    }
}
