//! The persons of a policy. Insurers number the policy, not always the person: whoever is insured
//! with somebody else is told by the number of the policy and the name.

use schema_drafts::{DraftName, identifier};
use serde_json::{Value, json};

use crate::context::Context;
use crate::find::{named, reference};
use crate::party::{Party, parties};
use crate::segment::Segment;
use crate::shelf::Shelf;
use crate::systems;

/// A person as a transaction of an insurer describes them.
#[derive(Clone, Copy)]
pub(crate) struct Insured<'a> {
    pub(crate) party: Party<'a>,
    /// Their whole loop: birth date and numbers stand anywhere in it.
    pub(crate) segments: &'a [Segment<'a>],
    /// The number of the policy.
    pub(crate) policy: &'a str,
    /// Who gave the number.
    pub(crate) payer: Option<Party<'a>>,
    /// Who holds it, where that is told.
    pub(crate) holder: Option<Party<'a>>,
    /// Whether the policy is their own; otherwise they are insured with somebody.
    pub(crate) is_subscriber: bool,
}

impl<'a> Insured<'a> {
    /// Adds the person; `None`: nothing tells who it is.
    pub(crate) fn put(&self, shelf: &mut Shelf, context: &Context<'_>) -> Option<Value> {
        self.put_known(shelf, context, vec![])
    }

    /// The same for somebody who is known by other identifiers too.
    pub(crate) fn put_known(
        &self,
        shelf: &mut Shelf,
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
        if let Some(died) = self.died(context) {
            resource["deceasedDateTime"] = json!(died);
        }
        Some(shelf.put(name, &context.set.place(self.party.segment), resource))
    }

    /// By what the person is known where nobody has a number: the claim and the first name.
    pub(crate) fn known_by_claim(&self, claim: &str) -> Option<Value> {
        let has_number = !self.identifiers().is_empty();
        let other = Self { is_subscriber: true, ..*self };
        if has_number { None } else { other.insured_person(&format!("claim {claim}")) }
    }

    fn demographics(&self) -> Option<&'a Segment<'a>> {
        named(self.party.details, "DMG").or_else(|| named(self.segments, "DMG"))
    }

    fn died(&self, context: &Context<'_>) -> Option<String> {
        let day = |name: &str, format: usize| {
            let segment = named(self.segments, name)?;
            context.span_of(segment.at(format), segment.at(format + 1))
        };
        let found = day("PAT", 5).or_else(|| day("INS", 11))?;
        Some(found.start.to_fhir_date())
    }

    /// By what a record of the person is found: the surest first.
    fn identifiers(&self) -> Vec<Value> {
        let (kind, number) = self.party.number();
        let (social, own) = if is_social(kind) { (number, "") } else { ("", number) };
        let mut found: Vec<Value> = self.dependent_in_full().into_iter().collect();
        found.extend(self.known_by_policy());
        if !self.is_subscriber && !own.is_empty() && own != self.policy {
            found.insert(0, member_number(own, self.payer));
        }
        let social = [social, reference(self.segments, "SY")].into_iter().find_map(social_number);
        found.extend(social);
        found
    }

    /// By what the insurer of the policy knows the person.
    pub(crate) fn known_by_policy(&self) -> Vec<Value> {
        let mut found = Vec::new();
        if self.is_subscriber && !self.policy.is_empty() {
            found.push(member_number(self.policy, self.payer));
        }
        found.extend(self.insured_person(self.policy));
        // Payments often do not tell a dependent from the holder: they are taken for the same only
        // when the first name cannot be the holder's.
        let first = |party: Party<'_>| party.segment.at(4).to_uppercase();
        let holder = self.holder.map(first).unwrap_or_default();
        if !self.is_subscriber && !holder.is_empty() && holder != first(self.party) {
            found.extend(Self { is_subscriber: true, ..*self }.insured_person(self.policy));
        }
        found
    }

