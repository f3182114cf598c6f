//! The tables of every lake. Names of people, findings, what happened in wards, and accesses lie in
//! folders of their own, so that a site can give rights to each.

use crate::privacy::{self, Protection};
use crate::shape::ColumnKind::{Bytes, Date, Flag, Instant, Number, Text, Whole};
use crate::shape::{CONTEXT_KEYS, Period, Shape};

/// Who people are.
pub const PEOPLE: &str = "people";
/// What groups of people are told apart by: age, sex, where they live. Without names, but together
/// it can point to somebody, and so it lies in a folder of its own.
pub const POPULATION: &str = "population";
/// What was found, under keys that name nobody.
pub const FINDINGS: &str = "findings";
/// What wards were like.
pub const OPERATIONS: &str = "operations";
/// Who saw and changed what.
pub const ACCESSES: &str = "accesses";
/// Messages as they came, sealed.
pub const RAW: &str = "raw";
/// Consents and labels, which only the node reads.
pub const PRIVACY: &str = "privacy";
/// About the lake itself.
pub const ABOUT: &str = "about";
/// Every area.
pub(crate) const AREAS: [&str; 8] =
    [PEOPLE, POPULATION, FINDINGS, OPERATIONS, ACCESSES, RAW, PRIVACY, ABOUT];

/// Which versions of all tables belong together.
pub const LAKE_SNAPSHOT: &str = "lake_snapshot";
/// The column that names a record of a person, who can have several.
pub const RECORD_KEY: &str = "record_key";

/// Tables whose older rows cannot be derived from the journals again. A rebuild retains them.
pub(crate) const NOT_DERIVED: [&str; 2] = ["fact_census_hour", "model_result"];

/// A person.
#[must_use]
pub fn patient() -> Shape {
    let columns = [
        ("patient_id", Text),
        ("identifiers", Text),
        ("family", Text),
        ("given", Text),
        ("birth_date", Text),
        ("sex", Text),
        ("address", Text),
        ("phone", Text),
        ("deceased_at", Instant),
        ("is_deceased", Flag),
        ("registration", Text),
        ("merged_into_key", Text),
        ("committed_version", Whole),
    ];
    Shape::new((PEOPLE, Protection::Identifying), "patient", Period::Ever, &columns)
}

/// A record of a person, under the key of the person whom it is about by now: that of the record
/// itself, or of the one that it was merged into.
#[must_use]
pub fn person() -> Shape {
    let columns = [
        (RECORD_KEY, Text),
        ("birth_date", Date),
        ("sex", Text),
        ("postal_code", Text),
        ("deceased_on", Date),
        ("is_deceased", Flag),
        ("committed_version", Whole),
    ];
    Shape::new((POPULATION, Protection::Row), "person", Period::Ever, &columns)
}

/// A stay or visit.
#[must_use]
pub fn encounter() -> Shape {
    let columns = [
        ("encounter_key", Text),
        ("class", Text),
        ("status", Text),
        ("facility", Text),
        ("start_at", Instant),
        ("end_at", Instant),
        ("committed_version", Whole),
    ];
    Shape::new((FINDINGS, Protection::Row), "encounter", Period::Month, &columns)
}

/// The time in one place of a stay.
#[must_use]
pub fn stay() -> Shape {
    let columns = [
        ("encounter_key", Text),
        ("facility", Text),
        ("unit", Text),
        ("room", Text),
        ("bed", Text),
        ("class", Text),
        ("start_at", Instant),
        ("end_at", Instant),
        ("committed_version", Whole),
    ];
    Shape::new((FINDINGS, Protection::Row), "stay", Period::Month, &columns)
}

/// A value that was measured or stated.
#[must_use]
pub fn observation() -> Shape {
    let columns = [
        ("encounter_key", Text),
        ("observation_id", Text),
        ("effective_at", Instant),
        ("received_at", Instant),
        ("system", Text),
        ("code", Text),
        ("display", Text),
        ("category", Text),
        ("status", Text),
        ("value", Number),
        ("value_text", Text),
        ("unit", Text),
        ("measure", Text),
        ("measured_value", Number),
        ("device_key", Text),
        ("source", Text),
        ("facility", Text),
        ("unit_of_care", Text),
        ("committed_version", Whole),
        (CONTEXT_KEYS, Text),
    ];
    Shape::new((FINDINGS, Protection::Row), "observation", Period::Day, &columns)
}

