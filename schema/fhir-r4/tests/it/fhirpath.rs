//! Runs the official `FHIRPath` test suite for FHIR R4, and checks the expressions in the official
//! definitions.

use std::collections::BTreeMap;
use std::fs;

use schema_fhir_r4::definitions::{invariants_of, resource_types, search_parameters};
use schema_fhir_r4::fhirpath::{DateTime, Environment, Path};
use serde_json::{Value, json};

/// One test of the official file.
struct Case {
    name: String,
    input: String,
    expression: String,
    is_predicate: bool,
    /// Whether parsing or evaluation must fail.
    is_invalid: bool,
    /// The expected result items, as text.
    expected: Vec<String>,
}

/// Extracts the test cases. The file's structure is regular enough that no XML parser is needed.
fn cases(xml: &str) -> Vec<Case> {
    let mut cases = Vec::new();
    for test in xml.split("<test ").skip(1) {
        let test = test.split("</test>").next().unwrap();
        let (head, rest) = test.split_once('>').unwrap();
        let attribute = |text: &str, name: &str| -> Option<String> {
            let (_, value) = text.split_once(&format!("{name}=\""))?;
            Some(value.split('"').next()?.to_owned())
        };
        let (_, expression) = rest.split_once("<expression").unwrap();
        let (options, expression) = expression.split_once('>').unwrap();
        let (expression, outputs) = expression.split_once("</expression>").unwrap();
        let output = |output: &str| {
            let (_, text) = output.split_once('>').unwrap();
            let text = plain(text.split("</output>").next().unwrap());
            // Dates and times are written as literals.
            text.trim_start_matches("@T").trim_start_matches('@').to_owned()
        };
        cases.push(Case {
            name: attribute(head, "name").unwrap(),
            input: attribute(head, "inputfile").unwrap_or_default(),
            expression: plain(expression),
            is_predicate: head.contains("predicate=\"true\""),
            is_invalid: options.contains("invalid="),
            expected: outputs.split("<output").skip(1).map(output).collect(),
        });
    }
    cases
}

fn plain(text: &str) -> String {
    let text = text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"");
    text.replace("&amp;", "&")
}

/// Evaluates a test case and returns the result items as text.
fn outcome(case: &Case, input: &Value) -> Result<Vec<String>, String> {
    let path = Path::parse(&case.expression).map_err(|fault| fault.to_string())?;
    let now = DateTime::parse("2026-12-24T11:12:13.456+01:00").unwrap();
    let environment = Environment::new(input).with_now(now).strict();
    if case.is_predicate {
        let is_true = path.is_true(&environment).map_err(|fault| fault.to_string())?;
        return Ok(vec![is_true.to_string()]);
    }
    let items = path.evaluate(&environment).map_err(|fault| fault.to_string())?;
    Ok(items.iter().map(|item| item.text().unwrap_or_default().into_owned()).collect())
}

/// Skipped tests, each with the reason.
const LEFT_OUT: [(&str, &str); 2] = [
    // The specification uses this exact expression as an example, with the result 08:59:59.999.
    ("HighBoundaryDateTimeMillisecond1", "treats an hour as its first minute"),
    // `extensions_have_the_type_of_their_value` covers the same case with an input that has the
    // extension.
    ("testFHIRPathIsFunction8", "the input in JSON lacks the extension that it asks for"),
];

#[schema_testing::requires(corpus)]
#[test]
fn official_tests_pass() {
    let corpus = super::corpus();
    let folder = corpus.join("fhirpath");
    let xml = fs::read_to_string(folder.join("tests-fhir-r4.xml")).unwrap();
    let read = |name: &str| -> Option<Value> {
        if name.is_empty() {
            return Some(Value::Null);
        }
        let file = folder.join("input").join(name.replace(".xml", ".json"));
        serde_json::from_str(&fs::read_to_string(file).ok()?).ok()
    };
    let mut inputs: BTreeMap<String, Option<Value>> = BTreeMap::new();
    let (mut passed, mut wrong) = (0, Vec::new());
    for case in cases(&xml) {
        let input = inputs.entry(case.input.clone()).or_insert_with(|| read(&case.input));
        let Some(input) = input else {
            println!("excluded: {}, because {} has no JSON edition", case.name, case.input);
            continue;
        };
        if let Some((name, reason)) = LEFT_OUT.iter().find(|(name, _)| *name == case.name) {
            println!("excluded: {name} {reason}");
            continue;
        }
        let found = outcome(&case, input);
        let is_right =
            if case.is_invalid { found.is_err() } else { found.as_ref() == Ok(&case.expected) };
        passed += usize::from(is_right);
        if !is_right {
            wrong.push(format!("{}: {}\n    gives {found:?}", case.name, case.expression));
        }
    }
    println!("{passed} passed");
    assert!(wrong.is_empty(), "{} wrong:\n{}", wrong.len(), wrong.join("\n"));
    assert!(passed > 350, "{passed}");
}

