//! The named measures that scores, rules and views use: LOINC and IEEE 11073 codes, canonical unit,
//! plausible range and validity period.
//!
//! Sources: LOINC (vital signs, chemistry, haematology), with check digits verified at compile
//! time; the ISO/IEEE 11073-10101 nomenclature as sent in IHE PCD-01; validity periods from
//! `clinical-scores` rule 2. Text results and rare tests are stored as observations without a
//! [`Measure`].

mod check_digit;
mod consciousness;
mod customary_units;
mod range;
mod reading;
mod rounding;

use rust_decimal::Decimal;

use crate::quantity::{Analyte, ConversionError};
use crate::time::{MICROS_PER_DAY, MICROS_PER_HOUR};

pub use consciousness::Acvpu;
pub use range::{ReferenceRange, StatedRange, parse_reference_range};
pub use reading::{MeasureReading, UnitClues};

/// The code system URI of LOINC.
pub const LOINC_SYSTEM: &str = "http://loinc.org";
/// The code system URI of ISO/IEEE 11073-10101.
pub const MDC_SYSTEM: &str = "urn:iso:std:iso:11073:10101";
/// The code system of settings that clinicians enter in Medulla, such as the SpO2 scale.
pub const MEDULLA_SYSTEM: &str = "urn:medulla:measure";

macro_rules! measures {
    ($( $(#[$doc:meta])* $name:ident = $number:literal, $label:literal, $unit:literal,
        $low:literal ..= $high:literal, $validity:expr, $analyte:ident,
        [$($loinc:literal),*], [$($mdc:literal = $name_of_mdc:literal),*]; )*) => {
        /// A named measure. Coded measures use small integers as values.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Measure { $( $(#[$doc])* $name, )* }

        impl Measure {
            /// Every measure, in stable order.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// The number of measures.
            pub const COUNT: usize = Self::ALL.len();

            /// Returns the index in [`Measure::ALL`]. It is not stable, so use it only for
            /// in-memory tables.
            #[must_use]
            pub const fn index(self) -> usize { self as usize }

            /// The stable number in stored data; never reused.
            #[must_use]
            pub const fn number(self) -> u16 { match self { $(Self::$name => $number),* } }

            /// Returns the measure with the given stable number.
            #[must_use]
            pub const fn from_number(number: u16) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }

            /// Short lower-case name with hyphens, for JSON, queries and terminals.
            #[must_use]
            pub const fn label(self) -> &'static str { match self { $(Self::$name => $label),* } }

            /// The UCUM unit in which values are stored.
            #[must_use]
            pub const fn unit(self) -> &'static str { match self { $(Self::$name => $unit),* } }

            /// The inclusive bounds of values possible in a living person, in [`Measure::unit`]. A
            /// value outside them is stored but never scored.
            #[must_use]
            pub const fn plausible(self) -> (i64, i64) {
                match self { $(Self::$name => ($low, $high)),* }
            }

            /// How long a spot value may be used for scoring, in microseconds.
            #[must_use]
            pub const fn validity_micros(self) -> i64 {
                match self { $(Self::$name => $validity),* }
            }

            /// The substance, for molar conversion.
            #[must_use]
            pub const fn analyte(self) -> Analyte {
                match self { $(Self::$name => Analyte::$analyte),* }
            }

            /// Returns the measure for a LOINC code.
            #[must_use]
            pub fn from_loinc(code: &str) -> Option<Self> {
                match code { $( $($loinc => Some(Self::$name),)* )* _ => Self::from_old_code(code) }
            }

            /// Returns the measure for an IEEE 11073-10101 code: context-free (`150456`),
            /// hexadecimal partition and term (`0002-4bb8`), or reference id
            /// (`MDC_PULS_OXIM_SAT_O2`).
            #[must_use]
            pub fn from_mdc(code: &str) -> Option<Self> {
                match code {
                    $( $($mdc | $name_of_mdc => Some(Self::$name),)* )*
                    _ => Self::from_mdc(&to_context_free_code(code)?),
                }
            }

            /// Every LOINC code, the preferred one first.
            #[must_use]
            pub const fn loinc_codes(self) -> &'static [&'static str] {
                match self { $(Self::$name => &[$($loinc),*]),* }
            }

            /// The preferred LOINC code, if LOINC has one.
            #[must_use]
            pub fn loinc(self) -> Option<&'static str> {
                self.loinc_codes().first().copied()
            }
        }

        $( $( const _: () = assert!(check_digit::is_loinc($loinc), $loinc); )* )*
    };
}