/// A value of an Observation that names no patient, and a device that was never associated with
/// one.
#[must_use]
pub fn device_observation() -> Shape {
    Shape { name: "device_observation".to_owned(), ..observation() }
}

/// A result of a risk model.
#[must_use]
pub fn score() -> Shape {
    let columns = [
        ("time", Instant),
        ("facility", Text),
        ("unit", Text),
        ("name", Text),
        ("model_version", Whole),
        ("minimum", Number),
        ("maximum", Number),
        ("band", Text),
        ("is_complete", Flag),
        ("committed_version", Whole),
    ];
    Shape::new((FINDINGS, Protection::Record), "fact_score", Period::Day, &columns)
}

/// What a learned model on trial said of somebody in a bed, with the values that it was made from.
#[must_use]
pub fn model_result() -> Shape {
    let columns = [
        ("time", Instant),
        ("facility", Text),
        ("unit", Text),
        ("name", Text),
        ("fingerprint", Text),
        ("status", Text),
        ("probability", Number),
        ("calibrated", Number),
        ("features", Text),
        ("committed_version", Whole),
    ];
    Shape::new((FINDINGS, Protection::Record), "model_result", Period::Day, &columns)
}

/// An alert, as it stands.
#[must_use]
pub fn alert() -> Shape {
    let columns = [
        ("time", Instant),
        ("facility", Text),
        ("unit", Text),
        ("condition", Text),
        ("severity", Text),
        ("status", Text),
        ("trigger", Number),
        ("observed_at", Instant),
        ("opened_at", Instant),
        ("answered_at", Instant),
        ("acknowledged_at", Instant),
        ("acknowledged_by", Text),
        ("resolved_at", Instant),
        ("escalations", Whole),
        ("suppressed", Whole),
        ("calls", Whole),
        ("committed_version", Whole),
    ];
    Shape::new((FINDINGS, Protection::Record), "fact_alert", Period::Month, &columns)
}

/// How full a ward was at a full hour.
#[must_use]
pub fn census_hour() -> Shape {
    let columns = [
        ("time", Instant),
        ("facility", Text),
        ("unit", Text),
        ("occupied", Whole),
        ("beds", Whole),
        ("committed_version", Whole),
    ];
    Shape::new((OPERATIONS, Protection::Public), "fact_census_hour", Period::Day, &columns)
}

/// A record of the audit log.
#[must_use]
pub fn access() -> Shape {
    let columns = [
        ("time", Instant),
        ("principal", Text),
        ("purpose", Text),
        ("action", Text),
        ("operation", Text),
        ("outcome", Text),
        ("about", Text),
        ("source", Text),
        ("shard", Whole),
        ("place", Whole),
        ("committed_version", Whole),
    ];
    Shape::new((ACCESSES, Protection::AuditLog), "access", Period::Day, &columns)
}

/// A message as it came. The payload is sealed with a key of its patient, which is in the store
/// alone: 12 bytes of nonce, then the message under AES-256-GCM with its tag.
#[must_use]
pub fn raw_message() -> Shape {
    let columns = [
        ("received_at", Instant),
        ("source", Text),
        ("format", Text),
        ("message_id", Text),
        ("sha256", Text),
        ("payload", Bytes),
        ("committed_version", Whole),
    ];
    Shape::new((RAW, Protection::Record), "raw_message", Period::Day, &columns)
}

/// Which versions of all tables belong together.
#[must_use]
pub fn lake_snapshot() -> Shape {
    let columns = [
        ("version", Whole),
        ("committed_at", Instant),
        ("table", Text),
        ("folder", Text),
        ("delta_version", Whole),
        ("rows", Whole),
    ];
    Shape::new((ABOUT, Protection::Public), LAKE_SNAPSHOT, Period::Day, &columns)
}

/// All of them but the last.
#[must_use]
pub fn all() -> Vec<Shape> {
    vec![
        patient(),
        person(),
        encounter(),
        stay(),
        observation(),
        device_observation(),
        score(),
        alert(),
        census_hour(),
        access(),
        raw_message(),
        model_result(),
        crate::rejected::shape(),
        privacy::index::shape(),
    ]
}
