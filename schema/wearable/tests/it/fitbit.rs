//! Tests with Fitbit tables as spreadsheets save them.

use serde_json::json;

use super::*;

#[test]
fn a_table_is_read_however_a_spreadsheet_saved_it() {
    let plain = "Id,ActivityDate,TotalSteps,Calories\n7,4/13/2016,6697,2030.5\n";
    let windows = "\u{feff}\"Id\";\"ActivityDate\";\"TotalSteps\";\"Calories\"\r\n\
                   7;13.04.2016;6697;2030,5 \r\n;;;\r\n\r\n";
    let tabs = "Id\tActivityDate\tTotalSteps\tCalories\n7\t2016-04-13\t6697\t2030.5";
    let facts = |text: &str| {
        let parts = read(Format::Fitbit, text.as_bytes(), None).unwrap();
        assert_eq!(left(&parts), [""; 0]);
        let facts = drafts(&parts, "Observation").into_iter().map(|one| {
            let value = one["valueQuantity"]["value"].to_string();
            (one["effectiveDateTime"].as_str().unwrap().to_owned(), value)
        });
        (names(&parts), facts.collect::<Vec<_>>())
    };
    let expected = ["6697", "2030.5"].map(|value| ("2016-04-13".to_owned(), value.to_owned()));
    assert_eq!(facts(plain).1, expected);
    assert_eq!(facts(windows), facts(plain), "the same data gets the same resource names");
    assert_eq!(facts(tabs), facts(plain));
}

#[test]
fn each_user_has_a_part_with_their_own_rows() {
    let table =
        "Id,ActivityDay,StepTotal\n1,4/12/2016,10\n2,4/12/2016,20\n1,4/13/2016,x\n,4/13/2016,1\n";
    let parts = read(Format::Fitbit, table.as_bytes(), None).unwrap();
    assert_eq!(parts.len(), 3);
    assert_eq!(parts[2].bytes.expose(), b"Id,ActivityDay,StepTotal\n,4/13/2016,1\n");
    let bytes = std::str::from_utf8(parts[1].bytes.expose()).unwrap();
    assert_eq!(bytes, "Id,ActivityDay,StepTotal\n2,4/12/2016,20\n");
    let patient = drafts(&parts[1..], "Patient")[0];
    assert_eq!(
        patient["identifier"],
        json!([{ "system": "urn:medulla:user:watch", "value": "2" }])
    );
    assert_eq!(left(&parts), ["MED-FILE-005 row 4.steptotal", "MED-FILE-007 row 5.Id"]);
    let of_one = read(Format::Fitbit, table.as_bytes(), Some("4711")).unwrap_err();
    assert_eq!(of_one.code.as_str(), "MED-FILE-007");
}

#[test]
fn a_malformed_row_is_quarantined_and_the_following_rows_are_read_loss_1() {
    for fault in ["1,4/12/2016,\"10", "1,\"4/12/2016,10", "1,4/12/2016,10,5"] {
        let table = format!("Id,ActivityDay,StepTotal\n{fault}\n2,4/12/2016,20\n3,4/12/2016,30\n");
        let parts = read(Format::Fitbit, table.as_bytes(), None).unwrap();
        assert_eq!(drafts(&parts, "Observation").len(), 2, "{fault}");
        assert_eq!(left(&parts), ["MED-FILE-005 row 2"]);
        let kept = format!("Id,ActivityDay,StepTotal\n{fault}\n");
        assert_eq!(parts[2].bytes.expose(), kept.as_bytes());
    }
}

#[test]
fn minute_rows_become_a_daily_series() {
    let mut table = "Id,ActivityMinute,Steps\n".to_owned();
    for minute in 0..1_440 {
        let (hour, minute) = (minute / 60, minute % 60);
        let half = if hour < 12 { "AM" } else { "PM" };
        let clock = if hour % 12 == 0 { 12 } else { hour % 12 };
        table.push_str(&format!("7,4/12/2016 {clock}:{minute:02}:00 {half},{}\n", minute % 3));
    }
    let parts = read(Format::Fitbit, table.as_bytes(), None).unwrap();
    let [day] = drafts(&parts, "Observation")[..] else { panic!("one day") };
    assert_eq!(day["valueQuantity"]["value"], 1_440);
    let whole = json!({ "start": "2016-04-12T00:00:00+01:00", "end": "2016-04-13T00:00:00+01:00" });
    assert_eq!(day["effectivePeriod"], whole);
    let curve = &day["component"][0]["valueSampledData"];
    assert_eq!(
        (&curve["period"], &curve["data"].as_str().unwrap()[..7]),
        (&json!(60_000), "0 1 2 0")
    );
    let wide = "Id,ActivityHour,Steps00,Steps01,Steps02\n7,4/12/2016 1:00:00 PM,4,5,6\n";
    let parts = read(Format::Fitbit, wide.as_bytes(), None).unwrap();
    let day = drafts(&parts, "Observation")[0];
    assert_eq!(day["effectivePeriod"]["end"], "2016-04-12T13:03:00+01:00");
    assert_eq!(day["valueQuantity"]["value"], 15);
}

#[test]
fn non_fitbit_table_is_rejected() {
    for (text, code) in [
        ("", "MED-FILE-008"),
        ("Id,Name\n1,Ada\n", "MED-FILE-008"),
        ("Id,ActivityDay,StepTotal\n", "MED-FILE-006"),
    ] {
        let refused = read(Format::Fitbit, text.as_bytes(), None).unwrap_err();
        assert_eq!(refused.code.as_str(), code, "{text}");
    }
}
