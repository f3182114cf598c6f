//! The stylesheet, script and icon, embedded in the binary. Their URLs contain a digest, so
//! browsers can cache them indefinitely.

use std::sync::LazyLock;

use axum::extract::Path;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use sha2::{Digest, Sha256};

struct Asset {
    name: &'static str,
    media_type: &'static str,
    bytes: &'static [u8],
}

/// All stylesheets, served as one file. The order matters: overrides for small screens and print
/// come last.
const STYLE: &str = concat!(
    include_str!("assets/css/base.css"),
    include_str!("assets/css/care.css"),
    include_str!("assets/css/platform.css"),
    include_str!("assets/css/oversight.css"),
    include_str!("assets/css/screens.css"),
);

const ASSETS: [Asset; 3] = [
    Asset { name: "console.css", media_type: "text/css; charset=utf-8", bytes: STYLE.as_bytes() },
    Asset {
        name: "console.js",
        media_type: "text/javascript; charset=utf-8",
        bytes: include_bytes!("assets/console.js"),
    },
    Asset {
        name: "icon.svg",
        media_type: "image/svg+xml",
        bytes: include_bytes!("assets/icon.svg"),
    },
];

static DIGESTS: LazyLock<[String; 3]> =
    LazyLock::new(|| ASSETS.map(|asset| hex::encode(&Sha256::digest(asset.bytes)[..6])));

/// Returns the URL of an asset.
pub(crate) fn address(name: &str) -> String {
    let place = ASSETS.iter().position(|asset| asset.name == name).unwrap_or_default();
    format!("/console/assets/{}-{name}", DIGESTS[place])
}

/// `GET /console/assets/{digest}-{name}`.
pub(crate) async fn serve(Path(requested): Path<String>) -> Response {
    let asset = ASSETS.iter().find(|asset| requested.ends_with(asset.name));
    let Some(asset) = asset else { return StatusCode::NOT_FOUND.into_response() };
    let headers = [
        (header::CONTENT_TYPE, asset.media_type),
        (header::CACHE_CONTROL, "public, max-age=31536000, immutable"),
    ];
    (headers, asset.bytes).into_response()
}
