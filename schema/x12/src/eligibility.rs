//! X12 270 and 271: eligibility and benefit inquiries and responses.

mod benefits;
mod descriptions;

use schema_conversion::{DraftName, PartList, SkippedItem, concept, identifier, period};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::codes::{modifiers, product};
use crate::context::Context;
use crate::coverage::{Policy, named_policy};
use crate::envelope::Unit;
use crate::find::{find, find_by_name};
use crate::hierarchy::{Hierarchy, Level};
use crate::insured::{Insured, policy_of};
use crate::part_builder::{PartBuilder, refer, skipped_part};
use crate::party::{Party, party};
use crate::segment::Segment;
use crate::systems;

pub(crate) use benefits::errors;

/// The subject of an inquiry or response.
struct Subject<'a> {
    context: &'a Context<'a>,
    head: &'a [Segment<'a>],
    payer: Option<Party<'a>>,
    provider: Option<Party<'a>>,
    holder: Option<Party<'a>>,
    own: &'a [Segment<'a>],
    is_subscriber: bool,
}

/// Reads every inquiry or response in a transaction.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let hierarchy = Hierarchy::new(context.set.segments);
    for level in &hierarchy.levels {
        let has_segment = |name: &str| find_by_name(level.segments, name).is_some();
        let is_person = matches!(level.code, "22" | "23");
        let is_subject =
            has_segment("EQ") || has_segment("EB") || has_segment("AAA") || !level.has_children;
        if !(is_subject && (is_person || has_segment("AAA"))) {
            continue;
        }
        let above = hierarchy.ancestors(level);
        let mut shared = vec![hierarchy.head];
        shared.extend(above.iter().map(|level| level.segments));
        let unit = Unit { set: context.set, above: shared, own: level.segments };
        let subject = Subject::new(context, hierarchy.head, &above, level);
        let mut shelf = PartBuilder::default();
        let read = unit.check_size().and_then(|()| match (is_person, context.set.kind()) {
            (false, _) => subject.add_rejection(&mut shelf),
            (true, "270") => subject.add_inquiry(&mut shelf),
            (true, _) => subject.add_response(&mut shelf),
        });
        parts.push(match read {
            Ok(()) => shelf.into_part(context, &unit),
            Err(left) => skipped_part(context, &unit, left),
        });
    }
}

impl<'a> Subject<'a> {
    fn new(
        context: &'a Context<'a>,
        head: &'a [Segment<'a>],
        above: &[&Level<'a>],
        level: &Level<'a>,
    ) -> Self {
        let levels = above.iter().copied().chain([level]);
        let at = |code: &str, roles: &[&str]| {
            let found = levels.clone().find(|level| level.code == code);
            found.and_then(|level| party(level.segments, roles))
        };
        Self {
            context,
            head,
            payer: at("20", &["PR", "2B", "36", "GP", "P5"]),
            provider: at("21", &["1P", "FA", "80", "2B", "36", "GP", "P5", "PR"]),
            holder: at("22", &["IL"]),
            own: level.segments,
            is_subscriber: level.code == "22",
        }
    }

    /// Returns the inquiry's trace number, which the response repeats, and its originator.
    fn trace(&self) -> (&'a str, &'a str) {
        let question = if self.context.set.kind() == "270" { "1" } else { "2" };
        let found = find(self.own, "TRN", question).or_else(|| find_by_name(self.own, "TRN"));
        match found {
            Some(trace) => (trace.at(2), trace.at(3)),
            None => (find_by_name(self.head, "BHT").map_or("", |bht| bht.at(3)), ""),
        }
    }

    /// Returns the `DraftName` that identifies both an inquiry and its response. Each inquiry
    /// concerns one person.
    fn name(&self) -> DraftName {
        let (number, giver) = self.trace();
        let person =
            if find_by_name(self.own, "TRN").is_some() { "" } else { policy_of(self.holder) };
        let name = format!("eligibility|{number}|{person}");
        if giver.is_empty() {
            return DraftName::Sender(name);
        }
        DraftName::World(format!("{giver}|{name}"))
    }

    fn numbers(&self) -> Vec<Value> {
        let (number, _) = self.trace();
        if number.is_empty() { vec![] } else { vec![identifier(systems::TRACE, number)] }
    }

    fn place(&self) -> String {
        self.own.first().map_or_else(String::new, |segment| self.context.set.segment_path(segment))
    }

    /// Adds the patient and returns it with its insurance details. Fails if the person cannot be
    /// identified.
    fn person(&self, shelf: &mut PartBuilder) -> Result<(Value, Insured<'a>), SkippedItem> {
        let roles = ["IL", "03", "QC"];
        let missing = |reason: &str| SkippedItem::new(ErrorCode::FilePerson, self.place(), reason);
        let party = party(self.own, &roles).ok_or_else(|| missing("no person is named (NM1)"))?;
        let insured = Insured {
            party,
            segments: self.own,
            policy: policy_of(self.holder),
            payer: self.payer,
            holder: self.holder,
            is_subscriber: self.is_subscriber,
        };
        let patient = insured.put(shelf, self.context);
        let patient =
            patient.ok_or_else(|| missing("the person has neither a member number nor a name"))?;
        Ok((patient, insured))
    }

