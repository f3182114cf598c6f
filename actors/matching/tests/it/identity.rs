//! ID-1: the identity decision, and the pairs that duplicate detection must never classify as the
//! same person.

use actors_matching::identity::{
    Candidate, Decision, Intent, PatientIdentifier, Subject, Traits, decide,
};
use actors_matching::{Features, Person, Thresholds, Verdict, compare};
use schema_types::patient::{AdministrativeSex, Identifier, PersonName};
use schema_types::phi::Phi;

/// Parses `value^authority^type ... | family^given [was family^given] | birth date | sex | birth
/// order`.
fn person(text: &str) -> Person {
    let cells: Vec<&str> = text.split('|').map(str::trim).collect();
    let cell = |at: usize| cells.get(at).copied().unwrap_or_default();
    let identifiers = cell(0).split_whitespace().map(|one| {
        let parts: Vec<&str> = one.split('^').chain(["", ""]).collect();
        let value = Phi::new(parts[0].to_owned());
        Identifier { system: parts[1].to_owned(), value, type_code: parts[2].to_owned() }
    });
    let mut names = cell(1).split(" was ").map(|name| {
        let parts: Vec<&str> = name.split('^').chain(["", ""]).collect();
        let (family, given) = (parts[0].to_owned(), vec![parts[1].to_owned()]);
        PersonName { family, given, prefix: String::new(), suffix: parts[2].to_owned() }
    });
    let name = names.next().unwrap();
    Person {
        family: Phi::new(name.family),
        given: name.given.into_iter().map(Phi::new).collect(),
        suffix: Phi::new(name.suffix),
        other_names: names.map(Phi::new).collect(),
        birth_date: Phi::new(cell(2).to_owned()),
        sex: match cell(3) {
            "F" => Some(AdministrativeSex::Female),
            "M" => Some(AdministrativeSex::Male),
            "U" => Some(AdministrativeSex::Unknown),
            _ => None,
        },
        birth_order: cell(4).parse().ok(),
        address: Phi::new("7 Mill Lane, Otley, LS21 1AA".to_owned()),
        identifiers: identifiers.collect(),
        ..Person::default()
    }
}

fn identifiers(person: &Person) -> Vec<PatientIdentifier> {
    person.identifiers.iter().map(|one| PatientIdentifier::new(one, one.system.clone())).collect()
}

/// Returns the decision as `match N`, `new` or `conflict`.
fn outcome(records: &[&str], intent: Intent, input: &str) -> String {
    let candidate = |text: &&str| {
        let record = person(text);
        Candidate {
            identifiers: identifiers(&record),
            records: vec![Traits::from(&record)],
            intent,
        }
    };
    let input = person(input);
    let subject = Subject { identifiers: identifiers(&input), traits: Traits::from(&input) };
    match decide(&subject, &records.iter().map(candidate).collect::<Vec<_>>()) {
        Decision::Match { candidate, .. } => format!("match {candidate}"),
        Decision::NewPatient { .. } => "new".to_owned(),
        Decision::Conflict(_) => "conflict".to_owned(),
    }
}

#[track_caller]
fn check(records: &[&str], intent: Intent, cases: &[(&str, &str)]) {
    let found =
        cases.iter().map(|(input, expected)| (input, outcome(records, intent, input), expected));
    let wrong: Vec<_> = found.filter(|(_, found, expected)| found != *expected).collect();
    assert!(wrong.is_empty(), "input, outcome, expected: {wrong:#?}");
}

const NORA: &str =
    "71^A^MR 512449071^^SS K5520917^FUND^HC | Hale^Nora was Pryce^Nora | 1984-06-17 | F";

