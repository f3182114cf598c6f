//! Clinical events before they are assigned to a table. The domain of an event's concept determines
//! its table.

use serde_json::Value;

use super::dates::When;
use super::fhir::{Code, identity, identity_of, items};
use super::mapper::{Mapped, MappingInput};
use super::row::OmopRowBuilder;

/// The maximum nesting depth of encounters. Deeper nesting is treated as a cycle.
const PARTS_MAX: usize = 8;

/// The prefixes of the concept, start date and end date column names of an OMOP event table.
struct Shape {
    table: &'static str,
    concept: &'static str,
    start: &'static str,
    end: &'static str,
}

const fn shape(
    table: &'static str,
    concept: &'static str,
    start: &'static str,
    end: &'static str,
) -> Shape {
    Shape { table, concept, start, end }
}

const SHAPES: [Shape; 6] = [
    shape("observation", "observation", "observation", ""),
    shape("measurement", "measurement", "measurement", ""),
    shape("procedure_occurrence", "procedure", "procedure", "procedure_end"),
    shape("condition_occurrence", "condition", "condition_start", "condition_end"),
    shape("drug_exposure", "drug", "drug_exposure_start", "drug_exposure_end"),
    shape("device_exposure", "device", "device_exposure_start", "device_exposure_end"),
];

pub(super) struct Event {
    /// The text that is hashed to derive the row id.
    name: String,
    /// The default table, used unless the vocabularies specify another.
    pub(super) table: &'static str,
    /// Whether `table` is used regardless of the concept's domain.
    pub(super) is_table_fixed: bool,
    pub(super) code: Code,
    pub(super) start: Option<When>,
    pub(super) end: Option<When>,
    /// Additional fields, which are written only to tables that have them.
    values: Vec<(&'static str, Value)>,
}

impl Event {
    /// Creates an event with the resource's patient, visit and provenance.
    pub(super) fn new(
        work: &MappingInput<'_>,
        table: &'static str,
        code: Code,
        provenance: i64,
    ) -> Self {
        let resource = work.resource;
        let mut event = Self {
            name: identity_of(resource).unwrap_or_default(),
            table,
            is_table_fixed: false,
            code,
            start: None,
            end: None,
            values: Vec::new(),
        };
        let subject = ["subject", "patient"].into_iter().find_map(|name| resource.get(name));
        let person = subject.and_then(|subject| work.id_of(subject, "Patient"));
        let encounter = ["encounter", "context"].into_iter().find_map(|name| resource.get(name));
        let (visit, detail) = encounter.map(|encounter| visit(work, encounter)).unwrap_or_default();
        event.set("person_id", person).set("visit_occurrence_id", visit);
        event.set("visit_detail_id", detail).set("type", provenance);
        event
    }

    pub(super) fn set(&mut self, field: &'static str, value: impl Into<Value>) -> &mut Self {
        self.values.push((field, value.into()));
        self
    }

    /// Sets the provider to the first practitioner among the references.
    pub(super) fn provider<'v>(
        &mut self,
        work: &MappingInput<'_>,
        references: impl IntoIterator<Item = &'v Value>,
    ) -> &mut Self {
        let mut ids = references.into_iter().filter_map(|who| work.id_of(who, "Practitioner"));
        let id = ids.next();
        self.set("provider_id", id)
    }

    /// Creates an event for a part of the same resource, such as a component of an Observation.
    pub(super) fn part(&self, part: &str, code: Code) -> Self {
        Self { name: part_of(&self.name, part), code, values: self.values.clone(), ..*self }
    }

    /// Writes one row per standard concept, since a code can map to several. If the code maps to
    /// none, writes one row with concept 0.
    pub(super) fn write(&self, work: &MappingInput<'_>, out: &mut Mapped) {
        if self.code.standard.is_empty() {
            out.add(self.draft(work, self.table, 0, &self.name));
        }
        for (place, standard) in self.code.standard.iter().enumerate() {
            let table = if self.is_table_fixed { self.table } else { table_of(&standard.domain) };
            let name = match place {
                0 => self.name.clone(),
                place => part_of(&self.name, &place.to_string()),
            };
            out.add(self.draft(work, table, standard.concept_id, &name));
        }
    }

