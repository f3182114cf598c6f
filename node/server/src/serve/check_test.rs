//! Tests that all errors in a configuration file are reported together, each with its line number.

use super::*;

fn problems(text: &str) -> Vec<String> {
    let mut draft = Draft::read("f", text);
    draft.config.insecure_dev = true;
    draft.check();
    draft.problems()
}

#[test]
fn every_error_is_reported_with_its_line() {
    let text = "htp = \"127.0.0.1:1\"\n\
        grace_ms = \"long\"\n\
        mllp = \"127.0.0.1:70000\"\n\
        [runtime]\n\
        shards = 70000\n\
        in_flight_max = 0\n\
        colour = \"red\"\n\
        [ingest]\n\
        body_bytes_max = 9000000000000000000\n\
        default_offset_minutes = 900\n\
        [clutser]\n\
        form = true\n";
    let found = problems(text);
    let expected = [
        ("f:1: unknown key htp; did you mean http?", ""),
        ("f:2: grace_ms: ", "string"),
        ("f:5: runtime.shards: ", "70000"),
        ("f:7: unknown key runtime.colour; valid keys are node, shards", ""),
        ("f:11: unknown key clutser; did you mean cluster?", ""),
        ("f:6: runtime.in_flight_max is 0; expected 1 to ", ""),
        ("f:9: ingest.body_bytes_max is 9000000000000000000", ""),
        ("f:10: ingest.default_offset_minutes is 900", ""),
        ("f:3: mllp is \"127.0.0.1:70000\"", "65535"),
    ];
    for (start, part) in expected {
        let is_reported = found.iter().any(|line| line.starts_with(start) && line.contains(part));
        assert!(is_reported, "{start}: {found:#?}");
    }
    assert!(found.iter().all(|line| line.starts_with("f:")), "{found:#?}");
}

#[test]
fn toml_syntax_errors_are_reported_with_their_line() {
    let found = problems("http = \"127.0.0.1:1\"\nmllp = \n[runtime\n");
    assert!(found.iter().any(|line| line.starts_with("f:2: ")), "{found:?}");
    assert!(found.iter().any(|line| line.starts_with("f:3: ")), "{found:?}");
}

#[test]
fn listeners_do_not_share_an_address() {
    let same = "http = \"127.0.0.1:9\"\nmllp = \"127.0.0.1:9\"";
    assert_eq!(problems(same), ["f:1: http has the same address as mllp: 127.0.0.1:9"]);
    let free = "http = \"127.0.0.1:0\"\nmllp = \"127.0.0.1:0\"";
    assert_eq!(problems(free), Vec::<String>::new());
}

#[test]
fn default_configuration_is_valid() {
    assert_eq!(problems(""), Vec::<String>::new());
    let dumped = ServeConfig::default().render().unwrap();
    assert_eq!(problems(&dumped), Vec::<String>::new());
}

#[test]
fn single_error_keeps_its_error_code() {
    let mut draft = Draft::default();
    draft.check();
    let code = Some(ErrorCode::TransportSecurityRequired);
    assert!(matches!(draft.finish(), Err(Failure::Usage { code: found, .. }) if found == code));
}

#[test]
fn error_in_one_of_several_receivers_names_its_key() {
    let good = "[[outbound]]\nname = \"lis\"\naddress = \"lis.example:2575\"\nevents = [\"adt\"]\n";
    assert_eq!(problems(good), Vec::<String>::new());
    let found = problems(&format!("{good}[[outbound]]\nadress = \"ehr.example:2575\"\n"));
    let key = "f:6: unknown key outbound.adress; did you mean address?";
    assert!(found.iter().any(|line| line == key), "{found:?}");
}
