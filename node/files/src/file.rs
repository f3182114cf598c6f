//! An uploaded file, and the result of importing it.

use bytes::Bytes;
use schema_conversion::{Format, SkippedItem};
use schema_types::ids::SourceId;
use schema_types::phi::Phi;
use schema_wearable::Person;
use serde_json::Value;

/// A file as it was received.
#[derive(Clone)]
pub struct InputFile {
    /// The format of the content.
    pub format: Format,
    /// The source system.
    pub source: SourceId,
    /// The content.
    pub bytes: Bytes,
    /// The patient that the file concerns, if the file itself does not identify one.
    pub patient: Option<Person>,
}

impl std::fmt::Debug for InputFile {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { format, source, bytes, patient: _ } = self;
        let length = bytes.len();
        write!(formatter, "InputFile {{ {format:?}, {source}, {length} bytes }}")
    }
}

/// The result of ingesting a file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IngestedFile {
    /// The resources converted from the file, in file order.
    pub resources: Vec<IngestedResource>,
    /// The parts of the file that could not be read.
    pub left: Vec<SkippedItem>,
    /// The ids of the quarantine items created for the file.
    pub quarantined: Vec<u64>,
}

impl IngestedFile {
    /// Returns whether the file is a duplicate: nothing was skipped and no resource changed.
    #[must_use]
    pub fn is_duplicate(&self) -> bool {
        self.left.is_empty() && self.resources.iter().all(|one| one.change == Change::None)
    }
}

/// A resource converted from a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IngestedResource {
    /// The resource's type and id.
    pub reference: String,
    /// The position in the file that the resource was converted from.
    pub place: String,
    /// The effect on the stored resource.
    pub change: Change,
    /// The content of the converted resource. Set only in a dry run.
    pub body: Phi<Value>,
}

/// The effect of a file on a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// The resource already exists, with the same content or with newer content.
    None,
    /// The first version was stored.
    Created,
    /// A new version was stored.
    Updated,
}
