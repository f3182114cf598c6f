//! Tests of identifiers and numbers from callers. A medical record number resolves to its patient
//! for both reads and writes, and an implausible number is rejected with the field name.

use actors_runtime::query;
use capnp::struct_list;
use node_client::{ClientError, NewObservation};
use node_gateway::context::Caller;
use node_hl7::message;
use schema_types::error_code::ErrorCode;
use schema_wire::journal::StoredBody;
use schema_wire::rpc_capnp::{new_observation, observe_result, patient_observation};

use super::world::{NOW, Node, SECOND, World, code, heart_rate, log_in, potassium, raw};

/// Admits a patient with a record number from an assigning authority.
async fn admit(node: &Node, number: &str, authority: &str, name: &str) {
    let message = format!(
        "MSH|^~\\&|ADT|{authority}|MED|MED|20261122090000||ADT^A01^ADT_A01\
         |{authority}{number}|P|2.5.1\r\
         EVN||20261122090000\r\
         PID|1||{number}^^^{authority}^MR||{name}||19580304|F\r\
         PV1|1|I|W1^1^1^{authority}||||||||||||||||V7^^^{authority}^VN\r"
    );
    let caller = Caller::unproven("adt", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_number_resolves_to_one_record_in_every_call() {
    let node = World::new().start().await;
    admit(&node, "N12", "NORTH", "Brandt^Greta").await;
    let client = node.client().await;
    let mut alerts = client.subscribe_alerts(None).await.unwrap();
    let receipt = client.observe("N12", potassium(70, 4)).await.unwrap();
    let named = |value, seconds| ("N12".to_owned(), heart_rate(value, seconds));
    for result in client.observe_many(vec![named(80, 3), named(81, 2)]).await.unwrap() {
        assert!(result.unwrap().recorded);
    }
    let recorded = raw(node.address, |gateway| async move {
        let session = log_in(&gateway);
        let stream = session.observe_stream_request().send().pipeline.get_stream();
        let mut push = stream.push_request();
        let mut item = push.get().init_items(1).get(0);
        item.set_patient("N12");
        pulse(item.init_observation(), NOW - SECOND);
        push.send().promise.await.unwrap();
        let answer = stream.finish_request().send().promise.await.unwrap();
        answer.get().unwrap().get_summary().unwrap().get_recorded()
    });
    assert_eq!(recorded.await, 1);
    for name in ["N12", "NORTH.N12"] {
        let state = client.read(name).await.unwrap();
        let found = (state.patient.as_str(), state.observations_total, &state.registration[..]);
        assert_eq!(found, ("NORTH.N12", 4, "registered"));
    }
    let many = client.read_many(vec!["N12".to_owned()]).await.unwrap();
    assert_eq!(many[0].as_ref().unwrap().patient, "NORTH.N12");
    assert!(!client.timeline("N12", 0, None).await.unwrap().items.is_empty());
    let alert = receipt.alerts.iter().find(|one| one.condition == "critical-potassium").unwrap();
    assert_eq!(client.acknowledge("N12", &alert.id).await.unwrap().unwrap().status, "acknowledged");
    assert_eq!(alerts.next().await.unwrap().unwrap().patient, "NORTH.N12");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visit_number_resolves_to_the_encounter() {
    let node = World::new().start().await;
    admit(&node, "N12", "NORTH", "Brandt^Greta").await;
    let input = NewObservation { encounter: Some("V7".to_owned()), ..heart_rate(80, 1) };
    node.client().await.observe("N12", input).await.unwrap();
    let (snapshot, patient) = (node.gateway.runtime.snapshot(), node.gateway.patient("NORTH.N12"));
    let snapshot = snapshot.await.unwrap();
    let stored = query::resources_of_entity(&*snapshot, &patient, "Observation").await;
    let stored = stored.unwrap().remove(0);
    let StoredBody::Observation(pulse) = stored.body else { panic!("it is no observation") };
    assert_eq!(pulse.encounter.unwrap().as_str(), "NORTH.V7");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ambiguous_record_number_is_rejected_in_every_call() {
    let node = World::new().start().await;
    admit(&node, "N12", "NORTH", "Brandt^Greta").await;
    admit(&node, "N12", "SOUTH", "Okafor^Chidi").await;
    let client = node.client().await;
    let several = |error: ClientError| assert_eq!(error.code(), ErrorCode::PatientAmbiguous);
    several(client.read("N12").await.unwrap_err());
    several(client.observe("N12", heart_rate(80, 1)).await.unwrap_err());
    several(client.acknowledge("N12", "a").await.unwrap_err());
    let batch =
        vec![("N12".to_owned(), heart_rate(80, 1)), ("SOUTH.N12".to_owned(), heart_rate(80, 1))];
    let mut results = client.observe_many(batch).await.unwrap().into_iter();
    several(results.next().unwrap().unwrap_err());
    assert!(results.next().unwrap().unwrap().recorded);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_patient_observed_before_admission_keeps_one_record() {
    let node = World::new().start().await;
    let client = node.client().await;
    client.observe("N12", heart_rate(80, 2)).await.unwrap();
    admit(&node, "N12", "NORTH", "Brandt^Greta").await;
    client.observe("N12", heart_rate(81, 1)).await.unwrap();
    let state = client.read("NORTH.N12").await.unwrap();
    assert_eq!((state.observations_total, &state.registration[..]), (2, "registered"));
    node.stop().await;
}

fn pulse(mut observation: new_observation::Builder<'_>, at: i64) {
    observation.reborrow().init_code().set_code("8867-4");
    observation.set_effective_at_unix_micros(at);
    let mut quantity = observation.init_value().init_quantity();
    quantity.set_unit("/min");
    quantity.init_value().set_low(80);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_in_another_unit_is_rejected_with_the_expected_unit() {
    let node = World::new().start().await;
    let client = node.client().await;
    let wrong = [
        (0, "is missing"),
        (NOW / SECOND, "seconds"),
        (NOW / 1_000, "milliseconds"),
        (NOW * 1_000, "nanoseconds"),
    ];
    for (at, unit) in wrong {
        let input = NewObservation { effective_at_unix_micros: at, ..heart_rate(80, 1) };
        let error = client.observe("p1", input).await.unwrap_err();
        assert_eq!(error.code(), ErrorCode::BadRequest);
        let text = error.to_string();
        assert!(text.contains(unit) && text.contains("effectiveAtUnixMicros"), "{text}");
        assert!(text.contains("microseconds"), "{text}");
    }
    assert_eq!(client.read("p1").await.unwrap_err().code(), ErrorCode::PatientUnknown);
    client.observe("p1", heart_rate(80, 1)).await.unwrap();
    let refused = raw(node.address, |gateway| async move {
        let session = log_in(&gateway);
        let mut patient = session.patient_request();
        patient.get().set_key("p1");
        let patient = patient.send().pipeline.get_patient();
        let mut timeline = patient.timeline_request();
        timeline.get().init_window().set_to_unix_micros(NOW / 1_000);
        let mut explain = patient.explain_request();
        explain.get().set_as_of_unix_micros(NOW / SECOND);
        let mut open = patient.timeline_request();
        let mut window = open.get().init_window();
        window.set_from_unix_micros(i64::MIN);
        window.set_to_unix_micros(i64::MAX);
        let open = open.send().promise.await.unwrap();
        assert!(!open.get().unwrap().get_items().unwrap().is_empty());
        [code(timeline.send().promise.await), code(explain.send().promise.await)]
    });
    assert_eq!(refused.await, ["MED-NODE-013", "MED-NODE-013"]);
    node.stop().await;
}

/// Initialises the batch item at an index as a heart rate without a value.
fn nth<'a>(
    items: &'a mut struct_list::Builder<'_, patient_observation::Owned>,
    place: u32,
) -> new_observation::Builder<'a> {
    let mut item = items.reborrow().get(place);
    item.set_patient("p1");
    let mut observation = item.init_observation();
    observation.reborrow().init_code().set_code("8867-4");
    observation.set_effective_at_unix_micros(NOW);
    observation
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unset_value_is_not_treated_as_zero() {
    let node = World::new().start().await;
    let codes = raw(node.address, |gateway| async move {
        let session = log_in(&gateway);
        let mut request = session.observe_many_request();
        let mut items = request.get().init_items(5);
        nth(&mut items, 0).init_value().init_quantity().set_unit("/min");
        nth(&mut items, 1).init_value().init_coded().set_display("fast");
        nth(&mut items, 2).init_value().set_text("");
        let mut zero = nth(&mut items, 3).init_value().init_quantity();
        zero.set_unit("/min");
        zero.init_value().set_low(0);
        // A glucose of 4.1 is normal in one common unit and critically low in the other.
        let mut glucose = nth(&mut items, 4);
        glucose.reborrow().init_code().set_code("2345-7");
        let mut value = glucose.init_value().init_quantity().init_value();
        value.set_low(41);
        value.set_scale(1);
        let answer = request.send().promise.await.unwrap();
        let results = answer.get().unwrap().get_results().unwrap();
        let code = |result: observe_result::Reader<'_>| match result.which().unwrap() {
            observe_result::Which::Failure(failure) => {
                failure.unwrap().get_code().unwrap().to_str().unwrap().to_owned()
            }
            observe_result::Which::Receipt(_) => "recorded".to_owned(),
        };
        results.iter().map(code).collect::<Vec<_>>()
    });
    let wrong = "MED-NODE-013";
    assert_eq!(codes.await, [wrong, wrong, wrong, "recorded", "MED-CLIN-003"]);
    node.stop().await;
}
