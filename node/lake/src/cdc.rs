//! Change data capture (CDC): writes committed changes to the lake, regardless of the interface
//! that received them. The audit log lists every entity that a commit touched and the number of
//! events that it wrote, and the journal contains the events.

mod access;
mod alerts;
mod batch;
mod census;
mod context;
mod entity;
mod facility;
mod locations;
mod non_patient;
mod omop_rows;
mod other_patients;
mod patient;
mod population;
mod raw;
mod reconcile;
mod records;
mod revision;
mod shadow_models;
mod view_updates;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors_risk::trees::Model;
use node_gateway::context::Gateway;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_views::omop::{Keys, Mapper};
use tokio::sync::{mpsc, oneshot};

use self::census::Backlog;
use self::locations::LocationHistory;
use self::raw::MessageEncryptor;
use crate::error::LakeError;
use crate::files::Files;
use crate::lake::Lake;
use crate::limits::{
    BATCH_INTERVAL_MS, BATCH_RECORDS_FIRST, REFRESH_REQUESTS_MAX, RETRY_INTERVAL_MS,
};
use crate::position::ViewSet;
use crate::shape::Shape;
use crate::views::{self, ViewTable};
use crate::{omop, tables};

pub(crate) use self::batch::log_ends;
pub(crate) use self::patient::record_row;
pub use self::reconcile::Reconciler;
pub(crate) use crate::pseudonyms::Pseudonymiser;

/// A handle for requesting that the lake catch up with all acknowledged writes.
#[derive(Debug, Clone)]
pub struct LakeRefresher(mpsc::Sender<oneshot::Sender<i64>>);

impl LakeRefresher {
    /// Waits until the lake has caught up. Returns the store version that the lake then reflects.
    ///
    /// # Errors
    /// Returns [`LakeError::Unfinished`] if no lake writer is running.
    pub async fn refresh(&self) -> Result<i64, LakeError> {
        let (reply, done) = oneshot::channel();
        self.0.send(reply).await.map_err(|_| LakeError::Unfinished)?;
        done.await.map_err(|_| LakeError::Unfinished)
    }
}

/// The lake writer's queue of refresh requests.
pub type RefreshRequests = mpsc::Receiver<oneshot::Sender<i64>>;

/// Creates the channel for refresh requests.
#[must_use]
pub fn refresh_channel() -> (LakeRefresher, RefreshRequests) {
    let (request_sender, refresh_requests) = mpsc::channel(REFRESH_REQUESTS_MAX);
    (LakeRefresher(request_sender), refresh_requests)
}

/// The folders and optional features of a lake.
#[derive(Debug, Clone)]
pub struct LakeLayout {
    /// The folder of the tables.
    pub lake: Files,
    /// The folder of the site's `ViewDefinition`s.
    pub views: Option<Files>,
    /// The folder of the trained models that run in shadow mode.
    pub models: Option<Files>,
    /// Whether the lake has tables of the OMOP common data model.
    pub has_omop: bool,
}

/// How much of the new data a batch covered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BatchCoverage {
    /// The batch reached its size limit, and more data remains.
    Part,
    /// The batch covered everything, or there was no new data.
    All,
}

/// Writes changes to the lake while the node runs.
pub struct LakeWriter {
    gateway: Gateway,
    names: Pseudonymiser,
    lake: Arc<Mutex<Lake>>,
    /// Held while batches are written, so that a repair does not interleave with them.
    writing: Arc<tokio::sync::Mutex<()>>,
    whereabouts: BTreeMap<EntityId, Arc<LocationHistory>>,
    /// Whether a device was ever associated with a patient.
    is_worn: BTreeMap<EntityId, bool>,
    sealer: MessageEncryptor,
    /// The maximum number of audit records in the next batch.
    records_max: u64,
    /// Every table of the lake, by name.
    tables: Vec<String>,
    views: Arc<[ViewTable]>,
    /// The mapper for the OMOP common data model, or `None` if the lake has no OMOP tables.
    omop: Option<Mapper>,
    /// Trained models that run in shadow mode.
    models: Vec<Model>,
    backlog: Backlog,
}

