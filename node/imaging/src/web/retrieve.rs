//! WADO-RS (PS3.18 10.4): retrieves a study, a series or a single instance, or their metadata.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use futures::stream::{self, StreamExt};
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_rest::RequestHead;
use schema_dicom::json::{BulkDataLocation, to_json_text};
use schema_dicom::{DicomFile, Elements, encode_file_head, recode, syntaxes};
use schema_types::error_code::ErrorCode;

use super::Web;
use super::accept::{MediaRange, accepted_ranges, check_json, not_acceptable};
use super::limits::{HEAD_BYTES, INLINE_BYTES_MAX, READ_AT_ONCE_MAX, VERIFIED_AHEAD_BYTES_MAX};
use super::responses::{ResponsePart, WebResult, finish, multipart_response, single_part_response};
use crate::archive::{Instance, Selection, not_rewritable};
use crate::render::is_packed;

const DICOM: &str = "application/dicom";

/// The UIDs in a path.
pub(super) type PathUids = BTreeMap<String, String>;

/// Returns the selection of instances that a path specifies.
pub(super) fn selection(place: &PathUids) -> Selection {
    Selection {
        study: place.get("study").cloned().unwrap_or_default(),
        series: place.get("series").cloned(),
        instance: place.get("instance").cloned(),
    }
}

impl Web {
    /// Returns the instances at a path that the caller may read, ordered by series and instance
    /// number.
    pub(super) async fn at(&self, caller: &Caller, place: &PathUids) -> WebResult<Vec<Instance>> {
        let mut found = self.archive.instances(caller, &[selection(place)]).await?;
        if found.is_empty() {
            return Err(missing());
        }
        let number = |one: &Instance| {
            let number = one.attributes.first(tags::INSTANCE_NUMBER).trim().parse::<i64>();
            (one.series.clone(), number.unwrap_or(i64::MAX))
        };
        found.sort_by_cached_key(number);
        Ok(found)
    }

    /// Returns the single instance at a path.
    pub(super) async fn one_at(
        &self,
        request: &RequestHead,
        place: &PathUids,
    ) -> WebResult<Instance> {
        let study = place.get("study").map(String::as_str).unwrap_or_default();
        let found = self.at(&self.viewer(request, study), place).await?;
        found.into_iter().next().ok_or_else(missing)
    }

    /// Generates a boundary for a multipart response.
    pub(super) fn boundary(&self) -> String {
        format!("part-{}", self.archive.gateway().fresh_id())
    }
}

/// Returns the error for images that do not exist or that are hidden from the caller.
pub(super) fn missing() -> ApiError {
    ApiError::new(ErrorCode::FhirNotFound, "there are no such images")
}

pub(super) async fn objects(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    request: RequestHead,
) -> Response {
    finish(Box::pin(retrieve_instances(&web, &place, &request)).await)
}

async fn retrieve_instances(web: &Arc<Web>, place: &PathUids, request: &RequestHead) -> WebResult {
    request.only(&["accept"])?;
    let wanted: Vec<MediaRange> =
        accepted_ranges(request).into_iter().filter(|one| one.accepts_type(DICOM)).collect();
    let Some(best) = wanted.first() else {
        return Err(not_acceptable("instances are only available as application/dicom"));
    };
    let is_single = place.contains_key("instance") && best.in_parts != Some(true);
    if !is_single && best.in_parts == Some(false) {
        return Err(not_acceptable("several instances are only available as multipart/related"));
    }
    let study = place.get("study").map(String::as_str).unwrap_or_default();
    let found = web.at(&web.viewer(request, study), place).await?;
    let syntaxes: Vec<Option<String>> = wanted.into_iter().map(|one| one.syntax).collect();
    for instance in &found {
        negotiate_encoding(instance, &syntaxes)?;
    }
    if let [instance] = found.as_slice()
        && is_single
    {
        return Ok(single_part_response(DICOM, object(web, instance, &syntaxes).await?));
    }
    let is_small = found.iter().map(|one| one.length).sum::<u64>() <= VERIFIED_AHEAD_BYTES_MAX;
    let checked: fn(u64) -> Range<u64> =
        if is_small { |length| 0..length } else { |length| length.saturating_sub(1)..length };
    let (found, omitted) = web.intact(found, checked).await?;
    let parts = stream::iter(found).map({
        let (web, syntaxes) = (Arc::clone(web), Arc::new(syntaxes));
        move |instance| {
            let (web, syntaxes) = (Arc::clone(&web), Arc::clone(&syntaxes));
            async move {
                let bytes = object(&web, &instance, &syntaxes).await?;
                Ok(ResponsePart { media_type: DICOM.to_owned(), bytes })
            }
        }
    });
    Ok(omitted.mark(multipart_response(DICOM, web.boundary(), parts.buffered(2))))
}

/// The encoding in which an instance is returned.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OutputEncoding {
    Stored,
    ExplicitLittle,
}

/// Selects the first available transfer syntax that the client accepts. If none is requested, the
/// instance is returned as stored, because transcoding takes time and may lose data.
fn negotiate_encoding(
    instance: &Instance,
    syntaxes: &[Option<String>],
) -> WebResult<OutputEncoding> {
    let one = |wanted: &Option<String>| match wanted.as_deref() {
        None | Some("*") => Some(OutputEncoding::Stored),
        Some(wanted) if wanted == instance.syntax => Some(OutputEncoding::Stored),
        Some(syntaxes::EXPLICIT_LITTLE) if !is_packed(&instance.syntax) => {
            Some(OutputEncoding::ExplicitLittle)
        }
        Some(_) => None,
    };
    syntaxes.iter().find_map(one).ok_or_else(|| {
        let stored = &instance.syntax;
        not_acceptable(format!(
            "an instance is stored as {stored} and cannot be transcoded as requested"
        ))
    })
}

