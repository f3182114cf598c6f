//! The settings of the gateways that an operator can change.

use std::sync::Arc;

use actors_matching::Thresholds;
use schema_hl7::charset::Charset;
use schema_hl7::time::SourceZone;
use schema_hl7_to_fhir::Maps;

use crate::limits::{
    BODY_BYTES_MAX, DEVICE_MESSAGES_PER_MINUTE_MAX, MESSAGE_BYTES_MAX, MLLP_CONNECTIONS_MAX,
    MLLP_IDLE_SECONDS_MAX,
};
use crate::receiver::Receiver;
use crate::webhook_target::WebhookAllowlist;

/// Limits that an operator may change.
#[derive(Debug, Clone)]
pub struct IngestLimits {
    /// Maximum size of one HL7 v2 message, in bytes. Defaults to [`MESSAGE_BYTES_MAX`].
    pub message_bytes_max: usize,
    /// Maximum size of one HTTP request body, in bytes. Defaults to [`BODY_BYTES_MAX`].
    pub body_bytes_max: usize,
    /// Maximum number of concurrent MLLP connections. Defaults to [`MLLP_CONNECTIONS_MAX`].
    pub mllp_connections_max: usize,
    /// Maximum idle time of an MLLP connection, in seconds. Defaults to [`MLLP_IDLE_SECONDS_MAX`].
    pub mllp_idle_seconds_max: u64,
    /// The UTC offset assumed for HL7 times that have none, in minutes east of UTC. Used only if
    /// `time_zone` is not set. Defaults to 0.
    pub default_offset_minutes: i16,
    /// The time zone, including its daylight saving rules, assumed for HL7 times without an offset.
    /// Not set by default.
    pub time_zone: Option<SourceZone>,
    /// The character set of HL7 messages that declare none and are not UTF-8. If it is not set (the
    /// default), the character set is guessed.
    pub character_set: Option<Charset>,
    /// The mappings for HL7 messages other than ADT events and results. Defaults to the embedded
    /// maps.
    pub hl7_maps: Arc<Maps>,
    /// Maximum number of messages per device per minute. Defaults to
    /// [`DEVICE_MESSAGES_PER_MINUTE_MAX`].
    pub device_messages_per_minute_max: u32,
    /// The patient matching scores at which two records are considered the same person, or need
    /// manual review.
    pub matching: Thresholds,
    /// Whether records that the `matching` thresholds classify as the same person are merged
    /// automatically. By default they are not, and a user decides.
    pub joins_duplicates: bool,
    /// Whether input that is marked as test data is stored, as on a test system. Default: no, it is
    /// quarantined.
    pub accepts_test_data: bool,
    /// The destinations to which subscription notifications may be sent. By default, none are
    /// allowed.
    pub hooks: WebhookAllowlist,
    /// Systems to which HL7 v2 is sent. Default none.
    pub receivers: Arc<[Receiver]>,
}

impl IngestLimits {
    /// Returns the time zone assumed for HL7 times without an offset.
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
            hooks: WebhookAllowlist::default(),
            receivers: Arc::default(),
        }
    }
}
