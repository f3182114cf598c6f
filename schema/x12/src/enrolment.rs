//! X12 834 benefit enrolment: members and their coverage periods. Each INS loop becomes a separate
//! `Part`, a group of resources that are stored together.

use schema_conversion::{PartList, SkippedItem, concept, period};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::context::Context;
use crate::coverage::Policy;
use crate::envelope::Unit;
use crate::find::{find_by_name, reference, split_loops};
use crate::insured::Insured;
use crate::part_builder::{PartBuilder, skipped_part};
use crate::party::party;
use crate::segment::Segment;
use crate::systems;

/// Reads every member of a transaction.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let segments = context.set.segments.get(1..).unwrap_or_default();
    let (head, members) = split_loops(segments, |segment| segment.name() == "INS");
    for own in members {
        let unit = Unit { set: context.set, above: vec![head], own };
        let mut shelf = PartBuilder::default();
        let read = unit.check_size().and_then(|()| convert_member(context, &unit, &mut shelf));
        parts.push(match read {
            Ok(()) => shelf.into_part(context, &unit),
            Err(left) => skipped_part(context, &unit, left),
        });
    }
}

fn convert_member(
    context: &Context<'_>,
    unit: &Unit<'_>,
    shelf: &mut PartBuilder,
) -> Result<(), SkippedItem> {
    let head = unit.above.first().copied().unwrap_or_default();
    let (member, plans) = split_loops(unit.own, |segment| segment.name() == "HD");
    let Some(ins) = find_by_name(member, "INS") else { return Ok(()) };
    // NM1*74 is the corrected name; NM1*70 repeats the previous, incorrect one.
    let Some(party) = party(member, &["IL", "74"]) else {
        return Err(unit.skip_report(ErrorCode::FilePerson, "the member has no name (NM1*IL)"));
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
        let reason = "the member cannot be identified by member number or name";
        return Err(unit.skip_report(ErrorCode::FilePerson, reason));
    };
    let organization = |shelf: &mut PartBuilder, role: &str| {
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

/// Returns the subscriber number or, failing that, another identifier of the member.
fn policy_number<'a>(member: &'a [Segment<'a>], own: &'a str) -> &'a str {
    let known = ["0F", "23", "17", "1L"].map(|qualifier| reference(member, qualifier));
    let number = known.into_iter().take(3).find(|number| !number.is_empty());
    number.unwrap_or(own)
}

/// The member data shared by all of the member's plans.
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
    /// Builds the policy of one HD loop. Without an HD loop, the addition, change or termination
    /// applies to the member's entire coverage.
    fn policy(&self, plan: &'a [Segment<'a>]) -> Policy<'a> {
        let hd = plan.first();
        let at = |position| hd.map_or("", |hd| hd.at(position));
        let change = if at(1).is_empty() { self.ins.at(3) } else { at(1) };
        let (start, end) = self.coverage_dates(plan);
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

    /// Returns the first and last day of coverage, from the plan or else from the member.
    fn coverage_dates(&self, plan: &[Segment<'_>]) -> (Option<String>, Option<String>) {
        let day = |segments: &[Segment<'_>], qualifiers: &[&str]| {
            let found = self.context.span_by_qualifier(segments, qualifiers)?;
            Some(found.start.to_fhir_date())
        };
        let start = day(plan, &["348"]).or_else(|| day(self.member, &["356", "303"]));
        let end = day(plan, &["349"]).or_else(|| day(self.member, &["357"]));
        // Coverage cancelled from its first day can have an end date before its start date. The
        // start date is then dropped.
        let is_backwards = end.is_some() && start > end;
        (start.filter(|_| !is_backwards), end)
    }

    /// Returns whether the coverage is cancelled with immediate effect. A cancellation with a
    /// future end date does not count.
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

/// Converts the insurance line code (HD03) to a `CodeableConcept`.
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
