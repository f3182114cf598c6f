//! Every limit of the gateways, by name (LIM-1).

use std::sync::Arc;

use actors_matching::Thresholds;
use schema_hl7::charset::Charset;
use schema_hl7::time::SourceZone;
use schema_v2map::Maps;

use crate::outbound::Receiver;
use crate::subscriptions::HookRules;

/// Groups of differences that a reconciliation lists for one component; further ones are counted.
pub const RECONCILE_GROUPS_MAX: usize = 1_000;
/// Attempts of one repair of the search index that concurrent commits interrupt.
pub const RECONCILE_ATTEMPTS_MAX: usize = 8;
/// Index rows that a reconciliation reads concurrently, or repairs in one transaction.
pub const RECONCILE_ROWS_AT_ONCE: usize = 200;

/// Bytes of one HL7 v2 message.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Bytes of one HTTP request body.
pub const BODY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// MLLP connections at once.
pub const MLLP_CONNECTIONS_MAX: usize = 1_024;
/// HTTP requests in work at once.
pub const HTTP_IN_FLIGHT_MAX: usize = 4_096;
/// Messages of one device in a minute: a hundred a second, more than monitors send.
pub const DEVICE_MESSAGES_PER_MINUTE_MAX: u32 = 6_000;
/// Seconds without a byte after which an MLLP connection is closed.
pub const MLLP_IDLE_SECONDS_MAX: u64 = 3_600;
/// Bytes of the largest quarantined item with default limits. Quarantine itself cuts nothing.
pub const QUARANTINE_BYTES_MAX: usize = BODY_BYTES_MAX;
/// Items of one listing.
pub const PAGE_ITEMS_MAX: usize = 1_000;
/// Entries of one bundle.
pub const BUNDLE_ENTRIES_MAX: usize = 20_000;
/// Quarantined items that one page reads to find those about one patient.
pub const WAITING_LOOKED_AT_MAX: usize = 1_000;
/// Patients of one blocking key that somebody is compared with.
pub const ALIKE_CANDIDATES_MAX: usize = 200;
/// Records that a search for the same person holds in memory.
pub const ALIKE_RECORDS_HELD_MAX: usize = 20_000;
/// Patients that one page of possible duplicates looks at.
pub const DUPLICATES_LOOKED_AT_MAX: usize = 1_000;
/// Patients in one answer of `$match`.
pub const MATCHES_MAX: usize = 100;
/// Seconds between two looks for records to join, where that is wanted.
pub const JOIN_INTERVAL_SECONDS: u64 = 600;
/// Milliseconds that a question waits for rows of older records; they go on being made.
pub const FILL_WAIT_MS: u64 = 1_000;
/// Milliseconds that a search waits for rows of what nodes of an earlier version just stored.
pub const CATCH_UP_WAIT_MS: u64 = 5_000;
/// Milliseconds between two looks at what they stored, when nobody searches.
pub const OLDER_WRITERS_LOOK_MS: u64 = 500;

const _: () = assert!(QUARANTINE_BYTES_MAX >= MESSAGE_BYTES_MAX);

/// Limits that an operator may change.
#[derive(Debug, Clone)]
pub struct IngestLimits {
    /// Bytes of one HL7 v2 message. Default [`MESSAGE_BYTES_MAX`].
    pub message_bytes_max: usize,
    /// Bytes of one HTTP request body. Default [`BODY_BYTES_MAX`].
    pub body_bytes_max: usize,
    /// MLLP connections at once. Default [`MLLP_CONNECTIONS_MAX`].
    pub mllp_connections_max: usize,
    /// Idle time of an MLLP connection, seconds. Default [`MLLP_IDLE_SECONDS_MAX`].
    pub mllp_idle_seconds_max: u64,
    /// Minutes east of UTC that HL7 times without an offset are in, where no zone is named.
    /// Default 0.
    pub default_offset_minutes: i16,
    /// The zone that they are in, with its daylight saving. Default none.
    pub time_zone: Option<SourceZone>,
    /// The character set of HL7 messages that declare none and are not UTF-8. Default none: it is
    /// guessed.
    pub character_set: Option<Charset>,
    /// What HL7 messages beside movements and results amount to. Default the embedded maps.
    pub hl7_maps: Arc<Maps>,
    /// Messages of one device in a minute. Default [`DEVICE_MESSAGES_PER_MINUTE_MAX`].
    pub device_messages_per_minute_max: u32,
    /// From which score on two records are one person, or somebody should look.
    pub matching: Thresholds,
    /// Whether records that are one person by these thresholds are joined without anybody. Default:
    /// no, somebody decides.
    pub joins_duplicates: bool,
    /// Whether input that is marked as test data is stored, as on a test system. Default: no, it is
    /// quarantined.
    pub accepts_test_data: bool,
    /// Where notifications of subscriptions may go. Default nowhere.
    pub hooks: HookRules,
    /// Systems to which HL7 v2 is sent. Default none.
    pub receivers: Arc<[Receiver]>,
}

impl IngestLimits {
    /// The zone of HL7 times without an offset.
    #[must_use]
    pub fn zone(&self) -> SourceZone {
        self.time_zone.unwrap_or(SourceZone::fixed(self.default_offset_minutes))
    }
}

impl Default for IngestLimits {
    fn default() -> Self {
        Self {
            message_bytes_max: MESSAGE_BYTES_MAX,
            body_bytes_max: BODY_BYTES_MAX,
            mllp_connections_max: MLLP_CONNECTIONS_MAX,
            mllp_idle_seconds_max: MLLP_IDLE_SECONDS_MAX,
            default_offset_minutes: 0,
            time_zone: None,
            character_set: None,
            hl7_maps: Maps::standard(),
            device_messages_per_minute_max: DEVICE_MESSAGES_PER_MINUTE_MAX,
            matching: Thresholds::default(),
            joins_duplicates: false,
            accepts_test_data: false,
            hooks: HookRules::default(),
            receivers: Arc::default(),
        }
    }
}
