//! What a resource says about who may see the record: security labels and the patient's consent,
//! in the words of FHIR R4 (`Resource.meta.security`, `Consent`).

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::clinical::ResourceKey;
use crate::time::Timestamp;

/// HL7 v3 codes that say how data must be handled or how reliable it is, not who may see it.
const HANDLING_CODES: [&str; 3] = [
    // ActCode: obligation, refrain and trust policies, and consent directives that grant access.
    "ACCESSCONSCHEME ANONY AOD AUDIT AUDTR AUTHPOL CPLYCC CPLYCD CPLYJPP CPLYOPP CPLYOSP \
     CPLYPOL DECLASSIFYLABEL DEID DELAU DELEPOL DOWNGRDLABEL DRIVLABEL ENCRYPT ENCRYPTR \
     ENCRYPTT ENCRYPTU HUAPRV IMPLIED LABEL MASK MINEC NOAUTH NOCOLLECT NODSCLCD NODSCLCDS \
     NOINTEGRATE NOLIST NOMOU NOORGPOL NOPAT NOPERSISTP NOPP NORDSCLCD NORDSCLCDS NORDSCLW \
     NORELINK NOREUSE NOVIP OPTIN ORCON PERSISTLABEL PRIVMARK PROCESSINLINELABEL PSEUD REDACT \
     TRSTACCRD TRSTAGRE TRSTASSUR TRSTCERT TRSTFWK TRSTMEC UPGRDLABEL",
    // ActReason: purposes of use.
    "BIORCH BTG CAREMGT CLINTRCH CLINTRCHNPC CLINTRCHPC CLINTRL CLMATTCH COC COVAUTH COVERAGE \
     DISASTER DONAT DSRCH ELIGDTRM ELIGVER ENROLLM ERTREAT ETREAT FAMRQT FRAUD GOV HACCRED \
     HCOMPL HDECD HDIRECT HDM HLEGAL HMARKT HOPERAT HOUTCOMS HPAYMT HPRGRP HQUALIMP HRESCH \
     HSYSADMIN HTEST LABELING MEMADMIN METAMGT MILCDM MILDCRG PATADMIN PATRQT PATSFTY PERFMSR \
     POARCH POPHLTH PRECLINTRCH PUBHLTH PWATRNY RECORDMGT REMITADV SUPNWK SYSDEV THREAT TRAIN \
     TRANSRCH TREAT",
    // ObservationValue: integrity.
    "ABSTRED AGGRED ANONYED CLINAST CLINRPT CRYTOHASH DEVAST DEVRPT DIGSIG HCPAST HCPRPT \
     HRELIABLE MAPPED MASKED PACQAST PACQRPT PATAST PATRPT PAYAST PAYRPT PROAST PRORPT PSEUDED \
     REDACTED RELIABLE SDMAST SDMRPT SUBSETTED SYNTAC TRSLT UNCERTREL UNRELIABLE VERSIONED",
];

/// Whether a security label is a handling instruction, which restricts nothing.
#[must_use]
pub fn is_handling_code(code: &str) -> bool {
    HANDLING_CODES.iter().flat_map(|codes| codes.split(' ')).any(|known| known == code)
}

/// What a resource says about access. Most say nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AccessMarks {
    /// Codes of labels that make it more than normally confidential, sorted, each once.
    pub labels: Vec<String>,
    /// The rules of a consent in force.
    pub consent: Option<Provision>,
}

impl AccessMarks {
    /// Whether nothing is said.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.consent.is_none()
    }
}

/// The consents and labels of the other records of a merge.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MergeMarks {
    /// The keys of the other records.
    pub records: BTreeSet<String>,
    /// Their consents.
    pub consents: Vec<Provision>,
    /// Those of them that have labels.
    pub labelled: Vec<LabelledRecord>,
}

/// A record of a merge that has labels.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LabelledRecord {
    /// Its labelled resources, with the labels.
    pub resources: Vec<(ResourceKey, Vec<String>)>,
    /// Its own consents. No other consent can open these labels.
    pub consents: Vec<Provision>,
}

/// [`MergeMarks`] as attached to a state when it is read. They are never stored or sent, and they
/// are not part of the state: two states that differ only in them are equal.
#[derive(Debug, Clone, Default)]
pub struct AttachedMarks(pub Option<Arc<MergeMarks>>);

impl PartialEq for AttachedMarks {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for AttachedMarks {}

/// What a rule of a consent decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ConsentDecision {
    /// Nothing; only its exceptions do.
    Unstated,
    /// Access is refused.
    Deny,
    /// Access is agreed to.
    Permit,
}

/// A rule of a consent: it holds where all of its lists hold, an empty list holds everywhere.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Provision {
    /// What it decides.
    pub stance: ConsentDecision,
    /// From when on.
    pub from: Timestamp,
    /// Until when, exclusive.
    pub until: Timestamp,
    /// People, roles and organisations.
    pub actors: Vec<String>,
    /// Purposes of use (HL7 v3 PurposeOfUse codes).
    pub purposes: Vec<String>,
    /// Labels of what it is about.
    pub labels: Vec<String>,
    /// FHIR types of what it is about.
    pub resource_types: Vec<String>,
    /// Rules within this one that decide otherwise.
    pub exceptions: Vec<Provision>,
}

impl Default for Provision {
    fn default() -> Self {
        Self {
            stance: ConsentDecision::Unstated,
            from: Timestamp::MIN,
            until: Timestamp::MAX,
            actors: Vec::new(),
            purposes: Vec::new(),
            labels: Vec::new(),
            resource_types: Vec::new(),
            exceptions: Vec::new(),
        }
    }
}
