//! The identity decision (ID-1): whether an input is about an existing patient, a new patient, or
//! conflicts with the records that its identifiers lead to.
//!
//! Every gateway looks up the candidates and calls [`decide`]. The patient actor calls
//! [`contradiction`] again in the commit, because the record may have changed since the lookup.
//! `actors/matching/README.md` describes the rules.

pub mod demographics;
mod identifier;

use std::cmp::Reverse;

use identifier::{Link, record_numbers_differ};

use crate::identity::demographics::{Differences, Support};

pub use crate::identity::demographics::{Traits, contradiction, overrides_record_number};
pub use identifier::{IdentifierKind, PatientIdentifier};

/// The changes that an input may make to the demographics of its patient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Intent {
    /// The input only refers to its patient: a result, document, claim, image or table row.
    Reference,
    /// The input registers, admits or transfers the patient. It may update details, but is compared
    /// as strictly as a reference.
    Registration,
    /// The input updates the demographics: ADT^A08 or a FHIR Patient. It may correct the name or
    /// the birth date, but not replace the person.
    Update,
    /// A registration or update whose source timestamp is older than the record's current name.
    Superseded,
}

impl Intent {
    const fn may_correct(self) -> bool {
        matches!(self, Self::Update | Self::Superseded)
    }
}

/// Why an input cannot be attached to a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contradiction {
    /// The name is another person's.
    Name,
    /// The birth date is another person's.
    BirthDate,
    /// Several of name, birth date, sex and national number differ.
    Demographics,
    /// The birth order is that of a twin.
    BirthOrder,
    /// The same assigning authority issued a different record number.
    RecordNumber,
    /// The identifier is not specific to one person, and the demographics do not confirm the match.
    Unconfirmed,
    /// The identifiers lead to different people.
    Ambiguous,
}

impl Contradiction {
    /// Returns the reason for use in an error message. It contains no patient data (PHI-1).
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Name => "the identifier belongs to a patient with a different name",
            Self::BirthDate => "the identifier belongs to a patient with a different birth date",
            Self::Demographics => "the identifier belongs to a patient with different demographics",
            Self::BirthOrder => "the identifier belongs to a twin with a different birth order",
            Self::RecordNumber => {
                "the identifier belongs to a patient with a different medical record number"
            }
            Self::Unconfirmed => {
                "the identifier is a placeholder or may be shared, and name and birth date do not \
                 confirm the patient"
            }
            Self::Ambiguous => "the identifiers belong to different patients",
        }
    }
}

/// The patient as described by an input.
#[derive(Debug, Clone)]
pub struct Subject {
    /// The identifiers, the preferred one first.
    pub identifiers: Vec<PatientIdentifier>,
    /// The demographics.
    pub traits: Traits,
}

impl Subject {
    /// Returns the index of the primary identifier: the first record number, otherwise the first
    /// other identifier, otherwise the first placeholder. The key of a new record is derived from
    /// this identifier.
    #[must_use]
    pub fn primary(&self) -> Option<usize> {
        let rank = |one: &PatientIdentifier| (one.is_placeholder(), !one.kind().is_record_number());
        (0..self.identifiers.len()).min_by_key(|at| rank(&self.identifiers[*at]))
    }
}

/// An existing patient who has the same value as one of the input's identifiers.
#[derive(Debug, Clone)]
pub struct Candidate {
    /// The identifiers of all records of the patient.
    pub identifiers: Vec<PatientIdentifier>,
    /// The demographics of each record; there are several after a merge.
    pub records: Vec<Traits>,
    /// The changes that the input may make to this patient's demographics.
    pub intent: Intent,
}

/// The outcome of the identity decision. The numbers are indexes into the list of candidates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The input is about this candidate.
    Match {
        /// The patient.
        candidate: usize,
        /// Other candidates that should be reviewed as possible duplicates.
        review: Vec<usize>,
    },
    /// The input is about none of the candidates.
    NewPatient {
        /// Candidates that should be reviewed as possible duplicates.
        review: Vec<usize>,
    },
    /// The input must not be stored until a reviewer has resolved the conflict.
    Conflict(Contradiction),
}

/// How one candidate relates to the input.
struct Assessment {
    candidate: usize,
    link: Link,
    support: Support,
    has_other_record_number: bool,
    /// The reason the input cannot be attached to the candidate, or `None` if it can.
    objection: Option<Contradiction>,
}

