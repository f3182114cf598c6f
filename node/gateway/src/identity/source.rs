//! The record of a source system: its profile and the information learned from its first message.

use actors_store::{Mutation, keys};
use bytes::Bytes;
use schema_hl7::charset::Charset;
use schema_hl7::time::SourceZone;
use schema_types::Decimal;
use schema_types::ids::TenantId;
use schema_types::measure::{LOINC_SYSTEM, Measure, MeasureError, UnitClues};
use schema_types::source::SourceProfile;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The maximum number of entries in each list of a profile (LIM-1).
const PROFILE_ENTRIES_MAX: usize = 1_000;
/// Time zones differ by multiples of this.
const QUARTER_SECONDS: i64 = 900;
/// The largest difference between two time zones (26 hours), in quarter hours.
const ZONE_QUARTERS_MAX: i64 = 26 * 4;
/// The maximum expected transit time of a message in a live feed.
const TRANSIT_SECONDS_MAX: i64 = 120;

/// A source system as stored. The format is JSON, so fields can be added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SourceRecord {
    /// The settings for reading its messages.
    pub profile: SourceProfile,
    /// The number of changes to the profile. 0 if it was never set.
    pub revision: u64,
    /// When the first message was received, if any.
    pub first_heard_at: Option<Timestamp>,
    /// The number of minutes by which the first message's timestamp was ahead (negative if behind),
    /// if the difference looks like a time zone offset.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_ahead_minutes: Option<i64>,
    /// The configured number of minutes without messages after which the source is considered
    /// inactive. 0 means never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silent_after_minutes: Option<u32>,
    /// The mapping from its tables to resources, in TOML.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub table: String,
    /// The principal that last changed the profile.
    pub changed_by: String,
    /// When the profile was last changed.
    pub changed_at: Option<Timestamp>,
}

impl SourceRecord {
    /// Records the receipt time and clock offset of the source's first message.
    pub fn with_first_message(self, sent_at: Option<Timestamp>, now: Timestamp) -> Self {
        let clock_ahead_minutes = sent_at.and_then(|sent_at| zone_difference(sent_at, now));
        Self { first_heard_at: Some(now), clock_ahead_minutes, ..self }
    }
}

/// Returns the difference between two instants in minutes if it looks like a time zone offset: a
/// multiple of 15 minutes, allowing for transit time.
fn zone_difference(sent_at: Timestamp, now: Timestamp) -> Option<i64> {
    let seconds = sent_at.micros_since(now).div_euclid(MICROS_PER_SECOND);
    let quarters = (seconds + QUARTER_SECONDS / 2).div_euclid(QUARTER_SECONDS);
    let is_near = (seconds - quarters * QUARTER_SECONDS).abs() <= TRANSIT_SECONDS_MAX;
    (is_near && quarters != 0 && quarters.abs() <= ZONE_QUARTERS_MAX).then_some(quarters * 15)
}

/// Applies a JSON merge patch (RFC 7396) to a profile. Omitted members are unchanged, and null or
/// an empty string removes a member.
///
/// # Errors
/// Returns a description of the problem if the patch is invalid.
pub fn patch_profile(before: &SourceProfile, change: &Value) -> Result<SourceProfile, String> {
    let Value::Object(change) = change else {
        return Err(
            "profile must be an object such as {\"time_zone\": \"Europe/Berlin\"}".to_owned()
        );
    };
    let mut merged = serde_json::to_value(before).map_err(|error| error.to_string())?;
    for (member, value) in change {
        merge(&mut merged[member.as_str()], value);
    }
    if let Value::Object(members) = &mut merged {
        members.retain(|_, value| !value.is_null());
    }
    let profile: SourceProfile =
        serde_json::from_value(merged).map_err(|error| format!("profile: {error}"))?;
    check(&profile)?;
    Ok(profile)
}

fn merge(kept: &mut Value, change: &Value) {
    match (kept, change) {
        (Value::Object(kept), Value::Object(change)) => {
            for (name, value) in change {
                if value.is_null() || value.as_str() == Some("") {
                    kept.shift_remove(name);
                } else {
                    kept.insert(name.clone(), value.clone());
                }
            }
        }
        (kept, change) => *kept = change.clone(),
    }
}

