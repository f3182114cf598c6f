//! Live query columns: the attributes that can be queried without loading an entity, with their
//! stable numbers, names, units and slots in a stored live row.
//!
//! Numbers and slots are append-only. Queries refer to a column by its name or an alias, in snake
//! case. The row encoding is in `schema_wire::live`; each entity builds its own row.

mod dates;

use crate::ids::EntityKind;
use crate::measure::Measure;
use crate::score::ScoreModel;

pub use dates::{packed_date, years_between};

/// The layout version of live rows. Rows are rebuilt from entity state when it is incremented.
pub const ROW_VERSION: u8 = 1;
/// The number of slots in a row.
pub const SLOTS: u8 = 128;

/// The data type of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnType {
    /// Text, compared byte by byte.
    Text,
    /// A number in the column's unit.
    Number,
    /// A timestamp with a resolution of one second.
    Time,
    /// True or false, never missing.
    Truth,
    /// An enumeration of the given values, which sort in the order listed.
    Word(&'static [&'static str]),
}

/// The location of a column's value in a row. A slot contains up to 32 bits; an absent slot
/// represents a missing value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnSlot {
    /// The row key.
    Key,
    /// A slot containing a decimal.
    Decimal(u8),
    /// A slot containing an integer.
    Count(u8),
    /// A slot containing a timestamp.
    Time(u8),
    /// A slot containing a reference to a string.
    Text(u8),
    /// A bit field within a slot: 0 means missing, and `n` means the `n`-th enumeration value.
    Word {
        /// The slot.
        slot: u8,
        /// The lowest bit.
        shift: u8,
        /// The width in bits.
        bits: u8,
    },
    /// One bit of a slot.
    Truth {
        /// The slot.
        slot: u8,
        /// The bit.
        bit: u8,
    },
    /// Completed years since the date in a slot, computed at query time.
    Age(u8),
}

/// A column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Column {
    /// The stable number; never reused.
    pub number: u16,
    /// The name used in queries and results.
    pub name: &'static str,
    /// Other names that queries may use.
    pub aliases: &'static [&'static str],
    /// The data type.
    pub holds: ColumnType,
    /// The UCUM unit of a number; empty when it has none.
    pub unit: &'static str,
    /// The location of the value in the row.
    pub place: ColumnSlot,
    /// A human-readable description.
    pub about: &'static str,
}

/// Slots of a patient's row.
pub mod patient_slot {
    /// First of 40 slots for the latest values, in the order of `Measure::ALL`.
    pub const VALUES: u8 = 0;
    /// First of 40 slots for the timestamps of the latest values.
    pub const TIMES: u8 = 40;
    /// First of 8 slots for each score's lowest possible total, in the order of `ScoreModel::ALL`.
    pub const MINIMA: u8 = 80;
    /// First of 8 slots for each score's highest possible total.
    pub const MAXIMA: u8 = 88;
    /// First of 8 slots for the times at which the scores apply.
    pub const AS_OF: u8 = 96;
    /// The risk band of each score model, three bits per model.
    pub const BANDS: u8 = 104;
    /// Registration, sex, class and the like; see [`flag`].
    pub const FLAGS: u8 = 105;
    /// Date of birth.
    pub const BIRTH: u8 = 106;
    /// Start time of the open encounter.
    pub const ADMITTED_AT: u8 = 107;
    /// Number of open alerts.
    pub const OPEN_ALERTS: u8 = 108;
    /// When the oldest open alert was raised.
    pub const OLDEST_ALERT_AT: u8 = 109;
    /// Total number of observations recorded.
    pub const OBSERVATIONS: u8 = 110;
    /// Time of the latest value.
    pub const OBSERVED_AT: u8 = 111;
    /// When the person died.
    pub const DECEASED_AT: u8 = 112;
    /// Facility of the open encounter.
    pub const FACILITY: u8 = 113;
    /// Ward of the open encounter.
    pub const UNIT: u8 = 114;
    /// Room of the open encounter.
    pub const ROOM: u8 = 115;
    /// Bed of the open encounter.
    pub const BED: u8 = 116;
    /// Hourly NEWS2 trend.
    pub const NEWS2_HOURS: u8 = 117;
    /// Number of unacknowledged open alerts.
    pub const UNANSWERED: u8 = 118;
    /// When the oldest unacknowledged alert was raised.
    pub const UNANSWERED_SINCE: u8 = 119;

