//! The image archive and the DICOM services built on it.
//!
//! | module | purpose |
//! |---|---|
//! | `archive` | stores, queries and retrieves instances; used by every service |
//! | `dimse` | the DICOM services over TCP |
//! | `objects` | file storage: a folder or an object store |
//! | `index` | lookup rows for instances, in the store that all nodes share |
//! | `archive::studies` | maintains one ImagingStudy for each study as instances arrive |
//! | `verify` | reconciliation of index, files and ImagingStudy resources |
//! | `backup` | copies and verifies files for backups and restores |
//! | `web` | DICOMweb |
//! | `render` | pixel data decoding and image rendering |
//! | `limits` | named constants for all limits |

// Proving that the future of an association is `Send` exceeds the default depth.
#![recursion_limit = "256"]

pub mod archive;
pub mod backup;
pub mod dimse;
mod index;
pub mod limits;
pub mod objects;
pub mod render;
pub mod verify;
pub mod web;

pub use archive::{
    Archive, ArchiveOptions, FindResult, Instance, Page, RejectedInstance, Selection, SentInstance,
    StoredInstance,
};
