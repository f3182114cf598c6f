//! NM1 and N1 loops: persons and organisations with their identifiers, addresses and contact
//! details.

use schema_conversion::{DraftName, identifier, strip_empty_json};
use serde_json::{Value, json};

use crate::segment::Segment;
use crate::systems;

/// Segments that add details to the preceding party.
const DETAILS: [&str; 8] = ["N2", "N3", "N4", "PER", "REF", "DMG", "PRV", "RDM"];

/// A person or organisation named in a transaction.
#[derive(Clone, Copy)]
pub(crate) struct Party<'a> {
    pub(crate) segment: &'a Segment<'a>,
    pub(crate) details: &'a [Segment<'a>],
}

/// Returns all parties named in `segments`, in order.
pub(crate) fn parties<'a>(segments: &'a [Segment<'a>]) -> impl Iterator<Item = Party<'a>> {
    let is_party = |segment: &Segment<'_>| matches!(segment.name(), "NM1" | "N1");
    segments.iter().enumerate().filter(move |(_, segment)| is_party(segment)).map(
        |(at, segment)| {
            let rest = segments.get(at + 1..).unwrap_or_default();
            let length = rest.iter().take_while(|one| DETAILS.contains(&one.name())).count();
            Party { segment, details: rest.get(..length).unwrap_or_default() }
        },
    )
}

/// Returns the first party with one of `roles`, trying the roles in order.
pub(crate) fn party<'a>(segments: &'a [Segment<'a>], roles: &[&str]) -> Option<Party<'a>> {
    roles.iter().find_map(|role| parties(segments).find(|party| party.segment.at(1) == *role))
}

impl<'a> Party<'a> {
    fn is_nm1(&self) -> bool {
        self.segment.name() == "NM1"
    }

    pub(crate) fn is_person(&self) -> bool {
        self.is_nm1() && self.segment.at(2) != "2"
    }

    /// Returns the last name or the organisation name.
    pub(crate) fn name(&self) -> &'a str {
        self.segment.at(if self.is_nm1() { 3 } else { 2 })
    }

    /// Returns the qualifier and value of the party's identification code.
    pub(crate) fn number(&self) -> (&'a str, &'a str) {
        let at = if self.is_nm1() { 8 } else { 3 };
        (self.segment.at(at), self.segment.at(at + 1))
    }

    /// Returns the full name for display.
    pub(crate) fn full_name(&self) -> String {
        if !self.is_person() {
            return self.name().to_owned();
        }
        let parts = [6, 4, 5, 3, 7].map(|at| self.segment.at(at));
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    }

    /// Returns the name as a `HumanName`, or null if there is none.
    pub(crate) fn human_name(&self) -> Value {
        let at = |position| self.segment.at(position);
        let name = strip_empty_json(json!({
            "family": at(3),
            "given": [at(4), at(5)],
            "prefix": [at(6)],
            "suffix": [at(7)],
        }));
        if name.as_object().is_none_or(serde_json::Map::is_empty) { Value::Null } else { name }
    }

    /// Returns the `Address`, or null if there is none.
    pub(crate) fn address(&self) -> Value {
        address(self.details)
    }

    /// Returns the contact details as `ContactPoint`s.
    pub(crate) fn telecom(&self) -> Vec<Value> {
        let contacts = self.details.iter().filter(|segment| segment.name() == "PER");
        contacts.flat_map(contact_points).collect()
    }

    /// Returns the party's identifiers, with the primary identifier first.
    pub(crate) fn identifiers(&self) -> Vec<Value> {
        let mut found = Vec::new();
        let mut add = |kind: &str, value: &str| {
            if let Some(one) = provider_number(kind, value)
                && !found.contains(&one)
            {
                found.push(one);
            }
        };
        let (kind, value) = self.number();
        add(kind, value);
        // A payer-assigned provider number in a payer's loop identifies the provider, not the
        // payer.
        let is_payer = self.segment.at(1) == "PR";
        for segment in self.details.iter().filter(|segment| segment.name() == "REF") {
            if !(is_payer && is_given_by_payer(segment.at(1))) {
                add(segment.at(1), segment.at(2));
            }
        }
        // Facilities with the same owner share a tax number. If the party has an NPI, remove the
        // tax number's system so that it cannot match another facility.
        if found.iter().any(|one| one["system"] == systems::NPI) {
            for one in found.iter_mut().filter(|one| one["system"] == systems::TAX) {
                if let Some(members) = one.as_object_mut() {
                    members.shift_remove("system");
                }
            }
        }
        found
    }

    /// Returns the key that identifies the party across mentions, or `None` if it has no usable
    /// identifier or name.
    pub(crate) fn draft_name(&self) -> Option<DraftName> {
        let known = self.identifiers().into_iter().find_map(|one| {
            let (system, value) = (one["system"].as_str()?, one["value"].as_str()?);
            let name = format!("{system}|{value}");
            let is_worldwide = [systems::NPI, systems::TAX, systems::SSN].contains(&system);
            Some(if is_worldwide { DraftName::World(name) } else { DraftName::Sender(name) })
        });
        let plain = self.full_name().to_uppercase();
        known.or_else(|| (!plain.is_empty()).then(|| DraftName::Sender(format!("name|{plain}"))))
    }

    /// Returns the provider taxonomy code from the party's PRV segment.
    pub(crate) fn taxonomy(&self) -> &'a str {
        taxonomy(self.details)
    }
}

