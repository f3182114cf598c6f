//! The diseases of the Charlson index by ICD-10 code.
//!
//! This is the ICD-10 coding algorithm of Quan 2005, table 1. The lists agree with the public
//! implementations in `comorbidipy` and MIT-LCP/mimic-code. A code belongs to every disease that
//! lists one of its prefixes. `A-B` stands for all prefixes from A to B.

use serde::Serialize;

/// A disease that the Charlson index counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Comorbidity {
    /// Myocardial infarction, including an old infarction.
    MyocardialInfarction,
    /// Congestive heart failure.
    HeartFailure,
    /// Peripheral vascular disease.
    PeripheralVascular,
    /// Cerebrovascular disease.
    Cerebrovascular,
    /// Dementia.
    Dementia,
    /// Chronic pulmonary disease.
    ChronicPulmonary,
    /// Rheumatic or other connective tissue disease.
    Rheumatic,
    /// Peptic ulcer.
    PepticUlcer,
    /// Mild liver disease.
    MildLiver,
    /// Diabetes without chronic complications.
    Diabetes,
    /// Diabetes with chronic complications.
    DiabetesWithComplications,
    /// Hemiplegia or paraplegia.
    Paralysis,
    /// Chronic kidney disease of stage 1 or 2. Quan does not distinguish it from [`Self::Kidney`],
    /// but LACE does.
    MildKidney,
    /// Any other listed kidney disease.
    Kidney,
    /// Any malignancy, including leukaemia and lymphoma, except non-melanoma skin cancer.
    Cancer,
    /// Moderate or severe liver disease.
    SevereLiver,
    /// Metastatic solid tumour.
    MetastaticCancer,
    /// HIV disease.
    Hiv,
}

impl Comorbidity {
    /// Every disease, in the order of Quan's table.
    pub const ALL: &'static [Self] = &[
        Self::MyocardialInfarction,
        Self::HeartFailure,
        Self::PeripheralVascular,
        Self::Cerebrovascular,
        Self::Dementia,
        Self::ChronicPulmonary,
        Self::Rheumatic,
        Self::PepticUlcer,
        Self::MildLiver,
        Self::Diabetes,
        Self::DiabetesWithComplications,
        Self::Paralysis,
        Self::MildKidney,
        Self::Kidney,
        Self::Cancer,
        Self::SevereLiver,
        Self::MetastaticCancer,
        Self::Hiv,
    ];

    /// Returns the lower-case, hyphenated name.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::MyocardialInfarction => "myocardial-infarction",
            Self::HeartFailure => "heart-failure",
            Self::PeripheralVascular => "peripheral-vascular",
            Self::Cerebrovascular => "cerebrovascular",
            Self::Dementia => "dementia",
            Self::ChronicPulmonary => "chronic-pulmonary",
            Self::Rheumatic => "rheumatic",
            Self::PepticUlcer => "peptic-ulcer",
            Self::MildLiver => "mild-liver",
            Self::Diabetes => "diabetes",
            Self::DiabetesWithComplications => "diabetes-with-complications",
            Self::Paralysis => "paralysis",
            Self::MildKidney => "mild-kidney",
            Self::Kidney => "kidney",
            Self::Cancer => "cancer",
            Self::SevereLiver => "severe-liver",
            Self::MetastaticCancer => "metastatic-cancer",
            Self::Hiv => "hiv",
        }
    }

    /// Returns the more severe disease that supersedes this one, if any.
    pub(super) const fn included_in(self) -> Option<Self> {
        match self {
            Self::MildLiver => Some(Self::SevereLiver),
            Self::Diabetes => Some(Self::DiabetesWithComplications),
            Self::MildKidney => Some(Self::Kidney),
            Self::Cancer => Some(Self::MetastaticCancer),
            Self::MyocardialInfarction
            | Self::HeartFailure
            | Self::PeripheralVascular
            | Self::Cerebrovascular
            | Self::Dementia
            | Self::ChronicPulmonary
            | Self::Rheumatic
            | Self::PepticUlcer
            | Self::DiabetesWithComplications
            | Self::Paralysis
            | Self::Kidney
            | Self::SevereLiver
            | Self::MetastaticCancer
            | Self::Hiv => None,
        }
    }

    /// Returns whether Charlson also counts a history of this disease: infarction, stroke or ulcer.
    pub(super) const fn counts_as_history(self) -> bool {
        matches!(self, Self::MyocardialInfarction | Self::Cerebrovascular | Self::PepticUlcer)
    }
}

