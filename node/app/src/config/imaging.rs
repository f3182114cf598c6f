//! The settings of the DICOM services.

use std::path::PathBuf;

use node_bucket::S3Uri;
use node_imaging::dimse::Peers;

/// The configuration of image storage and DICOM peers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImagingConfig {
    /// The folder for image objects, shared by the nodes of a cluster. If `None`, they are stored
    /// in the data directory.
    pub folder: Option<PathBuf>,
    /// A bucket to use instead of the folder.
    pub bucket: Option<S3Uri>,
    /// The listen address for DICOM. Port 0 picks a free port. `None` disables the listener.
    pub dicom: Option<String>,
    /// Whether DICOM runs without TLS, as most devices do. Callers are then identified by their AE
    /// titles and addresses.
    pub is_plain: bool,
    /// The remote DICOM systems.
    pub peers: Peers,
    /// Whether instances stay available after a DICOM rejection note has rejected them for quality
    /// reasons.
    pub shows_rejected_for_quality: bool,
}
