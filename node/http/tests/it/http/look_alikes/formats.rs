//! One fact about one person in each input format. A fact is a number, which becomes the value of
//! an Observation, the total of a Claim or the description of an ImagingStudy.

use serde_json::json;

/// The OID of the assigning authority of medical record numbers, also known as `NORTH`.
pub(crate) const OID: &str = "2.999.41";

pub(crate) const TABLE_MAPPING: &str = r#"
[[resource]]
resourceType = "Patient"
identifier = [{ system = "urn:oid:2.999.41", value = "{MRN}" }]
name = [{ family = "{Family}", given = ["{Given}"] }]
birthDate = "{Born | date}"

[[resource]]
resourceType = "Observation"
status = "final"
code.coding = [{ system = "http://loinc.org", code = "29463-7" }]
subject.reference = "Patient"
effectiveDateTime = "{At | time}"
valueQuantity = { value = "{Kg | number}", system = "http://unitsofmeasure.org", code = "kg" }
"#;

/// A patient as one input describes them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Described {
    pub(crate) mrn: u32,
    pub(crate) family: &'static str,
    pub(crate) given: &'static str,
    pub(crate) born: &'static str,
    pub(crate) sex: &'static str,
    pub(crate) ssn: &'static str,
    pub(crate) insurance: &'static str,
    pub(crate) birth_order: &'static str,
}

/// Returns the hour and minute of a fact. Each fact has its own minute.
fn time(fact: u32) -> (u32, u32) {
    (fact / 60, fact % 60)
}

fn iso_time(fact: u32) -> String {
    let (hour, minute) = time(fact);
    format!("2026-11-22T{hour:02}:{minute:02}:00Z")
}

pub(crate) fn hl7_header(event: &str, fact: u32) -> String {
    let (hour, minute) = time(fact);
    format!("MSH|^~\\&|HIS|NORTH|||20261122{hour:02}{minute:02}+0000||{event}|{fact}|P|2.5.1\r")
}

pub(crate) fn hl7_number(mrn: u32) -> String {
    format!("{mrn}^^^NORTH&{OID}&ISO^MR")
}

pub(crate) fn hl7_weight(fact: u32) -> String {
    format!("OBR|1||F{fact}^LAB|W^Weight^L\rOBX|1|NM|29463-7^Weight^LN||{fact}|kg|||||F\r")
}

impl Described {
    fn compact_birth_date(&self) -> String {
        self.born.replace('-', "")
    }

    pub(crate) fn pid(&self) -> String {
        let Self { family, given, sex, ssn, insurance, birth_order, .. } = self;
        let (number, born) = (hl7_number(self.mrn), self.compact_birth_date());
        format!(
            "PID|1||{number}~{insurance}^^^FUND^HC||{family}^{given}||{born}|{sex}|||||||||||{ssn}\
             ||||||{birth_order}\r"
        )
    }

    pub(crate) fn oru(&self, fact: u32) -> String {
        format!("{}{}{}", hl7_header("ORU^R01", fact), self.pid(), hl7_weight(fact))
    }

    pub(crate) fn adt(&self, event: &str, fact: u32) -> String {
        let weight = format!("OBX|1|NM|29463-7^Weight^LN||{fact}|kg|||||F\r");
        format!(
            "{}{}PV1|1|O|||||||||||||||||V{fact}\r{weight}",
            hl7_header(event, fact),
            self.pid()
        )
    }

