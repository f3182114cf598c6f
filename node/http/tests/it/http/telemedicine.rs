//! Telemedicine over FHIR: remote patient monitoring, questionnaire responses, appointments and
//! visits.

use serde_json::{Value, json};

use super::world::{Answer, Node, bundle, created, vital};

const SDC: &str = "http://hl7.org/fhir/uv/sdc/StructureDefinition";
const DAY_SECONDS: u32 = 24 * 60 * 60;

async fn node() -> Node {
    let node = Node::new().await;
    node.register("p1").await;
    node
}

fn loinc(code: &str) -> Value {
    json!({ "coding": [{ "system": "http://loinc.org", "code": code }] })
}

fn care_plan(status: &str) -> Value {
    let every_morning =
        json!({ "repeat": { "frequency": 1, "period": 1, "periodUnit": "d", "when": ["MORN"] } });
    json!({
        "resourceType": "CarePlan",
        "id": "home",
        "status": status,
        "intent": "plan",
        "subject": { "reference": "Patient/p1" },
        "activity": [{ "detail": {
            "status": "in-progress",
            "code": loinc("85354-9"),
            "scheduledTiming": every_morning,
        } }],
    })
}

fn pressure(systolic: i64, at: &str) -> Value {
    let part = |code: &str, value: i64| {
        let quantity = json!({
            "value": value, "unit": "mmHg", "system": "http://unitsofmeasure.org", "code": "mm[Hg]",
        });
        json!({ "code": loinc(code), "valueQuantity": quantity })
    };
    json!({
        "resourceType": "Observation",
        "status": "final",
        "code": loinc("85354-9"),
        "subject": { "reference": "Patient/p1" },
        "effectiveDateTime": at,
        "component": [part("8480-6", systolic), part("8462-4", 80)],
    })
}

