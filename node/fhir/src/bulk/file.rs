//! Streams an export file, which is rendered during the download. Batches of resources are read
//! sequentially and rendered off the request threads.

use std::io::Write;
use std::ops::Range;
use std::sync::Arc;

use actors_runtime::SubmitError;
use axum::body::Body;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::stream::{BoxStream, StreamExt, unfold};
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use super::job::{self, DELETED, ExportFile, PartOwner};
use super::limits::{RENDER_BATCH_RESOURCES, RENDERED_AT_ONCE};
use super::owner::{Exported, Exporter, OwnerReader};
use crate::jobs::Jobs;

/// Resources with their owning entities.
type Batch = Vec<(EntityId, Exported)>;

/// Reads the resources of a file.
struct FileReader {
    exporter: Arc<Exporter>,
    id: String,
    resource_type: String,
    parts: Range<u32>,
    owners: std::vec::IntoIter<PartOwner>,
    reading: Option<OwnerReader>,
}

impl FileReader {
    async fn next_owner(&mut self) -> Result<bool, SubmitError> {
        let gateway = &self.exporter.gateway;
        loop {
            let snapshot = gateway.runtime.snapshot().await?;
            if let Some(owner) = self.owners.next() {
                let has = owner.counts.iter().any(|(of, _)| *of == self.resource_type);
                let Some(owner) = owner.owner(&gateway.tenant).filter(|_| has) else { continue };
                let of = Some(self.resource_type.as_str()).filter(|of| *of != DELETED);
                self.reading = self.exporter.open(&*snapshot, &owner, of).await?;
                if self.reading.is_some() {
                    return Ok(true);
                }
                continue;
            }
            let Some(part) = self.parts.next() else { return Ok(false) };
            let jobs = Jobs::new(&gateway.runtime, &gateway.tenant);
            let owners = job::part(&jobs, &*snapshot, &self.id, part).await?;
            self.owners = owners.into_iter();
        }
    }

    /// Returns the next batch of resources, or `None` at the end.
    async fn next_batch(&mut self) -> Result<Option<Batch>, SubmitError> {
        let mut batch = Batch::new();
        while batch.len() < RENDER_BATCH_RESOURCES {
            if self.reading.is_none() && !self.next_owner().await? {
                return Ok((!batch.is_empty()).then_some(batch));
            }
            let Some(reader) = &mut self.reading else { continue };
            let snapshot = self.exporter.gateway.runtime.snapshot().await?;
            match reader.next_page(&self.exporter, &*snapshot).await? {
                Some(page) => {
                    let is_it = |one: &Exported| one.resource_type() == self.resource_type;
                    let owner = reader.owner.clone();
                    let found = page.into_iter().filter(is_it).map(|one| (owner.clone(), one));
                    batch.extend(found);
                }
                None => self.reading = None,
            }
            tokio::task::yield_now().await;
        }
        Ok(Some(batch))
    }
}

/// Renders the resources as NDJSON lines.
fn render(exporter: &Exporter, batch: &Batch) -> Result<Bytes, SubmitError> {
    let mut lines = Vec::new();
    let damaged = |_| SubmitError::Damaged { place: "resource body".to_owned() };
    let mut line = |value: &Value| {
        serde_json::to_writer(&mut lines, value).map_err(damaged)?;
        lines.push(b'\n');
        Ok::<_, SubmitError>(())
    };
    for (owner, exported) in batch {
        match exported {
            Exported::Stored(one) if one.meta.deleted => line(&deletion(&one.meta.key))?,
            Exported::Stored(_) | Exported::Person(_) => {
                if let Some(resource) = exporter.to_export_resource(exported, owner)? {
                    line(&resource)?;
                }
            }
        }
    }
    Ok(Bytes::from(lines))
}

/// Represents a deletion as Bulk Data specifies: a transaction Bundle that deletes the resource.
fn deletion(key: &schema_types::clinical::ResourceKey) -> Value {
    let url = format!("{}/{}", key.resource_type, key.id);
    json!({
        "resourceType": "Bundle",
        "type": "transaction",
        "entry": [{ "request": { "method": "DELETE", "url": url } }],
    })
}

type Lines = BoxStream<'static, Result<Bytes, SubmitError>>;

/// Returns the body of a file, compressed if `is_packed` is set.
pub(super) fn content(exporter: Exporter, id: &str, file: &ExportFile, is_packed: bool) -> Body {
    let offload = exporter.gateway.offload;
    let exporter = Arc::new(exporter);
    let reader = FileReader {
        exporter: Arc::clone(&exporter),
        id: id.to_owned(),
        resource_type: file.resource_type.clone(),
        parts: file.first_part..file.last_part.saturating_add(1),
        owners: Vec::new().into_iter(),
        reading: None,
    };
    let batches = unfold(Some(reader), |reader| async {
        let mut reader = reader?;
        match reader.next_batch().await {
            Ok(batch) => Some((Ok(batch?), Some(reader))),
            // Abort the connection, so that the client does not mistake a partial file for a
            // complete one.
            Err(error) => Some((Err(error), None)),
        }
    });
    let rendered = batches.map(move |batch: Result<Batch, SubmitError>| {
        let exporter = Arc::clone(&exporter);
        async move {
            let batch = batch?;
            let work = offload.run(move || render(&exporter, &batch)).await;
            work.unwrap_or(Err(SubmitError::EntityFailed))
        }
    });
    let lines: Lines = rendered.buffered(RENDERED_AT_ONCE).boxed();
    if is_packed { Body::from_stream(gzip_lines(lines, offload)) } else { Body::from_stream(lines) }
}

/// Compresses the stream as a single gzip member.
fn gzip_lines(lines: Lines, offload: schema_env::Offload) -> Lines {
    let encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let pack = move |state: Option<(Lines, GzEncoder<Vec<u8>>)>| async move {
        let (mut lines, mut encoder) = state?;
        let failed = |_: std::io::Error| SubmitError::EntityFailed;
        let next = match lines.next().await {
            Some(Ok(next)) => next,
            Some(Err(error)) => return Some((Err(error), None)),
            None => return Some((encoder.finish().map(Bytes::from).map_err(failed), None)),
        };
        let work = offload.run(move || {
            encoder.write_all(&next).map_err(failed)?;
            Ok((Bytes::from(std::mem::take(encoder.get_mut())), encoder))
        });
        match work.await.unwrap_or(Err(SubmitError::EntityFailed)) {
            Ok((bytes, encoder)) => Some((Ok(bytes), Some((lines, encoder)))),
            Err(error) => Some((Err(error), None)),
        }
    };
    unfold(Some((lines, encoder)), pack).boxed()
}