fn texts(resource: &Value, expression: &str) -> Vec<String> {
    let environment = Environment::new(resource);
    let items = Path::parse(expression).unwrap().evaluate(&environment).unwrap();
    items.iter().map(|item| item.text().unwrap_or_default().into_owned()).collect()
}

/// Covers the official tests whose inputs are not available in JSON.
#[test]
fn extensions_have_the_type_of_their_value() {
    let resource = json!({
        "resourceType": "Patient",
        "extension": [
            { "url": "http://example.org/age", "valueAge": { "value": 30, "code": "a" } },
            { "url": "http://example.org/id", "valueUuid": "urn:uuid:1" },
        ],
        "name": [{ "given": [null, "Anna"], "_given": [{ "extension": [{ "url": "x" }] }] }],
        "birthDate": "1974-12-25",
        "_birthDate": { "extension": [{ "url": "y", "valueString": "early" }] },
    });
    let age = "extension('http://example.org/age').value";
    assert_eq!(texts(&resource, &format!("{age} is Age")), ["true"]);
    assert_eq!(texts(&resource, &format!("{age} is Quantity")), ["true"]);
    assert_eq!(texts(&resource, &format!("{age} is Duration")), ["false"]);
    assert_eq!(texts(&resource, "extension.value.ofType(uuid)"), ["urn:uuid:1"]);
    assert_eq!(texts(&resource, "name.given.select(hasValue())"), ["false", "true"]);
    assert_eq!(texts(&resource, "birthDate.extension('y').value"), ["early"]);
    assert_eq!(texts(&resource, &format!("birthDate + {age}")), ["2004-12-25"]);
    assert_eq!(
        texts(&resource, "name.given.extension.url.pathname()"),
        ["Patient.name[0].given[0].extension[0].url[0]"]
    );
}

#[test]
fn references_resolve_to_their_targets() {
    let resource = json!({
        "resourceType": "Observation",
        "contained": [{ "resourceType": "Device", "id": "d", "status": "active" }],
        "subject": { "reference": "http://example.org/fhir/Patient/1/_history/2" },
        "device": { "reference": "#d" },
        "performer": [
            { "reference": "Practitioner/1" },
            { "type": "Organization", "identifier": { "value": "a" } },
            { "reference": "urn:uuid:1" },
        ],
    });
    assert_eq!(texts(&resource, "subject.resolve() is Patient"), ["true"]);
    assert_eq!(texts(&resource, "device.resolve().status"), ["active"]);
    assert_eq!(
        texts(&resource, "performer.where(resolve() is Practitioner).reference"),
        ["Practitioner/1"]
    );
    assert_eq!(texts(&resource, "performer.resolve().ofType(Organization).count()"), ["1"]);
    assert_eq!(texts(&resource, "subject.getReferenceKey(Patient)"), ["Patient/1"]);
}

#[test]
fn quantities_are_compared_across_units() {
    let holds = |expression: &str| texts(&Value::Null, expression);
    assert_eq!(holds("12 'cm' * 3 'cm' = 36 'cm2'"), ["true"]);
    assert_eq!(holds("(120 'm' / 60 's').toString()"), ["2 'm/s'"]);
    assert_eq!(holds("3 'm' + 3 'cm' = 303 'cm'"), ["true"]);
    assert_eq!(holds("36 'km/h' = 10 'm/s'"), ["true"]);
    assert_eq!(holds("1 year = 12 months"), ["true"]);
    assert_eq!(holds("1 year ~ 1 'a'"), ["true"]);
    for open in ["1 year = 1 'a'", "1 'cm' = 1 's'", "23 'Cel' = 73.4 '[degF]'"] {
        assert_eq!(holds(open), [""; 0], "{open}");
    }
    assert_eq!(holds("52 'cm'.toQuantity('m').value"), ["0.52"]);
    assert_eq!(holds("@2016 + 365 days"), ["2017"]);
    assert_eq!(holds("@2026-01-31 + 1 month"), ["2026-02-28"]);
    assert_eq!(holds("@T23:30:00 + 1 hour"), ["00:30:00"]);
    assert_eq!(holds("@2025-01-02.difference(@2025-01-07, 'week')"), ["1"]);
    assert_eq!(holds("@2024-12-01.duration(@2025-09-01, 'year')"), ["0"]);
}

