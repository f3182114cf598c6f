//! Retrieves frames (PS3.18 10.4.1.1.6) and bulk data, either as stored or decoded.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use futures::stream::{self, StreamExt};
use node_gateway::error::ApiError;
use node_rest::RequestHead;
use schema_dicom::json::at_path;
use schema_dicom::{DicomFile, little_endian, syntaxes};

use super::Web;
use super::accept::{MediaRange, accepted_ranges, not_acceptable};
use super::decode_pool::DecodePool;
use super::files::SharedFile;
use super::limits::FRAMES_REQUESTED_MAX;
use super::responses::{ResponsePart, WebResult, finish, multipart_response, single_part_response};
use super::retrieve::{PathUids, missing};
use crate::render::{Photometric, PixelLayout, RenderError, StoredFrames, decode, is_packed};

const OCTETS: &str = "application/octet-stream";

/// Returns the media type of encapsulated pixel data (PS3.18 table 8.7.3-5).
fn media_type(syntax: &str) -> &'static str {
    let Some(rest) = syntax.strip_prefix("1.2.840.10008.1.2.") else { return OCTETS };
    match rest {
        "4.50" | "4.51" | "4.57" | "4.70" => "image/jpeg",
        "4.80" | "4.81" => "image/jls",
        "4.90" | "4.91" => "image/jp2",
        "4.92" | "4.93" => "image/jpx",
        "4.201" | "4.202" | "4.203" => "image/jphc",
        "4.110" | "4.111" | "4.112" => "image/jxl",
        "5" => "image/dicom-rle",
        "4.100" | "4.100.1" | "4.101" | "4.101.1" => "video/mpeg",
        "4.102" | "4.102.1" | "4.103" | "4.103.1" | "4.104" | "4.104.1" | "4.105" | "4.105.1"
        | "4.106" | "4.106.1" | "4.107" | "4.108" => "video/mp4",
        _ => OCTETS,
    }
}

/// The format in which frames are returned.
struct FrameFormat {
    media_type: String,
    is_decoded: bool,
    in_parts: bool,
}

/// Selects the first frame format that the client accepts and that is available.
fn negotiate_frame_format(stored: &str, wanted: &[MediaRange]) -> WebResult<FrameFormat> {
    let (own, is_packed) = (media_type(stored), is_packed(stored));
    let plain = syntaxes::EXPLICIT_LITTLE;
    let form = |one: &MediaRange| {
        let is_stored = match one.syntax.as_deref() {
            Some(syntax) => syntax == "*" || syntax == stored,
            // An octet stream without a transfer syntax means uncompressed samples.
            None => one.kind != OCTETS || !is_packed,
        };
        let in_parts = one.in_parts != Some(false);
        if is_packed && is_stored && (one.accepts_type(own) || one.accepts_type(OCTETS)) {
            let kind = if one.accepts_type(own) { own } else { OCTETS };
            let media_type = format!("{kind}; transfer-syntax={stored}");
            return Some(FrameFormat { media_type, is_decoded: false, in_parts });
        }
        let is_plain = one.syntax.as_deref().is_none_or(|syntax| syntax == "*" || syntax == plain);
        let is_decoded = one.accepts_type(OCTETS) && (is_plain || (!is_packed && is_stored));
        let media_type = format!("{OCTETS}; transfer-syntax={plain}");
        is_decoded.then_some(FrameFormat { media_type, is_decoded: is_packed, in_parts })
    };
    wanted.iter().find_map(form).ok_or_else(|| {
        not_acceptable(format!("frames are stored as {own} with transfer-syntax={stored}"))
    })
}

/// Converts a rendering error to an API error: 404 for a missing frame, 406 for data that cannot be
/// rendered.
pub(super) fn render_error_to_api(error: RenderError) -> ApiError {
    match error {
        RenderError::NoFrame => missing(),
        RenderError::NoPixels | RenderError::Unsupported(_) | RenderError::Damaged(_) => {
            not_acceptable(error.to_string())
        }
    }
}

