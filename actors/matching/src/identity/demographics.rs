//! Compares the demographics of an input with those of a record found by its identifier. Unlike
//! [`crate::compare`], this looks for contradictions instead of computing a probability.

use std::borrow::Cow;

use schema_types::patient::{AdministrativeSex, PersonName};

use crate::agreement::Agreement;
use crate::alias::{NameKind, classify, mother};
use crate::birth::Birth;
use crate::identity::identifier::{PatientIdentifier, record_numbers_differ};
use crate::identity::{Contradiction, Intent};
use crate::limits::{GIVEN_NAMES_MAX, NUMBERS_MAX, OTHER_NAMES_MAX};
use crate::names::{self, Name, Suffix, compare_family, compare_given};
use crate::numbers::{self, Number};
use crate::person::Person;
use crate::placeholder::normalize;

/// If the weights of the small differences between a record and an `Intent::Reference` input add up
/// to this value, the input contradicts the record.
const WEIGHT_LIMIT: u8 = 3;

/// The demographics of a record or an input, prepared for comparison.
#[derive(Clone)]
pub struct Traits {
    /// The names, with the current name first.
    names: Vec<ComparedName>,
    /// The birth dates, with the current birth date first.
    births: Vec<Birth>,
    sex: Option<AdministrativeSex>,
    /// The value of [`Person::birth_order`], or the order in a newborn's temporary name.
    birth_order: Option<u8>,
    is_unidentified: bool,
    national_numbers: Vec<Number>,
    /// The identifiers, with their assigning authorities as sent.
    identifiers: Vec<PatientIdentifier>,
}

#[derive(Clone)]
struct ComparedName {
    family: Name,
    given: Name,
    suffix: Option<Suffix>,
    /// The words of the first given name: several in `Jean-Luc` or `Min Seo`.
    called: Name,
    kind: NameKind,
    /// The mother's given name, if a newborn's temporary name contains it.
    mother: Name,
    /// All letters and digits, including those of titles and placeholder words.
    verbatim: String,
}

impl std::fmt::Debug for Traits {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("<phi>")
    }
}

impl From<&Person> for Traits {
    fn from(person: &Person) -> Self {
        let dates = std::iter::once(&person.birth_date).chain(&person.other_birth_dates);
        let births: Vec<Birth> = dates.filter_map(|date| Birth::read(date.expose())).collect();
        let current = person.name();
        let others = person.other_names.iter().take(OTHER_NAMES_MAX).map(|name| name.expose());
        let names = std::iter::once(&current).chain(others).map(|name| {
            // A maiden name is often sent without the given name.
            let given = if name.given.is_empty() { &current.given } else { &name.given };
            ComparedName::new(name, given, births.first())
        });
        let names: Vec<ComparedName> = names.filter(|name| !name.verbatim.is_empty()).collect();
        let order_in_name = names.iter().find_map(|name| match name.kind {
            NameKind::Newborn(order) => order,
            NameKind::Real | NameKind::Unidentified => None,
        });
        let has_only_aliases =
            !names.is_empty() && names.iter().all(|name| name.kind == NameKind::Unidentified);
        let identifiers = person.identifiers.iter().filter(|one| one.is_of_person());
        let national = person.identifiers.iter().filter_map(Number::read);
        Self {
            sex: person.sex.filter(|sex| *sex != AdministrativeSex::Unknown),
            birth_order: person
                .birth_order
                .filter(|order| *order > 0)
                .or(order_in_name)
                .or(person.birth_order),
            is_unidentified: person.is_unidentified || has_only_aliases || person.is_undescribed(),
            national_numbers: national.filter(|one| one.is_personal).take(NUMBERS_MAX).collect(),
            identifiers: identifiers
                .map(|one| PatientIdentifier::new(one, one.system.to_lowercase()))
                .collect(),
            names,
            births,
        }
    }
}

impl Traits {
    /// Returns whether the name is an alias for a patient whose identity is unknown.
    #[must_use]
    pub const fn is_unidentified(&self) -> bool {
        self.is_unidentified
    }