#[test]
fn id_1_a_record_number_matches_unless_the_demographics_contradict_it() {
    check(
        &[NORA],
        Intent::Reference,
        &[
            ("71^A^MR", "match 0"),
            ("71^A^MR | HALE^NORAH | 1984-06-18 | F", "match 0"),
            ("71^A^MR | Nora^Hale | 1984-06-17", "match 0"),
            ("71^A^MR | Pryce^N", "match 0"),
            ("71^A^MR | Whitlock^Nora | 1984-06-17 | F", "match 0"),
            ("71^A^MR | ヘイル^ノラ | 1984-06-17", "match 0"),
            ("71^A^MR | Unknown^Unknown", "match 0"),
            ("71^A^MR | Hale^Ivy | 1984-06-17 | F", "conflict"),
            ("71^A^MR | Hale^Nora | 1954-06-17 | F", "conflict"),
            ("71^A^MR | Whitlock^Piers", "conflict"),
            ("71^A^MR | Whitlock", "conflict"),
            ("71^A^MR | Unknown^Male | | M", "conflict"),
            ("71^A^MR | Иванов^Иван | 1984-06-17 | M", "conflict"),
            ("71^A^MR | Hale^Baby Girl | 2026-03-02 | F", "conflict"),
            ("71^A^MR | Trauma^Kilo | 1900-01-01 | U", "conflict"),
        ],
    );
}

#[test]
fn id_1_an_update_corrects_a_person_but_does_not_replace_one() {
    check(
        &[NORA],
        Intent::Update,
        &[
            ("71^A^MR | Hale^Nora | 1948-11-02 | F", "match 0"),
            ("71^A^MR | Whitlock^Eleanor | 1984-06-17 | F", "match 0"),
            ("71^A^MR | Hale^Noah | 1984-06-17 | M", "match 0"),
            ("71^A^MR | Whitlock^Ivy was Hale^Nora | 1948-11-02 | F", "match 0"),
            ("71^A^MR | Whitlock^Ivy | 1948-11-02 | F", "conflict"),
            ("71^A^MR | Hale^Ivy | 2011-02-03 | F", "conflict"),
            ("71^A^MR | Hale^Baby Girl | 2026-03-02 | F", "conflict"),
            ("71^A^MR 512449072^^SS | Hale^Ivy | 1984-06-17 | F", "conflict"),
            ("71^A^MR | Trauma^Kilo | 1900-01-01 | U", "conflict"),
        ],
    );
}

#[test]
fn id_1_a_secondary_identifier_only_proposes_a_candidate() {
    check(
        &[NORA],
        Intent::Registration,
        &[
            ("9^B^MR 512449071^^SS | Hale^Nora | 1984-06-17 | F", "match 0"),
            ("9^B^MR K5520917^FUND^HC | Pryce^Nora | 1984-06-17", "match 0"),
            ("512449071^^SS", "match 0"),
            ("512-44-9071^^SS", "match 0"),
            ("72^A^MR 512449071^^SS | Hale^Nora | 1984-06-17 | F", "new"),
            ("9^B^MR 512449071^^SS | Whitlock^Piers | 1950-01-09 | M", "new"),
            ("9^B^MR K5520917^FUND^HC | Hale^Baby Girl | 2026-03-02 | F", "new"),
            ("9^B^MR K5520917^FUND^HC | Hale^Cora | 1984-06-17 | F", "new"),
            ("9^B^MR K5520917^FUND^HC", "new"),
            ("K5520917^FUND^HC | Hale^Piers | 1982-10-30 | M", "conflict"),
            ("9^B^MR 71^A^MR | Whitlock^Piers | 1950-01-09 | M", "conflict"),
        ],
    );
}

#[test]
fn id_1_placeholders_link_nothing() {
    let smith = "| Smith^John | 1961-04-12 | M";
    for number in [
        "999-99-9999^^SS",
        "9999999999^NHS^NH",
        "123456789^^SS",
        "UNKNOWN^FUND^HC",
        "1.23E+11^C^MR",
        "#REF!^C^MR",
    ] {
        let (record, input) =
            (format!("1^A^MR {number} {smith}"), format!("2^B^MR {number} {smith}"));
        check(&[&record], Intent::Registration, &[(&input, "new"), (number, "conflict")]);
    }
    let reused = [
        &*format!("1^A^MR 478215530^^SS {smith}"),
        "2^A^MR 478215530^^SS | Oyelaran^Bisi | 1990-08-01",
    ];
    check(
        &reused,
        Intent::Reference,
        &[
            (&format!("3^B^MR 478215530^^SS {smith}"), "new"),
            ("478215530^^SS", "conflict"),
            ("478215530^^SS | Oyelaran^Bisi | 1990-08-01", "match 1"),
            ("2^A^MR 478215530^^SS", "match 1"),
        ],
    );
}

