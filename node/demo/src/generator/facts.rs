//! Derives timestamped events from the simulated day: vital signs, laboratory results, device
//! readings and patient records. Their delivery to the node is planned elsewhere.

use super::course::{Analysis, Course, Vitals};
use super::fhir::{self, Call};
use super::hl7::{self, Results};
use super::hospital::{Day, Move, Presence};
use super::people::Person;
use super::places::Ward;
use super::random::Random;
use super::{Calendar, stream};

const MINUTE: i64 = 60;
const HOUR: i64 = 3_600;
/// The reporting interval of an oximeter, in seconds.
const READING_SECONDS: i64 = 3 * MINUTE;

/// An event to send to the node.
#[derive(Debug, Clone)]
pub(crate) struct Fact {
    /// The event time, in seconds since the start of the run.
    pub(crate) at: i64,
    pub(crate) person: usize,
    /// Whether the event belongs to the duplicate record that was created for the patient by
    /// mistake.
    pub(crate) is_duplicate: bool,
    /// Whether later events depend on this event, so that it must be delivered on time.
    pub(crate) is_setup: bool,
    pub(crate) observations: u32,
    pub(crate) content: Content,
}

/// The payload of an event.
#[derive(Debug, Clone)]
pub(crate) enum Content {
    Move(Move),
    Vitals(Results<'static>, Vitals),
    Laboratory(Results<'static>, Vec<Analysis>),
    Call(Call),
}

/// Returns all events to send, in no particular order.
pub(crate) fn generate_facts(
    seed: u64,
    span: i64,
    calendar: &Calendar,
    people: &[Person],
    courses: &[Course],
    day: &Day,
) -> Vec<Fact> {
    let mut reporter =
        Reporter { span, calendar, random: Random::new(seed, stream::FACTS), facts: Vec::new() };
    for moved in &day.moves {
        reporter.add_adt_event(moved, &courses[moved.person]);
    }
    let mut has_silent = false;
    for (index, person) in people.iter().enumerate() {
        reporter.random = Random::new(seed, stream::FACTS + 1 + stream::of(index));
        let presence = intervals(&day.presence[index], span);
        let patient = Patient { index, person, course: &courses[index], presence: &presence };
        reporter.add_vitals_rounds(&patient);
        reporter.add_lab_results(&patient);
        let has_device = patient.has_device(&mut reporter.random);
        reporter.add_external_record(&patient, has_device);
        if has_device {
            has_silent |= reporter.add_oximeter(&patient, has_silent);
        }
    }
    reporter.facts
}

/// The start time, end time and ward of a period in a bed.
type Interval = (i64, i64, Ward);

struct Patient<'a> {
    index: usize,
    person: &'a Person,
    course: &'a Course,
    presence: &'a [Interval],
}

impl Patient<'_> {
    fn has_device(&self, random: &mut Random) -> bool {
        let is_ill = self.course.decline.is_some();
        let is_in_intensive_care =
            self.presence.iter().any(|(_, _, ward)| *ward == Ward::Intensive);
        let is_chosen = random.chance(120);
        !self.presence.is_empty() && (is_ill || is_in_intensive_care || is_chosen)
    }

    fn ward_at(&self, at: i64) -> Option<Ward> {
        let found = self.presence.iter().find(|(from, to, _)| (*from..*to).contains(&at));
        found.map(|(_, _, ward)| *ward)
    }
}

/// Returns the periods that the patient spent in a bed.
fn intervals(presence: &Presence, span: i64) -> Vec<Interval> {
    let ends = presence.iter().skip(1).map(|(at, _)| *at).chain([span]);
    let intervals = presence.iter().zip(ends);
    intervals.filter_map(|((from, ward), to)| ward.map(|ward| (*from, to, ward))).collect()
}

struct Reporter<'a> {
    span: i64,
    calendar: &'a Calendar,
    random: Random,
    facts: Vec<Fact>,
}

