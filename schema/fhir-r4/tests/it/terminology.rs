//! Tests of the terminology operations, using the standard's definitions and local fixtures.

use std::fs::File;
use std::io::Read;

use flate2::read::GzDecoder;
use schema_fhir_r4::terminology::{
    Arguments, Layered, Operation, Standard, TerminologyError, TerminologyErrorKind, codes_above,
    codes_below, codes_of,
};
use serde_json::{Value, json};

const GENDER: &str = "http://hl7.org/fhir/administrative-gender";
const GENDERS: &str = "http://hl7.org/fhir/ValueSet/administrative-gender";
const ACT_CODE: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";
const COLOURS: &str = "https://example.org/colours";

fn invoke(operation: Operation, query: &[(&str, &str)]) -> Result<Value, TerminologyError> {
    let query = query.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    invoke_with(operation, Arguments::from_query(query))
}

/// Runs an operation with the fixtures layered over the standard's definitions.
fn invoke_with(operation: Operation, arguments: Arguments) -> Result<Value, TerminologyError> {
    let own = definitions();
    operation.execute(&Layered::new(&own, &Standard), &arguments, "2026-12-24T12:00:00Z")
}

fn definitions() -> Vec<Value> {
    let concept = |code: &str, display: &str, more: Value| {
        let mut concept = json!({"code": code, "display": display});
        concept.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        concept
    };
    let german = |name: &str| json!([{"language": "de", "value": name}]);
    let retired = json!([{"code": "status", "valueCode": "retired"}]);
    let group = json!([{"code": "notSelectable", "valueBoolean": true}]);
    let red = [
        concept("crimson", "Crimson", json!({"designation": german("Karmesin")})),
        concept("brick", "Brick red", json!({"property": retired})),
    ];
    let red = concept("red", "Red", json!({"concept": red, "designation": german("Rot")}));
    let warm = concept("warm", "Warm colours", json!({"concept": [red], "property": group}));
    let blue = json!({"property": [{"code": "parent", "valueCode": "cold"},
        {"code": "wave", "valueInteger": 470}]});
    vec![
        json!({"resourceType": "CodeSystem", "url": COLOURS, "version": "2", "name": "Colours",
        "language": "en", "content": "complete", "concept": [
            warm, concept("cold", "Cold colours", json!({})),
            concept("blue", "Blue", blue),
        ]}),
        json!({"resourceType": "ValueSet", "url": "urn:set:a", "compose": {"include":
            [{"valueSet": ["urn:set:b"]}]}}),
        json!({"resourceType": "ValueSet", "url": "urn:set:b", "compose": {"include":
            [{"valueSet": ["urn:set:a"]}]}}),
    ]
}

/// Returns the codes of an expansion in order, with nested codes in parentheses.
fn codes(contains: &Value) -> String {
    let one = |one: &Value| {
        let below = codes(&one["contains"]);
        let code = one["code"].as_str().unwrap();
        if below.is_empty() { code.to_owned() } else { format!("{code}({below})") }
    };
    contains.as_array().into_iter().flatten().map(one).collect::<Vec<_>>().join(" ")
}

/// Expands a value set that has the given `compose`.
fn expand(compose: Value, query: &[(&str, &str)]) -> Result<String, TerminologyError> {
    let query = query.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let mut arguments = Arguments::from_query(query);
    arguments.add("valueSet", json!({"resourceType": "ValueSet", "compose": compose}));
    let expanded = invoke_with(Operation::Expand, arguments)?;
    Ok(codes(&expanded["expansion"]["contains"]))
}

fn value<'a>(answer: &'a Value, name: &str) -> &'a Value {
    let mut parameters = answer["parameter"].as_array().into_iter().flatten();
    let found = parameters.find(|one| one["name"] == name);
    found.and_then(|one| one.as_object()?.values().nth(1)).unwrap_or(&Value::Null)
}

