//! Small-group suppression, and attempts to bypass it.

use node_lake::sql::protocol::{Answer, Question};
use node_warehouse::engine::Engine;
use node_warehouse::error::WarehouseError;
use schema_types::error_code::ErrorCode;
use serde_json::json;
use tempfile::TempDir;

use crate::ward::{ask, filled, question};

async fn research(lake: &TempDir, query: &str) -> Result<Answer, WarehouseError> {
    let hidden_areas = vec!["people".to_owned(), "accesses".to_owned()];
    ask(lake, Question { hidden_areas, people_a_group_min: Some(5), ..question(query) }).await
}

#[tokio::test]
async fn small_groups_are_suppressed_and_counted() {
    let lake = filled();
    // Ward A has six patients, ward B two.
    for (query, expected) in [
        ("SELECT unit, count(*) FROM stay GROUP BY unit", vec![json!("A"), json!(6)]),
        (
            "SELECT unit, count(*) AS n FROM stay GROUP BY unit HAVING count(*) > 0 ORDER BY n",
            vec![json!("A"), json!(6)],
        ),
        ("SELECT DISTINCT unit FROM stay", vec![json!("A")]),
        (
            "SELECT ward, avg(value) FROM (SELECT unit_of_care AS ward, value FROM observation \
             WHERE code = '8867-4') GROUP BY ward",
            vec![json!("A"), json!(62.5)],
        ),
        (
            "WITH a AS (SELECT patient_key, unit FROM stay) SELECT a.unit, count(DISTINCT \
             o.patient_key), count(*) FROM a JOIN observation o ON o.patient_key = a.patient_key \
             GROUP BY a.unit",
            vec![json!("A"), json!(6), json!(18)],
        ),
        (
            "SELECT unit, avg(n) FROM (SELECT s.unit, s.patient_key, count(*) AS n FROM stay s \
             GROUP BY s.unit, s.patient_key) GROUP BY unit",
            vec![json!("A"), json!(1.0)],
        ),
        (
            "SELECT unit, avg(date_part('epoch', end_at) - date_part('epoch', start_at)) FROM \
             stay GROUP BY unit",
            vec![json!("A"), json!(9000.0)],
        ),
        (
            "SELECT unit, count(*) FROM stay WHERE patient_key IN (SELECT patient_key FROM \
             observation WHERE value > 0) GROUP BY unit",
            vec![json!("A"), json!(6)],
        ),
    ] {
        let answer = research(&lake, query).await;
        let answer = answer.unwrap_or_else(|error| panic!("{query}: {error}"));
        assert_eq!(answer.rows, [expected], "{query}");
        assert!(answer.groups_left_out >= 1, "{query}");
    }
    let all =
        research(&lake, "SELECT count(*), count(DISTINCT patient_key) FROM stay").await.unwrap();
    assert_eq!((all.rows, all.groups_left_out), (vec![vec![json!(8), json!(8)]], 0));
}

#[tokio::test]
async fn an_aggregate_over_part_of_a_group_reveals_no_individual() {
    let lake = filled();
    for query in [
        // The table has eight patients, but these values come from only one or two.
        "SELECT count(*) FILTER (WHERE unit = 'B') FROM stay",
        "SELECT count(CASE WHEN unit = 'B' THEN 1 END) FROM stay",
        "SELECT avg(value) FILTER (WHERE value = 67) FROM observation",
        "SELECT avg(value) FROM observation WHERE value = 67",
        "SELECT count(*) FROM stay WHERE bed IS NULL AND end_at = '2026-01-01T08:00:00Z'",
        "SELECT encounter_key, count(*) FROM stay GROUP BY encounter_key",
        "SELECT value_text FROM observation GROUP BY value_text",
        "SELECT value_text FROM observation UNION SELECT unit FROM stay WHERE unit = 'B'",
    ] {
        let answer = research(&lake, query).await;
        let answer = answer.unwrap_or_else(|error| panic!("{query}: {error}"));
        assert!(answer.rows.is_empty(), "{query}: {:?}", answer.rows);
        assert!(answer.groups_left_out >= 1, "{query}");
    }
}

