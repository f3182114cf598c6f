//! Decodes OBX segments into observations with time, status, device and encounter, and groups the
//! results of an ORU by patient.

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
/// The vital signs category code in HL7 and FHIR.
const VITAL_SIGNS: &str = "vital-signs";
/// The laboratory category code in HL7 and FHIR.
const LABORATORY: &str = "laboratory";

/// Maps an access restriction from HL7 table 0717 to a FHIR security label (v3 ActCode and
/// Confidentiality). Restrictions on PID fields, registries and locations do not apply to results.
/// Any other code, such as a site-specific one, marks the results as restricted (`R`).
fn sensitivity(restriction: &str) -> Option<&'static str> {
    Some(match restriction {
        "" | "NO" | "DEM" | "LOC" | "OI" | "OO" | "PID-7" | "PID-17" => return None,
        "DRG" => "ETH",
        "HIV" => "HIV",
        "PSY" => "PSY",
        _ => "R",
    })
}

/// The state carried from segment to segment while results are decoded: the current encounter and
/// order, and the observations decoded so far.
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
    /// Number of times each order in the message reports each code and sub-id.
    reported: BTreeMap<(usize, String, String), usize>,
    found: Vec<Observation>,
    other_names: BTreeMap<ObservationId, Vec<ObservationId>>,
    confirmed: Vec<ObservationId>,
    /// Number of most recent observations that a PRT or NTE segment applies to.
    latest: usize,
    pub(super) equipment: Equipment,
}

impl<'m> Decoder<'m> {
    /// Decodes the results of every patient in the message.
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
            // A PID with the same identifier but different demographics is matched separately.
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

    /// Decodes the observations that accompany another event.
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
                "ORC" if self.header.has_orc_after_obr() => scope.apply_trailing_orc(segment),
                "ORC" => scope.common_order = Some(*segment),
                "OBR" => {
                    scope.begin_request(*segment);
                    scope.collected_at = self.collected_at(segment);
                }
                // Pharmacy segments have no OBR, so their results use the order number in the ORC.
                "RXA" | "RXD" | "RXE" | "RXG" | "RXO" => scope.begin_medication(),
                "OBX" if self.is_about_device(segment, &mut scope) => {}
                "OBX" if (self.is_result)(segment) => self.observation(segment, &mut scope),
                "OBX" => scope.forget_last(),
                "PRT" => self.add_participant(segment, scope.last_observations()),
                "NTE" => self.add_note(segment, scope.last_observations()),
                _ => {}
            }
        }
        scope
    }

    /// Returns the security labels from all ARV segments. They apply to the entire message
    /// regardless of their position.
    pub(super) fn labels(&self) -> Vec<String> {
        let restrictions =
            self.message.segments().filter(|segment| segment.name().as_str() == "ARV");
        let mut labels: Vec<String> = restrictions
            // Skip restrictions that are marked as deleted (ARV-2).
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
        let (status, status_meaning) = self.status(&obx.field(11), at);
        let details = self.details(obx);
        let context = ValueContext { obx, measure, codes: &codes, range: &details.reference_range };
        let values = match status_meaning {
            ValueStatus::Value => self.values(&context),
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
            let (id, others) = scope.names.assign_id(self, &scope.order, &named);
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

    /// Returns the abnormal flags, the reference range and the message time.
    fn details(&self, obx: &Segment<'_>) -> ResultDetails {
        let flags = obx.field(8).repetitions().map(|flag| flag.component(1).value());
        ResultDetails {
            stated_at: self.sent_at.unwrap_or_default(),
            flags: flags.filter(|flag| !flag.is_empty()).collect(),
            reference_range: obx.field(7).value(),
            ..ResultDetails::default()
        }
    }

    /// Parses OBR-7. An invalid value is reported only if a result depends on it.
    fn collected_at(&self, obr: &Segment<'_>) -> Option<Timestamp> {
        let text = obr.field(7).repetition(1).component(1).value();
        let limit = self.sent_at.unwrap_or(self.context.received_at);
        match parse_time_before(&text, &self.zone, limit) {
            TimeValue::Time(time) => Some(time.at),
            TimeValue::Unknown | TimeValue::Unreadable(_) => None,
        }
    }

    /// Returns the effective time (OBX-14, else OBR-7, else OBR-22, else MSH-7) and whether it came
    /// from OBX-14 or OBR-7.
    fn effective_at(&self, obx: &Segment<'_>, scope: &ResultContext<'_>) -> (Timestamp, bool) {
        let of_request = |field: usize| self.time(scope.request.as_ref()?, field);
        let stated = self.time(obx, 14).or_else(|| of_request(7));
        let at = stated.or_else(|| of_request(22)).or(self.sent_at);
        (at.unwrap_or(self.context.received_at), stated.is_some())
    }

    /// Maps a result status from HL7 table 0085. An unknown status is treated as preliminary,
    /// because the result is not known to be final.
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
                let reason = "the status is not in HL7 table 0085; treated as preliminary";
                self.warn(Hl7Error::informational(at.with_field(11), reason));
                (ObservationStatus::Preliminary, ValueStatus::Value)
            }
        }
    }

    /// Parses an EI field as a device id.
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

    /// Assigns the device in PRT-10 to the preceding observations that have no device.
    fn add_participant(&self, prt: &Segment<'_>, observations: &mut [Observation]) {
        let Some(device) = self.device(&prt.field(10)) else { return };
        for observation in observations {
            observation.device.get_or_insert_with(|| device.clone());
        }
    }
}

