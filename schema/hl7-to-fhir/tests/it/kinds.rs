//! Tests of the exact output for one message of each kind.

use serde_json::{Value, json};

use crate::fixture::{mapped, only};

const PATIENT: &str = "Patient/s";
const STAY: &str = "Encounter/s";

fn coded(system: &str, code: &str, display: &str) -> Value {
    match display {
        "" => json!({ "coding": [{ "system": system, "code": code }] }),
        _ => json!({ "coding": [{ "system": system, "code": code, "display": display }] }),
    }
}

fn table(number: &str, code: &str, display: &str) -> Value {
    coded(&format!("http://terminology.hl7.org/CodeSystem/v2-{number}"), code, display)
}

fn numbered(kind: &str, system: &str, value: &str) -> Value {
    let system = format!("urn:medulla:authority:{system}");
    json!({ "type": table("0203", kind, ""), "system": system, "value": value })
}

fn refers(to: &str) -> Value {
    json!({ "reference": to })
}

#[test]
fn a_laboratory_order_with_its_specimen() {
    let mapped = mapped(
        "MSH|^~\\&|CPOE|NORTH|LAB|NORTH|20261120090000||OML^O21^OML_O21|1|P|2.5.1
         PID|1||4711
         ORC|NW|P1^CPOE|F1^LAB|G1^CPOE|||||20261120085900+0100|||77^Tell
         TQ1|1||||||20261120100000||S
         OBR|1|P1^CPOE|F1^LAB|2823-3^Potassium^LN|||||||||||||||||||||||||||K^Low before^L
         NTE|1||first line
         NTE|2||second line
         DG1|1||E87.6^Hypokalaemia^I10
         SPM|1|S1&CPOE^S9&LAB||SER^Serum^HL70487|||||||||||||202611200845|20261120093000",
    );
    let order = json!({
        "resourceType": "ServiceRequest",
        "identifier": [numbered("PLAC", "CPOE", "P1"), numbered("FILL", "LAB", "F1")],
        "requisition": numbered("PGN", "CPOE", "G1"),
        "status": "active",
        "priority": "stat",
        "code": coded("http://loinc.org", "2823-3", "Potassium"),
        "subject": refers(PATIENT),
        "encounter": refers(STAY),
        "occurrenceDateTime": "2026-11-20T10:00:00Z",
        "authoredOn": "2026-11-20T07:59:00Z",
        "requester": { "display": "Tell" },
        "reasonCode": [
            coded("urn:medulla:code-system:L", "K", "Low before"),
            coded("http://hl7.org/fhir/sid/icd-10", "E87.6", "Hypokalaemia"),
        ],
        "specimen": [refers("Specimen/s-filler-S9")],
        "note": [{ "text": "first line\nsecond line" }],
        "intent": "order",
    });
    assert_eq!(only(&mapped, "ServiceRequest"), order);
    let specimen = json!({
        "resourceType": "Specimen",
        "identifier": [numbered("PLAC", "CPOE", "S1"), numbered("FILL", "LAB", "S9")],
        "type": table("0487", "SER", "Serum"),
        "subject": refers(PATIENT),
        "receivedTime": "2026-11-20T09:30:00Z",
        "request": [refers("ServiceRequest/s-filler-F1")],
        "collection": { "collectedDateTime": "2026-11-20T08:45:00Z" },
    });
    assert_eq!(only(&mapped, "Specimen"), specimen);
    assert_eq!(mapped.warnings, []);
}

