//! The payers of a claim: the destination payer, and other payers with the amounts that they have
//! already paid.

use schema_conversion::{DraftName, concept};
use serde_json::{Value, json};

use super::{Parts, claim_name, claim_reference, claim_type};
use crate::context::{Context, amount};
use crate::coverage::{Policy, filing_kind};
use crate::find::{find, find_by_name, reference};
use crate::insured::{Insured, policy_of};
use crate::money::adjustments;
use crate::part_builder::{PartBuilder, referenced_draft_name};
use crate::party::party;
use crate::segment::Segment;
use crate::systems;

/// `insurance` and `insurer` of a claim.
pub(super) struct Policies {
    pub(super) insurance: Vec<Value>,
    pub(super) insurer: Value,
}

pub(super) fn policies(
    parts: &Parts<'_>,
    shelf: &mut PartBuilder,
    insured: &Insured<'_>,
    patient: &Value,
) -> Policies {
    let context = parts.context;
    let sbr = find_by_name(parts.subscriber, "SBR");
    let own = own_relation(parts, sbr);
    let insurer = payer(context, shelf, parts.subscriber);
    let policy = Policy {
        holder: party(parts.subscriber, &["IL"]),
        relationship: &own,
        ..policy_from_sbr(sbr, patient, *insured, insurer.clone())
    };
    let coverage = policy.put(shelf, context);
    let mut insurance = vec![json!({
        "sequence": 1,
        "focal": true,
        "coverage": coverage,
        "preAuthRef": [reference(parts.head, "G1")],
    })];
    for segments in &parts.others {
        let sbr = segments.first();
        let holder = party(segments, &["IL"]);
        let is_subscriber = sbr.is_some_and(|sbr| sbr.at(2) == "18");
        let insured = Insured {
            policy: policy_of(holder),
            payer: party(segments, &["PR"]),
            holder,
            is_subscriber,
            ..*insured
        };
        let insurer = payer(context, shelf, segments);
        let relation = sbr.map_or("", |sbr| sbr.at(2));
        let policy = Policy {
            holder,
            relationship: relation,
            ..policy_from_sbr(sbr, patient, insured, insurer.clone())
        };
        let coverage = policy.put(shelf, context);
        insurance.push(json!({
            "sequence": insurance.len() + 1,
            "focal": false,
            "coverage": coverage,
            "claimResponse": prior_claim_response(parts, shelf, segments, patient, insurer),
        }));
    }
    Policies { insurance, insurer }
}

/// Returns the patient's relationship to the policyholder. For dependents it is in PAT01.
fn own_relation(parts: &Parts<'_>, sbr: Option<&Segment<'_>>) -> String {
    let pat = parts.patient.and_then(|segments| find_by_name(segments, "PAT"));
    match (parts.patient, pat) {
        (Some(_), Some(pat)) => pat.at(1).to_owned(),
        (Some(_), None) => String::new(),
        (None, _) => sbr.map_or("18", |_| "18").to_owned(),
    }
}

/// Builds a policy from its SBR segment.
fn policy_from_sbr<'a>(
    sbr: Option<&'a Segment<'a>>,
    patient: &'a Value,
    insured: Insured<'a>,
    insurer: Value,
) -> Policy<'a> {
    let at = |position| sbr.map_or("", |sbr| sbr.at(position));
    let order = ["P", "S", "T", "A", "B", "C", "D", "E", "F", "G", "H"];
    let order = order.iter().position(|code| *code == at(1));
    Policy {
        classes: vec![("group", at(3), at(4))],
        kind: filing_kind(at(9)),
        order: order.and_then(|at| u8::try_from(at + 1).ok()),
        ..Policy::new("claim", patient, insured, insurer)
    }
}

/// Returns a reference to the payer of a loop. A policy requires one, so a placeholder is used if
/// none is named.
fn payer(context: &Context<'_>, shelf: &mut PartBuilder, segments: &[Segment<'_>]) -> Value {
    let payer = party(segments, &["PR"]).map(|party| shelf.organization(context, party));
    payer.filter(|payer| !payer.is_null()).unwrap_or_else(|| json!({ "display": "not named" }))
}

/// Adds another payer's adjudication of the claim and returns a reference to it, or null if there
/// is none.
fn prior_claim_response(
    parts: &Parts<'_>,
    shelf: &mut PartBuilder,
    segments: &[Segment<'_>],
    patient: &Value,
    insurer: Value,
) -> Value {
    let context = parts.context;
    let number = parts.clm.at(1);
    let paid = find(segments, "AMT", "D").and_then(|segment| amount(segment.at(2)));
    let decided: Vec<Value> = segments.iter().flat_map(|one| adjustments(context, one)).collect();
    let Some(paid) = paid.or_else(|| (!decided.is_empty()).then(Default::default)) else {
        return Value::Null;
    };
    let kind = claim_type(context.set.guide(), &parts.lines);
    let name = claim_name(&[party(parts.billing, &["85"])], number);
    let payer = referenced_draft_name(&insurer);
    let answer = DraftName::Sender(format!("prior|{payer}|{number}"));
    let lines = parts.lines.iter().copied().flatten();
    let day = context.span_by_qualifier(segments, &["573"]).or_else(|| {
        let dated = lines.clone().find(|segment| segment.is("DTP", "573"));
        dated.and_then(|segment| context.span(segment))
    });
    let extent = concept(systems::PAYMENT_EXTENT, "complete", "Complete");
    let benefit = concept(systems::ADJUDICATION, "benefit", "Benefit Amount");
    let place = segments.first().map_or_else(String::new, |one| context.set.segment_path(one));
    let resource = json!({
        "resourceType": "ClaimResponse",
        "status": "active",
        "type": concept(systems::CLAIM_TYPE, kind, ""),
        "use": "claim",
        "patient": patient,
        "created": day.map_or_else(|| context.created(), |day| day.start.to_fhir()),
        "insurer": insurer,
        "request": claim_reference(&name, number),
        "outcome": "complete",
        "disposition": "As the provider reports it to the next insurer",
        "adjudication": decided,
        "total": [{ "category": benefit, "amount": context.money(paid) }],
        "payment": {
            "type": extent,
            "date": day.map(|day| day.start.to_fhir_date()),
            "amount": context.money(paid),
        },
    });
    shelf.put(answer, &place, resource)
}
