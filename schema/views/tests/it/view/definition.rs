//! Tests of definition validation and column type inference.

use schema_views::view::{ColumnKind, View, ViewFault};
use serde_json::{Value, json};

/// A definition over patients with one select.
fn patients(select: &Value) -> Value {
    json!({ "resource": "Patient", "select": [select] })
}

/// A definition with one column of this path.
fn column(path: &str) -> Value {
    patients(&json!({ "column": [{ "name": "a", "path": path }] }))
}

fn fault(definition: &Value) -> String {
    match View::read(definition) {
        Ok(_) => format!("{definition} is taken"),
        Err(error) => error.to_string(),
    }
}

#[test]
fn faults_report_their_location() {
    let id = json!({ "name": "id", "path": "id" });
    let other = json!({ "name": "other", "path": "id" });
    for (definition, expected) in [
        (json!([]), "an object is needed here"),
        (json!({ "select": [] }), "resource: text is needed here"),
        (
            json!({ "resource": "Patent", "select": [] }),
            "resource: FHIR R4 has no type of this name",
        ),
        (json!({ "resource": "Patient" }), "select: a column is needed here"),
        (json!({ "resource": "Patient", "select": {} }), "select: a list is needed here"),
        (
            json!({ "resourceType": "Patient", "id": "1" }),
            "resourceType: a ViewDefinition is needed here",
        ),
        (
            json!({ "resource": "Patient", "fhirVersion": ["5.0.0"] }),
            "fhirVersion: the definition is not for FHIR R4",
        ),
        (
            patients(&json!({ "column": [id], "forEachOrNul": "name" })),
            "select[0].forEachOrNul: there is no such member here",
        ),
        (
            patients(&json!({ "column": [id], "modifierExtension": [] })),
            "select[0].modifierExtension: \
             modifier extensions are not supported",
        ),
        (
            patients(&json!({ "column": [id], "forEach": "name", "repeat": ["name"] })),
            "select[0]: a select can have only one of forEach, forEachOrNull and repeat",
        ),
        (
            patients(&json!({ "forEach": "name[" })),
            "select[0].forEach: a value is missing (character 6 of the expression)",
        ),
        (
            patients(&json!({ "column": [id, { "name": "ID", "path": "id" }] })),
            "select[0].column[1]: the name `ID` is taken",
        ),
        (
            patients(&json!({ "column": [{ "name": "full name", "path": "id" }] })),
            "select[0].column[0].name: \
             a name must start with a letter and contain only letters, digits and underscores",
        ),
        (
            patients(&json!({ "column": [{ "path": "name.family" }] })),
            "select[0].column[0].name: text is needed here",
        ),
        (
            patients(&json!({ "unionAll": [{ "column": [id] }, { "column": [other] }] })),
            "select[0].unionAll[1]: this select's columns differ from the first in its unionAll",
        ),
    ] {
        assert_eq!(fault(&definition), expected);
    }
}

#[test]
fn constants_must_be_declared_with_a_value() {
    let with = |constant: Value, path: &str| {
        json!({
            "resource": "Patient",
            "constant": [constant],
            "select": [{ "column": [{ "name": "a", "path": path }] }],
        })
    };
    let constant = json!({ "name": "use", "valueCode": "official" });
    // An unknown constant is rejected even if no resource would cause it to be evaluated.
    assert_eq!(
        fault(&with(constant, "name.where(use = %us).family")),
        "select[0].column[0].path: there is no constant `us`"
    );
    for (constant, expected) in [
        (json!({ "name": "a" }), "constant[0]: one value, such as valueCode is needed here"),
        (
            json!({ "name": "a", "valueCode": "b", "valueString": "b" }),
            "constant[0]: one value, such as valueCode is needed here",
        ),
        (
            json!({ "name": "a", "valueDate": "24.12.2026" }),
            "constant[0].valueDate: a date such as 2026-12-24 is needed here",
        ),
        (
            json!({ "name": "a", "valueInteger": "1" }),
            "constant[0].valueInteger: a whole number is needed here",
        ),
        (
            json!({ "name": "resource", "valueCode": "b" }),
            "constant[0].name: the name `resource` is taken",
        ),
    ] {
        assert_eq!(fault(&with(constant, "id")), expected);
    }
}

#[test]
fn undeclared_column_type_is_inferred_from_the_path() {
    for (path, kind) in [
        ("active", ColumnKind::Boolean),
        ("birthDate", ColumnKind::Date),
        ("Patient.name.first().family", ColumnKind::Text),
        ("name.where(use = 'official').given.first()", ColumnKind::Text),
        ("name.exists() and active", ColumnKind::Boolean),
        ("name.count() + 1", ColumnKind::Integer),
        ("name.count() / 2", ColumnKind::Decimal),
        ("multipleBirth.ofType(integer)", ColumnKind::Integer),
        ("deceased.ofType(dateTime).lowBoundary()", ColumnKind::DateTime),
        ("birthDate | deceased.ofType(date)", ColumnKind::Date),
        ("iif(active, 'yes', 'no')", ColumnKind::Text),
        ("%rowIndex", ColumnKind::Integer),
        ("photo.first().data", ColumnKind::Binary),
        ("meta.lastUpdated", ColumnKind::Instant),
        ("-1.5", ColumnKind::Decimal),
        ("@2026-12-24 // and a remark, as `name`", ColumnKind::Date),
        ("identifier.where(system = 'a\\'b.c').value", ColumnKind::Text),
        // A boolean or a time: both as text.
        ("deceased", ColumnKind::Text),
    ] {
        let view = View::read(&column(path)).unwrap();
        assert_eq!(view.columns()[0].kind, kind, "{path}");
    }
}