/// Parses the frame numbers in a path, where the first frame is 1.
pub(super) fn frame_numbers(place: &PathUids) -> WebResult<Vec<usize>> {
    let text = place.get("frames").map(String::as_str).unwrap_or_default();
    let number = |text: &str| text.trim().parse::<usize>().ok()?.checked_sub(1);
    let numbers: Option<Vec<usize>> = text.split(',').map(number).collect();
    numbers.filter(|numbers| numbers.len() <= FRAMES_REQUESTED_MAX).ok_or_else(|| {
        let reason = format!(
            "frames must be a list of at most {FRAMES_REQUESTED_MAX} numbers, starting at 1"
        );
        ApiError::bad_request(reason)
    })
}

pub(super) fn open_dicom_file(file: &SharedFile) -> WebResult<DicomFile<'_>> {
    let unreadable =
        |refusal: schema_conversion::Refusal| ApiError::new(refusal.code, refusal.reason);
    DicomFile::open(file.expose()).map_err(unreadable)
}

pub(super) async fn frames(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    request: RequestHead,
) -> Response {
    finish(Box::pin(retrieve_frames(&web, &place, &request)).await)
}

async fn retrieve_frames(web: &Web, place: &PathUids, request: &RequestHead) -> WebResult {
    request.only(&["accept"])?;
    let numbers = frame_numbers(place)?;
    let instance = web.one_at(request, place).await?;
    let form = negotiate_frame_format(&instance.syntax, &accepted_ranges(request))?;
    let file = web.file(&instance).await?;
    let last = numbers.iter().copied().max().unwrap_or(0);
    let pixels = {
        let opened = open_dicom_file(&file)?;
        PixelLayout::of(opened.elements()).map_err(render_error_to_api)?
    };
    if last >= pixels.frames {
        return Err(missing());
    }
    if let ([frame], false) = (numbers.as_slice(), form.in_parts) {
        let bytes = frame_bytes(&web.turns, &file, *frame, form.is_decoded).await?;
        return Ok(single_part_response(&form.media_type, bytes));
    }
    if !form.in_parts {
        return Err(not_acceptable("several frames are only available as multipart/related"));
    }
    // Read the first frame before sending anything, to check that the frames are available.
    let first = frame_bytes(&web.turns, &file, numbers[0], form.is_decoded).await?;
    let kind = form.media_type.split(';').next().unwrap_or_default().to_owned();
    let turns = web.turns.clone();
    let rest = stream::iter(numbers.into_iter().skip(1)).then(move |frame| {
        let (file, turns) = (Arc::clone(&file), turns.clone());
        async move { frame_bytes(&turns, &file, frame, form.is_decoded).await }
    });
    let parts = stream::once(async { Ok(first) }).chain(rest);
    let media_type = form.media_type;
    let parts =
        parts.map(move |bytes| Ok(ResponsePart { media_type: media_type.clone(), bytes: bytes? }));
    Ok(multipart_response(&kind, web.boundary(), parts))
}

/// Returns a frame, either as stored or decoded. Decoding can be slow.
async fn frame_bytes(
    turns: &DecodePool,
    file: &SharedFile,
    frame: usize,
    is_decoded: bool,
) -> WebResult<Bytes> {
    let file = Arc::clone(file);
    let work = move || {
        let opened = open_dicom_file(&file)?;
        let elements = opened.elements();
        let form = PixelLayout::of(elements.clone()).map_err(render_error_to_api)?;
        let frames = StoredFrames::find(elements, &opened.syntax, form.frames)
            .map_err(render_error_to_api)?;
        let bytes = match frames.encapsulated_frame(frame) {
            Some(packed) if !is_decoded => packed,
            None => frames.native_frame(&form, frame),
            Some(_) => decode(&frames, &form, &opened.syntax, frame).and_then(|samples| {
                // Clients interpret the samples by the instance's photometric interpretation, so
                // the decoded samples must match it.
                let is_told = samples.photometric == form.photometric
                    || matches!(form.photometric, Photometric::YbrRct | Photometric::YbrIct);
                let other = RenderError::Unsupported("decompressing this colour space");
                if is_told { Ok(samples.to_little_endian(form.bits_allocated)) } else { Err(other) }
            }),
        };
        bytes.map(Bytes::from).map_err(render_error_to_api)
    };
    turns.take(work).await
}

