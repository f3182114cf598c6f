//! Compares two records field by field and sums the evidence that they are the same person. The
//! alternative hypotheses include not only unrelated people but also household members, twins, and
//! a father and son with the same name, whose records are similar for other reasons.

use crate::agreement::{Agreement, Field};
use crate::features::Features;
use crate::names::{compare_family, compare_given};
use crate::numbers;
use crate::verdict::{Rule, Thresholds, Verdict, probability_permille};
use crate::weights::{
    NAME_OF_SIBLING, NAME_VARIANT_OF_SIBLING, NUMBER_OF_RELATIVE, NonMatchHypothesis, Surprisal,
};

/// The surprisal (negative log probability) of a change of address between two records, in
/// hundredths of a bit. It caps the evidence that different addresses provide against a match.
const ADDRESS_CHANGE_SURPRISAL: i32 = 250;

/// At or below this score, two records are different people even if a third record resembles both.
const DEFINITE_NON_MATCH_SCORE: i32 = -1000;

/// The evidence from one field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Evidence {
    /// The field.
    pub field: Field,
    /// The level of agreement.
    pub agreement: Agreement,
    /// The weight for a match (against, if negative), in hundredths of a bit.
    pub weight: i32,
}

/// The result of comparing two records, with its explanation. Contains no patient data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Comparison {
    /// The log odds that the records are the same person, in hundredths of a bit.
    pub score: i32,
    /// The most likely relationship if the records are two different people.
    pub others: NonMatchHypothesis,
    /// The prior log odds of a duplicate record against the relationship in `others`, in hundredths
    /// of a bit. The rarer that relationship is, the more this favours a match.
    pub prior: i32,
    /// The deterministic rule that takes precedence over the score, if any.
    pub rule: Option<Rule>,
    /// The evidence per field, omitting missing fields. The weights and `prior` add up to the
    /// score.
    pub evidence: Vec<Evidence>,
}

impl Comparison {
    /// Returns the verdict from the score and the rule.
    #[must_use]
    pub fn verdict(&self, thresholds: Thresholds) -> Verdict {
        let scored = thresholds.verdict(self.score);
        self.rule.map_or(scored, |rule| rule.bound(self.score, scored))
    }

    /// Returns the match probability implied by the score, in thousandths.
    #[must_use]
    pub fn probability_permille(&self) -> u32 {
        probability_permille(self.score)
    }

    /// Returns whether the records are definitely different people. They are never put in one
    /// group, even if a third record resembles both.
    #[must_use]
    pub fn is_definite_non_match(&self) -> bool {
        let by_rule = matches!(self.rule, Some(Rule::Suffixes | Rule::Generations | Rule::Twins));
        (by_rule && self.score < 0)
            || self.score <= DEFINITE_NON_MATCH_SCORE
            || self.rule == Some(Rule::BirthOrder)
    }

    /// Returns the level of agreement of a field.
    #[must_use]
    pub fn agreement(&self, field: Field) -> Agreement {
        let found = self.evidence.iter().find(|evidence| evidence.field == field);
        found.map_or(Agreement::Missing, |evidence| evidence.agreement)
    }
}

/// Compares two people. The result does not depend on argument order.
#[must_use]
pub fn compare(a: &Features, b: &Features) -> Comparison {
    // Use a canonical order, so that the score is symmetric.
    let names = |one: &Features| (one.family.joined.clone(), one.given.joined.clone());
    let (a, b) = if names(a) <= names(b) { (a, b) } else { (b, a) };
    let seen = observe(a, b);
    let best = NonMatchHypothesis::ALL.map(|others| (weigh(&seen, others), others));
    let least = best.into_iter().min_by_key(|((_, score), others)| (*score, *others));
    let ((evidence, score), others) =
        least.unwrap_or(((Vec::new(), 0), NonMatchHypothesis::Strangers));
    let rule = match (rule(&seen), safety_rule(a, b, &seen)) {
        (None | Some(Rule::NumberBirthAndName), Some(caution))
        | (_, Some(caution @ Rule::BirthOrder)) => Some(caution),
        (rule, _) => rule,
    };
    Comparison { score, others, prior: -others.prior(), rule, evidence }
}

