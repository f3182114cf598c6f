//! Object store errors. A store's response may echo the request, so only its status and error code
//! are reported.

#![expect(clippy::wildcard_enum_match_arm, reason = "object_store keeps adding error variants")]

use std::error::Error;

use object_store::client::{HttpError, HttpErrorKind};
use schema_types::error_code::ErrorCode;

use crate::limits::REASON_CHARACTERS_MAX;

/// An error from an object store operation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// There is no such object.
    #[error("the object store has no such object")]
    Missing,
    /// There is no such bucket.
    #[error("the object store has no such bucket: create it first")]
    NoBucket,
    /// An object with this name already exists.
    #[error("the object store already has an object with this name")]
    Exists,
    /// The store denied access.
    #[error(
        "the object store denied access ({0}): check the access keys and the permissions of its \
         user"
    )]
    Refused(String),
    /// The store is unreachable or temporarily unable to serve the request.
    #[error("the object store is temporarily unavailable ({0})")]
    Away(String),
    /// The object name is invalid.
    #[error("the object name is invalid")]
    Name,
    /// The store's configuration is invalid.
    #[error("the object store cannot be used: {0}")]
    Config(&'static str),
}

impl BucketError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Missing => ErrorCode::DataDamaged,
            Self::NoBucket | Self::Exists | Self::Refused(_) | Self::Away(_) | Self::Name => {
                ErrorCode::NotAvailable
            }
            Self::Config(_) => ErrorCode::BadRequest,
        }
    }
}

impl From<object_store::Error> for BucketError {
    fn from(error: object_store::Error) -> Self {
        use object_store::Error as Theirs;

        let reason = reason(&error);
        let is_refused = reason.starts_with("401") || reason.starts_with("403");
        match error {
            // Listings and multipart uploads report these errors only in the response text.
            _ if reason.contains("NoSuchBucket") => Self::NoBucket,
            _ if is_refused => Self::Refused(reason),
            Theirs::NotFound { .. } => Self::Missing,
            Theirs::AlreadyExists { .. } | Theirs::Precondition { .. } => Self::Exists,
            Theirs::PermissionDenied { .. } | Theirs::Unauthenticated { .. } => {
                Self::Refused(reason)
            }
            Theirs::InvalidPath { .. } => Self::Name,
            _ => Self::Away(reason),
        }
    }
}

/// Describes an error using only fixed text and the store's status and error code.
fn reason(error: &(dyn Error + 'static)) -> String {
    let mut cause = Some(error);
    while let Some(found) = cause {
        if let Some(http) = found.downcast_ref::<HttpError>() {
            return match http.kind() {
                HttpErrorKind::Connect => "could not connect".to_owned(),
                HttpErrorKind::Timeout => "timed out waiting for a response".to_owned(),
                _ => "the connection broke".to_owned(),
            };
        }
        cause = found.source();
    }
    let whole = error.to_string();
    let status = between(&whole, "status code: ", ":").filter(|text| text.len() < 40);
    let code = between(&whole, "<Code>", "</Code>");
    let code = code.filter(|code| code.bytes().all(|byte| byte.is_ascii_alphanumeric()));
    match (status, code.filter(|code| code.len() <= REASON_CHARACTERS_MAX)) {
        (Some(status), Some(code)) => format!("{status}, {code}"),
        (Some(one), None) | (None, Some(one)) => one.to_owned(),
        (None, None) => "its response could not be understood".to_owned(),
    }
}

fn between<'a>(text: &'a str, begin: &str, end: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(begin)?;
    Some(rest.split_once(end)?.0.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_status_and_code_of_a_response_are_reported() {
        let parse_body = |body: &str| {
            let source = format!("status code: 403 Forbidden: {body}").into();
            BucketError::from(object_store::Error::Generic { store: "S3", source }).to_string()
        };
        let body = "<Error><Code>AccessDenied</Code><AWSAccessKeyId>canary</AWSAccessKeyId>";
        assert!(parse_body(body).contains("(403 Forbidden, AccessDenied)"), "{}", parse_body(body));
        for body in [body, "<Code>canary canary</Code>", "canary"] {
            assert!(!parse_body(body).contains("canary"), "{}", parse_body(body));
        }
    }
}