    /// Returns whether there is a name or a birth date.
    #[must_use]
    pub const fn describes_person(&self) -> bool {
        !self.names.is_empty() || !self.births.is_empty()
    }

    /// Returns whether the current name is temporary: an alias or a newborn's temporary name.
    pub(crate) fn has_temporary_name(&self) -> bool {
        self.is_unidentified || self.names.first().is_some_and(|name| name.kind != NameKind::Real)
    }

    pub(crate) const fn birth_order(&self) -> Option<u8> {
        self.birth_order
    }

    /// Returns the names to compare word by word: only the real names, if there are any.
    fn preferred_names(&self) -> impl Iterator<Item = &ComparedName> {
        let has_real = self.names.iter().any(|name| name.kind == NameKind::Real);
        self.names.iter().filter(move |name| !has_real || name.kind == NameKind::Real)
    }
}

impl ComparedName {
    fn new(name: &PersonName, given: &[String], birth: Option<&Birth>) -> Self {
        let given = &given[..given.len().min(GIVEN_NAMES_MAX)];
        let all_given = given.join(" ");
        let kind = classify(&name.family, &all_given, birth);
        let mut called = names::read("", given.iter().take(1).map(String::as_str)).1;
        let (family, mut given, suffix) =
            names::read(&name.family, given.iter().map(String::as_str));
        let mut of_mother = Name::default();
        if matches!(kind, NameKind::Newborn(_)) {
            (given, called) = Default::default();
            of_mother = names::read("", mother(&all_given).as_deref().into_iter()).1;
        }
        let suffix = suffix.or_else(|| names::read_suffix(&name.suffix));
        let verbatim = normalize(&format!("{}{all_given}", name.family));
        Self { family, given, suffix, called, kind, mother: of_mother, verbatim }
    }

    /// Returns the given name. If the family name field contains the full name, as in `HALE NORA`,
    /// the given name is the words of that field that are not in `other`'s family name.
    fn effective_given_name(&self, other: &Self) -> Cow<'_, Name> {
        let is_unsplit = self.given.is_empty() && self.family.words.len() > 1;
        match is_unsplit && self.kind == NameKind::Real {
            true => Cow::Owned(self.family.without(&other.family)),
            false => Cow::Borrowed(&self.given),
        }
    }

    /// Returns whether given names that are similar overall differ in a word that distinguishes
    /// siblings: the first word, or the second word of a compound name.
    fn has_other_part(&self, other: &Self, whole: Agreement) -> bool {
        let differs_at = |at: usize| {
            let word =
                |name: &Self| Name::of(name.called.words.get(at).into_iter().cloned().collect());
            differs(compare_leniently(compare_given, &word(self), &word(other)))
        };
        let is_one_name = self.given.joined == other.given.joined;
        !is_one_name
            && (weight(whole) > 0 && differs_at(0) || whole == Agreement::Same && differs_at(1))
    }

    /// Compares the family name, given name and suffix. Swapped family and given names count as
    /// equal.
    fn compare(&self, other: &Self) -> [Agreement; 3] {
        let family = compare_leniently(compare_family, &self.family, &other.family);
        let mut given = compare_leniently(
            compare_given,
            &self.effective_given_name(other),
            &other.effective_given_name(self),
        );
        let has_other_mother =
            differs(compare_leniently(compare_given, &self.mother, &other.mother));
        if has_other_mother || self.has_other_part(other, given) {
            given = Agreement::Different;
        }
        let second = |name: &Self| name.given.words.get(1).and_then(|word| word.chars().next());
        if matches!((second(self), second(other)), (Some(a), Some(b)) if a != b) {
            // Siblings may share their first given name, so the agreement is at best `Close` if the
            // second given names have different initials.
            given = given.max(Agreement::Close);
        }
        let suffix = compare_values(self.suffix, other.suffix);
        let crossed =
            [compare_family(&self.family, &other.given), compare_given(&self.given, &other.family)];
        if crossed[0].max(crossed[1]) < family.max(given).min(Agreement::Similar) {
            return [crossed[0], crossed[1], suffix];
        }
        [family, given, suffix]
    }
}