#[tokio::test]
async fn attempts_to_bypass_suppression_are_denied() {
    let lake = filled();
    for query in [
        "SELECT * FROM stay",
        "SELECT patient_key FROM stay LIMIT 1",
        "SELECT patient_key, count(*) FROM stay GROUP BY patient_key",
        "SELECT DISTINCT patient_key FROM stay",
        "SELECT * FROM (SELECT * FROM stay ORDER BY bed LIMIT 3)",
        "SELECT min(value_text) FROM observation",
        "SELECT max(value) FROM observation",
        "SELECT array_agg(value) FROM observation",
        "SELECT string_agg(value_text, ',') FROM observation",
        "SELECT first_value(value) FROM observation",
        "SELECT sum(CASE WHEN value = 67 THEN value ELSE 0 END) FROM observation",
        "SELECT sum(v) FROM (SELECT CASE WHEN value = 67 THEN value ELSE 0 END AS v FROM \
         observation)",
        "SELECT sum(value * (value - 66)) FROM observation",
        "SELECT sum(DISTINCT value) FROM observation",
        "SELECT count(*) FROM stay WHERE patient_key = 'p7'",
        "SELECT count(*) FROM stay WHERE patient_key <> 'p7'",
        "SELECT count(*) FROM stay WHERE encounter_key LIKE 'e7%'",
        "SELECT count(*) FILTER (WHERE patient_key = 'p7') FROM stay",
        "SELECT substr(patient_key, 1, 2), count(*) FROM stay GROUP BY 1",
        "SELECT 1 WHERE EXISTS (SELECT 1 FROM observation WHERE value = 67)",
        "SELECT count(*) FROM stay WHERE EXISTS (SELECT 1 FROM observation WHERE value = 67)",
        "SELECT (SELECT value FROM observation LIMIT 1)",
        "SELECT count(*) FROM stay WHERE 67 IN (SELECT value FROM observation)",
        "SELECT count(*) FROM stay CROSS JOIN (SELECT value FROM observation WHERE value = 67) o",
        "SELECT count(*) FROM stay s JOIN observation o ON s.unit = o.unit_of_care",
        "SELECT lag(value) OVER (ORDER BY effective_at) FROM observation",
        "SELECT avg(v) FROM (SELECT first_value(value) OVER (ORDER BY value) AS v FROM \
         observation)",
        "SELECT unit, count(*) FROM stay GROUP BY ROLLUP (unit)",
    ] {
        let error = research(&lake, query).await.map(|answer| answer.rows);
        let error = error.err().unwrap_or_else(|| panic!("{query} was not rejected"));
        assert_eq!(error.code(), ErrorCode::AccessDenied, "{query}: {error}");
    }
    let people = research(&lake, "SELECT count(*) FROM patient").await.unwrap_err();
    assert!(people.to_string().starts_with("there is no table patient"), "{people}");
    for query in [
        "SELECT count(*) FROM person",
        "SELECT count(*) FROM stay WHERE patient_key IN \
         (SELECT patient_key FROM public.\"person\")",
        "WITH a AS (SELECT * FROM Person) SELECT count(*) FROM a",
    ] {
        let error = research(&lake, query).await.unwrap_err();
        assert_eq!(error.code(), ErrorCode::AccessDenied, "{query}: {error}");
    }
}

#[tokio::test]
async fn an_error_message_reveals_no_value() {
    let lake = filled();
    let query = "SELECT CAST(value_text AS BIGINT), count(*) FROM observation GROUP BY 1";
    let error = research(&lake, query).await.unwrap_err().to_string();
    assert!(!error.contains("seen by"), "{error}");
}

#[tokio::test]
async fn a_difference_within_one_query_reveals_no_individual() {
    let lake = filled();
    for query in [
        "SELECT sum(value) - sum(value) FILTER (WHERE value < 100) FROM observation",
        "SELECT count(*) - count(*) FILTER (WHERE unit = 'A') FROM stay",
        "SELECT count(*) - count(CASE WHEN unit = 'A' THEN 1 END) FROM stay",
        "SELECT (SELECT sum(value) FROM observation) \
         - (SELECT sum(value * 2) / 2 FROM observation WHERE value < 100)",
        "SELECT a.s - b.s FROM (SELECT sum(value) AS s FROM observation) a, \
         (SELECT avg(value) * count(*) AS s FROM observation WHERE value <> 63) b",
    ] {
        let answer = research(&lake, query).await.unwrap();
        assert!(answer.rows.iter().all(|row| row[0].is_null()), "{query}: {:?}", answer.rows);
        assert!(answer.groups_left_out >= 1, "{query}");
    }
}

#[tokio::test]
async fn a_difference_between_queries_reveals_no_individual() {
    let lake = filled();
    let engine = Engine::open(lake.path(), 256, 2).unwrap();
    let is_shown = async |principal: &str, query: &str, version| {
        let (principal, people_a_group_min) = (principal.to_owned(), Some(5));
        let request = Question { principal, people_a_group_min, version, ..question(query) };
        !engine.run_query(&request).await.unwrap().rows.is_empty()
    };
    let all = "SELECT sum(value) FROM observation";
    let most = "SELECT avg(value + 1) FROM observation WHERE value < 100";
    assert!(is_shown("ada", all, None).await);
    assert!(is_shown("ada", all, None).await, "a repeated query reveals nothing new");
    assert!(!is_shown("ada", most, None).await);
    assert!(!is_shown("ada", all, Some(100)).await, "one value is newer than that version");
    let wards = "SELECT unit_of_care, sum(value) FROM observation GROUP BY 1";
    assert!(!is_shown("ada", wards, None).await, "the rest would be the two people of ward B");
    let stays = "SELECT avg(date_part('epoch', end_at)) FROM stay";
    assert!(is_shown("ada", stays, None).await, "other values of the same people");
    assert!(is_shown("eve", most, None).await);
}

#[tokio::test]
async fn a_subquery_for_each_person_does_not_disguise_a_difference() {
    let lake = filled();
    let per_person = |function: &str| {
        format!(
            "SELECT sum(a) FROM (SELECT patient_key, {function}(value) AS a, max(value) AS top \
             FROM observation GROUP BY 1)"
        )
    };
    let total = "SELECT sum(value) FROM observation".to_owned();
    for (all, function) in [(total, "sum"), (per_person("max"), "max")] {
        let engine = Engine::open(lake.path(), 256, 2).unwrap();
        let is_shown = async |query: &str| {
            let request = Question { people_a_group_min: Some(5), ..question(query) };
            !engine.run_query(&request).await.unwrap().rows.is_empty()
        };
        assert!(is_shown(&all).await, "{function}");
        assert!(
            !is_shown(&format!("{} WHERE top < 100", per_person(function))).await,
            "{function}"
        );
        assert!(is_shown(&per_person(function)).await, "{function}");
    }
    let distinct = research(&lake, "SELECT sum(DISTINCT value) FROM observation").await;
    assert!(distinct.unwrap_err().to_string().contains("cannot take DISTINCT"));
}
