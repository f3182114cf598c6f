//! WADO-RS (PS3.18 10.4): objects of a study, a series or a single one, and what they say.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use futures::stream::{self, StreamExt};
use node_ingest::error::ApiError;
use node_ingest::gateway::Caller;
use node_ingest::http::RequestHead;
use schema_dicom::json::{BulkPlace, to_json_text};
use schema_dicom::{DicomFile, Elements, encode_file_head, recode, syntaxes};
use schema_types::error_code::ErrorCode;

use super::Web;
use super::accept::{Wanted, check_json, not_acceptable, wanted};
use super::answer::{Answer, AnswerPart, finish, in_parts, whole};
use super::limits::{HEAD_BYTES, INLINE_BYTES_MAX, READ_AT_ONCE_MAX, VERIFIED_AHEAD_BYTES_MAX};
use crate::archive::{Instance, Selection, not_rewritable};
use crate::render::is_packed;

const DICOM: &str = "application/dicom";

/// The UIDs in a path.
pub(super) type Place = BTreeMap<String, String>;

/// The instances that a path selects.
pub(super) fn selection(place: &Place) -> Selection {
    Selection {
        study: place.get("study").cloned().unwrap_or_default(),
        series: place.get("series").cloned(),
        instance: place.get("instance").cloned(),
    }
}

impl Web {
    /// The objects at a place that somebody may read, in the order of their numbers.
    pub(super) async fn at(&self, caller: &Caller, place: &Place) -> Answer<Vec<Instance>> {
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

    /// The single object at a place.
    pub(super) async fn one_at(&self, asked: &RequestHead, place: &Place) -> Answer<Instance> {
        let study = place.get("study").map(String::as_str).unwrap_or_default();
        let found = self.at(&self.viewer(asked, study), place).await?;
        found.into_iter().next().ok_or_else(missing)
    }

    /// What separates the parts of an answer.
    pub(super) fn boundary(&self) -> String {
        format!("part-{}", self.archive.gateway().fresh_id())
    }
}

/// Nothing is there, or nothing that the caller may know of.
pub(super) fn missing() -> ApiError {
    ApiError::new(ErrorCode::FhirNotFound, "there are no such images")
}

pub(super) async fn objects(
    State(web): State<Arc<Web>>,
    Path(place): Path<Place>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(retrieved(&web, &place, &asked)).await)
}

async fn retrieved(web: &Arc<Web>, place: &Place, asked: &RequestHead) -> Answer {
    asked.only(&["accept"])?;
    let wanted: Vec<Wanted> = wanted(asked).into_iter().filter(|one| one.takes(DICOM)).collect();
    let Some(best) = wanted.first() else {
        return Err(not_acceptable("objects are given as application/dicom"));
    };
    let is_single = place.contains_key("instance") && best.in_parts != Some(true);
    if !is_single && best.in_parts == Some(false) {
        return Err(not_acceptable("several objects are given as multipart/related"));
    }
    let study = place.get("study").map(String::as_str).unwrap_or_default();
    let found = web.at(&web.viewer(asked, study), place).await?;
    let syntaxes: Vec<Option<String>> = wanted.into_iter().map(|one| one.syntax).collect();
    for instance in &found {
        form(instance, &syntaxes)?;
    }
    if let [instance] = found.as_slice()
        && is_single
    {
        return Ok(whole(DICOM, object(web, instance, &syntaxes).await?));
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
                Ok(AnswerPart { media_type: DICOM.to_owned(), bytes })
            }
        }
    });
    Ok(omitted.mark(in_parts((DICOM, web.boundary()), parts.buffered(2))))
}

/// How an object is given.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Stored,
    ExplicitLittle,
}

/// In the first encoding that a client takes. Who names none gets it as it is stored: whatever else
/// would cost time and could lose something.
fn form(instance: &Instance, syntaxes: &[Option<String>]) -> Answer<Form> {
    let one = |wanted: &Option<String>| match wanted.as_deref() {
        None | Some("*") => Some(Form::Stored),
        Some(wanted) if wanted == instance.syntax => Some(Form::Stored),
        Some(syntaxes::EXPLICIT_LITTLE) if !is_packed(&instance.syntax) => {
            Some(Form::ExplicitLittle)
        }
        Some(_) => None,
    };
    syntaxes.iter().find_map(one).ok_or_else(|| {
        let stored = &instance.syntax;
        not_acceptable(format!("an object is stored as {stored} and cannot be given otherwise"))
    })
}

