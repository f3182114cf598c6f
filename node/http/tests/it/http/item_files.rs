//! Claims and document entries: distinct items never replace each other, and updates find the right
//! item.

use node_gateway::context::Caller;
use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS};

/// Builds an X12 interchange with one transaction. `usage` is ISA15.
fn interchange(usage: char, code: &str, set: &str, guide: &str, body: &str) -> String {
    format!(
        "ISA*00*          *00*          *ZZ*CLINIC         *ZZ*PAYER          *261120*1200*^*00501*\
         000000007*0*{usage}*:~GS*{code}*CLINIC*PAYER*20261120*1200*7*X*{guide}~\
         ST*{set}*0001*{guide}~{body}SE*{}*0001~GE*1*7~IEA*1*000000007~",
        body.matches('~').count() + 2
    )
}

/// A claim under the patient control number ACCT1.
#[derive(Clone, Copy)]
pub(super) struct Claim {
    pub(super) usage: char,
    pub(super) member: &'static str,
    pub(super) day: &'static str,
    pub(super) amount: u32,
    pub(super) frequency: char,
    pub(super) prior: &'static str,
}

pub(super) const CLAIM: Claim =
    Claim { usage: 'P', member: "M1", day: "20261001", amount: 100, frequency: '1', prior: "" };

impl Claim {
    pub(super) fn text(self) -> String {
        let Self { usage, member, day, amount, frequency, prior } = self;
        let prior = if prior.is_empty() { String::new() } else { format!("REF*F8*{prior}~") };
        let body = format!(
            "BHT*0019*00*B1*20261120*1200*CH~HL*1**20*1~NM1*85*2*ELM CLINIC*****XX*1234567893~\
             HL*2*1*22*0~SBR*P*18*******CI~NM1*IL*1*WREN{member}*IDA****MI*{member}~\
             DMG*D8*19800101*F~NM1*PR*2*ACME*****PI*A1~\
             CLM*ACCT1*{amount}***11:B:{frequency}*Y*A*Y*Y~{prior}HI*ABK:I10~\
             LX*1~SV1*HC:99213*{amount}*UN*1***1~DTP*472*D8*{day}~"
        );
        interchange(usage, "HC", "837", "005010X222A1", &body)
    }
}

fn payment(day: &str, amount: u32, payer_number: &str) -> String {
    let body = format!(
        "BPR*I*{amount}*C*CHK************20261120~TRN*1*{payer_number}*1999999999~\
         N1*PR*ACME~REF*2U*A1~N1*PE*ELM CLINIC*XX*1234567893~LX*1~\
         CLP*ACCT1*1*{amount}*{amount}**12*{payer_number}~NM1*QC*1*WRENM1*IDA****MI*M1~\
         SVC*HC:99213*{amount}*{amount}~DTM*472*{day}~"
    );
    interchange('P', "HP", "835", "005010X221A1", &body)
}

/// A document with one problem, whose id does not depend on the patient.
pub(super) fn document(mrn: &str, confidentiality: &str, end: &str) -> String {
    format!(
        r#"<ClinicalDocument xmlns="urn:hl7-org:v3"
          xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">
        <id root="1.2.8" extension="{mrn}"/>
        <code code="34133-9" codeSystem="2.16.840.1.113883.6.1"/>
        <title>Summary</title><effectiveTime value="20261120"/>
        <confidentialityCode code="{confidentiality}"/>
        <recordTarget><patientRole><id root="1.2.9" extension="{mrn}"/><patient>
          <name><given>Ida</given><family>Wren</family></name><birthTime value="19800101"/>
        </patient></patientRole></recordTarget>
        <component><structuredBody><component><section><title>Problems</title><text>Gout</text>
          <entry><observation classCode="OBS" moodCode="EVN">
            <templateId root="2.16.840.1.113883.10.20.22.4.4"/><id root="1.2.7" extension="1"/>
            <code code="55607006" codeSystem="2.16.840.1.113883.6.96"/>
            <statusCode code="completed"/>
            <effectiveTime><low value="20250101"/>{end}</effectiveTime>
            <value xsi:type="CD" code="90560007" codeSystem="2.16.840.1.113883.6.96"/>
          </observation></entry>
        </section></component></structuredBody></component></ClinicalDocument>"#
    )
}

pub(super) async fn upload(node: &Node, text: String) -> Answer {
    node.send("POST", "/api/v1/files?source=clinic", TREATS, text).await
}

/// Uploads a file and returns the reference of its resource of the given type.
async fn stored(node: &Node, text: String, resource_type: &str) -> String {
    let answer = upload(node, text).await.expect(200);
    assert_eq!(answer.at("/left_out"), &json!([]));
    let references = answer.list("/resources").iter().map(|one| one["resource"].as_str().unwrap());
    let prefix = format!("{resource_type}/");
    references.into_iter().find(|one| one.starts_with(&prefix)).unwrap().to_owned()
}

async fn read(node: &Node, reference: &str) -> Value {
    node.get(&format!("/fhir/{reference}")).await.expect(200).json
}