#[test]
fn a_prescription_dispensed_and_given() {
    let segments = "PID|1||4711
         ORC|NW|P5^CPOE|||||||20261120
         RXE|^Q8H^^20261120080000^20261123080000|N1^Ampicillin^NDC|250|500|mg^^UCUM|CAP|X^1 capsule\
         ||G|21|CAP|2|||RX7
         RXR|PO^Oral^HL70162";
    let header = |kind: &str| format!("MSH|^~\\&|A|B|C|D|20261120||{kind}|1|P|2.5\n{segments}");
    let medication = coded("http://hl7.org/fhir/sid/ndc", "N1", "Ampicillin");
    let ucum = "http://unitsofmeasure.org";
    let milligram =
        |value: u32| json!({ "value": value, "unit": "mg", "system": ucum, "code": "mg" });
    let route = json!({ "coding": [
        {
            "system": "http://terminology.hl7.org/CodeSystem/v3-RouteOfAdministration",
            "code": "PO",
            "display": "Swallow, oral",
        },
        {
            "system": "http://terminology.hl7.org/CodeSystem/v2-0162",
            "code": "PO",
            "display": "Oral",
        },
    ] });
    let request = json!({
        "resourceType": "MedicationRequest",
        "identifier": [numbered("PLAC", "CPOE", "P5"), { "value": "RX7" }],
        "status": "active",
        "medicationCodeableConcept": medication,
        "subject": refers(PATIENT),
        "encounter": refers(STAY),
        "authoredOn": "2026-11-20",
        "dosageInstruction": [{
            "text": "1 capsule",
            "timing": {
                "repeat": {
                    "frequency": 1,
                    "period": 8,
                    "periodUnit": "h",
                    "boundsPeriod": {
                        "start": "2026-11-20T08:00:00Z",
                        "end": "2026-11-23T08:00:00Z",
                    },
                },
                "code": { "text": "Q8H" },
            },
            "route": route,
            "doseAndRate": [{ "doseRange": { "low": milligram(250), "high": milligram(500) } }],
        }],
        "dispenseRequest": {
            "quantity": { "value": 21, "unit": "CAP" },
            "numberOfRepeatsAllowed": 2,
        },
        "substitution": { "allowedCodeableConcept": table("0167", "G", "") },
        "intent": "order",
    });
    assert_eq!(only(&mapped(&header("RDE^O11")), "MedicationRequest"), request);
    let dispensed =
        format!("{}\nRXD|1|N1^Ampicillin^NDC|202611201000|21|CAP||RX7", header("RDS^O13"));
    let dispensed = only(&mapped(&dispensed), "MedicationDispense");
    assert_eq!(dispensed["whenHandedOver"], "2026-11-20T10:00:00Z");
    assert_eq!(dispensed["quantity"], json!({ "value": 21, "unit": "CAP" }));
    assert_eq!(dispensed["authorizingPrescription"][0], refers("MedicationRequest/s-placer-P5"));
    let given = "RXA|0|1|202611201200|202611201205|N1^Ampicillin^NDC|250|mg^^UCUM|||||||||||||CP";
    let given = format!("{}\n{given}\nRXR|PO^Oral^HL70162", header("RAS^O17"));
    let given = only(&mapped(&given), "MedicationAdministration");
    let period = json!({ "start": "2026-11-20T12:00:00Z", "end": "2026-11-20T12:05:00Z" });
    assert_eq!(given["effectivePeriod"], period);
    assert_eq!(given["dosage"], json!({ "route": route, "dose": milligram(250) }));
}

#[test]
fn vaccinations_given_elsewhere_and_refused() {
    let vaccination = |orc: &str, rxa: &str| {
        let text = format!(
            "MSH|^~\\&|A|B|C|D|2026||VXU^V04|1|P|2.5.1\nPID|1||1\nORC|RE||{orc}\nRXA|0|1|{rxa}"
        );
        only(&mapped(&text), "Immunization")
    };
    let cvx = "http://hl7.org/fhir/sid/cvx";
    let elsewhere =
        vaccination("Z7^IIS", "20200105||03^MMR^CVX|999|||01^Historical^NIP001|||||||||||CP");
    let expected = json!({
        "resourceType": "Immunization",
        "identifier": [numbered("FILL", "IIS", "Z7")],
        "status": "completed",
        "vaccineCode": coded(cvx, "03", "MMR"),
        "patient": refers(PATIENT),
        "encounter": refers(STAY),
        "occurrenceDateTime": "2020-01-05",
        "primarySource": false,
        "reportOrigin": coded("urn:medulla:code-system:NIP001", "01", "Historical"),
    });
    assert_eq!(elsewhere, expected);
    let refused =
        vaccination("9999^IIS", "20261120||21^Varicella^CVX|999||||||||||||00^Parents^NIP002||RE");
    assert_eq!(refused["status"], "not-done");
    assert_eq!(refused["statusReason"]["coding"][0]["code"], "00");
    assert_eq!(refused.get("identifier"), None, "9999 is a placeholder");
    let deleted = vaccination("Z7^IIS", "20200105||03^MMR^CVX|999||||||||||||||CP|D");
    assert_eq!(deleted["status"], "entered-in-error");
}

