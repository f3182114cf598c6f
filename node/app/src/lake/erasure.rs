//! Applies erasures to a node's lakes and reports the copies that were not erased (KEY-1).

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use node_gateway::context::Gateway;
use node_lake::cdc::LakeRefresher;
use node_lake::dormant::DormantLake;
use node_lake::error::LakeError;
use node_lake::files::Files;
use node_lake::limits::{BATCH_INTERVAL_MS, ERASURE_WAIT_MS, RETRY_INTERVAL_MS};
use node_lake::position::layout;
use node_lake::research::copies_of;
use node_rest::DerivedCopy;
use schema_api::patient::UnreachedPlace;
use schema_types::ids::EntityId;

use crate::assemble::Node;
use crate::config::NodeConfig;
use crate::config::lake::LakeConfig;
use crate::environment::Environment;

const BEHIND: &str =
    "the lake has not removed the patient yet; the node keeps retrying and logs the reason";
const BUCKET: &str = "the copy in the object store is updated asynchronously; it is current \
    unless the node logs a warning about copying the lake";
const COPIES: &str = "research copies of the lake were made at these times (Unix seconds); delete \
    or regenerate them";
const OTHER_NODES: &str = "the other nodes erase their own lakes within seconds, or when they are \
                           started again; delete the lakes of nodes that were removed";

/// The component that applies erasures to a lake.
enum Writer {
    Active(LakeRefresher),
    Dormant(Arc<DormantLake>),
}

struct Lake {
    writer: Writer,
    files: Files,
    has_bucket: bool,
}

/// The lakes of a node.
struct Lakes {
    gateway: Gateway,
    lakes: Vec<Lake>,
    is_in_cluster: bool,
}

fn unreached_place(place: &str, reason: &str, items: Vec<String>) -> UnreachedPlace {
    UnreachedPlace { place: place.to_owned(), reason: reason.to_owned(), items }
}

/// Returns whether two paths refer to the same folder. A folder must not have two writers.
fn is_same(one: &Path, other: &Path) -> bool {
    one == other
        || one.canonicalize().is_ok_and(|one| other.canonicalize().is_ok_and(|two| one == two))
}

impl Lakes {
    async fn erase_in(&self, lake: &Lake) -> Vec<UnreachedPlace> {
        let applied = async {
            match &lake.writer {
                Writer::Active(freshener) => freshener.refresh().await.map(drop),
                // Use a separate task, so that a cancelled request cannot interrupt the rewriting
                // of files.
                Writer::Dormant(dormant) => {
                    let dormant = Arc::clone(dormant);
                    let task = tokio::spawn(async move { dormant.catch_up().await });
                    task.await.unwrap_or(Err(LakeError::Unfinished))
                }
            }
        };
        let applied = tokio::time::timeout(Duration::from_millis(ERASURE_WAIT_MS), applied).await;
        let files = lake.files.clone();
        let copies = self.gateway.offload.run(move || copies_of(&files)).await;
        let mut unreached = Vec::new();
        if !matches!((&applied, &copies), (Ok(Ok(())), Ok(Ok(_)))) {
            unreached.push(unreached_place(
                "lake",
                BEHIND,
                vec![lake.files.path().display().to_string()],
            ));
        }
        if lake.has_bucket {
            unreached.push(unreached_place("lake-bucket", BUCKET, Vec::new()));
        }
        let copies = copies.ok().and_then(Result::ok).filter(|copies| !copies.is_empty());
        unreached.extend(copies.map(|copies| unreached_place("research-lake", COPIES, copies)));
        unreached
    }
}

impl DerivedCopy for Lakes {
    fn erase<'a>(&'a self, patient: &'a EntityId) -> BoxFuture<'a, Vec<UnreachedPlace>> {
        Box::pin(async move {
            let mut unreached = Vec::new();
            if *patient.tenant() != self.gateway.tenant {
                return unreached;
            }
            for lake in &self.lakes {
                unreached.extend(self.erase_in(lake).await);
            }
            if self.is_in_cluster {
                unreached.push(unreached_place("lake", OTHER_NODES, Vec::new()));
            }
            unreached
        })
    }
}

impl Node {
    /// Applies erasures to the lakes that this node no longer writes, until it stops. Returns the
    /// handle that erases and reports on all of its lakes.
    pub(crate) fn erase_in_lakes(
        &mut self,
        environment: &Environment,
        config: &NodeConfig,
    ) -> Arc<dyn DerivedCopy> {
        let files = |lake: &LakeConfig| lake.places(environment, config).lake;
        let active = config.lake.as_ref().zip(self.lake.clone()).map(|(lake, freshener)| {
            let has_bucket = lake.bucket.is_some();
            Lake { writer: Writer::Active(freshener), files: files(lake), has_bucket }
        });
        let mut lakes: Vec<Lake> = active.into_iter().collect();
        for lake in config.dormant_lake.iter().chain([&LakeConfig::default()]) {
            let folder = files(lake);
            // Include a folder that cannot be read, so that erasures report it.
            if matches!(layout(&folder), Ok(None))
                || lakes.iter().any(|known| is_same(known.files.path(), folder.path()))
            {
                continue;
            }
            let files = self.start_bucket_copy(folder, lake, environment, config);
            let dormant = Arc::new(DormantLake::new(self.gateway.clone(), files.clone()));
            self.follow_erasures(Arc::clone(&dormant));
            let has_bucket = lake.bucket.is_some();
            lakes.push(Lake { writer: Writer::Dormant(dormant), files, has_bucket });
        }
        let is_in_cluster = config.cluster.is_some();
        Arc::new(Lakes { gateway: self.gateway.clone(), lakes, is_in_cluster })
    }

    fn follow_erasures(&mut self, lake: Arc<DormantLake>) {
        let mut stopping = self.stopping.subscribe();
        self.servers.push(tokio::spawn(async move {
            let follow = async {
                loop {
                    let pause = match lake.catch_up().await {
                        Ok(()) => BATCH_INTERVAL_MS,
                        Err(error) => {
                            let code = error.code();
                            tracing::warn!(%code, %error, "erasures could not be applied to an \
                                inactive lake");
                            RETRY_INTERVAL_MS
                        }
                    };
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                }
            };
            tokio::select! {
                () = follow => {}
                _ = stopping.wait_for(|stop| *stop) => {}
            }
        }));
    }
}
