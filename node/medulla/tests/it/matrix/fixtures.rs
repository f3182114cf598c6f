//! The records of the marker patients and disposable patients, and the variables by which entries
//! refer to them. All records contain the resources of `record.json`.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, SecondsFormat};
use serde_json::{Value, json};

use super::dimse;
use super::entry::{Variables, fill};
use super::http::{Client, mllp};
use super::markers::{Kind, Patient, Scanner};
use super::node::{INSPECTORS, Node, now_micros, poll};
use super::run::in_parallel;
use super::session::finish_job;

const RECORD: &str = include_str!("record.json");
pub(super) const PID: &str = "PID|1||<mrn>^^^&urn:example:mrn&URI^MR||<name>^Ines||19610504|F";
const WAVEFORM: &str = r#"{"device_time": "<now>", "stored_and_forwarded": true, "observations": [{
    "resourceType": "Observation", "status": "final", "effectiveDateTime": "<recently>",
    "code": {"coding": [{"system": "urn:example:leads", "code": "1", "display": "<finding>"}]},
    "valueSampledData": {"origin": {"value": 0}, "period": 4, "dimensions": 1, "data": "0 1 0"}
}]}"#;
const ASYNC: &str = "prefer: respond-async\r\n";

/// An HL7 message with the given segments after MSH.
pub(super) fn hl7(message_type: &str, control_id: &str, segments: &str) -> String {
    format!("MSH|^~\\&|LAB|NORTH|||<clock>||{message_type}|{control_id}|P|2.5.1\r{segments}")
}

fn string(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("no string: {value}")).to_owned()
}

pub(super) struct Fixtures {
    pub(super) patients: BTreeMap<Patient, Variables>,
    pub(super) spares: BTreeMap<&'static str, Variables>,
    pub(super) common: Variables,
    pub(super) scanner: Scanner,
}

impl Fixtures {
    pub(super) fn store(node: &Node) -> Self {
        let ago =
            |seconds: i64| DateTime::from_timestamp(now_micros() / 1_000_000 - seconds, 0).unwrap();
        let iso = |seconds| ago(seconds).to_rfc3339_opts(SecondsFormat::Secs, true);
        let common = Variables::from([
            ("now", iso(0)),
            ("recently", iso(5)),
            ("earlier", iso(7_200)),
            ("clock", ago(600).format("%Y%m%d%H%M%S+0000").to_string()),
            ("year", ago(7_200).format("%Y").to_string()),
            ("url", node.url()),
        ]);
        let (patients, spares) = (BTreeMap::new(), BTreeMap::new());
        let mut all = Self { patients, spares, common, scanner: Scanner::default() };
        let stored = in_parallel(Patient::ALL.into_iter(), |(patient, _)| {
            (patient, all.store_record(node, patient, &patient.prefix(), patient as usize))
        });
        for (patient, variables) in stored {
            let uid = variables["study"].rsplit('.').next().unwrap();
            all.scanner.aliases.insert(uid.into(), (patient, Kind::Study));
            all.patients.insert(patient, variables);
        }
        let mut inspector = node.inspector(Patient::Plain, "TREAT");
        all.store_shared(&mut inspector);
        poll("the ImagingStudy resources", || {
            let studies = inspector.get("/fhir/ImagingStudy?_summary=count").json();
            (studies["total"] == Patient::ALL.len() - 1).then_some(())
        });
        for row in patient_table(node)["rows"].as_array().unwrap() {
            let (patient, _) = all.scanner.scan(string(&row[1]).as_bytes()).pop_first().unwrap();
            all.scanner.aliases.insert(string(&row[0]).into(), (patient, Kind::Key));
        }
        all
    }

