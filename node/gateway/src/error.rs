//! The error type for all rejected requests. It has a stable code, an HTTP status and a message
//! without patient data (PHI-1), and is returned as an OperationOutcome or as plain JSON.

use actors_runtime::SubmitError;
use axum::body::Body;
use axum::http::{HeaderValue, Response, StatusCode, header};
use schema_api::error::{Problem, Refusal};
use schema_fhir::{FhirError, outcome};
use schema_types::error_code::ErrorCode;
use serde::Serialize;
use serde_json::Value;

/// The response header that identifies the quarantined item.
pub const QUARANTINE_HEADER: &str = "x-medulla-quarantine";

/// The reason why a request was rejected.
#[derive(Debug, Clone)]
pub struct ApiError {
    /// The stable code.
    pub code: ErrorCode,
    /// The HTTP status.
    pub status: u16,
    /// A description of the error, without patient data.
    pub message: String,
    /// The delay before the client should retry, in milliseconds.
    pub retry_after_ms: Option<u64>,
    /// The ID of the quarantine item that contains the rejected input.
    pub quarantine: Option<u64>,
    /// All problems found in a FHIR body. May be empty.
    pub problems: Vec<FhirError>,
}

impl ApiError {
    /// Creates an error with the default HTTP status of its code.
    #[must_use]
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            status: status_of(code),
            message: message.into(),
            retry_after_ms: None,
            quarantine: None,
            problems: Vec::new(),
        }
    }

    /// Creates the error for a malformed request.
    #[must_use]
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::BadRequest, message)
    }

    /// Creates the error for an overloaded node.
    #[must_use]
    pub fn overloaded(what: &str, retry_after_ms: u64) -> Self {
        let mut error = Self::new(ErrorCode::Overloaded, format!("overloaded: {what}"));
        error.retry_after_ms = Some(retry_after_ms);
        error
    }

    /// Replaces the HTTP status of the error.
    #[must_use]
    pub const fn with_status(mut self, status: u16) -> Self {
        self.status = status;
        self
    }

    /// Returns the error as a FHIR OperationOutcome.
    #[must_use]
    pub fn outcome(&self) -> Value {
        if self.problems.is_empty() {
            return outcome::error_outcome(&[FhirError::new(self.code, "", self.message.clone())]);
        }
        outcome::error_outcome(&self.problems)
    }

    /// Converts the error to a response of the FHIR interface.
    #[must_use]
    pub fn into_fhir(self) -> Response<Body> {
        let body = self.outcome();
        self.respond("application/fhir+json", &body)
    }

    /// Converts the error to the JSON response that all other paths use.
    #[must_use]
    pub fn into_json(self) -> Response<Body> {
        let error = Problem {
            code: self.code.as_str().to_owned(),
            message: self.message.clone(),
            runbook: format!("deploy/runbooks/errors/{}.md", self.code),
            retry_after_ms: self.retry_after_ms,
        };
        self.respond("application/json", &Refusal { error })
    }

    /// Returns whether the input itself caused the error, in which case it is quarantined for
    /// review.
    #[must_use]
    pub const fn concerns_content(&self) -> bool {
        matches!(
            self.code,
            ErrorCode::FhirSyntax
                | ErrorCode::FhirStructure
                | ErrorCode::FhirResourceType
                | ErrorCode::FhirBundle
                | ErrorCode::FhirReference
                | ErrorCode::FhirInteraction
                | ErrorCode::FhirTooLarge
                | ErrorCode::FhirMediaType
                | ErrorCode::ClinicalFuture
                | ErrorCode::ClinicalImplausible
                | ErrorCode::ClinicalUnit
                | ErrorCode::PatientUnknown
                | ErrorCode::PatientAmbiguous
                | ErrorCode::CorrectionRefused
                | ErrorCode::EntityLimit
                | ErrorCode::DeviceUnknown
                | ErrorCode::DeviceValueUnattributed
                | ErrorCode::CommandIdReused
                | ErrorCode::BadRequest
                | ErrorCode::FileFormat
                | ErrorCode::FileUnreadable
                | ErrorCode::FileCut
                | ErrorCode::FileTooLarge
                | ErrorCode::FileValue
                | ErrorCode::FileMissing
                | ErrorCode::FilePerson
                | ErrorCode::FileKind
                | ErrorCode::FileNotProduction
                | ErrorCode::DicomRejected
                | ErrorCode::ItemConflict
        )
    }

    /// Returns whether the same request may succeed later.
    #[must_use]
    pub const fn is_transient(&self) -> bool {
        self.status == 429 || self.status >= 500
    }

    fn respond(&self, media_type: &'static str, body: &impl Serialize) -> Response<Body> {
        // Serialising strings and numbers cannot fail.
        let body = serde_json::to_vec(body).unwrap_or_default();
        let mut response = Response::new(Body::from(body));
        *response.status_mut() =
            StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
        if let Some(after) = self.retry_after_ms {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(after.div_ceil(1_000)));
        }
        if let Some(id) = self.quarantine {
            headers.insert(QUARANTINE_HEADER, HeaderValue::from(id));
        }
        response
    }
}

