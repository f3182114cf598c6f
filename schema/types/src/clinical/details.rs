//! Details that a sender reports with a result value: bounds, flags, reference ranges and notes.
//! They are not interpreted here.

use serde::{Deserialize, Serialize};

use crate::ids::EntityId;
use crate::phi::Phi;
use crate::time::Timestamp;

/// The relation of a reported number to the true value. For example, a laboratory reports `<0.5`
/// for a value below its measuring range.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub enum Bound {
    /// The number is the exact value.
    #[default]
    Exact,
    /// `<`: the value is less than the number.
    Below,
    /// `<=`: the value is at most the number.
    AtMost,
    /// `>=`: the value is at least the number.
    AtLeast,
    /// `>`: the value is greater than the number.
    Above,
}

impl Bound {
    /// Every bound, in the order of the stable numbers.
    pub const ALL: &'static [Self] =
        &[Self::Exact, Self::Below, Self::AtMost, Self::AtLeast, Self::Above];

    /// Returns the comparator as written in FHIR and HL7 v2. It is empty for an exact value.
    #[must_use]
    pub const fn sign(self) -> &'static str {
        match self {
            Self::Exact => "",
            Self::Below => "<",
            Self::AtMost => "<=",
            Self::AtLeast => ">=",
            Self::Above => ">",
        }
    }

    /// Parses a comparator. `=` and the empty string mean an exact value.
    #[must_use]
    pub fn from_sign(sign: &str) -> Option<Self> {
        match sign.trim() {
            "" | "=" => Some(Self::Exact),
            "<" => Some(Self::Below),
            "<=" | "=<" | "\u{2264}" => Some(Self::AtMost),
            ">=" | "=>" | "\u{2265}" => Some(Self::AtLeast),
            ">" => Some(Self::Above),
            _ => None,
        }
    }
}

/// The sender's interpretation of a result (HL7 table 0078, FHIR interpretation).
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub enum Abnormality {
    /// No recognised interpretation.
    #[default]
    Unstated,
    /// `N`.
    Normal,
    /// `L`: below the reference range.
    Low,
    /// `H`: above the reference range.
    High,
    /// `A`: abnormal, for non-numeric results.
    Abnormal,
    /// `<`: below what the instrument can measure.
    OffScaleLow,
    /// `>`: above what the instrument can measure.
    OffScaleHigh,
    /// `LL`: below the sender's panic limit.
    CriticalLow,
    /// `HH`: above the sender's panic limit.
    CriticalHigh,
    /// `AA`: critically abnormal, for non-numeric results.
    CriticalAbnormal,
}

impl Abnormality {
    /// All variants in the order of their stable numbers, which is also the order of increasing
    /// urgency.
    pub const ALL: &'static [Self] = &[
        Self::Unstated,
        Self::Normal,
        Self::Low,
        Self::High,
        Self::Abnormal,
        Self::OffScaleLow,
        Self::OffScaleHigh,
        Self::CriticalLow,
        Self::CriticalHigh,
        Self::CriticalAbnormal,
    ];

    /// Returns the code in HL7 table 0078 and FHIR. It is empty if there is no interpretation.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::Unstated => "",
            Self::Normal => "N",
            Self::Low => "L",
            Self::High => "H",
            Self::Abnormal => "A",
            Self::OffScaleLow => "<",
            Self::OffScaleHigh => ">",
            Self::CriticalLow => "LL",
            Self::CriticalHigh => "HH",
            Self::CriticalAbnormal => "AA",
        }
    }

    /// Parses an interpretation code. An unrecognised code gives `Unstated`.
    #[must_use]
    pub fn from_code(code: &str) -> Self {
        let code = code.trim().to_ascii_uppercase();
        match code.as_str() {
            "LU" => Self::Low,
            "HU" => Self::High,
            "HX" => Self::OffScaleHigh,
            "LX" => Self::OffScaleLow,
            "HH*" => Self::CriticalHigh,
            "LL*" => Self::CriticalLow,
            _ => Self::ALL.iter().copied().find(|one| one.code() == code).unwrap_or_default(),
        }
    }

    /// Whether the sender itself marked the result as critical.
    #[must_use]
    pub const fn is_critical(self) -> bool {
        matches!(self, Self::CriticalLow | Self::CriticalHigh | Self::CriticalAbnormal)
    }
}

/// Details that a sender reports with a result value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ResultDetails {
    /// The message time (MSH-7). If a result is reported twice, the later report applies. The Unix
    /// epoch means unknown.
    pub stated_at: Timestamp,
    /// Whether the number in `Observation::value` and `Observation::measured` is exact or a bound.
    pub bound: Bound,
    /// The unit of a text value. Quantities contain their own unit.
    pub unit: String,
    /// Abnormal flags as sent.
    pub flags: Vec<String>,
    /// The reference range as sent.
    pub reference_range: String,
    /// Notes on the result, one per line.
    pub note: Phi<String>,
    /// The patient identified in a device's message. Such a value is never reattributed to another
    /// patient (DEV-10).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub named_patient: Option<EntityId>,
}

impl ResultDetails {
    /// Returns the most urgent interpretation among the flags.
    #[must_use]
    pub fn abnormality(&self) -> Abnormality {
        let words = self.flags.iter().map(|flag| Abnormality::from_code(flag));
        words.max().unwrap_or_default()
    }
}
