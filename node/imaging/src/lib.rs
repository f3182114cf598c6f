//! Images: the archive that keeps them, and the DICOM services over it.
//!
//! | module | what it does |
//! |---|---|
//! | `archive` | stores objects, finds them, gives them back: what every service stands on |
//! | `dimse` | the DICOM services over TCP |
//! | `objects` | where the bytes are: a folder, or whoever else keeps objects |
//! | `index` | rows by which objects are found, in the store that all nodes share |
//! | `studies` | one ImagingStudy for each study, which grows with it |
//! | `verify` | reconciliation of index, files and ImagingStudy resources |
//! | `backup` | copies and verifies files for backups and restores |
//! | `web` | DICOMweb |
//! | `render` | pixels as numbers and as pictures |
//! | `limits` | every limit, by name |

// Proving that the future of an association is `Send` exceeds the default depth.
#![recursion_limit = "256"]

pub mod archive;
pub mod backup;
pub mod dimse;
mod index;
pub mod limits;
pub mod objects;
pub mod render;
mod studies;
pub mod verify;
pub mod web;

pub use archive::{
    Archive, ArchiveOptions, Found, Instance, Page, RejectedInstance, Selection, SentInstance,
    StoredInstance,
};
