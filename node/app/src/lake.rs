//! The lake of a node: its history as files that every engine reads.

mod erasure;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use node_bucket::Place;
use node_ingest::error::ApiError;
use node_ingest::gateway::Gateway;
use node_ingest::http::MorePaths;
use node_ingest::reconcile::{Check, Findings, Job};
use node_lake::copy::Copier;
use node_lake::error::LakeError;
use node_lake::files::Files;
use node_lake::harvest::{Freshener, Harvester, Places, Reconciler, freshener};
use node_lake::limits::HISTORY_HOURS;
use node_lake::sql::program::{Installed, StartWarehouse};
use node_lake::sql::warehouse::Warehouse;
use node_lake::sql::web::paths;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::assemble::Node;
use crate::config::NodeConfig;
use crate::environment::Environment;
use crate::object_store;

/// Where the lake is in the data directory, unless somebody says otherwise.
const FOLDER: &str = "lake";
/// How long it is before a lake that could not be opened is tried again.
const RETRY: Duration = Duration::from_secs(60);

/// Where the lake is, and how long its versions are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LakeConfig {
    /// Its folder; `None`: in the data directory.
    pub folder: Option<PathBuf>,
    /// A bucket that has a copy of it.
    pub bucket: Option<Place>,
    /// A folder with `ViewDefinition`s of the site; `None`: it has none.
    pub views: Option<PathBuf>,
    /// A folder with learned models that are on trial; `None`: there are none.
    pub models: Option<PathBuf>,
    /// Whether it has tables of the OMOP common data model.
    pub has_omop: bool,
    /// How long each version can be read.
    pub history_hours: u64,
    /// The program that answers questions in SQL; `None`: it is not installed.
    pub program: Option<PathBuf>,
    /// Memory for questions in megabytes.
    pub memory_mb: usize,
    /// Threads that work on them.
    pub threads: usize,
}

impl Default for LakeConfig {
    fn default() -> Self {
        Self {
            folder: None,
            bucket: None,
            views: None,
            models: None,
            has_omop: false,
            history_hours: HISTORY_HOURS,
            program: None,
            memory_mb: 1024,
            threads: 1,
        }
    }
}

impl LakeConfig {
    /// The folder of a node with this data directory.
    #[must_use]
    pub fn place(&self, config: &NodeConfig) -> PathBuf {
        self.folder.clone().unwrap_or_else(|| config.data.join(FOLDER))
    }

    pub(crate) fn places(&self, environment: &Environment, config: &NodeConfig) -> Places {
        let within = |folder| Files::new(Arc::clone(&environment.disk), folder);
        let (views, models) = (self.views.clone().map(within), self.models.clone().map(within));
        Places { lake: within(self.place(config)), views, models, has_omop: self.has_omop }
    }
}

/// The reconciler of a lake, or why the lake could not be opened; `None` while it is being opened.
type Opened = Option<Result<Arc<Reconciler>, ApiError>>;

struct LakeCheck(watch::Receiver<Opened>);

impl Check for LakeCheck {
    fn component(&self) -> &'static str {
        "lake"
    }

    fn run<'a>(
        &'a self,
        repair: bool,
        findings: &'a Findings,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let mut opened = self.0.clone();
            let opened = opened.wait_for(Option::is_some).await.ok().and_then(|one| one.clone());
            let reconciler = opened.ok_or(LakeError::Unfinished)??;
            Ok(Box::pin(reconciler.run(repair, findings)).await?)
        })
    }
}

/// Starts the task that writes a lake until `stopping` is set, and registers the lake's check.
pub(crate) fn writer(
    (gateway, job): (&Gateway, &Job),
    (places, history_hours): (Places, u64),
    mut stopping: watch::Receiver<bool>,
) -> (Freshener, JoinHandle<()>) {
    let (freshener, mut asked) = freshener();
    let (gateway, own, (opened, check)) =
        (gateway.clone(), freshener.clone(), watch::channel(None));
    job.register(Arc::new(LakeCheck(check)));
    let task = tokio::spawn(async move {
        loop {
            match Harvester::open(gateway.clone(), places.clone(), history_hours).await {
                Ok(harvester) => {
                    opened.send_replace(Some(Ok(Arc::new(Reconciler::new(&harvester, own)))));
                    let stopped = async move { drop(stopping.wait_for(|stop| *stop).await) };
                    return harvester.run(&mut asked, stopped).await;
                }
                Err(error) => {
                    tracing::warn!(code = %error.code(), %error, "the lake cannot be opened");
                    opened.send_replace(Some(Err(error.into())));
                }
            }
            if tokio::time::timeout(RETRY, stopping.wait_for(|stop| *stop)).await.is_ok() {
                return;
            }
        }
    });
    (freshener, task)
}

impl Node {
    /// Writes the lake until the node stops. Gives the paths at which it is asked.
    pub(crate) fn write_lake(
        &mut self,
        environment: &Environment,
        config: &NodeConfig,
        job: &Job,
    ) -> Option<MorePaths> {
        let lake = config.lake.clone()?;
        let places = lake.places(environment, config);
        let places = Places {
            lake: self.copied((places.lake.clone(), &lake), environment, config),
            ..places
        };
        let (read, stopping) = (places.clone(), self.stopping.subscribe());
        let (freshener, writer) =
            writer((&self.gateway, job), (places, lake.history_hours), stopping);
        self.servers.push(writer);
        self.lake = Some(freshener.clone());
        let installed = lake.program.as_ref().map(|program| Installed {
            program: program.clone(),
            lake: lake.place(config),
            memory_mb: lake.memory_mb,
            threads: lake.threads.max(1),
        });
        let program = installed.map(|installed| Arc::new(installed) as Arc<dyn StartWarehouse>);
        let warehouse = Arc::new(Warehouse::new(program, freshener));
        Some(paths(warehouse, read, self.gateway.tenant.clone()))
    }

    /// The folder of the lake, which is copied from now on if it has a bucket.
    fn copied(
        &mut self,
        (files, lake): (Files, &LakeConfig),
        environment: &Environment,
        config: &NodeConfig,
    ) -> Files {
        let Some(place) = &lake.bucket else {
            return files;
        };
        let bucket = match object_store::open(place, environment, config) {
            Ok(bucket) => bucket,
            Err(error) => {
                tracing::warn!(code = %error.code(), %error, "the lake is not copied");
                return files;
            }
        };
        let (copier, files) = Copier::new(files, bucket, self.gateway.offload);
        let mut stopping = self.stopping.subscribe();
        let stopped = async move { drop(stopping.wait_for(|stop| *stop).await) };
        self.servers.push(tokio::spawn(copier.run(stopped)));
        files
    }

    /// What asks the lake for all that was acknowledged; `None`: the node writes none.
    #[must_use]
    pub const fn lake(&self) -> Option<&Freshener> {
        self.lake.as_ref()
    }
}
