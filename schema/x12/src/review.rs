//! X12 278 prior authorisation. A request becomes a `Claim` with use `preauthorization`, and a
//! response becomes a `ClaimResponse`.

use schema_conversion::{DraftName, PartList, SkippedItem, coding, concept, identifier};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::claim::{Team, diagnoses, service};
use crate::codes::{no_product, quantity};
use crate::context::{Context, Span};
use crate::coverage::Policy;
use crate::eligibility::errors;
use crate::envelope::Unit;
use crate::find::{find_by_name, split_loops};
use crate::insured::{Insured, policy_of};
use crate::part_builder::{PartBuilder, refer, skipped_part};
use crate::party::{Party, party};
use crate::segment::Segment;
use crate::systems;

/// A prior authorisation request or response for one patient.
struct Review<'a> {
    context: &'a Context<'a>,
    head: &'a [Segment<'a>],
    payer: Option<Party<'a>>,
    requester: Option<Party<'a>>,
    holder: Option<Party<'a>>,
    /// The patient's HL level, with its event and service levels.
    own: &'a [Segment<'a>],
    is_subscriber: bool,
}

/// Reads every request or response in a transaction.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let segments = context.set.segments.get(1..).unwrap_or_default();
    let level = |segment: &Segment<'_>| {
        segment.name() == "HL" && matches!(segment.at(3), "20" | "21" | "22" | "23")
    };
    let (head, levels) = split_loops(segments, level);
    let mut above: [&[Segment<'_>]; 3] = [&[]; 3];
    for (at, own) in levels.iter().copied().enumerate() {
        let code = own.first().map_or("", |hl| hl.at(3));
        let next = levels.get(at + 1).and_then(|next| next.first()).map_or("", |hl| hl.at(3));
        let has_care = own.iter().any(|one| matches!(one.name(), "UM" | "HCR" | "AAA"));
        match code {
            "20" => above = [own, &[], &[]],
            "21" => above = [above[0], own, &[]],
            "22" if next == "23" && !has_care => above[2] = own,
            _ => {
                let holder = if code == "22" { own } else { above[2] };
                let mut shared = vec![head, above[0], above[1]];
                shared.extend((code == "23").then_some(above[2]));
                let unit = Unit { set: context.set, above: shared, own };
                let review = Review {
                    context,
                    head,
                    payer: party(above[0], &["X3", "PR"]),
                    requester: party(above[1], &["1P", "FA"]),
                    holder: party(holder, &["IL"]),
                    own,
                    is_subscriber: code == "22",
                };
                let mut shelf = PartBuilder::default();
                let read = unit.check_size().and_then(|()| review.put(&mut shelf));
                parts.push(match read {
                    Ok(()) => shelf.into_part(context, &unit),
                    Err(left) => skipped_part(context, &unit, left),
                });
            }
        }
    }
}

impl Review<'_> {
    fn place(&self) -> String {
        self.own.first().map_or_else(String::new, |segment| self.context.set.segment_path(segment))
    }

    /// Returns the trace number shared by the request and its response.
    fn number(&self) -> &str {
        let trace = find_by_name(self.own, "TRN").map_or("", |trn| trn.at(2));
        if trace.is_empty() {
            find_by_name(self.head, "BHT").map_or("", |bht| bht.at(3))
        } else {
            trace
        }
    }

    fn name(&self) -> DraftName {
        DraftName::Sender(format!("review|{}|{}", self.number(), policy_of(self.holder)))
    }

    fn put(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let context = self.context;
        let party = party(self.own, &["QC", "IL"]);
        let insured = party.map(|party| Insured {
            party,
            segments: self.own,
            policy: policy_of(self.holder),
            payer: self.payer,
            holder: self.holder,
            is_subscriber: self.is_subscriber,
        });
        let patient = insured.and_then(|insured| Some((insured, insured.put(shelf, context)?)));
        let Some((insured, patient)) = patient else {
            let reason = "the patient of the authorisation cannot be identified by number or name";
            return Err(SkippedItem::new(ErrorCode::FilePerson, self.place(), reason));
        };
        let insurer = self.payer.map(|party| shelf.organization(context, party));
        let insurer = insurer.unwrap_or_else(|| json!({ "display": "not named" }));
        let provider = self.requester.map(|party| shelf.provider(context, party));
        let provider = provider.unwrap_or_else(|| json!({ "display": "not named" }));
        let is_answer = find_by_name(self.own, "HCR").is_some()
            || find_by_name(self.own, "AAA").is_some()
            || find_by_name(self.head, "BHT").is_some_and(|bht| bht.at(2) == "11");
        let (kind, resource) = if is_answer {
            ("ClaimResponse", self.build_claim_response(&patient, insurer, provider))
        } else {
            let holder = self.holder;
            let policy =
                Policy { holder, ..Policy::new("review", &patient, insured, insurer.clone()) };
            let coverage = policy.put(shelf, context);
            ("Claim", self.build_claim(shelf, &patient, insurer, provider, coverage))
        };
        let mut resource = resource;
        resource["resourceType"] = json!(kind);
        shelf.put(self.name(), &self.place(), resource);
        Ok(())
    }

    /// Returns the claim type: oral, institutional or professional.
    fn kind(&self) -> &'static str {
        let has = |name: &str| find_by_name(self.own, name).is_some();
        match () {
            () if has("SV3") => "oral",
            () if has("SV2") || has("CL1") => "institutional",
            () => "professional",
        }
    }

    fn build_claim(
        &self,
        shelf: &mut PartBuilder,
        patient: &Value,
        insurer: Value,
        provider: Value,
        coverage: Value,
    ) -> Value {
        let context = self.context;
        let mut team = Team::default();
        team.add_all(shelf, context, self.own);
        let (diagnoses, procedures) = diagnoses(context, self.own, self.kind());
        let um = find_by_name(self.own, "UM");
        let at = |position| um.map_or("", |um| um.at(position));
        // UM02 = 3 cancels the request. In UM06, 03 means emergency and U means urgent.
        let is_urgent = matches!(at(6), "03" | "U");
        let priority = if is_urgent { ("stat", "Immediate") } else { ("normal", "Normal") };
        json!({
            "identifier": [identifier(systems::TRACE, self.number())],
            "status": if at(2) == "3" { "cancelled" } else { "active" },
            "type": concept(systems::CLAIM_TYPE, self.kind(), ""),
            "use": "preauthorization",
            "patient": patient,
            "created": context.created(),
            "insurer": insurer,
            "provider": provider,
            "priority": concept(systems::PRIORITY, priority.0, priority.1),
            "careTeam": team.members,
            "diagnosis": diagnoses,
            "procedure": procedures,
            "insurance": [{ "sequence": 1, "focal": true, "coverage": coverage }],
            "item": self.items(),
        })
    }

    /// Returns one item per service, or per event if no services are listed.
    fn items(&self) -> Vec<Value> {
        let context = self.context;
        let (_, levels) = split_loops(self.own, |segment| segment.name() == "HL");
        let has_content = |level: &&[Segment<'_>]| {
            find_by_name(level, "UM").is_some() || service(level).is_some()
        };
        let services: Vec<&[Segment<'_>]> =
            levels.iter().copied().filter(|level| service(level).is_some()).collect();
        let events = levels.iter().copied().filter(has_content);
        let services = if services.is_empty() { events.collect() } else { services };
        let mut items = Vec::with_capacity(services.len());
        for level in services {
            let mut item = service(level).map_or_else(
                || json!({ "productOrService": no_product() }),
                |line| line.item(context, level),
            );
            item["sequence"] = json!(items.len() + 1);
            let um = find_by_name(level, "UM").or_else(|| find_by_name(self.own, "UM"));
            let kind = um.map_or("", |um| um.at(3));
            if !kind.is_empty() {
                item["category"] = concept(systems::SERVICE_TYPE, kind, "");
            }
            if let Some(hsd) = find_by_name(level, "HSD").filter(|_| item["quantity"].is_null()) {
                item["quantity"] = quantity(hsd.at(2), hsd.at(1));
            }
            items.push(item);
        }
        items
    }

    fn build_claim_response(&self, patient: &Value, insurer: Value, provider: Value) -> Value {
        let context = self.context;
        let hcr = find_by_name(self.own, "HCR");
        let at = |position| hcr.map_or("", |hcr| hcr.at(position));
        let errors = errors(self.own);
        let outcome = match at(1) {
            "" if !errors.is_empty() => "error",
            "A2" => "partial",
            "A4" | "CT" | "" => "queued",
            _ => "complete",
        };
        let name = self.name();
        let mut request = refer("Claim", &name);
        request["identifier"] = identifier(systems::TRACE, self.number());
        let kind = concept(systems::ADJUDICATION, "submitted", "Submitted Amount");
        let reason = json!({
            "coding": [
                coding(systems::REVIEW_ACTION, at(1), action(at(1))),
                coding(systems::REVIEW_REASON, at(3), ""),
            ],
            "text": action(at(1)),
        });
        let decided = hcr.map(|_| json!({ "category": kind, "reason": reason }));
        let valid = context.span_by_qualifier(self.own, &["472", "435", "007", "AAH"]);
        json!({
            "identifier": [identifier(systems::TRACE, self.number())],
            "status": "active",
            "type": concept(systems::CLAIM_TYPE, self.kind(), ""),
            "use": "preauthorization",
            "patient": patient,
            "created": context.created(),
            "insurer": insurer,
            "requestor": provider,
            "request": request,
            "outcome": outcome,
            "disposition": action(at(1)),
            "preAuthRef": at(2),
            "preAuthPeriod": valid.map(Span::period),
            "adjudication": [decided],
            "error": errors,
        })
    }
}

/// Returns the display text of the payer's decision (HCR01).
fn action(code: &str) -> &'static str {
    match code {
        "A1" => "Granted",
        "A2" => "Granted in part",
        "A3" => "Refused",
        "A4" => "Not decided yet",
        "A6" => "Granted with changes",
        "C" => "Cancelled",
        "CT" => "The insurer wants to be called",
        "NA" => "No decision is needed",
        _ => "",
    }
}
