//! A resumable import from the import folder. The job stores its progress and resumes after the
//! last stored batch. A batch that was being stored when the node stopped is not applied twice
//! (ONCE-1).

use std::sync::Arc;

use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_rest::app::App;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde::{Deserialize, Serialize};

use super::folder::read;
use super::lines::Lines;
use super::store::{ImportCounts, Importer};
use crate::jobs::{Job, Jobs, is_transient_job_error};

/// Retention period for the result of an import, in microseconds: one week.
const RETENTION_MICROS: i64 = 7 * 24 * 3_600 * MICROS_PER_SECOND;

/// The status of an import.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq)]
pub(super) enum ImportState {
    /// The import is in progress.
    Working,
    /// All input has been processed.
    Done,
    /// The import failed permanently.
    Failed(String),
}

/// The stored state of an import.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ImportJob {
    principal: String,
    purpose: String,
    base_url: String,
    key: String,
    pub(super) request: String,
    pub(super) inputs: Vec<String>,
    at: i64,
    pub(super) state: ImportState,
    /// The index of the current input. `stored` is the number of its lines and bytes that have been
    /// stored.
    input: usize,
    stored: (u64, u64),
    pub(super) counted: ImportCounts,
    worker: String,
}

impl Job for ImportJob {
    const KIND: &'static str = "import";

    fn principal(&self) -> &str {
        &self.principal
    }

    fn worker(&self) -> &str {
        &self.worker
    }

    fn set_worker(&mut self, worker: String) {
        self.worker = worker;
    }

    fn is_over(&self, now: Timestamp) -> bool {
        self.at.saturating_add(RETENTION_MICROS) < now.unix_micros()
    }
}

impl ImportJob {
    pub(super) fn new(
        importer: &Importer,
        request: String,
        inputs: Vec<String>,
        worker: String,
    ) -> Self {
        let Importer { app, caller, base_url, key } = importer;
        Self {
            principal: caller.principal.as_str().to_owned(),
            purpose: caller.purpose.clone(),
            base_url: base_url.clone(),
            key: key.clone().unwrap_or_else(|| format!("import {worker}")),
            request,
            inputs,
            at: app.gateway.runtime.now().unix_micros(),
            state: ImportState::Working,
            input: 0,
            stored: (0, 0),
            counted: ImportCounts::default(),
            worker,
        }
    }

    pub(super) const fn at(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.at)
    }

    pub(super) fn progress(&self) -> String {
        let (input, all) = (self.input + 1, self.inputs.len());
        format!("file {input} of {all}, line {}, {} rejected", self.stored.0, self.counted.refused)
    }

    /// Returns the importer that continues this job on behalf of `caller`.
    pub(super) fn importer(&self, app: &Arc<App>, caller: &Caller) -> Importer {
        Importer {
            app: Arc::clone(app),
            caller: Caller { purpose: self.purpose.clone(), view: None, ..caller.clone() },
            base_url: self.base_url.clone(),
            key: Some(self.key.clone()),
        }
    }
}

/// Runs the import until it finishes or another worker takes it over.
pub(super) async fn run(importer: Importer, id: String, job: ImportJob) {
    let gateway = importer.app.gateway.clone();
    let importer = job.importer(&importer.app, &importer.caller);
    let jobs = Jobs::<ImportJob>::new(&gateway.runtime, &gateway.tenant);
    let worker = job.worker.clone();
    let Err(error) = jobs.with_heartbeats(&id, read_all(&importer, &id, job)).await else { return };
    if is_transient_job_error(&error) {
        tracing::info!(code = %error.code, "import paused until its status is next requested");
        return;
    }
    tracing::warn!(code = %error.code, "an import failed");
    let Ok(Some(mut kept)) = jobs.read(&id).await else { return };
    if kept.worker == worker {
        kept.state = ImportState::Failed(format!("{}: {}", error.code, error.message));
        drop(jobs.advance(&id, &kept, &[]).await);
    }
}

async fn read_all(importer: &Importer, id: &str, mut job: ImportJob) -> Result<(), ApiError> {
    let app = &importer.app;
    let jobs = Jobs::new(&app.gateway.runtime, &app.gateway.tenant);
    let line_bytes_max = app.fhir_limits().resource_bytes_max;
    while let Some(name) = job.inputs.get(job.input).cloned() {
        let missing = || ApiError::bad_request("this node has no import folder");
        let file = app.status.import_folder.as_ref().ok_or_else(missing)?.open(&name)?;
        let mut lines = Lines::new(job.stored, line_bytes_max);
        let mut offset = job.stored.1;
        loop {
            let from = Arc::clone(&file);
            let piece = app.gateway.offload.run(move || read(&*from, offset)).await;
            let piece = piece.map_err(|_| actors_runtime::SubmitError::EntityFailed)??;
            offset += u64::try_from(piece.len()).unwrap_or(0);
            lines.push(&piece)?;
            let is_last = piece.is_empty();
            if is_last {
                lines.finish();
            }
            while lines.is_full() || is_last {
                let batch = lines.batch();
                let Some(last) = batch.last().map(|line| (line.number, line.end)) else { break };
                importer.store(job.input, batch, &mut job.counted).await?;
                job.stored = last;
                if !jobs.advance(id, &job, &[]).await? {
                    return Ok(());
                }
            }
            if is_last {
                break;
            }
        }
        job.input += 1;
        job.stored = (0, 0);
    }
    job.state = ImportState::Done;
    jobs.advance(id, &job, &[]).await?;
    Ok(())
}
