//! The purposes of use for which data may be read. This module does not check who may use which
//! purpose.

use schema_types::error_code::ErrorCode;

/// The HL7 v3 PurposeOfUse codes (2.16.840.1.113883.5.8) for which data may be read, sorted.
/// Marketing (`HMARKT`) is a valid HL7 code but is rejected like an unknown code.
pub const PURPOSES_OF_USE: &[&str] =
    &["ETREAT", "HOPERAT", "HPAYMT", "HRESCH", "HSYSADMIN", "PATRQT", "PUBHLTH", "TREAT"];

/// The purpose of use is missing or not accepted. The error contains no caller-supplied text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the purpose of use is missing or not accepted")]
pub struct PurposeRefused;

impl PurposeRefused {
    /// The error code reported to users.
    pub const CODE: ErrorCode = ErrorCode::PurposeRefused;
}

/// Accepts exactly the codes of [`PURPOSES_OF_USE`].
///
/// # Errors
/// Returns [`PurposeRefused`] for any other text, including an empty string or a code in different
/// letter case.
pub fn check(purpose: &str) -> Result<(), PurposeRefused> {
    PURPOSES_OF_USE.binary_search(&purpose).map(|_| ()).map_err(|_| PurposeRefused)
}

/// The part of a record that is withheld because a purpose of use does not need it (the minimum
/// necessary standard, 45 CFR 164.502(b)).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WithheldData {
    /// Clinical data: measurements, results, scores, alerts and documents. A payer needs the
    /// patient's identity, diagnoses and procedures.
    Findings,
    /// The patient's identity. The remaining data is not de-identified: it still contains dates,
    /// locations and the patient key.
    Identity,
}

impl WithheldData {
    const ALL: [(&'static str, Self); 2] = [("HPAYMT", Self::Findings), ("HRESCH", Self::Identity)];

    /// Returns the data withheld for a purpose of use, if any.
    #[must_use]
    pub fn of(purpose: &str) -> Option<Self> {
        Self::ALL.iter().find(|(known, _)| *known == purpose).map(|(_, needless)| *needless)
    }

    /// Returns the pseudo security label that stands for this category of data in a list of
    /// withheld labels. It starts with a space, so it cannot collide with a FHIR security label.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Findings => " findings",
            Self::Identity => " identity",
        }
    }

    /// Parses a pseudo security label returned by `label`.
    #[must_use]
    pub fn from_label(label: &str) -> Option<Self> {
        Self::ALL.map(|(_, needless)| needless).into_iter().find(|one| one.label() == label)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_codes_are_accepted() {
        assert!(PURPOSES_OF_USE.is_sorted(), "the search needs order");
        for accepted in PURPOSES_OF_USE {
            assert_eq!(check(accepted), Ok(()), "{accepted}");
        }
        for refused in ["", "treat", "TREAT ", "HMARKT", "PurposeOfUse", "curiosity"] {
            assert_eq!(check(refused), Err(PurposeRefused), "{refused}");
        }
    }
}