impl Reporter<'_> {
    fn add(&mut self, patient: &Patient<'_>, at: i64, observations: u32, content: Content) {
        if at < self.span {
            let person = patient.index;
            let (is_duplicate, is_setup) = (false, false);
            self.facts.push(Fact { at, person, is_duplicate, is_setup, observations, content });
        }
    }

    fn add_setup(&mut self, patient: &Patient<'_>, at: i64, call: Call) {
        self.add(patient, at, 0, Content::Call(call));
        if let Some(fact) = self.facts.last_mut() {
            fact.is_setup = true;
        }
    }

    fn add_adt_event(&mut self, moved: &Move, course: &Course) {
        let Move { at, person, is_duplicate, trigger, .. } = *moved;
        let content = Content::Move(moved.clone());
        let (is_setup, observations) = (false, 0);
        self.facts.push(Fact { at, person, is_duplicate, is_setup, observations, content });
        let taken_at = at + 4 * MINUTE;
        if is_duplicate && trigger == "A04" && taken_at < self.span {
            // Vital signs are charted on the duplicate record. The merge later moves them to the
            // surviving record.
            let vitals = course.vitals(&mut self.random, taken_at);
            let content = Content::Vitals(ward_results(taken_at, Ward::Emergency), vitals);
            let observations = hl7::VITALS_COUNT;
            self.facts.push(Fact {
                at: taken_at,
                person,
                is_duplicate,
                is_setup,
                observations,
                content,
            });
        }
    }

    /// Adds rounds of vital signs, which become more frequent as acuity rises.
    fn add_vitals_rounds(&mut self, patient: &Patient<'_>) {
        for (from, to, ward) in patient.presence {
            let mut at = from + self.random.between(3 * MINUTE, 12 * MINUTE);
            while at < *to {
                let vitals = patient.course.vitals(&mut self.random, at);
                let content = Content::Vitals(ward_results(at, *ward), vitals);
                self.add(patient, at, hl7::VITALS_COUNT, content);
                let acuity = patient.course.acuity(at);
                let minutes = match ward {
                    Ward::Intensive => 15,
                    Ward::Emergency => 20,
                    Ward::MedicalOne | Ward::MedicalTwo | Ward::Surgical if acuity > 0.5 => 20,
                    Ward::MedicalOne | Ward::MedicalTwo | Ward::Surgical if acuity > 0.3 => 30,
                    Ward::MedicalOne | Ward::MedicalTwo | Ward::Surgical => 60,
                };
                at += minutes * MINUTE + self.random.between(-2 * MINUTE, 2 * MINUTE);
            }
        }
    }

    fn add_lab_results(&mut self, patient: &Patient<'_>) {
        let Some((first, _, _)) = patient.presence.first() else { return };
        let mut number = 0;
        let mut results = |taken_at: i64, status, ward| {
            number += 1;
            let filler = format!("L{}{number:03}^{}", patient.person.record, hl7::LABORATORY);
            Results { taken_at, filler, status, ward }
        };
        if patient.course.has_kidney_injury || self.random.chance(200) {
            // The baseline: a two-day-old result that is sent now.
            let earlier = results(first - 48 * HOUR, "F", "");
            let analyses = vec![patient.course.earlier_creatinine()];
            let content = Content::Laboratory(earlier, analyses);
            self.add(patient, first + 5 * MINUTE, 1, content);
        }
        let is_watched = patient.course.has_kidney_injury || patient.course.decline.is_some();
        let hours = if is_watched { 4 } else { 9 };
        let mut at = first + self.random.between(20 * MINUTE, 70 * MINUTE);
        while let Some(ward) = patient.ward_at(at) {
            let analyses = patient.course.analyses(&mut self.random, at);
            let count = u32::try_from(analyses.len()).unwrap_or(0);
            let taken = results(at, "F", ward.code());
            let reported_at = at + self.random.between(25 * MINUTE, 60 * MINUTE);
            if self.random.chance(60) {
                let preliminary = Results { status: "P", ..taken.clone() };
                let content = Content::Laboratory(preliminary, analyses.clone());
                self.add(patient, reported_at - 10 * MINUTE, count, content);
            }
            self.add(patient, reported_at, count, Content::Laboratory(taken, analyses));
            at += hours * HOUR + self.random.between(-20 * MINUTE, 20 * MINUTE);
        }
    }

    /// Adds the external record that some patients have, which is sent as FHIR. A patient with a
    /// device always gets a record, because the patient must exist before the first reading.
    fn add_external_record(&mut self, patient: &Patient<'_>, has_device: bool) {
        let Some((first, _, _)) = patient.presence.first() else { return };
        let is_chosen = self.random.chance(250);
        if !is_chosen && !has_device {
            return;
        }
        let key = |what: &str| format!("demo-{}-{what}", patient.person.record);
        let since = self.calendar.fhir(first - 400 * 24 * HOUR);
        let call = fhir::record(patient.person, &key("record"), &since);
        if has_device {
            self.add_setup(patient, *first, call);
        } else {
            self.add(patient, first + 6 * MINUTE, 0, Content::Call(call));
        }
        if is_chosen && self.random.chance(400) {
            let visit = [200, 199].map(|ago| self.calendar.fhir(first - ago * 24 * HOUR));
            let times = [visit[0].as_str(), visit[1].as_str()];
            let call = fhir::outpatient_visit(patient.person, &key("visit"), times);
            self.add(patient, first + 7 * MINUTE, 0, Content::Call(call));
        }
    }

    /// Adds an oximeter that the patient wears while in a bed. Returns whether the device stops
    /// reporting early.
    fn add_oximeter(&mut self, patient: &Patient<'_>, has_silent: bool) -> bool {
        let (Some((from, _, _)), Some((_, to, _))) =
            (patient.presence.first(), patient.presence.last())
        else {
            return false;
        };
        let (from, to) = (*from, *to);
        let key = |what: &str| format!("demo-{}-{what}", fhir::device_id(patient.person));
        let since = self.calendar.fhir(from);
        self.add_setup(patient, from, fhir::device(patient.person, &key("device")));
        let joined = fhir::associate_device(patient.person, &key("join"), &since);
        self.add_setup(patient, from, joined);
        let feed = match self.random.below(10) {
            0..6 => Feed::Single,
            6..8 => Feed::Batch,
            _ => Feed::Numbered,
        };
        let falls_silent = !has_silent && feed == Feed::Single && to == self.span;
        let end = if falls_silent { from + (to - from) * 6 / 10 } else { to };
        self.add_readings(patient, feed, from + READING_SECONDS, end);
        if to < self.span {
            let until = self.calendar.fhir(to);
            let parted = fhir::dissociate_device(patient.person, &key("part"), &until);
            self.add_setup(patient, to, parted);
        }
        if falls_silent {
            let call = fhir::device_interval(patient.person, &key("interval"), 1);
            self.add_setup(patient, end, call);
        }
        falls_silent
    }

    fn add_readings(&mut self, patient: &Patient<'_>, feed: Feed, from: i64, to: i64) {
        let per_message = feed.readings_per_message();
        let mut waiting = Vec::new();
        let (mut at, mut sequence) = (from, 0);
        while at < to {
            if let Some(ward) = patient.ward_at(at) {
                let vitals = patient.course.vitals(&mut self.random, at);
                waiting.push(fhir::reading(patient.person, &self.calendar.fhir(at), &vitals));
                // A device that sends sequence-numbered batches gets no waveform. Its batches are
                // sent with a delay, so a live waveform alongside them would make its clock look
                // wrong.
                let is_hour = at % HOUR < READING_SECONDS;
                if ward == Ward::Intensive && is_hour && feed != Feed::Numbered {
                    let key = format!("demo-{}-wave-{at}", fhir::device_id(patient.person));
                    let wave = fhir::wave(patient.person, &key, self.calendar, at);
                    self.add(patient, at, 1, Content::Call(wave));
                }
            }
            if waiting.len() >= per_message {
                sequence += 1;
                self.send(patient, feed, at, sequence, &std::mem::take(&mut waiting));
            }
            at += READING_SECONDS;
        }
    }

    fn send(
        &mut self,
        patient: &Patient<'_>,
        feed: Feed,
        at: i64,
        sequence: u64,
        readings: &[serde_json::Value],
    ) {
        let key = format!("demo-{}-{sequence}", fhir::device_id(patient.person));
        let person = patient.person;
        let count = u32::try_from(readings.len()).unwrap_or(0) * fhir::READING_COUNT;
        let call = match (feed, readings) {
            // This batch is permanently lost, which leaves a gap in the sequence numbers.
            (Feed::Numbered, _) if sequence % 17 == 3 => return,
            (Feed::Numbered, _) => {
                fhir::samples(person, readings, &key, sequence, &self.calendar.fhir(at))
            }
            (Feed::Single, [reading]) => fhir::observation(reading, &key),
            (Feed::Single | Feed::Batch, _) => fhir::batch(readings, &key),
        };
        // This batch simulates a connection outage: it arrives late and fills its gap in the
        // sequence.
        let delay = if feed == Feed::Numbered && sequence % 17 == 6 { 25 * MINUTE } else { 0 };
        self.add(patient, at + delay, count, Content::Call(call));
        // Gaps before a device's first batch cannot be detected, so that batch must arrive on time.
        let is_first = feed == Feed::Numbered && sequence == 1;
        if let Some(fact) = self.facts.last_mut().filter(|_| is_first) {
            fact.is_setup = true;
        }
    }
}

/// The way in which an oximeter sends its readings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Feed {
    /// One request per reading.
    Single,
    /// Half an hour of readings in a batch bundle.
    Batch,
    /// Batches with sequence numbers, sent to the device's sample endpoint.
    Numbered,
}

impl Feed {
    const fn readings_per_message(self) -> usize {
        match self {
            Self::Single => 1,
            Self::Batch => 6,
            Self::Numbered => 3,
        }
    }
}

fn ward_results(taken_at: i64, ward: Ward) -> Results<'static> {
    Results { taken_at, filler: String::new(), status: "F", ward: ward.code() }
}
