//! The options of `medulla backup` and `medulla restore` that specify the location of images.

use std::path::PathBuf;

use node_app::backup::ImageLocation;
use node_bucket::{Bucket, S3Uri};
use node_cli::environment;
use node_cli::failure::Failure;

use crate::serve;

#[derive(Debug, Clone, clap::Args)]
pub(super) struct ImageArguments {
    /// The node's image folder, or `s3://bucket/prefix` together with --config [default: for a
    /// backup, the node's own location; for a restore, `images` in the data directory]
    #[arg(long, value_name = "DIR")]
    images: Option<PathBuf>,
    /// The node's configuration file, for its `[imaging] folder` and its `[object_store]`
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Neither copy nor check images, because they are backed up by other means
    #[arg(long, conflicts_with_all = ["images", "config"])]
    without_images: bool,
}

impl ImageArguments {
    pub(super) fn location(&self) -> Result<ImageLocation, Failure> {
        if self.without_images {
            return Ok(ImageLocation::Excluded);
        }
        let (configured, store) = match &self.config {
            Some(path) => serve::image_settings(path)?,
            None => (PathBuf::new(), None),
        };
        let stated = self.images.clone().unwrap_or(configured);
        let Some(bucket) = stated.to_str().filter(|text| S3Uri::has_s3_scheme(text)) else {
            let is_stated = !stated.as_os_str().is_empty();
            return Ok(if is_stated {
                ImageLocation::Folder(stated)
            } else {
                ImageLocation::Default
            });
        };
        let wrong = |error: &dyn std::fmt::Display| Failure::usage(format!("{bucket}: {error}"));
        let place: S3Uri = bucket.parse().map_err(|error| wrong(&error))?;
        let store = store.ok_or_else(|| wrong(&"--config must name a file with [object_store]"))?;
        let opened = Bucket::open(&place, &store, environment::real().network);
        Ok(ImageLocation::Bucket(opened.map_err(|error| wrong(&error))?))
    }
}