/// The code prefixes of each disease, without the dot.
const CODES: &[(Comorbidity, &[&str])] = &[
    (Comorbidity::MyocardialInfarction, &["I21-I22", "I252"]),
    (
        Comorbidity::HeartFailure,
        &["I099", "I110", "I130", "I132", "I255", "I420", "I425-I429", "I43", "I50", "P290"],
    ),
    (
        Comorbidity::PeripheralVascular,
        &["I70-I71", "I731", "I738-I739", "I771", "I790", "I792", "K551", "K558-K559", "Z958-Z959"],
    ),
    (Comorbidity::Cerebrovascular, &["G45-G46", "H340", "I60-I69"]),
    (Comorbidity::Dementia, &["F00-F03", "F051", "G30", "G311"]),
    (Comorbidity::ChronicPulmonary, &["I278-I279", "J40-J47", "J60-J67", "J684", "J701", "J703"]),
    (Comorbidity::Rheumatic, &["M05-M06", "M315", "M32-M34", "M351", "M353", "M360"]),
    (Comorbidity::PepticUlcer, &["K25-K28"]),
    (
        Comorbidity::MildLiver,
        &[
            "B18",
            "K700-K703",
            "K709",
            "K713-K715",
            "K717",
            "K73-K74",
            "K760",
            "K762-K764",
            "K768-K769",
            "Z944",
        ],
    ),
    (
        Comorbidity::Diabetes,
        &[
            "E100-E101",
            "E106",
            "E108-E109",
            "E110-E111",
            "E116",
            "E118-E119",
            "E120-E121",
            "E126",
            "E128-E129",
            "E130-E131",
            "E136",
            "E138-E139",
            "E140-E141",
            "E146",
            "E148-E149",
        ],
    ),
    (
        Comorbidity::DiabetesWithComplications,
        &[
            "E102-E105",
            "E107",
            "E112-E115",
            "E117",
            "E122-E125",
            "E127",
            "E132-E135",
            "E137",
            "E142-E145",
            "E147",
        ],
    ),
    (Comorbidity::Paralysis, &["G041", "G114", "G801-G802", "G81-G82", "G830-G834", "G839"]),
    (Comorbidity::MildKidney, &["N181-N182"]),
    (
        Comorbidity::Kidney,
        &[
            "I120",
            "I131",
            "N032-N037",
            "N052-N057",
            "N18",
            "N19",
            "N250",
            "Z490-Z492",
            "Z940",
            "Z992",
        ],
    ),
    (
        Comorbidity::Cancer,
        &[
            "C00-C26", "C30-C34", "C37-C41", "C43", "C45-C58", "C60-C76", "C81-C85", "C88",
            "C90-C97",
        ],
    ),
    (
        Comorbidity::SevereLiver,
        &["I850", "I859", "I864", "I982", "K704", "K711", "K721", "K729", "K765-K767"],
    ),
    (Comorbidity::MetastaticCancer, &["C77-C80"]),
    (Comorbidity::Hiv, &["B20-B22", "B24"]),
];

/// Returns the diseases indicated by an upper-case code without its dot.
pub(super) fn diseases(code: &str) -> impl Iterator<Item = Comorbidity> {
    let listed = CODES.iter().filter(|(_, beginnings)| begins_with(code, beginnings));
    let listed: Vec<Comorbidity> = listed.map(|(disease, _)| *disease).collect();
    let is_mild_kidney = listed.contains(&Comorbidity::MildKidney);
    listed.into_iter().filter(move |disease| *disease != Comorbidity::Kidney || !is_mild_kidney)
}

fn begins_with(code: &str, beginnings: &[&str]) -> bool {
    beginnings.iter().any(|listed| {
        let (from, to) = listed.split_once('-').unwrap_or((listed, listed));
        let beginning = code.get(..from.len());
        // Clinical modifications of ICD-10 can have a letter in place of a digit. Such a code must
        // not match: C4A sorts between C45 and C58 but is not in that range.
        let is_number = |text: &str| text.bytes().skip(1).all(|byte| byte.is_ascii_digit());
        beginning.is_some_and(|text| from <= text && text <= to && is_number(text))
    })
}
