//! Results of several collections under one order number stay apart, and corrections find theirs.

use schema_types::measure::Measure;

use crate::mllp::items::Feed;

const STANDING: &str = "S1^EHR|";
const FILLER: &str = "|F1^LAB";
const LAB: (&str, &str, &str) = ("LAB", "ORU^R01", "1");

/// `numbers`: OBR-2 and OBR-3. `at`: month, day and time of the collection.
fn potassium(numbers: &str, at: &str, value: &str, status: &str) -> String {
    format!(
        "OBR|1|{numbers}|2823-3^Potassium^LN|||2026{at}\r\
         OBX|1|NM|2823-3^Potassium^LN||{value}|mmol/L|||||{status}"
    )
}

/// The sorted values, and the number of reports.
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
async fn a_correction_that_fits_several_collections_changes_none() {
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
