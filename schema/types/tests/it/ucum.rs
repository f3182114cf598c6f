//! The official UCUM functional tests. They run if `MEDULLA_CORPUS` points to the corpus.

use std::path::PathBuf;

use schema_types::Decimal;
use schema_types::quantity::{Analyte, convert};
use schema_types::units::unit_code;

/// Test cases with physics units whose results do not fit in a 28-digit decimal.
const TOO_SMALL: [&str; 1] = ["3-128"];

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn cases() -> Vec<Vec<(String, String)>> {
    let folder =
        PathBuf::from(std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set"));
    let text = std::fs::read_to_string(folder.join("ucum/UcumFunctionalTests.xml")).unwrap();
    text.split("<case ").skip(1).map(|case| attributes(case.split("/>").next().unwrap())).collect()
}

fn attributes(case: &str) -> Vec<(String, String)> {
    let mut parts = case.split('"');
    let mut found = Vec::new();
    while let (Some(name), Some(value)) = (parts.next(), parts.next()) {
        found.push((name.trim().trim_end_matches('=').to_owned(), value.to_owned()));
    }
    found
}

fn get<'a>(case: &'a [(String, String)], name: &str) -> Option<&'a str> {
    case.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
}

/// Every valid code parses to the same unit.
#[schema_testing::requires(corpus)]
#[test]
fn reads_every_valid_code() {
    let mut wrong = Vec::new();
    let mut count = 0;
    for case in cases() {
        let (Some(unit), Some("true")) = (get(&case, "unit"), get(&case, "valid")) else {
            continue;
        };
        count += 1;
        let code = unit_code(unit);
        let factor = |code: &str| {
            octofhir_ucum::analyse(code).ok().map(|unit| (unit.factor, unit.dimension))
        };
        if code.as_deref().map(factor) != Some(factor(unit)) {
            wrong.push((unit.to_owned(), code));
        }
    }
    println!("{count} valid codes");
    assert!(wrong.is_empty(), "{wrong:?}");
}

/// Results are compared at the precision of the expected outcome.
#[schema_testing::requires(corpus)]
#[test]
fn conversions_match_the_official_outcomes() {
    let mut wrong = Vec::new();
    for case in cases() {
        let Some(outcome) = get(&case, "outcome") else { continue };
        if TOO_SMALL.contains(&get(&case, "id").unwrap()) {
            continue;
        }
        let value: Decimal = get(&case, "value").unwrap().parse().unwrap();
        let (from, to) = (get(&case, "srcUnit").unwrap(), get(&case, "dstUnit").unwrap());
        let got = convert(value, from, to, Analyte::None);
        let outcome: Decimal = outcome.parse().unwrap();
        let digits = outcome.to_string().trim_start_matches(['0', '.']).len();
        let is_right = got.clone().is_ok_and(|got| {
            let digits = u32::try_from(digits).unwrap().saturating_sub(1).min(15);
            got.round_sf(digits.max(2)) == outcome.round_sf(digits.max(2))
        });
        if !is_right {
            wrong.push((value, from.to_owned(), to.to_owned(), outcome, got));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
