//! Fixed limits of reads, searches and writes (LIM-1).

/// The maximum number of resources that a conditional delete may remove if the client allows
/// multiple matches.
pub const CONDITIONAL_DELETES_MAX: usize = 100;

/// The maximum number of versions on a history page.
pub const HISTORY_ENTRIES_MAX: usize = 1_000;

/// The default number of versions on a history page.
pub const HISTORY_ENTRIES: usize = 50;

/// The maximum number of versions scanned for one history page.
pub const HISTORY_SCANNED_MAX: usize = 10_000;

/// The maximum number of owners queried concurrently about the entries of a history.
pub const CONCURRENT_OWNER_QUERIES_MAX: usize = 16;

/// The maximum number of resources a search scans for one page. The next page continues from there.
pub const SEARCH_SCANNED_MAX: usize = 20_000;

/// A search with at most this many matches reports its total even if the client did not request
/// one.
pub const SEARCH_COUNTED_MAX: usize = 50;

/// The maximum number of matches that a search counts, or sorts without an index.
pub const SEARCH_SORTED_MAX: usize = 100_000;

/// The maximum number of chained search targets that are looked up individually. Above it, each
/// candidate is tested instead.
pub const CHAIN_MATCHES_MAX: usize = 200;

/// The maximum number of resources included with a page of matches.
pub const INCLUDED_MAX: usize = 5_000;

/// The maximum number of observation codes whose index rows are read together.
pub const CODES_TOGETHER_MAX: usize = 4_096;

/// The maximum number of resources in a patient's `$everything` response.
pub const EVERYTHING_RESOURCES_MAX: usize = 20_000;

/// The maximum number of writes in one command of a batch.
pub const BATCH_WRITES_MAX: usize = 500;

/// The maximum number of owners to which a batch is written concurrently.
pub const BATCH_OWNERS_AT_ONCE_MAX: usize = 16;

/// How long the entries of a bundle may wait for capacity on an overloaded node, in milliseconds
/// from receipt of the bundle.
pub const BUNDLE_CAPACITY_WAIT_MS_MAX: u64 = 60_000;

/// The body size in bytes above which parsing runs outside the request tasks.
pub const PARSE_INLINE_BYTES_MAX: usize = 256 * 1024;

/// The maximum size in bytes of a body that is archived in its command's commit. A larger body is
/// archived beforehand.
pub const ARCHIVE_INLINE_BYTES_MAX: usize = 64 * 1024;

/// The maximum number of patients that an AuditEvent lists for one disclosure, in addition to the
/// patients that the search asked for.
pub const EVENT_PATIENTS_MAX: usize = 100;

/// The maximum number of audit records that a review scans.
pub const REVIEW_RECORDS_MAX: usize = 500_000;

/// The maximum number of audit records that a report or an accounting of disclosures scans. One
/// page is in memory at a time.
pub const REPORT_RECORDS_MAX: usize = 5_000_000;

/// The maximum number of recipients in one accounting of disclosures.
pub const RECIPIENTS_MAX: usize = 10_000;