pub(super) async fn bulk_data(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    request: RequestHead,
) -> Response {
    finish(Box::pin(bulk(&web, place, &request)).await)
}

async fn bulk(web: &Web, mut place: PathUids, request: &RequestHead) -> WebResult {
    request.only(&["accept"])?;
    let path = place.remove("path").unwrap_or_default();
    let instance = web.one_at(request, &place).await?;
    let file = web.file(&instance).await?;
    let packed_frames = {
        let opened = open_dicom_file(&file)?;
        let is_pixels = path == schema_dicom::json::tag_text(tags::PIXEL_DATA);
        let form = PixelLayout::of(opened.elements()).ok().filter(|_| is_pixels);
        form.filter(|_| is_packed(&opened.syntax)).map(|form| form.frames)
    };
    if let Some(frames) = packed_frames {
        // Encapsulated pixel data is returned as its frames.
        let numbers: Vec<String> =
            (1..=frames.min(FRAMES_REQUESTED_MAX)).map(|one| one.to_string()).collect();
        place.insert("frames".to_owned(), numbers.join(","));
        return retrieve_frames(web, &place, request).await;
    }
    let wanted = accepted_ranges(request);
    let wanted = wanted.iter().find(|one| one.accepts_type(OCTETS));
    let wanted = wanted
        .ok_or_else(|| not_acceptable("bulk data is only available as application/octet-stream"))?;
    let bytes = {
        let opened = open_dicom_file(&file)?;
        let element = at_path(opened.elements(), &path).ok_or_else(missing)?;
        Bytes::from(little_endian(&element))
    };
    if wanted.in_parts != Some(true) {
        return Ok(single_part_response(OCTETS, bytes));
    }
    let media_type = format!("{OCTETS}; transfer-syntax={}", syntaxes::EXPLICIT_LITTLE);
    let part = stream::once(async { Ok(ResponsePart { media_type, bytes }) });
    Ok(multipart_response(OCTETS, web.boundary(), part))
}

#[cfg(test)]
mod tests {
    use super::super::accept::ranges;
    use super::*;

    #[test]
    fn frames_are_returned_in_a_format_the_client_accepts() {
        const JPEG: &str = "1.2.840.10008.1.2.4.50";
        const PLAIN: &str = "application/octet-stream; transfer-syntax=1.2.840.10008.1.2.1";
        let octets = "multipart/related; type=\"application/octet-stream\"";
        let cases = [
            (JPEG, "*/*", Some("image/jpeg; transfer-syntax=1.2.840.10008.1.2.4.50")),
            (JPEG, "image/jpeg", Some("image/jpeg; transfer-syntax=1.2.840.10008.1.2.4.50")),
            (JPEG, octets, Some(PLAIN)),
            (
                JPEG,
                "multipart/related; type=application/octet-stream; transfer-syntax=*",
                Some("application/octet-stream; transfer-syntax=1.2.840.10008.1.2.4.50"),
            ),
            (JPEG, "image/jls", None),
            (syntaxes::EXPLICIT_BIG, octets, Some(PLAIN)),
            (syntaxes::IMPLICIT_LITTLE, "*/*", Some(PLAIN)),
            (syntaxes::IMPLICIT_LITTLE, "image/jpeg", None),
        ];
        for (stored, accept, expected) in cases {
            let form = negotiate_frame_format(stored, &ranges(&[accept]));
            assert_eq!(
                form.ok().map(|form| form.media_type).as_deref(),
                expected,
                "{stored} {accept}"
            );
        }
    }
}
