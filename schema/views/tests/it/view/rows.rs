//! Tests of the rows that valid definitions produce, and of the reasons why some resources produce
//! none.

use schema_views::view::{View, ViewError};
use serde_json::{Value, json};

use super::rows;

fn patient() -> Value {
    json!({
        "resourceType": "Patient",
        "id": "p1",
        "active": true,
        "name": [{ "family": "Berg", "given": ["Anna", "Eva"] }, { "family": "Lind" }],
        "telecom": [{ "system": "phone", "value": "1" }, { "system": "email", "value": "2" }],
        "contact": [{ "name": { "family": "Dahl" }, "gender": "male" }],
        "link": [{ "type": "refer", "other": { "reference": "Patient/p2/_history/3" } }],
        "multipleBirthInteger": 2,
    })
}

/// The rows as JSON, or the fault.
fn of(select: &Value) -> Result<Value, ViewError> {
    rows(&json!({ "resource": "Patient", "select": select }), &[patient()]).map(Value::from)
}

#[test]
fn sibling_selects_cross_join_and_keep_column_order() {
    let select = json!([
        {
            "column": [{ "name": "a", "path": "id" }],
            "unionAll": [
                { "forEach": "telecom", "column": [{ "name": "c", "path": "value" }] },
                { "column": [{ "name": "c", "path": "'none'" }] },
            ],
            "select": [{ "column": [{ "name": "b", "path": "active" }] }],
        },
        { "forEach": "name", "column": [{ "name": "d", "path": "family" }] },
    ]);
    let expected = json!([
        ["p1", true, "1", "Berg"],
        ["p1", true, "1", "Lind"],
        ["p1", true, "2", "Berg"],
        ["p1", true, "2", "Lind"],
        ["p1", true, "none", "Berg"],
        ["p1", true, "none", "Lind"],
    ]);
    assert_eq!(of(&select).unwrap(), expected);
}

/// `join()` returns a string even for empty input. A view that wants null must request it
/// explicitly.
#[test]
fn joining_nothing_gives_empty_text() {
    let select = json!([{ "column": [
        { "name": "a", "path": "name.given.join(' ')" },
        { "name": "b", "path": "photo.title.join()" },
        { "name": "c", "path": "photo.title.join().where($this != '')" },
        { "name": "d", "path": "photo.select(title.join())" },
    ] }]);
    assert_eq!(of(&select).unwrap(), json!([["Anna Eva", "", null, null]]));
}

/// The placeholder row is entirely null, even where a nested `forEach` would produce no row or a
/// path would produce a constant. Only the index has a value.
#[test]
fn for_each_or_null_gives_one_row_of_nulls() {
    let select = json!([{
        "forEachOrNull": "communication",
        "column": [{ "name": "at", "path": "%rowIndex" }, { "name": "a", "path": "'fixed'" }],
        "select": [{
            "forEach": "language.coding",
            "column": [{ "name": "code", "path": "code", "collection": true }],
        }],
    }]);
    assert_eq!(of(&select).unwrap(), json!([[0, null, null]]));
}

#[test]
fn the_index_is_that_of_the_nearest_loop() {
    let select = json!([{
        "forEach": "name",
        "column": [{ "name": "name", "path": "%rowIndex" }],
        "select": [{
            "forEach": "given",
            "column": [
                { "name": "given", "path": "%rowIndex" },
                { "name": "computed", "path": "%rowIndex + 1" },
                { "name": "text", "path": "$this" },
            ],
        }],
    }]);
    assert_eq!(of(&select).unwrap(), json!([[0, 0, 1, "Anna"], [0, 1, 2, "Eva"]]));
}

/// Items are visited in pre-order.
#[test]
fn repeat_applies_all_paths_recursively() {
    let answers = json!({
        "resourceType": "QuestionnaireResponse",
        "item": [
            { "linkId": "1", "answer": [{ "item": [{ "linkId": "1.2" }] }], "item": [
                { "linkId": "1.1", "answer": [{ "item": [{ "linkId": "1.1.1" }] }] },
            ] },
            { "linkId": "2" },
        ],
    });
    let definition = json!({
        "resource": "QuestionnaireResponse",
        "select": [{
            "repeat": ["item", "answer.item"],
            "column": [{ "name": "at", "path": "%rowIndex" }, { "path": "linkId" }],
        }],
    });
    let found = Value::from(rows(&definition, &[answers]).unwrap());
    let expected = json!([[0, "1"], [1, "1.1"], [2, "1.1.1"], [3, "1.2"], [4, "2"]]);
    assert_eq!(found, expected);
}

#[test]
fn several_values_need_a_collection() {
    let column = |is_collection: bool| {
        let column = json!({ "name": "a", "path": "name.family", "collection": is_collection });
        json!([{ "column": [column] }])
    };
    assert_eq!(of(&column(true)).unwrap(), json!([[["Berg", "Lind"]]]));
    assert_eq!(
        of(&column(false)).unwrap_err().to_string(),
        "select[0].column[0].path: there are several values, but the column is not a collection"
    );
}

/// A column whose type is neither declared nor inferable is text. All other values keep their JSON
/// type.
#[test]
fn values_have_the_kind_of_their_column() {
    let select = json!([{ "column": [
        { "name": "a", "path": "multipleBirth" },
        { "name": "b", "path": "multipleBirth.ofType(integer)" },
        { "name": "c", "path": "multipleBirth.ofType(integer)", "type": "decimal" },
        { "name": "d", "path": "1.50 + 1" },
        { "name": "e", "path": "name[0]", "type": "HumanName" },
    ] }]);
    let name = json!({ "family": "Berg", "given": ["Anna", "Eva"] });
    assert_eq!(of(&select).unwrap(), json!([["2", 2, 2, 2.5, name]]));
    let wrong = json!([{ "column": [{ "name": "a", "path": "deceased", "type": "boolean" }] }]);
    let died = json!({ "resourceType": "Patient", "deceasedDateTime": "2026" });
    let fault = rows(&json!({ "resource": "Patient", "select": wrong }), &[died]).unwrap_err();
    assert_eq!(
        fault.to_string(),
        "select[0].column[0].path: the values are not of the declared type"
    );
}