    /// Policy and all given names of a dependent who has several: siblings may share the first.
    fn dependent_in_full(&self) -> Option<Value> {
        let segment = self.party.segment;
        let given = [segment.at(4), segment.at(5)].join(" ");
        let has_several = given.split_whitespace().nth(1).is_some();
        let (policy, family) = (self.policy.to_uppercase(), plain(segment.at(3)));
        let value = format!("{policy}/{family}/{}/dependent-in-full", plain(&given));
        (!self.is_subscriber && !policy.is_empty() && has_several)
            .then(|| identifier(systems::INSURED, &value))
    }

    /// Policy and name, as claims and payments repeat them. A father and his son of the same name
    /// are two persons.
    fn insured_person(&self, policy: &str) -> Option<Value> {
        let segment = self.party.segment;
        let family = plain(segment.at(3));
        let given = plain(segment.at(4).split(' ').next().unwrap_or_default());
        let relation = if self.is_subscriber { "" } else { "/dependent" };
        let has_name = !family.is_empty() || !given.is_empty();
        let is_named = !policy.is_empty() && has_name;
        let value = format!("{}/{family}/{given}{relation}", policy.to_uppercase());
        is_named.then(|| identifier(systems::INSURED, &value))
    }
}

/// Somebody of whom a payment tells only number and name: the number alone could be another's.
pub(crate) fn paid_for(
    shelf: &mut Shelf,
    context: &Context<'_>,
    (one, claim): (Insured<'_>, &str),
) -> Option<Value> {
    let known = one.insured_person(one.policy).or_else(|| one.known_by_claim(claim))?;
    let resource = json!({
        "resourceType": "Patient",
        "identifier": [known],
        "name": [one.party.human_name()],
    });
    let name = DraftName::Sender(format!("{}|{}", text(&known, "system"), text(&known, "value")));
    Some(shelf.put(name, &context.set.place(one.party.segment), resource))
}

/// Parents, guardians and others who answer for the person.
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

/// Whether a number is of the state and not of an insurer.
fn is_social(kind: &str) -> bool {
    matches!(kind, "34" | "SY")
}

/// A member number as an identifier. Each payer counts for itself; numbers of Medicare are the same
/// everywhere.
pub(crate) fn member_number(value: &str, payer: Option<Party<'_>>) -> Value {
    let value = value.to_uppercase();
    let system = if is_medicare(&value) {
        systems::MEDICARE.to_owned()
    } else {
        let known = payer.map(|payer| payer.identifiers());
        let known = known.and_then(|all| Some(text(all.first()?, "value").to_owned()));
        let giver = known.or_else(|| payer.map(|payer| payer.full_name())).unwrap_or_default();
        let giver = plain(&giver);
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

/// A name as it is compared: letters and digits only.
fn plain(text: &str) -> String {
    text.chars().filter(|letter| letter.is_alphanumeric()).collect::<String>().to_uppercase()
}

/// Who holds a policy, for `Coverage.subscriber`: a person whom this part does not describe.
pub(crate) fn subscriber(
    policy: &str,
    payer: Option<Party<'_>>,
    holder: Option<Party<'_>>,
) -> Value {
    let display = holder.map(|party| party.full_name()).unwrap_or_default();
    json!({ "type": "Patient", "identifier": member_number(policy, payer), "display": display })
}

/// Medicare's number has 11 places, each either a digit or one of 20 letters.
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

/// A social security number; fillers such as 999999999 are none.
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

/// The relation of a patient to who holds the policy, from SBR02, PAT01 or INS02.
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

/// The number of the policy in a subscriber's loop.
pub(crate) fn policy_of<'a>(party: Option<Party<'a>>) -> &'a str {
    party.map_or("", |party| party.number().1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_medicare_are_known_by_their_form() {
        assert_eq!(member_number("1eg4te5mk73", None)["system"], systems::MEDICARE);
        for other in ["030005074A", "1EG4TE5MK7B", "0EG4TE5MK73", "1SG4TE5MK73", "11122333301"] {
            assert_eq!(member_number(other, None)["system"], systems::MEMBER, "{other}");
        }
    }

    #[test]
    fn fillers_are_no_social_security_numbers() {
        assert!(social_number("103-22-9876").is_some());
        assert!(
            ["999999999", "", "12345678", "A03229876"]
                .into_iter()
                .all(|one| social_number(one).is_none())
        );
    }
}