/// Decides which patient an input is about.
#[must_use]
pub fn decide(subject: &Subject, candidates: &[Candidate]) -> Decision {
    let Some(primary) = subject.primary() else { return Decision::NewPatient { review: vec![] } };
    let reused: Vec<bool> =
        subject.identifiers.iter().map(|one| is_reused(one, candidates)).collect();
    let assess = |(at, candidate): (usize, &Candidate)| {
        let link = Link::strongest(&subject.identifiers, primary, &reused, &candidate.identifiers);
        Some(assess(subject, at, candidate, link?))
    };
    let mut all: Vec<Assessment> = candidates.iter().enumerate().filter_map(assess).collect();
    all.sort_by_key(|one| (Reverse(one.link.rank()), Reverse(one.support)));
    let review = |except: Option<usize>| {
        let is_listed = |one: &&Assessment| {
            Some(one.candidate) != except
                && (one.link.kind == IdentifierKind::MedicalRecord && one.link.is_exact
                    || one.support > Support::Contradicts && !one.link.is_shared)
        };
        all.iter().filter(is_listed).map(|one| one.candidate).collect()
    };
    let Some(best) = all.iter().find(|one| one.objection.is_none()) else {
        let conflict = all.iter().find(|one| blocks_new_patient(one, candidates));
        return match conflict.and_then(|one| one.objection) {
            Some(objection) => Decision::Conflict(objection),
            None => Decision::NewPatient { review: review(None) },
        };
    };
    match all.iter().find_map(|other| objection_of_rival(best, other, candidates)) {
        Some(objection) => Decision::Conflict(objection),
        None => Decision::Match { candidate: best.candidate, review: review(Some(best.candidate)) },
    }
}

/// Checks an input against a patient that the sender selected by other means than the input's
/// identifiers, such as a search condition. Returns the contradiction, or `None` if there is none.
#[must_use]
pub fn verify(subject: &Subject, candidate: &Candidate) -> Option<Contradiction> {
    let (own, theirs) = (&subject.identifiers, &candidate.identifiers);
    let reused = vec![false; own.len()];
    let link = subject.primary().and_then(|primary| Link::strongest(own, primary, &reused, theirs));
    if let Some(link) = link {
        return assess(subject, 0, candidate, link).objection;
    }
    // If the input and the candidate both have identifiers but share none, different demographics
    // could be a correction or could be a sibling's. Apply the strict rules of `Intent::Reference`.
    let intent =
        if own.is_empty() || theirs.is_empty() { candidate.intent } else { Intent::Reference };
    let (support, contradicted) = compare(subject, candidate, intent);
    let has_placeholder = own.iter().any(|one| theirs.iter().any(|other| one.is_same(other)));
    // An id from another system may equal one of ours by chance, so an `Intent::Reference` input
    // with doubtful demographics is not accepted.
    let is_doubtful = candidate.intent == Intent::Reference && support < Support::Neutral;
    let is_unconfirmed = is_doubtful || has_placeholder && support < Support::Confirms;
    contradicted
        .or_else(|| record_numbers_differ(own, theirs).then_some(Contradiction::RecordNumber))
        .or_else(|| is_unconfirmed.then_some(Contradiction::Unconfirmed))
}

/// Compares the input's demographics with the candidate's best-fitting record.
fn compare(
    subject: &Subject,
    candidate: &Candidate,
    intent: Intent,
) -> (Support, Option<Contradiction>) {
    // If the patient has an identified record, skip merged records that have no name or only an
    // alias, because they could hide a contradiction with the identified record.
    let is_identified = |record: &Traits| record.describes_person() && !record.is_unidentified();
    let has_identified = candidate.records.iter().any(is_identified);
    let is_alias = |record: &Traits| record.is_unidentified() && subject.traits.is_unidentified();
    let compared = candidate.records.iter().filter_map(|record| {
        let differences = Differences::between(record, &subject.traits);
        let intent =
            if is_identified(record) || !has_identified { intent } else { Intent::Reference };
        (!has_identified || is_identified(record) || is_alias(record))
            .then(|| (differences.support(), differences.contradiction(intent)))
    });
    compared
        .max_by_key(|(support, by)| (by.is_none(), *support))
        .unwrap_or((Support::Neutral, None))
}

/// Returns whether different people have this identifier, in which case it is treated as a
/// placeholder.
fn is_reused(identifier: &PatientIdentifier, candidates: &[Candidate]) -> bool {
    let carries = |one: &&Candidate| one.identifiers.iter().any(|own| own.is_same(identifier));
    let carriers: Vec<&Candidate> = candidates.iter().filter(carries).collect();
    carriers.iter().skip(1).any(|other| are_different_people(carriers[0], other))
}

