//! Insurance coverage: the insured person, the payer and the policyholder.

use schema_conversion::{DraftName, concept, identifier};
use serde_json::{Value, json};

use crate::context::Context;
use crate::insured::{Insured, member_number, relationship, subscriber};
use crate::part_builder::{PartBuilder, referenced_draft_name};
use crate::party::Party;
use crate::systems;

/// A policy as described by a transaction.
pub(crate) struct Policy<'a> {
    /// The kind of message that describes the policy. Each kind carries different data and so gets
    /// its own Coverage; otherwise a claim would erase the periods from an enrolment.
    pub(crate) reported_by: &'static str,
    pub(crate) patient: &'a Value,
    pub(crate) insured: Insured<'a>,
    /// The policyholder, if the patient is a dependent.
    pub(crate) holder: Option<Party<'a>>,
    pub(crate) payer: Value,
    /// The sponsor of a group contract, such as an employer.
    pub(crate) sponsor: Value,
    pub(crate) relationship: &'a str,
    /// A value that distinguishes this policy from the person's others, such as the insurance line.
    pub(crate) line: &'a str,
    pub(crate) classes: Vec<(&'static str, &'a str, &'a str)>,
    pub(crate) kind: Value,
    pub(crate) order: Option<u8>,
    /// A `Period`; null when neither end is known.
    pub(crate) period: Value,
    pub(crate) has_ended: bool,
}

impl<'a> Policy<'a> {
    /// Creates a policy with only the patient, the insured person and the payer set.
    pub(crate) fn new(
        reported_by: &'static str,
        patient: &'a Value,
        insured: Insured<'a>,
        payer: Value,
    ) -> Self {
        Self {
            reported_by,
            patient,
            insured,
            holder: None,
            payer,
            sponsor: Value::Null,
            relationship: if insured.is_subscriber { "18" } else { "" },
            line: "",
            classes: vec![],
            kind: Value::Null,
            order: None,
            period: Value::Null,
            has_ended: false,
        }
    }

    /// Adds the Coverage.
    pub(crate) fn put(self, shelf: &mut PartBuilder, context: &Context<'_>) -> Value {
        let Insured { policy, party, payer, is_subscriber, .. } = self.insured;
        let name = [
            self.reported_by,
            referenced_draft_name(&self.payer),
            policy,
            referenced_draft_name(self.patient),
            self.line,
        ];
        let relation = relationship(self.relationship)
            .map(|(code, display)| concept(systems::RELATIONSHIP, code, display));
        let holder = match is_subscriber {
            true => self.patient.clone(),
            false if policy.is_empty() => Value::Null,
            false => subscriber(policy, payer, self.holder.filter(|holder| holder.is_person())),
        };
        let classes =
            self.classes.iter().filter(|(_, value, name)| !(value.is_empty() && name.is_empty()));
        let classes = classes.map(|(kind, value, name)| {
            let value = if value.is_empty() { name } else { value };
            let kind = concept(systems::COVERAGE_CLASS, kind, "");
            json!({ "type": kind, "value": value, "name": name })
        });
        let resource = json!({
            "resourceType": "Coverage",
            "identifier": if policy.is_empty() {
                vec![]
            } else {
                vec![member_number(policy, payer)]
            },
            "status": if self.has_ended { "cancelled" } else { "active" },
            "type": self.kind,
            "policyHolder": self.sponsor,
            "subscriber": holder,
            "subscriberId": policy,
            "beneficiary": self.patient,
            "relationship": relation,
            "payor": [self.payer],
            "class": classes.collect::<Vec<_>>(),
            "period": self.period,
            "order": self.order,
        });
        shelf.put(
            DraftName::Sender(name.join("|")),
            &context.set.segment_path(party.segment),
            resource,
        )
    }
}

/// Returns a reference to a policy by its number, for messages that only identify it.
pub(crate) fn named_policy(policy: &str, payer: Option<Party<'_>>) -> Value {
    let name = payer.map(|payer| payer.full_name()).unwrap_or_default();
    let number = if policy.is_empty() {
        identifier(systems::PAYER, &name)
    } else {
        member_number(policy, payer)
    };
    json!({ "type": "Coverage", "identifier": number, "display": name })
}

/// The kind of insurance, from a claim filing indicator (SBR09, CLP06).
pub(crate) fn filing_kind(code: &str) -> Value {
    let words = match code {
        "" => return Value::Null,
        "11" => "Other plan outside of federal programmes",
        "12" => "Preferred provider organisation",
        "13" => "Point of service",
        "14" => "Exclusive provider organisation",
        "15" => "Indemnity insurance",
        "16" => "Medicare health maintenance organisation",
        "17" => "Dental maintenance organisation",
        "AM" => "Car insurance",
        "BL" => "Blue Cross Blue Shield",
        "CH" => "Tricare",
        "CI" => "Commercial insurance",
        "DS" => "Disability",
        "FI" => "Federal employees",
        "HM" => "Health maintenance organisation",
        "LM" => "Liability, medical",
        "LI" => "Liability",
        "MA" => "Medicare part A",
        "MB" => "Medicare part B",
        "MC" => "Medicaid",
        "OF" => "Other federal programme",
        "TV" => "Title V",
        "VA" => "Veterans",
        "WC" => "Workers' compensation",
        _ => "",
    };
    concept(systems::FILING_INDICATOR, code, words)
}
