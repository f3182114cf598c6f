//! DICOM data sets: what they say of patient, study, series and instance, by what they are found,
//! and what they amount to as FHIR resources.
//!
//! | module | what it does |
//! |---|---|
//! | `file` | finds encoding and data set in a file, with or without a proper head |
//! | `elements` | walks through a data set without building it, however deep or cut |
//! | `charset` | texts in the character sets of DICOM |
//! | `attributes`, `levels` | the attributes by which objects are found, and whose they are |
//! | `encode`, `recode` | data sets and files that are written |
//! | `json` | the DICOM JSON model, both ways (PS3.18 F) |
//! | `matching` | queries of C-FIND and QIDO-RS (PS3.4 C.2.2.2) |
//! | `stored` | what an archive needs to know of a file |
//! | `study`, `person`, `part` | Patient and ImagingStudy |
//! | `identity`, `coerce` | headers updated to the current patient record |
//! | `anonymous` | data sets without identifying attributes, for research |
//! | `rejection` | rejection notes (IHE IOCM) |
//! | `worklist`, `performed` | orders as steps of a worklist, and what devices did of them |

mod anonymous;
mod attributes;
mod charset;
mod coerce;
mod elements;
mod encode;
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
mod settled;
mod stored;
mod study;
mod worklist;

pub use anonymous::file_without_identity;
pub use attributes::{AttributeValue, Attributes};
pub use charset::Charsets;
pub use elements::{Element, Elements, Encoding};
pub use encode::{IMPLEMENTATION_UID, encode_data_set, encode_file_head, encode_value};
pub use file::{DicomFile, syntaxes};
pub use identity::{Coercion, PatientRecord, SameAuthority};
pub use levels::{Level, attribute_level, vr_of};
pub use matching::Query;
pub use part::{read, study_part};
pub use performed::{StepState, begun_procedure, order_after, order_of_step, tell_step};
pub use person::patient;
pub use recode::{is_plain, is_same_content, recode};
pub use rejection::{RejectionNote, RejectionTitle};
pub use settled::little_endian;
pub use stored::StoredFile;
pub use study::{SeriesContent, StudyContent, imaging_study};
pub use worklist::{Ordered, worklist_step};