fn conditions(answer: &Answer) -> Vec<String> {
    let alerts = answer.list("/alerts").iter();
    alerts.map(|alert| alert["condition"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn missing_home_measurement_raises_an_alert_until_it_arrives() {
    let node = node().await;
    node.put("/fhir/CarePlan/home", &care_plan("active")).await.expect(201);
    node.advance_seconds(13 * 60 * 60);
    assert!(conditions(&node.get("/api/v1/alerts").await).is_empty(), "until 14 o'clock");
    let home = node.get("/api/v1/patients/p1/home").await.expect(200);
    let expected = home.at("/expected/0");
    assert_eq!(expected["plan"], "CarePlan/home");
    assert_eq!((&expected["count"], &expected["came"]), (&json!(1), &json!(0)));
    assert_eq!(expected["told_at"], "2026-11-23T14:00:00Z");
    assert_eq!((home.at("/paused"), &expected["missing_since"]), (&json!(false), &Value::Null));
    node.advance_seconds(60 * 60);
    let told = node.until("/api/v1/alerts", |answer| !conditions(answer).is_empty()).await;
    assert_eq!(conditions(&told), ["overdue-systolic-pressure"]);
    assert_eq!(told.at("/alerts/0/about/kind"), "overdue-result");
    assert_eq!(told.at("/alerts/0/about/measure"), "systolic-pressure");
    assert_eq!(told.at("/alerts/0/severity"), "warning");
    let home = node.get("/api/v1/patients/p1/home").await.expect(200);
    assert_eq!(home.at("/expected/0/missing_since"), told.at("/alerts/0/raised_at"));
    node.post("/fhir/Observation", &pressure(130, "2026-11-23T14:30:00Z")).await.expect(201);
    assert!(conditions(&node.get("/api/v1/alerts").await).is_empty());
    let timeline = node.get("/api/v1/patients/p1/timeline").await.expect(200);
    assert!(timeline.text.contains("expected at home and missing"), "{}", timeline.text);
    node.put("/fhir/CarePlan/home", &care_plan("completed")).await.expect(200);
    node.advance_seconds(2 * DAY_SECONDS);
    tokio::task::yield_now().await;
    assert!(conditions(&node.get("/api/v1/alerts").await).is_empty(), "no patient is waiting");
}

#[tokio::test]
async fn safety_goal_sets_a_patient_specific_limit() {
    let node = node().await;
    let goal = json!({
        "resourceType": "Goal",
        "lifecycleStatus": "active",
        "category": [{ "coding": [{
            "system": "http://terminology.hl7.org/CodeSystem/goal-category", "code": "safety",
        }] }],
        "description": { "text": "Call when above 160 twice" },
        "subject": { "reference": "Patient/p1" },
        "target": [{
            "extension": [{ "url": "urn:medulla:times-in-a-row", "valuePositiveInt": 2 }],
            "measure": loinc("8480-6"),
            "detailRange": { "high": { "value": 160, "unit": "mmHg", "code": "mm[Hg]" } },
        }],
    });
    node.post("/fhir/Goal", &goal).await.expect(201);
    for (systolic, at, alerts) in [(165, "21", 0), (170, "22", 1), (158, "23", 0)] {
        let at = format!("2026-11-22T{at}:00:00Z");
        node.post("/fhir/Observation", &pressure(systolic, &at)).await.expect(201);
        let found = conditions(&node.get("/api/v1/alerts").await);
        assert_eq!(found, vec!["limit-systolic-pressure"; alerts], "{systolic}");
        let home = node.get("/api/v1/patients/p1/home").await.expect(200);
        assert_eq!(home.at("/limits/0/crossed"), &json!(alerts == 1), "{systolic}");
        assert_eq!(
            (home.at("/limits/0/sign"), home.at("/limits/0/times")),
            (&json!("above"), &json!(2))
        );
    }
}

fn answers(points: [usize; 9]) -> Value {
    let codes = [
        "44250-9", "44255-8", "44259-0", "44254-1", "44251-7", "44258-2", "44252-5", "44253-3",
        "44260-8",
    ];
    let items = codes.iter().zip(points).map(|(code, points)| {
        let answer = ["LA6568-5", "LA6569-3", "LA6570-1", "LA6571-9"][points];
        json!({ "linkId": format!("/{code}"), "answer": [{ "valueCoding": { "code": answer } }] })
    });
    json!({
        "resourceType": "QuestionnaireResponse",
        "id": "q1",
        "status": "completed",
        "subject": { "reference": "Patient/p1" },
        "authored": "2026-11-22T20:00:00Z",
        "item": items.collect::<Vec<_>>(),
    })
}

#[tokio::test]
async fn questionnaire_is_scored_and_self_harm_alerts_immediately() {
    let node = node().await;
    let sent = answers([2, 2, 1, 1, 0, 1, 1, 0, 1]);
    node.put("/fhir/QuestionnaireResponse/q1", &sent).await.expect(201);
    let search = "/fhir/Observation?patient=p1&code=44261-6";
    let found = node.get(search).await.expect(200);
    let score = found.at("/entry/0/resource");
    assert_eq!(score["valueQuantity"]["value"], 9);
    assert_eq!(score["derivedFrom"][0]["reference"], "QuestionnaireResponse/q1");
    assert_eq!(score["performer"][0]["reference"], "Patient/p1");
    let alerts = node.get("/api/v1/alerts").await;
    assert_eq!(conditions(&alerts), ["flagged-44260-8"]);
    assert_eq!(alerts.at("/alerts/0/severity"), "critical");
    // A later response without thoughts of self-harm does not resolve the alert. Amending the
    // original response does.
    let mut later = answers([0; 9]);
    later["id"] = json!("q2");
    later["authored"] = json!("2026-11-22T22:00:00Z");
    node.put("/fhir/QuestionnaireResponse/q2", &later).await.expect(201);
    assert_eq!(conditions(&node.get("/api/v1/alerts").await).len(), 1);
    let mut corrected = answers([2, 2, 1, 1, 0, 1, 1, 0, 0]);
    corrected["status"] = json!("amended");
    node.put("/fhir/QuestionnaireResponse/q1", &corrected).await.expect(200);
    assert!(conditions(&node.get("/api/v1/alerts").await).is_empty());
    let found = node.get(search).await.expect(200);
    assert_eq!(found.at("/total"), 2, "{}", found.text);
    node.send("DELETE", "/fhir/QuestionnaireResponse/q1", super::world::TREATS, "")
        .await
        .expect(204);
    let left = node.get(&format!("{search}&status=final")).await.expect(200);
    assert_eq!(left.at("/total"), 1, "data from a deleted resource is retracted");
}

#[tokio::test]
async fn measurements_extracted_from_answers_feed_the_scores() {
    let node = node().await;
    let extract = json!([{
        "url": format!("{SDC}/sdc-questionnaire-observationExtract"),
        "valueBoolean": true,
    }]);
    let question = |link: &str, code: &str| {
        let code = json!([{ "system": "http://loinc.org", "code": code }]);
        json!({ "linkId": link, "type": "integer", "text": link, "code": code })
    };
    let form = json!({
        "resourceType": "Questionnaire",
        "url": "http://clinic.example/Questionnaire/home",
        "status": "active",
        "extension": extract,
        "item": [question("pulse", "8867-4"), question("breaths", "9279-1")],
    });
    node.post("/fhir/Questionnaire", &form).await.expect(201);
    let answer =
        |link: &str, value: i64| json!({ "linkId": link, "answer": [{ "valueInteger": value }] });
    let response = json!({
        "resourceType": "QuestionnaireResponse",
        "questionnaire": "http://clinic.example/Questionnaire/home",
        "status": "completed",
        "subject": { "reference": "Patient/p1" },
        "authored": "2026-11-22T23:00:00Z",
        "item": [answer("pulse", 135), answer("breaths", 26)],
    });
    let sent = bundle("transaction", &[created("1", &response)]);
    node.post("/fhir", &sent).await.expect(200);
    assert!(conditions(&node.get("/api/v1/alerts").await).contains(&"news2".to_owned()));
}

#[tokio::test]
async fn messages_appear_on_the_timeline() {
    let node = node().await;
    let message = json!({
        "resourceType": "Communication",
        "status": "completed",
        "subject": { "reference": "Patient/p1" },
        "sent": "2026-11-22T20:00:00Z",
        "topic": { "text": "Dizzy since the new tablets" },
        "payload": [{ "contentString": "Since Monday I am dizzy." }],
    });
    node.post("/fhir/Communication", &message).await.expect(201);
    let timeline = node.get("/api/v1/patients/p1/timeline").await.expect(200);
    assert!(timeline.text.contains("Dizzy since the new tablets"), "{}", timeline.text);
}

fn slot(start: &str, end: &str, schedule: &str) -> Value {
    json!({
        "resourceType": "Slot",
        "schedule": { "reference": format!("Schedule/{schedule}") },
        "status": "free",
        "start": format!("2026-11-24T{start}:00Z"),
        "end": format!("2026-11-24T{end}:00Z"),
    })
}

fn appointment(id: &str, slot: &str, start: &str, end: &str) -> Value {
    let who =
        |reference: &str| json!({ "actor": { "reference": reference }, "status": "accepted" });
    json!({
        "resourceType": "Appointment",
        "id": id,
        "status": "booked",
        "slot": [{ "reference": format!("Slot/{slot}") }],
        "start": format!("2026-11-24T{start}:00Z"),
        "end": format!("2026-11-24T{end}:00Z"),
        "participant": [who("Patient/p1")],
    })
}

/// Returns a node with one practitioner who has two schedules.
async fn practice() -> Node {
    let node = node().await;
    for id in ["s1", "s2"] {
        let schedule = json!({
            "resourceType": "Schedule",
            "id": id,
            "actor": [{ "reference": "Practitioner/d" }],
        });
        node.put(&format!("/fhir/Schedule/{id}"), &schedule).await.expect(201);
    }
    for (id, start, end, schedule) in [
        ("a", "09:00", "09:20", "s1"),
        ("b", "09:10", "09:30", "s2"),
        ("c", "09:20", "09:40", "s1"),
    ] {
        let mut slot = slot(start, end, schedule);
        slot["id"] = json!(id);
        node.put(&format!("/fhir/Slot/{id}"), &slot).await.expect(201);
    }
    node
}

async fn status(node: &Node, slot: &str) -> Value {
    node.get(&format!("/fhir/Slot/{slot}")).await.expect(200).at("/status").clone()
}

#[tokio::test]
async fn a_slot_can_be_booked_only_once() {
    let node = practice().await;
    let (one, other) =
        (appointment("1", "a", "09:00", "09:20"), appointment("2", "a", "09:00", "09:20"));
    let (one, other) = tokio::join!(
        node.put("/fhir/Appointment/1", &one),
        node.put("/fhir/Appointment/2", &other),
    );
    let (won, lost, winner) = if one.status == 201 { (one, other, "1") } else { (other, one, "2") };
    won.expect(201);
    lost.refused(409, "MED-APPT-001");
    assert_eq!(status(&node, "a").await, "busy");
    let mut cancelled = appointment(winner, "a", "09:00", "09:20");
    cancelled["status"] = json!("cancelled");
    node.put(&format!("/fhir/Appointment/{winner}"), &cancelled).await.expect(200);
    assert_eq!(status(&node, "a").await, "free");
    node.put("/fhir/Appointment/3", &appointment("3", "a", "09:00", "09:20")).await.expect(201);
    node.send("DELETE", "/fhir/Appointment/3", super::world::TREATS, "").await.expect(204);
    assert_eq!(status(&node, "a").await, "free");
}

#[tokio::test]
async fn batch_imports_bookings_from_another_system() {
    let node = practice().await;
    let mut busy = slot("09:00", "09:20", "s1");
    (busy["id"], busy["status"]) = (json!("a"), json!("busy"));
    node.put("/fhir/Slot/a", &busy).await.expect(200);
    node.put("/fhir/Appointment/1", &appointment("1", "a", "09:00", "09:20"))
        .await
        .refused(409, "MED-APPT-001");
    let entry = |id: &str| {
        let request = json!({ "method": "PUT", "url": format!("Appointment/{id}") });
        json!({ "resource": appointment(id, "a", "09:00", "09:20"), "request": request })
    };
    for (id, status) in [("1", "201"), ("1", "200"), ("2", "409")] {
        let answer = node.post("/fhir", &bundle("batch", &[entry(id)])).await.expect(200);
        let found = answer.at("/entry/0/response/status").as_str().unwrap();
        assert!(found.starts_with(status), "{id}: {}", answer.text);
    }
}

#[tokio::test]
async fn overlapping_appointments_of_a_participant_are_rejected() {
    let node = practice().await;
    let (first, second) =
        (appointment("1", "a", "09:00", "09:20"), appointment("2", "b", "09:10", "09:30"));
    let (one, other) = tokio::join!(
        node.put("/fhir/Appointment/1", &first),
        node.put("/fhir/Appointment/2", &second),
    );
    let mut statuses = [one.status.as_u16(), other.status.as_u16()];
    statuses.sort_unstable();
    assert_eq!(statuses, [201, 409], "{} {}", one.text, other.text);
    let (refused, slot_of, free) = match one.status.as_u16() {
        201 => (&second, slot("09:10", "09:30", "s2"), "b"),
        _ => (&first, slot("09:00", "09:20", "s1"), "a"),
    };
    let mut group = slot_of;
    (group["id"], group["overbooked"]) = (json!(free), json!(true));
    node.put(&format!("/fhir/Slot/{free}"), &group).await.expect(200);
    let path = format!("/fhir/Appointment/{}", refused["id"].as_str().unwrap());
    node.put(&path, refused).await.expect(201);
    if free == "b" {
        let next = appointment("3", "c", "09:20", "09:40");
        node.put("/fhir/Appointment/3", &next).await.refused(409, "MED-APPT-001");
    }
}

#[tokio::test]
async fn appointment_is_booked_when_all_participants_accept() {
    let node = practice().await;
    let mut asked = appointment("1", "a", "09:00", "09:20");
    asked["status"] = json!("proposed");
    let doctor = json!({ "actor": { "reference": "Practitioner/d" }, "status": "needs-action" });
    asked["participant"].as_array_mut().unwrap().push(doctor);
    node.put("/fhir/Appointment/1", &asked).await.expect(201);
    assert_eq!(status(&node, "a").await, "free", "the appointment was only proposed");
    let agreed = json!({
        "resourceType": "AppointmentResponse",
        "appointment": { "reference": "Appointment/1" },
        "actor": { "reference": "Practitioner/d" },
        "participantStatus": "accepted",
    });
    node.post("/fhir/AppointmentResponse", &agreed).await.expect(201);
    let booked = node.get("/fhir/Appointment/1").await.expect(200);
    assert_eq!(booked.at("/status"), "booked");
    assert_eq!(status(&node, "a").await, "busy");
}

#[tokio::test]
async fn virtual_visit_spans_the_time_both_participants_were_present() {
    let node = node().await;
    let visit = json!({
        "resourceType": "Encounter",
        "id": "v1",
        "status": "planned",
        "class": { "system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": "VR" },
        "subject": { "reference": "Patient/p1" },
    });
    node.put("/fhir/Encounter/v1", &visit).await.expect(201);
    let told = |event: &str, who: &str, at: &str| {
        json!({ "resourceType": "Parameters", "parameter": [
            { "name": "event", "valueCode": event },
            { "name": "participant", "valueReference": { "reference": who } },
            { "name": "at", "valueInstant": format!("2026-11-22T10:{at}:00Z") },
        ] })
    };
    let (patient, doctor) = ("Patient/p1", "Practitioner/d");
    let events = [
        ("join", patient, "00"),
        ("join", doctor, "05"),
        ("join", patient, "15"),
        ("leave", patient, "12"),
        ("leave", patient, "12"),
        ("end", doctor, "30"),
    ];
    for (event, who, at) in events {
        node.post("/fhir/Encounter/v1/$attend", &told(event, who, at)).await.expect(200);
    }
    let over = node.get("/fhir/Encounter/v1").await.expect(200);
    assert_eq!((over.at("/length/value"), over.at("/status")), (&json!(22), &json!("finished")));
    node.post("/fhir/Encounter/v1/$attend", &told("wave", doctor, "31")).await.expect(400);
    node.post("/fhir/Encounter/v9/$attend", &told("join", doctor, "31")).await.expect(404);
    let mut typed = over.json.clone();
    typed["length"]["value"] = json!(90);
    node.put("/fhir/Encounter/v1", &typed).await.expect(200);
    let kept = node.get("/fhir/Encounter/v1").await.expect(200);
    assert_eq!(kept.at("/length/value"), 22, "the length is computed");
    let pulse = vital("p1", "8867-4", "70", "/min", "2026-11-22T10:10:00Z");
    node.post("/fhir/Observation", &pulse).await.expect(201);
}