const SPOT: i64 = 12 * MICROS_PER_HOUR;
const DAY: i64 = MICROS_PER_DAY;
const SETTING: i64 = 365 * MICROS_PER_DAY;

measures! {
    /// Breaths per minute.
    RespiratoryRate = 1, "respiratory-rate", "/min", 1..=80, SPOT, None,
        ["9279-1", "9303-9", "19840-8", "76270-8", "11291-2"],
        ["151562" = "MDC_RESP_RATE", "151570" = "MDC_AWAY_RESP_RATE",
         "151578" = "MDC_TTHOR_RESP_RATE", "151586" = "MDC_VENT_RESP_RATE",
         "151594" = "MDC_CO2_RESP_RATE"];
    /// Arterial oxygen saturation by pulse oximetry or blood gas, percent.
    OxygenSaturation = 2, "oxygen-saturation", "%", 1..=100, SPOT, None,
        ["59408-5", "2708-6", "20564-1"],
        ["150456" = "MDC_PULS_OXIM_SAT_O2", "150324" = "MDC_SAT_O2_ART"];
    /// Inhaled oxygen flow; above 0 means supplemental oxygen.
    OxygenFlow = 3, "oxygen-flow", "L/min", 0..=100, SPOT, None, ["3151-8"], [];
    /// Inhaled oxygen fraction, percent; above 21 means supplemental oxygen.
    InspiredOxygen = 4, "inspired-oxygen", "%", 15..=100, SPOT, None,
        ["3150-0", "19994-3", "71835-3", "19996-8"], ["152196" = "MDC_CONC_AWAY_O2_INSP"];
    /// Systolic blood pressure.
    SystolicPressure = 5, "systolic-pressure", "mm[Hg]", 1..=350, SPOT, None,
        ["8480-6", "8459-0", "8460-8", "8461-6", "76534-7", "75997-7", "76215-3", "8479-8",
         "11378-7"],
        ["150021" = "MDC_PRESS_BLD_NONINV_SYS", "150301" = "MDC_PRESS_CUFF_SYS",
         "150017" = "MDC_PRESS_BLD_SYS", "150033" = "MDC_PRESS_BLD_ART_SYS",
         "150037" = "MDC_PRESS_BLD_ART_ABP_SYS", "150029" = "MDC_PRESS_BLD_AORT_SYS"];
    /// Diastolic blood pressure.
    DiastolicPressure = 6, "diastolic-pressure", "mm[Hg]", 1..=250, SPOT, None,
        ["8462-4", "8453-3", "8454-1", "8455-8", "76535-4", "75995-1", "76213-8"],
        ["150022" = "MDC_PRESS_BLD_NONINV_DIA", "150302" = "MDC_PRESS_CUFF_DIA",
         "150018" = "MDC_PRESS_BLD_DIA", "150034" = "MDC_PRESS_BLD_ART_DIA",
         "150038" = "MDC_PRESS_BLD_ART_ABP_DIA", "150030" = "MDC_PRESS_BLD_AORT_DIA"];
    /// Mean arterial pressure.
    MeanPressure = 7, "mean-pressure", "mm[Hg]", 1..=300, SPOT, None,
        ["8478-0", "76536-2", "75996-9", "76214-6"],
        ["150023" = "MDC_PRESS_BLD_NONINV_MEAN", "150303" = "MDC_PRESS_CUFF_MEAN",
         "150019" = "MDC_PRESS_BLD_MEAN", "150035" = "MDC_PRESS_BLD_ART_MEAN",
         "150039" = "MDC_PRESS_BLD_ART_ABP_MEAN", "150031" = "MDC_PRESS_BLD_AORT_MEAN"];
    /// Heart or pulse rate.
    HeartRate = 8, "heart-rate", "/min", 1..=350, SPOT, None,
        ["8867-4", "8889-8", "8893-0", "68999-2", "69000-8", "69001-6", "40443-4", "76282-3",
         "11328-2"],
        ["147842" = "MDC_ECG_HEART_RATE", "149530" = "MDC_PULS_OXIM_PULS_RATE",
         "149546" = "MDC_PULS_RATE_NON_INV", "149514" = "MDC_PULS_RATE",
         "149522" = "MDC_BLD_PULS_RATE_INV", "149538" = "MDC_PLETH_PULS_RATE",
         "147850" = "MDC_ECG_CARD_BEAT_RATE_BTB"];
    /// Body temperature.
    BodyTemperature = 9, "body-temperature", "Cel", 15..=45, SPOT, None,
        ["8310-5", "8331-1", "8332-9", "8333-7", "8329-5", "8328-7", "76011-6", "8330-3",
         "8334-5", "75539-7", "76010-8", "11289-6"],
        ["150364" = "MDC_TEMP_BODY", "150344" = "MDC_TEMP", "188424" = "MDC_TEMP_ORAL",
         "188420" = "MDC_TEMP_RECT", "188428" = "MDC_TEMP_EAR", "188452" = "MDC_TEMP_AXILLA",
         "188496" = "MDC_TEMP_AXIL", "150392" = "MDC_TEMP_TYMP", "150368" = "MDC_TEMP_CORE",
         "150372" = "MDC_TEMP_ESOPH", "150380" = "MDC_TEMP_NASOPH", "150348" = "MDC_TEMP_FOLEY",
         "188436" = "MDC_TEMP_BLD", "150352" = "MDC_TEMP_ART"];
    /// Level of consciousness: 0 alert, 1 new confusion, 2 voice, 3 pain, 4 unresponsive.
    Consciousness = 10, "consciousness", "{code}", 0..=4, SPOT, None,
        ["67775-7", "80288-4", "11454-6"], [];
    /// Glasgow coma scale total.
    GlasgowComaScale = 11, "glasgow-coma-scale", "{score}", 3..=15, SPOT, None, ["9269-2"], [];
    /// Which NEWS2 SpO2 scale a clinician chose: 1 or 2.
    OxygenScale = 12, "oxygen-scale", "{code}", 1..=2, SETTING, None, [], [];
    /// Body weight.
    BodyWeight = 13, "body-weight", "kg", 0..=700, SETTING, None,
        ["29463-7", "3141-9", "3142-7", "8335-2", "8350-1", "8351-9", "18833-4"],
        ["188736" = "MDC_MASS_BODY_ACTUAL", "68063" = "MDC_ATTR_PT_WEIGHT"];
    /// Body height.
    BodyHeight = 14, "body-height", "cm", 10..=280, SETTING, None,
        ["8302-2", "3137-7", "3138-5", "8301-4", "8306-3", "8308-9"],
        ["188740" = "MDC_LEN_BODY_ACTUAL", "68060" = "MDC_ATTR_PT_HEIGHT"];
    /// Urine output over the last hour, in mL.
    UrineOutput = 15, "urine-output-hourly", "mL", 0..=5000, DAY, None, ["9187-6"], [];
    /// Creatinine in serum, plasma or blood.
    Creatinine = 20, "creatinine", "mg/dL", 0..=60, 7 * DAY, Creatinine,
        ["2160-0", "38483-4", "14682-9", "59826-8", "77140-2", "21232-4"], [];
    /// White blood cells.
    WhiteCells = 21, "white-cells", "10*9/L", 0..=1000, DAY, None,
        ["6690-2", "26464-8", "804-5", "49498-9"], [];
    /// Immature neutrophils (bands), percent of white cells.
    Bands = 22, "bands", "%", 0..=100, DAY, None, ["764-1", "26508-2", "35332-6"], [];
    /// Arterial carbon dioxide pressure.
    ArterialCarbonDioxide = 23, "arterial-carbon-dioxide", "mm[Hg]", 1..=250, SPOT, None,
        ["2019-8", "32771-8"], ["159752" = "MDC_CONC_PCO2_ART"];
    /// Arterial oxygen pressure.
    ArterialOxygen = 24, "arterial-oxygen", "mm[Hg]", 1..=800, SPOT, None,
        ["2703-7", "19255-9"], ["159756" = "MDC_CONC_PO2_ART"];
    /// Platelets.
    Platelets = 25, "platelets", "10*9/L", 0..=5000, DAY, None,
        ["777-3", "26515-7", "778-1", "49497-1"], [];
    /// Total bilirubin.
    Bilirubin = 26, "bilirubin", "mg/dL", 0..=100, DAY, Bilirubin,
        ["1975-2", "14631-6", "42719-5", "54363-7", "59827-6", "89872-6", "59828-4", "89871-8",
         "77137-8"], [];
    /// International normalised ratio.
    Inr = 27, "inr", "{INR}", 0..=50, DAY, None,
        ["6301-6", "34714-6", "46418-0"], ["160260" = "MDC_RATIO_INR_COAG"];
    /// Sodium.
    Sodium = 28, "sodium", "mmol/L", 50..=250, DAY, MonovalentIon,
        ["2951-2", "2947-0", "32717-1", "39791-9", "39792-7", "41657-8"], [];
    /// Potassium.
    Potassium = 29, "potassium", "mmol/L", 0..=20, DAY, MonovalentIon,
        ["2823-3", "6298-4", "32713-0", "39789-3", "39790-1", "41656-0"], [];
    /// Haemoglobin.
    Haemoglobin = 30, "haemoglobin", "g/dL", 0..=40, DAY, Haemoglobin,
        ["718-7", "30313-1", "20509-6", "55782-7", "14775-1", "30350-3", "30352-9", "59260-0",
         "75928-2"],
        ["160120" = "MDC_CONC_HB_GEN", "159764" = "MDC_CONC_HB_ART"];
    /// Urea nitrogen.
    UreaNitrogen = 31, "urea-nitrogen", "mg/dL", 0..=500, DAY, UreaNitrogen,
        ["3094-0", "6299-2", "22664-7", "14937-7", "59570-2", "12961-9", "12962-7"], [];
    /// Lactate.
    Lactate = 32, "lactate", "mmol/L", 0..=50, DAY, Lactate,
        ["2524-7", "32693-4", "2518-9", "14118-4", "2519-7", "32133-1", "19239-3", "19240-1",
         "59032-3", "30242-2"], [];
    /// Albumin.
    Albumin = 33, "albumin", "g/dL", 0..=15, DAY, None,
        ["1751-7", "61151-7", "61152-5", "2862-1"], [];
    /// Glucose.
    Glucose = 34, "glucose", "mg/dL", 0..=3000, DAY, Glucose,
        ["2345-7", "2339-0", "15074-8", "2340-8", "41653-7", "14749-6", "41651-1", "39481-7",
         "41652-9", "39480-9", "32016-8", "51596-5", "14743-9", "2341-6", "72516-8", "1558-6",
         "14771-0", "1557-8"],
        ["160020" = "MDC_CONC_GLU_GEN", "160184" = "MDC_CONC_GLU_CAPILLARY_WHOLEBLOOD",
         "160188" = "MDC_CONC_GLU_CAPILLARY_PLASMA", "160192" = "MDC_CONC_GLU_VENOUS_WHOLEBLOOD",
         "160196" = "MDC_CONC_GLU_VENOUS_PLASMA", "160200" = "MDC_CONC_GLU_ARTERIAL_WHOLEBLOOD",
         "160204" = "MDC_CONC_GLU_ARTERIAL_PLASMA"];
}

