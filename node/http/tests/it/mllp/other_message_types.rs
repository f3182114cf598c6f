//! Vaccinations, appointments, documents, billing, problems and master files.

use schema_types::measure::Measure;
use serde_json::Value;

use crate::mllp::world::{Ack, PID, PV1, World, join};

fn message(kind: &str, number: u32, segments: &[&str]) -> Vec<u8> {
    let at = format!("2026112010{number:02}00");
    let msh = format!("MSH|^~\\&|HIS|NORTH|MED|NORTH|{at}||{kind}|D{number}|P|2.5.1");
    join(&[&[&*msh], segments].concat())
}

async fn taken(world: &World, bytes: &[u8]) -> Ack {
    let ack = world.client().await.exchange(bytes).await;
    assert_eq!(ack.msa().0, "AA", "{}", ack.0);
    ack
}

async fn all(world: &World, resource_type: &str) -> Vec<Value> {
    world.resources("NORTH.4711", resource_type).await
}

#[tokio::test]
async fn vaccination_is_stored_with_its_observations() {
    let world = World::new().await;
    let vaccination = message(
        "VXU^V04^VXU_V04",
        1,
        &[
            PID,
            "ORC|RE||IZ-1^NDA",
            "RXA|0|1|20261119||140^Influenza^CVX|0.5|mL^^UCUM||00^new^NIP001||||||LOT7|||||CP|A",
            "RXR|IM^^HL70162|LD^^HL70163",
            "OBX|1|CE|64994-7^Funding^LN|1|V05^VFC^HL70064||||||F",
            "OBX|2|CE|30956-7^Type^LN|2|88^Influenza^CVX||||||F",
            "OBX|3|TS|29768-9^Published^LN|2|20260702||||||F",
            "OBX|4|NM|8310-5^Temperature^LN|3|38.4|Cel|||||F|||20261119090000",
        ],
    );
    taken(&world, &vaccination).await;
    let given = all(&world, "Immunization").await.remove(0);
    assert_eq!(given["status"], "completed");
    assert_eq!(given["lotNumber"], "LOT7");
    assert_eq!(given["programEligibility"][0]["coding"][0]["code"], "V05");
    assert_eq!(given["education"][0]["publicationDate"], "2026-07-02");
    let state = world.state("NORTH.4711").await;
    assert_eq!(state.measures[&Measure::BodyTemperature].len(), 1, "a fever reaches the chart");
    assert_eq!(world.quarantined().await.len(), 0);
}

#[tokio::test]
async fn cancelled_appointment_is_not_reinstated() {
    let world = World::new().await;
    let pid = PID.to_owned();
    let appointment = |kind: &str, number, state: &str| {
        let sch =
            format!("SCH|A1^HIS|B1^SCHED|||||||30|min|^^^20261201090000+0000||||||||||||||{state}");
        let place = "AIL|1||W2^R4^^NORTH";
        message(kind, number, &[&sch, &pid, "RGS|1", "AIS|1||76164006^Biopsy^SCT", place])
    };
    taken(&world, &appointment("SIU^S12", 2, "Booked")).await;
    let booked = all(&world, "Appointment").await.remove(0);
    assert_eq!(booked["status"], "booked");
    assert_eq!(booked["start"], "2026-12-01T09:00:00Z");
    assert_eq!(booked["end"], "2026-12-01T09:30:00Z");
    assert_eq!(booked["participant"][0]["actor"]["reference"], "Patient/NORTH.4711");
    assert!(booked["participant"][1]["actor"]["reference"].is_string(), "{booked}");
    taken(&world, &appointment("SIU^S15", 5, "Booked")).await;
    taken(&world, &appointment("SIU^S14", 3, "Booked")).await;
    let appointments = all(&world, "Appointment").await;
    assert_eq!(appointments.len(), 1);
    assert_eq!(appointments[0]["status"], "cancelled");
}

#[tokio::test]
async fn document_is_stored_replaced_and_cancelled() {
    let world = World::new().await;
    let txa = |number: &str, parent: &str| {
        format!("TXA|1|DS^Summary|TX||77^Tell^W|20261120090000||||||{number}|{parent}||||LA||AV")
    };
    let first = txa("DOC1", "");
    let text = ["OBX|1|TX|18842-5^Summary^LN||Seen in good health.", "OBX|2|TX|||Home today."];
    taken(&world, &message("MDM^T02", 1, &[PID, PV1, &first, text[0], text[1]])).await;
    let document = all(&world, "DocumentReference").await.remove(0);
    assert_eq!(document["docStatus"], "final");
    assert_eq!(document["content"].as_array().unwrap().len(), 1, "{document}");
    assert_eq!(document["context"]["encounter"][0]["reference"], "Encounter/NORTH.V900");
    assert_eq!(world.state("NORTH.4711").await.resources.len(), 2, "its lines are no results");
    let second = txa("DOC2", "DOC1");
    let file = "OBX|1|ED|18842-5^Summary^LN||^AP^PDF^Base64^JVBERi0xLjc=";
    taken(&world, &message("MDM^T10", 2, &[PID, PV1, &second, file])).await;
    let documents = all(&world, "DocumentReference").await;
    let by = |number: &str| {
        let has = |one: &&Value| one["masterIdentifier"]["value"] == number;
        documents.iter().find(has).unwrap()
    };
    assert_eq!(by("DOC1")["status"], "superseded");
    let replaced = &by("DOC2")["relatesTo"][0];
    assert_eq!(replaced["code"], "replaces");
    let id = by("DOC1")["id"].as_str().unwrap();
    assert_eq!(replaced["target"]["reference"], format!("DocumentReference/{id}"));
    assert_eq!(by("DOC2")["content"][0]["attachment"]["contentType"], "application/pdf");
}