    /// Bit offsets of the fields in [`FLAGS`].
    pub mod flag {
        /// Two bits: registration status.
        pub const REGISTRATION: u8 = 0;
        /// Three bits: administrative sex.
        pub const SEX: u8 = 2;
        /// Three bits: class of the open encounter.
        pub const CLASS: u8 = 5;
        /// Two bits: severity of the most urgent open alert.
        pub const SEVERITY: u8 = 8;
        /// One bit: whether the person is in hospital.
        pub const IN_HOSPITAL: u8 = 10;
        /// One bit: whether the person died.
        pub const DECEASED: u8 = 11;
        /// One bit: whether the record was merged into another.
        pub const MERGED: u8 = 12;
        /// One bit: whether the patient record must be loaded before the row is returned. This is
        /// the case if the record has a consent, is entirely restricted or is part of a merge.
        pub const CONSENT: u8 = 13;
        /// One bit: set if the record is neither part of a merge nor has a resource that affects
        /// access.
        pub const PLAIN: u8 = 14;
    }
}

/// Slots of a device's row.
pub mod device_slot {
    /// Key of the associated patient.
    pub const PATIENT: u8 = 0;
    /// When the device was associated with the patient.
    pub const ASSOCIATED_AT: u8 = 1;
    /// Bit 0: whether the device has stopped sending data.
    pub const FLAGS: u8 = 2;
    /// When the device became inactive.
    pub const SILENT_SINCE: u8 = 3;
    /// Battery charge.
    pub const BATTERY: u8 = 4;
    /// When a batch last arrived.
    pub const HEARD_AT: u8 = 5;
    /// Number of samples received.
    pub const SAMPLES: u8 = 6;
    /// Number of sequence numbers initially missed.
    pub const MISSED: u8 = 7;
    /// Number of late or duplicate batches.
    pub const OUT_OF_ORDER: u8 = 8;
    /// Estimated device clock minus hospital clock.
    pub const CLOCK_OFFSET: u8 = 9;
    /// Expected interval between batches.
    pub const INTERVAL: u8 = 10;
}

/// Slots of a facility's row. The counts of empty beds are in the order of `BedStatus`.
pub mod facility_slot {
    /// Inpatients in a ward, in a bed or not.
    pub const OCCUPIED: u8 = 0;
    /// Beds ever seen.
    pub const BEDS: u8 = 1;
    /// Beds with one patient.
    pub const BEDS_OCCUPIED: u8 = 2;
    /// Beds with more than one patient.
    pub const BEDS_IN_CONFLICT: u8 = 3;
    /// Inpatients in a ward without a bed.
    pub const WITHOUT_BED: u8 = 4;
    /// First of six slots that count empty beds by status.
    pub const BEDS_EMPTY: u8 = 5;
}

const REGISTRATIONS: ColumnType = ColumnType::Word(&["provisional", "registered"]);
const SEXES: ColumnType = ColumnType::Word(&["female", "male", "other", "unknown"]);
const CLASSES: ColumnType = ColumnType::Word(&[
    "unknown",
    "inpatient",
    "outpatient",
    "emergency",
    "pre-admission",
    "virtual",
]);
const SEVERITIES: ColumnType = ColumnType::Word(&["warning", "critical"]);
const BANDS: ColumnType = ColumnType::Word(&["normal", "low", "low-medium", "medium", "high"]);
/// The number of bits per model in the bands slot.
pub const BAND_BITS: u8 = 3;

const fn column(
    number: u16,
    name: &'static str,
    holds: ColumnType,
    place: ColumnSlot,
    about: &'static str,
) -> Column {
    Column { number, name, aliases: &[], holds, unit: "", place, about }
}