#[test]
fn a_value_set_of_the_standard_expands() {
    let expanded = invoke(Operation::Expand, &[("url", GENDERS)]).unwrap();
    assert_eq!(
        (&expanded["resourceType"], &expanded["url"]),
        (&json!("ValueSet"), &json!(GENDERS))
    );
    let first = json!({"system": GENDER, "code": "male", "display": "Male"});
    assert_eq!(expanded["expansion"]["contains"][0], first);
    assert_eq!(codes(&expanded["expansion"]["contains"]), "male female other unknown");
    let page =
        invoke(Operation::Expand, &[("url", GENDERS), ("offset", "1"), ("count", "2")]).unwrap();
    assert_eq!(codes(&page["expansion"]["contains"]), "female other");
    assert_eq!(page["expansion"]["total"], 4);
    let found = invoke(Operation::Expand, &[("url", GENDERS), ("filter", "FEM")]).unwrap();
    assert_eq!(codes(&found["expansion"]["contains"]), "female");
    let context = "http://hl7.org/fhir/StructureDefinition/Patient#Patient.gender";
    let bound = invoke(Operation::Expand, &[("context", context)]).unwrap();
    assert_eq!(bound["url"], GENDERS);
}

#[test]
fn filters_select_by_hierarchy_and_properties() {
    let by = |property: &str, op: &str, value: &str| {
        let filter = json!([{"property": property, "op": op, "value": value}]);
        expand(json!({"include": [{"system": COLOURS, "filter": filter}]}), &[]).unwrap()
    };
    assert_eq!(by("concept", "is-a", "red"), "red crimson brick");
    assert_eq!(by("concept", "descendent-of", "red"), "crimson brick");
    assert_eq!(by("concept", "is-not-a", "warm"), "cold blue");
    assert_eq!(by("concept", "is-a", "cold"), "cold blue");
    assert_eq!(by("concept", "generalizes", "crimson"), "warm red crimson");
    assert_eq!(by("concept", "in", "blue, red"), "red blue");
    assert_eq!(by("code", "not-in", "warm,red,cold"), "crimson brick blue");
    assert_eq!(by("code", "regex", "b.*"), "brick blue");
    assert_eq!(by("code", "regex", "b"), "");
    assert_eq!(by("wave", "exists", "true"), "blue");
    assert_eq!(by("wave", "exists", "false"), "warm red crimson brick cold");
    assert_eq!(by("wave", "=", "470"), "blue");
    assert_eq!(by("parent", "=", "red"), "crimson brick");
}

#[test]
fn value_sets_support_union_exclusion_and_imports() {
    let all = json!({"system": COLOURS});
    let reds = json!({"system": COLOURS,
        "filter": [{"property": "concept", "op": "is-a", "value": "red"}]});
    let nested = |query: &[(&str, &str)]| {
        let query = [&[("excludeNested", "false")], query].concat();
        expand(json!({"include": [all]}), &query).unwrap()
    };
    assert_eq!(nested(&[]), "warm(red(crimson brick)) cold(blue)");
    assert_eq!(nested(&[("activeOnly", "true")]), "warm(red(crimson)) cold(blue)");
    let selectable = [("excludeNotForUI", "true")];
    let flat = expand(json!({"include": [all]}), &selectable).unwrap();
    assert_eq!(flat, "red crimson brick cold blue");
    let without = json!({"include": [all], "exclude": [reds]});
    assert_eq!(expand(without, &[]).unwrap(), "warm cold blue");
    let active = json!({"include": [reds], "inactive": false});
    assert_eq!(expand(active, &[]).unwrap(), "red crimson");
    let listed = json!({"system": COLOURS, "concept": [{"code": "blue"}, {"code": "no-colour"}]});
    let both = json!({"include": [{"valueSet": [GENDERS]}, listed, listed]});
    assert_eq!(expand(both, &[]).unwrap(), "male female other unknown blue");
    let common = json!({"system": GENDER, "concept": [{"code": "male"}], "valueSet": [GENDERS]});
    assert_eq!(expand(json!({"include": [common]}), &[]).unwrap(), "male");
}

