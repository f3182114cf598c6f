//! Individual record pairs with their expected verdicts.

use actors_matching::{
    Agreement, Comparison, Features, Field, Person, Rule, Thresholds, Verdict, blocking_keys,
    compare, probability_permille,
};
use schema_types::patient::{AdministrativeSex, Identifier};
use schema_types::phi::Phi;

/// Parses `family | given | birth date | address | telephone | number`. Trailing fields may be
/// omitted.
fn person(text: &str) -> Person {
    let cells: Vec<&str> = text.split('|').map(str::trim).collect();
    let cell = |at: usize| cells.get(at).copied().unwrap_or_default().to_owned();
    let number = Identifier {
        system: "urn:oid:2.16.840.1.113883.4.1".to_owned(),
        value: Phi::new(cell(5)),
        type_code: "SS".to_owned(),
    };
    Person {
        family: Phi::new(cell(0)),
        given: vec![Phi::new(cell(1))],
        birth_date: Phi::new(cell(2)),
        sex: None,
        address: Phi::new(cell(3)),
        phones: vec![Phi::new(cell(4))],
        identifiers: vec![number],
        ..Person::default()
    }
}

fn compared(a: &str, b: &str) -> Comparison {
    let (a, b) = (Features::from(&person(a)), Features::from(&person(b)));
    let found = compare(&a, &b);
    assert_eq!(found, compare(&b, &a), "the order does not matter");
    let sum: i32 = found.evidence.iter().map(|one| one.weight).sum();
    assert_eq!(found.score, sum + found.prior, "the parts explain the score");
    found
}

fn check(a: &str, b: &str, right: Verdict) {
    let found = compared(a, b);
    assert_eq!(found.verdict(Thresholds::default()), right, "{a} and {b}: {found:?}");
}

#[test]
fn variant_spellings_match_as_the_same_person() {
    const HOME: &str = "12 Herschel Street, Lawrence, 2227, NSW";
    for (a, b) in [
        ("Müller | Jürgen | 1972-08-12", "MUELLER | JUERGEN | 19720812"),
        ("Smithers | William | 1972-08-12", "Smithers | Bill | 1972-08-12"),
        ("Berrington | Eve | 1972-08-12", "Eve | Berrington | 1972-08-12"),
        ("Price-Austin | Joanne | 1972-08-12", "Austin | Joanne | 1972-08-12"),
        ("O'Hara | Maeve | 1972-08-12", "OHara | Maeve Anne | 1972-08-12"),
        ("Berrington | Eve | 1972-08-12", "Berringtn | Eve | 1972-12-08"),
    ] {
        check(&format!("{a} | {HOME}"), &format!("{b} | {HOME}"), Verdict::Same);
    }
}

#[test]
fn different_people() {
    const HOME: &str = "12 Herschel Street, Lawrence, 2227, NSW";
    for (a, b) in [
        // Twins.
        ("Berrington | Eve | 2019-08-12", "Berrington | Noah | 2019-08-12"),
        // Father and son, with and without a suffix.
        ("Berrington | Hugh | 1972-08-12", "Berrington | Hugh | 2003-01-30"),
        ("Berrington SR | Hugh | 1972", "Berrington JR | Hugh | 1972"),
        ("Berrington | Hugh Sr. |", "Berrington | Hugh III |"),
        // A couple.
        ("Berrington | Hugh | 1972-08-12", "Berrington | Maeve | 1974-02-02"),
    ] {
        check(&format!("{a} | {HOME}"), &format!("{b} | {HOME}"), Verdict::Different);
    }
    check("Smith | John | 1972-08-12", "Smith | John | 1951-02-03", Verdict::Different);
    // Neighbours with the same given name.
    check(
        &format!("Petrakis | Jasper | 1999-08-12 | {HOME}"),
        &format!("Castellan | Jasper | 1971-03-02 | {HOME}"),
        Verdict::Different,
    );
    check("Berrington | Hugh | 1972-08-12", "Tolmie | Maeve | 1951-02-03", Verdict::Different);
}