/// Why a value cannot be used as a measure.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MeasureError {
    /// The unit cannot be converted to the measure's unit.
    #[error("unit cannot be converted: {0}")]
    Unit(#[from] ConversionError),
    /// The value is outside the plausible range.
    #[error("value is outside the plausible range")]
    Implausible,
    /// No unit was sent, and the value fits more than one unit.
    #[error("no unit was sent, and more than one is possible")]
    Unstated,
}

impl Measure {
    /// Returns the measure for an observation's code system and code.
    #[must_use]
    pub fn from_code(system: &str, code: &str) -> Option<Self> {
        match system {
            LOINC_SYSTEM
            | "LN"
            | "LOINC"
            | "urn:oid:2.16.840.1.113883.6.1"
            | "2.16.840.1.113883.6.1" => Self::from_loinc(code),
            MDC_SYSTEM
            | "MDC"
            | "MDIL"
            | "urn:oid:2.16.840.1.113883.6.24"
            | "2.16.840.1.113883.6.24" => Self::from_mdc(code),
            MEDULLA_SYSTEM | "MEDULLA" => {
                Self::ALL.iter().copied().find(|measure| measure.label() == code)
            }
            _ => None,
        }
    }

    /// Maps codes that earlier releases used by mistake, so that data containing them remains
    /// readable. They are not valid LOINC codes: their check digits are wrong.
    fn from_old_code(code: &str) -> Option<Self> {
        match code {
            "3150-6" => Some(Self::InspiredOxygen),
            "11454-5" => Some(Self::Consciousness),
            _ => None,
        }
    }