#[test]
fn keys_are_ids_by_which_views_can_be_joined() {
    let select = json!([{ "column": [
        { "name": "id", "path": "getResourceKey()" },
        { "name": "other_id", "path": "link.other.getReferenceKey(Patient)" },
        { "name": "wrong_id", "path": "link.other.getReferenceKey(Observation)" },
        { "name": "is_same", "path": "getResourceKey() = link.other.getReferenceKey()" },
    ] }]);
    assert_eq!(of(&select).unwrap(), json!([["p1", "p2", null, false]]));
}

#[test]
fn each_of_several_references_has_a_key() {
    let resource = json!({
        "resourceType": "Appointment",
        "participant": [
            { "actor": { "reference": "Practitioner/d1" } },
            { "actor": { "reference": "Patient/p1" } },
            { "actor": { "reference": "Practitioner/d2" } },
        ],
    });
    let view = |path: &str| {
        let column = json!({ "name": "a", "path": path, "collection": true });
        json!({ "resource": "Appointment", "select": [{ "column": [column] }] })
    };
    let found = |path: &str| rows(&view(path), std::slice::from_ref(&resource));
    let key = |of: &str| format!("participant.actor.getReferenceKey({of})");
    assert_eq!(found(&key("Patient")).unwrap(), [[json!(["p1"])]]);
    assert_eq!(found(&key("Practitioner")).unwrap(), [[json!(["d1", "d2"])]]);
    // Error positions refer to the original expression, not the rewritten one.
    let fault = found(&format!("{}.toInteger()", key(""))).unwrap_err();
    let place = fault.to_string();
    assert!(place.ends_with("(character 37 of the expression)"), "{place}");
}

#[test]
fn where_filters_resources() {
    let view = |path: &str| {
        let select = json!([{ "column": [{ "path": "id" }] }]);
        json!({ "resource": "Patient", "where": [{ "path": path }], "select": select })
    };
    let count = |path: &str| rows(&view(path), &[patient()]).map(|rows| rows.len());
    assert_eq!(count("active"), Ok(1));
    assert_eq!(count("active = false"), Ok(0));
    assert_eq!(count("deceased.ofType(boolean)"), Ok(0));
    let fault = "where[0].path: a condition must be true or false";
    assert_eq!(count("name.family").unwrap_err().to_string(), fault);
    // This fault can only be detected when a resource is evaluated.
    assert_eq!(count("multipleBirth").unwrap_err().to_string(), fault);
    let observation = json!({ "resourceType": "Observation", "id": "1" });
    assert_eq!(rows(&view("active"), &[observation]), Ok(Vec::new()));
}

#[test]
fn constants_of_all_types_compare() {
    let resource = json!({
        "resourceType": "Patient",
        "birthDate": "1974-12-25",
        "multipleBirthInteger": 3,
        "meta": { "lastUpdated": "2026-12-24T10:00:00.000+01:00" },
    });
    let definition = json!({
        "resource": "Patient",
        "constant": [
            { "name": "born", "valueDate": "1974-12-25" },
            { "name": "many", "valueInteger64": "3" },
            { "name": "seen", "valueInstant": "2026-12-24T09:00:00.000Z" },
            { "name": "half", "valueDecimal": 2.5 },
        ],
        "select": [{ "column": [
            { "name": "a", "path": "birthDate = %born" },
            { "name": "b", "path": "multipleBirth.ofType(integer) = %many" },
            { "name": "c", "path": "meta.lastUpdated = %seen" },
            { "name": "d", "path": "%half * 2" },
        ] }],
    });
    let found = Value::from(rows(&definition, &[resource]).unwrap());
    assert_eq!(found, json!([[true, true, true, 5]]));
}

#[test]
fn output_per_resource_is_bounded() {
    let names: Vec<_> = (0..400).map(|n| json!({ "family": n.to_string() })).collect();
    let photo = json!({ "data": "A".repeat(1 << 20) });
    let resource = json!({ "resourceType": "Patient", "name": names, "photo": [photo] });
    let each = |name: &str, path: &str| {
        let column = json!({ "name": name, "path": path });
        json!({ "forEach": "name", "column": [column] })
    };
    let fault = |select: Value| {
        let view = View::read(&json!({ "resource": "Patient", "select": select })).unwrap();
        view.rows(&resource).unwrap_err().to_string()
    };
    let rows = "one resource gives more than 100000 rows";
    assert_eq!(fault(json!([each("a", "family"), each("b", "family")])), rows);
    assert_eq!(fault(json!([{ "repeat": ["$this"], "column": [{ "path": "id" }] }])), rows);
    let size = "the rows of one resource have more than 67108864 bytes";
    assert_eq!(fault(json!([each("a", "%resource.photo.data")])), size);
    let photo = json!({ "column": [{ "name": "photo", "path": "photo.data" }] });
    assert_eq!(fault(json!([photo, each("a", "family")])), size);
}

/// Views are shared between threads.
#[test]
fn a_view_can_be_shared() {
    fn is_shared<T: Send + Sync>() {}
    is_shared::<View>();
}
