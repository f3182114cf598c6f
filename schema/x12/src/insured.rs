//! Subscribers and dependents. Payers number the policy but not always the person, so a dependent
//! is identified by policy number and name.

use schema_conversion::{DraftName, identifier};
use serde_json::{Value, json};

use crate::context::Context;
use crate::find::{find_by_name, reference};
use crate::part_builder::PartBuilder;
use crate::party::{Party, parties};
use crate::segment::Segment;
use crate::systems;

/// An insured person as described in a payer transaction.
#[derive(Clone, Copy)]
pub(crate) struct Insured<'a> {
    pub(crate) party: Party<'a>,
    /// The person's entire loop, since the birth date and identifiers can appear anywhere in it.
    pub(crate) segments: &'a [Segment<'a>],
    /// The policy number.
    pub(crate) policy: &'a str,
    /// The payer that assigned the policy number.
    pub(crate) payer: Option<Party<'a>>,
    /// The policy holder, if specified.
    pub(crate) holder: Option<Party<'a>>,
    /// Whether the person is the subscriber rather than a dependent.
    pub(crate) is_subscriber: bool,
}

impl<'a> Insured<'a> {
    /// Adds the person as a `Patient`. Returns `None` if the person has no identifier.
    pub(crate) fn put(&self, shelf: &mut PartBuilder, context: &Context<'_>) -> Option<Value> {
        self.put_with_identifiers(shelf, context, vec![])
    }

    /// Adds the person as a `Patient`, with additional identifiers.
    pub(crate) fn put_with_identifiers(
        &self,
        shelf: &mut PartBuilder,
        context: &Context<'_>,
        others: Vec<Value>,
    ) -> Option<Value> {
        let mut identifiers = self.identifiers();
        for one in others {
            if !identifiers.contains(&one) {
                identifiers.push(one);
            }
        }
        let first = identifiers.first()?;
        let name = DraftName::Sender(format!("{}|{}", text(first, "system"), text(first, "value")));
        let mut resource = json!({
            "resourceType": "Patient",
            "identifier": identifiers,
            "name": [self.party.human_name()],
            "telecom": self.party.telecom(),
            "gender": gender(self.demographics().map_or("", |segment| segment.at(3))),
            "address": [self.party.address()],
            "contact": contacts(self.segments),
        });
        let born = self.demographics().and_then(|one| context.span_of(one.at(1), one.at(2)));
        if let Some(born) = born {
            resource["birthDate"] = json!(born.start.to_fhir_date());
        }
        if let Some(died) = self.death_date(context) {
            resource["deceasedDateTime"] = json!(died);
        }
        Some(shelf.put(name, &context.set.segment_path(self.party.segment), resource))
    }

    /// Returns a fallback identifier, built from the claim number and the name, if the person has
    /// no other identifier.
    pub(crate) fn claim_based_identifier(&self, claim: &str) -> Option<Value> {
        let has_number = !self.identifiers().is_empty();
        let other = Self { is_subscriber: true, ..*self };
        if has_number { None } else { other.policy_name_identifier(&format!("claim {claim}")) }
    }

    fn demographics(&self) -> Option<&'a Segment<'a>> {
        find_by_name(self.party.details, "DMG").or_else(|| find_by_name(self.segments, "DMG"))
    }

    fn death_date(&self, context: &Context<'_>) -> Option<String> {
        let day = |name: &str, format: usize| {
            let segment = find_by_name(self.segments, name)?;
            context.span_of(segment.at(format), segment.at(format + 1))
        };
        let found = day("PAT", 5).or_else(|| day("INS", 11))?;
        Some(found.start.to_fhir_date())
    }

    /// Returns the identifiers used for patient matching, most reliable first.
    fn identifiers(&self) -> Vec<Value> {
        let (kind, number) = self.party.number();
        let (social, own) = if is_social(kind) { (number, "") } else { ("", number) };
        let mut found: Vec<Value> = self.full_name_identifier().into_iter().collect();
        found.extend(self.policy_identifiers());
        if !self.is_subscriber && !own.is_empty() && own != self.policy {
            found.insert(0, member_number(own, self.payer));
        }
        let social = [social, reference(self.segments, "SY")].into_iter().find_map(social_number);
        found.extend(social);
        found
    }

