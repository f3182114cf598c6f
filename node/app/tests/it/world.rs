//! Test fixtures for a node on an in-memory disk or in a real directory.

use std::path::Path;
use std::sync::Arc;

use node_app::config::lake::LakeConfig;
use node_app::offline::{self, OfflineDirectory, OfflineReport};
use node_app::sealing::{GivenRoot, ROOT_KEY_FILE};
use node_app::{Environment, Node, NodeConfig, NodeError, assemble};
use node_gateway::context::Caller;
use node_store_embedded::Execution;
use schema_env::fake::{FakeDisk, ManualClock, SeededRng};
use schema_env::real::{RealClock, RealDisk, RealRng, TcpNetwork, ThreadSpawner};

/// Noon on 2026-06-01, UTC.
pub(crate) const START: i64 = 1_780_315_200_000_000;
pub(crate) const DATA: &str = "/data";

/// An in-memory environment for a node.
pub(crate) struct World {
    pub(crate) disk: FakeDisk,
    pub(crate) clock: Arc<ManualClock>,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        Self { disk: FakeDisk::new(seed), clock: Arc::new(ManualClock::new(START)) }
    }

    /// Returns an environment in which everything runs on the caller's runtime.
    pub(crate) fn environment(&self) -> Environment {
        Environment {
            disk: Arc::new(self.disk.clone()),
            clock: Arc::clone(&self.clock) as Arc<dyn schema_env::Clock>,
            rng: Arc::new(SeededRng::new(7)),
            network: Arc::new(TcpNetwork),
            execution: Execution::Inline,
        }
    }

    pub(crate) fn root_key_at(&self, path: &Path) -> GivenRoot {
        let Environment { disk, rng, .. } = self.environment();
        GivenRoot::file(disk, rng, path)
    }

    pub(crate) fn root_key(&self) -> GivenRoot {
        self.root_key_at(&Path::new(DATA).join(ROOT_KEY_FILE))
    }

    pub(crate) async fn start(&self) -> Result<Node, NodeError> {
        let root_key = Some(self.root_key());
        let config = NodeConfig { segment_bytes: 256 * 1024, root_key, ..NodeConfig::new(DATA) };
        assemble(self.environment(), config).await
    }

    /// Starts a node with the lake enabled.
    pub(crate) async fn start_with_lake(&self) -> Result<Node, NodeError> {
        let lake = Some(LakeConfig { has_omop: true, ..LakeConfig::default() });
        let root_key = Some(self.root_key());
        assemble(self.environment(), NodeConfig { root_key, lake, ..NodeConfig::new(DATA) }).await
    }

    /// Runs an offline check of the disk.
    pub(crate) async fn check(&self) -> Result<OfflineReport, NodeError> {
        let Environment { disk, rng, .. } = self.environment();
        let (data, root_key) = (DATA.into(), self.root_key());
        offline::check(&OfflineDirectory { disk, rng, data, root_key, keyring: None }).await
    }

    /// Returns another environment with a copy of the disk.
    pub(crate) fn fork(&self, seed: u64) -> Self {
        Self { disk: self.disk.fork(seed), clock: Arc::clone(&self.clock) }
    }
}

/// Starts a node in a real directory with real threads.
pub(crate) async fn start_real(folder: &Path, http: Option<&str>) -> Result<Node, NodeError> {
    let environment = Environment {
        disk: Arc::new(RealDisk),
        clock: Arc::new(RealClock::new()),
        rng: Arc::new(RealRng),
        network: Arc::new(TcpNetwork),
        execution: Execution::Threads(Arc::new(ThreadSpawner)),
    };
    let config = NodeConfig { http: http.map(str::to_owned), ..NodeConfig::new(folder) };
    assemble(environment, config).await
}

pub(crate) fn caller() -> Caller {
    Caller::unproven("tester", "TREAT")
}

/// Returns the path of the corpus from `MEDULLA_CORPUS`.
pub(crate) fn corpus() -> std::path::PathBuf {
    #[expect(clippy::disallowed_methods, reason = "the corpus path is an environment variable")]
    let path = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set");
    path.into()
}

/// Returns an HL7 message with one result for one patient.
pub(crate) fn result(patient: &str, control_id: &str, minute: u32) -> Vec<u8> {
    format!(
        "MSH|^~\\&|LIS|H|MEDULLA|H|20260601||ORU^R01^ORU_R01|{control_id}|P|2.5.1\r\
         PID|1||{patient}^^^H^MR\rOBR|1|||2823-3^Potassium^LN|||2026060110{minute:02}\r\
         OBX|1|NM|2823-3^Potassium^LN||4.1|mmol/L^^UCUM|||||F|||2026060110{minute:02}\r"
    )
    .into_bytes()
}
