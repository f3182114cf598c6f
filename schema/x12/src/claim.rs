//! X12 837: professional, institutional and dental claims. Each CLM loop becomes a separate `Part`,
//! a group of resources that are stored together.

mod diagnoses;
mod information;
mod lines;
mod policies;
mod team;

use rust_decimal::Decimal;
use schema_conversion::{DraftName, PartList, SkippedItem, concept, identifier};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::context::{Context, Span, amount};
use crate::envelope::Unit;
use crate::find::{reference, split_loops};
use crate::hierarchy::{Hierarchy, Level};
use crate::insured::{Insured, policy_of};
use crate::part_builder::{PartBuilder, refer, skipped_part};
use crate::party::{Party, party};
use crate::segment::Segment;
use crate::systems;

pub(crate) use diagnoses::diagnoses;
pub(crate) use lines::{revenue, service};
pub(crate) use team::Team;

/// The loops and segments that make up a claim.
struct Parts<'a> {
    context: &'a Context<'a>,
    /// The billing provider's loop.
    billing: &'a [Segment<'a>],
    /// The subscriber's loop.
    subscriber: &'a [Segment<'a>],
    /// The patient's loop, when the patient is not the subscriber.
    patient: Option<&'a [Segment<'a>]>,
    clm: &'a Segment<'a>,
    /// The claim's segments before its other policies and service lines.
    head: &'a [Segment<'a>],
    /// A loop for each other policy.
    others: Vec<&'a [Segment<'a>]>,
    lines: Vec<&'a [Segment<'a>]>,
}

/// Reads every claim of a transaction.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let hierarchy = Hierarchy::new(context.set.segments);
    for level in &hierarchy.levels {
        let (own, claims) = split_loops(level.segments, |segment| segment.name() == "CLM");
        let above = hierarchy.ancestors(level);
        for claim in claims {
            let mut shared = vec![hierarchy.head];
            shared.extend(above.iter().map(|level| before_claims(level)));
            shared.push(own);
            let unit = Unit { set: context.set, above: shared, own: claim };
            let mut shelf = PartBuilder::default();
            let read = unit.check_size().and_then(|()| {
                let parts = Parts::new(context, &unit, &above, level)?;
                parts.put(&mut shelf)
            });
            parts.push(match read {
                Ok(()) => shelf.into_part(context, &unit),
                Err(left) => skipped_part(context, &unit, left),
            });
        }
    }
}

/// Returns the segments of a hierarchical level that precede its claims.
fn before_claims<'a>(level: &Level<'a>) -> &'a [Segment<'a>] {
    split(level.segments, |segment| segment.name() == "CLM").0
}