#[test]
fn expansion_errors_name_the_definition() {
    let refused = |url: &str| {
        let refusal = invoke(Operation::Expand, &[("url", url)]).unwrap_err();
        (refusal.kind, refusal.details)
    };
    let (kind, details) = refused("http://hl7.org/fhir/ValueSet/clinical-findings");
    assert_eq!(kind, TerminologyErrorKind::NotFound);
    assert!(details.contains("http://snomed.info/sct"), "{details}");
    assert_eq!(
        refused("http://hl7.org/fhir/ValueSet/ucum-units").0,
        TerminologyErrorKind::TooCostly
    );
    assert_eq!(refused("https://example.org/no-such-set").0, TerminologyErrorKind::NotFound);
    assert_eq!(refused("urn:set:a").0, TerminologyErrorKind::Invalid);
    let unknown = invoke(Operation::Expand, &[("url", GENDERS), ("colour", "red")]).unwrap_err();
    assert_eq!(unknown.kind, TerminologyErrorKind::NotSupported);
    assert_eq!(invoke(Operation::Expand, &[]).unwrap_err().kind, TerminologyErrorKind::Invalid);
    let twice = [("url", GENDERS), ("url", GENDERS)];
    assert_eq!(invoke(Operation::Expand, &twice).unwrap_err().kind, TerminologyErrorKind::Invalid);
    // A filter on a nonexistent code is rejected, because it would include or exclude the wrong
    // concepts.
    let filter = json!([{"property": "concept", "op": "is-a", "value": "no-colour"}]);
    let wrong = json!({"include": [{"system": COLOURS, "filter": filter}]});
    assert_eq!(expand(wrong, &[]).unwrap_err().kind, TerminologyErrorKind::Invalid);
}

#[test]
fn definitions_that_exceed_the_work_budget_are_rejected() {
    let filter = json!({"property": "code", "op": "regex", "value": "(a*)*b"});
    let filters = vec![filter; 25_000];
    let compose = json!({"include": [{"system": COLOURS, "filter": filters}]});
    assert_eq!(expand(compose, &[]).unwrap_err().kind, TerminologyErrorKind::TooCostly);
    let group = json!({"unmapped": {"mode": "other-map", "url": "urn:itself"}});
    let map = json!({"resourceType": "ConceptMap", "url": "urn:itself", "group": vec![group; 90]});
    let query = [("url", "urn:itself"), ("system", "urn:a"), ("code", "1")];
    let query = query.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let terms = Layered::new([&map], &Standard);
    let refused = Operation::Translate.execute(&terms, &Arguments::from_query(query), "");
    assert_eq!(refused.unwrap_err().kind, TerminologyErrorKind::TooCostly);
}

#[test]
fn a_stored_expansion_replaces_a_missing_code_system() {
    let contains =
        json!([{"system": "http://loinc.org", "code": "2093-3", "display": "Cholesterol"}]);
    let filter = json!([{"property": "parent", "op": "=", "value": "LP43571-6"}]);
    let mut arguments = Arguments::default();
    arguments.add(
        "valueSet",
        json!({"resourceType": "ValueSet", "expansion": {"total": 1, "contains": contains},
            "compose": {"include": [{"system": "http://loinc.org", "filter": filter}]}}),
    );
    let expanded = invoke_with(Operation::Expand, arguments).unwrap();
    assert_eq!(expanded["expansion"]["contains"], contains);
}

#[test]
fn displays_use_the_requested_language() {
    let include = json!({"system": COLOURS, "concept": [{"code": "red"}, {"code": "blue"}]});
    let mut arguments = Arguments::from_query([("displayLanguage".to_owned(), "de-CH".to_owned())]);
    let compose = json!({"include": [include]});
    arguments.add("valueSet", json!({"resourceType": "ValueSet", "compose": compose}));
    arguments.add("includeDesignations", json!(true));
    let expanded = invoke_with(Operation::Expand, arguments).unwrap();
    let contains = &expanded["expansion"]["contains"];
    assert_eq!((&contains[0]["display"], &contains[1]["display"]), (&json!("Rot"), &json!("Blue")));
    assert_eq!(contains[0]["designation"], json!([{"language": "de", "value": "Rot"}]));
}