const fn unit(unit: &'static str, column: Column) -> Column {
    Column { unit, ..column }
}

const fn with_aliases(aliases: &'static [&'static str], column: Column) -> Column {
    Column { aliases, ..column }
}

const fn key(number: u16, about: &'static str) -> Column {
    with_aliases(&["id"], column(number, "key", ColumnType::Text, ColumnSlot::Key, about))
}

const fn text(number: u16, name: &'static str, slot: u8, about: &'static str) -> Column {
    column(number, name, ColumnType::Text, ColumnSlot::Text(slot), about)
}

const fn count(number: u16, name: &'static str, slot: u8, about: &'static str) -> Column {
    unit("1", column(number, name, ColumnType::Number, ColumnSlot::Count(slot), about))
}

const fn decimal(number: u16, name: &'static str, slot: u8, about: &'static str) -> Column {
    column(number, name, ColumnType::Number, ColumnSlot::Decimal(slot), about)
}

const fn time(number: u16, name: &'static str, slot: u8, about: &'static str) -> Column {
    column(number, name, ColumnType::Time, ColumnSlot::Time(slot), about)
}

const fn bool_column(number: u16, name: &'static str, at: (u8, u8), about: &'static str) -> Column {
    column(number, name, ColumnType::Truth, ColumnSlot::Truth { slot: at.0, bit: at.1 }, about)
}

const fn enum_column(
    number: u16,
    name: &'static str,
    words: ColumnType,
    (slot, shift, bits): (u8, u8, u8),
    about: &'static str,
) -> Column {
    column(number, name, words, ColumnSlot::Word { slot, shift, bits }, about)
}

/// Returns the slot of a measure's latest value.
#[must_use]
pub const fn value_slot(measure: Measure) -> u8 {
    patient_slot::VALUES + measure as u8
}

/// Returns the slot of the timestamp of a measure's latest value.
#[must_use]
pub const fn time_slot(measure: Measure) -> u8 {
    patient_slot::TIMES + measure as u8
}

const fn band_bit_field(model: ScoreModel) -> (u8, u8, u8) {
    (patient_slot::BANDS, BAND_BITS * model as u8, BAND_BITS)
}

macro_rules! patient_columns {
    (
        own: [$($own:expr),* $(,)?],
        measures: [$($measure:ident $value:literal [$($alias:literal),*]),* $(,)?],
        scores: [$($model:ident $score:literal),* $(,)?],
    ) => {
        /// The patient columns: demographics and encounter, then the latest value of each measure
        /// (column number 100 + the measure's number for the value, 200 + that number for its
        /// time), then the scores (from 300, ten numbers per model).
        pub const PATIENT: &[Column] = &[
            $($own,)*
            $(
                unit(Measure::$measure.unit(), with_aliases(&[$($alias),*], decimal(
                    100 + Measure::$measure.number(), $value,
                    value_slot(Measure::$measure),
                    concat!("newest ", $value),
                ))),
                time(
                    200 + Measure::$measure.number(), concat!($value, "_at"),
                    time_slot(Measure::$measure),
                    concat!("time of the newest ", $value),
                ),
            )*
            $(
                unit("{score}", with_aliases(
                    &[concat!($score, "_minimum"), concat!($score, "_min")],
                    decimal(
                        300 + 10 * ScoreModel::$model.number(), $score,
                        patient_slot::MINIMA + ScoreModel::$model as u8,
                        concat!("lowest ", $score, " possible given the missing inputs"),
                    ),
                )),
                unit("{score}", with_aliases(
                    &[concat!($score, "_max")],
                    decimal(
                        301 + 10 * ScoreModel::$model.number(), concat!($score, "_maximum"),
                        patient_slot::MAXIMA + ScoreModel::$model as u8,
                        concat!("highest ", $score, " possible given the missing inputs"),
                    ),
                )),
                enum_column(
                    302 + 10 * ScoreModel::$model.number(), concat!($score, "_band"),
                    BANDS,
                    band_bit_field(ScoreModel::$model),
                    concat!("band of the lowest ", $score),
                ),
                time(
                    303 + 10 * ScoreModel::$model.number(), concat!($score, "_as_of"),
                    patient_slot::AS_OF + ScoreModel::$model as u8,
                    concat!("instant for which ", $score, " holds"),
                ),
            )*
        ];
    };
}

