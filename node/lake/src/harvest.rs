//! Brings into the lake what commits changed, from whatever interface it came: the audit log names
//! every entity that a commit touched and how many events it had, and the journal has the events.

mod access;
mod alerts;
mod batch;
mod census;
mod context;
mod entity;
mod facility;
mod names;
mod others;
mod outside;
mod patient;
mod places;
mod population;
mod raw;
mod reconcile;
mod records;
mod researched;
mod revision;
mod silent;
mod viewed;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors_risk::trees::Model;
use node_ingest::gateway::Gateway;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_views::omop::{Keys, Mapper};
use tokio::sync::{mpsc, oneshot};

use self::census::Backlog;
use self::places::Whereabouts;
use self::raw::Sealer;
use crate::error::LakeError;
use crate::files::Files;
use crate::lake::Lake;
use crate::limits::{ASKED_MAX, BATCH_INTERVAL_MS, BATCH_RECORDS_FIRST, RETRY_INTERVAL_MS};
use crate::omop;
use crate::position::ViewSet;
use crate::shape::Shape;
use crate::tables;
use crate::views::{self, ViewTable};

pub(crate) use self::batch::log_ends;
pub(crate) use self::names::Names;
pub(crate) use self::patient::record_row;
pub use self::reconcile::Reconciler;

/// Asks the lake to have all that was acknowledged until now.
#[derive(Debug, Clone)]
pub struct Freshener(mpsc::Sender<oneshot::Sender<i64>>);

impl Freshener {
    /// Waits until the lake has it. Gives the version of the store that it has then.
    ///
    /// # Errors
    /// [`LakeError::Unfinished`] when nobody writes the lake.
    pub async fn refresh(&self) -> Result<i64, LakeError> {
        let (told, done) = oneshot::channel();
        self.0.send(told).await.map_err(|_| LakeError::Unfinished)?;
        done.await.map_err(|_| LakeError::Unfinished)
    }
}

/// Questions for news on their way to whoever writes the lake.
pub type Asked = mpsc::Receiver<oneshot::Sender<i64>>;

/// What asks for news, and where that arrives.
#[must_use]
pub fn freshener() -> (Freshener, Asked) {
    let (ask, asked) = mpsc::channel(ASKED_MAX);
    (Freshener(ask), asked)
}

/// Folders of a lake, and what is in it besides the usual.
#[derive(Debug, Clone)]
pub struct Places {
    /// Its tables.
    pub lake: Files,
    /// `ViewDefinition`s of the site.
    pub views: Option<Files>,
    /// Learned models that are on trial.
    pub models: Option<Files>,
    /// Whether it has tables of the OMOP common data model.
    pub has_omop: bool,
}

/// How much of what is new a batch had.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Written {
    /// As much as one may have.
    Part,
    /// All, or there was nothing.
    All,
}

/// Writes a lake as long as a node runs.
pub struct Harvester {
    gateway: Gateway,
    names: Names,
    lake: Arc<Mutex<Lake>>,
    /// Held while batches are written, so that a repair does not interleave with them.
    writing: Arc<tokio::sync::Mutex<()>>,
    whereabouts: BTreeMap<EntityId, Arc<Whereabouts>>,
    /// Whether a device was ever associated with a patient.
    is_worn: BTreeMap<EntityId, bool>,
    sealer: Sealer,
    /// Audit records that the next batch may cover.
    records_max: u64,
    /// Every table of the lake, by name.
    tables: Vec<String>,
    views: Arc<[ViewTable]>,
    /// Makes rows of the OMOP common data model; `None`: the lake has none.
    omop: Option<Mapper>,
    /// Learned models on trial.
    models: Vec<Model>,
    backlog: Backlog,
}

impl Harvester {
    /// Opens the lake of a node.
    ///
    /// # Errors
    /// [`LakeError`].
    pub async fn open(
        gateway: Gateway,
        places: Places,
        history_hours: u64,
    ) -> Result<Self, LakeError> {
        let (runtime, rng) = (&gateway.runtime, Arc::clone(&gateway.rng));
        let names = Names::of(&gateway).await?;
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
            let mut lake = Lake::open(files, shapes, (&*rng, now), history_hours)?;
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
            sealer: Sealer::default(),
            records_max: BATCH_RECORDS_FIRST,
            tables,
            views,
            models: silent::models(places.models.as_ref()),
            backlog: Backlog::default(),
        })
    }

    /// A harvester for the same lake with empty caches, which derives rows for reconciliation.
    fn fork(&self) -> Self {
        Self {
            gateway: self.gateway.clone(),
            names: self.names.clone(),
            omop: self.omop.as_ref().map(|_| mapper(&self.names)),
            lake: Arc::clone(&self.lake),
            writing: Arc::clone(&self.writing),
            whereabouts: BTreeMap::new(),
            is_worn: BTreeMap::new(),
            sealer: Sealer::default(),
            records_max: self.records_max,
            tables: self.tables.clone(),
            views: Arc::clone(&self.views),
            models: Vec::new(),
            backlog: Backlog::default(),
        }
    }

    /// Writes until the node stops.
    pub async fn run(mut self, asked: &mut Asked, stopped: impl Future<Output = ()>) {
        tokio::pin!(stopped);
        loop {
            let written = tokio::select! {
                written = self.catch_up() => written,
                () = &mut stopped => return,
            };
            let rest = match written {
                Ok(()) => BATCH_INTERVAL_MS,
                // The node has other work, or was slow: the batch comes again soon.
                Err(error) if error.code() == ErrorCode::Overloaded => BATCH_INTERVAL_MS,
                Err(error) => {
                    tracing::warn!(code = %error.code(), %error, "the lake could not be written");
                    RETRY_INTERVAL_MS
                }
            };
            let first = tokio::select! {
                () = tokio::time::sleep(Duration::from_millis(rest)) => None,
                Some(first) = asked.recv() => Some(first),
                () = &mut stopped => return,
            };
            if let Some(first) = first {
                let mut waiting = vec![first];
                while let Ok(one) = asked.try_recv() {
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
                        tracing::trace!(gone, "who asked was told");
                    }
                    Err(error) => {
                        let code = error.code();
                        tracing::warn!(%code, %error, "the lake could not be written");
                    }
                }
            }
        }
    }

    /// Writes batches until nothing is new.
    ///
    /// # Errors
    /// [`LakeError`].
    pub async fn catch_up(&mut self) -> Result<(), LakeError> {
        let _writing = Arc::clone(&self.writing).lock_owned().await;
        self.find_hospitals().await?;
        loop {
            match self.write_batch().await {
                Ok(Written::Part) => {}
                Ok(Written::All) => break,
                Err(error) => {
                    // The batch comes again, and with it the messages that it had.
                    self.sealer = Sealer::default();
                    return Err(error);
                }
            }
        }
        let now = self.gateway.runtime.now();
        self.on_lake(move |lake| lake.tidy(now)).await?;
        Ok(())
    }

    /// Works on the lake where blocking is fine.
    async fn on_lake<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Lake) -> Result<T, LakeError> + Send + 'static,
    ) -> Result<T, LakeError> {
        let lake = Arc::clone(&self.lake);
        let working = move || work(&mut lake.lock().unwrap_or_else(PoisonError::into_inner));
        self.gateway.offload.run(working).await.map_err(|_| LakeError::Unfinished)?
    }
}

fn mapper(names: &Names) -> Mapper {
    Mapper::new(Keys::new(names.secret("omop")))
}
