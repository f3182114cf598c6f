//! Results of several specimen collections under one order number remain separate, and each
//! correction is matched to the right result.

use actors_runtime::query;
use schema_types::clinical::{ObservationStatus, ObservationValue};
use schema_types::measure::Measure;
use schema_wire::journal::StoredBody;

use crate::mllp::items::Feed;

const STANDING: &str = "S1^EHR|";
const FILLER: &str = "|F1^LAB";
const LAB: (&str, &str, &str) = ("LAB", "ORU^R01", "1");

/// Returns a potassium result. `numbers` is OBR-2 and OBR-3. `at` is the month, day and time of
/// collection.
fn potassium(numbers: &str, at: &str, value: &str, status: &str) -> String {
    format!(
        "OBR|1|{numbers}|2823-3^Potassium^LN|||2026{at}\r\
         OBX|1|NM|2823-3^Potassium^LN||{value}|mmol/L|||||{status}"
    )
}

/// Returns the sorted values and the number of reports.
async fn stored(feed: &Feed) -> (String, usize) {
    let state = feed.world.state("NORTH.1").await;
    let all = state.measures.get(&Measure::Potassium).into_iter().flat_map(|all| all.iter());
    let mut values: Vec<String> = all.map(|one| one.value.to_string()).collect();
    values.sort();
    let reports = feed.world.resources("NORTH.1", "DiagnosticReport").await;
    assert!(reports.iter().all(|one| one["result"].as_array().unwrap().len() == 1), "{reports:?}");
    (values.join(" "), reports.len())
}

#[tokio::test]
async fn collections_under_one_number_stay_apart() {
    for numbers in [STANDING, FILLER] {
        let mut feed = Feed::new().await;
        let steps = [
            ("11190800", "4.1", "F", "4.1"),
            ("11200800", "4.2", "P", "4.1 4.2"),
            ("11200810", "4.3", "F", "4.1 4.3"),
            ("11190800", "4.1", "F", "4.1 4.3"),
            ("11190800", "4.4", "C", "4.3 4.4"),
            ("11200700", "4.5", "C", "4.4 4.5"),
            ("11170800", "4.4", "C", "4.4 4.5"),
            ("11180800", "4.6", "F", "4.4 4.5 4.6"),
        ];
        for (at, value, status, expected) in steps {
            feed.send(LAB, &[&potassium(numbers, at, value, status)]).await;
            let expected = (expected.to_owned(), expected.split(' ').count());
            assert_eq!(stored(&feed).await, expected, "{numbers} {at} {status}");
        }
    }
}

#[tokio::test]
async fn a_correction_of_the_collection_time_finds_the_only_result() {
    let mut feed = Feed::new().await;
    feed.send(LAB, &[&potassium(FILLER, "11150800", "4.1", "F")]).await;
    for _ in 0..10 {
        feed.send(("ADT", "ADT^A31", "1"), &[]).await;
    }
    feed.send(LAB, &[&potassium(FILLER, "11200800", "4.2", "C")]).await;
    assert_eq!(stored(&feed).await, ("4.2".to_owned(), 1));
    feed.send(LAB, &[&potassium(FILLER, "11150800", "4.1", "F")]).await;
    assert!(!stored(&feed).await.0.contains(' '), "the original is recognised");
}

#[tokio::test]
async fn ambiguous_correction_changes_no_collection() {
    let mut feed = Feed::new().await;
    let [first, second] = [("11150800", "4.1"), ("11170800", "4.2")]
        .map(|(at, value)| potassium(STANDING, at, value, "F"));
    feed.send(LAB, &[&first, &second]).await;
    feed.send(LAB, &[&second]).await;
    feed.exchange(LAB, &[&potassium(STANDING, "11160800", "4.3", "C")]).await;
    assert_eq!(stored(&feed).await, ("4.1 4.2 4.3".to_owned(), 3));
    assert_eq!(feed.world.quarantined().await.len(), 1);
}

#[tokio::test]
async fn a_filler_number_does_not_claim_an_earlier_result_of_the_standing_order() {
    let mut feed = Feed::new().await;
    feed.send(LAB, &[&potassium(STANDING, "11190800", "4.1", "P")]).await;
    feed.send(LAB, &[&potassium("S1^EHR|F2^LAB", "11200800", "4.2", "F")]).await;
    assert_eq!(stored(&feed).await, ("4.1 4.2".to_owned(), 2));
}

#[tokio::test]
async fn a_deletion_does_not_remove_the_result_of_another_day() {
    let mut feed = Feed::new().await;
    feed.send(LAB, &[&potassium(STANDING, "11190800", "4.1", "F")]).await;
    feed.exchange(LAB, &[&potassium(STANDING, "11200800", "4.1", "D")]).await;
    assert_eq!(stored(&feed).await.0, "4.1");
    assert_eq!(feed.world.quarantined().await.len(), 1);
}

