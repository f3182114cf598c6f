//! Partial responses, for retrievals in which some files are lost. The status is sent before the
//! files, so the files are checked first. A response that omits any of them has status 206 and a
//! Warning header (LOSS-1).

use std::ops::Range;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use futures::stream::{self, StreamExt as _};
use node_gateway::error::ApiError;
use schema_types::error_code::ErrorCode;

use super::Web;
use super::limits::READ_AT_ONCE_MAX;
use super::responses::WebResult;
use crate::archive::Instance;

/// The number of instances that a response omits.
pub(super) struct Omitted(usize);

impl Omitted {
    /// Marks a response as partial if any instances were omitted.
    pub(super) fn mark(&self, mut response: Response) -> Response {
        if self.0 == 0 {
            return response;
        }
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        let (code, count) = (ErrorCode::DicomFileLost, self.0);
        let text = format!("299 dicom-web \"{code}: missing or corrupt files omitted: {count}\"");
        if let Ok(warning) = HeaderValue::from_str(&text) {
            response.headers_mut().insert(header::WARNING, warning);
        }
        response
    }
}

impl Web {
    /// Returns the instances whose file is intact in the byte range that `range` computes from the
    /// file length. Fails if no file is intact.
    pub(super) async fn intact(
        &self,
        instances: Vec<Instance>,
        range: fn(u64) -> Range<u64>,
    ) -> WebResult<(Vec<Instance>, Omitted)> {
        let (mut intact, count) = (Vec::new(), instances.len());
        let checks = stream::iter(instances).map(|instance| {
            let archive = self.archive.clone();
            async move {
                let is_intact = archive.is_intact(&instance, range(instance.length)).await?;
                Ok::<_, ApiError>(is_intact.then_some(instance))
            }
        });
        let mut checks = checks.buffered(READ_AT_ONCE_MAX);
        while let Some(checked) = checks.next().await {
            intact.extend(checked?);
        }
        if intact.is_empty() {
            let reason = "the files of these instances are missing or corrupt";
            return Err(ApiError::new(ErrorCode::DicomFileLost, reason));
        }
        let omitted = Omitted(count - intact.len());
        Ok((intact, omitted))
    }
}
