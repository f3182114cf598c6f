//! Diagnosis groups for public health surveillance, defined by ICD-10 codes.

/// The groups and their code prefixes.
const GROUPS: [(&str, &[&str]); 6] = [
    ("influenza-like illness", &["J09", "J10", "J11", "J06", "J20", "J21", "J22"]),
    ("pneumonia", &["J12", "J13", "J14", "J15", "J16", "J17", "J18"]),
    ("COVID-19", &["U07"]),
    ("gastroenteritis", &["A00", "A01", "A02", "A03", "A04", "A05", "A06", "A07", "A08", "A09"]),
    ("sepsis", &["A40", "A41", "R65"]),
    ("measles, rubella, mumps, pertussis", &["B05", "B06", "B26", "A37"]),
];

/// Returns the group of an ICD-10 code, or `None` for any other code.
pub(super) fn diagnosis_group(code: &str) -> Option<&'static str> {
    let code = code.trim().to_ascii_uppercase();
    let is_of = |begins: &[&str]| begins.iter().any(|begin| code.starts_with(begin));
    GROUPS.iter().find(|(_, begins)| is_of(begins)).map(|(name, _)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_matched_despite_case_and_suffixes() {
        assert_eq!(diagnosis_group("j10.1"), Some("influenza-like illness"));
        assert_eq!(diagnosis_group("A09.0 "), Some("gastroenteritis"));
        assert_eq!(diagnosis_group("U07.1!"), Some("COVID-19"));
        // A SNOMED CT code.
        assert_eq!(diagnosis_group("840539006"), None);
    }
}
