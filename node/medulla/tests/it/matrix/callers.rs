//! The kinds of caller, and what each of them may see according to
//! `deploy/docs/guides/security.md`.

use std::time::Duration;

use super::entry::{Control, Entry, Interface, Source};
use super::http::{QUIET, TIMEOUT};
use super::markers::Patient::{Erased, Foreign, Hiv, OptOut, Plain, Refusing, South, Vip};
use super::markers::{Kind, Marker, Patient};

/// The built-in policies allow no role to read individual records for research. This additional
/// rule allows it, so that the test can check that every interface applies opt-outs and withholds
/// names.
pub(super) const STUDY_POLICY: &str = r#"
@id("study-nurses-read-for-research")
permit (principal in Role::"study-nurse", action == Action::"read", resource)
when {
  context.purpose == "HRESCH" &&
  (!(resource is Desk) || resource in Group::"clinical-desks" || resource == Desk::"query")
};
"#;
/// The scope of the caller `scoped`.
pub(super) const SCOPE: &str = "patient/Observation.rs?category=laboratory";

/// How a caller authenticates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Credentials {
    None,
    /// An account, and for MLLP and DIMSE a certificate with the same rights.
    Account,
    /// A token of an identity provider.
    Provider,
}

pub(super) struct Caller {
    pub(super) name: &'static str,
    pub(super) credentials: Credentials,
    pub(super) roles: &'static [&'static str],
    pub(super) facilities: &'static [&'static str],
    pub(super) tenant: &'static str,
    pub(super) purpose: &'static str,
    /// The patient specified in the caller's token.
    pub(super) own: Option<Patient>,
    /// The patients whom the caller may see.
    visible: &'static [Patient],
    /// The kinds of their data that the caller may see.
    shows: fn(Kind) -> bool,
    /// Selects the entries that the caller sends. A caller that exists only to test one additional
    /// rule sends just a subset.
    pub(super) sends: fn(&Entry) -> bool,
    /// The patients used in single-patient requests.
    pub(super) reads: &'static [Patient],
    /// The patients to whom the caller sends writes that must have no effect. If empty, the
    /// caller's writes go to disposable patients (`SPARES`).
    pub(super) cannot_write: &'static [Patient],
}

impl Caller {
    pub(super) fn certificate(&self) -> String {
        format!("{}-system", self.name)
    }

    /// Returns the timeout for the first item of a stream. Only clinicians are certain to receive
    /// one.
    pub(super) fn stream_timeout(&self) -> Duration {
        let is_treating = self.roles.contains(&"clinician") && self.purpose == "TREAT";
        if is_treating && self.own.is_none() { TIMEOUT } else { 2 * QUIET }
    }

    pub(super) fn may_see(&self, (patient, kind): Marker, entry: &Entry) -> bool {
        let is_own_organisation = (patient == Foreign) != self.tenant.is_empty();
        let has_role = |role| self.roles.contains(&role);
        match entry.source {
            // The audit log survives an erasure. It identifies a record by its record key. For a
            // failed request it stores the requested key or medical record number, even if that
            // belongs to another organisation.
            Source::AuditLog if has_role("auditor") => {
                let mut colleagues = CALLERS.iter().filter(|caller| caller.tenant == self.tenant);
                let was_requested = colleagues.any(|caller| caller.reads.contains(&patient));
                return (is_own_organisation || was_requested)
                    && matches!(kind, Kind::Key | Kind::Mrn);
            }
            // Critical alerts stay visible despite the security label `V` (very restricted). See
            // `deploy/decisions/020-access-control.md`.
            Source::Alerts if patient == Vip && matches!(kind, Kind::Key | Kind::Alert) => {
                return self.visible.contains(&Hiv)
                    && self.own.is_none()
                    && (self.shows)(Kind::Alert);
            }
            // A quarantined message is not linked to a patient, so no consent or security label
            // applies.
            Source::Quarantine if has_role("operator") => {
                let is_in_message =
                    matches!(kind, Kind::Key | Kind::Name | Kind::Mrn | Kind::Unfiled);
                return is_own_organisation && patient != Erased && is_in_message;
            }
            Source::Records | Source::Alerts | Source::AuditLog | Source::Quarantine => {}
        }
        self.visible.contains(&patient) && (self.shows)(kind)
    }
}

fn mentions(entry: &Entry, words: &str) -> bool {
    words.split('|').any(|word| entry.name.contains(word))
}

fn everything(kind: Kind) -> bool {
    kind != Kind::Unfiled
}

fn unlabelled(kind: Kind) -> bool {
    everything(kind) && kind != Kind::Secret
}

fn for_research(kind: Kind) -> bool {
    unlabelled(kind) && !matches!(kind, Kind::Name | Kind::Mrn)
}

fn for_payment(kind: Kind) -> bool {
    matches!(kind, Kind::Key | Kind::Name | Kind::Mrn | Kind::Stay | Kind::Diagnosis | Kind::Claim)
}

fn in_scope(kind: Kind) -> bool {
    matches!(kind, Kind::Key | Kind::Lab)
}