/// Compares names leniently: names in different scripts count as missing, and a truncated name
/// counts as close.
fn compare_leniently(compare: fn(&Name, &Name) -> Agreement, a: &Name, b: &Name) -> Agreement {
    let found = compare(a, b);
    if !matches!(found, Agreement::Similar | Agreement::Different) {
        return found;
    }
    let is_latin = |name: &Name| name.joined.chars().any(|letter| letter.is_ascii_alphabetic());
    let is_start = |a: &Name, b: &Name| a.joined.len() > 2 && b.joined.starts_with(&a.joined);
    match (is_latin(a) == is_latin(b), is_start(a, b) || is_start(b, a)) {
        (false, _) => Agreement::Missing,
        (true, true) => Agreement::Close,
        (true, false) => found,
    }
}

fn compare_values<T: PartialEq>(a: Option<T>, b: Option<T>) -> Agreement {
    match (a, b) {
        (Some(a), Some(b)) if a == b => Agreement::Same,
        (Some(_), Some(_)) => Agreement::Different,
        (None, _) | (_, None) => Agreement::Missing,
    }
}

/// How well the demographics support a match, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Support {
    /// The demographics describe a different person.
    Contradicts,
    /// The demographics differ slightly, or cannot distinguish twins or unidentified patients.
    Doubtful,
    /// Nothing differs, but there is too little to compare.
    Neutral,
    /// The full name agrees, and a birth date is missing.
    Consistent,
    /// Name and birth date agree.
    Confirms,
}

/// How a record and an input agree in each field.
pub(crate) struct Differences<'a> {
    record: &'a Traits,
    input: &'a Traits,
    family: Agreement,
    given: Agreement,
    suffix: Agreement,
    birth: Agreement,
    sex: Agreement,
    birth_order: Agreement,
    national_number: Agreement,
    /// Whether the input's name exactly equals a current or former name of the record.
    is_name_on_record: bool,
}

const fn agrees(found: Agreement) -> bool {
    matches!(found, Agreement::Same | Agreement::Variant | Agreement::Part | Agreement::Close)
}

const fn differs(found: Agreement) -> bool {
    matches!(found, Agreement::Different)
}

/// Returns the weight of a difference in one field: 1 for a typing error, 2 for a larger
/// difference.
const fn weight(found: Agreement) -> u8 {
    match found {
        Agreement::Same | Agreement::Variant | Agreement::Part | Agreement::Missing => 0,
        Agreement::Close => 1,
        Agreement::Similar | Agreement::Different => 2,
    }
}

