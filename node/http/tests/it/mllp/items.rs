//! Matching of orders, allergies and similar items: one item never overwrites another, and updates
//! reach the right item, even across patient merges.

use node_hl7::message::{ReplayOutcome, replay};
use schema_types::measure::Measure;
use serde_json::Value;

use crate::mllp::world::{Ack, World, join, person};

/// Sends messages with increasing timestamps.
pub(super) struct Feed {
    pub(super) world: World,
    count: u32,
}

impl Feed {
    pub(super) async fn new() -> Self {
        Self { world: World::new().await, count: 0 }
    }

    pub(super) async fn exchange(
        &mut self,
        (sender, kind, mrn): (&str, &str, &str),
        segments: &[&str],
    ) -> Ack {
        self.count += 1;
        let count = self.count;
        let (sender, facility) = sender.split_once('|').unwrap_or((sender, "NORTH"));
        let msh = format!(
            "MSH|^~\\&|{sender}|{facility}|||2026112009{count:02}00||{kind}|C{count}|P|2.5.1"
        );
        let pid = format!("PID|1||{mrn}^^^NORTH^MR||Canary^Ada||19610504|F");
        self.world.client().await.exchange(&join(&[&[&*msh, &*pid], segments].concat())).await
    }

    pub(super) async fn send(&mut self, header: (&str, &str, &str), segments: &[&str]) {
        let ack = self.exchange(header, segments).await;
        assert_eq!((ack.msa().0, ack.code()), ("AA", ""), "{}", ack.0);
    }

    /// Returns one line per resource with the two elements at `pointers`, sorted.
    async fn listed(&self, mrn: &str, resource_type: &str, pointers: [&str; 2]) -> Vec<String> {
        let all = self.world.resources(&format!("NORTH.{mrn}"), resource_type).await;
        let line = |one: &Value| {
            pointers.map(|at| one.pointer(at).and_then(Value::as_str).unwrap_or("-")).join(" ")
        };
        let mut lines: Vec<String> = all.iter().map(line).collect();
        lines.sort();
        lines
    }

    async fn drugs(&self, mrn: &str) -> Vec<String> {
        let drug = "/medicationCodeableConcept/coding/0/code";
        self.listed(mrn, "MedicationRequest", [drug, "/status"]).await
    }

    async fn orders(&self) -> Vec<String> {
        self.listed("1", "ServiceRequest", ["/code/coding/0/code", "/status"]).await
    }
}

const DIGOXIN: &str = "RXE||DIG^Digoxin^L|125||ug";
const INSULIN: &str = "RXE||INS^Insulin^L|8||U";
const SODIUM: &str = "OBR|1|77||NA1^Sodium^L";
const LIPASE: &str = "OBR|2|77||LIP^Lipase^L";

#[tokio::test]
async fn prescriptions_of_two_systems_with_one_number_stay_apart() {
    for (first, second) in [("5^CARDIO", "5^ENDO"), ("5", "5")] {
        let mut feed = Feed::new().await;
        feed.send(("CARDIO", "RDE^O11", "1"), &[&format!("ORC|NW|{first}"), DIGOXIN]).await;
        feed.send(("ENDO", "RDE^O11", "1"), &[&format!("ORC|NW|{second}"), INSULIN]).await;
        assert_eq!(feed.drugs("1").await, ["DIG active", "INS active"]);
        let ack = feed.exchange(("OTHER", "ORM^O01", "1"), &["ORC|DC|5"]).await;
        assert_eq!((ack.msa().0, ack.code()), ("AE", "MED-PAT-010"), "{}", ack.0);
        assert_eq!(feed.world.quarantined().await.len(), 1);
        let given = [&format!("ORC|RE|{second}"), "RXA|0|1|20261120093000||INS^Insulin^L|8|U"];
        feed.send(("MAR", "RAS^O17", "1"), &given).await;
        feed.send(("ENDO", "ORM^O01", "1"), &[&format!("ORC|DC|{second}")]).await;
        assert_eq!(feed.drugs("1").await, ["DIG active", "INS stopped"]);
        let dose = feed.world.resources("NORTH.1", "MedicationAdministration").await.remove(0);
        let requests = feed.world.resources("NORTH.1", "MedicationRequest").await;
        let insulin = requests.iter().find(|one| one["status"] == "stopped").unwrap();
        let insulin = format!("MedicationRequest/{}", insulin["id"].as_str().unwrap());
        assert_eq!(dose["request"]["reference"], insulin);
    }
}

