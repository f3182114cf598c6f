//! Query results, versions and rejected statements.

use node_lake::sql::protocol::{Question, ResultColumnType};
use schema_types::error_code::ErrorCode;
use serde_json::json;

use crate::ward::{ask, filled, question, rows};

#[tokio::test]
async fn tables_are_queried_by_name() {
    let lake = filled();
    let query = "SELECT unit_of_care AS ward, count(*) AS values, avg(value) AS mean \
                 FROM observation WHERE code = '8867-4' AND unit_of_care IS NOT NULL \
                 GROUP BY 1 ORDER BY 1";
    let answer = ask(&lake, question(query)).await.unwrap();
    assert_eq!(
        answer.rows,
        [[json!("A"), json!(18), json!(62.5)], [json!("B"), json!(6), json!(66.5)]]
    );
    let holds: Vec<_> = answer.columns.iter().map(|column| column.holds).collect();
    assert_eq!(holds, [ResultColumnType::Text, ResultColumnType::Whole, ResultColumnType::Number]);
    assert_eq!(answer.version, 200);
    let joined = "SELECT p.family FROM patient p JOIN stay s ON s.patient_key = p.patient_key \
                  WHERE s.unit = 'B' ORDER BY 1";
    assert_eq!(rows(&lake, joined).await, [[json!("Name6")], [json!("Name7")]]);
}

#[tokio::test]
async fn day_and_timestamp_filters_select_the_same_rows() {
    let lake = filled();
    let by_day = "SELECT count(*), min(day) FROM observation WHERE day = '2026-01-02'";
    assert_eq!(rows(&lake, by_day).await, [[json!(8), json!("2026-01-02")]]);
    let by_time = "SELECT count(*), max(effective_at) FROM observation \
                   WHERE effective_at >= '2026-01-02T00:00:00Z' AND effective_at < \
                   '2026-01-03T00:00:00Z'";
    assert_eq!(rows(&lake, by_time).await, [[json!(8), json!("2026-01-02T07:00:00Z")]]);
    let none = "SELECT count(*) FROM observation WHERE day > DATE '2027-01-01'";
    assert_eq!(rows(&lake, none).await, [[json!(0)]]);
}

#[tokio::test]
async fn all_tables_are_read_at_the_same_version() {
    let lake = filled();
    let count = "SELECT count(*) FROM observation";
    let at = |version| Question { version: Some(version), ..question(count) };
    assert_eq!(ask(&lake, at(100)).await.unwrap().rows, [[json!(24)]]);
    let between = ask(&lake, at(150)).await.unwrap();
    assert_eq!((between.version, between.rows), (100, vec![vec![json!(24)]]));
    assert_eq!(ask(&lake, at(200)).await.unwrap().rows, [[json!(25)]]);
    for unknown in [99, 201] {
        let error = ask(&lake, at(unknown)).await.unwrap_err().to_string();
        let expected =
            format!("the lake has no version {unknown}: it has versions from 100 to 200");
        assert_eq!(error, expected);
    }
}

#[tokio::test]
async fn only_select_statements_are_accepted() {
    let lake = filled();
    for refused in [
        "CREATE TABLE x AS SELECT 1",
        "CREATE EXTERNAL TABLE x STORED AS PARQUET LOCATION '/etc'",
        "COPY observation TO '/tmp/x.csv'",
        "COPY (SELECT * FROM patient) TO '/tmp/x.csv'",
        "INSERT INTO stay VALUES (1)",
        "DELETE FROM stay",
        "DROP TABLE stay",
        "SET datafusion.execution.batch_size = 1",
        "EXPLAIN ANALYZE SELECT 1",
        "SELECT 1 INTO x",
    ] {
        let error = ask(&lake, question(refused)).await.unwrap_err();
        assert_eq!(error.code(), ErrorCode::AccessDenied, "{refused}: {error}");
    }
    for unread in
        ["SELECT * FROM '/etc/passwd'", "SELECT 1; SELECT 2", "SELECT * FROM read_csv('x')"]
    {
        let error = ask(&lake, question(unread)).await.unwrap_err();
        assert_eq!(error.code(), ErrorCode::QueryText, "{unread}: {error}");
    }
}

#[tokio::test]
async fn errors_give_the_position_and_suggest_names() {
    let lake = filled();
    for (wrong, expected_error) in [
        (
            "SELECT *\nFROM observatoin",
            "there is no table observatoin at line 2, column 6; did you mean observation?",
        ),
        (
            "SELECT famly FROM patient",
            "there is no column famly at line 1, column 8; did you mean family?",
        ),
    ] {
        assert_eq!(ask(&lake, question(wrong)).await.unwrap_err().to_string(), expected_error);
    }
    let error = ask(&lake, question("SELECT (1 FROM stay")).await.unwrap_err().to_string();
    assert!(error.starts_with("cannot parse the statement: "), "{error}");
    assert!(error.contains("Line: 1"), "{error}");
    let hidden = Question {
        hidden_areas: vec!["people".to_owned()],
        ..question("SELECT family FROM patient")
    };
    let error = ask(&lake, hidden).await.unwrap_err().to_string();
    assert!(error.starts_with("there is no table patient"), "{error}");
}

#[tokio::test]
async fn results_are_truncated_at_the_row_limit() {
    let lake = filled();
    let request = Question { rows_max: 10, ..question("SELECT row_key FROM observation") };
    let answer = ask(&lake, request).await.unwrap();
    assert_eq!((answer.rows.len(), answer.is_cut), (10, true));
}