#[test]
fn id_1_equal_digits_without_an_authority_are_not_enough() {
    let outsider = "71 | Whitlock^Piers | 1950-01-09 | M";
    check(
        &[outsider],
        Intent::Registration,
        &[
            ("71^A^MR | Hale^Nora | 1984-06-17 | F", "new"),
            ("71^A^MR", "new"),
            ("71^A^MR | Whitlock^Piers | 1950-01-09 | M", "match 0"),
        ],
    );
    check(
        &[NORA],
        Intent::Reference,
        &[
            (outsider, "conflict"),
            ("71 | Hale^Nora", "match 0"),
            ("71 | Pike^Nora", "conflict"),
            ("71 | 山田^花子", "conflict"),
        ],
    );
    check(
        &[outsider, NORA],
        Intent::Reference,
        &[
            ("71 | Hale^Nora | 1984-06-17", "match 1"),
            (outsider, "match 0"),
            ("71^A^MR", "match 1"),
            ("71", "conflict"),
        ],
    );
    check(
        &["71^A^MR | Trauma^Kilo | 1900-01-01 | U"],
        Intent::Reference,
        &[(outsider, "conflict")],
    );
}

#[test]
fn id_1_an_unidentified_patient_can_be_identified() {
    for alias in
        ["Trauma^Kilo | 1900-01-01 | U", "Doe^John | 1975-01-01 | M", "Cedar^Blue | 19000101 | U"]
    {
        let record = format!("71^A^MR | {alias}");
        for intent in [Intent::Update, Intent::Registration, Intent::Reference] {
            check(&[&record], intent, &[("71^A^MR | Whitlock^Piers | 1950-01-09 | M", "match 0")]);
        }
    }
    let identified = ["71^A^MR | Whitlock^Piers was Trauma^Kilo | 1950-01-09 | M"];
    check(
        &identified,
        Intent::Reference,
        &[
            ("71^A^MR | Trauma^Kilo | 1900-01-01 | U", "match 0"),
            ("71^A^MR | Trauma^Oscar | 1900-01-01 | U", "conflict"),
        ],
    );
}

#[test]
fn id_1_a_name_in_one_component_is_compared_as_a_whole_name() {
    check(
        &[NORA],
        Intent::Reference,
        &[
            ("71^A^MR | HALE NORA | 1984-06-17", "match 0"),
            ("71^A^MR | Nora Hale", "match 0"),
            ("71^A^MR | HALE, N.", "match 0"),
            ("71^A^MR | HALE IVY | 1984-06-17", "conflict"),
            ("71^A^MR | WHITLOCK IVY | 1984-06-17", "conflict"),
            ("71^A^MR | HALE, TOM", "conflict"),
            ("71^A^MR | Hale^Baby Girl", "conflict"),
            ("71^A^MR | B/O NORA HALE", "conflict"),
            ("71^A^MR | BABY OF NORA HALE", "conflict"),
            ("71^A^MR | Hale^B/O Nora", "conflict"),
            ("71^A^MR | Hale^Nora | 1899-12-30", "match 0"),
            ("71^A^MR | | | M", "conflict"),
        ],
    );
    let cases = [("71^A^MR | HALE IVY", "conflict"), ("71^A^MR | Hale^Nora", "match 0")];
    check(&["71^A^MR | HALE NORA"], Intent::Reference, &cases);
}

#[test]
fn id_1_given_names_with_a_common_part_are_different() {
    for (first, second, expected) in [
        ("Anna Marie", "Eva Marie", "conflict"),
        ("Min Jun", "Min Seo", "conflict"),
        ("Jean-Pierre", "Jean-Luc", "conflict"),
        ("Jean-Pierre", "Jean", "match 0"),
        ("Jean-Pierre", "Jean P", "match 0"),
        ("Mary Ann", "Maryann", "match 0"),
    ] {
        let [first, second] =
            [first, second].map(|name| format!("7^A^MR | Roy^{name} | 1990-03-02"));
        check(&[&first], Intent::Registration, &[(&second, expected)]);
    }
}

