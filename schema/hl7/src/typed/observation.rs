//! OBX: observations with their times, status, device and stay; ORU groups them by person.

use std::collections::BTreeMap;

use schema_types::clinical::{
    Abnormality, Bound, Code, Observation, ObservationStatus, ResultDetails, VisitName,
};
use schema_types::ids::{EncounterId, EntityId, EntityKind, ObservationId, qualified_name};
use schema_types::measure::Measure;
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::code::{measure_of, preferred, text_of, triplets};
use super::containment::Equipment;
use super::result_name::{ResultKey, ResultNames, ResultOrder};
use super::value::{ResultValue, ValueContext};
use super::{Decoder, MessageContent, Results};
use crate::error::{Hl7Error, MessagePosition};
use crate::limits::NOTE_CHARACTERS_MAX;
use crate::message::{FieldPart, Segment};
use crate::time::{TimeValue, parse_time_before};

/// LOINC: vital signs panel.
const VITAL_SIGNS_PANEL: &str = "85353-1";
/// HL7 and FHIR name of the category.
const VITAL_SIGNS: &str = "vital-signs";
/// HL7 and FHIR name of the category.
const LABORATORY: &str = "laboratory";

/// The label of FHIR (v3 ActCode and Confidentiality) for an access restriction of HL7 table 0717.
/// Those about fields of PID, registries and places restrict no results; a site's own code does.
fn sensitivity(restriction: &str) -> Option<&'static str> {
    Some(match restriction {
        "" | "NO" | "DEM" | "LOC" | "OI" | "OO" | "PID-7" | "PID-17" => return None,
        "DRG" => "ETH",
        "HIV" => "HIV",
        "PSY" => "PSY",
        _ => "R",
    })
}

/// What holds for the observations that follow.
#[derive(Default)]
pub(super) struct ResultContext<'m> {
    encounter: Option<EncounterId>,
    visit: VisitName,
    common_order: Option<Segment<'m>>,
    request: Option<Segment<'m>>,
    /// OBR-7 of `request`.
    collected_at: Option<Timestamp>,
    order: ResultOrder,
    request_index: usize,
    is_vital_signs_panel: bool,
    names: ResultNames,
    /// How often an order of this message reports a code.
    reported: BTreeMap<(usize, String, String), usize>,
    found: Vec<Observation>,
    other_names: BTreeMap<ObservationId, Vec<ObservationId>>,
    confirmed: Vec<ObservationId>,
    /// How many of the last observations a PRT or NTE segment is about.
    latest: usize,
    pub(super) equipment: Equipment,
}

impl<'m> Decoder<'m> {
    /// The results of every person in the message.
    pub(super) fn results(&self) -> Result<MessageContent, Hl7Error> {
        let stated_at = self.sent_at.unwrap_or(self.context.received_at);
        let mut people: Vec<(Segment<'m>, Vec<Segment<'m>>)> = Vec::new();
        for segment in self.message.segments() {
            if segment.is("PID") {
                people.push((segment, Vec::new()));
            } else if let Some((_, behind)) = people.last_mut() {
                behind.push(segment);
            }
        }
        let mut all: Vec<Results> = Vec::new();
        for (pid, behind) in &people {
            let pv1 = behind.iter().find(|segment| segment.is("PV1"));
            let patient = self.identity(pid, pv1, stated_at)?;
            let scope = self.observe(Some(pid), behind);
            let ResultContext { found, other_names, confirmed, visit, encounter, names, .. } =
                scope;
            let results = Results {
                patient,
                observations: found,
                visit,
                other_names,
                collections: names.collections,
                confirmed,
                labels: self.labels(),
                encounter,
                pids: vec![pid.sequence()],
            };
            // A PID that describes another person under the same number is decided separately.
            match all.iter_mut().find(|one| one.patient.is_repeated_by(&results.patient)) {
                Some(same) => same.extend(results),
                None => all.push(results),
            }
        }
        if all.is_empty() {
            Err(Hl7Error::segment_missing("PID"))
        } else {
            Ok(MessageContent::Observations(all))
        }
    }