#[test]
fn complex_types_must_be_declared_and_types_must_match() {
    assert_eq!(
        fault(&column("name.first()")),
        "select[0].column[0]: the values are complex, so their type must be declared"
    );
    let typed = |path: &str, of: &str| {
        patients(&json!({ "column": [{ "name": "a", "path": path, "type": of }] }))
    };
    for (path, of) in [
        ("name.first()", "HumanName"),
        ("contact.first()", "Patient.contact"),
        ("id", "http://hl7.org/fhir/StructureDefinition/id"),
        ("active", "http://hl7.org/fhirpath/System.Boolean"),
        ("name.count()", "string"),
    ] {
        assert!(View::read(&typed(path, of)).is_ok(), "{path} {of}");
    }
    let differs = "select[0].column[0].type: the values are not of the declared type";
    assert_eq!(fault(&typed("gender", "boolean")), differs);
    assert_eq!(fault(&typed("name.first()", "string")), differs);
    assert_eq!(
        fault(&typed("id", "text")),
        "select[0].column[0].type: FHIR R4 has no type of this name"
    );
}

/// The official tests use elements that do not exist and expect empty results for them.
#[test]
fn unknown_elements_produce_warnings() {
    let definition = patients(&json!({
        "forEach": "contact",
        "column": [{ "name": "a", "path": "name.famly" }, { "name": "b", "path": "gender" }],
    }));
    let view = View::read(&definition).unwrap();
    let warnings: Vec<_> = view.warnings().iter().map(ToString::to_string).collect();
    let expected = "select[0].column[0].path: \
                    the element does not exist on any type possible at this position \
                    (character 6 of the expression)";
    assert_eq!(warnings, [expected]);
}

#[test]
fn nesting_and_columns_are_bounded() {
    let mut select = json!({ "column": [{ "path": "id" }] });
    for _ in 0..17 {
        select = json!({ "select": [select] });
    }
    assert!(fault(&patients(&select)).ends_with("selects are nested more than 16 deep"));
    let columns: Vec<_> =
        (0..1_001).map(|n| json!({ "name": format!("c{n}"), "path": "id" })).collect();
    let fault = fault(&patients(&json!({ "column": columns })));
    assert_eq!(fault, "select[0]: there are more than 1000 columns");
    // Long flat expressions do not exceed the nesting limit.
    for path in [format!("1{}", " + 1".repeat(10_000)), format!("{}1", "-".repeat(10_000))] {
        assert!(View::read(&column(&path)).is_ok());
    }
}

/// Combines fragments of all kinds in arbitrary order. Most combinations are not valid paths; for
/// the rest, the inferred type must match the actual values.
#[test]
fn inferred_types_match_actual_values() {
    const PIECES: &str = "\
        name given family birthDate active gender deceased multipleBirth contact telecom $this \
        Patient %resource %rowIndex %born ( ) [0] [ ] { } . . . . , | + - * / & = != < > 0 1 2.50 \
        'a' true false and or implies div mod in contains is as String Date HumanName \
        @2012 @2012-01-01T10:00 @T10:00 days // `gender` where( select( exists( all( iif( ofType( \
        ofType(boolean) ofType(integer) ofType(dateTime) getResourceKey() getReferenceKey( \
        toString() toInteger() toDecimal() lowBoundary() highBoundary() precision() length() \
        substring( indexOf( join() join( split( first() last() tail() skip( take( single() \
        count() sum() avg() min() max() abs() combine( union( intersect( extension( resolve() \
        distinct() empty() not() upper() repeat( today() now() type() children()";
    let pieces: Vec<&str> = PIECES.split_whitespace().collect();
    let patient = json!({
        "resourceType": "Patient",
        "id": "p1",
        "active": true,
        "gender": "female",
        "name": [{ "family": "Berg", "given": ["Anna", "7"] }],
        "birthDate": "1974-12",
        "deceasedDateTime": "2026-12-24T10:00:00Z",
        "multipleBirthInteger": 2,
        "contact": [{ "name": { "family": "Dahl" }, "gender": "male" }],
        "telecom": [{ "system": "phone", "value": "1", "rank": 3 }],
    });
    let mut state = 1_u64;
    let mut random = |limit: usize| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % limit
    };
    let (mut evaluated, mut wrong) = (0, Vec::new());
    for _ in 0..40_000 {
        let mut path = String::new();
        for _ in 0..=random(7) {
            path.push_str(pieces[random(pieces.len())]);
            path.push_str([" ", "", "", "."][random(4)]);
        }
        let open = path.matches('(').count().saturating_sub(path.matches(')').count());
        let path = path.trim_end_matches('.').to_owned() + &")".repeat(open);
        let column = json!({ "name": "a", "path": path, "collection": true });
        let view = View::read(&json!({
            "resource": "Patient",
            "constant": [{ "name": "born", "valueDate": "1974-12-25" }],
            "select": [{ "column": [column] }],
        }));
        let Ok(view) = view else { continue };
        let kind = view.columns()[0].kind;
        match view.rows(&patient) {
            Ok(_) => evaluated += 1,
            Err(error) if error.fault == ViewFault::TypeDiffers => {
                wrong.push(format!("{path} is no {kind:?}"));
            }
            Err(_) => {}
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(evaluated > 500, "{evaluated}");
}