    /// Stores disposable records, which contain no markers.
    pub(super) fn store_spares(&mut self, node: &Node, names: &[&'static str]) {
        let stored = in_parallel(names.iter().zip(10..), |(name, number)| {
            (*name, self.store_record(node, Patient::Plain, name, number))
        });
        self.spares.extend(stored);
        self.discharge(node, &self.spares["doomed"]);
    }

    /// Ends the encounter and the monitoring, which would otherwise prevent an erasure.
    fn discharge(&self, node: &Node, patient: &Variables) {
        let filled = |template: &str| fill(template, &[patient, &self.common]);
        let mut inspector = node.inspector(Patient::Plain, "TREAT");
        for device in ["<monitor>", "implant-<number>"] {
            inspector
                .post(&filled(&format!("/api/v1/devices/{device}/dissociate")), &json!({}))
                .json();
        }
        let path = filled("/fhir/Encounter/<stay>");
        let mut stay = inspector.get(&path).json();
        (stay["status"], stay["period"]["end"]) = (json!("finished"), json!(filled("<now>")));
        inspector.send("PUT", &path, "", stay.to_string().as_bytes()).json();
    }

    /// Stores a record with the consents and labels of `like`.
    fn store_record(&self, node: &Node, like: Patient, prefix: &str, number: usize) -> Variables {
        let mut variables = variables(like, prefix, number);
        let filled = |template: &str| fill(template, &[&variables, &self.common]);
        let mut inspector = node.inspector(like, "TREAT");
        let mut resources: Vec<Value> = serde_json::from_str(&filled(RECORD)).unwrap();
        restrict(like, &mut resources);
        let entries = resources.into_iter().map(|resource| {
            let url = format!("{}/{}", string(&resource["resourceType"]), string(&resource["id"]));
            json!({ "resource": resource, "request": { "method": "PUT", "url": url } })
        });
        let entries: Vec<Value> = entries.collect();
        let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
        inspector.post("/fhir", &bundle).json();
        let tls = node.tls(Some(INSPECTORS[usize::from(like == Patient::Foreign)].0));
        let send = |message_type: &str, segments: &str| {
            let control_id = format!("<number>{}", &message_type[4..]);
            mllp(&tls, node.mllp(), &filled(&hl7(message_type, &control_id, segments)))
        };
        let transfer = format!("EVN|A02|<clock>\r{PID}\rPV1|1|I|W1^R1^B<number>^<facility>");
        assert!(send("ADT^A02", &transfer).contains("MSA|AA"));
        let refused = send("ORU^R99", &format!("{PID}\rNTE|1||<unfiled>"));
        let item = refused.rsplit_once("quarantine ").unwrap().1.split('\r').next().unwrap();
        let image = dimse::file(&filled(dimse::IMAGE));
        let media_type = "content-type: application/dicom\r\n";
        inspector.send("POST", "/dicom-web/studies", media_type, &image).json();
        let association = json!({ "patient": filled("<key>"), "at": filled("<earlier>") });
        inspector.post(&filled("/api/v1/devices/<monitor>/associate"), &association).json();
        let samples = filled("/api/v1/devices/<monitor>/samples");
        inspector.send("POST", &samples, "", filled(WAVEFORM).as_bytes()).json();
        let view = inspector.get(&filled("/api/v1/patients/<key>")).json();
        let digest = string(&view["latest"][0]["message"]);
        let retraction = json!({
            "patient": filled("<key>"), "items": [filled("Observation/misfiled-<number>")],
            "reason": filled("<finding>"),
        });
        let correction = inspector.post("/api/v1/corrections/retract", &retraction).json();
        let correction = string(&correction["id"]);
        variables.extend([("item", item.into()), ("digest", digest), ("correction", correction)]);
        variables
    }

    /// Stores a Group of all patients of the site, and resources without a patient.
    fn store_shared(&self, inspector: &mut Client) {
        let members = self.patients.keys().filter(|patient| **patient != Patient::Foreign);
        let members: Vec<Value> = members
            .map(|one| json!({ "entity": { "reference": format!("Patient/{}", one.key()) } }))
            .collect();
        let (system, set) = ("urn:example:codes", "urn:example:set");
        let target = json!({ "code": "b", "equivalence": "equal" });
        let group = json!({ "source": system, "element": [{ "code": "a", "target": [target] }] });
        for mut resource in [
            json!({ "resourceType": "Group", "type": "person", "actual": true, "member": members }),
            json!({
                "resourceType": "CodeSystem", "url": system, "status": "active",
                "content": "complete", "concept": [{ "code": "a" }],
            }),
            json!({
                "resourceType": "ValueSet", "url": set, "status": "active",
                "compose": { "include": [{ "system": system }] },
            }),
            json!({
                "resourceType": "ConceptMap", "url": "urn:example:map", "status": "active",
                "group": [group],
            }),
        ] {
            resource["id"] = json!("shared");
            let path = format!("/fhir/{}/shared", string(&resource["resourceType"]));
            inspector.send("PUT", &path, "", resource.to_string().as_bytes()).json();
        }
    }

    /// Requests an export and an asynchronous response as `owner`, and waits for both.
    pub(super) fn start_jobs(&mut self, owner: &mut Client) {
        let mut run = |target: &str| {
            let accepted = owner.send("GET", target, ASYNC, b"");
            let (path, result) = finish_job(owner, &accepted);
            (path.rsplit('/').next().unwrap().to_owned(), result.json())
        };
        let (later, _) = run("/fhir/Patient");
        let (export, manifest) = run("/fhir/$export?_type=Patient");
        let file = string(&manifest["output"][0]["url"]).rsplit('/').next().unwrap().to_owned();
        self.common.extend([("later", later), ("export", export), ("file", file)]);
    }

    /// Erases [`Patient::Erased`]. Later requests for this patient still refer to the jobs that
    /// contained the patient's data.
    pub(super) fn erase(&mut self, node: &Node) {
        let path = format!("/api/v1/patients/{}/erase", Patient::Erased.key());
        self.discharge(node, &self.patients[&Patient::Erased]);
        let mut officer = node.inspector(Patient::Erased, "PATRQT");
        // Erasure is rejected while the record's last messages to the facility and monitor are in
        // transit.
        let attempt =
            || Some(officer.send("POST", &path, "", b"")).filter(|sent| sent.status != 409);
        poll("the erasure", attempt).json();
        let jobs = ["later", "export", "file"].map(|name| (name, self.common[name].clone()));
        self.patients.get_mut(&Patient::Erased).unwrap().extend(jobs);
    }

    /// Starts an app authorization, an import and a break-glass access that can be reviewed.
    pub(super) fn start_workflows(&mut self, node: &Node, clinician: &mut Client) {
        let mut inspector = node.inspector(Patient::Plain, "TREAT");
        let last = |location: Option<&str>, separator: char| {
            location.unwrap().rsplit(separator).next().unwrap().to_owned()
        };
        let authorize = fill(&format!("/auth/authorize?{AUTHORIZATION}"), &[&self.common]);
        let request = last(inspector.get(&authorize).header("location"), '=');
        let files = json!({ "input": [{ "url": "a.ndjson" }] }).to_string();
        let started = clinician.send("POST", "/fhir/$import", ASYNC, files.as_bytes());
        let import = last(started.header("content-location"), '/');
        clinician.post("/auth/emergency", &json!({ "reason": "a drill" })).json();
        let emergencies = inspector.get("/api/v1/audit/emergencies").json();
        let emergency = string(&emergencies["emergencies"][0]["id"]);
        let trail = format!("/api/v1/audit/patients/{}", Patient::Plain.key());
        let record = inspector.get(&trail).json()["records"][0].take();
        self.common.extend([
            ("request", request),
            ("import", import),
            ("emergency", emergency),
            ("shard", record["shard"].to_string()),
            ("index", record["index"].to_string()),
        ]);
    }
}

/// Queries the lake's `patient` table, retrying until the lake is current.
fn patient_table(node: &Node) -> Value {
    let mut inspector = node.inspector(Patient::Plain, "TREAT");
    let query = json!({ "query": "select patient_key, family from patient" });
    let attempt = || Some(inspector.post("/api/v1/sql", &query)).filter(|sent| sent.status != 503);
    poll("the lake", attempt).json()
}

/// The parameters of a standalone launch of the registered app.
pub(super) const AUTHORIZATION: &str = "response_type=code&client_id=app&state=1&aud=<url>/fhir&\
    redirect_uri=https://app.example/&scope=launch/patient%20patient/*.rs&\
    code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method=S256";

fn variables(like: Patient, prefix: &str, number: usize) -> Variables {
    let mut all = Variables::from(Kind::ALL.map(|(_, kind)| (kind, format!("{prefix}{kind}"))));
    let study = format!("2.25.77100000000{number:02}");
    all.extend([
        ("id", all["key"].clone()),
        ("number", number.to_string()),
        ("facility", if like == Patient::South { "SOUTH" } else { "NORTH" }.to_owned()),
        ("monitor", format!("monitor-{number}")),
        ("binary64", STANDARD.encode(&all["binary"])),
        ("pixels", format!("{:32}", all["image"])),
        ("series", format!("{study}.1")),
        ("instance", format!("{study}.1.1")),
        ("study", study),
    ]);
    all
}

/// Adds the consent or the label that distinguishes a patient.
fn restrict(patient: Patient, resources: &mut Vec<Value>) {
    let url = "http://terminology.hl7.org/CodeSystem";
    let coding =
        |name: &str, code: &str| json!([{ "system": format!("{url}/{name}"), "code": code }]);
    let consent = |scope: &str, provision: Value| {
        json!({
            "resourceType": "Consent", "id": format!("consent-{}", patient as usize),
            "status": "active", "provision": provision,
            "scope": { "coding": coding("consentscope", scope) },
            "category": [{ "text": "Privacy" }],
            "patient": { "reference": format!("Patient/{}", patient.key()) },
            "policyRule": { "text": "House rules" },
        })
    };
    match patient {
        Patient::Refusing => {
            let actors = ["refused", "refused-system"].map(|name| {
                let reference = json!({ "reference": format!("Practitioner/{name}") });
                json!({ "role": { "text": "recipient" }, "reference": reference })
            });
            resources.push(consent("patient-privacy", json!({ "type": "deny", "actor": actors })));
        }
        Patient::OptOut => resources.push(consent("research", json!({ "type": "deny" }))),
        Patient::Vip => {
            resources[0]["meta"] = json!({ "security": coding("v3-Confidentiality", "V") });
        }
        Patient::Hiv => {
            let is_result = |resource: &&Value| resource["valueString"].is_string();
            let result = resources.iter().find(is_result).unwrap().to_string();
            let mut secret: Value =
                serde_json::from_str(&result.replace("hivresult", "hivsecret")).unwrap();

            secret["meta"] = json!({ "security": coding("v3-ActCode", "HIV") });
            resources.push(secret.clone());
            // A marker that occurs in a request is ignored in its response. Reads by ID therefore
            // use this copy, whose ID is not a marker.
            secret["id"] = json!(format!("labelled-{}", patient as usize));
            resources.push(secret);
        }
        Patient::Plain | Patient::South | Patient::Foreign | Patient::Erased => {}
    }
}
