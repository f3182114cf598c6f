//! Persistent state of long-running jobs that a client starts, polls and may cancel. The store
//! records each job's progress and current worker. If a node stops, the next node that receives a
//! status request resumes the job. The rows are encrypted like all tenant data.

use std::marker::PhantomData;

use actors_runtime::{Host, Runtime, SubmitError};
use actors_store::tuple::TupleReader;
use actors_store::{CommitError, KeyRange, Mutation, RangeQuery, Transaction, keys};
use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_rest::request::RequestHead;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Maximum number of jobs of one kind that a tenant retains, including finished ones (LIM-1).
pub(crate) const RETAINED_JOBS_MAX: usize = 100;
/// Interval between a worker's heartbeats, in milliseconds.
pub(crate) const HEARTBEAT_MS: u64 = 1_000;
/// Time without a heartbeat after which another node may take over a job, in microseconds.
const HEARTBEAT_TIMEOUT_MICROS: i64 = 6 * MICROS_PER_SECOND;

/// A long-running job.
pub(crate) trait Job: Serialize + DeserializeOwned {
    /// The index name under which jobs of this kind are stored.
    const KIND: &'static str;
    /// Returns the principal that started the job.
    fn principal(&self) -> &str;
    /// Returns the id of the current worker.
    fn worker(&self) -> &str;
    /// Assigns the job to another worker.
    fn set_worker(&mut self, worker: String);
    /// Returns whether the job has expired.
    fn is_over(&self, now: Timestamp) -> bool;
}

/// The stored jobs of one kind for a tenant.
pub(crate) struct Jobs<'a, J> {
    runtime: &'a Runtime,
    tenant: &'a TenantId,
    kind: PhantomData<fn() -> J>,
}

/// Loads a job that the caller started. Other callers get the same error as for a job that does not
/// exist.
pub(crate) async fn load_own_job<J: Job>(
    gateway: &Gateway,
    head: &RequestHead,
    id: &str,
) -> Result<J, ApiError> {
    let job = Jobs::<J>::new(&gateway.runtime, &gateway.tenant).read(id).await?;
    let is_own = |job: &J| {
        job.principal() == head.caller.principal.as_str() && !job.is_over(gateway.runtime.now())
    };
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no job with this id");
    job.filter(is_own).ok_or_else(missing)
}