#[test]
fn id_1_a_late_message_adds_no_other_person_as_a_former_name() {
    let cases = [
        ("71^A^MR | Hale^Bob | 1984-06-17 | M", "conflict"),
        ("71^A^MR | Hale^Cora | 1984-06-17 | F", "match 0"),
    ];
    check(&[NORA], Intent::Superseded, &cases);
}

#[test]
fn id_1_newborns_with_the_same_birth_date_are_distinguished() {
    for (first, second) in [
        ("Hale^NorasBoy", "Pike^WendysBoy"),
        ("Hale^NorasBoy", "Hale^WendysBoy"),
        ("Hale^Oliver", "Pike^WendysBoy"),
        ("Hale^BBA Nora", "Hale^BBB Nora"),
        ("Hale Twin A^Boy", "Hale Twin B^Boy"),
    ] {
        let [first, second] =
            [first, second].map(|name| format!("7^A^MR | {name} | 2026-03-02 | M"));
        for intent in [Intent::Reference, Intent::Registration, Intent::Update] {
            check(&[&first], intent, &[(&first, "match 0"), (&second, "conflict")]);
        }
    }
    let named = [("7^A^MR | Pike^Oliver | 2026-03-02 | M", "match 0")];
    check(&["7^A^MR | Hale^NorasBoy | 2026-03-02 | M"], Intent::Update, &named);
}

#[test]
fn id_1_twins_are_two_patients() {
    let first = "71^A^MR K5520917^FUND^HC | Hale^Ivy was Hale^NorasGirl | 2026-03-02 | F | 1";
    check(
        &[first],
        Intent::Reference,
        &[
            ("71^A^MR | Hale^NorasGirl | 2026-03-02 | F | 1", "match 0"),
            ("71^A^MR | Hale^NorasGirl | 2026-03-02 | F | 2", "conflict"),
            ("71^A^MR | Hale^NorasGirlB | 2026-03-02 | F", "conflict"),
            ("71^A^MR | Hale^Rose | 2026-03-02 | F", "conflict"),
            ("71^A^MR | Hale^Evy | 2026-03-02 | F", "conflict"),
            ("71^A^MR | Hale^Baby Boy | 2026-03-02 | M", "conflict"),
            ("9^B^MR K5520917^FUND^HC | Hale^NorasGirl | 2026-03-02 | F", "new"),
        ],
    );
}

#[test]
fn id_1_twins_and_unidentified_patients_are_never_duplicates() {
    let verdict = |a: &str, b: &str| {
        compare(&Features::from(&person(a)), &Features::from(&person(b)))
            .verdict(Thresholds::default())
    };
    let anna = "| Ferris^Anna | 2019-03-02 | F";
    assert_eq!(verdict(anna, anna), Verdict::Same);
    assert_eq!(verdict(&format!("{anna} | 1"), &format!("{anna} | 2")), Verdict::Different);
    for (a, b) in [
        ("| Ferris^Anna | 2019-03-02 | F | 0", "| Ferris^Anne | 2019-03-02 | F | 0"),
        (&format!("9434765919^NHS^NH {anna}"), &*format!("9434765927^NHS^NH {anna}")),
        ("| Ferris^JosGirlA | 2026-03-02 | F", "| Ferris^JosGirlB | 2026-03-02 | F"),
        ("| Ferris^Baby Boy | 2026-03-02 | M", "| Ferris^Baby Boy | 2026-03-02 | M"),
        ("| Trauma^Kilo | 1975-01-01 | M", "| Trauma^Kilo | 1975-01-01 | M"),
        ("| Doe^John | 1980-01-01 | M", "| Doe^John | 1980-01-01 | M"),
        ("| Ferris^Tom^JR | 1980-02-03 | M", "| Ferris^Tom^SR | 1980-02-03 | M"),
    ] {
        assert_ne!(verdict(a, b), Verdict::Same, "{a} and {b}");
    }
}