/// Returns an OBR segment with the filler number. `rest` is OBR-25 and OBR-26.
fn order(test: &str, rest: &str) -> String {
    format!("OBR|1|{FILLER}|{test}^^L|||202611190800{}{rest}", "|".repeat(18))
}

fn text(set_id: u8, kind: &str, value: &str, status: &str) -> String {
    format!("OBX|{set_id}|{kind}|X1^Finding^L||{value}||||||{status}")
}

/// Returns the sorted texts of the results that are not withdrawn.
async fn texts(feed: &Feed) -> String {
    let (runtime, patient) = (&feed.world.gateway.runtime, feed.world.gateway.patient("NORTH.1"));
    let (snapshot, mut all) = (runtime.snapshot().await.unwrap(), Vec::new());
    for report in feed.world.resources("NORTH.1", "DiagnosticReport").await {
        for result in report["result"].as_array().into_iter().flatten() {
            let (kind, id) = result["reference"].as_str().unwrap().split_once('/').unwrap();
            let found = query::resource(&*snapshot, &patient, kind, id, None).await.unwrap();
            if let StoredBody::Observation(one) = found.unwrap().body
                && one.status != ObservationStatus::Withdrawn
                && let ObservationValue::Text(text) = &one.value
            {
                all.push(text.expose().clone());
            }
        }
    }
    all.sort();
    all.join(" ")
}

#[tokio::test]
async fn results_of_other_tests_parents_and_specimens_stay_apart() {
    let pairs = [
        ["1", "2"].map(|isolate| (order("MIC", &format!("F|ORG^{isolate}")), "NTE|1")),
        ["SERUM", "URINE"].map(|test| (order(test, "F"), "NTE|1")),
        ["SPM|1|A1", "SPM|1|A2"].map(|specimen| (order("CULT", "F"), specimen)),
    ];
    for [first, second] in pairs {
        let mut feed = Feed::new().await;
        let steps = [
            (&first, "a", "F", "a"),
            (&second, "b", "F", "a b"),
            (&second, "c", "C", "a c"),
            (&first, "a", "D", "c"),
        ];
        for ((obr, last), value, status, expected) in steps {
            feed.send(LAB, &[obr, &text(1, "ST", value, status), last]).await;
            assert_eq!(texts(&feed).await, expected, "{obr} {last}");
        }
    }
}

#[tokio::test]
async fn a_correction_under_another_test_changes_no_value() {
    let mut feed = Feed::new().await;
    feed.send(LAB, &[&potassium(FILLER, "11190800", "4.1", "F")]).await;
    let other = potassium(FILLER, "11190800", "5.2", "C").replacen("2823-3", "URINE", 1);
    feed.exchange(LAB, &[&other]).await;
    assert_eq!(stored(&feed).await.0, "4.1 5.2");
    assert_eq!(feed.world.quarantined().await.len(), 1);
}

#[tokio::test]
async fn results_without_a_sub_id_are_distinguished_by_value() {
    let (mut feed, obr) = (Feed::new().await, order("CULT", "F"));
    let [a, b, c] = ["a", "b", "c"].map(|value| text(1, "ST", value, "F"));
    feed.send(LAB, &[&obr, &a, &b, &c]).await;
    feed.send(LAB, &[&obr, &c, &text(2, "ST", "d", "C"), &a]).await;
    assert_eq!(texts(&feed).await, "a c d");
    feed.send(LAB, &[&obr, &text(3, "ST", "c", "D")]).await;
    assert_eq!(texts(&feed).await, "a d");
    feed.exchange(LAB, &[&obr, &text(1, "ST", "e", "C")]).await;
    assert_eq!(texts(&feed).await, "a d e");
    assert_eq!(feed.world.quarantined().await.len(), 1);
}

#[tokio::test]
async fn final_result_does_not_finalise_another_specimens_result() {
    let mut feed = Feed::new().await;
    let steps =
        [("0800", "6.1", "P", "A1"), ("1400", "4.2", "F", "A2"), ("0800", "6.2", "F", "A1")];
    for (at, value, status, specimen) in steps {
        let result = potassium(FILLER, &format!("1119{at}"), value, status);
        feed.send(LAB, &[&result, &format!("SPM|1|{specimen}")]).await;
    }
    assert_eq!(stored(&feed).await, ("4.2 6.2".to_owned(), 2));
}

#[tokio::test]
async fn a_shorter_final_text_replaces_all_preliminary_lines() {
    let mut feed = Feed::new().await;
    let lines = [text(1, "TX", "a", "P"), text(2, "TX", "b", "P")];
    feed.send(LAB, &[&order("PATH", "P"), &lines[0], &lines[1]]).await;
    feed.send(LAB, &[&order("PATH", "F"), &text(1, "TX", "c", "F")]).await;
    assert_eq!(texts(&feed).await, "c");
}