#[tokio::test]
async fn claims_under_one_account_number_remain_separate() {
    let node = Node::new().await;
    let claim = async |claim: Claim| stored(&node, claim.text(), "Claim").await;
    let later = Claim { day: "20261015", amount: 60, ..CLAIM };
    let (first, second) = (claim(CLAIM).await, claim(later).await);
    let other_member = claim(Claim { member: "M2", ..CLAIM }).await;
    assert!(first != second && first != other_member && second != other_member);
    assert_eq!(stored(&node, later.text().replace("*B1*", "*B2*"), "Claim").await, second);

    let moved = Claim { day: "20261020", frequency: '7', prior: "ICN1", ..CLAIM };
    upload(&node, moved.text()).await.refused(409, "MED-PAT-010");
    let benefit = stored(&node, payment("20261001", 100, "ICN1"), "ExplanationOfBenefit").await;
    assert_eq!(read(&node, &benefit).await["claim"]["reference"], first);
    assert_eq!(claim(moved).await, first, "found by the payer claim control number");

    assert_eq!(claim(Claim { frequency: '8', prior: "ICN2", ..later }).await, second);
    assert_eq!(read(&node, &second).await["status"], "cancelled");
    assert_eq!(read(&node, &first).await["status"], "active");
}

#[tokio::test]
async fn a_payment_that_precedes_its_claim_settles_that_claim() {
    let node = Node::new().await;
    let first = stored(&node, CLAIM.text(), "Claim").await;
    stored(&node, payment("20261015", 60, "ICN2"), "ExplanationOfBenefit").await;
    stored(&node, Claim { day: "20261015", amount: 60, ..CLAIM }.text(), "Claim").await;
    let pays = [("x-medulla-principal", "office:kim"), ("x-medulla-purpose", "HPAYMT")];
    let listed = node.send("GET", "/api/v1/claims/unpaid", &pays, "").await.expect(200);
    let [unpaid] = listed.list("/unpaid") else { panic!("{}", listed.text) };
    assert!(first.ends_with(unpaid["claim"].as_str().unwrap()), "{unpaid}");
}

