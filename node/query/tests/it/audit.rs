//! Tests that each query writes exactly one audit record before its result is returned (AUD-1). The
//! record describes what was read and contains no patient data (PHI-1).

use actors_runtime::trail;
use node_query::{QueryCaller, QueryError, QueryLimits, ask};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};

use crate::world::{Person, World, asker, decimal, patient, tenant};

async fn last_record(world: &World) -> schema_types::audit::AuditDraft {
    let snapshot = world.runtime.snapshot().await.unwrap();
    let queries = EntityId::new(tenant(), EntityKind::Facility, "query");
    let records = trail::of_entity(&*snapshot, &queries, 1_000).await.unwrap();
    records.into_iter().last().expect("a record").record
}

fn people() -> [(&'static str, Person); 3] {
    let person = |unit| Person { unit: Some(unit), ..Person::default() };
    [("a", person("W1")), ("b", person("W2")), ("c", person("W1"))]
}

#[tokio::test]
async fn query_writes_one_record_linked_to_the_disclosed_patients() {
    let world = World::with(&people()).await;
    let before = world.audit_records().await;
    world.ask("unit = \"W1\"").await.unwrap();
    assert_eq!(world.audit_records().await, before + 1);
    let record = last_record(&world).await;
    assert_eq!(record.operation, "query unit = ? [matched 2 of 3, returned 2]");
    assert_eq!(record.outcome, AuditOutcome::Done);
    assert_eq!(record.action, AuditAction::Read);
    assert_eq!(record.principal, asker().principal);
    let snapshot = world.runtime.snapshot().await.unwrap();
    for (key, expected) in [("a", 1), ("b", 0), ("c", 1)] {
        let seen = trail::of_entity(&*snapshot, &patient(key), 10).await.unwrap();
        assert_eq!(seen.len(), expected, "{key}");
    }
}

#[tokio::test]
async fn statistics_disclose_their_patients_only_if_these_are_few() {
    let keys = ["a", "b", "c", "d", "e", "f", "g"];
    let people = keys.map(|key| {
        let unit = Some(if key < "f" { "W1" } else { "W2" });
        let lactate = decimal("2.5").filter(|_| key == "a");
        (key, Person { unit, lactate, ..Person::default() })
    });
    for (text, expected) in [
        ("select count(*) from patients", ""),
        ("select unit, count(*) from patients group by unit", "fg"),
        ("select unit from patients group by unit having count(*) > 4", ""),
        ("select max(observations_total) from patients where key = 'b'", "b"),
        ("select count(*) from patients where key < 'e'", "abcd"),
        ("select count(*) from patients where key = 'b' having count(*) > 4", "b"),
        ("select max(lactate) from patients", "a"),
    ] {
        let world = World::with(&people).await;
        let before = world.audit_records().await;
        world.ask(text).await.unwrap();
        assert_eq!(world.audit_records().await, before + 1, "{text}");
        let snapshot = world.runtime.snapshot().await.unwrap();
        for key in keys {
            let seen = trail::of_entity(&*snapshot, &patient(key), 10).await.unwrap();
            assert_eq!(seen.len(), usize::from(expected.contains(key)), "{text}: {key}");
        }
    }
}

#[tokio::test]
async fn rejected_queries_are_audited() {
    let world = World::with(&people()).await;
    let curious = QueryCaller { purpose: "curiosity".to_owned(), ..asker() };
    let narrow = QueryLimits { groups_max: 1, ..QueryLimits::default() };
    let all = QueryLimits::default();
    let grouped = "select key from patients group by key";
    let cases = [
        ("unit = 'W1'", &curious, all, AuditOutcome::Denied(ErrorCode::PurposeRefused)),
        ("unit = ", &curious, all, AuditOutcome::Denied(ErrorCode::PurposeRefused)),
        ("CANARY = 'W1'", &asker(), all, AuditOutcome::Rejected(ErrorCode::QueryText)),
        (grouped, &asker(), narrow, AuditOutcome::Rejected(ErrorCode::QueryLimit)),
    ];
    for (text, asker, limits, outcome) in cases {
        let before = world.audit_records().await;
        let answer = ask(&world.runtime, &tenant(), text, asker, limits).await;
        let error = answer.expect_err(text);
        assert_eq!(world.audit_records().await, before + 1, "{text}");
        let record = last_record(&world).await;
        assert_eq!(record.outcome, outcome, "{text}: {error}");
        assert!(!record.operation.contains("CANARY"), "{}", record.operation);
        assert!(!matches!(error, QueryError::Node(_)), "{error}");
    }
}
