//! Tests of reading CSV and TSV files in real-world formats.

use actors_trends::table::{Absent, DayOrder, DuplicateRows, TableOptions, read};
use actors_trends::{Series, Step};

use crate::date;

fn one(text: &str) -> Series {
    let mut series = read(text.as_bytes(), &TableOptions::default()).unwrap_or_else(|error| {
        panic!("{error}: {text}");
    });
    assert_eq!(series.len(), 1, "{text}");
    series.remove(0)
}

fn refusal(text: &str, choice: &TableOptions<'_>) -> String {
    read(text.as_bytes(), choice).unwrap_err().to_string()
}

#[test]
fn different_date_formats_yield_the_same_series() {
    let expected = [Some(1_200.0), None, Some(980.5)];
    let spellings = [
        "date,count\n2026-01-30,1200\n2026-02-01,980.5\n",
        "\u{feff}Datum;Anzahl\r\n30.01.2026;1200\r\n\r\n1.2.2026;980,5\r\n",
        "day\tcases\n20260130\t1200\n20260131\t\n20260201\t980.5",
        "date;n\n01/02/2026;980,5\n30/01/2026;1.200,0\n;;\n",
        "sep=;\ncount;date\n\"1,200.0\";30 Jan 2026\n980.5;1 Feb 2026\n",
        "Date,Beds\n2026-01-30T00:00:00Z,1200\n2026-02-01T00:00:00Z,980.5\n",
    ];
    for text in spellings {
        let series = one(text);
        assert_eq!(series.values(), expected, "{text}");
        assert_eq!((series.step(), series.time_of(0)), (Step::Day, date(2026, 1, 30)), "{text}");
    }
}

#[test]
fn step_is_inferred_from_dates() {
    let cases = [
        ("week,n\n2026-W05,1\n2026-W06,2\n", Step::Week, date(2026, 1, 26)),
        ("Woche;n\nKW 5/2026;1\nKW 6/2026;2\n", Step::Week, date(2026, 1, 26)),
        ("date,n\n2026-01-02,1\n2026-01-09,2\n2026-01-23,4\n", Step::Week, date(2026, 1, 2)),
        ("month,n\n2026-01,1\n2026-02,2\n", Step::Month, date(2026, 1, 1)),
        ("month,n\nJan 2026,1\nFeb 2026,2\n", Step::Month, date(2026, 1, 1)),
        ("period,n\n2026-01-01,1\n2026-02-01,2\n2026-04-01,4\n", Step::Month, date(2026, 1, 1)),
        ("time,n\n2026-01-02 00:00,1\n2026-01-02 01:00,2\n", Step::Hour, date(2026, 1, 2)),
    ];
    for (text, step, start) in cases {
        let series = one(text);
        assert_eq!((series.step(), series.time_of(0)), (step, start), "{text}");
        assert_eq!(series.values()[..2], [Some(1.0), Some(2.0)], "{text}");
    }
}

#[test]
fn each_area_becomes_a_separate_series() {
    let text = "date,ward,beds\n2026-01-01,B,2\n2026-01-01,A,1\n2026-01-02,A,3\n";
    let series =
        read(text.as_bytes(), &TableOptions { area: Some("Ward"), ..TableOptions::default() });
    let series = series.unwrap();
    let names: Vec<&str> = series.iter().map(Series::name).collect();
    assert_eq!(names, ["A", "B"]);
    assert_eq!(series[0].values(), [Some(1.0), Some(3.0)]);
}

#[test]
fn duplicate_days_are_rejected_or_summed() {
    let text =
        "date,kind,n\n2026-01-01,walk-in,2\n\n2026-01-01,ambulance,3\n2026-01-02,walk-in,4\n";
    assert_eq!(
        refusal(text, &TableOptions::default()),
        "rows 2 and 4 are both for 2026-01-01: name the column that tells them apart (\"kind\"), \
         or have them added up"
    );
    let choice = TableOptions { doubled: DuplicateRows::AddUp, ..TableOptions::default() };
    let series = read(text.as_bytes(), &choice).unwrap();
    assert_eq!(series[0].values(), [Some(5.0), Some(4.0)]);
}

#[test]
fn absent_days_can_be_treated_as_zero() {
    let choice = TableOptions { absent: Absent::Zero, ..TableOptions::default() };
    let series = read(b"date,n\n2026-01-01,2\n2026-01-04,1\n", &choice).unwrap();
    assert_eq!(series[0].values(), [Some(2.0), Some(0.0), Some(0.0), Some(1.0)]);
}

#[test]
fn messages_name_row_and_column() {
    let cases = [
        ("date,n\n2026-01-01,<5\n", "row 2, column \"n\": \"<5\" is not a number"),
        (
            "date,n\n2026-01-01,1\n\n2026-02-30,1\n",
            "row 4, column \"date\": \"2026-02-30\" is a date that does not exist",
        ),
        (
            "date,n\r\n2026-01-01,1\r\n\r\n2026-01-02,x\r\n",
            "row 4, column \"n\": \"x\" is not a number",
        ),
        ("date,n\n2026-01-01,1\nSum,1\n", "row 3, column \"date\": \"Sum\" is not a date"),
        (
            "date,n\n02/03/2026,1\n03/03/2026,1\n",
            "row 2, column \"date\": the order of day and month in \"02/03/2026\" is ambiguous; \
             specify which \
             comes first",
        ),
        (
            "date,n\n2026-01-01,1\n2026-W05,1\n",
            "row 3, column \"date\": \"2026-W05\" is not the same kind of date as those above",
        ),
        (
            "date,beds,visits\n2026-01-01,1,2\n",
            "which column is to be counted? It could be \"beds\", \"visits\"",
        ),
        ("date,n\n", "the file has no data rows below its header row"),
        (
            "a,b\nx,1\n",
            "no date column was found; specify it, or write dates as 2026-12-31, 2026-W05 or \
             2026-12",
        ),
        (
            "date,n\n1026-01-01,1\n2026-01-01,1\n2026-01-02,1\n",
            "from 1026-01-01 to 2026-01-02 there are more than 100000 values: is a date mistyped?",
        ),
    ];
    for (text, message) in cases {
        assert_eq!(refusal(text, &TableOptions::default()), message, "{text}");
    }
    let choice = TableOptions { count: Some("beds"), ..TableOptions::default() };
    assert_eq!(
        refusal("date,n\n2026-01-01,1\n", &choice),
        "there is no column \"beds\"; the columns are \"date\", \"n\""
    );
    let choice = TableOptions { day_order: DayOrder::MonthFirst, ..TableOptions::default() };
    let series = read(b"date,n\n02/03/2026,1\n", &choice).unwrap();
    assert_eq!(series[0].time_of(0), date(2026, 2, 3));
}
