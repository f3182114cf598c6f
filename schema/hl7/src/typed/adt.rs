//! Decoding of ADT messages: encounter events, demographics updates, and merging and unlinking of
//! records.

use schema_types::clinical::{EncounterClass, Location, Movement, MovementKind, VisitName};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, qualified_name};
use schema_types::time::Timestamp;

use super::event::{EventMeaning, meaning};
use super::person::assigner_of;
use super::{Adt, Decoder, MessageContent, RecordMerge};
use crate::error::{Hl7Error, MessagePosition};
use crate::message::{FieldPart, Segment};

/// The encounter id used when a patient's messages have no visit number.
pub(super) const DEFAULT_ENCOUNTER: &str = "default";

impl<'m> Decoder<'m> {
    pub(super) fn adt(&self, trigger: &str) -> Result<MessageContent, Hl7Error> {
        let event_at = self.event_at();
        let meaning = meaning(trigger).unwrap_or(EventMeaning::Nothing);
        match meaning {
            EventMeaning::Nothing => Ok(MessageContent::Nothing),
            EventMeaning::Merges => self.merges(event_at, false),
            EventMeaning::Renumbers => self.merges(event_at, true),
            EventMeaning::Links => self.link(event_at),
            EventMeaning::Unlinks => self.unlink(event_at),
            EventMeaning::Moves(kind) => self.person_events(Some(kind), event_at),
            EventMeaning::Swaps => self.person_events(Some(MovementKind::Transfer), event_at),
            EventMeaning::Person => self.person_events(None, event_at),
            EventMeaning::RenamesVisit => self.decode_visit_renumbering(event_at),
            EventMeaning::NotFollowed(reason) => {
                let position = MessagePosition::segment("MSH", 1).with_field(9);
                self.warn(Hl7Error::new(ErrorCode::Hl7UnsupportedEvent, position, reason));
                self.person_events(None, event_at)
            }
        }
    }

    /// Decodes each PID together with the segments that follow it. A bed swap has two patients.
    fn person_events(
        &self,
        kind: Option<MovementKind>,
        event_at: Timestamp,
    ) -> Result<MessageContent, Hl7Error> {
        let mut people: Vec<(Segment<'m>, Vec<Segment<'m>>)> = Vec::new();
        for segment in self.message.segments() {
            if segment.is("PID") {
                people.push((segment, Vec::new()));
            } else if let Some((_, behind)) = people.last_mut() {
                behind.push(segment);
            }
        }
        if people.is_empty() {
            return Err(Hl7Error::segment_missing("PID"));
        }
        let people =
            people.iter().map(|(pid, behind)| self.person_event(pid, behind, kind, event_at));
        people.collect::<Result<_, _>>().map(MessageContent::Adt)
    }