type FieldAgreements = Vec<(Field, Agreement, Surprisal)>;

/// Returns the agreement level and surprisal of each field that both records have.
fn observe(a: &Features, b: &Features) -> FieldAgreements {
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
        fields.map(|(field, agreement)| (field, agreement, Surprisal::of(field, agreement))),
    );
    seen.retain(|(_, agreement, _)| *agreement != Agreement::Missing);
    allow_for_address_change(&mut seen);
    seen
}

/// Compares the names as recorded, or with family and given names swapped if that fits better.
fn names(a: &Features, b: &Features) -> FieldAgreements {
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
    let weight_of = |seen: &FieldAgreements| -> i32 {
        seen.iter().map(|(.., one)| one.strangers - one.person).sum()
    };
    // Missing names are no evidence of a swap.
    let agrees = crossed[..2].iter().any(|(_, agreement, _)| *agreement <= Agreement::Close);
    if agrees && weight_of(&crossed) > weight_of(&straight) { crossed } else { straight }
}

fn in_order(a: &Features, [family, given]: [Agreement; 2], order: Agreement) -> FieldAgreements {
    let mut of_family = Surprisal::of(Field::Family, family);
    let mut of_given = Surprisal::of(Field::Given, given);
    if let (Agreement::Same, Some(rarity)) = (family, a.rarity.family) {
        of_family.strangers = rarity;
    }
    if let (Agreement::Same, Some(rarity)) = (given, a.rarity.given) {
        of_given.strangers = rarity;
    }
    vec![
        (Field::Family, family, of_family),
        (Field::Given, given, of_given),
        (Field::NameOrder, order, Surprisal::of(Field::NameOrder, order)),
    ]
}

/// Allows for a change of address, after which two addresses agree no better than those of
/// unrelated people.
fn allow_for_address_change(seen: &mut FieldAgreements) {
    let is_address = |field: Field| matches!(field, Field::House | Field::Street | Field::Postcode);
    let address = || seen.iter().filter(|(field, ..)| is_address(*field));
    let stayed: i32 = address().map(|(.., one)| one.person).sum();
    let moved: i32 =
        address().map(|(.., one)| one.strangers).sum::<i32>() + ADDRESS_CHANGE_SURPRISAL;
    if moved >= stayed {
        return;
    }
    let mut has_evidence = false;
    for (_, _, one) in seen.iter_mut().filter(|(field, ..)| is_address(*field)) {
        one.person = one.strangers
            + if std::mem::replace(&mut has_evidence, true) { 0 } else { ADDRESS_CHANGE_SURPRISAL };
    }
}

/// Returns each field's weight for a match against the hypothesis `others`, and the total score.
fn weigh(seen: &FieldAgreements, others: NonMatchHypothesis) -> (Vec<Evidence>, i32) {
    let related = others != NonMatchHypothesis::Strangers;
    // Relatives share a family name. If the names are swapped, treat the one that agrees better as
    // the family name.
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
                (Field::Given, Agreement::Variant) if related => NAME_VARIANT_OF_SIBLING,
                _ => surprise.strangers,
            };
            let weight = if others.share(part) { 0 } else { other - surprise.person };
            Evidence { field: *field, agreement: *agreement, weight }
        })
        .collect();
    let sum: i32 = evidence.iter().map(|one| one.weight).sum();
    (evidence, sum - others.prior())
}

fn agreement_in(seen: &FieldAgreements, field: Field) -> Agreement {
    let found = seen.iter().find(|(one, ..)| *one == field);
    found.map_or(Agreement::Missing, |(_, agreement, _)| *agreement)
}

/// Returns the rule, if any, that prevents the verdict "same" however similar the records are
/// (ID-1).
fn safety_rule(a: &Features, b: &Features, seen: &FieldAgreements) -> Option<Rule> {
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

/// Returns the deterministic rule that applies to the field agreements, if any.
fn rule(seen: &FieldAgreements) -> Option<Rule> {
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