impl From<SubmitError> for ApiError {
    fn from(error: SubmitError) -> Self {
        let code = error.code();
        match error {
            SubmitError::Rejected(rejection) => Self::new(code, rejection.reason),
            SubmitError::Overloaded { what, retry_after_ms } => {
                Self::overloaded(what, retry_after_ms)
            }
            // Another request changed the same resource between this request's read and its commit.
            SubmitError::Precondition => Self::overloaded("conflicting commits", 50),
            SubmitError::CommandIdReused
            | SubmitError::EntityFailed
            | SubmitError::OutcomeUnknown
            | SubmitError::StoreStopped { .. }
            | SubmitError::DiskFull
            | SubmitError::Damaged { .. }
            | SubmitError::TooLarge { .. }
            | SubmitError::NotServed { .. }
            | SubmitError::ShuttingDown => Self::new(code, error.to_string()),
        }
    }
}

impl From<node_auth::Refusal> for ApiError {
    fn from(refusal: node_auth::Refusal) -> Self {
        Self::new(refusal.code(), refusal.to_string())
    }
}

impl From<FhirError> for ApiError {
    fn from(problem: FhirError) -> Self {
        Self::from(vec![problem])
    }
}

impl From<Vec<FhirError>> for ApiError {
    fn from(problems: Vec<FhirError>) -> Self {
        let Some(first) = problems.first() else {
            return Self::new(ErrorCode::FhirStructure, "refused");
        };
        let mut error = Self::new(first.code, first.to_string()).with_status(first.http_status);
        error.problems = problems;
        error
    }
}