#[tokio::test]
async fn charges_accounts_problems_and_referrals() {
    let world = World::new().await;
    let pid = format!("{PID}||||||||||ACC5^^^NORTH^AN");
    let charge = "FT1|1|T9||20261119|20261119|CG|99213^Visit^CPT|||2|150.00&EUR";
    let payment = "FT1|2|T10||20261119|20261119|PY|PAY^Payment|||1|50.00&EUR";
    let diagnosis = "DG1|1||I10^Hypertension^I10C";
    taken(&world, &message("DFT^P03", 1, &[&pid, PV1, charge, payment, diagnosis])).await;
    let charged = all(&world, "ChargeItem").await;
    assert_eq!(charged.len(), 1, "a payment is not a charge");
    assert_eq!(charged[0]["priceOverride"]["value"].to_string(), "150.00");
    assert_eq!(all(&world, "Condition").await.len(), 1);
    let account = all(&world, "Account").await.remove(0);
    let id = account["id"].as_str().unwrap();
    assert_eq!(charged[0]["account"][0]["reference"], format!("Account/{id}"));
    let problem = "PRB|AD|20261119|K80.00^Cholelithiasis^I10|B7||||||||||active";
    taken(&world, &message("PPR^PC1", 2, &[PID, PV1, problem, "GOL|AD|20261119|^Walk again|G7"]))
        .await;
    taken(
        &world,
        &message("PPR^PC3", 3, &[PID, PV1, "PRB|DE|20261120|K80.00^Cholelithiasis^I10|B7"]),
    )
    .await;
    let conditions = all(&world, "Condition").await;
    let deleted =
        |one: &&Value| one["verificationStatus"]["coding"][0]["code"] == "entered-in-error";
    let deleted = conditions.iter().find(deleted).unwrap();
    assert_eq!(deleted.get("clinicalStatus"), None);
    assert_eq!(all(&world, "Goal").await[0]["description"]["text"], "Walk again");
    let referral = "RF1|P|R||||R1^HIS||20261201";
    let to = "PRD|RT|McWilliams^Paul";
    taken(&world, &message("REF^I12", 4, &[referral, to, PID, diagnosis])).await;
    let referred = all(&world, "ServiceRequest").await.remove(0);
    assert_eq!(referred["performer"][0]["display"], "Paul McWilliams");
    world.verify_audit().await;
}

#[tokio::test]
async fn master_files_create_staff_and_locations() {
    let world = World::new().await;
    let order = "ORC|NW|P1^HIS||||||||||77^Tell";
    taken(&world, &message("ORM^O01", 1, &[PID, order, "OBR|1|||X^X"])).await;
    let requester = all(&world, "ServiceRequest").await.remove(0);
    let requester = requester["requester"]["reference"].as_str().unwrap().to_owned();
    let staff = "STF||77^^^^EI|Tell^Wilma^^^Dr||F|19700101|A|||^WPN^PH^^^555^1234";
    let master = ["MFI|STF||UPD|||AL", "MFE|MUP|||77", staff];
    let bytes = message("MFN^M02", 2, &master);
    taken(&world, &bytes).await;
    taken(&world, &bytes).await;
    let (kind, id) = requester.split_once('/').unwrap();
    let directory = world.gateway.directory_of(kind, id);
    let found = world.resources_of(&directory, kind).await;
    let known = found.iter().find(|one| one["id"] == id).unwrap();
    assert_eq!(known["name"][0]["given"][0], "Wilma");
    assert_eq!(known["birthDate"], "1970-01-01");
}

#[tokio::test]
async fn message_for_an_unidentifiable_patient_is_quarantined() {
    let world = World::new().await;
    let bytes = message("ORM^O01", 1, &["PID|1||", "ORC|NW|P1", "OBR|1|||X^X"]);
    let ack = world.client().await.exchange(&bytes).await;
    assert_eq!((ack.msa().0, ack.code()), ("AE", "MED-HL7-009"), "{}", ack.0);
    assert_eq!(world.quarantined().await[0].location, "PID-3");
    // The unreadable field is quarantined with its location. The rest of the message is applied.
    let txa = "TXA|1|DS|AP|||||||||DOC1";
    let broken = "OBX|1|ED|X^X||^AP^PDF^Base64^%%%";
    let ack = taken(&world, &message("MDM^T02", 2, &[PID, txa, broken])).await;
    assert!(ack.0.contains("quarantine"), "{}", ack.0);
    assert_eq!(world.quarantined().await[1].location, "OBX[1]-5");
    assert_eq!(all(&world, "DocumentReference").await.len(), 1);
}