    /// Returns the identifiers by which the policy's payer identifies the person.
    pub(crate) fn policy_identifiers(&self) -> Vec<Value> {
        let mut found = Vec::new();
        if self.is_subscriber && !self.policy.is_empty() {
            found.push(member_number(self.policy, self.payer));
        }
        found.extend(self.policy_name_identifier(self.policy));
        // Payments often list a dependent as if they were the subscriber. So that these still
        // match, a dependent also gets the identifier that a subscriber of that name would have.
        // This is safe only if the real subscriber has a different first name.
        let first = |party: Party<'_>| party.segment.at(4).to_uppercase();
        let holder = self.holder.map(first).unwrap_or_default();
        if !self.is_subscriber && !holder.is_empty() && holder != first(self.party) {
            found.extend(Self { is_subscriber: true, ..*self }.policy_name_identifier(self.policy));
        }
        found
    }

    /// Returns an identifier built from the policy and all given names, for a dependent who has
    /// several. Siblings may share the first given name.
    fn full_name_identifier(&self) -> Option<Value> {
        let segment = self.party.segment;
        let given = [segment.at(4), segment.at(5)].join(" ");
        let has_several = given.split_whitespace().nth(1).is_some();
        let (policy, family) = (self.policy.to_uppercase(), normalise_name(segment.at(3)));
        let value = format!("{policy}/{family}/{}/dependent-in-full", normalise_name(&given));
        (!self.is_subscriber && !policy.is_empty() && has_several)
            .then(|| identifier(systems::INSURED, &value))
    }

    /// Returns an identifier built from the policy and name, which claims and payments both
    /// contain. A subscriber and a dependent with the same name, such as father and son, get
    /// different identifiers.
    fn policy_name_identifier(&self, policy: &str) -> Option<Value> {
        let segment = self.party.segment;
        let family = normalise_name(segment.at(3));
        let given = normalise_name(segment.at(4).split(' ').next().unwrap_or_default());
        let relation = if self.is_subscriber { "" } else { "/dependent" };
        let has_name = !family.is_empty() || !given.is_empty();
        let is_named = !policy.is_empty() && has_name;
        let value = format!("{}/{family}/{given}{relation}", policy.to_uppercase());
        is_named.then(|| identifier(systems::INSURED, &value))
    }
}

/// Adds a patient for whom a payment gives only a number and a name. Both form the identifier,
/// because the number alone could belong to another person.
pub(crate) fn put_payment_patient(
    shelf: &mut PartBuilder,
    context: &Context<'_>,
    one: Insured<'_>,
    claim: &str,
) -> Option<Value> {
    let known =
        one.policy_name_identifier(one.policy).or_else(|| one.claim_based_identifier(claim))?;
    let resource = json!({
        "resourceType": "Patient",
        "identifier": [known],
        "name": [one.party.human_name()],
    });
    let name = DraftName::Sender(format!("{}|{}", text(&known, "system"), text(&known, "value")));
    Some(shelf.put(name, &context.set.segment_path(one.party.segment), resource))
}