#[test]
fn codes_are_validated_with_their_display() {
    let validate = |query: &[(&str, &str)]| {
        let query = [&[("url", GENDERS), ("system", GENDER)], query].concat();
        let answer = invoke(Operation::ValidateInValueSet, &query).unwrap();
        (value(&answer, "result") == true, value(&answer, "display").clone())
    };
    assert_eq!(validate(&[("code", "male")]), (true, json!("Male")));
    assert_eq!(validate(&[("code", "male"), ("display", "male")]), (true, json!("Male")));
    assert_eq!(validate(&[("code", "male"), ("display", "Female")]), (false, json!("Male")));
    assert_eq!(validate(&[("code", "m")]), (false, Value::Null));
    let concept = |codings: Value| {
        let mut arguments = Arguments::from_query([("url".to_owned(), GENDERS.to_owned())]);
        arguments.add("codeableConcept", json!({"coding": codings}));
        let answer = invoke_with(Operation::ValidateInValueSet, arguments).unwrap();
        value(&answer, "result") == true
    };
    let male = json!({"system": GENDER, "code": "male"});
    assert!(concept(json!([{"system": "urn:other", "code": "1"}, male])));
    assert!(!concept(json!([{"system": GENDER, "code": "m"}, male])));
    assert!(!concept(json!([{"code": "male"}])));
    assert!(!concept(json!([])));
    let bare =
        invoke(Operation::ValidateInValueSet, &[("url", GENDERS), ("code", "male")]).unwrap();
    assert_eq!(value(&bare, "result"), true);
}

#[test]
fn codes_are_validated_in_code_systems_and_grammars() {
    let validate = |url: &str, code: &str| {
        let answer = invoke(Operation::ValidateInCodeSystem, &[("url", url), ("code", code)])?;
        Ok::<_, TerminologyError>(value(&answer, "result") == true)
    };
    assert_eq!(validate(GENDER, "male"), Ok(true));
    assert_eq!(validate(GENDER, "m"), Ok(false));
    assert_eq!(validate("http://unitsofmeasure.org", "mg/dL"), Ok(true));
    assert_eq!(validate("http://unitsofmeasure.org", "mg/deziliter"), Ok(false));
    let missing = validate("http://snomed.info/sct", "386661006").unwrap_err();
    assert_eq!(missing.kind, TerminologyErrorKind::NotFound);
}

