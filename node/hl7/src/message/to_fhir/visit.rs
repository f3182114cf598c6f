//! Converts PV1, PV2 and ROL segments: the encounter details other than location and period.

use schema_hl7::message::{FieldPart, Segment};
use serde_json::{Map, Value, json};

use super::datatypes::{Mapping, compact, concept, each, table_coding, translated};
use super::tables::{PARTICIPATION, TranslatedTable};

/// The PV1 fields that list doctors, with the participant role of each.
const DOCTORS: [(usize, &str, &str); 5] = [
    (7, "ATND", "attender"),
    (8, "REF", "referrer"),
    (9, "CON", "consultant"),
    (17, "ADM", "admitter"),
    (52, "PART", "Participation"),
];

/// The encounter details in a message.
#[derive(Debug, Clone, Default)]
pub(super) struct VisitDetails {
    /// Encounter elements that replace earlier values. `null` clears an element.
    pub(super) elements: Map<String, Value>,
    /// Elements of `hospitalization`, with the same replacement rules.
    pub(super) hospitalization: Map<String, Value>,
    /// `identifier`.
    pub(super) identifiers: Vec<Value>,
    /// `participant`.
    pub(super) participants: Vec<Value>,
    /// The participant roles for which the message has a value.
    pub(super) roles: Vec<String>,
    /// The fallback `class`, used when the encounter state has none.
    pub(super) class: Option<Value>,
    /// `diagnosis`.
    pub(super) diagnoses: Vec<Value>,
}

/// Records an element unless the field is empty. An HL7 null is recorded as `null`.
fn record_element(
    to: &mut Map<String, Value>,
    name: &str,
    field: &FieldPart<'_>,
    value: Option<Value>,
) {
    if field.is_null() {
        to.insert(name.to_owned(), Value::Null);
    } else if let Some(value) = value {
        to.insert(name.to_owned(), value);
    }
}

impl Mapping<'_> {
    /// Extracts the encounter details from `behind`, the segments that follow the patient's PID.
    pub(super) fn visit_details(&self, behind: &[Segment<'_>]) -> VisitDetails {
        let mut words = VisitDetails::default();
        let mut is_of_stay = false;
        for segment in behind {
            match segment.name().as_str() {
                "PV1" => {
                    is_of_stay = true;
                    self.read_pv1(segment, &mut words);
                }
                "PV2" => read_pv2(segment, &mut words),
                // ROL segments before PV1 describe the patient's own doctors, not encounter
                // participants.
                "ROL" if is_of_stay => self.read_rol(segment, &mut words),
                _ => {}
            }
        }
        words
    }

    fn read_pv1(&self, pv1: &Segment<'_>, words: &mut VisitDetails) {
        let field = |number: usize| pv1.field(number).repetition(1);
        let class = field(2).component(1).value();
        words.class = (!class.is_empty()).then(|| table_coding("0004", &class));
        let kind = concept(&field(4), "0007").map(|kind| json!([kind]));
        record_element(&mut words.elements, "type", &field(4), kind);
        record_element(&mut words.elements, "serviceType", &field(10), concept(&field(10), "0069"));
        let of_hospital = &mut words.hospitalization;
        let before = self.identifier(&field(5), "");
        record_element(of_hospital, "preAdmissionIdentifier", &field(5), before);
        record_element(of_hospital, "reAdmission", &field(13), concept(&field(13), "0092"));
        record_element(of_hospital, "admitSource", &field(14), concept(&field(14), "0023"));
        let arranged = translated(&field(15), TranslatedTable::Arrangement).map(|one| json!([one]));
        record_element(of_hospital, "specialArrangement", &field(15), arranged);
        let courtesy = concept(&field(16), "0099").map(|one| json!([one]));
        record_element(of_hospital, "specialCourtesy", &field(16), courtesy);
        record_element(
            of_hospital,
            "dischargeDisposition",
            &field(36),
            concept(&field(36), "0112"),
        );
        let diet = concept(&field(38), "0114").map(|one| json!([one]));
        record_element(of_hospital, "dietPreference", &field(38), diet);
        words.identifiers.extend(self.identifier(&field(19), "VN"));
        words
            .identifiers
            .extend(pv1.field(50).repetitions().filter_map(|number| self.identifier(&number, "")));
        for (number, role, display) in DOCTORS {
            let doctors = pv1.field(number);
            if !doctors.is_empty() {
                words.roles.push(role.to_owned());
            }
            let coding = json!({ "system": PARTICIPATION, "code": role, "display": display });
            let kind = json!([{ "coding": [coding] }]);
            words.participants.extend(doctors.repetitions().filter_map(|doctor| {
                let individual = self.practitioner(&doctor)?;
                Some(json!({ "type": kind, "individual": individual }))
            }));
        }
    }

    fn read_rol(&self, rol: &Segment<'_>, words: &mut VisitDetails) {
        if rol.field(2).value().eq_ignore_ascii_case("DE") {
            return;
        }
        let kind = translated(&rol.field(3).repetition(1), TranslatedTable::ProviderRole);
        let people = each(&rol.field(4), |person| self.practitioner(person));
        let (begin, end) = (self.date_time(&rol.field(5)), self.date_time(&rol.field(6)));
        for person in people.as_array().into_iter().flatten() {
            let participant = compact(json!({
                "type": [kind],
                "individual": person,
                "period": { "start": begin, "end": end },
            }));
            let is_known =
                words.participants.iter().any(|known| is_same_participant(known, person, &kind));
            words.participants.extend(participant.filter(|_| !is_known));
        }
    }
}

/// Returns whether a participant has the given person and role.
fn is_same_participant(known: &Value, person: &Value, kind: &Option<Value>) -> bool {
    let code = |concept: Option<&Value>| {
        concept.and_then(|concept| concept.pointer("/coding/0/code")).cloned()
    };
    known.pointer("/individual/reference") == person.get("reference")
        && code(known.pointer("/type/0")) == code(kind.as_ref())
}

fn read_pv2(pv2: &Segment<'_>, words: &mut VisitDetails) {
    let reason = pv2.field(3).repetition(1);
    record_element(
        &mut words.elements,
        "reasonCode",
        &reason,
        concept(&reason, "").map(|one| json!([one])),
    );
    let priority = pv2.field(25).repetition(1);
    record_element(
        &mut words.elements,
        "priority",
        &priority,
        translated(&priority, TranslatedTable::Priority),
    );
}
