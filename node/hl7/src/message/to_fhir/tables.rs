//! Mappings from HL7 v2 codes to FHIR codes, based on the concept maps of HL7's v2-to-FHIR project.
//! An unmapped code keeps its original code system.

use serde_json::{Value, json};

/// Mapping rows: the HL7 v2 code, then the code and display in the target system.
type Rows = &'static [(&'static str, &'static str, &'static str)];

const ROLE: &str = "http://terminology.hl7.org/CodeSystem/v3-RoleCode";
const CONTACT: &str = "http://terminology.hl7.org/CodeSystem/v2-0131";
/// The code system for a participant's role in an encounter.
pub(super) const PARTICIPATION: &str = "http://terminology.hl7.org/CodeSystem/v3-ParticipationType";

/// Maps HL7 table 0063 to v3 RoleCode.
const RELATIONSHIPS: Rows = &[
    ("SEL", "ONESELF", "self"),
    ("SPO", "SPS", "spouse"),
    ("DOM", "SIGOTHR", "significant other"),
    ("CHD", "CHILD", "child"),
    ("GCH", "GRNDCHILD", "grandchild"),
    ("NCH", "NCHILD", "natural child"),
    ("SCH", "STPCHLD", "step child"),
    ("FCH", "CHLDFOST", "foster child"),
    ("PAR", "PRN", "parent"),
    ("MTH", "MTH", "mother"),
    ("FTH", "FTH", "father"),
    ("GRP", "GRPRN", "grandparent"),
    ("EXF", "EXT", "extended family member"),
    ("SIB", "SIB", "sibling"),
    ("BRO", "BRO", "brother"),
    ("SIS", "SIS", "sister"),
    ("FND", "FRND", "unrelated friend"),
];
/// Maps HL7 table 0063 to table 0131.
const CONTACTS: Rows = &[
    ("EMR", "E", "Employer"),
    ("EMC", "C", "Emergency Contact"),
    ("UNK", "U", "Unknown"),
    ("OTH", "O", "Other"),
];
/// Maps HL7 table 0443 to v3 ParticipationType.
const PROVIDER_ROLES: Rows = &[
    ("AD", "ADM", "admitter"),
    ("AT", "ATND", "attender"),
    ("CP", "CON", "consultant"),
    ("RP", "REF", "referrer"),
];
/// HL7 table 0052.
const DIAGNOSIS_ROLES: Rows = &[("A", "AD", "Admission diagnosis")];
/// HL7 table 0217.
const PRIORITIES: Rows =
    &[("1", "EM", "emergency"), ("2", "UR", "urgent"), ("3", "EL", "elective")];
/// HL7 table 0009.
const ARRANGEMENTS: Rows = &[("A2", "wheel", "Wheelchair")];

/// An HL7 table whose codes are translated to another code system in FHIR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TranslatedTable {
    /// HL7 table 0063: a person's relationship to the patient.
    Relationship,
    /// HL7 table 0443: a provider's role.
    ProviderRole,
    /// HL7 table 0052.
    DiagnosisRole,
    /// HL7 table 0217.
    Priority,
    /// HL7 table 0009.
    Arrangement,
}

impl TranslatedTable {
    const fn tables(self) -> &'static [(&'static str, Rows)] {
        match self {
            Self::Relationship => &[(ROLE, RELATIONSHIPS), (CONTACT, CONTACTS)],
            Self::ProviderRole => &[(PARTICIPATION, PROVIDER_ROLES)],
            Self::DiagnosisRole => {
                &[("http://terminology.hl7.org/CodeSystem/diagnosis-role", DIAGNOSIS_ROLES)]
            }
            Self::Priority => {
                &[("http://terminology.hl7.org/CodeSystem/v3-ActPriority", PRIORITIES)]
            }
            Self::Arrangement => &[(
                "http://terminology.hl7.org/CodeSystem/encounter-special-arrangements",
                ARRANGEMENTS,
            )],
        }
    }

    /// Returns the number of the source HL7 table.
    pub(super) const fn table(self) -> &'static str {
        match self {
            Self::Relationship => "0063",
            Self::ProviderRole => "0443",
            Self::DiagnosisRole => "0052",
            Self::Priority => "0217",
            Self::Arrangement => "0009",
        }
    }

    /// Returns the FHIR coding for a code, if it is mapped.
    pub(super) fn coding(self, code: &str) -> Option<Value> {
        self.tables().iter().find_map(|(system, rows)| {
            let (_, code, display) = rows.iter().find(|(from, _, _)| *from == code)?;
            Some(json!({ "system": system, "code": code, "display": display }))
        })
    }
}

/// HL7 table 0001 as `gender`.
pub(super) const GENDERS: &[(&str, &str)] = &[
    ("F", "female"),
    ("M", "male"),
    ("O", "other"),
    ("A", "other"),
    ("N", "other"),
    ("U", "unknown"),
];
/// HL7 table 0127 as `AllergyIntolerance.category`.
pub(super) const ALLERGY_CATEGORIES: &[(&str, &str)] = &[
    ("DA", "medication"),
    ("FA", "food"),
    ("EA", "environment"),
    ("PA", "environment"),
    ("LA", "environment"),
    ("AA", "biologic"),
];
/// HL7 table 0128 as `AllergyIntolerance.criticality`.
pub(super) const CRITICALITIES: &[(&str, &str)] = &[("SV", "high"), ("MI", "low")];
/// HL7 table 0128 as `AllergyIntolerance.reaction.severity`.
pub(super) const SEVERITIES: &[(&str, &str)] =
    &[("SV", "severe"), ("MO", "moderate"), ("MI", "mild")];
/// HL7 table 0123 as `DiagnosticReport.status`. The maps leave out `A`, `M` and `N`.
pub(super) const REPORT_STATES: &[(&str, &str)] = &[
    ("O", "registered"),
    ("I", "registered"),
    ("S", "registered"),
    ("N", "registered"),
    ("A", "partial"),
    ("R", "partial"),
    ("P", "preliminary"),
    ("M", "preliminary"),
    ("C", "corrected"),
    ("F", "final"),
    ("X", "cancelled"),
];