/// Builds a 202 response for a running job, with a header that contains its status URL or progress.
pub(crate) fn accepted(name: &'static str, text: &str) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::ACCEPTED;
    let headers = response.headers_mut();
    if let Ok(value) = HeaderValue::from_str(text) {
        headers.insert(HeaderName::from_static(name), value);
    }
    headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

/// Returns whether an error is transient, in which case the job is paused instead of failed.
pub(crate) const fn is_transient_job_error(error: &ApiError) -> bool {
    matches!(error.status, 429 | 503 | 504 | 507)
}

pub(crate) fn corrupt_job_error() -> SubmitError {
    SubmitError::Damaged { place: "the state of a long-running job".to_owned() }
}

pub(crate) fn decode<T: DeserializeOwned>(row: &[u8]) -> Result<T, SubmitError> {
    serde_json::from_slice(row).map_err(|_| corrupt_job_error())
}

pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, SubmitError> {
    serde_json::to_vec(value).map_err(|_| corrupt_job_error())
}

impl<'a, J: Job> Jobs<'a, J> {
    pub(crate) const fn new(runtime: &'a Runtime, tenant: &'a TenantId) -> Self {
        Self { runtime, tenant, kind: PhantomData }
    }

    fn key(&self, id: &str) -> Bytes {
        keys::index(J::KIND, self.tenant.as_str()).text(id).finish()
    }

    fn heartbeat_key(&self, id: &str) -> Bytes {
        keys::index("work-sign", self.tenant.as_str()).text(id).finish()
    }

    /// Returns the key of one of the numbered rows (parts) that hold a job's additional data. They
    /// are removed together with the job.
    pub(crate) fn part_key(&self, id: &str, part: u32) -> Bytes {
        let parts = keys::index("work-part", self.tenant.as_str()).text(id);
        parts.unsigned(u64::from(part)).finish()
    }

    /// Reads a job by its id.
    pub(crate) async fn read(&self, id: &str) -> Result<Option<J>, SubmitError> {
        let snapshot = self.runtime.snapshot().await?;
        let row = snapshot.get(&self.key(id)).await?;
        row.map(|row| decode(&row)).transpose()
    }

    /// Removes expired jobs and returns the remaining ones.
    pub(crate) async fn all(&self) -> Result<Vec<J>, SubmitError> {
        let snapshot = self.runtime.snapshot().await?;
        let prefix = keys::index(J::KIND, self.tenant.as_str()).finish();
        let rows = RangeQuery::forward(KeyRange::prefix(&prefix), RETAINED_JOBS_MAX * 2);
        let mut found = Vec::new();
        for (key, row) in snapshot.range(rows).await?.items {
            let id =
                TupleReader::new(&key[prefix.len()..]).text().map_err(|_| corrupt_job_error())?;
            let job: J = decode(&row)?;
            if job.is_over(self.runtime.now()) {
                self.remove(&id).await?;
            } else {
                found.push(job);
            }
        }
        Ok(found)
    }

    /// Stores a new job.
    pub(crate) async fn create(&self, id: &str, job: &J) -> Result<(), SubmitError> {
        let mut transaction = Transaction::begin(self.runtime.store()).await?;
        transaction.set(self.key(id), encode(job)?);
        transaction.set(self.heartbeat_key(id), self.heartbeat_value());
        transaction.commit().await?;
        Ok(())
    }

    /// Stores a job's progress together with `rows`. Returns `false` if the job was cancelled or
    /// taken over by another worker.
    pub(crate) async fn advance(
        &self,
        id: &str,
        job: &J,
        rows: &[Mutation],
    ) -> Result<bool, SubmitError> {
        loop {
            let mut transaction = Transaction::begin(self.runtime.store()).await?;
            let kept = transaction.get(&self.key(id)).await?;
            let kept = kept.map(|row| decode::<J>(&row)).transpose()?;
            if kept.is_none_or(|kept| kept.worker() != job.worker()) {
                return Ok(false);
            }
            transaction.set(self.key(id), encode(job)?);
            rows.iter().for_each(|row| transaction.push(row.clone()));
            match transaction.commit().await {
                Ok(_) => return Ok(true),
                Err(CommitError::Conflict | CommitError::TooOld) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Takes over a job whose worker has stopped sending heartbeats.
    pub(crate) async fn take_over(
        &self,
        id: &str,
        mut job: J,
        worker: String,
    ) -> Result<Option<J>, SubmitError> {
        let mut transaction = Transaction::begin(self.runtime.store()).await?;
        let sign = transaction.get(&self.heartbeat_key(id)).await?;
        let sign = sign.and_then(|row| <[u8; 8]>::try_from(&row[..]).ok());
        let sign = sign.map_or(i64::MIN, i64::from_be_bytes);
        if sign.saturating_add(HEARTBEAT_TIMEOUT_MICROS) >= self.runtime.now().unix_micros() {
            return Ok(None);
        }
        let kept = transaction.get(&self.key(id)).await?;
        let kept = kept.map(|row| decode::<J>(&row)).transpose()?;
        if kept.is_none_or(|kept| kept.worker() != job.worker()) {
            return Ok(None);
        }
        job.set_worker(worker);
        transaction.set(self.key(id), encode(&job)?);
        transaction.set(self.heartbeat_key(id), self.heartbeat_value());
        match transaction.commit().await {
            Ok(_) => Ok(Some(job)),
            Err(CommitError::Conflict | CommitError::TooOld) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Removes a job with its heartbeat and parts.
    pub(crate) async fn remove(&self, id: &str) -> Result<(), SubmitError> {
        let mut transaction = Transaction::begin(self.runtime.store()).await?;
        transaction.clear(self.key(id));
        transaction.clear(self.heartbeat_key(id));
        let parts = keys::index("work-part", self.tenant.as_str()).text(id).finish();
        transaction.clear_range(KeyRange::prefix(&parts));
        transaction.commit().await?;
        Ok(())
    }

    fn heartbeat_value(&self) -> Vec<u8> {
        self.runtime.now().unix_micros().to_be_bytes().to_vec()
    }

    /// Runs `work` while periodically writing a heartbeat.
    pub(crate) async fn with_heartbeats<T>(&self, id: &str, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            let pause = tokio::time::sleep(std::time::Duration::from_millis(HEARTBEAT_MS));
            tokio::select! {
                done = &mut work => return done,
                () = pause => {
                    // Ignore errors: the next heartbeat may succeed, and if none does, another node
                    // takes over.
                    drop(self.write_heartbeat(id).await);
                }
            }
        }
    }

    async fn write_heartbeat(&self, id: &str) -> Result<(), SubmitError> {
        let mut transaction = Transaction::begin(self.runtime.store()).await?;
        if transaction.snapshot_get(&self.key(id)).await?.is_some() {
            transaction.set(self.heartbeat_key(id), self.heartbeat_value());
            transaction.commit().await?;
        }
        Ok(())
    }
}