fn check(profile: &SourceProfile) -> Result<(), String> {
    if !profile.time_zone.is_empty() && SourceZone::named(&profile.time_zone).is_none() {
        return Err(
            "time_zone must be an IANA name such as Europe/Berlin or a UTC offset".to_owned()
        );
    }
    if !profile.character_set.is_empty() && Charset::named(&profile.character_set).is_none() {
        return Err("character_set is unknown: use an MSH-18 name such as 8859/1".to_owned());
    }
    let is_type = |word: &String| {
        (1..=5).contains(&word.len()) && word.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    if let Some((authority, _)) = profile.numbers.iter().find(|(_, kind)| !is_type(kind)) {
        return Err(format!(
            "numbers: the value for {authority} must be an identifier type such as MR, VN or AN"
        ));
    }
    for (code, unit) in &profile.units {
        let clues =
            UnitClues { units: &[unit], code: (LOINC_SYSTEM, code), ..UnitClues::default() };
        let measure = Measure::from_loinc(code);
        if measure.is_some_and(|measure| {
            matches!(measure.read(Decimal::ONE, &clues), Err(MeasureError::Unit(_)))
        }) {
            return Err(format!("units: {unit} is not a valid unit for {code}"));
        }
    }
    let lists = [profile.authorities.len(), profile.numbers.len(), profile.units.len()];
    if lists.into_iter().any(|length| length > PROFILE_ENTRIES_MAX) {
        return Err(format!("a profile has at most {PROFILE_ENTRIES_MAX} entries of each kind"));
    }
    Ok(())
}

fn key(tenant: &TenantId, source: &str) -> Bytes {
    keys::index("source", tenant.as_str()).text(source).finish()
}

/// Returns the rows that store a source record.
pub fn source_rows(tenant: &TenantId, source: &str, record: &SourceRecord) -> Vec<Mutation> {
    // Serialisation cannot fail: the record contains only strings, numbers and string maps.
    let value = serde_json::to_vec(record).unwrap_or_default();
    vec![Mutation::set(key(tenant, source), value)]
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn patch_changes_only_the_members_it_contains() {
        let first = json!({ "time_zone": "Europe/Berlin", "units": { "2345-7": "mg/dL" } });
        let profile = patch_profile(&SourceProfile::default(), &first).unwrap();
        let second = json!({ "units": { "2160-0": "umol/L", "2345-7": null }, "is_test": true });
        let profile = patch_profile(&profile, &second).unwrap();
        assert_eq!(profile.time_zone, "Europe/Berlin");
        assert_eq!(profile.units, [("2160-0".to_owned(), "umol/L".to_owned())].into());
        let profile = patch_profile(&profile, &json!({ "time_zone": null })).unwrap();
        assert!(profile.time_zone.is_empty() && profile.is_test);
    }

    #[test]
    fn time_zone_offset_is_detected_and_old_messages_are_ignored() {
        let now = Timestamp::from_unix_micros(1_790_000_000_000_000);
        let differs = |seconds: i64| {
            let sent_at = now.plus_micros(seconds * MICROS_PER_SECOND);
            SourceRecord::default().with_first_message(Some(sent_at), now).clock_ahead_minutes
        };
        assert_eq!(differs(3_600 - 2), Some(60), "an hour ahead, two seconds in transit");
        assert_eq!(differs(-6 * 3_600 - 40), Some(-360));
        assert_eq!(differs(19_800), Some(330), "India and UTC");
        for none in [0, -30, 50, -7 * 60, 3_600 + 400, -3 * 86_400] {
            assert_eq!(differs(none), None, "{none}");
        }
    }

    #[test]
    fn invalid_profile_is_rejected_with_the_field_name() {
        let wrong = [
            (json!({ "time_zone": "Berlin" }), "time_zone"),
            (json!({ "character_set": "x" }), "character_set"),
            (json!({ "numbers": { "KH": "patient number" } }), "KH"),
            (json!({ "units": { "2345-7": "apples" } }), "apples"),
            (json!({ "zone": "UTC" }), "zone"),
            (json!("UTC"), "object"),
        ];
        for (change, word) in wrong {
            let reason = patch_profile(&SourceProfile::default(), &change).unwrap_err();
            assert!(reason.contains(word), "{reason}");
        }
    }
}