    fn draft(
        &self,
        work: &MappingInput<'_>,
        table: &str,
        concept_id: i64,
        name: &str,
    ) -> OmopRowBuilder {
        let shape = SHAPES.iter().find(|shape| shape.table == table).unwrap_or(&SHAPES[0]);
        let Shape { table, concept, start, end } = shape;
        let mut draft = OmopRowBuilder::new(table);
        if !name.is_empty() {
            draft.set(&format!("{table}_id"), work.mapper.id(name));
        }
        draft.set(&format!("{concept}_concept_id"), concept_id);
        draft.set(&format!("{concept}_source_concept_id"), self.code.source_concept_id);
        draft.set(&format!("{concept}_source_value"), self.code.source_value.clone());
        draft.period(start, self.start);
        let mut ended = self.end;
        if *table == "drug_exposure" {
            // This table requires an end date. It defaults to the start, as for a single dose, and
            // is never before the start.
            ended = ended.filter(|end| self.start.is_none_or(|start| end.date >= start.date));
            ended = ended.or(self.start);
        }
        if !end.is_empty() {
            draft.period(end, ended);
        }
        for (field, value) in &self.values {
            match *field {
                "type" => draft.set(&format!("{concept}_type_concept_id"), value.clone()),
                field => draft.set_if_defined(field, value.clone()),
            };
        }
        draft
    }
}

/// Returns the name from which the row id of a resource's part, such as a component, is derived. It
/// is empty if the parent has no name.
fn part_of(name: &str, part: &str) -> String {
    if name.is_empty() { String::new() } else { format!("{name}#{part}") }
}

/// Returns the table for a concept domain. Domains without a table of their own use `observation`.
fn table_of(domain: &str) -> &'static str {
    match domain {
        "Condition" => "condition_occurrence",
        "Drug" => "drug_exposure",
        "Procedure" => "procedure_occurrence",
        "Device" => "device_exposure",
        "Measurement" => "measurement",
        _ => "observation",
    }
}

impl OmopRowBuilder {
    /// Sets the date and datetime fields with the given prefix.
    pub(super) fn period(&mut self, start: &str, when: Option<When>) {
        self.set(&format!("{start}_date"), when.map(|when| when.date_text()));
        self.set(&format!("{start}_datetime"), when.and_then(|when| when.time_text()));
    }
}

/// Returns the visit id of an encounter and, if it is part of another encounter, its visit detail
/// id. A sub-encounter whose resource cannot be found is treated as a visit until
/// [`super::Numbers`] has processed both.
pub(super) fn visit(work: &MappingInput<'_>, encounter: &Value) -> (Option<i64>, Option<i64>) {
    let Some(part) = identity(encounter, "Encounter", work.context) else { return (None, None) };
    let mut whole = part.clone();
    for _ in 0..PARTS_MAX {
        let found = work.context.resources.find(&whole);
        let above = found.and_then(|found| identity(&found["partOf"], "Encounter", work.context));
        let Some(above) = above else { break };
        whole = above;
    }
    let detail = (part != whole).then(|| work.mapper.id(&part));
    (Some(work.mapper.id(&whole)), detail)
}

/// Returns the first of the named elements that is a date, a time or a period with a start.
pub(super) fn start(work: &MappingInput<'_>, value: &Value, names: &[&str]) -> Option<When> {
    names.iter().find_map(|name| {
        let element = value.get(name)?;
        work.when(element).or_else(|| work.when(&element["start"]))
    })
}

/// Returns the references in a list of backbone elements, as in `performer[].actor`.
pub(super) fn each<'v>(list: &'v Value, name: &'v str) -> impl Iterator<Item = &'v Value> {
    items(list).filter_map(move |item| item.get(name))
}