/// Returns the person's parents, guardians and other responsible parties.
fn contacts(segments: &[Segment<'_>]) -> Vec<Value> {
    let found = parties(segments).filter_map(|party| {
        let words = match party.segment.at(1) {
            "S3" => "Parent",
            "GD" => "Guardian",
            "QD" => "Responsible party",
            "E1" | "J6" | "EI" => "Person of trust",
            "LR" => "Legal representative",
            _ => return None,
        };
        let name = party.human_name();
        (!name.is_null()).then(|| {
            json!({
                "relationship": [{ "text": words }],
                "name": name,
                "telecom": party.telecom(),
                "address": party.address(),
            })
        })
    });
    found.collect()
}

/// Returns whether a qualifier denotes a social security number rather than a payer-assigned
/// number.
fn is_social(kind: &str) -> bool {
    matches!(kind, "34" | "SY")
}

/// Converts a member number to an `Identifier`. Each payer has its own identifier system, except
/// that Medicare numbers are shared by all payers.
pub(crate) fn member_number(value: &str, payer: Option<Party<'_>>) -> Value {
    let value = value.to_uppercase();
    let system = if is_medicare(&value) {
        systems::MEDICARE.to_owned()
    } else {
        let known = payer.map(|payer| payer.identifiers());
        let known = known.and_then(|all| Some(text(all.first()?, "value").to_owned()));
        let giver = known.or_else(|| payer.map(|payer| payer.full_name())).unwrap_or_default();
        let giver = normalise_name(&giver);
        if giver.is_empty() {
            systems::MEMBER.to_owned()
        } else {
            format!("{}:{giver}", systems::MEMBER)
        }
    };
    let mut number = identifier(&system, &value);
    number["type"] = json!({ "coding": [{ "system": systems::NUMBER_TYPE, "code": "MB" }] });
    number
}

/// Normalises a name for comparison: upper-case letters and digits only.
fn normalise_name(text: &str) -> String {
    text.chars().filter(|letter| letter.is_alphanumeric()).collect::<String>().to_uppercase()
}

/// Builds the reference for `Coverage.subscriber`. It uses an identifier, because no resource is
/// created for the policy holder.
pub(crate) fn subscriber(
    policy: &str,
    payer: Option<Party<'_>>,
    holder: Option<Party<'_>>,
) -> Value {
    let display = holder.map(|party| party.full_name()).unwrap_or_default();
    json!({ "type": "Patient", "identifier": member_number(policy, payer), "display": display })
}

/// Returns whether `value` has the format of a Medicare number: 11 characters, each a digit or one
/// of 20 letters.
fn is_medicare(value: &str) -> bool {
    const PATTERN: &[u8; 11] = b"1AX9AX9AA99";
    let is_letter = |byte: u8| byte.is_ascii_uppercase() && !b"SLOIBZ".contains(&byte);
    value.len() == PATTERN.len()
        && value.bytes().zip(PATTERN).all(|(byte, place)| match place {
            b'1' => (b'1'..=b'9').contains(&byte),
            b'9' => byte.is_ascii_digit(),
            b'A' => is_letter(byte),
            _ => byte.is_ascii_digit() || is_letter(byte),
        })
}

/// Converts a social security number to an `Identifier`, rejecting placeholders such as 999999999.
fn social_number(text: &str) -> Option<Value> {
    let digits: String = text.chars().filter(|letter| *letter != '-').collect();
    let is_number = digits.len() == 9 && digits.bytes().all(|byte| byte.is_ascii_digit());
    let first = digits.chars().next()?;
    if !is_number || digits.chars().all(|digit| digit == first) {
        return None;
    }
    let mut number = identifier(systems::SSN, &digits);
    number["type"] = json!({ "coding": [{ "system": systems::NUMBER_TYPE, "code": "SS" }] });
    Some(number)
}

pub(crate) fn gender(code: &str) -> &'static str {
    match code {
        "F" => "female",
        "M" => "male",
        "U" => "unknown",
        "" => "",
        _ => "other",
    }
}

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default()
}

/// Maps the patient's relationship to the subscriber (SBR02, PAT01 or INS02) to a FHIR code and
/// display text.
pub(crate) fn relationship(code: &str) -> Option<(&'static str, &'static str)> {
    Some(match code {
        "18" => ("self", "Self"),
        "01" => ("spouse", "Spouse"),
        "19" | "09" | "17" | "10" => ("child", "Child"),
        "03" => ("parent", "Parent"),
        "53" => ("common", "Common Law Spouse"),
        "41" => ("injured", "Injured Party"),
        "" => return None,
        _ => ("other", "Other"),
    })
}

/// Returns the policy number in a subscriber's loop.
pub(crate) fn policy_of<'a>(party: Option<Party<'a>>) -> &'a str {
    party.map_or("", |party| party.number().1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medicare_numbers_are_recognised_by_format() {
        assert_eq!(member_number("1eg4te5mk73", None)["system"], systems::MEDICARE);
        for other in ["030005074A", "1EG4TE5MK7B", "0EG4TE5MK73", "1SG4TE5MK73", "11122333301"] {
            assert_eq!(member_number(other, None)["system"], systems::MEMBER, "{other}");
        }
    }

    #[test]
    fn placeholder_social_security_numbers_are_rejected() {
        assert!(social_number("103-22-9876").is_some());
        assert!(
            ["999999999", "", "12345678", "A03229876"]
                .into_iter()
                .all(|one| social_number(one).is_none())
        );
    }
}