/// Every expression in the standard parses and refers only to existing elements.
#[test]
fn official_expressions_parse_and_type_check() {
    for of in resource_types() {
        for parameter in search_parameters(of).filter(|one| !one.expression.is_empty()) {
            let path = Path::parse(parameter.expression).unwrap();
            assert_eq!(path.check(of), Ok(()), "{}", parameter.expression);
        }
        for rule in invariants_of(of) {
            assert!(Path::parse(rule.expression).is_ok(), "{}", rule.expression);
        }
    }
}

#[test]
fn hostile_expressions_terminate() {
    let names: Vec<Value> = (0..300).map(|n| json!({ "text": n.to_string() })).collect();
    let resource = json!({ "resourceType": "Patient", "name": names });
    let nested = format!("{}1{}", "(".repeat(5_000), ")".repeat(5_000));
    assert!(Path::parse(&nested).is_err());
    assert!(Path::parse(&"a.".repeat(50_000)).is_err());
    // Long, but not deep.
    let sum = format!("1{}", " + 1".repeat(10_000));
    assert_eq!(texts(&resource, &sum), ["10001"]);
    for hostile in [
        "1.repeatAll($this)",
        "name.select(%resource.name).select(%resource.name).select(%resource.name).count()",
        "name.text.aggregate($total & $this & $total, 'long')",
        "name.where(%resource.name.where(%resource.name.exists(text = 'x')).exists()).count()",
        "'aaaaaaaaaaaaaaaaaaaaaaaa'.matches('((a{1,100}){1,100}){1,100}')",
    ] {
        let evaluated = Path::parse(hostile).unwrap().evaluate(&Environment::new(&resource));
        assert!(evaluated.is_err(), "{hostile}");
    }
}

/// Concatenates random tokens. Most results are invalid expressions, and none may panic.
#[test]
fn random_expressions_are_rejected_or_evaluated() {
    const PIECES: &str = "\
        name given birthDate $this $index Patient %resource %context ( ) [ ] { } . , | + - * \
        / & = != ~ !~ < <= > >= 0 1 2.50 9223372036854775807 79228162514264337593543950335 \
        'a' '' 'é🔥' '[a-z]+' true false and or xor implies div mod in contains is as \
        Quantity Date System.String FHIR.string @2012 @0001-01 @9999-12-31 \
        @9999-12-31T23:59:59.999-12:00 @T00:00 @T23:59:59.5 days months year 'mo' 'cm' 'Cel' \
        // /* ` \\ where( select( all( exists( repeat( sort( aggregate( iif( ofType( \
        toString() toQuantity() toDate() toDateTime() toInteger() toDecimal() lowBoundary( \
        highBoundary( precision() substring( indexOf( replace( matches( replaceMatches( \
        split( join( power( log( sqrt() exp() ln() round( abs() floor() first() last() \
        tail() skip( take( count() sum() avg() min() max() type() children() descendants() \
        resolve() extension( duration( difference( comparable( timeOfDay() now() today() \
        encode( decode( escape( unescape( defineVariable( trace( pathname() combine( union( \
        intersect( )";
    let pieces: Vec<&str> = PIECES.split_whitespace().collect();
    let resource = json!({
        "resourceType": "Patient",
        "name": [{ "given": ["Anna", null], "_given": [null, { "id": "x" }] }],
        "birthDate": "1974",
        "extension": [{ "url": "x", "valueQuantity": { "value": 1e20, "code": "cm" } }],
    });
    let now = DateTime::parse("2026-12-24T11:12:13.456+01:00").unwrap();
    let environment = Environment::new(&resource).with_now(now);
    let (mut state, mut evaluated) = (1_u64, 0);
    let mut random = |limit: usize| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % limit
    };
    for _ in 0..60_000 {
        let length = 1 + random(7);
        let mut text = String::new();
        for _ in 0..length {
            text.push_str(pieces[random(pieces.len())]);
            text.push_str([" ", "", "", "."][random(4)]);
        }
        let open = text.matches('(').count().saturating_sub(text.matches(')').count());
        let text = text.trim_end_matches('.').to_owned() + &")".repeat(open);
        if let Ok(path) = Path::parse(&text) {
            evaluated += usize::from(path.evaluate(&environment).is_ok());
            let _ = path.evaluate(&environment.clone().strict());
        }
    }
    assert!(evaluated > 500, "{evaluated}");
}
