//! X12 276 and 277 claim status. A request becomes a `Task`, for which FHIR defines a status check
//! code. A response becomes a `ClaimResponse`, whether or not the claim has been adjudicated.

mod display_text;
mod response;

use schema_conversion::{DraftName, PartList, SkippedItem, concept, identifier};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::claim::{claim_name, claim_reference};
use crate::context::{Context, amount};
use crate::envelope::Unit;
use crate::find::{find, find_by_name, reference, split_loops};
use crate::hierarchy::{Hierarchy, Level};
use crate::insured::{Insured, policy_of, put_payment_patient};
use crate::part_builder::{PartBuilder, skipped_part};
use crate::party::{Party, party};
use crate::segment::Segment;
use crate::systems;

/// The status request or response for one claim.
struct ClaimStatusLoop<'a> {
    context: &'a Context<'a>,
    payer: Option<Party<'a>>,
    provider: Option<Party<'a>>,
    holder: Option<Party<'a>>,
    /// The segments of the patient's level before its first claim.
    person: &'a [Segment<'a>],
    is_subscriber: bool,
    /// The segments from this TRN up to the next TRN.
    own: &'a [Segment<'a>],
}

/// Reads every claim of a transaction.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let hierarchy = Hierarchy::new(context.set.segments);
    for level in &hierarchy.levels {
        let is_person = matches!(level.code, "22" | "23" | "PT");
        let (person, claims) = split_loops(level.segments, |segment| segment.name() == "TRN");
        // An HL level that is not a person, such as a provider, has the status of a whole batch.
        // Read it only if it has an STC and no child levels, because child levels repeat that
        // status for each claim.
        if !is_person && (level.has_children || find_by_name(level.segments, "STC").is_none()) {
            continue;
        }
        let above = hierarchy.ancestors(level);
        for own in claims {
            let mut shared = vec![hierarchy.head];
            shared.extend(above.iter().map(|level| before_claims(level)));
            shared.push(person);
            let unit = Unit { set: context.set, above: shared, own };
            let status_loop = ClaimStatusLoop::new(context, &above, level, person, own);
            let mut shelf = PartBuilder::default();
            let read = unit.check_size().and_then(|()| match context.set.kind() {
                _ if !is_person => status_loop.put_batch(&mut shelf),
                "276" => status_loop.put_request(&mut shelf),
                _ => status_loop.put_response(&mut shelf),
            });
            parts.push(match read {
                Ok(()) => shelf.into_part(context, &unit),
                Err(left) => skipped_part(context, &unit, left),
            });
        }
    }
}

fn before_claims<'a>(level: &Level<'a>) -> &'a [Segment<'a>] {
    let at = level.segments.iter().position(|segment| segment.name() == "TRN");
    level.segments.get(..at.unwrap_or(level.segments.len())).unwrap_or_default()
}