    fn organization(&self, shelf: &mut PartBuilder, party: Option<Party<'_>>) -> Value {
        let found = party.map(|party| shelf.organization(self.context, party));
        found.filter(|one| !one.is_null()).unwrap_or_else(|| json!({ "display": "not named" }))
    }

    fn add_inquiry(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let context = self.context;
        let (patient, insured) = self.person(shelf)?;
        let insurer = self.organization(shelf, self.payer);
        let provider = self.provider.map(|party| shelf.provider(context, party));
        let inquiries = self.own.iter().filter(|segment| segment.name() == "EQ");
        let items: Vec<Value> = inquiries.flat_map(inquiry_items).collect();
        let mut resource = json!({
            "resourceType": "CoverageEligibilityRequest",
            "identifier": self.numbers(),
            "status": "active",
            "purpose": [if items.is_empty() { "validation" } else { "benefits" }],
            "patient": patient,
            "created": context.created(),
            "provider": provider,
            "insurer": insurer,
            "insurance": [{ "focal": true, "coverage": named_policy(insured.policy, self.payer) }],
            "item": items,
        });
        if let Some(span) = context.span_by_qualifier(self.own, &["291", "472", "307", "435"]) {
            span.put("serviced", &mut resource);
        }
        shelf.put(self.name(), &self.place(), resource);
        Ok(())
    }

    fn add_response(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let context = self.context;
        let (patient, insured) = self.person(shelf)?;
        let insurer = self.organization(shelf, self.payer);
        let provider = self.provider.map(|party| shelf.provider(context, party));
        let summary = benefits::benefits(context, shelf, self.own);
        let errors = errors(self.own);
        let span = context.span_by_qualifier(self.own, &["291", "346", "356", "307"]);
        let end = context.span_by_qualifier(self.own, &["347", "357"]).map(|end| end.start);
        let days = |moment: schema_conversion::Moment| moment.to_fhir_date();
        let start = span.map(|span| days(span.start));
        let end = end
            .or(span.and_then(|span| span.end))
            .map(days)
            .filter(|end| Some(end) >= start.as_ref());
        let period = period(start, end).unwrap_or_default();
        let policy = Policy {
            holder: self.holder,
            relationship: if self.is_subscriber { "18" } else { benefits::relation(self.own) },
            classes: vec![
                ("group", crate::find::reference(self.own, "6P"), ""),
                ("plan", summary.plan, ""),
            ],
            period: period.clone(),
            has_ended: summary.in_force == Some(false),
            ..Policy::new("eligibility", &patient, insured, insurer.clone())
        };
        let is_refused = summary.items.is_empty() && !errors.is_empty();
        let insurance = (!is_refused).then(|| {
            json!({
                "coverage": policy.put(shelf, context),
                "inforce": summary.in_force,
                "benefitPeriod": period,
                "item": summary.items,
            })
        });
        let name = self.name();
        let mut request = refer("CoverageEligibilityRequest", &name);
        request["identifier"] = self.numbers().into_iter().next().unwrap_or_default();
        let resource = json!({
            "resourceType": "CoverageEligibilityResponse",
            "identifier": self.numbers(),
            "status": "active",
            "purpose": ["benefits"],
            "patient": patient,
            "created": context.created(),
            "requestor": provider,
            "request": request,
            "outcome": if is_refused { "error" } else { "complete" },
            "insurer": insurer,
            "insurance": [insurance],
            "error": errors,
        });
        shelf.put(name, &self.place(), resource);
        Ok(())
    }

    /// Adds a rejected Task for a response that rejects the inquiry before any person was looked
    /// up.
    fn add_rejection(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let context = self.context;
        let owner = self.payer.map(|party| shelf.organization(context, party));
        let requester = self.provider.map(|party| shelf.provider(context, party));
        let errors = errors(self.own);
        let reason = errors.first().map(|error| error["code"].clone());
        let resource = json!({
            "resourceType": "Task",
            "identifier": self.numbers(),
            "status": "rejected",
            "statusReason": reason,
            "intent": "order",
            "code": concept(systems::TASK, "status", "Status check"),
            "description": "Question whether somebody is insured",
            "authoredOn": context.created(),
            "requester": requester,
            "owner": owner,
        });
        shelf.put(self.name(), &self.place(), resource);
        Ok(())
    }
}

/// Returns the items of an inquiry: one per service type, or a single procedure.
fn inquiry_items(eq: &Segment<'_>) -> Vec<Value> {
    let procedure = product(eq, 2);
    if !procedure.is_null() {
        return vec![json!({ "productOrService": procedure, "modifier": modifiers(eq, 2) })];
    }
    let kinds = eq.repeats(1);
    kinds.map(|kind| json!({ "category": concept(systems::SERVICE_TYPE, kind, "") })).collect()
}
