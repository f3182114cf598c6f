//! Access restrictions that a resource places on a record: security labels and patient consent, as
//! in FHIR R4 (`Resource.meta.security`, `Consent`).

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::clinical::ResourceKey;
use crate::time::Timestamp;

/// HL7 v3 codes that describe the handling or reliability of data and do not restrict access.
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

/// The security labels and consent rules of a resource. Empty for most resources.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AccessMarks {
    /// The codes of labels that raise confidentiality above normal, sorted and deduplicated.
    pub labels: Vec<String>,
    /// The rules of a consent in force.
    pub consent: Option<Provision>,
}

impl AccessMarks {
    /// Returns whether there are no labels and no consent.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.consent.is_none()
    }
}

/// The consents and security labels of the other patient records that are merged with this one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MergeMarks {
    /// The keys of the other records.
    pub records: BTreeSet<String>,
    /// The facilities of their encounters.
    pub facilities: BTreeSet<String>,
    /// Their consents.
    pub consents: Vec<Provision>,
    /// The records that have security labels.
    pub labelled: Vec<LabelledRecord>,
}

/// A merged patient record that has security labels.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LabelledRecord {
    /// Its labelled resources, with the labels.
    pub resources: Vec<(ResourceKey, Vec<String>)>,
    /// The record's own consents. No other consent can grant access to data with these labels.
    pub consents: Vec<Provision>,
}

/// The [`MergeMarks`] (consents and labels of merged records) that are attached to a patient's
/// state when it is read. They are never stored or sent, and are ignored when states are compared.
#[derive(Debug, Clone, Default)]
pub struct AttachedMarks(pub Option<Arc<MergeMarks>>);

impl PartialEq for AttachedMarks {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for AttachedMarks {}

/// The decision of a consent rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ConsentDecision {
    /// No decision; only the rule's exceptions apply.
    Unstated,
    /// Access is denied.
    Deny,
    /// Access is permitted.
    Permit,
}

/// A consent rule. It applies if all its lists match; an empty list matches everything.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Provision {
    /// The decision.
    pub stance: ConsentDecision,
    /// The start of the validity period.
    pub from: Timestamp,
    /// The end of the validity period, exclusive.
    pub until: Timestamp,
    /// People, roles and organisations.
    pub actors: Vec<String>,
    /// Purposes of use (HL7 v3 PurposeOfUse codes).
    pub purposes: Vec<String>,
    /// The security labels of the data that the rule covers.
    pub labels: Vec<String>,
    /// The FHIR resource types that the rule covers.
    pub resource_types: Vec<String>,
    /// Nested rules that override this one.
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