/// Whether the result status implies a value.
enum ValueStatus {
    Value,
    /// There is no value, for the given reason.
    Absent(&'static str),
}

/// Turns an exact value into a "less than" or "greater than" value if its abnormal flag says that
/// it is outside the instrument's scale.
const fn bound_of(stated: Bound, abnormality: Abnormality) -> Bound {
    match (stated, abnormality) {
        (Bound::Exact, Abnormality::OffScaleLow) => Bound::Below,
        (Bound::Exact, Abnormality::OffScaleHigh) => Bound::Above,
        (stated, _) => stated,
    }
}

impl Decoder<'_> {
    /// Appends the note in NTE-3 to the preceding observations.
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
            let reason = "the notes of a result exceed the limit and were truncated";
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
    /// Adds the same patient's results from another part of the message.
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
        // An ORC applies to the OBR that follows it.
        let common = self.common_order.take();
        self.order = ResultOrder::of(&obr, common.as_ref(), self.request_index);
        self.request = Some(obr);
    }

    /// Starts a medication order or administration, which has its own ORC.
    fn begin_medication(&mut self) {
        let Some(common) = self.common_order.take() else { return };
        self.request_index += 1;
        (self.latest, self.request, self.collected_at) = (0, None, None);
        // Registries send 9999 when there is no order number.
        let is_numbered = common.field(3).component(1).value() != "9999";
        let numbered = || ResultOrder::of(&common, None, self.request_index);
        self.order = if is_numbered { numbered() } else { ResultOrder::default() };
    }

    /// Applies an ORC that follows its OBR.
    fn apply_trailing_orc(&mut self, common: &Segment<'m>) {
        if let Some(obr) = &self.request {
            self.order = ResultOrder::of(obr, Some(common), self.request_index);
        }
    }

    pub(super) fn last_observations(&mut self) -> &mut [Observation] {
        let first = self.found.len().saturating_sub(self.latest);
        &mut self.found[first..]
    }

    /// Counts in advance how often each OBR reports each code and sub-id, so that the first OBX of
    /// a repeated measurement is already known to belong to a series.
    fn count(&mut self, segments: &[Segment<'m>]) {
        let mut index = 0;
        for segment in segments {
            match segment.name().as_str() {
                "OBR" => index += 1,
                "OBX" => *self.reported.entry(report_count_key(index, segment)).or_default() += 1,
                _ => {}
            }
        }
    }

    /// Stops attaching subsequent segments to the preceding observations.
    pub(super) const fn forget_last(&mut self) {
        self.latest = 0;
    }

    fn is_repeated(&self, obx: &Segment<'_>) -> bool {
        self.reported
            .get(&report_count_key(self.request_index, obx))
            .is_some_and(|count| *count > 1)
    }
}

/// Returns the key for counting results: order, code and sub-id.
fn report_count_key(index: usize, obx: &Segment<'_>) -> (usize, String, String) {
    (index, obx.field(3).component(1).value(), obx.field(4).value())
}

/// Returns the observation code. Text and documents without a code use the order's code (OBR-4).
/// Any value that could be scored must have its own code.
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