async fn object(web: &Web, instance: &Instance, syntaxes: &[Option<String>]) -> Answer<Bytes> {
    let bytes = web.archive.retrieve(instance).await?;
    let form = form(instance, syntaxes)?;
    let file = DicomFile::open(bytes.expose())
        .map_err(|refusal| ApiError::new(refusal.code, refusal.reason))?;
    if form == Form::Stored && file.has_head && !file.sop_instance.is_empty() {
        return Ok(bytes.expose().clone());
    }
    // Some senders leave out the head; no client could read the file.
    let (syntax, data_set) = match form {
        Form::Stored => {
            let body = bytes.expose().get(file.data_set_at..).unwrap_or_default();
            (instance.syntax.as_str(), body.to_vec())
        }
        Form::ExplicitLittle => {
            let recoded = recode(&file, syntaxes::EXPLICIT_LITTLE);
            let damaged =
                || not_acceptable("the object is damaged: it is only given as it is stored");
            (syntaxes::EXPLICIT_LITTLE, recoded.ok_or_else(damaged)?)
        }
    };
    let mut written = encode_file_head(&instance.sop_class, &instance.instance, syntax);
    written.extend_from_slice(&data_set);
    Ok(Bytes::from(written))
}

/// A single object in an encoding; `None`: as it is stored.
pub(super) async fn object_in(web: &Web, instance: &Instance, syntax: Option<&str>) -> Answer {
    let syntaxes = [syntax.map(str::to_owned)];
    Ok(whole(DICOM, object(web, instance, &syntaxes).await?))
}

pub(super) async fn metadata(
    State(web): State<Arc<Web>>,
    Path(place): Path<Place>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(described(&web, &place, &asked)).await)
}

/// Everything but long values: JSON that is made while it is sent.
async fn described(web: &Arc<Web>, place: &Place, asked: &RequestHead) -> Answer {
    asked.only(&["accept"])?;
    check_json(asked)?;
    let study = place.get("study").map(String::as_str).unwrap_or_default();
    let found = web.at(&web.viewer(asked, study), place).await?;
    let (found, omitted) = web.intact(found, |length| 0..length.min(HEAD_BYTES)).await?;
    let base = Arc::new((web.own_url)(asked));
    let own = Arc::clone(web);
    let told = stream::iter(found).map(move |instance| {
        let (web, base) = (Arc::clone(&own), Arc::clone(&base));
        async move { description(&web, &instance, &base).await }
    });
    let mut lead = "[";
    let told = told.buffered(READ_AT_ONCE_MAX).map(move |one| {
        let lead = std::mem::replace(&mut lead, ",");
        let one = one.map_err(|error| std::io::Error::other(error.message))?;
        Ok::<_, std::io::Error>(Bytes::from(format!("{lead}{one}")))
    });
    let told = told.chain(stream::once(async { Ok(Bytes::from_static(b"]")) }));
    Ok(omitted.mark(whole("application/dicom+json", axum::body::Body::from_stream(told))))
}

async fn description(web: &Web, instance: &Instance, base: &str) -> Answer<String> {
    let Instance { study, series, instance: uid, length, .. } = instance;
    let url = format!("{base}/dicom-web/studies/{study}/series/{series}/instances/{uid}/bulkdata");
    let bulk = BulkPlace { url: &url, inline_bytes_max: INLINE_BYTES_MAX };
    let mut wanted = HEAD_BYTES.min(*length);
    if instance.syntax == syntaxes::DEFLATED {
        wanted = *length;
    }
    loop {
        let bytes = web.archive.read_range(instance, 0..wanted).await?;
        let file = DicomFile::open(bytes.expose())
            .map_err(|refusal| ApiError::new(refusal.code, refusal.reason))?;
        // Pixels stand at the end, and are not told.
        let is_enough = file.cut_in().is_none_or(|tag| tag >= tags::FLOAT_PIXEL_DATA);
        if wanted >= *length || (is_enough && file.elements().any(|one| one.is_cut)) {
            return header_json(web, instance, &file, bulk);
        }
        wanted = wanted.saturating_mul(8).min(*length);
    }
}

/// The attributes of a file with the patient's current identity: all of them, or an error.
fn header_json(
    web: &Web,
    instance: &Instance,
    file: &DicomFile<'_>,
    bulk: BulkPlace<'_>,
) -> Answer<String> {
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
