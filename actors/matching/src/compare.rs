//! Compares two people field by field and adds up what speaks for one person. What is weighed
//! against it is not strangers alone: two people who live together, twins, and father and son of
//! one name look alike for their own reasons.

use crate::agreement::{Agreement, Field};
use crate::names::{compare_family, compare_given};
use crate::numbers;
use crate::person::Features;
use crate::verdict::{Rule, Thresholds, Verdict, probability_permille};
use crate::weights::{FORM_OF_SIBLING, NAME_OF_SIBLING, NUMBER_OF_RELATIVE, Others, Surprise};

/// How surprising it is that a person has moved between two records, in hundredths of a bit: no
/// two addresses say more than that against one person.
const MOVED: i32 = 250;

/// The score from which on two records are two people whatever others resemble both.
const APART: i32 = -1000;

/// What one field says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Evidence {
    /// The field.
    pub field: Field,
    /// How far it agrees.
    pub agreement: Agreement,
    /// What it says for one person (or against, when negative), in hundredths of a bit.
    pub weight: i32,
}

/// What is thought of two records, and why. Holds no data of either person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Comparison {
    /// The odds of one person, as a logarithm: in hundredths of a bit.
    pub score: i32,
    /// Who it would be if it were two people: the likeliest explanation, with its weight.
    pub others: Others,
    /// How rare such others are, which counts for one person: in hundredths of a bit.
    pub prior: i32,
    /// What stands above the score.
    pub rule: Option<Rule>,
    /// Field by field; with `prior` the weights add up to the score. Missing fields are left out.
    pub evidence: Vec<Evidence>,
}

impl Comparison {
    /// What follows from rules and score.
    #[must_use]
    pub fn verdict(&self, thresholds: Thresholds) -> Verdict {
        let scored = thresholds.verdict(self.score);
        self.rule.map_or(scored, |rule| rule.bound(self.score, scored))
    }

    /// How probable one person is by the score, in thousandths.
    #[must_use]
    pub fn probability_permille(&self) -> u32 {
        probability_permille(self.score)
    }

    /// Whether these are two people whatever others resemble both: no group joins them.
    #[must_use]
    pub fn keeps_apart(&self) -> bool {
        let by_rule = matches!(self.rule, Some(Rule::Suffixes | Rule::Generations | Rule::Twins));
        (by_rule && self.score < 0) || self.score <= APART || self.rule == Some(Rule::BirthOrder)
    }

    /// How far a field agrees.
    #[must_use]
    pub fn agreement(&self, field: Field) -> Agreement {
        let found = self.evidence.iter().find(|evidence| evidence.field == field);
        found.map_or(Agreement::Missing, |evidence| evidence.agreement)
    }
}

/// Compares two people; which comes first does not matter.
#[must_use]
pub fn compare(a: &Features, b: &Features) -> Comparison {
    // In a fixed order, so that two records have one score.
    let names = |one: &Features| (one.family.joined.clone(), one.given.joined.clone());
    let (a, b) = if names(a) <= names(b) { (a, b) } else { (b, a) };
    let seen = observe(a, b);
    let best = Others::ALL.map(|others| (weigh(&seen, others), others));
    let least = best.into_iter().min_by_key(|((_, score), others)| (*score, *others));
    let ((evidence, score), others) = least.unwrap_or(((Vec::new(), 0), Others::Strangers));
    let rule = match (rule(&seen), caution(a, b, &seen)) {
        (None | Some(Rule::NumberBirthAndName), Some(caution))
        | (_, Some(caution @ Rule::BirthOrder)) => Some(caution),
        (rule, _) => rule,
    };
    Comparison { score, others, prior: -others.prior(), rule, evidence }
}

type Seen = Vec<(Field, Agreement, Surprise)>;

/// How far each field agrees, and how surprising that is.
fn observe(a: &Features, b: &Features) -> Seen {
    let mut seen = names(a, b);
    let suffix = match (a.suffix, b.suffix) {
        (Some(one), Some(other)) if one == other => Agreement::Same,
        (Some(_), Some(_)) => Agreement::Different,
        (None, _) | (_, None) => Agreement::Missing,
    };
    let sex = match (a.sex, b.sex) {
        (Some(one), Some(other)) if one == other => Agreement::Same,
        (Some(_), Some(_)) => Agreement::Different,
        (None, _) | (_, None) => Agreement::Missing,
    };
    let birth = crate::birth::Birth::compare(a.birth.as_ref(), b.birth.as_ref());
    let [house, street, postcode] = a.address.compare(&b.address);
    let fields = [
        (Field::Suffix, suffix),
        (Field::BirthDate, birth),
        (Field::Sex, sex),
        (Field::House, house),
        (Field::Street, street),
        (Field::Postcode, postcode),
        (Field::Phone, numbers::compare_phones(&a.phones, &b.phones)),
        (Field::Number, numbers::compare(&a.numbers, &b.numbers)),
    ];
    seen.extend(
        fields.map(|(field, agreement)| (field, agreement, Surprise::of(field, agreement))),
    );
    seen.retain(|(_, agreement, _)| *agreement != Agreement::Missing);
    have_moved(&mut seen);
    seen
}

/// The names as they stand, or exchanged when that explains more.
fn names(a: &Features, b: &Features) -> Seen {
    let straight = in_order(
        a,
        [compare_family(&a.family, &b.family), compare_given(&a.given, &b.given)],
        Agreement::Same,
    );
    if straight.iter().all(|(_, agreement, _)| *agreement == Agreement::Same) {
        return straight;
    }
    let crossed = in_order(
        a,
        [compare_family(&a.family, &b.given), compare_given(&a.given, &b.family)],
        Agreement::Different,
    );
    let says =
        |seen: &Seen| -> i32 { seen.iter().map(|(.., one)| one.strangers - one.person).sum() };
    // What is missing explains nothing.
    let agrees = crossed[..2].iter().any(|(_, agreement, _)| *agreement <= Agreement::Close);
    if agrees && says(&crossed) > says(&straight) { crossed } else { straight }
}

