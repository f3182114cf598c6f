//! WADO-URI (PS3.18 chapter 9): retrieves one instance by query parameters, for older clients.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_rest::RequestHead;

use super::Web;
use super::accept::{accepted_ranges, not_acceptable, ranges};
use super::pictures::render_instance;
use super::responses::{WebResult, finish};
use super::retrieve::{PathUids, missing, object_in};
use crate::render::limits::{JPEG_QUALITY, PICTURE_SIDE_MAX};
use crate::render::{RenderRequest, Window, WindowShape};

const WADO_PARAMETERS: [&str; 13] = [
    "requestType",
    "studyUID",
    "seriesUID",
    "objectUID",
    "contentType",
    "transferSyntax",
    "frameNumber",
    "rows",
    "columns",
    "windowCenter",
    "windowWidth",
    "imageQuality",
    "charset",
];

pub(super) async fn by_uri(State(web): State<Arc<Web>>, request: RequestHead) -> Response {
    finish(Box::pin(retrieve_by_uri(&web, &request)).await)
}

async fn retrieve_by_uri(web: &Web, request: &RequestHead) -> WebResult {
    request.only(&WADO_PARAMETERS)?;
    let one = |name: &str| {
        let found = request.pairs.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str()).filter(|value| !value.is_empty())
    };
    if one("requestType") != Some("WADO") {
        return Err(ApiError::bad_request("requestType must be WADO"));
    }
    let mut place = PathUids::new();
    for (name, parameter) in
        [("study", "studyUID"), ("series", "seriesUID"), ("instance", "objectUID")]
    {
        let uid = one(parameter);
        let uid = uid.ok_or_else(|| ApiError::bad_request(format!("{parameter} is missing")))?;
        place.insert(name.to_owned(), uid.to_owned());
    }
    let instance = web.one_at(request, &place).await?;
    let stated = one("contentType").unwrap_or_default();
    // Without a `contentType`, an image instance is returned as a rendered image (PS3.18
    // 9.1.2.2.1).
    let is_image = !instance.attributes.first(dicom_dictionary_std::tags::ROWS).is_empty();
    let known = ["application/dicom", "image/jpeg", "image/png"];
    let kind = match stated {
        "" if is_image => "image/jpeg",
        "" => "application/dicom",
        stated => {
            let listed = ranges(&[stated]);
            let taken =
                listed.iter().find_map(|one| known.into_iter().find(|kind| one.accepts_type(kind)));
            taken.ok_or_else(|| {
                not_acceptable(format!("contentType must be one of {}", known.join(", ")))
            })?
        }
    };
    if !accepted_ranges(request).iter().any(|one| one.accepts_type(kind)) {
        return Err(not_acceptable(format!("the response is {kind}, which Accept does not allow")));
    }
    if kind == "application/dicom" {
        return object_in(web, &instance, one("transferSyntax")).await;
    }
    let number = |name: &str| {
        let wrong = || ApiError::bad_request(format!("{name} must be an unsigned 32-bit integer"));
        one(name).map(|text| text.parse::<u32>().map_err(|_| wrong())).transpose()
    };
    let decimal = |name: &str| one(name).and_then(|text| text.parse::<f64>().ok());
    let window = match (one("windowCenter"), one("windowWidth")) {
        (None, None) => None,
        _ => match (decimal("windowCenter"), decimal("windowWidth")) {
            (Some(center), Some(width)) if center.is_finite() && width > 0.0 => {
                Some(Window { center, width, shape: WindowShape::Linear })
            }
            _ => {
                return Err(ApiError::bad_request(
                    "a window requires a numeric windowCenter and a positive windowWidth",
                ));
            }
        },
    };
    let frame = number("frameNumber")?.unwrap_or(1).checked_sub(1).ok_or_else(missing)?;
    let (columns, rows) = (number("columns")?, number("rows")?);
    let side = |pixels: Option<u32>| pixels.unwrap_or(PICTURE_SIDE_MAX).clamp(1, PICTURE_SIDE_MAX);
    let quality = number("imageQuality")?.and_then(|quality| u8::try_from(quality).ok());
    let picture = RenderRequest {
        frame: usize::try_from(frame).unwrap_or(usize::MAX),
        window,
        within: columns.or(rows).map(|_| (side(columns), side(rows))),
        quality: (kind == "image/jpeg").then_some(quality.unwrap_or(JPEG_QUALITY).clamp(1, 100)),
    };
    render_instance(web, &instance, picture).await
}
