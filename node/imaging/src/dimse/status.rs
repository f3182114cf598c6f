//! DIMSE response status codes (PS3.7 annex C, PS3.4 B.2.3, C.4).

use node_gateway::error::ApiError;
use schema_types::error_code::ErrorCode;

pub(super) const SUCCESS: u16 = 0x0000;
pub(super) const PENDING: u16 = 0xFF00;
/// Pending, with a warning that some keys were ignored.
pub(super) const PENDING_WITH_WARNING: u16 = 0xFF01;
pub(super) const CANCELLED: u16 = 0xFE00;
pub(super) const SOP_CLASS_NOT_SUPPORTED: u16 = 0x0122;
pub(super) const NOT_AUTHORIZED: u16 = 0x0124;
pub(super) const UNRECOGNIZED: u16 = 0x0211;
pub(super) const INVALID_ATTRIBUTE_VALUE: u16 = 0x0106;
pub(super) const INVALID_INSTANCE: u16 = 0x0117;
pub(super) const DUPLICATE_INSTANCE: u16 = 0x0111;
pub(super) const RESOURCE_LIMITATION: u16 = 0x0213;
pub(super) const NO_SUCH_ACTION: u16 = 0x0123;
pub(super) const NO_SUCH_INSTANCE: u16 = 0x0112;
pub(super) const CLASS_INSTANCE_CONFLICT: u16 = 0x0119;
pub(super) const PROCESSING_FAILURE: u16 = 0x0110;
pub(super) const OUT_OF_RESOURCES: u16 = 0xA700;
pub(super) const NO_MATCHES_COUNTED: u16 = 0xA701;
/// None of the instances could be sent.
pub(super) const UNABLE_TO_SEND: u16 = 0xA702;
pub(super) const DESTINATION_UNKNOWN: u16 = 0xA801;
pub(super) const DOES_NOT_MATCH: u16 = 0xA900;
pub(super) const CANNOT_UNDERSTAND: u16 = 0xC000;
/// Some of the instances could not be sent.
pub(super) const SOME_FAILED: u16 = 0xB000;
/// Stored, although the data set is corrupt.
pub(super) const STORED_CORRUPT: u16 = 0xB007;

/// Maps an error to a DIMSE status.
pub(super) fn of(error: &ApiError) -> u16 {
    let is_one_of = |codes: &[ErrorCode]| codes.contains(&error.code);
    if error.status == 401 || error.status == 403 {
        NOT_AUTHORIZED
    } else if is_one_of(&[
        ErrorCode::Overloaded,
        ErrorCode::DiskFull,
        ErrorCode::FileTooLarge,
        ErrorCode::QueryLimit,
        ErrorCode::ShuttingDown,
    ]) {
        OUT_OF_RESOURCES
    } else if error.concerns_content() {
        CANNOT_UNDERSTAND
    } else {
        PROCESSING_FAILURE
    }
}

/// Maps an error to a status of the DIMSE-N services, which have their own codes (PS3.7 10.1).
pub(super) fn of_step(error: &ApiError) -> u16 {
    match of(error) {
        OUT_OF_RESOURCES => RESOURCE_LIMITATION,
        CANNOT_UNDERSTAND => INVALID_ATTRIBUTE_VALUE,
        other => other,
    }
}

/// Formats the Error Comment: the error code (once), then the reason. Only 64 characters are sent.
pub(super) fn comment(error: &ApiError) -> String {
    let reason = error.problems.first().map_or(&error.message, |problem| &problem.reason);
    // The reason may itself be an error that was formatted as `CODE at PLACE: reason`.
    let code = error.code.to_string();
    let inner = reason.strip_prefix(&code).and_then(|rest| rest.split_once(": "));
    format!("{code}: {}", inner.map_or(reason.as_str(), |(_, reason)| reason))
}