/// Returns the `DraftName` that identifies a converted claim. A claim number is unique only per
/// provider, so the name combines both.
pub(crate) fn claim_name(provider: &[Option<Party<'_>>], number: &str) -> DraftName {
    let provider = provider.iter().flatten().find_map(|party| match party.draft_name()? {
        DraftName::World(name) => Some(name),
        DraftName::Sender(_) => None,
    });
    match provider {
        Some(provider) => DraftName::World(format!("{provider}|{number}")),
        None => DraftName::Sender(number.to_owned()),
    }
}

/// A claim number as an identifier.
pub(crate) fn claim_number(system: &str, number: &str) -> Value {
    if number.is_empty() {
        return Value::Null;
    }
    let code = if system == systems::CLAIM { "pat" } else { "uc" };
    let mut found = identifier(system, number);
    found["type"] = json!({ "coding": [{ "system": systems::CARIN_NUMBER_TYPE, "code": code }] });
    found
}

/// Returns a reference to a claim that may have been received earlier, or may be received later, in
/// a separate message.
pub(crate) fn claim_reference(name: &DraftName, number: &str) -> Value {
    let mut reference = refer("Claim", name);
    reference["identifier"] = identifier(systems::CLAIM, number);
    reference
}

/// Returns the claim type (institutional, oral or professional) from the implementation guide or,
/// failing that, from the service lines.
fn claim_type(guide: &str, lines: &[&[Segment<'_>]]) -> &'static str {
    let has = |name: &str| lines.iter().any(|line| line.iter().any(|one| one.name() == name));
    match () {
        () if guide.contains("X223") || guide.contains("X096") => "institutional",
        () if guide.contains("X224") || guide.contains("X097") => "oral",
        () if guide.contains("X222") || guide.contains("X098") => "professional",
        () if has("SV2") => "institutional",
        () if has("SV3") => "oral",
        () => "professional",
    }
}

impl<'a> Parts<'a> {
    fn new(
        context: &'a Context<'a>,
        unit: &Unit<'a>,
        above: &[&Level<'a>],
        level: &Level<'a>,
    ) -> Result<Self, SkippedItem> {
        let levels = above.iter().copied().chain([level]);
        let at = |code: &str| {
            let found = levels.clone().find(|level| level.code == code);
            found.map(|level| before_claims(level))
        };
        let missing = |reason: &str| Err(unit.skip_report(ErrorCode::FileMissing, reason));
        let Some(billing) = at("20") else { return missing("no billing provider above the claim") };
        let Some(subscriber) = at("22") else { return missing("no subscriber above the claim") };
        let (head, rest) = split(unit.own, |segment| matches!(segment.name(), "SBR" | "LX"));
        let (_, others) = split_loops(split(rest, |segment| segment.name() == "LX").0, |segment| {
            segment.name() == "SBR"
        });
        let (_, lines) = split_loops(rest, |segment| segment.name() == "LX");
        let Some(clm) = unit.own.first() else { return missing("no CLM") };
        Ok(Self { context, billing, subscriber, patient: at("23"), clm, head, others, lines })
    }

    /// Adds the claim and all resources that it references.
    fn put(&self, shelf: &mut PartBuilder) -> Result<(), SkippedItem> {
        let context = self.context;
        let left = |segment, code, reason: &str| {
            Err(SkippedItem::new(code, context.set.segment_path(segment), reason))
        };
        let number = self.clm.at(1);
        if number.is_empty() {
            return left(self.clm, ErrorCode::FileMissing, "the claim has no number (CLM01)");
        }
        let Some(total) = amount(self.clm.at(2)) else {
            return left(self.clm, ErrorCode::FileValue, "the amount (CLM02) is not a number");
        };
        let Some(insured) = self.insured() else {
            return left(self.clm, ErrorCode::FilePerson, "no patient is named above the claim");
        };
        let others = self.others.iter().flat_map(|own| {
            let is_subscriber = own.first().is_some_and(|sbr| sbr.at(2) == "18");
            let holder = party(own, &["IL"]);
            let policy = policy_of(holder);
            let payer = party(own, &["PR"]);
            Insured { policy, payer, holder, is_subscriber, ..insured }.policy_identifiers()
        });
        let others = others.chain(insured.claim_based_identifier(number)).collect();
        let Some(patient) = insured.put_with_identifiers(shelf, context, others) else {
            let reason = "the patient has neither a member number nor a name";
            return left(insured.party.segment, ErrorCode::FilePerson, reason);
        };
        let billing = party(self.billing, &["85"]);
        let provider = billing.map(|party| shelf.provider(context, party)).unwrap_or_default();
        if provider.is_null() {
            return left(self.clm, ErrorCode::FileMissing, "no billing provider is named");
        }
        let name = claim_name(&[billing], number);
        let claim = self.claim(shelf, &insured, &patient, provider, total)?;
        shelf.put(name, &context.set.segment_path(self.clm), claim);
        Ok(())
    }

    /// Returns the patient: a dependent with a separate loop, or else the subscriber.
    fn insured(&self) -> Option<Insured<'a>> {
        let holder = party(self.subscriber, &["IL"]);
        let (policy, payer) = (policy_of(holder), party(self.subscriber, &["PR"]));
        if let Some(segments) = self.patient {
            let party = party(segments, &["QC"])?;
            return Some(Insured { party, segments, policy, payer, holder, is_subscriber: false });
        }
        let party = holder?;
        Some(Insured {
            party,
            segments: self.subscriber,
            policy,
            payer,
            holder,
            is_subscriber: true,
        })
    }

    fn claim(
        &self,
        shelf: &mut PartBuilder,
        insured: &Insured<'a>,
        patient: &Value,
        provider: Value,
        total: Decimal,
    ) -> Result<Value, SkippedItem> {
        let context = self.context;
        let kind = claim_type(context.set.guide(), &self.lines);
        let policies = policies::policies(self, shelf, insured, patient);
        let mut team = Team::default();
        team.add_all(shelf, context, self.head);
        let (diagnoses, procedures) = diagnoses(context, self.head, kind);
        let facility = party(self.head, &["77", "FA", "TL"]);
        let facility = facility.map(|place| shelf.location(context, place));
        let items = lines::items(self, shelf, &mut team)?;
        let span = self.billed_span();
        let frequency = self.clm.part(5, 3);
        Ok(json!({
            "resourceType": "Claim",
            "identifier": self.numbers(),
            "status": if frequency == "8" { "cancelled" } else { "active" },
            "type": concept(systems::CLAIM_TYPE, kind, ""),
            "use": if self.clm.at(19) == "PB" { "predetermination" } else { "claim" },
            "patient": patient,
            "billablePeriod": span.map(Span::period),
            "created": context.created(),
            "insurer": policies.insurer,
            "provider": provider,
            "priority": concept(systems::PRIORITY, "normal", "Normal"),
            "related": self.related(frequency),
            "payee": self.payee(shelf),
            "referral": self.referral(),
            "facility": facility,
            "careTeam": team.members,
            "supportingInfo": information::information(self, kind),
            "diagnosis": diagnoses,
            "procedure": procedures,
            "insurance": policies.insurance,
            "accident": information::accident(self),
            "item": items,
            "total": context.money(total),
        }))
    }

    /// Returns the claim's own number and those assigned by payers and clearing houses.
    fn numbers(&self) -> Vec<Value> {
        let mut found = vec![claim_number(systems::CLAIM, self.clm.at(1))];
        for (qualifier, words) in [
            ("D9", "Number of the clearing house"),
            ("9A", "Number of the repricer"),
            ("9C", "Number of the second repricer"),
        ] {
            let value = reference(self.head, qualifier);
            if !value.is_empty() {
                found.push(json!({ "type": { "text": words }, "value": value }));
            }
        }
        let accident = reference(self.patient.unwrap_or(self.subscriber), "Y4");
        if !accident.is_empty() {
            let kind = json!({ "text": "Number of the accident with the insurer" });
            found.push(json!({ "type": kind, "value": accident }));
        }
        found
    }

    /// Returns the service period: as specified in the claim, or else from its earliest to its
    /// latest line.
    fn billed_span(&self) -> Option<Span> {
        let context = self.context;
        if let Some(span) = context.span_by_qualifier(self.head, &["434", "472"]) {
            return Some(span);
        }
        let spans: Vec<Span> = self
            .lines
            .iter()
            .filter_map(|line| context.span_by_qualifier(line, &["472"]))
            .collect();
        let first = spans.iter().min_by_key(|span| span.start.to_fhir_date())?;
        let last = spans.iter().max_by_key(|span| span.last())?;
        Some(Span { start: first.start, end: Some(last.end.unwrap_or(last.start)) })
    }

    /// Returns the prior claim that a correction, replacement or void supersedes, identified by the
    /// payer's claim number.
    fn related(&self, frequency: &str) -> Value {
        let words = match frequency {
            "6" => "Corrects a prior claim",
            "7" => "Replaces a prior claim",
            "8" => "Voids a prior claim",
            _ => return Value::Null,
        };
        let mut relationship = concept(systems::RELATED_CLAIM, "prior", "Prior Claim");
        relationship["text"] = json!(words);
        let prior = claim_number(systems::PAYER_CLAIM, reference(self.head, "F8"));
        json!([{ "relationship": relationship, "reference": prior }])
    }

    fn payee(&self, shelf: &mut PartBuilder) -> Value {
        // If the benefits are not assigned to the provider, the subscriber is paid directly.
        if self.clm.at(8) == "N" {
            let kind = concept(systems::PAYEE, "subscriber", "Subscriber");
            return json!({ "type": kind });
        }
        let pay_to = party(self.billing, &["87", "PE"]).filter(|party| !party.name().is_empty());
        let Some(pay_to) = pay_to else { return Value::Null };
        let kind = concept(systems::PAYEE, "provider", "Provider");
        json!({ "type": kind, "party": shelf.provider(self.context, pay_to) })
    }

    fn referral(&self) -> Value {
        match reference(self.head, "9F") {
            "" => Value::Null,
            number => json!({ "identifier": identifier(systems::PRIOR_AUTHORIZATION, number) }),
        }
    }
}

/// Splits segments before the first one that satisfies `begins`.
fn split<'a>(
    segments: &'a [Segment<'a>],
    begins: impl Fn(&Segment<'a>) -> bool,
) -> (&'a [Segment<'a>], &'a [Segment<'a>]) {
    let at = segments.iter().position(begins).unwrap_or(segments.len());
    segments.split_at_checked(at).unwrap_or((segments, &[]))
}
