//! 834: who is insured, since when and until when. Each INS loop is a part of its own.

use schema_drafts::{LeftOut, PartList, concept, period};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::context::Context;
use crate::coverage::Policy;
use crate::envelope::Unit;
use crate::find::{loops, named, reference};
use crate::insured::Insured;
use crate::party::party;
use crate::segment::Segment;
use crate::shelf::{Shelf, part_left};
use crate::systems;

/// Reads every member of a transaction.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let segments = context.set.segments.get(1..).unwrap_or_default();
    let (head, members) = loops(segments, |segment| segment.name() == "INS");
    for own in members {
        let unit = Unit { set: context.set, above: vec![head], own };
        let mut shelf = Shelf::default();
        let read = unit.check_size().and_then(|()| put(context, &unit, &mut shelf));
        parts.push(match read {
            Ok(()) => shelf.into_part(context, &unit),
            Err(left) => part_left(context, &unit, left),
        });
    }
}

fn put(context: &Context<'_>, unit: &Unit<'_>, shelf: &mut Shelf) -> Result<(), LeftOut> {
    let head = unit.above.first().copied().unwrap_or_default();
    let (member, plans) = loops(unit.own, |segment| segment.name() == "HD");
    let Some(ins) = named(member, "INS") else { return Ok(()) };
    // 74 corrects what 70 repeats as it was.
    let Some(party) = party(member, &["IL", "74"]) else {
        return Err(unit.left(ErrorCode::FilePerson, "the member has no name (NM1*IL)"));
    };
    let insured = Insured {
        party,
        segments: member,
        policy: policy_number(member, party.number().1),
        payer: crate::party::party(head, &["IN"]),
        holder: None,
        is_subscriber: ins.at(1) == "Y",
    };
    let Some(patient) = insured.put(shelf, context) else {
        let reason = "neither member number nor name tell who the member is";
        return Err(unit.left(ErrorCode::FilePerson, reason));
    };
    let organization = |shelf: &mut Shelf, role: &str| {
        let found = crate::party::party(head, &[role]);
        found.map(|party| shelf.organization(context, party)).unwrap_or_default()
    };
    let payer = Some(organization(shelf, "IN")).filter(|payer| !payer.is_null());
    let payer = payer.unwrap_or_else(|| json!({ "display": "not named" }));
    let sponsor = organization(shelf, "P5");
    let base = Member { context, ins, member, insured, patient: &patient, payer, sponsor };
    if plans.is_empty() {
        base.policy(&[]).put(shelf, context);
    }
    for plan in plans {
        base.policy(plan).put(shelf, context);
    }
    Ok(())
}

/// The subscriber's number, or whatever else numbers the member.
fn policy_number<'a>(member: &'a [Segment<'a>], own: &'a str) -> &'a str {
    let known = ["0F", "23", "17", "1L"].map(|qualifier| reference(member, qualifier));
    let number = known.into_iter().take(3).find(|number| !number.is_empty());
    number.unwrap_or(own)
}

/// A member while their plans are read.
struct Member<'a> {
    context: &'a Context<'a>,
    ins: &'a Segment<'a>,
    member: &'a [Segment<'a>],
    insured: Insured<'a>,
    patient: &'a Value,
    payer: Value,
    sponsor: Value,
}

impl<'a> Member<'a> {
    /// The policy of one HD loop. Without one, the member as a whole begins, changes or ends.
    fn policy(&self, plan: &'a [Segment<'a>]) -> Policy<'a> {
        let hd = plan.first();
        let at = |position| hd.map_or("", |hd| hd.at(position));
        let change = if at(1).is_empty() { self.ins.at(3) } else { at(1) };
        let (start, end) = self.days(plan);
        Policy {
            sponsor: self.sponsor.clone(),
            relationship: if self.insured.is_subscriber { "18" } else { self.ins.at(2) },
            line: at(3),
            classes: vec![
                ("group", reference(self.member, "1L"), ""),
                ("plan", at(4), ""),
                ("class", at(5), coverage_level(at(5))),
            ],
            kind: line_kind(at(3)),
            has_ended: self.has_ended(change, end.as_ref()),
            period: period(start, end).unwrap_or_default(),
            ..Policy::new("enrolment", self.patient, self.insured, self.payer.clone())
        }
    }

    /// First and last day: from the plan, else from the member.
    fn days(&self, plan: &[Segment<'_>]) -> (Option<String>, Option<String>) {
        let day = |segments: &[Segment<'_>], qualifiers: &[&str]| {
            let found = self.context.dated(segments, qualifiers)?;
            Some(found.start.to_fhir_date())
        };
        let start = day(plan, &["348"]).or_else(|| day(self.member, &["356", "303"]));
        let end = day(plan, &["349"]).or_else(|| day(self.member, &["357"]));
        // What is cancelled from its first day on can end before it.
        let is_backwards = end.is_some() && start > end;
        (start.filter(|_| !is_backwards), end)
    }

    /// Whether the insurance is over: cancelled, and not only from some later day on.
    fn has_ended(&self, change: &str, last: Option<&String>) -> bool {
        let is_later = last.is_some_and(|last| *last > self.context.received_day());
        matches!(change, "024" | "002") && !is_later
    }
}

fn coverage_level(code: &str) -> &'static str {
    match code {
        "CHD" => "Children only",
        "DEP" => "Dependents only",
        "E1D" => "Employee and one dependent",
        "E2D" => "Employee and two dependents",
        "E3D" => "Employee and three dependents",
        "E5D" => "Employee and one or more dependents",
        "ECH" => "Employee and children",
        "EMP" => "Employee only",
        "ESP" => "Employee and spouse",
        "FAM" => "Family",
        "IND" => "Individual",
        "SPC" => "Spouse and children",
        "SPO" => "Spouse only",
        "TWO" => "Two persons",
        _ => "",
    }
}

/// The line of insurance (HD03).
fn line_kind(code: &str) -> Value {
    let words = match code {
        "" => return Value::Null,
        "AG" => "Preventative care",
        "AH" => "Care for 24 hours",
        "AJ" => "Medicare risk",
        "AK" => "Mental health",
        "DCP" => "Dental capitation",
        "DEN" => "Dental",
        "EPO" => "Exclusive provider organisation",
        "FAC" => "Facility",
        "HE" => "Hearing",
        "HLT" => "Health",
        "HMO" => "Health maintenance organisation",
        "LTC" => "Long-term care",
        "LTD" => "Long-term disability",
        "MM" => "Major medical",
        "MOD" => "Mail order drugs",
        "PDG" => "Prescription drugs",
        "POS" => "Point of service",
        "PPO" => "Preferred provider organisation",
        "PRA" => "Practitioners",
        "STD" => "Short-term disability",
        "UR" => "Utilisation review",
        "VIS" => "Vision",
        _ => "",
    };
    concept(systems::INSURANCE_LINE, code, words)
}
