//! Converts one CLP loop, the payer's adjudication of a claim, to an `ExplanationOfBenefit`.

use rust_decimal::Decimal;
use schema_conversion::{SkippedItem, concept};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::Remittance;
use crate::claim::{Team, claim_name, claim_number, claim_reference};
use crate::codes::{modifiers, no_product, product, quantity};
use crate::context::{Context, Span, amount};
use crate::coverage::named_policy;
use crate::envelope::Unit;
use crate::find::{find, find_by_name, reference, split_loops};
use crate::insured::{Insured, put_payment_patient};
use crate::money::{Sum, adjustments, parse_adjustments, remark, sum};
use crate::part_builder::PartBuilder;
use crate::party::Party;
use crate::segment::Segment;
use crate::{reasons, systems};

/// A claim adjudication being converted.
struct Decision<'a> {
    remittance: &'a Remittance<'a>,
    clp: &'a Segment<'a>,
    /// The claim-level segments before the service lines.
    head: &'a [Segment<'a>],
    lines: Vec<&'a [Segment<'a>]>,
    billed: Decimal,
    paid: Decimal,
}

/// Adds the `ExplanationOfBenefit` and every resource that it references.
pub(super) fn put(
    remittance: &Remittance<'_>,
    unit: &Unit<'_>,
    shelf: &mut PartBuilder,
) -> Result<(), SkippedItem> {
    let context = remittance.context;
    let Some(clp) = unit.own.first() else { return Ok(()) };
    let (head, lines) = split_loops(unit.own, |segment| segment.name() == "SVC");
    let amount_at = |position: usize, what: &str| {
        let reason = format!("the {what} amount (CLP0{position}) is not a number");
        amount(clp.at(position)).ok_or_else(|| unit.skip_report(ErrorCode::FileValue, &reason))
    };
    if clp.at(1).is_empty() {
        return Err(
            unit.skip_report(ErrorCode::FileMissing, "the payment has no claim number (CLP01)")
        );
    }
    let (billed, paid) = (amount_at(3, "billed")?, amount_at(4, "paid")?);
    let decision = Decision { remittance, clp, head, lines, billed, paid };
    let Some((patient, policy)) = decision.patient(shelf) else {
        return Err(unit.skip_report(ErrorCode::FilePerson, "the patient name (NM1*QC) is missing"));
    };
    let resource = decision.resource(shelf, &patient, &policy)?;
    shelf.put(remittance.benefit_name(clp), &context.set.segment_path(clp), resource);
    Ok(())
}

impl<'a> Decision<'a> {
    fn context(&self) -> &'a Context<'a> {
        self.remittance.context
    }

    /// Adds the patient and returns its reference and the policy number. A patient without a number
    /// is identified by the claim.
    fn patient(&self, shelf: &mut PartBuilder) -> Option<(Value, String)> {
        let named = |role: &str| {
            let segment = find(self.head, "NM1", role)?;
            Some(Party { segment, details: &[] })
        };
        let party = named("QC")?;
        let holder = named("IL");
        let numbers = [holder, Some(party)].into_iter().flatten().map(|party| party.number().1);
        let policy = numbers.into_iter().find(|number| !number.is_empty()).unwrap_or_default();
        let is_same = |holder: Party<'_>| holder.full_name() == party.full_name();
        let insured = Insured {
            party,
            segments: &[],
            policy,
            payer: self.remittance.payment.payer,
            holder,
            is_subscriber: holder.is_none_or(is_same),
        };
        Some((
            put_payment_patient(shelf, self.context(), insured, self.clp.at(1))?,
            policy.to_owned(),
        ))
    }

