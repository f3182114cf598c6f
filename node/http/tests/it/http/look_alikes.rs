//! Checks ID-1 and LOSS-1 on generated histories. People with similar demographics and shared
//! identifiers arrive in every format and in any order, with duplicates, wrong identifiers, merges
//! and corrections.

mod formats;

use std::collections::{BTreeMap, BTreeSet};

use formats::{Described, OID, hl7_header, hl7_number, hl7_weight};
use node_gateway::context::Caller;
use node_hl7::message::{self, Disposition};
use schema_env::fake::SeededRng;
use schema_types::ids::MessageDigest;
use serde_json::{Value, json};

use super::world::{Node, TREATS};

const SEEDS: u64 = 6;
/// Each input carries one "fact": a number by which the test finds it in a chart. These numbers are
/// plausible both as a weight and as a heart rate.
const FACTS: std::ops::Range<u32> = 50..110;
/// The offset that a duplicate registration adds to a record number.
const DUPLICATE: u32 = 100;

const fn person(
    mrn: u32,
    name: [&'static str; 2],
    born: &'static str,
    sex: &'static str,
) -> Described {
    let [family, given] = name;
    let (ssn, insurance) = ("999-99-9999", "K5520917");
    Described { mrn, family, given, born, sex, ssn, insurance, birth_order: "" }
}

/// A family that shares an insurance number, a namesake of the mother, and an unrelated person
/// whose record number at another hospital equals the mother's.
const PEOPLE: [Described; 7] = [
    person(7001, ["Hale", "Nora"], "1984-06-17", "F"),
    Described { birth_order: "1", ..person(7002, ["Hale", "Ivy"], "2019-03-02", "F") },
    Described { birth_order: "2", ..person(7003, ["Hale", "Rose"], "2019-03-02", "F") },
    Described { ssn: "512-44-9071", ..person(7004, ["Hale", "Piers"], "1952-10-30", "M") },
    Described { ssn: "512-44-9071", ..person(7005, ["Hale", "Piers"], "1982-10-30", "M") },
    Described { insurance: "P8830412", ..person(7006, ["Hale", "Nora"], "1984-06-17", "F") },
    person(7001, ["Oyelaran", "Bisi"], "1990-08-01", "F"),
];
const OUTSIDER: usize = 6;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Format {
    Admission,
    Result,
    Fhir,
    Ccda,
    X12,
    Dicom,
    Table,
    Wearable,
    Device,
}

const FORMATS: [Format; 9] = {
    use Format::{Admission, Ccda, Device, Dicom, Fhir, Result, Table, Wearable, X12};
    [Admission, Result, Fhir, Ccda, X12, Dicom, Table, Wearable, Device]
};

#[derive(Debug, Clone, Copy)]
struct Input {
    fact: u32,
    person: usize,
    format: Format,
    described: Described,
    /// Whether the input has the person's own identifier, in which case it must be stored.
    is_sound: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Acknowledged,
    Quarantined,
    /// A synchronous client received an error and still has the data.
    Rejected,
}

struct History {
    node: Node,
    rng: SeededRng,
    sent: Vec<(Input, Outcome)>,
    /// The record numbers under which their owner's demographics were stored.
    registered: BTreeSet<u32>,
}

impl History {
    async fn new(seed: u64) -> Self {
        let node = Node::new().await;
        let profile = json!({ "table": formats::TABLE_MAPPING });
        node.post("/api/v1/sources/scales", &profile).await.expect(200);
        let history = Self { node, rng: SeededRng::new(seed), sent: vec![], registered: [].into() };
        // This message registers the two aliases of the assigning authority.
        let first = person(1, ["Abara", "Chike"], "1970-05-06", "M").pid();
        history.hl7(&format!("{}{first}", hl7_header("ADT^A28", 1))).await;
        history
    }

    fn below(&self, count: usize) -> usize {
        usize::try_from(self.rng.below(count as u64)).unwrap()
    }

    fn generate(&self, fact: u32) -> Input {
        let person = self.below(PEOPLE.len());
        let (mut described, mut format) = (PEOPLE[person], FORMATS[self.below(FORMATS.len())]);
        if person == OUTSIDER {
            return Input { fact, person, format: Format::Dicom, described, is_sound: false };
        }
        if self.below(6) == 0 {
            described.mrn += DUPLICATE;
        }
        let names_nobody = matches!(format, Format::Wearable | Format::Device);
        if names_nobody && !self.registered.contains(&described.mrn) {
            format = Format::Admission;
        }
        // A wrong number can only be detected from demographics, and a namesake's number cannot be
        // detected at all.
        let other = PEOPLE[self.below(OUTSIDER)];
        let is_other = (other.given, other.born) != (described.given, described.born);
        let is_misnumbered = self.below(4) == 0
            && is_other
            && self.registered.contains(&other.mrn)
            && !names_nobody
            && format != Format::Fhir;
        if is_misnumbered {
            described.mrn = other.mrn;
        }
        let has_shared_number = format == Format::X12 || (format == Format::Fhir && fact % 2 == 1);
        Input { fact, person, format, described, is_sound: !is_misnumbered && !has_shared_number }
    }

    async fn hl7(&self, message: &str) -> Outcome {
        let caller = Caller::unproven("mllp:test", "TREAT");
        let received =
            message::receive(&self.node.gateway, &caller, message.as_bytes(), "mllp").await;
        match received.disposition {
            Disposition::Accepted | Disposition::Duplicate => Outcome::Acknowledged,
            Disposition::Quarantined { id, .. } => self.quarantined(&id.to_string()).await,
            Disposition::Refused { code } => panic!("{code}"),
        }
    }

    async fn quarantined(&self, id: &str) -> Outcome {
        self.node.get(&format!("/api/v1/quarantine/{id}")).await.expect(200);
        Outcome::Quarantined
    }

    async fn file(&self, query: &str, content: impl Into<axum::body::Body>) -> Outcome {
        let answer =
            self.node.send("POST", &format!("/api/v1/files?{query}"), TREATS, content).await;
        if answer.status.is_success() {
            assert_eq!(answer.list("/left_out"), [] as [Value; 0]);
            return Outcome::Acknowledged;
        }
        let answer = answer.refused(409, "MED-FILE-007");
        self.quarantined(answer.header("x-medulla-quarantine")).await
    }

    async fn record_of(&self, mrn: u32) -> String {
        let found = self.node.get(&format!("/api/v1/patients/NORTH.{mrn}")).await.expect(200);
        found.at("/patient").as_str().unwrap().to_owned()
    }

    async fn send(&self, input: Input) -> Outcome {
        let Input { fact, described, .. } = input;
        match input.format {
            Format::Admission => self.hl7(&described.adt("ADT^A04", fact)).await,
            Format::Result => self.hl7(&described.oru(fact)).await,
            Format::Ccda => self.file("source=clinic", described.ccda(fact)).await,
            Format::X12 => self.file("source=billing", described.claim(fact)).await,
            Format::Dicom => {
                let issuer = if input.person == OUTSIDER { "" } else { "NORTH" };
                self.file("source=scanner", described.dicom(fact, issuer)).await
            }
            Format::Table => {
                let table = format!("MRN,Family,Given,Born,At,Kg\n{}", described.table_row(fact));
                self.file("source=scales&format=table", table).await
            }
            Format::Wearable => {
                let query = format!("name=export.xml&patient=urn:oid:{OID}%7C{}", described.mrn);
                self.file(&query, formats::phone_export(fact)).await
            }
            Format::Fhir => {
                let bundle = described.bundle(fact, fact % 2 == 1);
                let answer = self.node.send("POST", "/fhir", TREATS, bundle).await;
                assert!(matches!(answer.status.as_u16(), 200 | 409 | 412), "{}", answer.text);
                if answer.status.is_success() { Outcome::Acknowledged } else { Outcome::Rejected }
            }
            Format::Device => self.measure(input).await,
        }
    }

    /// Sends a sample from one monitor that moves between all patients. Half of the associations
    /// are entered after the sample.
    async fn measure(&self, Input { fact, described, .. }: Input) -> Outcome {
        let association = formats::association(fact, &self.record_of(described.mrn).await);
        let mut requests = [("associate", association), ("samples", formats::samples(fact))];
        requests.rotate_left(self.below(2));
        for (operation, body) in requests {
            self.node.post(&format!("/api/v1/devices/shared/{operation}"), &body).await.expect(200);
        }
        Outcome::Acknowledged
    }

    async fn merge_or_unmerge(&self, fact: u32) {
        let described = PEOPLE[self.below(OUTSIDER)];
        let duplicate = Described { mrn: described.mrn + DUPLICATE, ..described };
        if ![described.mrn, duplicate.mrn].iter().all(|mrn| self.registered.contains(mrn)) {
            return;
        }
        let (id, pid) = (fact + 200, described.pid());
        let merge =
            format!("{}{pid}MRG|{}\r", hl7_header("ADT^A40", id), hl7_number(duplicate.mrn));
        assert_eq!(self.hl7(&merge).await, Outcome::Acknowledged);
        if self.below(3) == 0 {
            let unmerge = format!("{}{pid}{}", hl7_header("ADT^A37", id + 200), duplicate.pid());
            assert_eq!(self.hl7(&unmerge).await, Outcome::Acknowledged);
        }
    }

    /// Files a result without a name under another patient's number, which only a user can correct,
    /// and then moves it.
    async fn misfile_and_move(&mut self, fact: u32) -> bool {
        let (person, wrong) = (self.below(OUTSIDER), PEOPLE[self.below(OUTSIDER)].mrn);
        let described = PEOPLE[person];
        if wrong == described.mrn
            || ![wrong, described.mrn].iter().all(|mrn| self.registered.contains(mrn))
        {
            return false;
        }
        let (header, number) = (hl7_header("ORU^R01", fact), hl7_number(wrong));
        let message = format!("{header}PID|1||{number}\r{}", hl7_weight(fact));
        assert_eq!(self.hl7(&message).await, Outcome::Acknowledged);
        let correction = json!({
            "patient": self.record_of(wrong).await,
            "target": self.record_of(described.mrn).await,
            "messages": [MessageDigest::of(message.as_bytes()).to_hex()],
            "reason": "wrong label on the specimen",
        });
        let moved = self.node.post("/api/v1/corrections/move", &correction).await;
        assert!(moved.status.is_success(), "{}", moved.text);
        // A resend does not restore the misfiled result.
        self.hl7(&message).await;
        let input = Input { fact, person, format: Format::Result, described, is_sound: true };
        self.sent.push((input, Outcome::Acknowledged));
        true
    }

    async fn play(&mut self) {
        for fact in FACTS {
            if self.below(5) == 0 {
                self.merge_or_unmerge(fact).await;
            }
            if self.below(12) == 0 && self.misfile_and_move(fact).await {
                continue;
            }
            let input = self.generate(fact);
            let outcome = self.send(input).await;
            assert!(!input.is_sound || outcome == Outcome::Acknowledged, "{input:?}: {outcome:?}");
            if input.is_sound {
                self.registered.insert(input.described.mrn);
            }
            self.sent.push((input, outcome));
            let (earlier, _) = self.sent[self.below(self.sent.len())];
            if self.below(5) == 0 && earlier.format != Format::Device {
                self.send(earlier).await;
            }
        }
    }

    /// Returns the facts in the chart of each Patient resource.
    async fn charts(&self) -> Vec<(Value, BTreeSet<u32>)> {
        let mut charts = Vec::new();
        for entry in self.node.get("/fhir/Patient?_count=200").await.expect(200).list("/entry") {
            let (patient, mut facts) = (&entry["resource"], BTreeSet::new());
            for (kind, path) in [
                ("Observation", "/valueQuantity/value"),
                ("Claim", "/total/value"),
                ("ImagingStudy", "/description"),
            ] {
                let id = patient["id"].as_str().unwrap();
                let found = self.node.get(&format!("/fhir/{kind}?patient={id}&_count=200")).await;
                let found = found.expect(200);
                let resources = found.list("/entry").iter().map(|entry| &entry["resource"]);
                let valid = resources.filter(|one| one["status"] != "entered-in-error");
                let texts = valid.filter_map(|one| Some(one.pointer(path)?.to_string()));
                let whole =
                    |text: String| text.trim_matches('"').split('.').next().unwrap().parse::<u32>();
                facts.extend(texts.map(|text| whole(text).unwrap()));
            }
            charts.push((patient.clone(), facts));
        }
        charts
    }

    /// Returns the first violation, if any. Device values reach the charts asynchronously.
    async fn violation(&self) -> Option<String> {
        let charts = self.charts().await;
        let sent: BTreeMap<u32, Input> =
            self.sent.iter().map(|(one, _)| (one.fact, *one)).collect();
        for (patient, facts) in &charts {
            let inputs: Vec<Input> = facts.iter().map(|fact| sent[fact]).collect();
            let is_theirs = |one: &Input| {
                let given = patient.pointer("/name/0/given/0").and_then(Value::as_str);
                one.person == inputs[0].person
                    && patient["birthDate"] == one.described.born
                    && given.is_some_and(|given| given.eq_ignore_ascii_case(one.described.given))
            };
            if !inputs.iter().all(is_theirs) {
                return Some(format!("ID-1: the chart of {patient} has {inputs:#?}"));
            }
        }
        let is_stored = |fact: u32| charts.iter().any(|(_, facts)| facts.contains(&fact));
        let mut acknowledged = self.sent.iter().filter(|(_, got)| *got == Outcome::Acknowledged);
        let lost = acknowledged.find(|(input, _)| !is_stored(input.fact));
        lost.map(|(input, _)| format!("LOSS-1: {input:?} is in no chart"))
    }
}

#[tokio::test]
async fn id_1_loss_1_no_fact_reaches_another_chart_and_none_is_lost() {
    let (mut stored, mut quarantined) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..SEEDS {
        let mut history = History::new(seed).await;
        history.play().await;
        let mut violation = history.violation().await;
        for _ in 0..20 {
            if violation.is_some() {
                violation = history.violation().await;
            }
        }
        assert_eq!(violation.unwrap_or_default(), "", "seed {seed}");
        for (input, outcome) in history.sent {
            match outcome {
                Outcome::Acknowledged => stored.insert(input.format),
                Outcome::Quarantined | Outcome::Rejected => quarantined.insert(input.format),
            };
        }
    }
    assert_eq!(stored, FORMATS.into(), "the histories cover every format");
    assert_eq!(quarantined, FORMATS[..7].iter().copied().collect(), "and a conflict in each");
}