/// Returns the default HTTP status of an error code.
#[expect(clippy::too_many_lines, reason = "a table with a line for each code")]
#[must_use]
pub const fn status_of(code: ErrorCode) -> u16 {
    match code {
        ErrorCode::FhirSyntax
        | ErrorCode::FhirSearchParameter
        | ErrorCode::FhirBundle
        | ErrorCode::QueryText
        | ErrorCode::QueryLimit
        | ErrorCode::BadRequest => 400,
        ErrorCode::LoginRefused | ErrorCode::NotAuthenticated => 401,
        ErrorCode::PurposeRefused
        | ErrorCode::CapabilityRevoked
        | ErrorCode::CapabilityExpired
        | ErrorCode::CapabilityRefused
        | ErrorCode::AccessDenied => 403,
        ErrorCode::FhirResourceType
        | ErrorCode::FhirNotFound
        | ErrorCode::PatientUnknown
        | ErrorCode::PatientLink
        | ErrorCode::DeviceUnknown
        | ErrorCode::FacilityUnknown
        | ErrorCode::QuarantineUnknown => 404,
        ErrorCode::FhirInteraction => 405,
        ErrorCode::PatientAmbiguous
        | ErrorCode::PatientMerge
        | ErrorCode::PatientMismatch
        | ErrorCode::PatientAlert
        | ErrorCode::SlotTaken
        | ErrorCode::CommandIdReused
        | ErrorCode::FilePerson
        | ErrorCode::CorrectionRefused
        | ErrorCode::ItemConflict
        | ErrorCode::DicomRejected
        | ErrorCode::ErasureRefused
        | ErrorCode::KeysRefused
        | ErrorCode::BackupLog
        | ErrorCode::ClusterRefused => 409,
        ErrorCode::FhirGone => 410,
        ErrorCode::FhirVersionConflict => 412,
        ErrorCode::FhirTooLarge | ErrorCode::Hl7TooLarge | ErrorCode::FileTooLarge => 413,
        ErrorCode::FhirMediaType | ErrorCode::FileFormat => 415,
        ErrorCode::FhirStructure
        | ErrorCode::FhirReference
        | ErrorCode::ClinicalFuture
        | ErrorCode::ClinicalImplausible
        | ErrorCode::ClinicalUnit
        | ErrorCode::DicomUnreadable
        | ErrorCode::DicomMayShowPatient
        | ErrorCode::DeviceValueUnattributed
        | ErrorCode::FileNotProduction
        | ErrorCode::EntityLimit
        | ErrorCode::FileCut
        | ErrorCode::FileKind
        | ErrorCode::FileMissing
        | ErrorCode::FileUnreadable
        | ErrorCode::FileValue
        | ErrorCode::Hl7NotAMessage
        | ErrorCode::Hl7Delimiters
        | ErrorCode::Hl7Frame
        | ErrorCode::Hl7Encoding
        | ErrorCode::Hl7UnsupportedEvent
        | ErrorCode::Hl7Version
        | ErrorCode::Hl7SegmentMissing
        | ErrorCode::Hl7FieldMissing
        | ErrorCode::Hl7DataType
        | ErrorCode::Hl7ControlIdReused
        | ErrorCode::Hl7Batch
        | ErrorCode::Hl7Segment
        | ErrorCode::Hl7NotProduction => 422,
        ErrorCode::Overloaded | ErrorCode::SubscriberSlow => 429,
        ErrorCode::CallCancelled => 499,
        ErrorCode::NotAvailable => 501,
        ErrorCode::StoreStopped
        | ErrorCode::ShuttingDown
        | ErrorCode::EntityFailed
        | ErrorCode::ShardMoved
        | ErrorCode::ClusterNoQuorum
        | ErrorCode::FeedStalled
        | ErrorCode::Inconsistent
        | ErrorCode::QueryTooLong => 503,
        ErrorCode::DeadlineExceeded | ErrorCode::ClusterOutcomeUnknown => 504,
        ErrorCode::DiskFull => 507,
        ErrorCode::DataDirectoryReadOnly
        | ErrorCode::DataDirectoryInUse
        | ErrorCode::AddressInUse
        | ErrorCode::DataDamaged
        | ErrorCode::DicomFileLost
        | ErrorCode::TransportSecurityRequired
        | ErrorCode::AuditBroken => 500,
    }
}

/// Returns whether a path belongs to the FHIR interface.
pub fn is_fhir(path: &str) -> bool {
    path == "/fhir" || path.starts_with("/fhir/")
}

/// Returns whether a path belongs to DICOMweb.
pub fn is_dicom_web(path: &str) -> bool {
    path == "/dicom-web" || path.starts_with("/dicom-web/")
}

/// Converts an error to a response in the format of the interface that serves `path`.
pub fn error_response_for_path(path: &str, error: ApiError) -> Response<Body> {
    if is_fhir(path) { error.into_fhir() } else { error.into_json() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_has_an_error_status() {
        for code in ErrorCode::ALL {
            assert!((400..=507).contains(&status_of(*code)), "{code}");
        }
    }

    #[test]
    fn error_responses_include_code_and_runbook() {
        let outcome = ApiError::new(ErrorCode::FhirNotFound, "there is no such resource").outcome();
        let diagnostics = outcome["issue"][0]["diagnostics"].as_str().unwrap();
        assert!(diagnostics.starts_with("MED-FHIR-006"), "{diagnostics}");
        let response = ApiError::overloaded("requests", 1_500).into_json();
        assert_eq!(response.status(), 429);
        assert_eq!(response.headers()[header::RETRY_AFTER], "2");
    }
}