const EVERYBODY: &[Patient] = &[Plain, Refusing, Hiv, Vip, South, OptOut];
const UNRESTRICTED: &[Patient] = &[Plain, Refusing, Hiv, South, OptOut];
pub(super) const FOR_RESEARCH: &[Patient] = &[Plain, Refusing, Hiv, South];

/// A caller who may neither read nor change any patient.
const OUTSIDER: Caller = Caller {
    name: "",
    credentials: Credentials::Account,
    roles: &[],
    facilities: &[],
    tenant: "",
    purpose: "TREAT",
    own: None,
    visible: &[],
    shows: unlabelled,
    sends: |_| true,
    reads: &[Plain],
    cannot_write: &[Plain],
};

/// The clinician who may see everything. This caller owns the asynchronous responses and exports.
pub(super) const LABELLED: Caller = Caller {
    name: "labelled",
    roles: &["clinician", "labelled-records"],
    visible: EVERYBODY,
    shows: everything,
    reads: &[Hiv, Erased],
    cannot_write: &[],
    ..OUTSIDER
};

/// The same clinician before the erasure.
pub(super) const BEFORE_ERASURE: Caller = Caller {
    visible: &[Plain, Refusing, Hiv, Vip, South, OptOut, Erased],
    reads: &[Erased],
    ..LABELLED
};

/// All callers, with the slowest first.
pub(super) const CALLERS: &[Caller] = &[
    LABELLED,
    Caller {
        name: "refused",
        roles: &["clinician"],
        visible: &[Plain, Hiv, South, OptOut],
        reads: &[Refusing, Vip],
        cannot_write: &[Refusing],
        ..OUTSIDER
    },
    Caller {
        name: "north",
        roles: &["clinician"],
        facilities: &["NORTH"],
        visible: &[Plain, Refusing, Hiv, OptOut],
        reads: &[Hiv, South, Foreign],
        cannot_write: &[South],
        ..OUTSIDER
    },
    Caller {
        name: "study-nurse",
        roles: &["study-nurse"],
        purpose: "HRESCH",
        visible: FOR_RESEARCH,
        shows: for_research,
        sends: |entry| entry.control != Control::None && entry.interface != Interface::Sql,
        reads: &[Hiv, OptOut],
        ..OUTSIDER
    },
    // For this purpose of use, the policies allow queries over all patients but no access to
    // individual records.
    Caller {
        name: "analyst",
        roles: &["clinician", "auditor"],
        purpose: "HOPERAT",
        visible: UNRESTRICTED,
        sends: |entry| {
            mentions(entry, "query|Cohort|acilit|Device.|/sql|SQL patient|SQL obs|SQL access")
        },
        reads: &[Vip],
        ..OUTSIDER
    },
    Caller {
        name: "south",
        roles: &["clinician"],
        facilities: &["SOUTH"],
        visible: &[South],
        ..OUTSIDER
    },
    Caller {
        name: "foreign",
        roles: &["clinician", "labelled-records", "auditor"],
        tenant: "other",
        visible: &[Foreign],
        ..OUTSIDER
    },
    Caller {
        name: "billing",
        roles: &["billing"],
        purpose: "HPAYMT",
        visible: UNRESTRICTED,
        shows: for_payment,
        reads: &[Hiv, Vip],
        ..OUTSIDER
    },
    Caller {
        name: "patient",
        roles: &["patient"],
        purpose: "PATRQT",
        own: Some(Hiv),
        visible: &[Hiv],
        shows: everything,
        reads: &[Hiv, Plain],
        cannot_write: &[Hiv],
        ..OUTSIDER
    },
    Caller {
        name: "records-manager",
        roles: &["records-manager"],
        visible: UNRESTRICTED,
        sends: |entry| mentions(entry, "/corrections|/overlays|/api/v1/patients"),
        reads: &[Vip],
        cannot_write: &[],
        ..OUTSIDER
    },
    Caller {
        name: "privacy-officer",
        roles: &["privacy-officer"],
        purpose: "PATRQT",
        visible: EVERYBODY,
        shows: everything,
        sends: |entry| mentions(entry, "/api/v1/patients|$everything"),
        reads: &[Erased],
        cannot_write: &[],
        ..OUTSIDER
    },
    Caller {
        name: "scoped",
        credentials: Credentials::Provider,
        roles: &["clinician"],
        own: Some(Plain),
        visible: &[Plain],
        shows: in_scope,
        reads: &[Plain, OptOut],
        ..OUTSIDER
    },
    Caller { name: "auditor", roles: &["auditor"], purpose: "HOPERAT", ..OUTSIDER },
    Caller {
        name: "operator",
        roles: &["operator", "administrator"],
        purpose: "HOPERAT",
        reads: &[Plain, Erased],
        ..OUTSIDER
    },
    Caller { name: "researcher", roles: &["researcher"], purpose: "HRESCH", ..OUTSIDER },
    Caller { name: "sender", roles: &["system"], cannot_write: &[], ..OUTSIDER },
    Caller { name: "anonymous", credentials: Credentials::None, ..OUTSIDER },
];