    /// Converts a value to the measure's canonical unit, rounds it to the precision that was sent
    /// and checks its plausibility. An empty unit means the canonical unit, whereas
    /// [`Measure::read`] makes no such assumption. A saturation or fraction of at most 1 with unit
    /// `1` is treated as a ratio.
    ///
    /// # Errors
    /// Returns [`MeasureError`] if the unit cannot be converted or the value is implausible.
    pub fn normalise(self, value: Decimal, unit: &str) -> Result<Decimal, MeasureError> {
        let unit = if unit.is_empty() { self.unit() } else { unit };
        let converted = rounding::convert(value, unit, self)?;
        if self.is_plausible(converted) { Ok(converted) } else { Err(MeasureError::Implausible) }
    }

    /// Returns whether a value in the canonical unit is possible in a living person. Zero is
    /// implausible for weights and most laboratory values, but valid for flows and codes.
    #[must_use]
    pub const fn is_plausible(self, value: Decimal) -> bool {
        let (low, high) = self.plausible();
        let mantissa = value.mantissa();
        // A decimal's scale is at most 28, so a bound multiplied by this power of ten fits in 128
        // bits.
        let one = 10_i128.pow(value.scale());
        let is_inside = low as i128 * one <= mantissa && mantissa <= high as i128 * one;
        is_inside && (mantissa != 0 || self.may_be_zero())
    }

    const fn may_be_zero(self) -> bool {
        matches!(self, Self::OxygenFlow | Self::Consciousness | Self::UrineOutput | Self::Bands)
    }
}

/// Converts a hexadecimal code to its context-free form: `0002-4bb8` becomes `150456`.
fn to_context_free_code(code: &str) -> Option<String> {
    let (partition, term) = code.split_once('-').filter(|_| code.len() == 9)?;
    let partition = u32::from(u16::from_str_radix(partition, 16).ok()?);
    let term = u32::from(u16::from_str_radix(term, 16).ok()?);
    Some(((partition << 16) + term).to_string())
}

#[cfg(test)]
#[path = "measure/measure_test.rs"]
mod tests;
