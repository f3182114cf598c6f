//! Limits of the console (LIM-1).

/// The maximum number of table rows per page.
pub(crate) const ROWS_MAX: usize = 100;
/// The maximum number of rows per page when each row has several elements, such as icons, a form or
/// a bar.
pub(crate) const RICH_ROWS_MAX: usize = 50;
/// The maximum size of an API response that the console reads, in bytes.
pub(crate) const RESPONSE_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The maximum size of a form, in bytes.
pub(crate) const FORM_BYTES_MAX: usize = 64 * 1024;
/// The maximum size of a form with a file upload, in bytes.
pub(crate) const UPLOAD_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The maximum number of patient history items loaded for the trend charts of one page.
pub(crate) const HISTORY_ITEMS_MAX: usize = 5_000;
/// The minimum interval between two refreshes of a live page.
pub(crate) const LIVE_REFRESH_MS_MIN: u64 = 750;
/// The maximum interval between refreshes of a page that shows patients, because elapsed times and
/// beds change.
pub(crate) const LIVE_REFRESH_MS_MAX: u64 = 15_000;
/// The time for which the refreshes of an open page count as a single audited access, in
/// milliseconds.
pub(crate) const LIVE_VIEW_MS: u64 = 3_600_000;
/// The maximum number of open pages rendered concurrently.
pub(crate) const CONCURRENT_RENDERS_MAX: usize = 4;
/// The maximum number of page views retained until their event stream connects.
pub(crate) const VIEWS_MAX: usize = 1_000;
/// The interval for polling the cluster for changes.
pub(crate) const CLUSTER_POLL_MS: u64 = 1_000;
/// The interval between heartbeat events.
pub(crate) const LIVE_HEARTBEAT_MS: u64 = 2_000;
/// A session older than this is renewed on its next use.
pub(crate) const RENEW_AFTER_SECONDS: i64 = 60;
/// The number of rows fetched per request during an export.
pub(crate) const EXPORT_PAGE_ROWS: usize = 1_000;
/// The maximum number of rows in an export.
pub(crate) const EXPORT_ROWS_MAX: usize = 50_000;
