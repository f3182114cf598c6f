//! Tests that capabilities can only be attenuated, end on expiry or revocation, and are checked on
//! every call.

use std::time::Duration;

use schema_types::audit::AuditOutcome;
use schema_types::error_code::ErrorCode;
use schema_wire::rpc_capnp::{Field, patient, session};

use super::world::{NOW, World, code, heart_rate, log_in, raw};

type Patient = patient::Client;

fn patient_of(session: &session::Client) -> Patient {
    let mut request = session.patient_request();
    request.get().set_key("p1");
    request.send().pipeline.get_patient()
}

async fn observe(patient: &Patient) -> String {
    let mut observe = patient.observe_request();
    let mut observation = observe.get().init_observation();
    observation.reborrow().init_code().set_code("8867-4");
    observation.set_effective_at_unix_micros(NOW);
    let mut quantity = observation.init_value().init_quantity();
    quantity.set_unit("/min");
    quantity.init_value().set_low(75);
    code(observe.send().promise.await)
}

async fn state(patient: &Patient, fields: &[Field]) -> String {
    let mut request = patient.state_request();
    let mut list = request.get().init_fields(u32::try_from(fields.len()).unwrap());
    for (place, field) in (0..).zip(fields) {
        list.set(place, *field);
    }
    code(request.send().promise.await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_weaker_capability_never_becomes_stronger() {
    let node = World::new().start().await;
    node.client().await.observe("p1", heart_rate(80, 1)).await.unwrap();
    raw(node.address, |gateway| async move {
        let patient = patient_of(&log_in(&gateway));
        let mut restrict = patient.restrict_request();
        let mut requested = restrict.get().init_restrictions();
        requested.set_read_only(true);
        requested.reborrow().init_fields(1).set(0, Field::Vitals);
        let weak = restrict.send().pipeline.get_patient();
        assert_eq!(observe(&weak).await, "MED-AUTH-005");
        assert_eq!(state(&weak, &[]).await, "none", "permitted fields are returned");
        assert_eq!(state(&weak, &[Field::Vitals]).await, "none");
        assert_eq!(state(&weak, &[Field::Demographics]).await, "MED-AUTH-005");
        assert_eq!(code(weak.explain_request().send().promise.await), "MED-AUTH-005");
        assert_eq!(code(weak.timeline_request().send().promise.await), "MED-AUTH-005");
        let mut widen = weak.restrict_request();
        let mut requested = widen.get().init_restrictions();
        requested.reborrow().init_fields(1).set(0, Field::Demographics);
        assert_eq!(code(widen.send().promise.await), "MED-AUTH-005");
        let still = weak.restrict_request().send().pipeline.get_patient();
        assert_eq!(observe(&still).await, "MED-AUTH-005", "an empty restriction adds no rights");
        assert_eq!(observe(&patient).await, "none", "the stronger one is as it was");
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_granted_purposes_are_allowed() {
    let node = World::new().start().await;
    raw(node.address, |gateway| async move {
        let session = log_in(&gateway);
        let narrowed = |purpose: &str| {
            let mut restrict = session.restrict_request();
            restrict.get().init_restrictions().set_purpose(purpose);
            restrict.send().pipeline.get_session()
        };
        let billing = narrowed("HPAYMT");
        assert_eq!(code(billing.renew_request().send().promise.await), "none");
        let marketing = narrowed("HMARKT");
        assert_eq!(code(marketing.renew_request().send().promise.await), "MED-AUTH-005");
        let mut back = billing.restrict_request();
        back.get().init_restrictions().set_purpose("TREAT");
        assert_eq!(code(back.send().promise.await), "MED-AUTH-005", "a purpose is not regained");
        let mut login = gateway.login_request();
        let mut development = login.get().init_credentials().init_development();
        development.set_principal("nurse:ada");
        development.set_purpose("HMARKT");
        assert_eq!(code(login.send().promise.await), "MED-AUTH-001");
        assert_eq!(code(gateway.login_request().send().promise.await), "MED-AUTH-002");
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_a_capability_revokes_derived_capabilities() {
    let node = World::new().start().await;
    raw(node.address, |gateway| async move {
        let session = log_in(&gateway);
        let granted = session.restrict_request().send().promise.await.unwrap();
        let granted = granted.get().unwrap();
        let (given, revoker) = (granted.get_session().unwrap(), granted.get_revoker().unwrap());
        let patient = patient_of(&given);
        assert_eq!(observe(&patient).await, "none");
        revoker.revoke_request().send().promise.await.unwrap();
        assert_eq!(observe(&patient).await, "MED-AUTH-003");
        assert_eq!(code(given.renew_request().send().promise.await), "MED-AUTH-003");
        let own = patient_of(&session);
        assert_eq!(observe(&own).await, "none", "the parent session remains open");
        session.close_request().send().promise.await.unwrap();
        assert_eq!(observe(&own).await, "MED-AUTH-003");
    })
    .await;
    // AUD-1: two observations were accepted and two denied. The denied renewal is audited under the
    // `sessions` facility.
    let revoked = AuditOutcome::Denied(ErrorCode::CapabilityRevoked);
    let done = AuditOutcome::Done;
    let patient = node.gateway.patient("p1");
    assert_eq!(node.outcomes(&patient).await, [done, revoked, done, revoked]);
    let desk = node.outcomes(&node.gateway.facility("sessions")).await;
    assert_eq!(desk.iter().filter(|outcome| **outcome == revoked).count(), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn capabilities_expire_and_cannot_be_extended_by_derivation() {
    let mut world = World::new();
    world.limits.session_ms = 60_000;
    let node = world.start().await;
    raw(node.address, |gateway| async move {
        let session = log_in(&gateway);
        let mut restrict = session.restrict_request();
        restrict.get().init_restrictions().set_expires_in_ms(30);
        let short = restrict.send().pipeline.get_session();
        let mut longer = short.restrict_request();
        longer.get().init_restrictions().set_expires_in_ms(60_000);
        let longer = patient_of(&longer.send().pipeline.get_session());
        let until = async {
            while observe(&longer).await == "none" {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(20), until).await.unwrap();
        assert_eq!(observe(&longer).await, "MED-AUTH-004");
        assert_eq!(code(short.renew_request().send().promise.await), "MED-AUTH-004");
        assert_eq!(observe(&patient_of(&session)).await, "none");
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_cursors_from_a_listing_are_accepted() {
    use super::world::potassium;
    let node = World::new().start().await;
    let client = node.client().await;
    for patient in ["p1", "p2", "p3"] {
        client.observe(patient, potassium(70, 1)).await.unwrap();
    }
    raw(node.address, |gateway| async move {
        let alerts = log_in(&gateway).alerts_request().send().pipeline.get_alerts();
        let list = |cursor: &[u8]| {
            let mut request = alerts.list_request();
            request.get().set_limit(2);
            request.get().set_cursor(cursor);
            request.send().promise
        };
        let first = list(&[]).await.unwrap();
        let next = first.get().unwrap().get_next().unwrap().to_vec();
        assert!(!next.windows(2).any(|part| part == b"p2"), "it identifies no patient");
        let rest = list(&next).await.unwrap();
        let rest = rest.get().unwrap();
        assert_eq!(rest.get_alerts().unwrap().len(), 1);
        assert!(rest.get_next().unwrap().is_empty());
        for made_up in [&b"\0"[..], b"\x02x\0", &next[..20], &[0xFF; 40]] {
            assert_eq!(code(list(made_up).await), "MED-NODE-013");
        }
    })
    .await;
    node.stop().await;
}