    /// What was observed and comes with another event.
    pub(super) fn observations_of(&self, segments: &[Segment<'m>]) -> Vec<Observation> {
        self.observe(None, segments).found
    }

    fn observe(&self, pid: Option<&Segment<'m>>, segments: &[Segment<'m>]) -> ResultContext<'m> {
        let mut scope = ResultContext::default();
        scope.count(segments);
        for segment in segments {
            if !segment.is_attached() && !segment.is("OBX") {
                scope.forget_last();
            }
            match segment.name().as_str() {
                "PV1" => {
                    let named = pid.and_then(|pid| self.encounter(pid, segment));
                    let stand_in = self.header.sending_facility.clone();
                    let unnamed = VisitName { stand_in, ..VisitName::default() };
                    scope.visit = named.as_ref().map_or(unnamed, |(_, visit)| visit.clone());
                    scope.encounter = named.map(|(id, _)| id);
                }
                "ORC" if self.header.has_orders_behind() => scope.number_request(segment),
                "ORC" => scope.common_order = Some(*segment),
                "OBR" => {
                    scope.begin_request(*segment);
                    scope.collected_at = self.collected_at(segment);
                }
                // These have no OBR: the number of their ORC is that of the results.
                "RXA" | "RXD" | "RXE" | "RXG" | "RXO" => scope.begin_medication(),
                "OBX" if self.is_about_device(segment, &mut scope) => {}
                "OBX" if (self.is_result)(segment) => self.observation(segment, &mut scope),
                "OBX" => scope.forget_last(),
                "PRT" => self.add_participant(segment, scope.last_found()),
                "NTE" => self.add_note(segment, scope.last_found()),
                _ => {}
            }
        }
        scope
    }

    /// What ARV segments say of access, wherever they stand: a message is protected as a whole.
    pub(super) fn labels(&self) -> Vec<String> {
        let restrictions =
            self.message.segments().filter(|segment| segment.name().as_str() == "ARV");
        let mut labels: Vec<String> = restrictions
            // Deleted restrictions (ARV-2) hold no longer.
            .filter(|segment| segment.field(2).value() != "D")
            .flat_map(|segment| segment.field(3).repetitions())
            .filter_map(|restriction| sensitivity(&restriction.component(1).value()))
            .map(str::to_owned)
            .collect();
        labels.sort_unstable();
        labels.dedup();
        labels
    }

    fn observation(&self, obx: &Segment<'m>, scope: &mut ResultContext<'m>) {
        scope.forget_last();
        let at = obx.position();
        let codes = triplets(&obx.field(3).repetition(1));
        let code = match code_of(obx, &codes, scope.request.as_ref()) {
            Ok(code) => code,
            Err(missing) => return self.warn(missing),
        };
        let measure = measure_of(&codes);
        let (effective_at, is_time_stated) = self.effective_at(obx, scope);
        let (status, says) = self.status(&obx.field(11), at);
        let details = self.details(obx);
        let said = ValueContext { obx, measure, codes: &codes, range: &details.reference_range };
        let values = match says {
            ValueStatus::Value => self.values(&said),
            ValueStatus::Absent(reason) => vec![ResultValue::absent(reason)],
        };
        let is_confirmation = obx.field(11).value() == "U" && obx.field(5).value().is_empty();
        let device = self.device(&obx.field(18)).or_else(|| scope.equipment.of(obx));
        let category = category_of(measure, scope);
        scope.latest = values.len();
        for (index, read) in values.into_iter().enumerate() {
            let named = ResultKey {
                obx,
                code: &code,
                repetition: index + 1,
                effective_at,
                is_series: category == VITAL_SIGNS || scope.is_repeated(obx),
                is_vital: category == VITAL_SIGNS,
                collected_at: scope.collected_at,
                is_time_stated,
                is_report_corrected: scope.request.is_some_and(|obr| obr.field(25).value() == "C"),
            };
            let (id, others) = scope.names.give(self, &scope.order, &named);
            if is_confirmation {
                scope.confirmed.push(id.clone());
            }
            if !others.is_empty() {
                scope.other_names.insert(id.clone(), others);
            }
            let mut details = details.clone();
            details.bound = bound_of(read.bound, details.abnormality());
            details.unit = read.unit;
            scope.found.push(Observation {
                id,
                code: code.clone(),
                category: category.to_owned(),
                value: read.value,
                measured: read.measured,
                effective_at,
                status,
                device: device.clone(),
                encounter: scope.encounter.clone(),
                provenance: self.provenance(at),
                issues: read.issues,
                details,
            });
        }
    }

    /// Flags, reference range and the time of the message.
    fn details(&self, obx: &Segment<'_>) -> ResultDetails {
        let flags = obx.field(8).repetitions().map(|flag| flag.component(1).value());
        ResultDetails {
            stated_at: self.sent_at.unwrap_or_default(),
            flags: flags.filter(|flag| !flag.is_empty()).collect(),
            reference_range: obx.field(7).value(),
            ..ResultDetails::default()
        }
    }

    /// OBR-7. An unreadable one is reported only if a result depends on it.
    fn collected_at(&self, obr: &Segment<'_>) -> Option<Timestamp> {
        let text = obr.field(7).repetition(1).component(1).value();
        let limit = self.sent_at.unwrap_or(self.context.received_at);
        match parse_time_before(&text, &self.zone, limit) {
            TimeValue::Time(time) => Some(time.at),
            TimeValue::Unknown | TimeValue::Unreadable(_) => None,
        }
    }

    /// OBX-14, else OBR-7, else OBR-22, else MSH-7; and whether it is one of the first two.
    fn effective_at(&self, obx: &Segment<'_>, scope: &ResultContext<'_>) -> (Timestamp, bool) {
        let of_request = |field: usize| self.time(scope.request.as_ref()?, field);
        let stated = self.time(obx, 14).or_else(|| of_request(7));
        let at = stated.or_else(|| of_request(22)).or(self.sent_at);
        (at.unwrap_or(self.context.received_at), stated.is_some())
    }

    /// HL7 table 0085. Another status costs itself: such a result is not known to be final.
    fn status(
        &self,
        field: &FieldPart<'_>,
        at: MessagePosition,
    ) -> (ObservationStatus, ValueStatus) {
        match field.component(1).value().to_ascii_uppercase().as_str() {
            "" | "F" | "U" | "V" => (ObservationStatus::Final, ValueStatus::Value),
            "C" | "A" | "B" => (ObservationStatus::Corrected, ValueStatus::Value),
            "P" | "R" | "S" | "O" | "I" => (ObservationStatus::Preliminary, ValueStatus::Value),
            "N" => (ObservationStatus::Final, ValueStatus::Absent("not asked")),
            "X" => (ObservationStatus::Final, ValueStatus::Absent("result cannot be obtained")),
            "D" | "W" => (ObservationStatus::Withdrawn, ValueStatus::Value),
            _ => {
                let reason = "the status is not in HL7 table 0085; taken as preliminary";
                self.warn(Hl7Error::understood(at.with_field(11), reason));
                (ObservationStatus::Preliminary, ValueStatus::Value)
            }
        }
    }

    /// An EI field as a device.
    pub(super) fn device(&self, field: &FieldPart<'_>) -> Option<EntityId> {
        field.repetitions().find_map(|device| {
            let id = device.component(1).value();
            if id.is_empty() {
                return None;
            }
            let [namespace, universal] = [2, 3].map(|number| device.component(number).value());
            let assigner = if namespace.is_empty() { universal } else { namespace };
            let key = qualified_name(&assigner, &id);
            Some(EntityId::new(self.context.tenant.clone(), EntityKind::Device, &key))
        })
    }

    /// PRT-10: the device that took part in the observations before it.
    fn add_participant(&self, prt: &Segment<'_>, observations: &mut [Observation]) {
        let Some(device) = self.device(&prt.field(10)) else { return };
        for observation in observations {
            observation.device.get_or_insert_with(|| device.clone());
        }
    }
}

