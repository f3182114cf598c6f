//! Reconciliation: compares the data that are derived from the journal with the journal, and
//! repairs them (LOSS-1). The search index is checked here; other components supply a [`Check`].

mod expected_rows;
mod findings;
mod search_index;

use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use schema_api::reconcile::Reconciliation;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;

use self::search_index::SearchIndex;
use crate::read::read_origin;

pub use self::findings::{Findings, Kind};

const RUNNING: &str = "running";
/// The state of a [`Reconciliation`] whose checks have all ended.
pub const FINISHED: &str = "finished";

/// The comparison of one component with the journal.
pub trait Check: Send + Sync {
    /// The name of the component in reports.
    fn component(&self) -> &'static str;

    /// Runs the comparison. It must tolerate concurrent writes, and change nothing unless `repair`
    /// is set.
    fn run<'a>(
        &'a self,
        repair: bool,
        findings: &'a Findings,
    ) -> BoxFuture<'a, Result<(), ApiError>>;
}

#[derive(Default)]
struct State {
    checks: Vec<Arc<dyn Check>>,
    /// The latest run, without its components.
    run: Option<Reconciliation>,
    findings: Vec<Arc<Findings>>,
}

/// The reconciliation job of a node. It runs in the background, one run at a time, and is shared by
/// all clones.
#[derive(Clone, Default)]
pub struct Job(Arc<Mutex<State>>);

impl Job {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a component to all later runs.
    pub fn register(&self, check: Arc<dyn Check>) {
        self.state().checks.push(check);
    }

    /// Returns the progress or result of the latest run.
    #[must_use]
    pub fn report(&self) -> Reconciliation {
        let state = self.state();
        let Some(run) = state.run.clone() else {
            return Reconciliation { state: "none".to_owned(), ..Reconciliation::default() };
        };
        let components: Vec<_> = state.findings.iter().map(|one| one.report()).collect();
        let is_clean =
            components.iter().all(|one| one.error.is_none() && one.found == one.repaired);
        Reconciliation { ok: run.state == FINISHED && is_clean, components, ..run }
    }

    /// Audits the request and starts a run. If an equivalent run is in progress, returns that one.
    ///
    /// # Errors
    /// Fails with status 409 if a run with a different value of `repair` is in progress. Also fails
    /// if the audit record cannot be written.
    pub async fn start(
        &self,
        gateway: &Gateway,
        caller: &Caller,
        repair: bool,
    ) -> Result<Reconciliation, ApiError> {
        let operation = if repair { "reconcile" } else { "reconcile --dry-run" };
        audit(gateway, caller, operation).await?;
        let mut state = self.state();
        match state.run.as_ref().filter(|run| run.state == RUNNING) {
            Some(run) if run.repair == repair => {}
            Some(_) => {
                let reason = "another reconciliation is in progress on this node";
                return Err(ApiError::new(ErrorCode::ClusterRefused, reason));
            }
            None => {
                state.findings.clear();
                state.run = Some(Reconciliation {
                    id: gateway.fresh_id(),
                    state: RUNNING.to_owned(),
                    repair,
                    started_at: Some(instant(gateway.runtime.now())),
                    ..Reconciliation::default()
                });
                tokio::spawn(self.clone().run(gateway.clone(), caller.clone(), repair));
            }
        }
        drop(state);
        Ok(self.report())
    }

    async fn run(self, gateway: Gateway, caller: Caller, repair: bool) {
        let index: Arc<dyn Check> = Arc::new(SearchIndex(gateway.clone()));
        let checks: Vec<_> = std::iter::once(index).chain(self.state().checks.clone()).collect();
        for check in checks {
            let findings = Arc::new(Findings::new(check.component()));
            self.state().findings.push(Arc::clone(&findings));
            let panicked = |_| Err(ApiError::new(ErrorCode::EntityFailed, "internal error"));
            let checked = AssertUnwindSafe(check.run(repair, &findings)).catch_unwind().await;
            let checked = checked.unwrap_or_else(panicked);
            let report = findings.report();
            let (name, found, repaired) = (report.name, report.found, report.repaired);
            let operation = format!("reconcile {name} [found {found}, repaired {repaired}]");
            let audited = audit(&gateway, &caller, &operation).await;
            if let Err(error) = checked.and(audited) {
                findings.fail(&error);
            }
        }
        if let Some(run) = &mut self.state().run {
            FINISHED.clone_into(&mut run.state);
        }
    }
}

async fn audit(gateway: &Gateway, caller: &Caller, operation: &str) -> Result<(), ApiError> {
    let origin = Origin { source: SourceId::new("api"), ..read_origin(gateway) };
    let draft = gateway.draft(
        caller,
        &origin,
        gateway.facility("cluster"),
        AuditAction::Execute,
        operation,
        AuditOutcome::Done,
    );
    Ok(gateway.runtime.record(draft, Vec::new()).await?)
}