impl<'a> ClaimStatusLoop<'a> {
    fn new(
        context: &'a Context<'a>,
        above: &[&Level<'a>],
        level: &Level<'a>,
        person: &'a [Segment<'a>],
        own: &'a [Segment<'a>],
    ) -> Self {
        let levels = above.iter().copied().chain([level]);
        let at = |code: &str, roles: &[&str]| {
            let found = levels.clone().find(|level| level.code == code);
            found.and_then(|level| party(level.segments, roles))
        };
        Self {
            context,
            payer: at("20", &["PR", "AY"]),
            provider: at("19", &["1P", "85"]).or_else(|| at("21", &["41"])),
            holder: at("22", &["IL"]).or_else(|| at("PT", &["QC"])),
            person,
            is_subscriber: level.code != "23",
            own,
        }
    }

    fn place(&self) -> String {
        self.own.first().map_or_else(String::new, |segment| self.context.set.segment_path(segment))
    }

    fn trace(&self) -> &'a str {
        self.own.first().map_or("", |trn| trn.at(2))
    }

    /// Returns whether this is an unsolicited status from a clearing house or payer. In that case
    /// the trace number is the claim number.
    fn is_unsolicited(&self) -> bool {
        let guide = self.context.set.guide();
        ["X214", "X228", "X070", "X167"].iter().any(|one| guide.contains(one))
    }

    /// Returns the provider's claim number, or an empty string if only the payer's number is given.
    fn claim_number(&self) -> &'a str {
        match reference(self.own, "EJ") {
            "" if self.is_unsolicited() => self.trace(),
            number => number,
        }
    }

    fn claim(&self) -> Value {
        let number = self.claim_number();
        if !number.is_empty() {
            let mut claim = claim_reference(&claim_name(&[self.provider], number), number);
            // The number identifies a claim only together with its service dates.
            if let Some(days) = self.context.span_by_qualifier(self.own, &["472", "232"]) {
                claim["identifier"]["period"] = days.period();
            }
            return claim;
        }
        let number = reference(self.own, "1K");
        if number.is_empty() {
            return Value::Null;
        }
        json!({ "type": "Claim", "identifier": identifier(systems::PAYER_CLAIM, number) })
    }

    /// Returns the `DraftName` that identifies the request. The response carries the same trace
    /// number, and therefore has the same name.
    fn task_name(&self) -> DraftName {
        DraftName::Sender(format!("claim status|{}", self.trace()))
    }

    fn patient(&self, shelf: &mut PartBuilder) -> Result<Value, SkippedItem> {
        let context = self.context;
        let party = party(self.person, &["QC", "IL"]);
        let found = party.and_then(|party| {
            let insured = Insured {
                party,
                segments: self.person,
                policy: policy_of(self.holder),
                payer: self.payer,
                holder: self.holder,
                is_subscriber: self.is_subscriber,
            };
            // Unsolicited responses do not distinguish a dependent from the subscriber.
            if self.is_unsolicited() {
                return put_payment_patient(shelf, context, insured, self.claim_number());
            }
            insured.put(shelf, context)
        });
        let reason = "the patient of the claim cannot be identified by number or name";
        found.ok_or_else(|| SkippedItem::new(ErrorCode::FilePerson, self.place(), reason))
    }

    fn organization(&self, shelf: &mut PartBuilder, party: Option<Party<'_>>) -> Value {
        let found = party.map(|party| shelf.organization(self.context, party));
        found.filter(|one| !one.is_null()).unwrap_or_else(|| json!({ "display": "not named" }))
    }

    /// Builds the request as a `Task` owned by the payer.
    fn task(&self, shelf: &mut PartBuilder, status: &str) -> Value {
        let owner = self.payer.map(|party| shelf.organization(self.context, party));
        let requester = self.provider.map(|party| shelf.provider(self.context, party));
        json!({
            "resourceType": "Task",
            "identifier": [identifier(systems::TRACE, self.trace())],
            "status": status,
            "intent": "order",
            "code": concept(systems::TASK, "status", "Status check"),
            "description": "How does the claim stand?",
            "authoredOn": self.context.created(),
            "requester": requester,
            "owner": owner,
        })
    }

    /// Returns the `Task` inputs that identify the claim.
    fn inputs(&self) -> Value {
        let context = self.context;
        let mut inputs = Vec::new();
        let mut add = |code: &str, name: &str, value: Value| {
            let kind = concept(systems::TASK_INPUT, code, "");
            inputs.push(json!({ "type": kind, name: value }));
        };
        let references = self.own.iter().filter(|segment| segment.name() == "REF");
        for segment in references.filter(|segment| !segment.at(2).is_empty()) {
            add("reference", "valueString", json!(segment.at(2)));
        }
        if let Some(span) = context.span_by_qualifier(self.own, &["472", "232"]) {
            add("period", "valuePeriod", span.period());
        }
        let billed = find(self.own, "AMT", "T3").and_then(|segment| amount(segment.at(2)));
        if let Some(billed) = billed {
            let kind = json!({ "text": "Billed amount" });
            inputs.push(json!({ "type": kind, "valueMoney": context.money(billed) }));
        }
        json!(inputs)
    }

    fn put_request(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let patient = self.patient(shelf)?;
        let mut task = self.task(shelf, "requested");
        task["for"] = patient;
        task["focus"] = self.claim();
        task["input"] = self.inputs();
        shelf.put(self.task_name(), &self.place(), task);
        Ok(())
    }
}
