//! 276 and 277: how a claim stands. The question is a `Task`, as FHIR has a code for it; the answer
//! is a `ClaimResponse`, as an insurer's word on a claim is one, whether decided or not.

mod answer;
mod words;

use schema_drafts::{DraftName, LeftOut, PartList, concept, identifier};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::claim::{claim_name, claim_reference};
use crate::context::{Context, amount};
use crate::envelope::Unit;
use crate::find::{find, loops, named, reference};
use crate::hierarchy::{Hierarchy, Level};
use crate::insured::{Insured, paid_for, policy_of};
use crate::party::{Party, party};
use crate::segment::Segment;
use crate::shelf::{Shelf, part_left};
use crate::systems;

/// A claim that is asked for or answered.
struct Asked<'a> {
    context: &'a Context<'a>,
    payer: Option<Party<'a>>,
    provider: Option<Party<'a>>,
    holder: Option<Party<'a>>,
    /// The person's level before its first claim.
    person: &'a [Segment<'a>],
    is_subscriber: bool,
    /// From TRN to the next one.
    own: &'a [Segment<'a>],
}

/// Reads every claim of a transaction.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let hierarchy = Hierarchy::new(context.set.segments);
    for level in &hierarchy.levels {
        let is_person = matches!(level.code, "22" | "23" | "PT");
        let (person, claims) = loops(level.segments, |segment| segment.name() == "TRN");
        // What is said of a whole batch is repeated for each of its claims.
        if !is_person && (level.has_children || named(level.segments, "STC").is_none()) {
            continue;
        }
        let above = hierarchy.above(level);
        for own in claims {
            let mut shared = vec![hierarchy.head];
            shared.extend(above.iter().map(|level| before_claims(level)));
            shared.push(person);
            let unit = Unit { set: context.set, above: shared, own };
            let asked = Asked::new(context, (&above, level), (person, own));
            let mut shelf = Shelf::default();
            let read = unit.check_size().and_then(|()| match context.set.kind() {
                _ if !is_person => asked.put_batch(&mut shelf),
                "276" => asked.put_question(&mut shelf),
                _ => asked.put_answer(&mut shelf),
            });
            parts.push(match read {
                Ok(()) => shelf.into_part(context, &unit),
                Err(left) => part_left(context, &unit, left),
            });
        }
    }
}

fn before_claims<'a>(level: &Level<'a>) -> &'a [Segment<'a>] {
    let at = level.segments.iter().position(|segment| segment.name() == "TRN");
    level.segments.get(..at.unwrap_or(level.segments.len())).unwrap_or_default()
}

impl<'a> Asked<'a> {
    fn new(
        context: &'a Context<'a>,
        (above, level): (&[&Level<'a>], &Level<'a>),
        (person, own): (&'a [Segment<'a>], &'a [Segment<'a>]),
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
        self.own.first().map_or_else(String::new, |segment| self.context.set.place(segment))
    }

    fn trace(&self) -> &'a str {
        self.own.first().map_or("", |trn| trn.at(2))
    }

    /// Whether a clearing house or insurer says on its own how a claim stands: its trace number is
    /// the claim's.
    fn is_unasked(&self) -> bool {
        let guide = self.context.set.guide();
        ["X214", "X228", "X070", "X167"].iter().any(|one| guide.contains(one))
    }

    /// The provider's number of the claim; empty when only the insurer's is known.
    fn claim_number(&self) -> &'a str {
        match reference(self.own, "EJ") {
            "" if self.is_unasked() => self.trace(),
            number => number,
        }
    }

    fn claim(&self) -> Value {
        let number = self.claim_number();
        if !number.is_empty() {
            let mut claim = claim_reference(&claim_name(&[self.provider], number), number);
            // The number identifies a claim only together with its service dates.
            if let Some(days) = self.context.dated(self.own, &["472", "232"]) {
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

    /// The draft name of the question; its answer repeats the number.
    fn task_name(&self) -> DraftName {
        DraftName::Sender(format!("claim status|{}", self.trace()))
    }

    fn patient(&self, shelf: &mut Shelf) -> Result<Value, LeftOut> {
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
            // Answers nobody asked for do not tell a dependent from the holder of the policy.
            if self.is_unasked() {
                return paid_for(shelf, context, (insured, self.claim_number()));
            }
            insured.put(shelf, context)
        });
        let reason = "neither number nor name tell whose claim it is";
        found.ok_or_else(|| LeftOut::new(ErrorCode::FilePerson, self.place(), reason))
    }

    fn organization(&self, shelf: &mut Shelf, party: Option<Party<'_>>) -> Value {
        let found = party.map(|party| shelf.organization(self.context, party));
        found.filter(|one| !one.is_null()).unwrap_or_else(|| json!({ "display": "not named" }))
    }

    /// The question as a task of the insurer.
    fn task(&self, shelf: &mut Shelf, status: &str) -> Value {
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

    /// By what the claim is to be found.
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
        if let Some(span) = context.dated(self.own, &["472", "232"]) {
            add("period", "valuePeriod", span.period());
        }
        let billed = find(self.own, "AMT", "T3").and_then(|segment| amount(segment.at(2)));
        if let Some(billed) = billed {
            let kind = json!({ "text": "Billed amount" });
            inputs.push(json!({ "type": kind, "valueMoney": context.money(billed) }));
        }
        json!(inputs)
    }

    fn put_question(&self, shelf: &mut Shelf) -> Result<(), LeftOut> {
        let patient = self.patient(shelf)?;
        let mut task = self.task(shelf, "requested");
        task["for"] = patient;
        task["focus"] = self.claim();
        task["input"] = self.inputs();
        shelf.put(self.task_name(), &self.place(), task);
        Ok(())
    }
}
