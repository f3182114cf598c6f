//! Rendered images for clients without a DICOM viewer (PS3.18 8.3.5 and 10.4.1.1.3), and
//! thumbnails.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use dicom_dictionary_std::tags;
use node_gateway::error::ApiError;
use node_rest::RequestHead;

use super::Web;
use super::accept::{MediaRange, accepted_ranges, not_acceptable};
use super::frames::{frame_numbers, open_dicom_file, render_error_to_api};
use super::responses::{WebResult, finish, single_part_response};
use super::retrieve::{PathUids, missing};
use crate::archive::Instance;
use crate::render::limits::{JPEG_QUALITY, PICTURE_SIDE_MAX, THUMBNAIL_SIDE};
use crate::render::{RenderRequest, Window, WindowShape, render_image};

pub(super) async fn rendered(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    head: RequestHead,
) -> Response {
    let work = async {
        head.only(&["accept", "window", "viewport", "quality"])?;
        let picture = request(&head, &place)?;
        let instance = web.one_at(&head, &place).await?;
        render_instance(&web, &instance, picture).await
    };
    finish(Box::pin(work).await)
}

pub(super) async fn thumbnail(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    head: RequestHead,
) -> Response {
    let work = async {
        head.only(&["accept", "viewport"])?;
        let mut picture = request(&head, &place)?;
        picture.within.get_or_insert((THUMBNAIL_SIDE, THUMBNAIL_SIDE));
        let study = place.get("study").map(String::as_str).unwrap_or_default();
        let found = web.at(&web.viewer(&head, study), &place).await?;
        // The middle image of a series is more representative than the first or last.
        let is_image = |one: &&Instance| !one.attributes.first(tags::ROWS).is_empty();
        let series = found.iter().find(is_image).or(found.first()).map(|one| &one.series);
        let images = found.iter().filter(|one| is_image(one) && Some(&one.series) == series);
        let images: Vec<&Instance> = images.collect();
        let middle = images.get(images.len() / 2).copied().or(found.first());
        render_instance(&web, middle.ok_or_else(missing)?, picture).await
    };
    finish(Box::pin(work).await)
}

/// Parses the rendering options of a request.
fn request(head: &RequestHead, place: &PathUids) -> WebResult<RenderRequest> {
    let one = |name: &str| head.pairs.iter().find(|(known, _)| known == name).map(|(_, text)| text);
    let kind = |wanted: &MediaRange| match () {
        () if wanted.in_parts == Some(true) => None,
        () if wanted.accepts_type("image/jpeg") => Some(true),
        () if wanted.accepts_type("image/png") => Some(false),
        () => None,
    };
    let is_jpeg = accepted_ranges(head).iter().find_map(kind);
    let is_jpeg = is_jpeg.ok_or_else(|| {
        not_acceptable("rendered images are only available as image/jpeg or image/png")
    })?;
    let quality = match one("quality") {
        None => JPEG_QUALITY,
        Some(text) => text
            .parse()
            .ok()
            .filter(|quality| (1..=100).contains(quality))
            .ok_or_else(|| ApiError::bad_request("quality must be an integer from 1 to 100"))?,
    };
    let frame = if place.contains_key("frames") {
        let [frame] = frame_numbers(place)?[..] else {
            return Err(ApiError::bad_request("only one frame can be rendered at a time"));
        };
        frame
    } else {
        0
    };
    Ok(RenderRequest {
        frame,
        window: one("window").map(|text| window(text)).transpose()?,
        within: one("viewport").map(|text| viewport(text)).transpose()?,
        quality: is_jpeg.then_some(quality),
    })
}

/// Parses `center,width` or `center,width,function`.
fn window(text: &str) -> WebResult<Window> {
    let parts: Vec<&str> = text.split(',').map(str::trim).collect();
    let number = |at: usize| parts.get(at)?.parse::<f64>().ok().filter(|one| one.is_finite());
    let shape = WindowShape::named(parts.get(2).copied().unwrap_or_default());
    let window = match (number(0), number(1), shape) {
        (Some(center), Some(width), Some(shape)) if width > 0.0 && parts.len() <= 3 => {
            Some(Window { center, width, shape })
        }
        _ => None,
    };
    let reason = "window must be center,width with an optional linear, linear-exact or sigmoid";
    window.ok_or_else(|| ApiError::bad_request(reason))
}

/// Parses `width,height`. Cropping is not supported.
fn viewport(text: &str) -> WebResult<(u32, u32)> {
    let side = |text: &str| {
        text.trim().parse::<u32>().ok().filter(|side| (1..=PICTURE_SIDE_MAX).contains(side))
    };
    let sides =
        text.split_once(',').and_then(|(width, height)| Some((side(width)?, side(height)?)));
    let reason = format!("viewport must be width,height, each from 1 to {PICTURE_SIDE_MAX}");
    sides.ok_or_else(|| ApiError::bad_request(reason))
}

/// Renders an instance that the caller is authorised to read. Decoding can be slow.
pub(super) async fn render_instance(
    web: &Web,
    instance: &Instance,
    head: RenderRequest,
) -> WebResult {
    let file = web.file(instance).await?;
    let work = move || render_image(&open_dicom_file(&file)?, &head).map_err(render_error_to_api);
    let picture = web.turns.take(work).await?;
    Ok(single_part_response(picture.media_type, picture.bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn viewports_and_windows_are_parsed_or_rejected() {
        let shape = WindowShape::Sigmoid;
        assert_eq!(window("40,400,sigmoid").unwrap(), Window { center: 40.0, width: 400.0, shape });
        assert_eq!(viewport("640,480").unwrap(), (640, 480));
        for text in ["", "40", "40,0", "40,-1", "40,400,round", "a,b", "NaN,1", "1,2,linear,3"] {
            assert_eq!(window(text).unwrap_err().status, 400, "{text}");
        }
        for text in ["", "1", "0,1", "1,0", "99999,1", "1,2,3,4,5,6"] {
            assert_eq!(viewport(text).unwrap_err().status, 400, "{text}");
        }
    }
}
