//! Tests of time zones with daylight saving, and of non-standard time formats.

use schema_hl7::time::{
    SourceZone, TimeValue, parse_date, parse_time, parse_time_before, parse_time_in,
};
use schema_types::time::{Precision, Timestamp};

fn zone(name: &str) -> SourceZone {
    SourceZone::named(name).unwrap()
}

/// Parses a time in UTC.
fn utc(text: &str) -> Timestamp {
    parse_time(text, 0).unwrap().at
}

fn time_in(text: &str, zone: &SourceZone) -> (Timestamp, Precision) {
    let found = parse_time_in(text, zone);
    let TimeValue::Time(time) = found else { panic!("{text}: {found:?}") };
    (time.at, time.precision)
}

#[test]
fn local_times_follow_daylight_saving() {
    let cases = [
        ("Europe/Berlin", "20260115120000", "20260115110000"),
        ("Europe/Berlin", "20260715120000", "20260715100000"),
        ("Europe/London", "202607151200", "20260715110000"),
        ("America/New_York", "20260115120000", "20260115170000"),
        ("America/New_York", "20260715120000", "20260715160000"),
        ("Australia/Sydney", "20260115120000", "20260115010000"),
        ("Asia/Kolkata", "20260115120000", "20260115063000"),
        ("europe/berlin", "20260715", "20260714220000"),
        ("UTC", "20260715120000", "20260715120000"),
        ("+01:00", "20260715120000", "20260715110000"),
        ("-0330", "20260715120000", "20260715153000"),
    ];
    for (name, text, expected) in cases {
        assert_eq!(time_in(text, &zone(name)).0, utc(expected), "{text} in {name}");
    }
    for name in ["", "Berlin", "Europe/Berln", "CET+1", "+25:00", "+1"] {
        assert_eq!(SourceZone::named(name), None, "{name}");
    }
    assert_eq!(zone("europe/berlin").to_string(), "Europe/Berlin");
    assert_eq!(SourceZone::fixed(-210).to_string(), "-03:30");
}

#[test]
fn an_explicit_offset_overrides_the_zone() {
    for text in ["20260715120000+0000", "20260715140000+0200", "20260715T120000Z"] {
        assert_eq!(time_in(text, &zone("America/New_York")).0, utc("20260715120000"), "{text}");
    }
}

#[test]
fn an_ambiguous_time_is_the_earlier_unless_the_later_has_passed() {
    let berlin = zone("Europe/Berlin");
    let (first, second) = (utc("20261025003000"), utc("20261025013000"));
    assert_eq!(time_in("20261025023000", &berlin).0, first);
    let before = |limit: &str| {
        let found = parse_time_before("20261025023000", &berlin, utc(limit));
        let TimeValue::Time(time) = found else { panic!("{found:?}") };
        time.at
    };
    assert_eq!(before("20261025003100"), first, "sent in the first hour");
    assert_eq!(before("20261025013000"), second, "sent in the second");
    assert_eq!(before("20261025090000"), second, "sent in the morning");
    assert_eq!(time_in("20261101013000", &zone("America/New_York")).0, utc("20261101053000"));
}

#[test]
fn a_skipped_local_time_uses_the_previous_offset() {
    let cases = [
        ("Europe/Berlin", "20260329023000", "20260329013000"),
        ("America/New_York", "20260308023000", "20260308073000"),
        ("Australia/Lord_Howe", "20261004021500", "20261003154500"),
        // Samoa skipped this entire day.
        ("Pacific/Apia", "20111230120000", "20111230220000"),
    ];
    for (name, text, expected) in cases {
        assert_eq!(time_in(text, &zone(name)).0, utc(expected), "{text} in {name}");
    }
}

#[test]
fn non_standard_formats_are_parsed() {
    let (minute, second, fraction) = (Precision::Minute, Precision::Second, Precision::Fraction);
    let cases = [
        ("2026-12-22 08:30:00", "20261222083000", second),
        ("2026-12-22T08:30:00Z", "20261222083000", second),
        ("2026-12-22T08:30:00.250+00:00", "20261222083000.250", fraction),
        ("2026/12/22 8:30", "20261222083000", minute),
        ("20261222 0830", "20261222083000", minute),
        ("20261222 08:30:05", "20261222083005", second),
        ("202612220930+01:00", "20261222083000", minute),
        ("202612220930 +01", "20261222083000", minute),
        ("20261222T083000Z", "20261222083000", second),
        ("20261222083000250", "20261222083000.250", fraction),
        ("2026122208300000", "20261222083000", fraction),
        ("20261222083000,25", "20261222083000.250", fraction),
        ("22.12.2026 08:30", "20261222083000", minute),
        ("1.2.2026", "20260201000000", Precision::Day),
        ("2026-12", "20261201000000", Precision::Month),
        ("2026-0500", "20260101050000", Precision::Year),
        ("20261222235960", "20261223000000", second),
        ("20261222240000", "20261223000000", second),
        ("202612222400", "20261223000000", minute),
        ("19610500", "19610501000000", Precision::Month),
        ("19610000", "19610101000000", Precision::Year),
        ("1961-00-00", "19610101000000", Precision::Year),
        ("19619999", "19610101000000", Precision::Year),
        ("19610500000000", "19610501000000", Precision::Month),
    ];
    for (text, expected, precision) in cases {
        assert_eq!(time_in(text, &SourceZone::UTC), (utc(expected), precision), "{text}");
    }
}

#[test]
fn unknown_times_are_distinguished_from_invalid_times() {
    let unknown = [
        "",
        " ",
        "\"\"",
        "00000000",
        "99999999",
        "0000",
        "9999",
        "00000000000000",
        "99999999999999",
        "99991231",
        "99991231235959",
        "0001-01-01 00:00:00",
        "unk",
        "0000-00-00",
    ];
    for text in unknown {
        assert_eq!(parse_time_in(text, &SourceZone::UTC), TimeValue::Unknown, "{text}");
        assert_eq!(parse_date(text), Ok(None), "{text}");
    }
    let unreadable = [
        "yesterday",
        "20260230",
        "2026-02-30",
        "2026030225",
        "20260302240100",
        "202603021260",
        "12/22/2026",
        "2026-12-22 08:",
        "8:30",
        "20260302134501+5",
        "20260302134501+1500",
        "20260302 1345 CET",
        "٢٠٢٦",
        "2026-12-22T08:30:00 ü",
        ".",
        "+0100",
        "-",
        "T",
    ];
    for text in unreadable {
        let found = parse_time_in(text, &SourceZone::UTC);
        assert!(matches!(found, TimeValue::Unreadable(_)), "{text}: {found:?}");
        assert!(parse_date(text).is_err(), "{text}");
    }
}

#[test]
fn a_birth_date_keeps_its_precision() {
    let cases = [
        ("19610504", "1961-05-04"),
        ("1961-05-04", "1961-05-04"),
        ("04.05.1961", "1961-05-04"),
        ("196105040830", "1961-05-04"),
        ("19610500", "1961-05"),
        ("19610000", "1961"),
        ("1961", "1961"),
    ];
    for (text, expected) in cases {
        assert_eq!(parse_date(text), Ok(Some(expected.to_owned())), "{text}");
    }
}