#[tokio::test]
async fn changed_or_encoded_prescription_is_not_duplicated() {
    let mut feed = Feed::new().await;
    feed.send(("CPOE", "OMP^O09", "1"), &["ORC|NW|5^CPOE", "RXO|DIG^Digoxin^L|125||ug"]).await;
    let encoded = ["ORC|NW|5^CPOE|90^RX", "RXE||0173^Lanoxin^NDC|125||ug"];
    feed.send(("RX", "RDE^O11", "1"), &encoded).await;
    feed.send(("RX", "RDE^O11", "1"), &["ORC|XO||90^RX", "RXE||0527^Digox^NDC|250||ug"]).await;
    assert_eq!(feed.drugs("1").await, ["0527 active"]);
}

#[tokio::test]
async fn tests_under_one_number_are_cancelled_and_completed_separately() {
    let mut feed = Feed::new().await;
    let order = ["ORC|NW|77", SODIUM, "ORC|NW|77", LIPASE];
    for _ in 0..2 {
        feed.send(("CPOE", "ORM^O01", "1"), &order).await;
    }
    feed.send(("CPOE", "ORM^O01", "1"), &["ORC|NW|77", "OBR|1|77||CRP^C-reactive protein^L"]).await;
    let result = [
        &format!("{LIPASE}|||20261120080000{}F", "|".repeat(18)),
        "OBX|1|NM|LIP^Lipase^L||40|U/L|||||F",
    ];
    feed.send(("LAB", "ORU^R01", "1"), &result).await;
    feed.send(("CPOE", "ORM^O01", "1"), &["ORC|CA|77", "OBR|1|77||CRP^CRP^L"]).await;
    assert_eq!(feed.orders().await, ["CRP revoked", "LIP completed", "NA1 active"]);
}

#[tokio::test]
async fn a_cancellation_without_a_service_applies_to_the_whole_order() {
    let mut feed = Feed::new().await;
    feed.send(("CPOE", "ORM^O01", "1"), &["ORC|NW|77", SODIUM, "ORC|NW|77", LIPASE]).await;
    feed.send(("LAB", "ORM^O01", "1"), &["ORC|SC|77|||IP", LIPASE]).await;
    feed.send(("CPOE", "ORM^O01", "1"), &["ORC|CA|77"]).await;
    assert_eq!(feed.orders().await, ["LIP revoked", "NA1 revoked"]);
}

#[tokio::test]
async fn allergies_under_one_code_are_distinguished_by_their_text() {
    let mut feed = Feed::new().await;
    let (kiwi, nickel) = ("AL1|1|FA|UNK^Kiwi^L", "AL1|2|MA|UNK^Nickel^L");
    feed.send(("ADT", "ADT^A28", "1"), &[kiwi, nickel, "AL1|3|DA|PCN^Penicillin^L"]).await;
    feed.send(("ADT", "ADT^A31", "1"), &[nickel, "AL1|2|DA|PCN^Penicillins^L"]).await;
    feed.send(("ADT", "ADT^A60", "1"), &["IAM|1|MA|UNK^Nickel^L|||D"]).await;
    let pointers = ["/code/coding/0/display", "/verificationStatus/coding/0/code"];
    let allergies = feed.listed("1", "AllergyIntolerance", pointers).await;
    assert_eq!(allergies, ["Kiwi -", "Nickel entered-in-error", "Penicillins -"]);
}

#[tokio::test]
async fn documents_of_two_senders_with_one_number_stay_apart() {
    let mut feed = Feed::new().await;
    let txa = "TXA|1|CN||||||||||300";
    feed.send(("CARDIO", "MDM^T02", "1"), &[txa, "OBX|1|TX|N^Note||Sinus rhythm"]).await;
    feed.send(("ENDO", "MDM^T02", "1"), &[txa, "OBX|1|TX|N^Note||Euthyroid"]).await;
    feed.send(("ENDO", "MDM^T11", "1"), &[txa]).await;
    let documents = feed.listed("1", "DocumentReference", ["/meta/source", "/status"]).await;
    let expected = ["CARDIO%7CNORTH current", "ENDO%7CNORTH entered-in-error"];
    assert_eq!(documents, expected.map(|line| format!("urn:medulla:source:{line}")));
}

#[tokio::test]
async fn results_of_two_patients_with_one_filler_number_have_different_ids() {
    let mut feed = Feed::new().await;
    let result = ["OBR|1||F1|LIP^Lipase^L|||20261120080000", "OBX|1|NM|LIP^Lipase^L||40|U/L|||||F"];
    let mut references = Vec::new();
    for mrn in ["1", "2", "2"] {
        feed.send(("LAB", "ORU^R01", mrn), &result).await;
        let reports = feed.world.resources(&format!("NORTH.{mrn}"), "DiagnosticReport").await;
        references.push(reports[0]["result"].clone());
    }
    assert_ne!(references[0], references[1]);
    assert_eq!(references[1], references[2]);
}

