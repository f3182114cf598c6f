//! The image archive of a node and its DICOM services.

use std::path::Path;
use std::sync::Arc;

use futures::future::BoxFuture;
use node_files::images::ImageSink;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_imaging::dimse::{self, Services};
use node_imaging::objects::{BucketObjects, Folder, Objects};
use node_imaging::verify::Difference;
use node_imaging::{Archive, ArchiveOptions};
use node_repository::reconcile::{Check, Findings};
use schema_env::{Disk, DiskError, read_file, replace_file};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::config::NodeConfig;
use crate::config::imaging::ImagingConfig;
use crate::environment::Environment;
use crate::error::NodeError;
use crate::listeners::OptionalListener;
use crate::object_store;

pub use node_imaging::dimse::{Peer, Peers};

/// The default image folder within the data directory.
pub(crate) const FOLDER: &str = "images";
/// The file in the data directory that records a non-default image location, for backups.
const LOCATION_FILE: &str = "images.location";

/// Opens the image archive, or returns `None` if imaging is disabled.
///
/// # Errors
/// Returns [`NodeError::ObjectStore`] if a bucket is configured and the object store cannot be
/// used.
pub(crate) fn archive(
    environment: &Environment,
    config: &NodeConfig,
    gateway: &Gateway,
) -> Result<Option<Arc<Archive>>, NodeError> {
    let Some(imaging) = &config.imaging else { return Ok(None) };
    let objects: Arc<dyn Objects> = if let Some(place) = &imaging.bucket {
        let bucket = object_store::open(place, environment, config)?;
        Arc::new(BucketObjects::new(bucket))
    } else {
        let path = imaging.folder.clone().unwrap_or_else(|| config.data.join(FOLDER));
        Arc::new(Folder::new(Arc::clone(&environment.disk), path, gateway.offload))
    };
    record_location(&*environment.disk, &config.data, imaging)?;
    let issuers = imaging.peers.known.iter();
    let options = ArchiveOptions {
        shows_rejected_for_quality: imaging.shows_rejected_for_quality,
        issuers: issuers.map(|one| (format!("dicom:{}", one.title), one.issuer.clone())).collect(),
    };
    let archive = Arc::new(Archive::new(gateway.clone(), objects).with_options(options));
    let keeper: Arc<dyn ImageSink> = Arc::clone(&archive) as _;
    node_files::images::register_image_archive(gateway, Arc::downgrade(&keeper));
    Ok(Some(archive))
}

/// Returns the image location that the node last used, or `None` for the default folder.
pub(crate) fn recorded_location(disk: &dyn Disk, data: &Path) -> Result<Option<String>, DiskError> {
    let text = read_file(disk, &data.join(LOCATION_FILE))?.unwrap_or_default();
    Ok((!text.is_empty()).then(|| String::from_utf8_lossy(&text).into_owned()))
}

fn record_location(disk: &dyn Disk, data: &Path, imaging: &ImagingConfig) -> Result<(), DiskError> {
    let folder = imaging.folder.as_ref().map(|folder| {
        std::path::absolute(folder).as_ref().unwrap_or(folder).to_string_lossy().into_owned()
    });
    let location = imaging.bucket.as_ref().map(ToString::to_string).or(folder);
    if location == recorded_location(disk, data)? {
        return Ok(());
    }
    disk.create_dir(data)?;
    replace_file(disk, data, LOCATION_FILE, location.unwrap_or_default().as_bytes())
}

/// The reconciliation check that verifies, and optionally repairs, the image archive.
pub(crate) struct ImageCheck(pub(crate) Arc<Archive>);

impl Check for ImageCheck {
    fn component(&self) -> &'static str {
        "images"
    }

    fn run<'a>(
        &'a self,
        repair: bool,
        findings: &'a Findings,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let mut report = |one: Difference| {
                let object = format!("{} {}", one.study, one.instance);
                findings.add(one.kind.as_str(), object.trim_end(), 1, one.is_repaired);
            };
            findings.checked(Box::pin(self.0.verify(repair, &mut report)).await?);
            Ok(())
        })
    }
}

/// Starts the tasks that serve DICOM and publish updates to studies until the node stops.
pub(crate) fn start(
    archive: &Arc<Archive>,
    listener: OptionalListener,
    environment: &Environment,
    config: &NodeConfig,
    stopping: &watch::Sender<bool>,
) -> Vec<JoinHandle<()>> {
    let stopped = |mut stopping: watch::Receiver<bool>| async move {
        drop(stopping.wait_for(|stop| *stop).await);
    };
    let telling = (**archive).clone().run_study_updates(stopped(stopping.subscribe()));
    let mut tasks = vec![tokio::spawn(telling)];
    if let (Some(listener), Some(imaging)) = (listener, &config.imaging) {
        let services = Services {
            archive: (**archive).clone(),
            peers: Arc::new(imaging.peers.clone()),
            network: Arc::clone(&environment.network),
        };
        let serving = dimse::serve(listener, services, stopped(stopping.subscribe()));
        tasks.push(tokio::spawn(serving));
    }
    tasks
}