    /// Builds a transaction that finds its patient by record number or by SSN.
    pub(crate) fn bundle(&self, fact: u32, by_ssn: bool) -> String {
        let (mrn_system, ssn_system) = (format!("urn:oid:{OID}"), "http://hl7.org/fhir/sid/us-ssn");
        let condition = match by_ssn {
            true => format!("identifier={}", self.ssn),
            false => format!("identifier={mrn_system}|{}", self.mrn),
        };
        let placeholder = "urn:uuid:00000000-0000-4000-8000-000000000001";
        let patient = json!({
            "resourceType": "Patient",
            "identifier": [
                { "system": mrn_system, "value": self.mrn.to_string() },
                { "system": ssn_system, "value": self.ssn },
            ],
            "name": [{ "family": self.family, "given": [self.given] }],
            "birthDate": self.born,
        });
        let weight = json!({
            "resourceType": "Observation",
            "status": "final",
            "code": { "coding": [{ "system": "http://loinc.org", "code": "29463-7" }] },
            "subject": { "reference": placeholder },
            "effectiveDateTime": iso_time(fact),
            "valueQuantity": { "value": fact, "system": "http://unitsofmeasure.org", "code": "kg" },
        });
        let create = json!({ "method": "POST", "url": "Patient", "ifNoneExist": condition });
        let entries = json!([
            { "fullUrl": placeholder, "resource": patient, "request": create },
            { "resource": weight, "request": { "method": "POST", "url": "Observation" } },
        ]);
        json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries }).to_string()
    }

    pub(crate) fn ccda(&self, fact: u32) -> String {
        let Self { mrn, family, given, sex, ssn, .. } = self;
        let born = self.compact_birth_date();
        format!(
            r#"<ClinicalDocument xmlns="urn:hl7-org:v3"
 xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">
<id root="2.999.42" extension="{fact}"/><code code="34133-9" codeSystem="2.16.840.1.113883.6.1"/>
<title>Summary</title><effectiveTime value="202611220800+0000"/>
<recordTarget><patientRole><id root="{OID}" extension="{mrn}"/>
<id root="2.16.840.1.113883.4.1" extension="{ssn}"/>
<patient><name><given>{given}</given><family>{family}</family></name>
<administrativeGenderCode code="{sex}"/><birthTime value="{born}"/></patient>
</patientRole></recordTarget>
<component><structuredBody><component><section>
<templateId root="2.16.840.1.113883.10.20.22.2.4.1"/>
<code code="8716-3" codeSystem="2.16.840.1.113883.6.1"/><title>Vital signs</title>
<entry><observation classCode="OBS" moodCode="EVN">
<templateId root="2.16.840.1.113883.10.20.22.4.27"/><id root="2.999.43" extension="{fact}"/>
<code code="29463-7" codeSystem="2.16.840.1.113883.6.1"/><statusCode code="completed"/>
<effectiveTime value="202611220700+0000"/><value xsi:type="PQ" value="{fact}" unit="kg"/>
</observation></entry></section></component></structuredBody></component></ClinicalDocument>"#
        )
    }

    /// Builds a professional claim under the family's member number. Patient account numbers are
    /// reused.
    pub(crate) fn claim(&self, fact: u32) -> String {
        let Self { family, given, sex, ssn, insurance, .. } = self;
        let (born, ssn) = (self.compact_birth_date(), ssn.replace('-', ""));
        let (month, day) = (1 + fact / 28, 1 + fact % 28);
        format!(
            "ISA*00*          *00*          *ZZ*NORTH          *ZZ*FUND           *261122*0800*^*\
             00501*{fact:09}*0*P*:~GS*HC*NORTH*FUND*20261122*0800*{fact}*X*005010X222A1~\
             ST*837*0001*005010X222A1~BHT*0019*00*{fact}*20261122*0800*CH~HL*1**20*1~\
             NM1*85*2*NORTH*****XX*1999999984~HL*2*1*22*0~SBR*P*18*******CI~\
             NM1*IL*1*{family}*{given}****MI*{insurance}~DMG*D8*{born}*{sex}~REF*SY*{ssn}~\
             NM1*PR*2*FUND*****PI*77~CLM*ACCOUNT{fact}*{fact}***11:B:1*Y*A*Y*Y~HI*ABK:J069~LX*1~\
             SV1*HC:99212*{fact}*UN*1***1~DTP*472*D8*2026{month:02}{day:02}~SE*16*0001~\
             GE*1*{fact}~IEA*1*{fact:09}~"
        )
    }

    pub(crate) fn table_row(&self, fact: u32) -> String {
        let Self { mrn, family, given, born, .. } = self;
        format!("{mrn},{family},{given},{born},{},{fact}\n", iso_time(fact))
    }

    /// Builds a DICOM secondary capture without pixel data, in explicit VR little endian.
    pub(crate) fn dicom(&self, fact: u32, issuer: &str) -> Vec<u8> {
        const CLASS: &str = "1.2.840.10008.5.1.4.1.1.7";
        let uid = |level: u32| format!("2.999.44.{fact}.{level}");
        let mut file = schema_dicom::encode_file_head(CLASS, &uid(3), "1.2.840.10008.1.2.1");
        for (tag, vr, mut text) in [
            ([0x0008_u16, 0x0016], "UI", CLASS.to_owned()),
            ([0x0008, 0x0018], "UI", uid(3)),
            ([0x0008, 0x0060], "CS", "OT".to_owned()),
            ([0x0008, 0x1030], "LO", fact.to_string()),
            ([0x0010, 0x0010], "PN", format!("{}^{}", self.family, self.given)),
            ([0x0010, 0x0020], "LO", self.mrn.to_string()),
            ([0x0010, 0x0021], "LO", issuer.to_owned()),
            ([0x0010, 0x0030], "DA", self.compact_birth_date()),
            ([0x0010, 0x0040], "CS", self.sex.to_owned()),
            ([0x0020, 0x000D], "UI", uid(1)),
            ([0x0020, 0x000E], "UI", uid(2)),
        ] {
            if text.len() % 2 == 1 {
                text.push(if vr == "UI" { '\0' } else { ' ' });
            }
            file.extend(tag.into_iter().flat_map(u16::to_le_bytes).chain(vr.bytes()));
            file.extend(u16::try_from(text.len()).unwrap().to_le_bytes());
            file.extend(text.bytes());
        }
        file
    }
}

/// Builds a phone health export, which identifies no patient.
pub(crate) fn phone_export(fact: u32) -> String {
    let (hour, minute) = time(fact);
    let at = format!("2026-11-22 {hour:02}:{minute:02}:00 +0000");
    format!(
        r#"<?xml version="1.0"?><HealthData locale="en"><Record sourceName="Scale" unit="kg"
type="HKQuantityTypeIdentifierBodyMass" startDate="{at}" endDate="{at}" value="{fact}"/>
</HealthData>"#
    )
}

/// Builds a batch with one sample from a shared monitor.
pub(crate) fn samples(fact: u32) -> serde_json::Value {
    let sample = json!({
        "resourceType": "Observation",
        "status": "final",
        "code": { "coding": [{ "system": "http://loinc.org", "code": "8867-4" }] },
        "effectiveDateTime": iso_time(fact).replace(":00Z", ":30Z"),
        "valueQuantity": { "value": fact, "system": "http://unitsofmeasure.org", "code": "/min" },
    });
    json!({ "sequence": fact, "device_time": "2026-11-23T00:00:00Z", "observations": [sample] })
}

pub(crate) fn association(fact: u32, patient: &str) -> serde_json::Value {
    json!({ "patient": patient, "at": iso_time(fact) })
}
