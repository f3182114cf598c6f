//! Fixed limits of the HTTP gateway (LIM-1). Configurable limits are in `node_gateway::limits`.

use node_gateway::limits::BODY_BYTES_MAX;
use node_repository::limits::{ARCHIVE_INLINE_BYTES_MAX, PARSE_INLINE_BYTES_MAX};

/// The maximum number of concurrent connections. Further connections are closed.
pub const CONNECTIONS_MAX: usize = 8_192;
/// The maximum number of concurrent requests on one HTTP/2 connection.
pub const STREAMS_MAX: u32 = 128;
/// The timeout in milliseconds for the request line and headers, measured from the previous request
/// or the start of the connection.
pub const HEAD_MS_MAX: u64 = 60_000;
/// The maximum size of the request line and headers, in bytes.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;
/// The idle timeout while receiving a body, in milliseconds.
pub const BODY_PAUSE_MS_MAX: u64 = 30_000;
/// The maximum total size of all request bodies in memory, in bytes.
pub const BODY_BYTES_IN_FLIGHT_MAX: usize = 512 * 1024 * 1024;
/// The maximum expansion ratio of a gzip body.
pub const GZIP_RATIO_MAX: usize = 200;
/// The size in bytes to which a gzip body may expand regardless of its ratio.
pub const GZIP_ALLOWANCE_BYTES: usize = 4 * 1024 * 1024;
/// The number of bytes retained from an oversized body. The rest is never read.
pub const REFUSED_PREFIX_BYTES_MAX: usize = 64 * 1024;
/// The maximum size in bytes of a response that is converted to XML, pretty-printed or compressed.
pub const RESPONSE_BYTES_MAX: usize = 512 * 1024 * 1024;
/// The maximum number of asynchronous requests, both in progress and waiting to be fetched.
pub const ASYNC_RESPONSES_MAX: usize = 256;
/// The maximum size in bytes of a stored asynchronous response.
pub const ASYNC_RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The retention time of an asynchronous response, in seconds.
pub const ASYNC_RESPONSE_SECONDS_MAX: i64 = 3_600;
/// The maximum size of the form in a `POST _search`, in bytes.
pub const FORM_BYTES_MAX: usize = 60 * 1024;
/// The maximum size in bytes of a principal name, purpose or command id in a header.
pub const HEADER_BYTES_MAX: usize = 256;
/// The maximum number of concurrent alert watchers.
pub const WATCHERS_MAX: usize = 64;
/// The maximum number of items in a timeline.
pub const TIMELINE_ITEMS_MAX: usize = 10_000;
/// The maximum number of items per resource type in a patient summary.
pub const SUMMARY_ITEMS_MAX: usize = 50;
/// The maximum number of audit records that one request reads for one entity.
pub const TRAIL_RECORDS_MAX: usize = 100_000;
/// The maximum number of patients on one page of the breach list.
pub const BREACH_PATIENTS_MAX: usize = 1_000_000;
/// The maximum number of records evaluated for one page of the patient list. The next page
/// continues from there.
pub const LIST_SCANNED_MAX: usize = 5_000;
/// The maximum number of audit records that an access anomaly query reads itself, in addition to
/// those that the background task has already processed.
pub const ANOMALY_RECORDS_MAX: usize = 200_000;
/// The grace period for requests in progress after shutdown is requested, in milliseconds.
pub const SHUTDOWN_GRACE_MS: u64 = 5_000;
/// The backoff after accepting a connection fails, in milliseconds.
pub const ACCEPT_PAUSE_MS: u64 = 1_000;

const _: () = assert!(BODY_BYTES_IN_FLIGHT_MAX >= BODY_BYTES_MAX);
const _: () = assert!(ARCHIVE_INLINE_BYTES_MAX < PARSE_INLINE_BYTES_MAX);