#[test]
fn lookup_returns_the_parents_and_children_of_a_code() {
    let query = [("system", COLOURS), ("code", "red"), ("displayLanguage", "de")];
    let answer = invoke(Operation::Lookup, &query).unwrap();
    let found = ["name", "version", "display"].map(|name| value(&answer, name).as_str().unwrap());
    assert_eq!(found, ["Colours", "2", "Rot"]);
    let part = |code: &str| {
        let parameters = answer["parameter"].as_array().unwrap().iter();
        let of = parameters.filter(|one| one["part"][0]["valueCode"] == code);
        of.map(|one| one["part"][1]["valueCode"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(
        (part("parent"), part("child")),
        (vec![json!("warm")], vec!["crimson".into(), "brick".into()])
    );
    let missing = invoke(Operation::Lookup, &[("system", COLOURS), ("code", "no-colour")]);
    assert_eq!(missing.unwrap_err().kind, TerminologyErrorKind::NotFound);
}

#[test]
fn subsumes_compares_two_codes() {
    let compare = |one: &str, other: &str| {
        let query = [("system", ACT_CODE), ("codeA", one), ("codeB", other)];
        value(&invoke(Operation::Subsumes, &query).unwrap(), "outcome").clone()
    };
    assert_eq!(compare("AMB", "AMB"), "equivalent");
    assert_eq!(compare("_ActEncounterCode", "AMB"), "subsumes");
    assert_eq!(compare("AMB", "_ActEncounterCode"), "subsumed-by");
    assert_eq!(compare("AMB", "EMER"), "not-subsumed");
}

#[test]
fn codes_are_translated_both_ways() {
    // The example from the standard's page for this operation, which uses the old URL of the
    // target.
    let answer = invoke(
        Operation::Translate,
        &[
            ("system", "http://hl7.org/fhir/composition-status"),
            ("code", "preliminary"),
            ("source", "http://hl7.org/fhir/ValueSet/composition-status"),
            ("target", "http://hl7.org/fhir/ValueSet/v3-ActStatus"),
        ],
    );
    let answer = answer.unwrap();
    assert_eq!(value(&answer, "result"), true);
    let found = &answer["parameter"][1]["part"];
    assert_eq!(
        (&found[0]["valueCode"], &found[1]["valueCoding"]["code"]),
        (&json!("equivalent"), &json!("active"))
    );
    let map = json!({"resourceType": "ConceptMap", "group": [{"source": "urn:a", "target": "urn:b",
        "element": [
            {"code": "1", "target": [{"code": "x", "equivalence": "wider"}]},
            {"code": "2"},
        ],
        "unmapped": {"mode": "fixed", "code": "other"}}]});
    let translate = |system: &str, code: &str, is_reverse: bool| {
        let query = [("system", system), ("code", code)];
        let query = query.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut arguments = Arguments::from_query(query);
        arguments.add("conceptMap", map.clone());
        arguments.add("reverse", is_reverse.into());
        let answer = invoke_with(Operation::Translate, arguments).unwrap();
        let found =
            answer["parameter"].as_array().unwrap().iter().find(|one| one["name"] == "match");
        let part = |at: usize, name: &str| found.map(|found| found["part"][at][name].clone());
        let code = part(1, "valueCoding").map(|coding| coding["code"].clone());
        (
            value(&answer, "result") == true,
            part(0, "valueCode"),
            code.filter(|code| !code.is_null()),
        )
    };
    assert_eq!(translate("urn:a", "1", false), (true, Some("wider".into()), Some("x".into())));
    assert_eq!(translate("urn:a", "2", false), (false, Some("unmatched".into()), None));
    assert_eq!(
        translate("urn:a", "3", false),
        (true, Some("relatedto".into()), Some("other".into()))
    );
    assert_eq!(translate("urn:b", "x", true), (true, Some("narrower".into()), Some("1".into())));
    assert_eq!(translate("urn:c", "1", false), (false, None, None));
}

#[test]
fn search_can_list_set_members_ancestors_and_descendants() {
    let genders = codes_of(&Standard, GENDERS, 4).unwrap();
    assert_eq!(genders[0], (GENDER.to_owned(), "male".to_owned()));
    assert_eq!(codes_of(&Standard, GENDERS, 3).unwrap_err().kind, TerminologyErrorKind::TooCostly);
    let own = definitions();
    let terms = Layered::new(&own, &Standard);
    assert_eq!(codes_below(&terms, COLOURS, "red").unwrap(), ["red", "crimson", "brick"]);
    assert_eq!(codes_above(&terms, COLOURS, "red").unwrap(), ["warm", "red"]);
    let missing = codes_below(&terms, "http://snomed.info/sct", "1").unwrap_err();
    assert_eq!(missing.kind, TerminologyErrorKind::NotFound);
}

/// The standard's example was generated from an older version of its code system. Our expansion may
/// have additional codes, but must contain all of the example's in the same positions.
#[schema_testing::requires(corpus)]
#[test]
fn the_official_expansion_is_part_of_ours() {
    let official = official_example("valueset-example-inactive.json");
    let mut arguments = Arguments::from_query([("excludeNested".to_owned(), "false".to_owned())]);
    let mut definition = official.clone();
    definition.as_object_mut().unwrap().remove("expansion");
    arguments.add("valueSet", definition);
    let ours = invoke_with(Operation::Expand, arguments).unwrap();
    let (official, ours) = (&official["expansion"]["contains"], &ours["expansion"]["contains"]);
    assert_eq!(codes(official), "CRT EXPEC(GOL RSK) OPT");
    let ours = codes(ours);
    assert!(ours.starts_with("CRT(") && ours.ends_with(" EXPEC(GOL RSK) OPT"), "{ours}");
}

/// Returns an official example from the corpus.
fn official_example(name: &str) -> Value {
    let path = crate::corpus().join("fhir-r4-examples/r4-spec-examples.tar.gz");
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(path).unwrap()));
    let mut entries = archive.entries().unwrap().map(Result::unwrap);
    let mut entry = entries.find(|entry| entry.path().unwrap().ends_with(name)).unwrap();
    let mut text = String::new();
    entry.read_to_string(&mut text).unwrap();
    serde_json::from_str(&text).unwrap()
}
