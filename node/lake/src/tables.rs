//! The built-in tables. Patient identities, clinical data, ward operations and audit records are in
//! separate folders (areas), so that a site can grant access to each separately.

use crate::privacy::{self, PRIVACY};
use crate::protection::Protection;
use crate::shape::ColumnKind::{Bytes, Date, Flag, Instant, Number, Text, Whole};
use crate::shape::{CONTEXT_KEYS, Period, Shape};

/// The area for patient identities.
pub const PEOPLE: &str = "people";
/// The area for population attributes: age, sex and place of residence. It contains no names, but
/// the combination can identify a person, so it is a separate folder.
pub const POPULATION: &str = "population";
/// The area for clinical data, under pseudonymous keys.
pub const FINDINGS: &str = "findings";
/// The area for ward operations.
pub const OPERATIONS: &str = "operations";
/// The area for the audit log.
pub const ACCESSES: &str = "accesses";
/// The area for raw messages, which are encrypted.
pub const RAW: &str = "raw";
/// The area for metadata about the lake.
pub const ABOUT: &str = "about";
/// Every area.
pub(crate) const AREAS: [&str; 8] =
    [PEOPLE, POPULATION, FINDINGS, OPERATIONS, ACCESSES, RAW, PRIVACY, ABOUT];

/// The name of the table that records which versions of all tables are consistent.
pub const LAKE_SNAPSHOT: &str = "lake_snapshot";
/// The column that identifies a record. One person can have several records.
pub const RECORD_KEY: &str = "record_key";

/// Tables whose older rows cannot be derived from the journals again. A rebuild retains them.
pub(crate) const NOT_DERIVED: [&str; 2] = ["fact_census_hour", "model_result"];

/// Returns the schema of `patient`: one row per patient.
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
    Shape::new(PEOPLE, Protection::Identifying, "patient", Period::Ever, &columns)
}

/// Returns the schema of `person`: one row per patient record. Its `patient_key` is that of the
/// surviving record, which is the record itself unless it was merged into another.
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
    Shape::new(POPULATION, Protection::Row, "person", Period::Ever, &columns)
}

/// Returns the schema of `encounter`: one row per inpatient stay or visit.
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
    Shape::new(FINDINGS, Protection::Row, "encounter", Period::Month, &columns)
}

/// Returns the schema of `stay`: one row per period of an encounter spent in one location.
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
    Shape::new(FINDINGS, Protection::Row, "stay", Period::Month, &columns)
}

/// Returns the schema of `observation`: one row per measured or reported value.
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
    Shape::new(FINDINGS, Protection::Row, "observation", Period::Day, &columns)
}

/// Returns the schema of `device_observation`: values of Observations without a patient, from
/// devices that were never associated with one.
#[must_use]
pub fn device_observation() -> Shape {
    Shape { name: "device_observation".to_owned(), ..observation() }
}

/// Returns the schema of `fact_score`: one row per result of a risk model.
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
    Shape::new(FINDINGS, Protection::Record, "fact_score", Period::Day, &columns)
}

/// Returns the schema of `model_result`: predictions of models in shadow mode for patients in beds,
/// with their input features.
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
    Shape::new(FINDINGS, Protection::Record, "model_result", Period::Day, &columns)
}

/// Returns the schema of `fact_alert`: one row per alert, in its current state.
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
    Shape::new(FINDINGS, Protection::Record, "fact_alert", Period::Month, &columns)
}

/// Returns the schema of `fact_census_hour`: the occupancy of each ward at each full hour.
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
    Shape::new(OPERATIONS, Protection::Public, "fact_census_hour", Period::Day, &columns)
}

/// Returns the schema of `access`: one row per audit record.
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
    Shape::new(ACCESSES, Protection::AuditLog, "access", Period::Day, &columns)
}

/// Returns the schema of `raw_message`: messages as received. The payload is encrypted with a
/// per-patient key that exists only in the store. It consists of a 12-byte nonce, then the
/// AES-256-GCM ciphertext and its tag.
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
    Shape::new(RAW, Protection::Record, "raw_message", Period::Day, &columns)
}

/// Returns the schema of `lake_snapshot`, which records which versions of all tables are
/// consistent.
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
    Shape::new(ABOUT, Protection::Public, LAKE_SNAPSHOT, Period::Day, &columns)
}

/// Returns the schemas of all built-in tables except `lake_snapshot`.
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
        shape(),
        privacy::index::shape(),
    ]
}

/// Returns the schema of `lake_error`.
#[must_use]
pub fn shape() -> Shape {
    let columns = [
        (TABLE_NAME, Text),
        (SOURCE, Text),
        ("resource", Text),
        (CODE, Text),
        ("reason", Text),
        ("committed_version", Whole),
    ];
    Shape::new(FINDINGS, Protection::Row, LAKE_ERROR, Period::Ever, &columns)
}

/// The name of the table that lists input which could not be turned into rows.
pub const LAKE_ERROR: &str = "lake_error";

/// The column of `lake_error` that names the affected table.
pub(crate) const TABLE_NAME: &str = "table_name";

/// The column that contains the [`Source`].
pub(crate) const SOURCE: &str = "source";

/// The column that contains the error code.
pub(crate) const CODE: &str = "code";