#[test]
fn appointment_with_all_participants_and_resources() {
    let mapped = mapped(
        "MSH|^~\\&|A|B|C|D|20261120||SIU^S12|1|P|2.5
         SCH|A1^HIS|B1^SCHED||||^Asked for|FOLLOWUP^Follow-up^HL70276|Normal^^HL70277\
         |||||||||||||||||Booked
         TQ1|1||||||20261201090000|20261201094500
         NTE|1||bring your papers
         PID|1||4711
         RGS|1
         AIS|1||76164006^Biopsy^SCT
         AIG|1||MRI2^MRI scanner^L|EQ^Equipment^L
         AIL|1||W2^R4^^NORTH
         AIP|1||77^Tell^Wilma|SURG^Surgeon^L",
    );
    let local = |code: &str, display: &str| coded("urn:medulla:code-system:L", code, display);
    let expected = json!({
        "resourceType": "Appointment",
        "identifier": [numbered("PLAC", "HIS", "A1"), numbered("FILL", "SCHED", "B1")],
        "status": "booked",
        "serviceType": [coded("http://snomed.info/sct", "76164006", "Biopsy")],
        "appointmentType": table("0277", "Normal", ""),
        "reasonCode": [table("0276", "FOLLOWUP", "Follow-up")],
        "start": "2026-12-01T09:00:00Z",
        "end": "2026-12-01T09:45:00Z",
        "comment": "bring your papers",
        "participant": [
            { "actor": refers(PATIENT), "status": "accepted" },
            {
                "type": [local("SURG", "Surgeon")],
                "actor": { "display": "Tell" },
                "status": "accepted",
            },
            { "actor": { "display": "W2" }, "status": "accepted" },
            {
                "type": [local("EQ", "Equipment")],
                "actor": { "display": "MRI scanner" },
                "status": "accepted",
            },
        ],
    });
    assert_eq!(only(&mapped, "Appointment"), expected);
}

#[test]
fn an_addendum_refers_to_its_document() {
    let mapped = mapped(
        "MSH|^~\\&|A|B|C|D|20261120||MDM^T06|1|P|2.5
         PID|1||4711
         TXA|1|DS^Discharge summary^HL70270|TX|20261119080000||20261120080000\
         ||||||DOC2|DOC1||||AU|R|AV
         OBX|1|FT|18842-5^Summary^LN||line one\\.br\\line two
         OBX|2|FT|18842-5^Summary^LN||line three
         OBX|3|RP|IMG^Picture^L||https://pacs.example/1^^IM^JPEG",
    );
    let text = "bGluZSBvbmUKbGluZSB0d28KbGluZSB0aHJlZQ==";
    let expected = json!({
        "resourceType": "DocumentReference",
        "masterIdentifier": { "value": "DOC2" },
        "status": "current",
        "docStatus": "final",
        "type": table("0270", "DS", "Discharge summary"),
        "subject": refers(PATIENT),
        "date": "2026-11-20T08:00:00Z",
        "securityLabel": [table("0272", "R", "")],
        "relatesTo": [{
            "code": "appends",
            "target": {
                "reference": "DocumentReference/s-unique-DOC1",
                "type": "DocumentReference",
                "identifier": { "value": "DOC1" },
            },
        }],
        "content": [
            { "attachment": {
                "contentType": "text/plain; charset=utf-8",
                "data": text,
                "title": "Summary",
            } },
            { "attachment": {
                "contentType": "image/jpeg",
                "url": "https://pacs.example/1",
                "title": "Picture",
            } },
        ],
        "context": { "encounter": [refers(STAY)], "period": { "start": "2026-11-19T08:00:00Z" } },
    });
    assert_eq!(only(&mapped, "DocumentReference"), expected);
}

#[test]
fn charge_with_its_account_and_procedure() {
    let mapped = mapped(
        "MSH|^~\\&|A|B|C|D|20261120||DFT^P03|1|P|2.5
         PID|1||4711|||||||||||||||ACC5^^^NORTH^AN
         PV1|1|I
         FT1|1|T9||20261119|20261120|CG|X^Visit^L|||2|150.00&EUR||||||||||||||99213^Visit^CPT
         FT1|2|T10||20261119|20261120|PY|PAY|||1|50.00&EUR
         PR1|1||47.0^Appendectomy^I9C|out with it|20261119101500|D|||||||||||||PR7",
    );
    let price: serde_json::Number = "150.00".parse().unwrap();
    let charge = json!({
        "resourceType": "ChargeItem",
        "identifier": [{ "value": "T9" }],
        "status": "billable",
        "code": coded("http://www.ama-assn.org/go/cpt", "99213", "Visit"),
        "subject": refers(PATIENT),
        "context": refers(STAY),
        "occurrenceDateTime": "2026-11-19",
        "quantity": { "value": 2 },
        "priceOverride": { "value": price, "currency": "EUR" },
        "enteredDate": "2026-11-20",
        "account": [refers("Account/s-number-ACC5")],
    });
    assert_eq!(only(&mapped, "ChargeItem"), charge);
    let account = json!({
        "resourceType": "Account",
        "identifier": [numbered("AN", "NORTH", "ACC5")],
        "subject": [refers(PATIENT)],
        "status": "active",
    });
    assert_eq!(only(&mapped, "Account"), account);
    assert_eq!(only(&mapped, "Procedure")["performedDateTime"], "2026-11-19T10:15:00Z");
    let places: Vec<String> =
        mapped.warnings.iter().map(|warning| warning.position.to_string()).collect();
    assert_eq!(places, ["FT1[2]"], "the skipped payment is reported");
}

