//! Compares every official search parameter with results that an independent program computed from
//! the definitions (`tests/expected/search.py`).

use std::collections::BTreeMap;
use std::path::Path;

use schema_fhir_r4::search::{Handling, IndexedResource, Query, index};
use serde_json::Value;

const EXPECTED: &str = include_str!("../expected/search.txt");

/// The official examples by type and id.
fn examples() -> BTreeMap<(String, String), IndexedResource> {
    let texts = crate::example_texts();
    // The corpus edition of the examples has additional tags and a different questionnaire.
    let is_corpus = !Path::new(crate::PACKAGE).is_dir();
    let read = |text: &String| {
        let resource: Value = serde_json::from_str(text).ok()?;
        let mut indexed = index(&resource);
        indexed.values.retain(|(code, _)| !is_corpus || *code != "_tag");
        let key = (indexed.resource_type.clone(), indexed.id.clone());
        let is_other = is_corpus && indexed.id == "qs1";
        (!indexed.id.is_empty() && !is_other).then_some((key, indexed))
    };
    texts.iter().filter_map(read).collect()
}

#[schema_testing::requires(corpus)]
#[test]
fn every_official_parameter_returns_the_examples_that_it_should() {
    let examples = examples();
    let (mut of, mut ids, mut compared, mut differences) = ("", Vec::new(), 0, Vec::new());
    for line in EXPECTED.lines() {
        let columns: Vec<&str> = line.split('\t').collect();
        let ["", query, expected] = columns[..] else {
            (of, ids) = (columns[0], columns[1].split(',').collect());
            continue;
        };
        let (name, value) = query.split_once('=').unwrap();
        let pairs = [(name.to_owned(), value.to_owned())];
        let query = match Query::parse(Some(of), &pairs, Handling::Strict) {
            Ok(query) => query,
            Err(problem) => {
                differences.push(format!("{of}?{query} is refused: {problem}"));
                continue;
            }
        };
        let expected = u64::from_str_radix(expected, 16).unwrap();
        for (at, id) in ids.iter().enumerate() {
            let Some(example) = examples.get(&(of.to_owned(), (*id).to_owned())) else { continue };
            let mut nothing = |_: &_, _: &_| false;
            let holds = query.conditions.iter().all(|one| one.holds(example, &mut nothing));
            compared += 1;
            if holds != (expected >> at & 1 == 1) {
                let is = if holds { "finds" } else { "does not find" };
                differences.push(format!("{of}?{name}={value} {is} {id}"));
            }
        }
    }
    println!("compared {compared} results over {} examples", examples.len());
    assert!(differences.is_empty(), "{}\n{}", differences.len(), differences.join("\n"));
}

/// Queries that use every part of the grammar.
const WRITTEN: [&str; 12] = [
    "code-value-quantity=http://loinc.org|8480-6$gt5.4|http://unitsofmeasure.org|mg",
    "subject:Patient.general-practitioner.name:contains=a\\,b,c",
    "_has:DiagnosticReport:result:_has:Provenance:target:agent=Practitioner/1|2",
    "_filter=not (code eq loinc|1-8 and subject[name co \"a\\\"b\"].birthdate ge 2014-10-10T10:00)",
    "date=ap2026-12-24T10:30:00.123456789+14:00",
    "value-quantity=sa-5.40e-3||mg",
    "_text=(bone OR liver) and not \"stage 2\"",
    "_sort=-date,code,value-quantity",
    "_include:iterate=Observation:subject:Patient",
    "identifier:of-type=http://t|MR|1",
    "location:below=Location/1",
    "age=ap99999999999999999999999999",
];

#[test]
fn mutated_queries_and_resources_never_panic() {
    // A fixed seed makes failures reproducible.
    let mut state = 7_u64;
    let mut next = |below: usize| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % below
    };
    const LETTERS: [char; 16] =
        ['\\', ',', '|', '$', ':', '.', '-', '(', ')', '[', '"', ' ', '9', 'e', 'é', 'Z'];
    let mut resource = serde_json::json!({
        "resourceType": "Observation", "id": "1", "status": "final",
        "code": { "coding": [{ "system": "http://loinc.org", "code": "1-8" }], "text": "x" },
        "subject": { "reference": "#p" }, "contained": [{ "resourceType": "Patient", "id": "p" }],
        "effectivePeriod": { "start": "2026-12-24" }, "valueQuantity": { "value": 5.4 },
    });
    let whole = resource.clone();
    let (mut taken, mut refused) = (0, 0);
    for round in 0..4_000 {
        let mut letters: Vec<char> = WRITTEN[next(WRITTEN.len())].chars().collect();
        for _ in 0..next(4) {
            let at = next(letters.len());
            match next(3) {
                0 => drop(letters.remove(at)),
                1 => letters.insert(at, LETTERS[next(LETTERS.len())]),
                _ => letters[at] = LETTERS[next(LETTERS.len())],
            }
        }
        let text: String = letters.into_iter().collect();
        let (name, value) = text.split_once('=').unwrap_or((&text, ""));
        let of = ["Observation", "Patient", "Procedure"][next(3)];
        let pairs = [(name.to_owned(), value.to_owned())];
        if round % 50 == 0 {
            resource = whole.clone();
        }
        let members = resource.as_object_mut().unwrap();
        let names: Vec<String> = members.keys().skip(1).cloned().collect();
        let (from, to) = (&names[next(names.len())], &names[next(names.len())]);
        let moved = members[from].clone();
        members.insert(to.clone(), moved);
        let indexed = index(&resource);
        match Query::parse(Some(of), &pairs, Handling::Strict) {
            Ok(query) => {
                taken += 1;
                let query = query.bind_context(1_800_000_000_000_000, "http://a/fhir");
                for condition in &query.conditions {
                    condition.holds(&indexed, &mut |_, _| true);
                }
            }
            Err(_) => refused += 1,
        }
    }
    assert!(taken > 500 && refused > 500, "{taken} taken, {refused} refused");
}