/// Returns the provider taxonomy code from the first PRV segment.
pub(crate) fn taxonomy<'a>(segments: &'a [Segment<'a>]) -> &'a str {
    let found = segments.iter().find(|segment| segment.name() == "PRV");
    found.map_or("", |segment| segment.at(3))
}

/// Converts N3 and N4 to an `Address`, or null if there is none.
pub(crate) fn address(segments: &[Segment<'_>]) -> Value {
    let segment = |name: &str| segments.iter().find(|segment| segment.name() == name);
    let at = |name: &str, position| segment(name).map_or("", |segment| segment.at(position));
    let county = if at("N4", 5) == "CY" { at("N4", 6) } else { "" };
    let address = strip_empty_json(json!({
        "line": [at("N3", 1), at("N3", 2)],
        "city": at("N4", 1),
        "district": county,
        "state": at("N4", 2),
        "postalCode": postal_code(at("N4", 3)),
        "country": at("N4", 4),
    }));
    if address.as_object().is_none_or(serde_json::Map::is_empty) { Value::Null } else { address }
}

/// Formats a ZIP code: `462540000` becomes `46254`, and `171110123` becomes `17111-0123`.
fn postal_code(text: &str) -> String {
    let is_long = text.len() == 9 && text.bytes().all(|byte| byte.is_ascii_digit());
    match text.split_at_checked(5).filter(|_| is_long) {
        Some((zip, "0000")) => zip.to_owned(),
        Some((zip, more)) => format!("{zip}-{more}"),
        None => text.to_owned(),
    }
}

fn contact_points(segment: &Segment<'_>) -> Vec<Value> {
    let mut found: Vec<Value> = Vec::new();
    for at in [3, 5, 7] {
        let (kind, value) = (segment.at(at), segment.at(at + 1));
        let (system, usage) = match kind {
            "TE" | "AP" => ("phone", ""),
            "HP" => ("phone", "home"),
            "WP" => ("phone", "work"),
            "CP" => ("phone", "mobile"),
            "FX" => ("fax", ""),
            "EM" => ("email", ""),
            "UR" => ("url", ""),
            "EX" => {
                if let Some(last) = found.last_mut() {
                    let number = last["value"].as_str().unwrap_or_default();
                    last["value"] = json!(format!("{number} ext. {value}"));
                }
                continue;
            }
            _ => continue,
        };
        if !value.is_empty() {
            found.push(strip_empty_json(json!({ "system": system, "value": value, "use": usage })));
        }
    }
    found
}

fn is_given_by_payer(kind: &str) -> bool {
    ["G2", "SV", "1A", "1B", "1C", "1D", "1H", "1J", "MC", "PQ", "N5"].contains(&kind)
}

/// Converts a payer or provider number to an `Identifier` according to its qualifier.
fn provider_number(kind: &str, value: &str) -> Option<Value> {
    if value.is_empty() {
        return None;
    }
    let typed = |system: &str, type_system: &str, code: &str| {
        let mut number = identifier(system, value);
        number["type"] = json!({ "coding": [{ "system": type_system, "code": code }] });
        Some(number)
    };
    let with_type = |text: &str| Some(json!({ "type": { "text": text }, "value": value }));
    match kind {
        "XX" => typed(systems::NPI, systems::NUMBER_TYPE, "NPI"),
        "24" | "FI" | "EI" | "TJ" => typed(systems::TAX, systems::NUMBER_TYPE, "TAX"),
        "34" | "SY" => typed(systems::SSN, systems::NUMBER_TYPE, "SS"),
        "PI" | "XV" | "2U" => typed(systems::PAYER, systems::CARIN_NUMBER_TYPE, "payerid"),
        "NI" | "NF" => typed(systems::NAIC, systems::CARIN_NUMBER_TYPE, "naiccode"),
        "1G" => typed("", systems::NUMBER_TYPE, "UPIN"),
        "0B" => typed("", systems::NUMBER_TYPE, "SL"),
        "46" => with_type("Electronic transmitter number"),
        _ if is_given_by_payer(kind) => with_type("Number with the payer"),
        "LU" => with_type("Number of the place"),
        _ => None,
    }
}
