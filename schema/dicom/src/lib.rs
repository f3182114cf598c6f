//! DICOM data sets: parsing of patient, study, series and instance attributes, query matching, and
//! conversion to FHIR resources.
//!
//! | module | what it does |
//! |---|---|
//! | `file` | locates the data set and its encoding, with or without file meta information |
//! | `elements` | iterates over a data set, however deeply nested or truncated |
//! | `charset` | decodes the DICOM character sets |
//! | `attributes`, `levels` | the searchable attributes and their query levels |
//! | `encode`, `recode` | writes data sets and files |
//! | `json` | converts to and from the DICOM JSON model (PS3.18 F) |
//! | `matching` | matches C-FIND and QIDO-RS queries (PS3.4 C.2.2.2) |
//! | `stored` | the metadata that an archive needs about a file |
//! | `study`, `person`, `part` | Patient and ImagingStudy |
//! | `identity`, `coerce` | headers updated to the current patient record |
//! | `anonymous` | data sets without identifying attributes, for research |
//! | `rejection` | rejection notes (IHE IOCM) |
//! | `worklist`, `performed` | modality worklist and performed procedure steps (MPPS) |

mod anonymous;
mod attributes;
mod charset;
mod coerce;
mod elements;
mod encode;
mod explicit_vr;
mod file;
mod identity;
pub mod json;
mod levels;
pub mod limits;
mod matching;
mod part;
mod performed;
mod person;
mod recode;
mod rejection;
mod stored;
mod study;
mod worklist;

pub use anonymous::file_without_identity;
pub use attributes::{AttributeValue, Attributes};
pub use charset::Charsets;
pub use elements::{Element, Elements, Encoding};
pub use encode::{IMPLEMENTATION_UID, encode_data_set, encode_file_head, encode_value};
pub use explicit_vr::little_endian;
pub use file::{DicomFile, syntaxes};
pub use identity::{Coercion, PatientRecord, SameAuthority};
pub use levels::{Level, attribute_level, vr_of};
pub use matching::Query;
pub use part::{read, study_part};
pub use performed::{StepState, apply_step_update, new_step_procedure, order_after, order_of_step};
pub use person::patient;
pub use recode::{is_plain, is_same_content, recode};
pub use rejection::{RejectionNote, RejectionTitle};
pub use stored::StoredFile;
pub use study::{SeriesContent, StudyContent, imaging_study};
pub use worklist::{Ordered, worklist_step};
