//! Service lines of a claim: SV1 (professional), SV2 (institutional) and SV3 (dental).

use schema_conversion::{SkippedItem, concept};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::{Parts, Team};
use crate::codes::{modifiers, no_product, product, quantity};
use crate::context::{Context, amount};
use crate::find::find_by_name;
use crate::part_builder::PartBuilder;
use crate::segment::Segment;
use crate::systems;

/// The elements of a service segment, independent of the segment type.
pub(crate) struct Line<'a> {
    pub(crate) segment: &'a Segment<'a>,
    pub(crate) revenue: &'a str,
    /// The position of the procedure's composite.
    pub(crate) product: usize,
    pub(crate) charge: &'a str,
    pub(crate) count: &'a str,
    pub(crate) unit: &'a str,
    pub(crate) place: &'a str,
    /// The position of the diagnosis pointers.
    pub(crate) pointers: usize,
}

/// Returns the service segment of a line, or `None` if it has none.
pub(crate) fn service<'a>(segments: &'a [Segment<'a>]) -> Option<Line<'a>> {
    const NOWHERE: usize = usize::MAX;
    if let Some(segment) = find_by_name(segments, "SV1") {
        return Some(Line {
            segment,
            revenue: "",
            product: 1,
            charge: segment.at(2),
            count: segment.at(4),
            unit: segment.at(3),
            place: segment.at(5),
            pointers: 7,
        });
    }
    if let Some(segment) = find_by_name(segments, "SV2") {
        return Some(Line {
            segment,
            revenue: segment.at(1),
            product: 2,
            charge: segment.at(3),
            count: segment.at(5),
            unit: segment.at(4),
            place: "",
            pointers: NOWHERE,
        });
    }
    let segment = find_by_name(segments, "SV3")?;
    Some(Line {
        segment,
        revenue: "",
        product: 1,
        charge: segment.at(2),
        count: segment.at(6),
        unit: "",
        place: segment.at(3),
        pointers: 11,
    })
}

impl Line<'_> {
    /// Builds the item fields shared by claims and prior authorisation requests.
    pub(crate) fn item(&self, context: &Context<'_>, segments: &[Segment<'_>]) -> Value {
        let product = product(self.segment, self.product);
        let revenue = revenue(self.revenue);
        let mut item = json!({
            "revenue": revenue,
            "productOrService": if product.is_null() { no_product() } else { product },
            "modifier": modifiers(self.segment, self.product),
            "quantity": quantity(self.count, self.unit),
            "net": context.money_of(self.charge),
        });
        if let Some(span) = context.span_by_qualifier(segments, &["472"]) {
            span.put("serviced", &mut item);
        }
        item
    }
}

/// Converts a revenue code to a concept, padding it to four digits: hospitals write `450` for
/// `0450`.
pub(crate) fn revenue(code: &str) -> Value {
    let code = code.split('.').next().unwrap_or_default();
    if code.is_empty() {
        Value::Null
    } else {
        concept(systems::REVENUE, &format!("{code:0>4}"), "")
    }
}

/// The items of a claim.
pub(super) fn items(
    parts: &Parts<'_>,
    shelf: &mut PartBuilder,
    team: &mut Team,
) -> Result<Vec<Value>, SkippedItem> {
    let context = parts.context;
    let mut items = Vec::with_capacity(parts.lines.len());
    for segments in &parts.lines {
        let Some(line) = service(segments) else {
            let place = context.set.segment_path(segments.first().unwrap_or(parts.clm));
            let reason = "the line names no service (SV1, SV2 or SV3)";
            return Err(SkippedItem::new(ErrorCode::FileMissing, place, reason));
        };
        if amount(line.charge).is_none() {
            let place = context.set.segment_path(line.segment);
            let reason = "the amount of the line is not a number";
            return Err(SkippedItem::new(ErrorCode::FileValue, place, reason));
        }
        let mut item = line.item(context, segments);
        item["sequence"] = json!(items.len() + 1);
        let place = if line.place.is_empty() { parts.clm.part(5, 1) } else { line.place };
        // Set the place of service only for lines without a revenue code. In institutional claims,
        // CLM05 contains the type of bill instead.
        if !place.is_empty() && line.revenue.is_empty() {
            item["locationCodeableConcept"] = concept(systems::PLACE_OF_SERVICE, place, "");
        }
        let pointers = line.segment.parts(line.pointers);
        // A pointer may be written `1.00`.
        let pointers = pointers.filter_map(|text| text.split('.').next()?.parse::<usize>().ok());
        item["diagnosisSequence"] = json!(pointers.filter(|at| *at > 0).collect::<Vec<_>>());
        item["careTeamSequence"] = json!(team.add_all(shelf, context, segments));
        item["detail"] = drugs(segments);
        tooth(segments, line.segment, &mut item);
        items.push(item);
    }
    Ok(items)
}

/// Returns the drugs of a line, by National Drug Code (NDC).
fn drugs(segments: &[Segment<'_>]) -> Value {
    let mut found = Vec::new();
    for (at, segment) in segments.iter().enumerate() {
        if segment.name() != "LIN" || segment.at(2) != "N4" {
            continue;
        }
        let counted = segments.get(at + 1).filter(|next| next.name() == "CTP");
        found.push(json!({
            "sequence": found.len() + 1,
            "productOrService": concept(systems::NDC, segment.at(3), ""),
            "quantity": counted.map(|ctp| quantity(ctp.at(4), ctp.part(5, 1))),
        }));
    }
    json!(found)
}

/// Sets the tooth, surfaces or oral cavity area of a dental line.
fn tooth(segments: &[Segment<'_>], service: &Segment<'_>, item: &mut Value) {
    if let Some(tooth) = find_by_name(segments, "TOO") {
        item["bodySite"] = concept(systems::TOOTH, tooth.at(2), "");
        let surfaces = tooth.parts(3).filter(|code| !code.is_empty());
        let surfaces = surfaces.map(|code| concept(systems::TOOTH_SURFACE, code, ""));
        item["subSite"] = json!(surfaces.collect::<Vec<_>>());
    } else if service.name() == "SV3" && !service.part(4, 1).is_empty() {
        item["bodySite"] = concept(systems::MOUTH_AREA, service.part(4, 1), "");
    }
}