#[test]
fn a_problem_resolved_and_a_goal() {
    let mapped = mapped(
        "MSH|^~\\&|A|B|C|D|20261120||PPR^PC1|1|P|2.5
         PID|1||4711
         PRB|UP|20261120|K80.00^Cholelithiasis^I10|B7|||20260101||20261115\
         ||||confirmed|active||20251224
         GOL|AD|20261120|G^Walk again^L|G7|||20261120|20270101",
    );
    let clinical = "http://terminology.hl7.org/CodeSystem/condition-clinical";
    let verified = "http://terminology.hl7.org/CodeSystem/condition-ver-status";
    let category = "http://terminology.hl7.org/CodeSystem/condition-category";
    let problem = json!({
        "resourceType": "Condition",
        "identifier": [{ "value": "B7" }],
        "verificationStatus": coded(verified, "confirmed", ""),
        "clinicalStatus": coded(clinical, "resolved", ""),
        "category": [coded(category, "problem-list-item", "")],
        "code": coded("http://hl7.org/fhir/sid/icd-10", "K80.00", "Cholelithiasis"),
        "subject": refers(PATIENT),
        "encounter": refers(STAY),
        "onsetDateTime": "2025-12-24",
        "abatementDateTime": "2026-11-15",
        "recordedDate": "2026-01-01",
    });
    assert_eq!(only(&mapped, "Condition"), problem);
    let goal = only(&mapped, "Goal");
    assert_eq!(goal["target"], json!([{ "dueDate": "2027-01-01" }]));
    assert_eq!(goal["lifecycleStatus"], "active");
}

#[test]
fn referral_has_requester_and_performer() {
    let mapped = mapped(
        "MSH|^~\\&|A|B|C|D|20261120||REF^I12|1|P|2.5
         RF1|P|S|MED^Medical^HL70281|||R1^HIS|20261201|20270101|20261120
         PRD|RP|Tell^Wilma^^^^Dr|||||123
         PRD|RT|Grau^Paul
         PID|1||4711
         DG1|1||K80.00^Cholelithiasis^I10",
    );
    let referral = only(&mapped, "ServiceRequest");
    assert_eq!(referral["category"][0]["coding"][0]["code"], "3457005");
    assert_eq!(referral["code"], table("0281", "MED", "Medical"));
    assert_eq!(referral["priority"], "stat");
    let period = json!({ "start": "2026-12-01", "end": "2027-01-01" });
    assert_eq!(referral["occurrencePeriod"], period);
    let from = json!({ "display": "Wilma Tell", "identifier": { "value": "123" } });
    assert_eq!(referral["requester"], from);
    assert_eq!(referral["performer"], json!([{ "display": "Paul Grau" }]));
}

#[test]
fn master_files_map_to_staff_and_locations() {
    let staff = mapped(
        "MSH|^~\\&|A|B|C|D|20261120||MFN^M02|1|P|2.5
         MFE|MDC|||77
         STF||77^^^NORTH^EI|Tell^Wilma||F|19700101|A|||^WPN^PH^^^555^1234",
    );
    let staff = only(&staff, "Practitioner");
    assert_eq!(staff["active"], false, "the record was deactivated");
    assert_eq!(staff["telecom"][0]["value"], "555 1234");
    let place = mapped(
        "MSH|^~\\&|A|B|C|D|20261120||MFN^M05|1|P|2.5
         MFE|MAD|||W2^^^NORTH
         LOC|W2^^^NORTH|Ward 2 West|N^Nursing unit^HL70260",
    );
    let place = only(&place, "Location");
    assert_eq!(place["description"], "Ward 2 West");
    assert_eq!(place["type"], json!([table("0260", "N", "Nursing unit")]));
}