fn in_order(a: &Features, [family, given]: [Agreement; 2], order: Agreement) -> Seen {
    let mut of_family = Surprise::of(Field::Family, family);
    let mut of_given = Surprise::of(Field::Given, given);
    if let (Agreement::Same, Some(rarity)) = (family, a.rarity.family) {
        of_family.strangers = rarity;
    }
    if let (Agreement::Same, Some(rarity)) = (given, a.rarity.given) {
        of_given.strangers = rarity;
    }
    vec![
        (Field::Family, family, of_family),
        (Field::Given, given, of_given),
        (Field::NameOrder, order, Surprise::of(Field::NameOrder, order)),
    ]
}

/// A person who has moved has an address like a stranger's.
fn have_moved(seen: &mut Seen) {
    let is_address = |field: Field| matches!(field, Field::House | Field::Street | Field::Postcode);
    let address = || seen.iter().filter(|(field, ..)| is_address(*field));
    let stayed: i32 = address().map(|(.., one)| one.person).sum();
    let moved: i32 = address().map(|(.., one)| one.strangers).sum::<i32>() + MOVED;
    if moved >= stayed {
        return;
    }
    let mut said = false;
    for (_, _, one) in seen.iter_mut().filter(|(field, ..)| is_address(*field)) {
        one.person = one.strangers + if std::mem::replace(&mut said, true) { 0 } else { MOVED };
    }
}

/// What every field says for one person and against these others, and the sum.
fn weigh(seen: &Seen, others: Others) -> (Vec<Evidence>, i32) {
    let related = others != Others::Strangers;
    // Relatives have the family name in common. Where names stand exchanged, that is the one that
    // agrees more.
    let is_exchanged = agreement_in(seen, Field::NameOrder) == Agreement::Different
        && agreement_in(seen, Field::Given) < agreement_in(seen, Field::Family);
    let evidence: Vec<Evidence> = seen
        .iter()
        .map(|(field, agreement, surprise)| {
            let part = match (is_exchanged, field) {
                (true, Field::Family) => Field::Given,
                (true, Field::Given) => Field::Family,
                (true | false, field) => *field,
            };
            let other = match (part, agreement) {
                (Field::Number, _) if related => surprise.strangers.min(NUMBER_OF_RELATIVE),
                (Field::Given, Agreement::Same) if related => NAME_OF_SIBLING,
                (Field::Given, Agreement::Variant) if related => FORM_OF_SIBLING,
                _ => surprise.strangers,
            };
            let weight = if others.share(part) { 0 } else { other - surprise.person };
            Evidence { field: *field, agreement: *agreement, weight }
        })
        .collect();
    let sum: i32 = evidence.iter().map(|one| one.weight).sum();
    (evidence, sum - others.prior())
}

fn agreement_in(seen: &Seen, field: Field) -> Agreement {
    let found = seen.iter().find(|(one, ..)| *one == field);
    found.map_or(Agreement::Missing, |(_, agreement, _)| *agreement)
}

/// The rule that prevents the verdict "same" however alike the records are (ID-1).
fn caution(a: &Features, b: &Features, seen: &Seen) -> Option<Rule> {
    let is_same_child = match (a.birth_order, b.birth_order) {
        (None, None) => true,
        (Some(one @ 1..), Some(other @ 1..)) if one != other => return Some(Rule::BirthOrder),
        (Some(1..), Some(1..)) => true,
        (Some(_), _) | (_, Some(_)) => {
            a.given == b.given && agreement_in(seen, Field::Number) == Agreement::Same
        }
    };
    if a.has_temporary_name || b.has_temporary_name {
        Some(Rule::TemporaryName)
    } else if numbers::compare_personal(&a.numbers, &b.numbers) == Agreement::Different {
        Some(Rule::NationalNumbers)
    } else {
        (!is_same_child).then_some(Rule::MultipleBirth)
    }
}

/// The rule that holds for what was seen.
fn rule(seen: &Seen) -> Option<Rule> {
    let of = |field: Field| agreement_in(seen, field);
    let is_alike = |field: Field| of(field) <= Agreement::Close;
    let is_other = |field: Field| of(field) == Agreement::Different;
    let has_number = of(Field::Number) == Agreement::Same;
    let has_birth = of(Field::BirthDate) == Agreement::Same;
    let names = [Field::Family, Field::Given];
    let known = |field: &Field| of(*field) != Agreement::Missing;
    if has_number
        && (is_other(Field::Given) || is_other(Field::BirthDate) && is_other(Field::Family))
    {
        return Some(Rule::SharedNumber);
    }
    if is_other(Field::Suffix) && !has_number {
        return Some(Rule::Suffixes);
    }
    let has_names = names.iter().any(known) && names.into_iter().filter(known).all(is_alike);
    if has_number && has_birth && has_names {
        return Some(Rule::NumberBirthAndName);
    }
    if has_number {
        return None;
    }
    if is_alike(Field::Family) && is_alike(Field::Given) {
        return is_other(Field::BirthDate).then_some(Rule::Generations);
    }
    if is_other(Field::BirthDate) && names.into_iter().any(is_other) {
        return Some(Rule::NeitherBirthNorName);
    }
    let has_one = is_alike(Field::Family) || is_alike(Field::Given);
    let is_twin = has_birth && has_one && names.into_iter().any(is_other);
    is_twin.then_some(Rule::Twins)
}