fn are_different_people(one: &Candidate, other: &Candidate) -> bool {
    let differs =
        |a: &Traits| other.records.iter().all(|b| contradiction(a, b, Intent::Reference).is_some());
    one.records.iter().all(differs)
}

fn assess(subject: &Subject, at: usize, candidate: &Candidate, link: Link) -> Assessment {
    let has_record_number = candidate.identifiers.iter().any(|one| one.kind().is_record_number());
    // Check whether the shared identifier is the patient's own number, which alone entitles the
    // input to correct demographics. Some sites use the national number as their only patient
    // number, so it qualifies if the candidate has no record number.
    let is_own_number = link.is_primary
        && link.is_exact
        && !link.is_placeholder
        && (link.kind.is_record_number() || (!has_record_number && !link.is_shared));
    let intent = if is_own_number { candidate.intent } else { Intent::Reference };
    let (support, contradicted) = compare(subject, candidate, intent);
    let has_other_record_number =
        record_numbers_differ(&subject.identifiers, &candidate.identifiers);
    let objection = contradicted.or_else(|| {
        let is_confirmed_number =
            link.kind == IdentifierKind::MedicalRecord && support == Support::Confirms;
        let is_bare = !(link.is_exact && link.has_authority) && link.kind.is_record_number();
        let is_anchored =
            |record: &Traits| Differences::between(record, &subject.traits).is_anchored();
        if is_bare && !intent.may_correct() && !candidate.records.iter().any(is_anchored) {
            Some(Contradiction::Unconfirmed)
        } else if is_own_number && (link.kind.is_record_number() || intent.may_correct()) {
            None
        } else if has_other_record_number && !is_confirmed_number {
            Some(Contradiction::RecordNumber)
        } else {
            // An input may put a real name to an unidentified patient only if the shared identifier
            // has the same assigning authority on both sides, not merely the same value.
            let identifies = candidate.records.iter().all(Traits::is_unidentified)
                && subject.traits.describes_person()
                && !subject.traits.is_unidentified();
            let is_described = candidate.records.iter().any(Traits::describes_person);
            (identifies && !link.is_exact || support < link.support_required(is_described))
                .then_some(Contradiction::Unconfirmed)
        }
    });
    Assessment { candidate: at, link, support, has_other_record_number, objection }
}

/// Returns whether a candidate that shares an identifier with the input, but failed the comparison,
/// makes the input a conflict. If no candidate does, a new patient is created.
fn blocks_new_patient(one: &Assessment, candidates: &[Candidate]) -> bool {
    let link = &one.link;
    if !link.is_primary {
        // If another authority's medical record number leads to a rejected candidate, either that
        // number or the demographics are wrong, so the input is a conflict unless the candidate
        // appears to be a relative.
        let is_relative = one.has_other_record_number && one.support == Support::Contradicts;
        return link.kind == IdentifierKind::MedicalRecord && link.is_exact && !is_relative;
    }
    let registers = candidates[one.candidate].intent != Intent::Reference;
    // Equal values without a common assigning authority can be a coincidence, so they block a new
    // patient only if the input is an `Intent::Reference` that specifies no authority.
    link.is_exact || !(link.has_own_authority || registers)
}

/// Returns why the candidate `other` prevents a match with `best`, for example because it is a
/// different person who fits equally well, or `None` if it does not.
fn objection_of_rival(
    best: &Assessment,
    other: &Assessment,
    candidates: &[Candidate],
) -> Option<Contradiction> {
    if other.candidate == best.candidate {
        return None;
    }
    let is_confirmed = best.support == Support::Confirms;
    if other.link.is_primary && other.link.is_exact && !best.link.is_primary {
        // The input's primary identifier points to `other`. Only a record number with confirming
        // demographics can override that, never a secondary identifier such as an insurance number.
        let may_override = is_confirmed && best.link.kind.is_record_number();
        return other.objection.filter(|_| !may_override);
    }
    let is_as_specific = other.link.rank() == best.link.rank()
        || other.link.is_primary && !best.link.has_authority
        || other.link.kind == IdentifierKind::MedicalRecord && other.link.is_exact;
    let (one, another) = (&candidates[best.candidate], &candidates[other.candidate]);
    let is_rival = other.objection.is_none() && other.support >= best.support;
    // Twins with the same confirmed name can only be told apart by their record numbers.
    let are_two = are_different_people(one, another)
        || (!best.link.is_exact || !best.link.kind.is_record_number())
            && (!is_confirmed || record_numbers_differ(&one.identifiers, &another.identifiers));
    (is_as_specific && is_rival && are_two).then_some(Contradiction::Ambiguous)
}