impl LakeWriter {
    /// Opens the lake of a node.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the lake cannot be opened.
    pub async fn open(
        gateway: Gateway,
        places: LakeLayout,
        history_hours: u64,
    ) -> Result<Self, LakeError> {
        let (runtime, rng) = (&gateway.runtime, Arc::clone(&gateway.rng));
        let names = Pseudonymiser::of(&gateway).await?;
        let now = runtime.now();
        let views: Arc<[ViewTable]> = views::all(places.views.as_ref()).into();
        let files = places.lake;
        let shapes = tables::all().into_iter().chain(views.iter().map(|view| view.shape.clone()));
        let omop = places.has_omop.then(omop::shapes).into_iter().flatten();
        let shapes: Vec<Shape> = shapes.chain(omop).collect();
        let tables = shapes.iter().map(|shape| shape.name.clone()).collect();
        let has_site_views = places.views.is_some();
        let definitions = ViewSet { digest: views::digest(&views), has_site_views };
        let opening = move || {
            let mut lake = Lake::open(files, shapes, &*rng, now, history_hours)?;
            lake.require_views(definitions, now).map(|()| lake)
        };
        let lake = gateway.offload.run(opening).await.map_err(|_| LakeError::Unfinished)??;
        let omop = places.has_omop.then(|| mapper(&names));
        Ok(Self {
            gateway,
            names,
            omop,
            lake: Arc::new(Mutex::new(lake)),
            writing: Arc::default(),
            whereabouts: BTreeMap::new(),
            is_worn: BTreeMap::new(),
            sealer: MessageEncryptor::default(),
            records_max: BATCH_RECORDS_FIRST,
            tables,
            views,
            models: shadow_models::models(places.models.as_ref()),
            backlog: Backlog::default(),
        })
    }

    /// Returns a `LakeWriter` for the same lake with empty caches. Reconciliation uses it to derive
    /// rows.
    fn fork(&self) -> Self {
        Self {
            gateway: self.gateway.clone(),
            names: self.names.clone(),
            omop: self.omop.as_ref().map(|_| mapper(&self.names)),
            lake: Arc::clone(&self.lake),
            writing: Arc::clone(&self.writing),
            whereabouts: BTreeMap::new(),
            is_worn: BTreeMap::new(),
            sealer: MessageEncryptor::default(),
            records_max: self.records_max,
            tables: self.tables.clone(),
            views: Arc::clone(&self.views),
            models: Vec::new(),
            backlog: Backlog::default(),
        }
    }

    /// Writes until the node stops.
    pub async fn run(
        mut self,
        refresh_requests: &mut RefreshRequests,
        stopped: impl Future<Output = ()>,
    ) {
        tokio::pin!(stopped);
        loop {
            let written = tokio::select! {
                written = self.catch_up() => written,
                () = &mut stopped => return,
            };
            let rest = match written {
                Ok(()) => BATCH_INTERVAL_MS,
                // The node is overloaded or was slow. Retry the batch soon.
                Err(error) if error.code() == ErrorCode::Overloaded => BATCH_INTERVAL_MS,
                Err(error) => {
                    tracing::warn!(code = %error.code(), %error, "the lake could not be written");
                    RETRY_INTERVAL_MS
                }
            };
            let first = tokio::select! {
                () = tokio::time::sleep(Duration::from_millis(rest)) => None,
                Some(first) = refresh_requests.recv() => Some(first),
                () = &mut stopped => return,
            };
            if let Some(first) = first {
                let mut waiting = vec![first];
                while let Ok(one) = refresh_requests.try_recv() {
                    waiting.push(one);
                }
                let version = match self.catch_up().await {
                    Ok(()) => self.on_lake(|lake| Ok(lake.plan().0.version)).await,
                    Err(error) => Err(error),
                };
                match version {
                    Ok(version) => {
                        let gone = waiting.into_iter().filter_map(|one| one.send(version).err());
                        let gone = gone.count();
                        tracing::trace!(gone, "responded to lake refresh requests");
                    }
                    Err(error) => {
                        let code = error.code();
                        tracing::warn!(%code, %error, "the lake could not be written");
                    }
                }
            }
        }
    }

    /// Writes batches until the lake is up to date.
    ///
    /// # Errors
    /// Returns [`LakeError`] if a batch cannot be written.
    pub async fn catch_up(&mut self) -> Result<(), LakeError> {
        let _writing = Arc::clone(&self.writing).lock_owned().await;
        self.find_hospitals().await?;
        loop {
            match self.write_batch().await {
                Ok(BatchCoverage::Part) => {}
                Ok(BatchCoverage::All) => break,
                Err(error) => {
                    // The batch will be retried, so forget which raw messages were written: the
                    // retry must write them again.
                    self.sealer = MessageEncryptor::default();
                    return Err(error);
                }
            }
        }
        let now = self.gateway.runtime.now();
        self.on_lake(move |lake| lake.compact_and_vacuum(now)).await?;
        Ok(())
    }

    /// Runs `work` on the lake in a context where blocking is allowed.
    async fn on_lake<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Lake) -> Result<T, LakeError> + Send + 'static,
    ) -> Result<T, LakeError> {
        let lake = Arc::clone(&self.lake);
        let working = move || work(&mut lake.lock().unwrap_or_else(PoisonError::into_inner));
        self.gateway.offload.run(working).await.map_err(|_| LakeError::Unfinished)?
    }
}

fn mapper(names: &Pseudonymiser) -> Mapper {
    Mapper::new(Keys::new(names.secret("omop")))
}