#[tokio::test]
async fn items_follow_chains_of_merges_and_an_unmerge() {
    let mut feed = Feed::new().await;
    feed.send(("RX", "RDE^O11", "1"), &["ORC|NW|5^RX", DIGOXIN]).await;
    feed.send(("RX", "RDE^O11", "3"), &["ORC|NW|6^RX", INSULIN]).await;
    for (survivor, retired) in [("2", "1"), ("3", "2")] {
        feed.send(("ADT", "ADT^A40", survivor), &[&format!("MRG|{retired}^^^NORTH^MR")]).await;
        feed.world.settled(&format!("NORTH.{retired}"), |state| state.merged_into.is_some()).await;
    }
    feed.send(("RX", "RDE^O11", "3"), &["ORC|HD|5^RX", DIGOXIN]).await;
    feed.send(("RX", "ORM^O01", "1"), &["ORC|DC|6^RX"]).await;
    assert_eq!(feed.drugs("1").await, ["DIG on-hold"]);
    assert_eq!(feed.drugs("3").await, ["INS stopped"]);
    feed.send(("ADT", "ADT^A37", "3"), &["PID|2||2^^^NORTH^MR"]).await;
    feed.send(("RX", "RDE^O11", "3"), &["ORC|NW|5^RX", DIGOXIN]).await;
    assert_eq!(feed.drugs("1").await, ["DIG on-hold"], "the records are separate again");
    feed.send(("RX", "RDE^O11", "2"), &["ORC|DC|5^RX", DIGOXIN]).await;
    assert_eq!(feed.drugs("1").await, ["DIG stopped"]);
    assert_eq!(feed.drugs("3").await, ["DIG active", "INS stopped"]);
    feed.world.verify_audit().await;
}

#[tokio::test]
async fn a_stop_that_names_another_drug_never_overwrites() {
    let mut feed = Feed::new().await;
    feed.send(("RX", "RDE^O11", "1"), &["ORC|NW|5^RX", DIGOXIN]).await;
    let ack = feed.exchange(("RX", "RDE^O11", "1"), &["ORC|DC|5^RX", INSULIN]).await;
    assert_eq!((ack.msa().0, ack.code()), ("AE", "MED-PAT-010"), "{}", ack.0);
    assert_eq!(feed.drugs("1").await, ["DIG active"]);
    feed.send(("RX", "RDE^O11", "1"), &["ORC|DC|5^RX", "RXE||0173^Lanoxin^NDC|125||ug"]).await;
    assert_eq!(feed.drugs("1").await, ["DIG stopped"]);
}

#[tokio::test]
async fn a_bare_number_of_another_facility_is_another_order() {
    let mut feed = Feed::new().await;
    feed.send(("WARD", "RDE^O11", "1"), &["ORC|NW|5^WARD", DIGOXIN]).await;
    let ack = feed.exchange(("ONC|SOUTH", "ORM^O01", "1"), &["ORC|DC|5"]).await;
    assert_eq!((ack.msa().0, ack.code()), ("AE", "MED-PAT-010"), "{}", ack.0);
    feed.send(("ONC|SOUTH", "RDE^O11", "1"), &["ORC|NW|5", DIGOXIN]).await;
    feed.send(("ONC|SOUTH", "ORM^O01", "1"), &["ORC|DC|5"]).await;
    assert_eq!(feed.drugs("1").await, ["DIG active", "DIG stopped"]);
}

#[tokio::test]
async fn results_follow_a_merge_in_both_directions() {
    for (holder, other) in [("1", "2"), ("2", "1")] {
        let mut feed = Feed::new().await;
        let obr = "OBR|1||F1|2823-3^Potassium^LN|||20261120080000";
        let obx = |value: &str, status: &str| {
            format!("OBX|1|NM|2823-3^Potassium^LN||{value}|mmol/L|||||{status}")
        };
        feed.send(("ADT", "ADT^A28", other), &[]).await;
        feed.send(("LAB", "ORU^R01", holder), &[obr, &obx("6.8", "F")]).await;
        feed.send(("ADT", "ADT^A40", "2"), &["MRG|1^^^NORTH^MR"]).await;
        feed.world.settled("NORTH.1", |state| state.merged_into.is_some()).await;
        feed.send(("LAB", "ORU^R01", other), &[obr, &obx("6.8", "F")]).await;
        feed.send(("LAB", "ORU^R01", other), &[obr, &obx("4.1", "C")]).await;
        for (mrn, expected) in [(holder, &["4.1"][..]), (other, &[])] {
            let state = feed.world.state(&format!("NORTH.{mrn}")).await;
            let values =
                state.measures.get(&Measure::Potassium).into_iter().flat_map(|all| all.iter());
            assert_eq!(
                values.map(|one| one.value.to_string()).collect::<Vec<_>>(),
                expected,
                "{mrn}"
            );
        }
        let reports = feed.world.resources(&format!("NORTH.{holder}"), "DiagnosticReport").await;
        assert_eq!(reports[0]["result"].as_array().unwrap().len(), 1);
    }
}