/// Whether a status says that there is a value.
enum ValueStatus {
    Value,
    /// Why there is none.
    Absent(&'static str),
}

/// A flag that the instrument's scale ended makes a number a bound.
const fn bound_of(stated: Bound, abnormality: Abnormality) -> Bound {
    match (stated, abnormality) {
        (Bound::Exact, Abnormality::OffScaleLow) => Bound::Below,
        (Bound::Exact, Abnormality::OffScaleHigh) => Bound::Above,
        (stated, _) => stated,
    }
}

impl Decoder<'_> {
    /// NTE-3: a note on the observations before it.
    fn add_note(&self, nte: &Segment<'_>, observations: &mut [Observation]) {
        let lines: Vec<String> =
            nte.field(3).repetitions().map(|line| line.text().trim().to_owned()).collect();
        let note = lines.join("\n");
        observations.iter_mut().for_each(|one| self.append_note(one, &note, nte));
    }

    /// Appends a line to the note of an observation, with a warning if it does not fit.
    pub(super) fn append_note(
        &self,
        observation: &mut Observation,
        line: &str,
        from: &Segment<'_>,
    ) {
        let before = observation.details.note.expose();
        let room = NOTE_CHARACTERS_MAX.saturating_sub(before.chars().count());
        if line.chars().nth(room).is_some() {
            let reason = "the notes of a result exceed the limit; the rest is left out";
            self.warn(Hl7Error::data_type(from.position(), reason));
        }
        if room > 0 {
            let separator = if before.is_empty() { "" } else { "\n" };
            let line: String = line.chars().take(room).collect();
            observation.details.note = Phi::new([before, separator, &line].concat());
        }
    }
}

impl Results {
    /// Adds what another part of the message says of the same person.
    fn extend(&mut self, more: Self) {
        self.observations.extend(more.observations);
        self.other_names.extend(more.other_names);
        self.collections.extend(more.collections);
        self.confirmed.extend(more.confirmed);
        self.encounter = self.encounter.take().or(more.encounter);
        self.pids.extend(more.pids);
    }
}

