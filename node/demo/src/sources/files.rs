//! One synthetic file of each kind, all for the same synthetic patient.

use chrono::{DateTime, Duration, Utc};
use serde_json::json;

use super::image;

/// The assigning authority of the hospital's medical record numbers.
pub(crate) const RECORDS: &str = "urn:oid:2.16.840.1.113883.19.5";
/// The mapping from the diary's columns to FHIR.
pub(crate) const MAPPING: &str = r#"
[[resource]]
resourceType = "Patient"
identifier = [{ system = "urn:oid:2.16.840.1.113883.19.5", value = "{Record}" }]

[[resource]]
resourceType = "Observation"
status = "final"
code.coding = [{ system = "http://loinc.org", code = "72514-3", display = "Pain severity" }]
subject.reference = "Patient"
effectiveDateTime = "{Day + Time | time}"
valueQuantity.value = "{Pain | number}"
valueQuantity.system = "http://unitsofmeasure.org"
valueQuantity.code = "{{score}}"
"#;

/// The transport by which a file is sent to the node.
pub(crate) enum FileTransport {
    Mllp,
    /// A FHIR request to this path.
    Fhir(&'static str),
    /// A file upload in this format.
    File(&'static str),
}

/// A file and its source system.
pub(crate) struct SourceFile {
    pub(crate) source: &'static str,
    pub(crate) kind: &'static str,
    pub(crate) way: FileTransport,
    pub(crate) bytes: Vec<u8>,
}

/// Returns the files in send order.
pub(crate) fn files(now: DateTime<Utc>) -> Vec<SourceFile> {
    let file = |source, kind, way, bytes| SourceFile { source, kind, way, bytes };
    vec![
        file(
            "registration",
            "FHIR",
            FileTransport::Fhir("/fhir/Patient/NORTHGATE.S000001"),
            person(),
        ),
        file("ADT|NORTHGATE", "HL7 v2", FileTransport::Mllp, admission(now)),
        file("family doctor", "C-CDA", FileTransport::File("cda"), referral(now)),
        file("radiology", "DICOM", FileTransport::File("dicom"), image::image(now)),
        file("billing", "X12 837", FileTransport::File("x12"), claim(now)),
        file("watch", "Open mHealth", FileTransport::File("open-mhealth"), pulse(now)),
        file("diary", "table", FileTransport::File("table"), diary(now)),
        file(
            "video visit",
            "questionnaire",
            FileTransport::Fhir("/fhir"),
            questionnaire_response(now),
        ),
    ]
}

fn person() -> Vec<u8> {
    let identifiers = [
        (RECORDS, "S000001"),
        ("http://hl7.org/fhir/sid/us-mbi", "1EG4TE5MK73"),
        ("urn:medulla:user:watch", "ines"),
    ];
    let identifiers =
        identifiers.map(|(system, value)| json!({ "system": system, "value": value }));
    let person = json!({
        "resourceType": "Patient",
        "id": super::PATIENT,
        "identifier": identifiers,
        "name": [{ "family": "Castellan", "given": ["Ines"] }],
        "gender": "female",
        "birthDate": "1958-04-17",
    });
    person.to_string().into_bytes()
}

fn hl7_time(at: DateTime<Utc>) -> String {
    at.format("%Y%m%d%H%M%S+0000").to_string()
}

fn admission(now: DateTime<Utc>) -> Vec<u8> {
    let at = hl7_time(now - Duration::hours(3));
    let message = format!(
        "MSH|^~\\&|ADT|NORTHGATE|||{at}||ADT^A04|S1|P|2.5.1\r\
         EVN|A04|{at}\r\
         PID|1||S000001^^^NORTHGATE^MR||Castellan^Ines||19580417|F\r\
         PV1|1|O|CLINIC^^^NORTHGATE||||||||||||||||V-S1|||||||||||||||||||||||||{at}\r"
    );
    message.into_bytes()
}

fn referral(now: DateTime<Utc>) -> Vec<u8> {
    let at = hl7_time(now - Duration::days(2));
    let document = format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<ClinicalDocument xmlns="urn:hl7-org:v3" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">
  <realmCode code="US"/>
  <typeId root="2.16.840.1.113883.1.3" extension="POCD_HD000040"/>
  <templateId root="2.16.840.1.113883.10.20.22.1.14" extension="2015-08-01"/>
  <id root="2.16.840.1.113883.19.7" extension="referral-S1"/>
  <code code="57133-1" codeSystem="2.16.840.1.113883.6.1" displayName="Referral note"/>
  <title>Referral</title>
  <effectiveTime value="{at}"/>
  <confidentialityCode code="N" codeSystem="2.16.840.1.113883.5.25"/>
  <languageCode code="en-US"/>
  <recordTarget>
    <patientRole>
      <id root="2.16.840.1.113883.19.5" extension="S000001"/>
      <patient>
        <name><given>Ines</given><family>Castellan</family></name>
        <administrativeGenderCode code="F" codeSystem="2.16.840.1.113883.5.1"/>
        <birthTime value="19580417"/>
      </patient>
    </patientRole>
  </recordTarget>
  <component><structuredBody><component><section>
    <templateId root="2.16.840.1.113883.10.20.22.2.5.1" extension="2015-08-01"/>
    <code code="11450-4" codeSystem="2.16.840.1.113883.6.1" displayName="Problem list"/>
    <title>Problems</title>
    <text>High blood pressure since 2019</text>
    <entry>
      <act classCode="ACT" moodCode="EVN">
        <templateId root="2.16.840.1.113883.10.20.22.4.3" extension="2015-08-01"/>
        <id root="2.16.840.1.113883.19.7" extension="concern-S1"/>
        <code code="CONC" codeSystem="2.16.840.1.113883.5.6"/>
        <statusCode code="active"/>
        <effectiveTime><low value="20190301"/></effectiveTime>
        <entryRelationship typeCode="SUBJ">
          <observation classCode="OBS" moodCode="EVN">
            <templateId root="2.16.840.1.113883.10.20.22.4.4" extension="2015-08-01"/>
            <id root="2.16.840.1.113883.19.7" extension="problem-S1"/>
            <code code="55607006" codeSystem="2.16.840.1.113883.6.96" displayName="Problem"/>
            <statusCode code="completed"/>
            <effectiveTime><low value="20190301"/></effectiveTime>
            <value xsi:type="CD" code="38341003" codeSystem="2.16.840.1.113883.6.96"
              displayName="Hypertension"/>
          </observation>
        </entryRelationship>
      </act>
    </entry>
  </section></component></structuredBody></component>
</ClinicalDocument>
"#
    );
    document.into_bytes()
}

fn claim(now: DateTime<Utc>) -> Vec<u8> {
    let (day, time) = (now.format("%Y%m%d"), now.format("%H%M"));
    let interchange = format!(
        "ISA*00*          *00*          *ZZ*NORTHGATE      *ZZ*PAYER          *{}*{time}*^*00501*\
         000000001*0*P*:~\n\
         GS*HC*NORTHGATE*PAYER*{day}*{time}*1*X*005010X222A1~\n\
         ST*837*0001*005010X222A1~\n\
         BHT*0019*00*S1*{day}*{time}*CH~\n\
         NM1*41*2*NORTHGATE HOSPITAL*****46*NORTHGATE~\n\
         PER*IC*BILLING*TE*5550100~\n\
         NM1*40*2*PAYER*****46*PAYER~\n\
         HL*1**20*1~\n\
         NM1*85*2*NORTHGATE HOSPITAL*****XX*1234567893~\n\
         N3*1 HARBOUR STREET~\n\
         N4*NORTHGATE*CA*900010000~\n\
         REF*EI*123456789~\n\
         HL*2*1*22*0~\n\
         SBR*P*18*******MB~\n\
         NM1*IL*1*CASTELLAN*INES****MI*1EG4TE5MK73~\n\
         N3*2 MILL LANE~\n\
         N4*NORTHGATE*CA*900010000~\n\
         DMG*D8*19580417*F~\n\
         NM1*PR*2*PAYER*****PI*PAYER~\n\
         CLM*V-S1*85***11:B:1*Y*A*Y*Y~\n\
         HI*ABK:I10~\n\
         LX*1~\n\
         SV1*HC:99213*85*UN*1***1~\n\
         DTP*472*D8*{day}~\n\
         SE*23*0001~\n\
         GE*1*1~\n\
         IEA*1*000000001~\n",
        now.format("%y%m%d"),
    );
    interchange.into_bytes()
}

fn pulse(now: DateTime<Utc>) -> Vec<u8> {
    let at = (now - Duration::hours(1)).to_rfc3339();
    let point = json!({
        "header": {
            "id": "5f1c2f4e-0000-4000-8000-000000000001",
            "creation_date_time": at,
            "acquisition_provenance": { "source_name": "watch", "modality": "sensed" },
            "user_id": "ines",
            "schema_id": { "namespace": "omh", "name": "heart-rate", "version": "2.0" },
        },
        "body": {
            "heart_rate": { "value": 71, "unit": "beats/min" },
            "effective_time_frame": { "date_time": at },
        },
    });
    point.to_string().into_bytes()
}

fn diary(now: DateTime<Utc>) -> Vec<u8> {
    let at = now - Duration::hours(2);
    let (day, time) = (at.format("%Y-%m-%d"), at.format("%H:%M"));
    format!("Record;Day;Time;Pain\r\nS000001;{day};{time};3\r\n").into_bytes()
}

fn questionnaire_response(now: DateTime<Utc>) -> Vec<u8> {
    let at = now.to_rfc3339();
    let response = json!({
        "resourceType": "QuestionnaireResponse",
        "status": "completed",
        "subject": { "reference": format!("Patient/{}", super::PATIENT) },
        "authored": at,
        "item": [{
            "linkId": "sleep",
            "text": "How did you sleep?",
            "answer": [{ "valueString": "Well" }],
        }],
    });
    let request = json!({ "method": "POST", "url": "QuestionnaireResponse" });
    let bundle = json!({
        "resourceType": "Bundle",
        "type": "transaction",
        "entry": [{ "resource": response, "request": request }],
    });
    bundle.to_string().into_bytes()
}