    fn resource(
        &self,
        shelf: &mut PartBuilder,
        patient: &Value,
        policy: &str,
    ) -> Result<Value, SkippedItem> {
        let (context, clp, remittance) = (self.context(), self.clp, self.remittance);
        let organization = |shelf: &mut PartBuilder, party: Option<Party<'_>>| {
            let found = party.map(|party| shelf.organization(context, party));
            found.filter(|one| !one.is_null()).unwrap_or_else(|| json!({ "display": "not named" }))
        };
        let insurer = organization(shelf, remittance.payment.payer);
        let provider = organization(shelf, remittance.payment.payee);
        let number = clp.at(1);
        let claim = claim_name(&[remittance.payment.payee], number);
        let mut team = Team::default();
        let rendering = find(self.head, "NM1", "82").map(std::slice::from_ref);
        team.add_all(shelf, context, rendering.unwrap_or_default());
        let coverage = named_policy(policy, remittance.payment.payer);
        let mut notes = self.notes();
        let items = self.items(&mut notes)?;
        Ok(json!({
            "resourceType": "ExplanationOfBenefit",
            "identifier": [
                claim_number(systems::PAYER_CLAIM, clp.at(7)),
                claim_number(systems::CLAIM, number),
            ],
            "status": "active",
            "type": concept(systems::CLAIM_TYPE, self.kind(), ""),
            "use": if clp.at(2) == "25" { "predetermination" } else { "claim" },
            "patient": patient,
            "billablePeriod": self.span().map(Span::period),
            "created": context.created(),
            "insurer": insurer,
            "provider": provider,
            "claim": claim_reference(&claim, number),
            "outcome": if reasons::claim_status(clp.at(2)) == "Not decided yet" { "queued" }
                else { "complete" },
            "disposition": reasons::claim_status(clp.at(2)),
            "careTeam": team.members,
            "supportingInfo": self.information(),
            "insurance": [{ "focal": true, "coverage": coverage }],
            "item": items,
            "adjudication": self.adjudication(),
            "total": self.totals(),
            "payment": self.payment(),
            "processNote": notes,
        }))
    }

    /// Returns the claim type. Institutional claims have revenue codes or a diagnosis-related group
    /// (DRG).
    fn kind(&self) -> &'static str {
        let has = |name: &str| self.head.iter().any(|segment| segment.name() == name);
        let services = || self.lines.iter().filter_map(|line| line.first());
        let is_hospital = |svc: &Segment<'_>| !svc.at(4).is_empty() || svc.part(1, 1) == "NU";
        let is_part_a = self.clp.at(6) == "MA";
        match () {
            () if has("MIA") || is_part_a || !self.clp.at(11).is_empty() => "institutional",
            () if services().any(is_hospital) => "institutional",
            () if services().any(|svc| svc.part(1, 1) == "AD") => "oral",
            () => "professional",
        }
    }

    fn span(&self) -> Option<Span> {
        let context = self.context();
        let start = context.span_by_qualifier(self.head, &["232", "472"]);
        let start = start.or_else(|| {
            let days = self
                .lines
                .iter()
                .filter_map(|line| context.span_by_qualifier(line, &["150", "472"]));
            days.min_by_key(|span| span.start.to_fhir_date())
        })?;
        let end = context.span_by_qualifier(self.head, &["233"]).or_else(|| {
            let days = self
                .lines
                .iter()
                .filter_map(|line| context.span_by_qualifier(line, &["151", "472"]));
            days.max_by_key(|span| span.last())
        });
        let end = end.map(|end| end.end.unwrap_or(end.start));
        let end = end.filter(|end| end.to_fhir_date() >= start.start.to_fhir_date());
        Some(Span { start: start.start, end })
    }

    fn payment(&self) -> Value {
        let (context, remittance) = (self.context(), self.remittance);
        let number = remittance.payment.number();
        let identifier =
            (!number.is_empty()).then(|| schema_conversion::identifier(systems::PAYMENT, number));
        json!({
            "type": concept(systems::PAYMENT_EXTENT, "complete", "Complete"),
            "date": remittance.payment.day(),
            "amount": context.money(self.paid),
            "identifier": identifier,
        })
    }

    /// Returns the amount that the patient owes.
    fn patient_liability(&self) -> Decimal {
        let all = self.head.iter().chain(self.lines.iter().copied().flatten());
        let borne = all.flat_map(parse_adjustments).filter(|one| one.group == "PR");
        let borne: Decimal = borne.map(|one| one.amount).sum();
        amount(self.clp.at(5)).unwrap_or(borne)
    }

    fn totals(&self) -> Vec<Value> {
        let context = self.context();
        let of_patient = self.patient_liability();
        let allowed = find(self.head, "AMT", "AU").and_then(|segment| amount(segment.at(2)));
        let allowed = allowed.unwrap_or(self.paid + of_patient);
        vec![
            sum(context, Sum::Billed, self.billed),
            sum(context, Sum::Allowed, allowed),
            sum(context, Sum::Paid, self.paid),
            sum(context, Sum::OfPatient, of_patient),
        ]
    }

    fn items(&self, notes: &mut Vec<Value>) -> Result<Vec<Value>, SkippedItem> {
        let context = self.context();
        let mut items = Vec::with_capacity(self.lines.len());
        for line in &self.lines {
            let Some(svc) = line.first() else { continue };
            let (Some(billed), Some(paid)) = (amount(svc.at(2)), line_paid_amount(svc)) else {
                let reason = "an amount in the service line is not a number";
                return Err(SkippedItem::new(
                    ErrorCode::FileValue,
                    context.set.segment_path(svc),
                    reason,
                ));
            };
            let borne: Decimal = line
                .iter()
                .flat_map(parse_adjustments)
                .filter(|one| one.group == "PR")
                .map(|one| one.amount)
                .sum();
            let allowed = find(line, "AMT", "B6").and_then(|segment| amount(segment.at(2)));
            let mut adjudication = vec![
                sum(context, Sum::Billed, billed),
                sum(context, Sum::Allowed, allowed.unwrap_or(paid + borne)),
                sum(context, Sum::Paid, paid),
            ];
            if !borne.is_zero() {
                adjudication.push(sum(context, Sum::OfPatient, borne));
            }
            adjudication.extend(line.iter().flat_map(|one| adjustments(context, one)));
            let remarks = line.iter().filter(|one| one.name() == "LQ").map(|one| one.at(2));
            let remarks: Vec<&str> = remarks.filter(|code| !code.is_empty()).collect();
            adjudication.extend(remarks.iter().map(|code| remark(code)));
            let product = product(svc, 1);
            let is_revenue = svc.part(1, 1) == "NU";
            let revenue = if is_revenue { svc.part(1, 2) } else { svc.at(4) };
            let mut item = json!({
                "sequence": items.len() + 1,
                "revenue": crate::claim::revenue(revenue),
                "productOrService": if product.is_null() || is_revenue { no_product() }
                    else { product },
                "modifier": modifiers(svc, 1),
                "quantity": quantity(svc.at(5), ""),
                "net": context.money(billed),
                "noteNumber": remarks.iter().map(|code| add_note(notes, code)).collect::<Vec<_>>(),
                "adjudication": adjudication,
            });
            if let Some(span) = line_span(context, line) {
                span.put("serviced", &mut item);
            }
            items.push(item);
        }
        Ok(items)
    }

    /// Returns the remark codes of the MIA and MOA segments.
    fn remarks(&self) -> Vec<&'a str> {
        let mia = find_by_name(self.head, "MIA").map(|segment| (segment, vec![5, 20, 21, 22, 23]));
        let moa = find_by_name(self.head, "MOA").map(|segment| (segment, vec![3, 4, 5, 6, 7]));
        let codes = [mia, moa].into_iter().flatten().flat_map(|(segment, positions)| {
            positions.into_iter().map(move |position| segment.at(position))
        });
        codes.filter(|code| !code.is_empty()).collect()
    }

    /// Returns the claim-level adjustments and remarks.
    fn adjudication(&self) -> Vec<Value> {
        let context = self.context();
        let mut found: Vec<Value> =
            self.head.iter().flat_map(|one| adjustments(context, one)).collect();
        found.extend(self.remarks().into_iter().map(remark));
        found
    }

    /// Returns the process notes: the remark texts, and a note if the amounts do not add up.
    fn notes(&self) -> Vec<Value> {
        let mut notes = Vec::new();
        for code in self.remarks() {
            add_note(&mut notes, code);
        }
        let all = self.head.iter().chain(self.lines.iter().copied().flatten());
        let adjusted: Decimal = all.flat_map(parse_adjustments).map(|one| one.amount).sum();
        let gap = self.billed - adjusted - self.paid;
        if !gap.is_zero() {
            let text = format!("The insurer's amounts do not add up: {gap} is not explained");
            notes.push(json!({ "number": notes.len() + 1, "type": "display", "text": text }));
        }
        notes
    }

    fn information(&self) -> Vec<Value> {
        let mut found = Vec::new();
        if !self.clp.at(11).is_empty() {
            let category = concept(systems::CARIN_INFORMATION, "drg", "DRG");
            let code = concept(systems::DRG, self.clp.at(11), "");
            found.push(json!({ "category": category, "code": code }));
        }
        if let Some(span) = self.context().span_by_qualifier(self.head, &["050"]) {
            let category = concept(systems::CARIN_INFORMATION, "clmrecvddate", "");
            found.push(json!({ "category": category, "timingDate": span.start.to_fhir_date() }));
        }
        let record = reference(self.head, "EA");
        if !record.is_empty() {
            let category = concept(systems::CARIN_INFORMATION, "medicalrecordnumber", "");
            found.push(json!({ "category": category, "valueString": record }));
        }
        for (at, one) in found.iter_mut().enumerate() {
            one["sequence"] = json!(at + 1);
        }
        found
    }
}

/// Returns the amount paid for a service line. An empty element means zero.
fn line_paid_amount(svc: &Segment<'_>) -> Option<Decimal> {
    if svc.at(3).is_empty() { Some(Decimal::ZERO) } else { amount(svc.at(3)) }
}

fn line_span(context: &Context<'_>, line: &[Segment<'_>]) -> Option<Span> {
    let start = context.span_by_qualifier(line, &["150", "472"])?;
    let end = context.span_by_qualifier(line, &["151"]).map(|end| end.start).or(start.end);
    let end = end.filter(|end| end.to_fhir_date() >= start.start.to_fhir_date());
    Some(Span { start: start.start, end })
}

/// Adds a remark to the notes unless it is already present, and returns its note number.
fn add_note(notes: &mut Vec<Value>, code: &str) -> usize {
    let words = reasons::remark(code);
    let text = if words.contains(code) { words } else { format!("{code}: {words}") };
    if let Some(at) = notes.iter().position(|note| note["text"] == text) {
        return at + 1;
    }
    notes.push(json!({ "number": notes.len() + 1, "type": "display", "text": text }));
    notes.len()
}