patient_columns! {
    own: [
        key(1, "key of the patient"),
        enum_column(2, "registration", REGISTRATIONS,
            (patient_slot::FLAGS, patient_slot::flag::REGISTRATION, 2), "registration status of \
                the patient"),
        text(3, "facility", patient_slot::FACILITY, "facility of the open encounter"),
        with_aliases(&["ward"], text(4, "unit", patient_slot::UNIT, "ward of the open \
            encounter")),
        text(5, "room", patient_slot::ROOM, "room of the open encounter"),
        text(6, "bed", patient_slot::BED, "bed of the open encounter"),
        with_aliases(&["class"], enum_column(7, "encounter_class", CLASSES,
            (patient_slot::FLAGS, patient_slot::flag::CLASS, 3), "class of the open encounter")),
        bool_column(8, "in_hospital", (patient_slot::FLAGS, patient_slot::flag::IN_HOSPITAL),
            "whether there is an open encounter that is neither outpatient nor virtual"),
        time(9, "admitted_at", patient_slot::ADMITTED_AT, "start of the open encounter"),
        unit("a", column(10, "age", ColumnType::Number, ColumnSlot::Age(patient_slot::BIRTH),
            "completed years at the time of the query (UTC)")),
        enum_column(11, "sex", SEXES,
            (patient_slot::FLAGS, patient_slot::flag::SEX, 3), "administrative sex"),
        count(12, "open_alerts", patient_slot::OPEN_ALERTS, "open alerts"),
        with_aliases(&["severity"], enum_column(13, "highest_severity", SEVERITIES,
            (patient_slot::FLAGS, patient_slot::flag::SEVERITY, 2),
            "severity of the most urgent open alert")),
        time(14, "oldest_alert_at", patient_slot::OLDEST_ALERT_AT,
            "when the oldest open alert was raised"),
        with_aliases(&["observations"],
            count(15, "observations_total", patient_slot::OBSERVATIONS,
            "observations ever recorded")),
        time(16, "last_observed_at", patient_slot::OBSERVED_AT,
            "time of the latest value of any measure"),
        bool_column(17, "deceased", (patient_slot::FLAGS, patient_slot::flag::DECEASED),
            "whether the person died"),
        time(18, "deceased_at", patient_slot::DECEASED_AT, "when the person died"),
        bool_column(19, "merged", (patient_slot::FLAGS, patient_slot::flag::MERGED),
            "whether the record was merged into another"),
        text(20, "news2_hours", patient_slot::NEWS2_HOURS,
            "last news2 of each of the 24 hours up to news2_as_of; empty where there is no score"),
        count(21, "unanswered_alerts", patient_slot::UNANSWERED, "unacknowledged open alerts"),
        time(22, "unanswered_since", patient_slot::UNANSWERED_SINCE,
            "when the oldest unacknowledged alert was raised"),
    ],
    measures: [
        RespiratoryRate "respiratory_rate" ["rr"],
        OxygenSaturation "oxygen_saturation" ["spo2"],
        OxygenFlow "oxygen_flow" [],
        InspiredOxygen "inspired_oxygen" ["fio2"],
        SystolicPressure "systolic_pressure" ["systolic", "sbp"],
        DiastolicPressure "diastolic_pressure" ["diastolic", "dbp"],
        MeanPressure "mean_pressure" ["map"],
        HeartRate "heart_rate" ["hr", "pulse"],
        BodyTemperature "body_temperature" ["temperature"],
        Consciousness "consciousness" ["acvpu"],
        GlasgowComaScale "glasgow_coma_scale" ["gcs"],
        OxygenScale "oxygen_scale" [],
        BodyWeight "body_weight" ["weight"],
        BodyHeight "body_height" ["height"],
        UrineOutput "urine_output_hourly" ["urine_output"],
        Creatinine "creatinine" [],
        WhiteCells "white_cells" ["wbc"],
        Bands "bands" [],
        ArterialCarbonDioxide "arterial_carbon_dioxide" ["paco2"],
        ArterialOxygen "arterial_oxygen" ["pao2"],
        Platelets "platelets" [],
        Bilirubin "bilirubin" [],
        Inr "inr" [],
        Sodium "sodium" [],
        Potassium "potassium" [],
        Haemoglobin "haemoglobin" ["hemoglobin"],
        UreaNitrogen "urea_nitrogen" ["bun"],
        Lactate "lactate" [],
        Albumin "albumin" [],
        Glucose "glucose" [],
    ],
    scores: [
        News2 "news2",
        Mews "mews",
        Qsofa "qsofa",
        Sirs "sirs",
        ShockIndex "shock_index",
        KdigoAki "kdigo_aki",
    ],
}

