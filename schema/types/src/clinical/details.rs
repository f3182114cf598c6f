//! What a sender says beside the value of a result: bounds, flags, ranges, notes. What follows from
//! them is not decided here.

use serde::{Deserialize, Serialize};

use crate::ids::EntityId;
use crate::phi::Phi;
use crate::time::Timestamp;

/// How a number stands to what was measured: laboratories report `<0.5` below their range.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub enum Bound {
    /// It is the value.
    #[default]
    Exact,
    /// `<`: the value is less.
    Below,
    /// `<=`: the value is not more.
    AtMost,
    /// `>=`: the value is not less.
    AtLeast,
    /// `>`: the value is more.
    Above,
}

impl Bound {
    /// Every bound, in the order of the stable numbers.
    pub const ALL: &'static [Self] =
        &[Self::Exact, Self::Below, Self::AtMost, Self::AtLeast, Self::Above];

    /// The sign before the number, as FHIR and HL7 v2 write it; empty for a value.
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

    /// The bound of a sign; `=` and nothing are the value itself.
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

/// What the sender says of a result as a whole (HL7 table 0078, FHIR interpretation).
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub enum Abnormality {
    /// Nothing that is known here.
    #[default]
    Unstated,
    /// `N`.
    Normal,
    /// `L`: below the reference range.
    Low,
    /// `H`: above the reference range.
    High,
    /// `A`: abnormal, for results that are no numbers.
    Abnormal,
    /// `<`: below what the instrument can measure.
    OffScaleLow,
    /// `>`: above what the instrument can measure.
    OffScaleHigh,
    /// `LL`: below the sender's panic limit.
    CriticalLow,
    /// `HH`: above the sender's panic limit.
    CriticalHigh,
    /// `AA`: very abnormal, for results that are no numbers.
    CriticalAbnormal,
}

impl Abnormality {
    /// Every word, in the order of the stable numbers: what comes later asks for more attention.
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

    /// The code in HL7 table 0078 and in FHIR; empty when nothing was stated.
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

    /// The word of a code; others say nothing here.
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

/// What a sender says beside the value of a result.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ResultDetails {
    /// When the sender said it (MSH-7): of two statements about one result the later one counts.
    /// The beginning of 1970: not known.
    pub stated_at: Timestamp,
    /// What a number is of the value, in `Observation::value` and `Observation::measured`.
    pub bound: Bound,
    /// The unit of a value that is text; numbers carry their own.
    pub unit: String,
    /// Abnormal flags as sent.
    pub flags: Vec<String>,
    /// The reference range as sent.
    pub reference_range: String,
    /// Notes on the result, one a line.
    pub note: Phi<String>,
    /// The patient that a device's message named. The value never moves to another one (DEV-10).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub named_patient: Option<EntityId>,
}

impl ResultDetails {
    /// What the flags say: the one that asks for most attention.
    #[must_use]
    pub fn abnormality(&self) -> Abnormality {
        let words = self.flags.iter().map(|flag| Abnormality::from_code(flag));
        words.max().unwrap_or_default()
    }
}