#[tokio::test]
async fn a_procedure_in_an_adt_message_is_stored_once() {
    let mut feed = Feed::new().await;
    for _ in 0..2 {
        let segments = ["PV1|1|I", "PR1|1||0FT44ZZ^Cholecystectomy^I10P||20261119101500"];
        feed.send(("ADT", "ADT^A08", "1"), &segments).await;
    }
    let procedures = feed.listed("1", "Procedure", ["/code/coding/0/code", "/status"]).await;
    assert_eq!(procedures, ["0FT44ZZ completed"]);
}

#[tokio::test]
async fn a_continuation_stays_in_quarantine_until_it_is_stored_loss_1() {
    let mut feed = Feed::new().await;
    let report =
        ["OBR|1||F1|PATH^Pathology^L", "OBX|1|TX|PATH^Pathology^L||Margins ", "ADD|involved"];
    let ack = feed.exchange(("LAB", "ORU^R01", "1"), &report).await;
    assert!(ack.0.contains("ADD"), "{}", ack.0);
    let (world, caller) = (&feed.world, person());
    for _ in 0..2 {
        let record = world.quarantined().await.remove(0);
        let replayed = replay(&world.gateway, &caller, record, None).await.unwrap();
        assert!(matches!(replayed, ReplayOutcome::Refused { .. }), "{replayed:?}");
    }
    let record = world.quarantined().await.remove(0);
    let joined = String::from_utf8(world.raw(&record).await).unwrap().replace("\rADD|", "");
    let replayed = replay(&world.gateway, &caller, record, Some(joined.into_bytes())).await;
    assert_eq!(replayed.unwrap(), ReplayOutcome::Accepted);
}

#[tokio::test]
async fn an_allergy_without_a_number_stays_in_the_addressed_record() {
    let mut feed = Feed::new().await;
    feed.send(("ADT", "ADT^A60", "1"), &["IAM|1|DA|PCN^Penicillin^L|MI|Rash|A"]).await;
    feed.send(("ADT", "ADT^A40", "2"), &["MRG|1^^^NORTH^MR"]).await;
    feed.world.settled("NORTH.1", |state| state.merged_into.is_some()).await;
    feed.send(("ADT", "ADT^A31", "2"), &["AL1|1|DA|PCN^Penicillin^L|SV|Shock"]).await;
    feed.exchange(("ADT", "ADT^A60", "2"), &["IAM|1|DA|PCN^Penicillin^L|||D"]).await;
    assert_eq!(feed.world.quarantined().await.len(), 1);
    let pointers = ["/reaction/0/severity", "/verificationStatus/coding/0/code"];
    for (mrn, expected) in [("1", "mild -"), ("2", "severe entered-in-error")] {
        assert_eq!(feed.listed(mrn, "AllergyIntolerance", pointers).await, [expected]);
    }
}

#[tokio::test]
async fn a_credit_is_stored_beside_its_charge() {
    let mut feed = Feed::new().await;
    for (kind, quantity) in [("CG", "5"), ("CR", "1"), ("CD", "2"), ("CD", "-2"), ("CG", "5")] {
        let ft1 = format!("FT1|1|T1||20261119||{kind}|X^Visit^L|||{quantity}");
        feed.send(("BILL", "DFT^P03", "1"), &[&ft1]).await;
    }
    let charges = feed.world.resources("NORTH.1", "ChargeItem").await;
    let quantities = charges.iter().map(|one| one["quantity"]["value"].as_i64().unwrap());
    assert_eq!((charges.len(), quantities.sum::<i64>()), (3, 2));
}

