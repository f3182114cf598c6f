//! The media types of FHIR JSON.

const JSON: [&str; 4] = [FHIR_JSON, "application/json", "text/json", "json"];

/// Returns whether a media type denotes JSON.
pub fn is_json(media_type: &str) -> bool {
    let plain = media_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    plain.is_empty() || JSON.contains(&plain.replace(' ', "+").as_str())
}

/// The media type of every body of the FHIR interface.
pub const FHIR_JSON: &str = "application/fhir+json";
