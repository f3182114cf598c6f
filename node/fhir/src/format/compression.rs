//! Compresses responses with gzip for clients that accept it.

use std::io::Write;

use axum::body::HttpBody;
use axum::http::header;
use axum::response::Response;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::media::range;

/// Minimum response size, in bytes, at which compression is worthwhile.
const COMPRESS_BYTES_MIN: u64 = 1_024;

/// Returns whether an `Accept-Encoding` header allows gzip.
pub(super) fn is_gzip_accepted(header: &str) -> bool {
    let ranges = header.split(',').map(range);
    let known = |(name, quality): (&str, u32)| {
        let name = name.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        matches!(name.as_str(), "gzip" | "x-gzip" | "*").then_some((name != "*", quality))
    };
    ranges.filter_map(known).max().is_some_and(|(_, quality)| quality > 0)
}

/// Returns whether a response is worth compressing.
pub(super) fn is_worth_compressing(response: &Response) -> bool {
    let headers = response.headers();
    let media_type = headers.get(header::CONTENT_TYPE).and_then(|name| name.to_str().ok());
    let is_text = media_type.is_some_and(|name| name.contains("json") || name.contains("xml"));
    let is_long = response.body().size_hint().lower() >= COMPRESS_BYTES_MIN;
    is_text && is_long && !headers.contains_key(header::CONTENT_ENCODING)
}

pub(super) fn gzip(bytes: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    // Writing to memory cannot fail.
    let written = encoder.write_all(bytes).and_then(|()| encoder.finish());
    written.map(Bytes::from).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_is_accepted_when_the_header_allows_it() {
        for header in ["gzip", "br, gzip;q=0.5", "*", "GZIP, deflate"] {
            assert!(is_gzip_accepted(header), "{header}");
        }
        for header in ["", "br", "gzip;q=0", "gzip;q=0, *", "identity"] {
            assert!(!is_gzip_accepted(header), "{header}");
        }
    }
}
