//! Converts STC segments, which report the status of a claim at the payer.

use rust_decimal::Decimal;
use schema_conversion::{DraftName, SkippedItem, coding, concept};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::{ClaimStatusLoop, display_text};
use crate::claim::claim_number;
use crate::codes::{modifiers, no_product, product, quantity};
use crate::context::{Context, amount};
use crate::find::{find_by_name, reference, split_loops};
use crate::part_builder::{PartBuilder, referenced_draft_name};
use crate::segment::Segment;
use crate::systems;

impl ClaimStatusLoop<'_> {
    /// Adds the `ClaimResponse` and, if it was solicited, the completed request `Task`.
    pub(super) fn put_response(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let context = self.context;
        let (head, lines) = split_loops(self.own, |segment| segment.name() == "SVC");
        let Some(stc) = find_by_name(head, "STC").or_else(|| find_by_name(self.own, "STC")) else {
            let reason = "the response has no claim status (STC)";
            return Err(SkippedItem::new(ErrorCode::FileMissing, self.place(), reason));
        };
        let patient = self.patient(shelf)?;
        let insurer = self.organization(shelf, self.payer);
        let provider = self.provider.map(|party| shelf.provider(context, party));
        let claim = self.claim();
        let outcome = display_text::outcome(stc.part(1, 1));
        let reported: Vec<Value> = head
            .iter()
            .filter(|segment| segment.name() == "STC")
            .flat_map(|segment| statuses(context, segment))
            .collect();
        let is_error = outcome == "error";
        let errors =
            reported.iter().filter(|_| is_error).map(|one| json!({ "code": one["reason"] }));
        let day = context.span_of("D8", stc.at(2));
        let number = self.claim_number();
        let number = if number.is_empty() { self.trace() } else { number };
        let payer = referenced_draft_name(&insurer);
        let name = DraftName::Sender(format!("status|{payer}|{number}"));
        let resource = json!({
            "resourceType": "ClaimResponse",
            "identifier": [
                claim_number(systems::PAYER_CLAIM, reference(head, "1K")),
                schema_conversion::identifier(systems::TRACE, self.trace()),
            ],
            "status": "active",
            "type": concept(systems::CLAIM_TYPE, self.kind(head, &lines), ""),
            "use": "claim",
            "patient": patient,
            "created": day.map_or_else(|| context.created(), |day| day.start.to_fhir()),
            "insurer": insurer,
            "requestor": provider,
            "request": claim,
            "outcome": outcome,
            "disposition": display_text::status(stc.part(1, 1), stc.part(1, 2)),
            "adjudication": reported,
            "addItem": lines.iter().filter_map(|line| add_item(context, line)).collect::<Vec<_>>(),
            "payment": payment(context, stc),
            "error": errors.collect::<Vec<_>>(),
        });
        let answer = shelf.put(name, &self.place(), resource);
        if !self.is_unsolicited() {
            let mut task = self.task(shelf, "completed");
            task["for"] = patient;
            task["focus"] = claim;
            task["input"] = self.inputs();
            let kind = json!({ "text": "How the claim stands" });
            task["output"] = json!([{ "type": kind, "valueReference": answer }]);
            shelf.put(self.task_name(), &self.place(), task);
        }
        Ok(())
    }

    /// Adds the status of an entire batch, for which no individual claim was looked up.
    pub(super) fn put_batch(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let Some(stc) = find_by_name(self.own, "STC") else { return Ok(()) };
        let (category, code) = (stc.part(1, 1), stc.part(1, 2));
        let status = match display_text::outcome(category) {
            "error" => "rejected",
            "complete" => "completed",
            _ => "received",
        };
        let mut task = self.task(shelf, status);
        task["statusReason"] = reason(category, code);
        shelf.put(self.task_name(), &self.place(), task);
        Ok(())
    }

    fn kind(&self, head: &[Segment<'_>], lines: &[&[Segment<'_>]]) -> &'static str {
        let services = || lines.iter().filter_map(|line| line.first());
        let is_drug = !reference(head, "XZ").is_empty();
        match () {
            () if !reference(head, "BLT").is_empty() => "institutional",
            () if services().any(|svc| svc.part(1, 1) == "NU") => "institutional",
            () if services().any(|svc| svc.part(1, 1) == "AD") => "oral",
            () if is_drug || services().any(|svc| svc.part(1, 1) == "N4") => "pharmacy",
            () => "professional",
        }
    }
}

/// Converts the up to three statuses of an STC segment. The first carries the billed amount.
fn statuses(context: &Context<'_>, stc: &Segment<'_>) -> Vec<Value> {
    let mut found = Vec::new();
    for position in [1, 10, 11] {
        let (category, code) = (stc.part(position, 1), stc.part(position, 2));
        if category.is_empty() {
            continue;
        }
        let billed = if position == 1 { context.money_of(stc.at(4)) } else { Value::Null };
        let kind = concept(systems::ADJUDICATION, "submitted", "Submitted Amount");
        found.push(json!({ "category": kind, "reason": reason(category, code), "amount": billed }));
    }
    found
}

fn reason(category: &str, code: &str) -> Value {
    json!({
        "coding": [
            coding(systems::STATUS_CATEGORY, category, ""),
            coding(systems::STATUS, code, ""),
        ],
        "text": display_text::status(category, code),
    })
}

fn add_item(context: &Context<'_>, line: &[Segment<'_>]) -> Option<Value> {
    let svc = line.first()?;
    let stc = find_by_name(line, "STC")?;
    let is_revenue = svc.part(1, 1) == "NU";
    let product = product(svc, 1);
    let mut item = json!({
        "productOrService": if product.is_null() || is_revenue { no_product() } else { product },
        "modifier": modifiers(svc, 1),
        "quantity": quantity(svc.at(7), ""),
        "net": context.money_of(svc.at(2)),
        "adjudication": statuses(context, stc),
    });
    if let Some(span) = context.span_by_qualifier(line, &["472"]) {
        span.put("serviced", &mut item);
    }
    Some(item)
}

fn payment(context: &Context<'_>, stc: &Segment<'_>) -> Value {
    let Some(paid) = amount(stc.at(5)).filter(|paid| *paid > Decimal::ZERO) else {
        return Value::Null;
    };
    let day = [6, 8].into_iter().find_map(|position| context.span_of("D8", stc.at(position)));
    let number = stc.at(9);
    let number =
        (!number.is_empty()).then(|| schema_conversion::identifier(systems::PAYMENT, number));
    json!({
        "type": concept(systems::PAYMENT_EXTENT, "complete", "Complete"),
        "date": day.map(|day| day.start.to_fhir_date()),
        "amount": context.money(paid),
        "identifier": number,
    })
}