#[tokio::test]
async fn a_document_entry_follows_a_merge() {
    let node = Node::new().await;
    let problem = stored(&node, document("A", "N", ""), "Condition").await;
    let retired = read(&node, &problem).await["subject"]["reference"].clone();
    let survivor = json!({
        "resourceType": "Patient", "id": "b",
        "identifier": [{ "system": "urn:oid:1.2.9", "value": "B" }],
        "name": [{ "family": "Wren", "given": ["Ida"] }], "birthDate": "1980-01-01",
        "link": [{ "type": "replaces", "other": { "reference": retired } }],
    });
    node.put("/fhir/Patient/b", &survivor).await.expect(201);
    let resolved = document("B", "N", r#"<high value="20261101"/>"#);
    assert_eq!(stored(&node, resolved, "Condition").await, problem);
    let condition = read(&node, &problem).await;
    assert_eq!(condition["abatementDateTime"], "2026-11-01");
    assert_eq!(condition["subject"]["reference"], retired, "an unmerge would separate it again");
}

#[tokio::test]
async fn a_claim_outside_a_transaction_set_is_quarantined_loss_1() {
    let node = Node::new().await;
    let damaged = Claim { member: "M2", ..CLAIM }.text().replace("~ST*837", "~XT*837");
    let answer = upload(&node, CLAIM.text() + &damaged).await.expect(200);
    assert_eq!(answer.at("/left_out/0/code"), "MED-FILE-006");
    assert_eq!(answer.list("/quarantined").len(), 1);
}

#[tokio::test]
async fn another_side_or_a_void_of_another_service_is_another_claim() {
    let node = Node::new().await;
    let claim = async |claim: Claim, service: &str| {
        stored(&node, claim.text().replace("99213", service), "Claim").await
    };
    let left = claim(CLAIM, "73030:LT").await;
    assert_ne!(claim(CLAIM, "73030:RT").await, left);
    let void = Claim { day: "20261110", frequency: '8', prior: "ICN9", ..CLAIM };
    assert_ne!(claim(void, "80053").await, left);
    assert_eq!(read(&node, &left).await["status"], "active");
}

#[tokio::test]
async fn an_original_that_bills_anything_else_is_another_claim() {
    let node = Node::new().await;
    let changes = [
        ("99213", "99213"),
        ("99213", "99213:76"),
        ("99213", "99213:RH"),
        ("99213", "99213:HR"),
        ("*100*", "*90*"),
        ("ABK:I10", "ABK:R05"),
        ("HI*ABK:I10~", "HI*ABK:I10~NM1*82*1*ONE*DOC****XX*1111111112~"),
        ("HI*ABK:I10~", "HI*ABK:I10~NM1*82*1*TWO*DOC****XX*1497758544~"),
        ("D8*20261001~", "D8*20261001~LIN**N4*00002143380~"),
        ("D8*20261001~", "D8*20261001~LIN**N4*00409123401~"),
    ];
    let mut claims = Vec::new();
    for (from, to) in changes {
        let count = 15 + to.matches('~').count() - from.matches('~').count();
        let text = CLAIM.text().replace(from, to).replace("~SE*15*", &format!("~SE*{count}*"));
        let claim = stored(&node, text.clone(), "Claim").await;
        assert_eq!(stored(&node, text.replace("*B1*", "*B2*"), "Claim").await, claim, "{to}");
        assert!(!claims.contains(&claim), "{to}");
        claims.push(claim);
    }
}

#[tokio::test]
async fn id_shared_by_results_of_two_patients_cannot_be_read() {
    let node = Node::new().await;
    for (mrn, pulse) in [(1, 61), (2, 62)] {
        let message = format!(
            "MSH|^~\\&|MON|NORTH|||20261120090000||ORU^R01|{mrn}|P|2.5.1\r\
             PID|1||{mrn}^^^NORTH^MR\rOBR|1||F1|8867-4^Pulse^LN|||20261120080000\r\
             OBX|1|NM|8867-4^Pulse^LN||{pulse}|/min|||||F\r"
        );
        let caller = Caller::unproven("monitor", "TREAT");
        node_hl7::message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    }
    for (mrn, pulse) in [(1, 61), (2, 62)] {
        let search = format!("/fhir/Observation?patient=NORTH.{mrn}");
        let found = node.get(&search).await.expect(200);
        let id = found.at("/entry/0/resource/id").as_str().unwrap();
        let found = node.get(&format!("{search}&_id={id}")).await.expect(200);
        assert_eq!(found.at("/entry/0/resource/valueQuantity/value"), pulse);
        for rest in ["", "/_history", "/_history/1"] {
            node.get(&format!("/fhir/Observation/{id}{rest}")).await.refused(409, "MED-PAT-010");
        }
    }
}

/// Builds a document with the given number and date, containing one result with a fixed id.
fn result_document(number: u32, day: &str, value: u32, header: &str) -> String {
    let result = format!(
        r#"<entry><observation classCode="OBS" moodCode="EVN">
          <templateId root="2.16.840.1.113883.10.20.22.4.2"/><id root="1.2.6" extension="1"/>
          <code code="3040-3" codeSystem="2.16.840.1.113883.6.1"/><statusCode code="completed"/>
          <effectiveTime value="{day}"/><value xsi:type="PQ" value="{value}" unit="U/L"/>
        </observation></entry></section>"#
    );
    document("A", "N", "")
        .replace(r#""1.2.8" extension="A""#, &format!(r#""1.2.8" extension="{number}""#))
        .replace("20261120", &format!("202611{number}"))
        .replace("</recordTarget>", &format!("</recordTarget>{header}"))
        .replace("</section>", &result)
}

#[tokio::test]
async fn an_entry_id_of_another_day_is_another_result_unless_the_document_is_replaced() {
    let node = Node::new().await;
    let result = async |number, (day, value), header| {
        stored(&node, result_document(number, day, value, header), "Observation").await
    };
    let first = result(10, ("20261001", 40), "").await;
    let second = result(11, ("20261002", 50), "").await;
    assert_ne!(first, second);
    assert_eq!(result(12, ("20261001", 41), "").await, first);
    let replaces = r#"<relatedDocument typeCode="RPLC"><parentDocument>
        <id root="1.2.8" extension="11"/></parentDocument></relatedDocument>"#;
    assert_eq!(result(13, ("20261003", 50), replaces).await, second);
}

#[tokio::test]
async fn a_retracted_document_leaves_the_entries_of_other_documents_pat_15() {
    for selected in ["DocumentReference", "Composition"] {
        let node = Node::new().await;
        let text = |number, value| result_document(number, "20261001", value, "");
        let first = stored(&node, text(10, 40), selected).await;
        let result = stored(&node, text(10, 40), "Observation").await;
        let second = stored(&node, text(11, 400), selected).await;
        let subject = read(&node, &result).await["subject"]["reference"].clone();
        let patient = subject.as_str().unwrap().strip_prefix("Patient/").unwrap();
        let retract = async |item: &str| {
            let request = json!({ "patient": patient, "items": [item], "reason": "Misfiled" });
            node.post("/api/v1/corrections/retract", &request).await.expect(200);
        };
        retract(&second).await;
        // Resending the same file is a duplicate, which stores nothing.
        upload(&node, text(11, 400)).await.expect(200);
        assert_eq!(read(&node, &result).await["valueQuantity"]["value"], 40);
        retract(&first).await;
        node.get(&format!("/fhir/{result}")).await.expect(410);
    }
}

#[tokio::test]
async fn two_documents_in_one_file_are_quarantined_loss_1() {
    let node = Node::new().await;
    let answer = upload(&node, document("A", "N", "") + &document("B", "N", "")).await;
    assert!(answer.text.contains("one document per file"), "{}", answer.text);
    assert_eq!(node.get("/api/v1/quarantine").await.list("/items").len(), 1);
}