async fn object(web: &Web, instance: &Instance, syntaxes: &[Option<String>]) -> WebResult<Bytes> {
    let bytes = web.archive.retrieve(instance).await?;
    let form = negotiate_encoding(instance, syntaxes)?;
    let file = DicomFile::open(bytes.expose())
        .map_err(|refusal| ApiError::new(refusal.code, refusal.reason))?;
    if form == OutputEncoding::Stored && file.has_head && !file.sop_instance.is_empty() {
        return Ok(bytes.expose().clone());
    }
    // Some senders omit the file meta information, without which clients cannot read the file.
    let (syntax, data_set) = match form {
        OutputEncoding::Stored => {
            let body = bytes.expose().get(file.data_set_at..).unwrap_or_default();
            (instance.syntax.as_str(), body.to_vec())
        }
        OutputEncoding::ExplicitLittle => {
            let recoded = recode(&file, syntaxes::EXPLICIT_LITTLE);
            let damaged =
                || not_acceptable("the instance is corrupt and can only be returned as stored");
            (syntaxes::EXPLICIT_LITTLE, recoded.ok_or_else(damaged)?)
        }
    };
    let mut written = encode_file_head(&instance.sop_class, &instance.instance, syntax);
    written.extend_from_slice(&data_set);
    Ok(Bytes::from(written))
}

/// Returns a single instance in a transfer syntax, or as stored if `syntax` is `None`.
pub(super) async fn object_in(web: &Web, instance: &Instance, syntax: Option<&str>) -> WebResult {
    let syntaxes = [syntax.map(str::to_owned)];
    Ok(single_part_response(DICOM, object(web, instance, &syntaxes).await?))
}

pub(super) async fn metadata(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    request: RequestHead,
) -> Response {
    finish(Box::pin(retrieve_metadata(&web, &place, &request)).await)
}

/// Streams the metadata as JSON: all attributes except bulk data.
async fn retrieve_metadata(web: &Arc<Web>, place: &PathUids, request: &RequestHead) -> WebResult {
    request.only(&["accept"])?;
    check_json(request)?;
    let study = place.get("study").map(String::as_str).unwrap_or_default();
    let found = web.at(&web.viewer(request, study), place).await?;
    let (found, omitted) = web.intact(found, |length| 0..length.min(HEAD_BYTES)).await?;
    let base = Arc::new((web.own_url)(request));
    let own = Arc::clone(web);
    let chunks = stream::iter(found).map(move |instance| {
        let (web, base) = (Arc::clone(&own), Arc::clone(&base));
        async move { description(&web, &instance, &base).await }
    });
    let mut lead = "[";
    let chunks = chunks.buffered(READ_AT_ONCE_MAX).map(move |one| {
        let lead = std::mem::replace(&mut lead, ",");
        let one = one.map_err(|error| std::io::Error::other(error.message))?;
        Ok::<_, std::io::Error>(Bytes::from(format!("{lead}{one}")))
    });
    let chunks = chunks.chain(stream::once(async { Ok(Bytes::from_static(b"]")) }));
    Ok(omitted.mark(single_part_response(
        "application/dicom+json",
        axum::body::Body::from_stream(chunks),
    )))
}

async fn description(web: &Web, instance: &Instance, base: &str) -> WebResult<String> {
    let Instance { study, series, instance: uid, length, .. } = instance;
    let url = format!("{base}/dicom-web/studies/{study}/series/{series}/instances/{uid}/bulkdata");
    let bulk = BulkDataLocation { url: &url, inline_bytes_max: INLINE_BYTES_MAX };
    let mut wanted = HEAD_BYTES.min(*length);
    if instance.syntax == syntaxes::DEFLATED {
        wanted = *length;
    }
    loop {
        let bytes = web.archive.read_range(instance, 0..wanted).await?;
        let file = DicomFile::open(bytes.expose())
            .map_err(|refusal| ApiError::new(refusal.code, refusal.reason))?;
        // The pixel data is at the end of the file and is not part of the metadata.
        let is_enough = file.truncated_in().is_none_or(|tag| tag >= tags::FLOAT_PIXEL_DATA);
        if wanted >= *length || (is_enough && file.elements().any(|one| one.is_cut)) {
            return header_json(web, instance, &file, bulk);
        }
        wanted = wanted.saturating_mul(8).min(*length);
    }
}

/// Returns all attributes of a file as JSON, with the patient's current identity. Fails instead of
/// returning only some of them.
fn header_json(
    web: &Web,
    instance: &Instance,
    file: &DicomFile<'_>,
    bulk: BulkDataLocation<'_>,
) -> WebResult<String> {
    let incomplete = || not_acceptable("the header is too large or too deep: retrieve the file");
    if !file.is_complete() && file.elements().all(|one| one.tag < tags::FLOAT_PIXEL_DATA) {
        return Err(incomplete());
    }
    let Some(coercion) = instance.coercion(file) else {
        return to_json_text(file.elements(), bulk).ok_or_else(incomplete);
    };
    let coerced =
        coercion.rewrite(file, &web.archive.coercion_time()).ok_or_else(not_rewritable)?;
    to_json_text(Elements::new(&coerced, file.encoding), bulk).ok_or_else(incomplete)
}
