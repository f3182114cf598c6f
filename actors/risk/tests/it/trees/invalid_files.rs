//! Tests that invalid model files are rejected with a line number and are never partially loaded.

use actors_risk::trees::limits::{DEPTH_MAX, FEATURES_MAX, FILE_BYTES_MAX, NODES_MAX, TREES_MAX};
use actors_risk::trees::{Model, ModelFileError, Reason};
use proptest::prelude::{any, prop_assert, proptest};
use proptest::sample::Index;

use super::{SMALL, TINY, read, seeded};

fn refused(text: &str) -> ModelFileError {
    Model::read(text.as_bytes()).unwrap_err()
}

#[test]
fn each_error_reports_its_line() {
    let cases = [
        ("medulla-trees 1", "medulla-trees 2", 1, Reason::NotThisFormat),
        ("status trial", "status good", 3, Reason::Expected("status trial, or status usable")),
        ("within_hours 12", "within_hours 12 h", 4, Reason::Words("within_hours")),
        ("years_min 16\n", "", 6, Reason::Expected("years_min")),
        ("last 8867-4", "newest 8867-4", 10, Reason::UnknownFeature),
        ("last 8867-4", "last 8867-5", 10, Reason::UnknownFeature),
        ("/min 24", "Hz 24", 10, Reason::Unit("/min")),
        ("/min 24", "/min 169", 10, Reason::Number("hours")),
        ("/min 24", "/min", 10, Reason::Words("feature")),
        ("bins 60 90", "bins 90 60", 11, Reason::Order("bin edges")),
        ("bins 60 90", "bins 60 inf", 11, Reason::Number("a bin edge")),
        ("100 200 300 400", "100 200 300", 12, Reason::Words("counts")),
        ("100 200 300 400", "100 200 300 -4", 12, Reason::Number("a count")),
        ("platt 1 0", "platt -1 0", 16, Reason::Number("slope")),
        ("platt 1 0", "sigmoid", 16, Reason::Expected("platt or isotonic")),
        ("split 0 90", "split 1 90", 19, Reason::NoSuchFeature),
        ("split 0 90", "split 0 NaN", 19, Reason::Number("threshold")),
        ("left 1 2", "left 0 2", 19, Reason::Cycle),
        ("right 3 4", "right 1 4", 21, Reason::Cycle),
        ("right 3 4", "right 3 3", 21, Reason::TwoWays),
        ("right 3 4", "right 3 5", 21, Reason::Number("node")),
        ("left 1 2", "left 1 3", 21, Reason::Unreached),
        ("leaf -2 600", "leaf -2,0 600", 20, Reason::Number("log-odds")),
        ("end\n", "end\nend\n", 25, Reason::Surplus),
    ];
    for (right, wrong, line, reason) in cases {
        assert!(TINY.contains(right), "{right}");
        let text = TINY.replacen(right, wrong, 1);
        assert_eq!(refused(&text), ModelFileError { line, reason }, "{wrong}");
    }
    let message = refused(&TINY.replacen("left 1 2", "left 0 2", 1)).to_string();
    assert_eq!(message, "line 19: a split leads to itself or to a node before it");
}

#[test]
fn a_file_truncated_at_any_point_is_rejected() {
    for (end, _) in TINY.char_indices().filter(|(end, _)| end + 1 < TINY.len()) {
        assert!(Model::read(&TINY.as_bytes()[..end]).is_err(), "{end} bytes were taken");
    }
    let lines: Vec<&str> = SMALL.lines().collect();
    for count in 0..lines.len() {
        let found = refused(&lines[..count].join("\n"));
        assert_eq!(found.reason, Reason::CutOff, "after {count} lines: {found}");
    }
}

#[test]
fn limits_are_enforced() {
    let many = |what: &str, max: usize| format!("\n{what} {}", max + 1);
    let cases = [
        ("\nfeatures 1", many("features", FEATURES_MAX), Reason::TooMany("features")),
        ("\ntrees 1", many("trees", TREES_MAX), Reason::TooMany("trees")),
        ("\ntree 5", many("tree", NODES_MAX), Reason::TooMany("tree")),
    ];
    for (right, wrong, reason) in cases {
        assert_eq!(refused(&TINY.replacen(right, &wrong, 1)).reason, reason, "{wrong}");
    }
    let deep = |splits: usize| {
        let split = |place| format!("split 0 1 left {} {}\nleaf 0 1\n", place + 1, place + 2);
        let splits_text: String = (0..splits).map(|one| split(2 * one)).collect();
        let before = TINY.split("tree 5").next().unwrap();
        format!("{before}tree {}\n{splits_text}leaf 1 1\nend\n", 2 * splits + 1)
    };
    assert_eq!(read(&deep(DEPTH_MAX)).predict(&[Some(2.0)]).contributions.len(), 1);
    assert_eq!(refused(&deep(DEPTH_MAX + 1)).reason, Reason::TooDeep);
    let large = vec![b'\n'; FILE_BYTES_MAX + 1];
    assert_eq!(Model::read(&large).unwrap_err().reason, Reason::TooLarge);
    assert_eq!(Model::read(&[0xff, 0xfe]).unwrap_err().reason, Reason::NotText);
}

#[test]
fn line_endings_and_blank_lines_change_only_the_fingerprint() {
    let model = read(TINY);
    let spellings = [
        TINY.replace('\n', "\r\n"),
        format!("\u{feff}{TINY}"),
        TINY.replace('\n', "\n\n"),
        TINY.replace(' ', "\t"),
        TINY.trim_end().to_owned(),
    ];
    for text in spellings {
        let other = read(&text);
        assert_ne!(other.fingerprint(), model.fingerprint());
        for value in [None, Some(100.0), Some(130.0)] {
            assert_eq!(other.predict(&[value]), model.predict(&[value]), "{text:?}");
        }
    }
}

proptest! {
    #![proptest_config(seeded(200))]

    #[test]
    fn a_corrupt_file_is_rejected_or_still_a_valid_model(
        place in any::<Index>(), byte in any::<u8>(), value in any::<f64>(),
    ) {
        let mut bytes = TINY.as_bytes().to_vec();
        let place = place.index(bytes.len());
        bytes[place] = byte;
        if let Ok(model) = Model::read(&bytes) {
            let found = model.predict(&[Some(value)]);
            prop_assert!((0.0..=1.0).contains(&found.probability));
            prop_assert!((0.0..=1.0).contains(&found.calibrated));
        }
    }
}
