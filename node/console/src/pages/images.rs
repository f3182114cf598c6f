//! The imaging studies on a patient's chart, each with a thumbnail. Thumbnails are fetched from the
//! node's DICOMweb API with the user's permissions.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use serde_json::Value;

use super::patient::PatientPage;
use crate::address::url_encode;
use crate::parts::panel;
use crate::shell::Shell;
use crate::visit::Visit;
use crate::words;

/// The maximum number of studies listed. Any others are only counted.
const SHOWN_MAX: usize = 6;

/// The fields of an ImagingStudy that the chart shows.
pub(super) struct ImageStudy {
    uid: String,
    day: String,
    kinds: String,
    description: String,
    images: u64,
}

impl ImageStudy {
    pub(super) fn of(resource: &Value) -> Option<Self> {
        let text = |place: &str| {
            resource.pointer(place).and_then(Value::as_str).unwrap_or_default().to_owned()
        };
        if text("/status") == "entered-in-error" {
            return None;
        }
        let identifiers = resource.get("identifier").and_then(Value::as_array)?.iter();
        let uid =
            identifiers.filter_map(|one| one.get("value")?.as_str()?.strip_prefix("urn:oid:"));
        let modalities = resource.get("modality").and_then(Value::as_array).into_iter().flatten();
        let kinds = modalities.filter_map(|one| one.get("code")?.as_str());
        Some(Self {
            uid: uid.into_iter().next()?.to_owned(),
            day: text("/started").get(..10).unwrap_or_default().to_owned(),
            kinds: kinds.collect::<Vec<_>>().join(", "),
            description: text("/description"),
            images: resource.get("numberOfInstances").and_then(Value::as_u64).unwrap_or(0),
        })
    }
}

impl PatientPage<'_> {
    pub(super) fn images(&self) -> Markup {
        let mut studies: Vec<&ImageStudy> = self.beside.images.iter().collect();
        studies.sort_by(|one, other| other.day.cmp(&one.day));
        if studies.is_empty() {
            return html! {};
        }
        panel(
            "Images",
            html! {},
            html! {
                table { tbody {
                    @for study in studies.iter().take(SHOWN_MAX) {
                        tr {
                            td {
                                img src=(format!("/console/image?study={}", url_encode(&study.uid)))
                                    alt="" width="72" loading="lazy";
                            }
                            td {
                                b { (study.kinds) } " " bdi { (study.description) }
                                br;
                                small.dim { (words::count(count(study.images), "image", "images")) }
                            }
                            td.num { (words::date(&study.day)) }
                        }
                    }
                } }
                @if studies.len() > SHOWN_MAX {
                    footer { "and " (studies.len() - SHOWN_MAX) " older studies" }
                }
            },
        )
    }
}

fn count(images: u64) -> usize {
    usize::try_from(images).unwrap_or(usize::MAX)
}

/// Handles `GET /console/image?study=UID`: returns the thumbnail of a study.
pub(crate) async fn serve_thumbnail(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let address = request.uri().path_and_query().map_or("/console/", |whole| whole.as_str());
    let origin = crate::shell::origin(request.extensions());
    let Some(visit) = Visit::of(&shell, request.headers(), origin, address).await else {
        return Redirect::to("/console/sign-in").into_response();
    };
    let study = url_encode(visit.parameter("study").unwrap_or_default());
    let path = format!("/dicom-web/studies/{study}/thumbnail");
    match visit.api.send_request(Method::GET, &path, Body::empty()).await {
        Ok(answer) => ([(header::CONTENT_TYPE, "image/jpeg")], answer.into_body()).into_response(),
        Err(error) => {
            let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, error.message).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_study_is_identified_by_its_uid() {
        let study = json!({
            "identifier": [{ "system": "urn:dicom:uid", "value": "urn:oid:1.2.3" }],
            "started": "2026-11-20T08:15:00Z",
            "modality": [{ "code": "CT" }, { "code": "PT" }],
            "numberOfInstances": 7,
        });
        let study = ImageStudy::of(&study).unwrap();
        assert_eq!(
            (study.uid.as_str(), study.kinds.as_str(), study.images),
            ("1.2.3", "CT, PT", 7)
        );
        assert_eq!(study.day, "2026-11-20");
        assert!(ImageStudy::of(&json!({ "identifier": [{ "value": "A77" }] })).is_none());
    }
}
