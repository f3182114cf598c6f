//! Backup of image files. The index in the backup's own store lists the required files, so a backup
//! or restore with a missing file cannot report success (LOSS-1).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_bucket::{Bucket, S3Uri};
use node_imaging::backup::{CopiedImages, CopyError, Mirror, copy_images};
use node_imaging::objects::{BucketObjects, Folder, Objects};
use schema_env::Offload;

use super::backup_error;
use crate::error::NodeError;
use crate::imaging::{FOLDER, recorded_location};
use crate::offline::{OfflineDirectory, OfflineReport};

/// The location of a node's images.
#[derive(Debug, Clone, Default)]
pub enum ImageLocation {
    /// For a backup, the location that the node last used. For a restore, the data directory.
    #[default]
    Default,
    /// A folder.
    Folder(PathBuf),
    /// A bucket.
    Bucket(Bucket),
    /// Images are neither copied nor checked, because they are backed up by other means.
    Excluded,
}

impl ImageLocation {
    /// The location to back up from.
    pub(super) fn source(
        &self,
        directory: &OfflineDirectory,
    ) -> Result<Option<Arc<dyn Objects>>, NodeError> {
        let recorded = match self {
            Self::Default => recorded_location(&*directory.disk, &directory.data)?,
            Self::Folder(_) | Self::Bucket(_) | Self::Excluded => None,
        };
        match recorded {
            Some(bucket) if S3Uri::has_s3_scheme(&bucket) => Err(backup_error(format!(
                "the images are in {bucket}: name the node's configuration with --config, or \
                 exclude them with --without-images"
            ))),
            Some(path) => Ok(Some(folder(directory, Path::new(&path)))),
            None => Ok(self.destination(directory)),
        }
    }

    /// The location to restore to.
    pub(super) fn destination(&self, directory: &OfflineDirectory) -> Option<Arc<dyn Objects>> {
        match self {
            Self::Default => Some(within(directory, &directory.data)),
            Self::Folder(path) => Some(folder(directory, path)),
            Self::Bucket(bucket) => Some(Arc::new(BucketObjects::new(bucket.clone()))),
            Self::Excluded => None,
        }
    }
}

fn folder(directory: &OfflineDirectory, path: &Path) -> Arc<dyn Objects> {
    Arc::new(Folder::new(Arc::clone(&directory.disk), path, Offload::Pool))
}

/// Returns the image directory inside a backup or a data directory.
pub(super) fn within(directory: &OfflineDirectory, parent: &Path) -> Arc<dyn Objects> {
    folder(directory, &parent.join(FOLDER))
}

/// Copies and verifies the files that the store in `indexed` refers to. Missing ones are added to
/// the problems of `report`.
pub(super) async fn copy(
    indexed: &OfflineDirectory,
    from: &dyn Objects,
    to: &dyn Objects,
    report: &mut OfflineReport,
) -> Result<CopiedImages, NodeError> {
    let (index, _) = indexed.open().await?;
    let copied = match copy_images(&*index, from, to).await {
        Ok(copied) => copied,
        Err(error @ CopyError::Index(_)) => {
            report.problems.push(error.to_string());
            return Ok(CopiedImages::default());
        }
        Err(CopyError::Objects(error)) => return Err(error.into()),
    };
    if copied.missing > 0 {
        report.problems.push(format!(
            "MED-DICOM-004: the files of {} images are missing or corrupt",
            copied.missing
        ));
    }
    Ok(copied)
}

/// Copies new images to a continuous backup.
pub struct FollowedImages {
    /// Source and destination; `None` if images are excluded.
    locations: Option<(Arc<dyn Objects>, Arc<dyn Objects>)>,
    mirror: Mirror,
}

impl FollowedImages {
    /// Prepares to follow the images of a data directory.
    ///
    /// # Errors
    /// Returns a [`NodeError`] if the images are in a bucket that `location` does not specify.
    pub fn new(
        directory: &OfflineDirectory,
        backup: &Path,
        location: &ImageLocation,
    ) -> Result<Self, NodeError> {
        let locations = location.source(directory)?.map(|from| (from, within(directory, backup)));
        Ok(Self { locations, mirror: Mirror::default() })
    }

    /// Copies the files that the backup lacks. An image file is written before its index row. So
    /// after this call, the backup has every image referenced by the write-ahead log entries that
    /// were copied before the call.
    ///
    /// # Errors
    /// Returns [`NodeError::Images`] if copying fails. The next call resumes the copy.
    pub async fn update(&mut self) -> Result<(), NodeError> {
        if let Some((from, to)) = &self.locations {
            self.mirror.update(&**from, &**to).await?;
        }
        Ok(())
    }
}