#[test]
fn ambiguous_pairs_need_review() {
    // Only a common family name, a common given name and the birth date agree.
    check("Smith | John | 1972-08-12", "Smith | John | 1972-08-12", Verdict::Review);
    // The same identifier with different given names.
    check(
        "Berrington | Eve | 2019-08-12 | | | 634217",
        "Berrington | Noah | 2019-08-12 | | | 634217",
        Verdict::Review,
    );
}

#[test]
fn identifiers_take_precedence_over_the_score() {
    let found = compared(
        "Smith | John | 1972-08-12 | 1 High Street | | 634217",
        "Smith | Jon | 1972-08-12 | 77 Mill Lane | | 634-217",
    );
    assert_eq!(found.rule, Some(Rule::NumberBirthAndName));
    assert_eq!(found.verdict(Thresholds::default()), Verdict::Same);
    // A placeholder identifier counts as missing.
    let found = compared("Smith | John | | | | 999999999", "Jones | Eve | | | | 999999999");
    assert_eq!(found.agreement(Field::Number), Agreement::Missing);
}

#[test]
fn missing_field_is_not_a_disagreement() {
    let whole = "Berrington | Eve | 1972-08-12 | 12 Herschel Street, Lawrence, 2227 | 0293557";
    let found = compared(whole, "Berrington | Eve | 1972-08-12 | 12 Herschel Street, Lawrence");
    assert!(found.evidence.iter().all(|one| one.weight >= 0), "{found:?}");
    assert_eq!(found.agreement(Field::Phone), Agreement::Missing);
    assert_eq!(compared("||", "||").evidence.len(), 1, "the order of names alone");
}

#[test]
fn frequent_names_count_less() {
    let frequent = compared("Smith | John | 1972-08-12", "Smith | John | 1972-08-12");
    let rare = compared("Tolmie | Ailsa | 1972-08-12", "Tolmie | Ailsa | 1972-08-12");
    assert!(frequent.score < rare.score);
}

#[test]
fn dates_of_any_precision() {
    for (a, b, right) in [
        ("1972-08-12", "19720812", Agreement::Same),
        ("1972-08-12T10:00:00Z", "1972-08-12", Agreement::Same),
        ("1972-08-12", "1972-12-08", Agreement::Variant),
        ("1972-08-12", "1972-08", Agreement::Part),
        ("1972", "1972-08-12", Agreement::Part),
        ("1972-08-12", "1973-08-12", Agreement::Close),
        ("1972-08-12", "1972-08-21", Agreement::Close),
        ("1972-08-12", "1946-08-12", Agreement::Similar),
        ("1972-08-12", "1946-01-30", Agreement::Different),
        ("1972-08-12", "", Agreement::Missing),
        ("1900-01-01", "1900-01-01", Agreement::Missing),
        ("unknown", "1972", Agreement::Missing),
    ] {
        let found = compared(&format!("A | B | {a}"), &format!("A | B | {b}"));
        assert_eq!(found.agreement(Field::BirthDate), right, "{a} and {b}");
    }
}

#[test]
fn unknown_sex_provides_no_evidence() {
    let mut a = person("Berrington | Eve | 1972-08-12");
    let mut b = a.clone();
    a.sex = Some(AdministrativeSex::Unknown);
    b.sex = Some(AdministrativeSex::Female);
    let found = compare(&Features::from(&a), &Features::from(&b));
    assert_eq!(found.agreement(Field::Sex), Agreement::Missing);
}

/// Blocking keys are stored, so they may change only together with their version.
#[test]
fn blocking_keys_are_stable() {
    let keys =
        blocking_keys(&person("Müller | Eve | 1972-08-12 | 12 High Street, 2227 | | 634217"));
    assert_eq!(keys.len(), 14);
    assert_eq!(keys.first().map(String::as_str), Some("310fec5ab1e7c495"));
    assert!(keys.is_sorted());
    assert!(blocking_keys(&Person::default()).is_empty());
}

#[test]
fn probabilities_grow_with_the_score() {
    let of: Vec<u32> = [-5000, -800, 0, 150, 800, 5000].map(probability_permille).into();
    assert_eq!(of, [1, 4, 500, 733, 996, 999]);
    assert!((-2000..2000).all(|one| probability_permille(one) <= probability_permille(one + 1)));
}