impl<'a> Differences<'a> {
    pub(crate) fn between(record: &'a Traits, input: &'a Traits) -> Self {
        let same_name = |a: &'a ComparedName| {
            input.names.iter().find(|b| a.verbatim == b.verbatim).map(|b| a.compare(b))
        };
        let on_record = record.names.iter().find_map(same_name);
        let pairs = record
            .preferred_names()
            .flat_map(|a| input.preferred_names().map(move |b| a.compare(b)));
        let best =
            pairs.min_by_key(|[family, given, _]| (weight(*family) + weight(*given), *given));
        // Twins may have had the same temporary name, so compare their real names.
        let has_real = |one: &Traits| one.names.iter().any(|name| name.kind == NameKind::Real);
        let names = on_record.filter(|_| !has_real(input)).or(best);
        let [family, given, suffix] = names.unwrap_or([Agreement::Missing; 3]);
        let births = record.births.iter().flat_map(|a| input.births.iter().map(|b| a.verify(b)));
        let order = |one: &Traits| one.birth_order.filter(|order| *order > 0);
        Self {
            record,
            input,
            family,
            given,
            suffix,
            birth: births.min().unwrap_or(Agreement::Missing),
            sex: compare_values(record.sex, input.sex),
            birth_order: compare_values(order(record), order(input)),
            national_number: numbers::compare_personal(
                &record.national_numbers,
                &input.national_numbers,
            ),
            is_name_on_record: on_record.is_some(),
        }
    }

    pub(crate) fn contradiction(&self, intent: Intent) -> Option<Contradiction> {
        let (record, input) = (self.record, self.input);
        let is_same_child = self.given == Agreement::Same && agrees(self.family);
        if differs(self.birth_order) && !(intent.may_correct() && is_same_child) {
            return Some(Contradiction::BirthOrder);
        }
        if record.is_unidentified {
            if intent.may_correct() {
                return None;
            }
            if !input.is_unidentified {
                // The sender may have identified the patient in an update that has not arrived yet,
                // so only a different sex, or a different birth date that was not estimated, is a
                // contradiction.
                let is_estimated = record.births.iter().all(Birth::is_estimated);
                let is_other = differs(self.sex) || (differs(self.birth) && !is_estimated);
                return is_other.then_some(Contradiction::Demographics);
            }
        } else if input.is_unidentified && intent == Intent::Superseded {
            return None;
        }
        // A late message would add its name to the record's former names, so reject it if both the
        // given name and the sex differ.
        if intent == Intent::Superseded && differs(self.given) && differs(self.sex) {
            return Some(Contradiction::Demographics);
        }
        // An alias for an unidentified patient, sent without the record's birth date, is not a
        // correction. It means that the patient number was reused for another person.
        let is_new_alias = input.is_unidentified && self.birth != Agreement::Same;
        match intent.may_correct() && !is_new_alias {
            true => self.replaces_person(),
            false => self.names_another_person(),
        }
    }

    /// Applies the strict rule, for inputs that only refer to their patient.
    fn names_another_person(&self) -> Option<Contradiction> {
        let is_born_then = self.birth == Agreement::Same;
        if differs(self.birth) {
            return Some(Contradiction::BirthDate);
        }
        if differs(self.given) || differs(self.family) && !agrees(self.given) {
            return Some(Contradiction::Name);
        }
        // A newborn may have been sent with the mother's identifier.
        if self.is_new_newborn_name() && self.birth == Agreement::Missing {
            return Some(Contradiction::Name);
        }
        if self.may_be_twin() && weight(self.given) > 0 {
            return Some(Contradiction::Name);
        }
        // A different sex is tolerated only if the name agrees or, when one side has no name, if
        // the birth date agrees.
        let is_named = !self.input.names.is_empty() && !self.record.names.is_empty();
        let is_doubtful = is_named || !agrees(self.birth);
        if differs(self.sex) && is_doubtful && !agrees(self.given) && !self.is_name_on_record {
            return Some(Contradiction::Demographics);
        }
        let suffix = if is_born_then { 1 } else { WEIGHT_LIMIT };
        let fields = [self.family, self.given, self.birth, self.sex, self.national_number];
        let total =
            fields.into_iter().map(weight).sum::<u8>() + suffix * u8::from(differs(self.suffix));
        // The other demographics sent with an alias are only estimates, so their differences are
        // ignored if the alias is on the record.
        let is_former_alias = self.input.is_unidentified && self.is_name_on_record;
        let is_other_twin = self.has_temporary_name() && weight(self.national_number) > 0;
        (total >= WEIGHT_LIMIT && !is_former_alias || is_other_twin)
            .then_some(Contradiction::Demographics)
    }

    /// Applies the lenient rule, for updates: the name or the birth date may change, but not both.
    fn replaces_person(&self) -> Option<Contradiction> {
        let has_other_number = weight(self.national_number) > 0
            || record_numbers_differ(&self.input.identifiers, &self.record.identifiers);
        let has_other_name = differs(self.given) || differs(self.family) && !agrees(self.given);
        let is_other = match self.birth {
            Agreement::Similar | Agreement::Different => {
                // A newborn may have been sent with the mother's identifier.
                let is_newborn = self.has_temporary_name() && !self.is_name_on_record;
                let is_confirmed = agrees(self.family) && agrees(self.given);
                [self.family, self.given, self.suffix].into_iter().any(differs)
                    || has_other_number
                    || is_newborn && differs(self.birth)
                    || differs(self.sex) && !is_confirmed
            }
            Agreement::Close => has_other_name,
            Agreement::Same | Agreement::Variant | Agreement::Part | Agreement::Missing => {
                let is_unrelated = self.has_no_common_identifier() || self.is_new_newborn_name();
                has_other_name && (has_other_number || is_unrelated)
                    || differs(self.given) && self.input.has_temporary_name()
                    || self.may_be_twin() && differs(self.given)
                    || [self.family, self.given, self.sex].into_iter().all(differs)
            }
        };
        is_other.then_some(Contradiction::Demographics)
    }

    /// Returns whether the input has a newborn's temporary name and the record has only real names.
    fn is_new_newborn_name(&self) -> bool {
        let has_only = |one: &Traits, is_kind: fn(NameKind) -> bool| {
            !one.names.is_empty() && one.names.iter().all(|name| is_kind(name.kind))
        };
        has_only(self.input, |kind| matches!(kind, NameKind::Newborn(_)))
            && has_only(self.record, |kind| kind == NameKind::Real)
    }

    /// Returns whether both have identifiers but share no value other than a placeholder.
    fn has_no_common_identifier(&self) -> bool {
        let (own, theirs) = (&self.input.identifiers, &self.record.identifiers);
        let is_common = |one: &PatientIdentifier| {
            !one.is_placeholder() && theirs.iter().any(|b| one.has_value_of(b))
        };
        !own.is_empty() && !theirs.is_empty() && !own.iter().any(is_common)
    }

    /// Returns whether the family name or birth date agrees, or one side has neither a name nor a
    /// birth date. This is the minimum needed to accept equal identifier values without a common
    /// authority.
    pub(crate) fn is_anchored(&self) -> bool {
        let is_described = self.record.describes_person() && self.input.describes_person();
        !is_described || self.is_name_on_record || agrees(self.family) || agrees(self.birth)
    }

    /// Returns whether either side is from a multiple birth and the birth orders do not confirm the
    /// same child.
    fn may_be_twin(&self) -> bool {
        (self.record.birth_order.is_some() || self.input.birth_order.is_some())
            && self.birth_order != Agreement::Same
    }

    fn has_temporary_name(&self) -> bool {
        self.record.has_temporary_name() || self.input.has_temporary_name()
    }

    pub(crate) fn support(&self) -> Support {
        if self.contradiction(Intent::Reference).is_some() {
            return Support::Contradicts;
        }
        let is_born_then = self.birth == Agreement::Same;
        let is_given_same = self.given <= Agreement::Part;
        let fields = [self.given, self.birth, self.sex, self.suffix, self.national_number];
        if fields.into_iter().any(|found| weight(found) > 0)
            || weight(self.family) > 1 && !(is_given_same && is_born_then)
            || self.has_temporary_name() && self.input.describes_person()
            || self.may_be_twin() && self.given != Agreement::Same
        {
            return Support::Doubtful;
        }
        match (is_given_same, agrees(self.family), agrees(self.birth)) {
            (true, _, true) | (_, true, true) => Support::Confirms,
            (true, true, false) => Support::Consistent,
            (_, _, _) => Support::Neutral,
        }
    }
}

/// Returns the reason an input cannot be about a record found by its identifier, or `None` if there
/// is no contradiction.
#[must_use]
pub fn contradiction(record: &Traits, input: &Traits, intent: Intent) -> Option<Contradiction> {
    Differences::between(record, input).contradiction(intent)
}

/// Returns whether an input is linked to a record only by a secondary identifier, although the same
/// authority assigned them different record numbers.
#[must_use]
pub fn overrides_record_number(record: &Traits, input: &Traits) -> bool {
    let is_common = |one: &&PatientIdentifier| record.identifiers.iter().any(|b| one.is_same(b));
    let mut common = input.identifiers.iter().filter(is_common).peekable();
    common.peek().is_some()
        && common.all(|one| !one.kind().is_record_number())
        && record_numbers_differ(&input.identifiers, &record.identifiers)
}