/// The columns of devices.
pub const DEVICE: &[Column] = &[
    key(401, "key of the device"),
    text(402, "patient", device_slot::PATIENT, "key of the associated patient"),
    time(
        403,
        "associated_at",
        device_slot::ASSOCIATED_AT,
        "when the device was associated with the patient",
    ),
    bool_column(
        404,
        "silent",
        (device_slot::FLAGS, 0),
        "whether the device has stopped sending data",
    ),
    time(405, "silent_since", device_slot::SILENT_SINCE, "when the device became inactive"),
    unit("%", count(406, "battery", device_slot::BATTERY, "battery charge")),
    time(407, "last_heard_at", device_slot::HEARD_AT, "when a batch last arrived"),
    count(408, "samples_total", device_slot::SAMPLES, "samples received"),
    count(409, "missed_total", device_slot::MISSED, "sequence numbers initially missed"),
    count(410, "out_of_order_total", device_slot::OUT_OF_ORDER, "late or duplicate batches"),
    unit(
        "s",
        decimal(
            411,
            "clock_offset",
            device_slot::CLOCK_OFFSET,
            "estimated device clock minus hospital clock",
        ),
    ),
    unit(
        "s",
        decimal(412, "batch_interval", device_slot::INTERVAL, "expected interval of batches"),
    ),
];

/// The columns of facilities. Their rows are built at query time.
pub const FACILITY: &[Column] = &[
    key(501, "key of the facility"),
    count(502, "occupied", facility_slot::OCCUPIED, "inpatients in its wards"),
    count(503, "beds", facility_slot::BEDS, "beds ever seen"),
    count(504, "beds_occupied", facility_slot::BEDS_OCCUPIED, "beds with one patient"),
    count(505, "beds_in_conflict", facility_slot::BEDS_IN_CONFLICT, "beds with several patients"),
    count(506, "without_bed", facility_slot::WITHOUT_BED, "inpatients without a bed"),
    count(507, "beds_ready", facility_slot::BEDS_EMPTY, "empty beds that are ready"),
    count(508, "beds_reserved", facility_slot::BEDS_EMPTY + 1, "empty beds that are reserved"),
    count(509, "beds_dirty", facility_slot::BEDS_EMPTY + 2, "empty beds not cleaned"),
    count(510, "beds_cleaning", facility_slot::BEDS_EMPTY + 3, "empty beds being cleaned"),
    count(511, "beds_blocked", facility_slot::BEDS_EMPTY + 4, "empty beds out of use"),
    count(512, "beds_closed", facility_slot::BEDS_EMPTY + 5, "empty beds not staffed"),
];

/// Returns the columns of an entity kind.
#[must_use]
pub const fn columns(kind: EntityKind) -> &'static [Column] {
    match kind {
        EntityKind::Patient => PATIENT,
        EntityKind::Device => DEVICE,
        EntityKind::Facility => FACILITY,
    }
}

const _: () = assert!(Measure::ALL.len() <= 40 && ScoreModel::ALL.len() <= 8);

#[cfg(test)]
#[path = "live_test.rs"]
mod tests;
