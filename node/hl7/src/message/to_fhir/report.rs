//! Converts an OBR, with its ORC and results, to a DiagnosticReport.

use std::collections::{BTreeMap, BTreeSet};

use schema_hl7::message::{FieldPart, Segment};
use schema_hl7_to_fhir::datatypes::lookup_table_code;
use schema_types::clinical::Observation;
use schema_types::ids::ObservationId;
use serde_json::{Map, Value, json};

use super::SegmentResource;
use super::datatypes::{Mapping, concept, each, table_coding};
use super::tables::REPORT_STATES;

/// An order in a message, with the positions of its results (such as `OBX-3`).
pub(super) struct Order<'m> {
    obr: Segment<'m>,
    orc: Option<Segment<'m>>,
    results: BTreeSet<String>,
}

impl Order<'_> {
    /// Returns an order number: OBR-2 or OBR-3, or else the same field of the ORC.
    pub(super) fn number(&self, field: usize) -> Option<FieldPart<'_>> {
        let stated = [Some(&self.obr), self.orc.as_ref()].into_iter().flatten();
        let mut numbers = stated.map(|segment| segment.field(field).repetition(1));
        numbers.find(|number| !number.component(1).value().is_empty())
    }

    /// Returns whether the results are final (OBR-25).
    pub(super) fn is_final(&self) -> bool {
        matches!(self.obr.field(25).component(1).value().as_str(), "F" | "C")
    }

    /// Returns whether the order has a placer or filler number. Orders from patient monitors have
    /// none.
    fn has_number(&self) -> bool {
        self.number(2).is_some() || self.number(3).is_some()
    }
}

/// Returns the orders in a patient's segments that have a placer or filler number.
pub(super) fn numbered_orders<'m>(segments: &[Segment<'m>]) -> Vec<Order<'m>> {
    let mut orders: Vec<Order<'m>> = Vec::new();
    let mut common = None;
    for segment in segments {
        match segment.name().as_str() {
            "ORC" => common = Some(*segment),
            "OBR" => {
                let (orc, results) = (common.take(), BTreeSet::new());
                orders.push(Order { obr: *segment, orc, results });
            }
            "OBX" => {
                let position = format!("OBX-{}", segment.sequence());
                orders.last_mut().into_iter().for_each(|order| {
                    order.results.insert(position.clone());
                });
            }
            _ => {}
        }
    }
    orders.retain(Order::has_number);
    orders
}

/// Results, with the alternative ids that earlier messages may have given them.
pub(super) struct ReportedResults<'a> {
    pub(super) observations: &'a [Observation],
    pub(super) other_names: &'a BTreeMap<ObservationId, Vec<ObservationId>>,
}

impl ReportedResults<'_> {
    /// Returns the results of an order, each as its id followed by its alternative ids.
    fn of(&self, order: &Order<'_>) -> Vec<Vec<String>> {
        let own = self.observations.iter();
        let own = own.filter(|one| order.results.contains(&one.provenance.position));
        let names = own.map(|one| {
            let others = self.other_names.get(&one.id).into_iter().flatten();
            std::iter::once(&one.id).chain(others).map(|id| id.as_str().to_owned()).collect()
        });
        names.collect()
    }
}

impl Mapping<'_> {
    /// Returns the report for an order and the ids of its results. The report is identified by the
    /// filler number, or else the placer number, together with the ordered service.
    pub(super) fn report(
        &self,
        order: &Order<'_>,
        results: &ReportedResults<'_>,
    ) -> Option<(SegmentResource, Vec<Vec<String>>)> {
        let obr = &order.obr;
        let code = concept(&obr.field(4).repetition(1), "")?;
        let part = |pointer: &str| code.pointer(pointer).and_then(Value::as_str);
        let ordered_code =
            part("/coding/0/code").or_else(|| part("/text")).unwrap_or_default().to_owned();
        let numbered = |field: usize, kind: &str| {
            order.number(field).and_then(|number| self.entity_identifier(&number, kind))
        };
        let state = obr.field(25).component(1).value();
        let (begin, end) = (self.date_time(&obr.field(7)), self.date_time(&obr.field(8)));
        let mut resource = json!({
            "identifier": [numbered(2, "PLAC"), numbered(3, "FILL")],
            "status": lookup_table_code(&state, REPORT_STATES).unwrap_or("unknown"),
            "category": each(&obr.field(24), |section| {
                let section = section.component(1).value();
                (!section.is_empty()).then(|| json!({ "coding": [table_coding("0074", &section)] }))
            }),
            "code": code,
            "issued": self.date_time(&obr.field(22)).filter(|issued| issued.contains('T')),
            "resultsInterpreter": each(&obr.field(32), |reader| self.interpreter(reader)),
        });
        if let Some(map) = resource.as_object_mut() {
            add_times(map, begin, end);
        }
        let names = [(3, "filler"), (2, "placer")].into_iter().filter_map(|(field, kind)| {
            let number = order.number(field)?.component(1).value();
            Some(format!("{kind}\n{number}\n{ordered_code}"))
        });
        let names: Vec<String> = names.collect();
        let converted = SegmentResource::new("DiagnosticReport", &names, resource).of(obr);
        Some((converted, results.of(order)))
    }
}

fn add_times(report: &mut Map<String, Value>, begin: Option<String>, end: Option<String>) {
    match (begin, end) {
        (begin, Some(end)) => {
            let period = json!({ "start": begin, "end": end });
            report.insert("effectivePeriod".to_owned(), period);
        }
        (Some(begin), None) => {
            report.insert("effectiveDateTime".to_owned(), Value::from(begin));
        }
        (None, None) => {}
    }
}

/// Returns `DiagnosticReport.result`: the existing references, plus those of results not yet listed
/// under any of their ids.
pub(super) fn with_results(before: &[Value], results: &[Vec<String>]) -> Vec<Value> {
    let references = before.iter().filter_map(|one| one.get("reference")?.as_str());
    let mut listed: BTreeSet<&str> =
        references.filter_map(|text| text.strip_prefix("Observation/")).collect();
    let mut all = before.to_vec();
    for names in results {
        let is_listed = names.iter().any(|name| listed.contains(name.as_str()));
        if let Some(name) = names.first().filter(|_| !is_listed) {
            listed.insert(name);
            all.push(json!({ "reference": format!("Observation/{name}") }));
        }
    }
    all
}