    fn person_event(
        &self,
        pid: &Segment<'m>,
        behind: &[Segment<'m>],
        kind: Option<MovementKind>,
        event_at: Timestamp,
    ) -> Result<Adt, Hl7Error> {
        let pv1 = behind.iter().find(|segment| segment.is("PV1"));
        let patient = self.identity(pid, pv1, self.stated_at(event_at))?;
        let named = pv1.and_then(|pv1| self.encounter(pid, pv1));
        let visit = match &named {
            Some((_, visit)) => visit.clone(),
            None => {
                VisitName { stand_in: self.header.sending_facility.clone(), ..VisitName::default() }
            }
        };
        let stay = || named.map_or_else(|| EncounterId::new(DEFAULT_ENCOUNTER), |(id, _)| id);
        let movement = match (kind, pv1) {
            (None, _) | (Some(MovementKind::Update), None) => None,
            (Some(kind), None) => {
                self.warn(Hl7Error::segment_missing("PV1"));
                Some((stay(), self.movement(kind, event_at, pid, None)))
            }
            (Some(kind), Some(pv1)) => {
                let is_discharge = kind == MovementKind::Discharge;
                let at = is_discharge.then(|| self.discharged_at(pv1, event_at)).flatten();
                Some((stay(), self.movement(kind, at.unwrap_or(event_at), pid, Some(pv1))))
            }
        };
        let observations = self.observations_of(behind);
        let labels = self.labels();
        let former_visit = None;
        Ok(Adt { patient, event_at, movement, visit, former_visit, observations, labels })
    }

    /// Returns PV1-45 as the discharge time, provided that EVN-6 is empty, PV1-45 includes a time
    /// of day, and it is after the admission and before the time the event was recorded.
    fn discharged_at(&self, pv1: &Segment<'_>, recorded_at: Timestamp) -> Option<Timestamp> {
        const MINUTE_DIGITS: usize = "YYYYMMDDHHMM".len();
        let occurred = self.message.field("EVN", 6).value();
        let digits = pv1.field(45).value().bytes().take_while(u8::is_ascii_digit).count();
        if !occurred.is_empty() || digits < MINUTE_DIGITS {
            return None;
        }
        let admitted_at = self.time(pv1, 44).unwrap_or(Timestamp::MIN);
        self.time(pv1, 45).filter(|at| admitted_at < *at && *at < recorded_at)
    }

    /// Decodes a change of visit number. PV1-19 contains the new number and MRG-5 the previous one.
    fn decode_visit_renumbering(&self, event_at: Timestamp) -> Result<MessageContent, Hl7Error> {
        let mut payload = self.person_events(Some(MovementKind::Update), event_at)?;
        let former = self.message.segment("MRG").and_then(|mrg| self.visit_in(&mrg.field(5)));
        if let MessageContent::Adt(people) = &mut payload
            && let [only] = people.as_mut_slice()
        {
            only.former_visit = former;
        }
        Ok(payload)
    }

    fn movement(
        &self,
        kind: MovementKind,
        at: Timestamp,
        pid: &Segment<'_>,
        pv1: Option<&Segment<'_>>,
    ) -> Movement {
        let place_in = |field: usize| pv1.and_then(|pv1| self.location(&pv1.field(field)));
        Movement {
            kind,
            at,
            stated_at: self.sent_at.unwrap_or_default(),
            arrival: 0,
            message_id: self.header.control_id.clone(),
            class: pv1.map_or(EncounterClass::Unknown, |pv1| class_of(&pv1.field(2))),
            location: place_in(3),
            prior_location: place_in(6),
            provenance: self.provenance(pv1.map_or_else(|| pid.position(), Segment::position)),
        }
    }

    /// Returns the encounter identified by PV1-19, or else by the account number in PID-18.
    pub(super) fn encounter(
        &self,
        pid: &Segment<'_>,
        pv1: &Segment<'_>,
    ) -> Option<(EncounterId, VisitName)> {
        self.visit_in(&pv1.field(19)).or_else(|| self.visit_in(&pid.field(18)))
    }

    /// Parses a CX field as an encounter identifier. The assigning authority defaults to the
    /// sending facility.
    fn visit_in(&self, field: &FieldPart<'_>) -> Option<(EncounterId, VisitName)> {
        let number = field.repetition(1);
        let id = number.component(1).subcomponent(1).value();
        if id.is_empty() {
            return None;
        }
        self.record_assigner(&number);
        let assigner = self.local_authority_name(assigner_of(&number));
        let stand_in = self.header.sending_facility.clone();
        let by = if assigner.is_empty() { &stand_in } else { &assigner };
        let named = EncounterId::new(qualified_name(by, &id));
        Some((named, VisitName { number: id, assigner, stand_in }))
    }

    /// Parses a PL field: ward, room, bed and facility. Returns `None` if all of them are empty.
    fn location(&self, field: &FieldPart<'_>) -> Option<Location> {
        let place = field.repetition(1);
        let name = |number: usize| place.component(number).subcomponent(1).value();
        let [ward, room, bed, facility] = [1, 2, 3, 4].map(name);
        if [&ward, &room, &bed, &facility].iter().all(|name| name.is_empty()) {
            return None;
        }
        let sender = &self.header.sending_facility;
        let facility = if facility.is_empty() { sender.clone() } else { facility };
        Some(Location { facility, ward, room, bed })
    }

    /// Decodes one merge per MRG segment, paired with the preceding PID.
    fn merges(
        &self,
        event_at: Timestamp,
        is_renumbering: bool,
    ) -> Result<MessageContent, Hl7Error> {
        let stated_at = self.stated_at(event_at);
        let mut merges = Vec::new();
        let mut person: Option<Segment<'_>> = None;
        for segment in self.message.segments() {
            match segment.name().as_str() {
                "PID" => person = Some(segment),
                "MRG" => {
                    let pid = person.ok_or_else(|| Hl7Error::segment_missing("PID"))?;
                    let survivor = self.identity(&pid, None, stated_at)?;
                    let retired = self.retired_identity(&segment, stated_at)?;
                    merges.push(RecordMerge { survivor, retired, is_renumbering });
                }
                _ => {}
            }
        }
        if merges.is_empty() {
            return Err(Hl7Error::segment_missing("MRG"));
        }
        Ok(MessageContent::Merge { event_at, merges })
    }

    /// Decodes a link event as a merge of the second record into the first.
    fn link(&self, event_at: Timestamp) -> Result<MessageContent, Hl7Error> {
        let [survivor, retired] = self.two_people(event_at)?;
        let merges = vec![RecordMerge { survivor, retired, is_renumbering: false }];
        Ok(MessageContent::Merge { event_at, merges })
    }

    fn unlink(&self, event_at: Timestamp) -> Result<MessageContent, Hl7Error> {
        let [first, second] = self.two_people(event_at)?.map(Box::new);
        Ok(MessageContent::Unlink { event_at, first, second })
    }

    fn two_people(&self, event_at: Timestamp) -> Result<[super::PatientIdentity; 2], Hl7Error> {
        let stated_at = self.stated_at(event_at);
        let mut persons = self.message.segments().filter(|segment| segment.is("PID"));
        let (Some(first), Some(second)) = (persons.next(), persons.next()) else {
            let missing = Hl7Error::segment_missing("PID");
            let position = MessagePosition { sequence: 2, ..missing.position };
            return Err(Hl7Error { position, ..missing });
        };
        let first = self.identity(&first, None, stated_at)?;
        Ok([first, self.identity(&second, None, stated_at)?])
    }
}

fn class_of(field: &FieldPart<'_>) -> EncounterClass {
    match field.component(1).value().to_ascii_uppercase().as_str() {
        "I" | "B" | "IP" | "IMP" | "INPATIENT" => EncounterClass::Inpatient,
        "O" | "R" | "OP" | "AMB" | "OUTPATIENT" => EncounterClass::Outpatient,
        "E" | "ER" | "ED" | "EMER" | "EMERGENCY" => EncounterClass::Emergency,
        "P" | "PREADMIT" => EncounterClass::PreAdmission,
        "V" | "VR" | "VIRTUAL" => EncounterClass::Virtual,
        _ => EncounterClass::Unknown,
    }
}