#[tokio::test]
async fn a_control_specimen_is_test_data() {
    let mut feed = Feed::new().await;
    let (obr, obx) = ("OBR|1||F1|LIP^Lipase^L", "OBX|1|NM|LIP^Lipase^L||40|U/L|||||F");
    let in_obr = format!("{obr}|||||||||||SER^^^^^^C");
    for segments in [[obr, obx, "SPM|1|||SER|||||||Q"], [&in_obr, obx, "NTE|1"]] {
        let ack = feed.exchange(("LAB", "ORU^R01", "1"), &segments).await;
        assert_eq!((ack.msa().0, ack.code()), ("AR", "MED-HL7-014"), "{}", ack.0);
    }
    assert_eq!(feed.world.quarantined().await.len(), 2);
    feed.send(("LAB", "ORU^R01", "1"), &[obr, obx, "SPM|1|||SER|||||||P"]).await;
}

#[tokio::test]
async fn a_stop_may_name_the_ordered_drug_or_another_strength() {
    let ordered = "RXO|LAN^Lanoxin^L|125||ug";
    for number in ["5^CPOE", "5"] {
        let mut feed = Feed::new().await;
        let orc = |control: &str| format!("ORC|{control}|{number}");
        feed.send(("CPOE", "RDE^O11", "1"), &[&orc("NW"), ordered, DIGOXIN]).await;
        feed.send(("CPOE", "OMP^O09", "1"), &[&orc("DC"), ordered]).await;
        assert_eq!(feed.drugs("1").await, ["DIG stopped"]);
    }
    for (stored, stopped, code) in [
        ("^Senna 8", "^Senna 8 mg", "AA"),
        ("D1^Digoxin 125 ug^L", "D2^Digoxin 250 ug tablet^L", "AA"),
        ("I1^Insulin glargine^L", "I2^Insulin lispro^L", "AE"),
    ] {
        let (mut feed, header) = (Feed::new().await, ("RX", "RDE^O11", "1"));
        feed.send(header, &["ORC|NW|5^RX", &format!("RXE||{stored}")]).await;
        let ack = feed.exchange(header, &["ORC|DC|5^RX", &format!("RXE||{stopped}")]).await;
        let [drug] = &feed.drugs("1").await[..] else { panic!("{stopped}") };
        assert_eq!((ack.msa().0, drug.ends_with("stopped")), (code, code == "AA"), "{stopped}");
    }
}

#[tokio::test]
async fn a_refusal_changes_nothing_and_a_replaced_order_stops() {
    let header = ("RX", "RDE^O11", "1");
    for replaced in ["RP", "RQ", "RU"] {
        let mut feed = Feed::new().await;
        feed.send(header, &["ORC|NW|5", DIGOXIN]).await;
        let before = feed.world.resources("NORTH.1", "MedicationRequest").await;
        for refusal in ["UC", "UD", "UF", "UH", "UM", "UR", "UX", "DF"] {
            feed.send(header, &[&format!("ORC|{refusal}|5"), "RXE||DIG^Digoxin^L|500||ug"]).await;
        }
        feed.send(header, &["ORC|UX|5", INSULIN]).await;
        assert_eq!(feed.world.resources("NORTH.1", "MedicationRequest").await, before);
        feed.send(header, &[&format!("ORC|{replaced}|5"), DIGOXIN, "ORC|RO|6", INSULIN]).await;
        assert_eq!(feed.drugs("1").await, ["DIG stopped", "INS active"]);
        feed.send(header, &["ORC|UM|5|||IP", DIGOXIN]).await;
        assert_eq!(feed.drugs("1").await, ["DIG active", "INS active"]);
        feed.send(header, &["ORC|DC|5", DIGOXIN, "ORC|UA|6", INSULIN]).await;
        feed.send(header, &["ORC|UD|5", DIGOXIN]).await;
        assert_eq!(feed.drugs("1").await, ["DIG active", "INS cancelled"]);
    }
}

#[tokio::test]
async fn an_addendum_under_the_number_of_its_document_keeps_both_texts() {
    let mut feed = Feed::new().await;
    let txa = "TXA|1|CN||||||||||300";
    for (kind, text) in [("MDM^T02", "one"), ("MDM^T06", "two"), ("MDM^T06", "two")] {
        feed.send(("DOC", kind, "1"), &[txa, &format!("OBX|1|TX|N^Note||{text}")]).await;
    }
    feed.send(("DOC", "MDM^T05", "1"), &[txa]).await;
    let pointers = ["/content/0/attachment/data", "/content/1/attachment/data"];
    assert_eq!(feed.listed("1", "DocumentReference", pointers).await, ["b25l dHdv"]);
    let documents = feed.world.resources("NORTH.1", "DocumentReference").await;
    assert_eq!(documents[0]["content"].as_array().unwrap().len(), 2);
}