impl<'m> ResultContext<'m> {
    fn begin_request(&mut self, obr: Segment<'m>) {
        self.request_index += 1;
        self.latest = 0;
        let codes = triplets(&obr.field(4).repetition(1));
        self.is_vital_signs_panel = codes.iter().any(|code| code.code == VITAL_SIGNS_PANEL);
        // An ORC is about the OBR behind it.
        let common = self.common_order.take();
        self.order = ResultOrder::of(&obr, common.as_ref(), self.request_index);
        self.request = Some(obr);
    }

    /// Medication that was ordered or given has an ORC of its own.
    fn begin_medication(&mut self) {
        let Some(common) = self.common_order.take() else { return };
        self.request_index += 1;
        (self.latest, self.request, self.collected_at) = (0, None, None);
        // Registries write 9999 for what nobody numbered.
        let is_numbered = common.field(3).component(1).value() != "9999";
        let numbered = || ResultOrder::of(&common, None, self.request_index);
        self.order = if is_numbered { numbered() } else { ResultOrder::default() };
    }

    /// An ORC behind the OBR that it is about.
    fn number_request(&mut self, common: &Segment<'m>) {
        if let Some(obr) = &self.request {
            self.order = ResultOrder::of(obr, Some(common), self.request_index);
        }
    }

    pub(super) fn last_found(&mut self) -> &mut [Observation] {
        let first = self.found.len().saturating_sub(self.latest);
        &mut self.found[first..]
    }

    /// Counts what each order reports, so that a series is known from its first value.
    fn count(&mut self, segments: &[Segment<'m>]) {
        let mut index = 0;
        for segment in segments {
            match segment.name().as_str() {
                "OBR" => index += 1,
                "OBX" => *self.reported.entry(what(index, segment)).or_default() += 1,
                _ => {}
            }
        }
    }

    /// What follows is not about the observations before it.
    pub(super) const fn forget_last(&mut self) {
        self.latest = 0;
    }

    fn is_repeated(&self, obx: &Segment<'_>) -> bool {
        self.reported.get(&what(self.request_index, obx)).is_some_and(|count| *count > 1)
    }
}

/// Order, code and sub-id.
fn what(index: usize, obx: &Segment<'_>) -> (usize, String, String) {
    (index, obx.field(3).component(1).value(), obx.field(4).value())
}

/// What was observed. Text and documents without a code of their own are the result of the order
/// (OBR-4); anything that could be scored must say what it is.
fn code_of(
    obx: &Segment<'_>,
    codes: &[Code],
    request: Option<&Segment<'_>>,
) -> Result<Code, Hl7Error> {
    let named = |element: FieldPart<'_>, codes: &[Code]| {
        let text = || Code { display: text_of(&element), ..Code::default() };
        let code = preferred(codes).cloned().unwrap_or_else(text);
        (!code.code.is_empty() || !code.display.is_empty()).then_some(code)
    };
    if let Some(code) = named(obx.field(3).repetition(1), codes) {
        return Ok(code);
    }
    let is_text = matches!(obx.field(2).value().as_str(), "TX" | "FT" | "ST" | "ED" | "RP");
    let ordered = request.filter(|_| is_text).map(|obr| obr.field(4).repetition(1));
    let ordered = ordered.and_then(|element| named(element, &triplets(&element)));
    ordered.ok_or_else(|| Hl7Error::field_missing(obx.position().with_field(3)))
}

fn category_of(measure: Option<Measure>, scope: &ResultContext<'_>) -> &'static str {
    let is_vital = scope.is_vital_signs_panel || measure.is_some_and(is_vital_sign);
    if is_vital { VITAL_SIGNS } else { LABORATORY }
}

const fn is_vital_sign(measure: Measure) -> bool {
    match measure {
        Measure::RespiratoryRate
        | Measure::OxygenSaturation
        | Measure::OxygenFlow
        | Measure::InspiredOxygen
        | Measure::SystolicPressure
        | Measure::DiastolicPressure
        | Measure::MeanPressure
        | Measure::HeartRate
        | Measure::BodyTemperature
        | Measure::Consciousness
        | Measure::GlasgowComaScale
        | Measure::OxygenScale
        | Measure::BodyWeight
        | Measure::BodyHeight
        | Measure::UrineOutput => true,
        Measure::Creatinine
        | Measure::WhiteCells
        | Measure::Bands
        | Measure::ArterialCarbonDioxide
        | Measure::ArterialOxygen
        | Measure::Platelets
        | Measure::Bilirubin
        | Measure::Inr
        | Measure::Sodium
        | Measure::Potassium
        | Measure::Haemoglobin
        | Measure::UreaNitrogen
        | Measure::Lactate
        | Measure::Albumin
        | Measure::Glucose => false,
    }
}
