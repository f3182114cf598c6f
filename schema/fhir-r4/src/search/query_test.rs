//! Tests of search matching, based on the examples and tables of the standard.

use serde_json::{Value, json};

use super::*;

fn pairs(query: &str) -> Vec<(String, String)> {
    let pair = |text: &str| {
        let (name, value) = text.split_once('=').unwrap();
        (name.to_owned(), value.to_owned())
    };
    query.split('&').map(pair).collect()
}

fn read(of: &str, query: &str) -> Result<Query, SearchProblem> {
    Query::parse(Some(of), &pairs(query), Handling::Strict)
}

/// Returns whether a query matches a resource. Chains and `_has` are resolved against `resources`.
fn finds(resources: &[IndexedResource], query: &Query, resource: &IndexedResource) -> bool {
    fn elsewhere(
        resources: &[IndexedResource],
        condition: &Condition,
        of: &IndexedResource,
    ) -> bool {
        let leads = |from: &IndexedResource, by: &str, to: &IndexedResource| {
            from.of(by).any(|value| {
                let SearchValue::Reference(one) = value else { return false };
                (&one.resource_type, &one.id) == (&to.resource_type, &to.id)
            })
        };
        let mut resolve =
            |condition: &Condition, of: &IndexedResource| elsewhere(resources, condition, of);
        match condition {
            Condition::Chain(target) => resources.iter().any(|other| {
                target.types.contains(&&*other.resource_type)
                    && leads(of, target.reference.code, other)
                    && target.condition.holds(other, &mut resolve)
            }),
            Condition::Has(target) => resources.iter().any(|other| {
                target.types.contains(&&*other.resource_type)
                    && leads(other, target.reference.code, of)
                    && target.condition.holds(other, &mut resolve)
            }),
            Condition::Own(_) | Condition::All(_) | Condition::Any(_) | Condition::Not(_) => {
                unreachable!("the condition applies to the resource itself")
            }
        }
    }
    let mut resolve =
        |condition: &Condition, of: &IndexedResource| elsewhere(resources, condition, of);
    query.conditions.iter().all(|condition| condition.holds(resource, &mut resolve))
}

/// Asserts that the `found` queries match the resource and the `not_found` queries do not.
fn check(resource: &Value, found: &[&str], not_found: &[&str]) {
    let of = resource["resourceType"].as_str().unwrap();
    let mut indexed = index(resource);
    indexed.add_texts(resource);
    for (queries, is_found) in [(found, true), (not_found, false)] {
        for text in queries {
            let query = read(of, text).unwrap_or_else(|problem| panic!("{text}: {problem}"));
            assert_eq!(finds(&[], &query, &indexed), is_found, "{text}");
        }
    }
}

fn patient() -> Value {
    json!({
        "resourceType": "Patient", "id": "p1", "active": true, "gender": "female",
        "birthDate": "1980-05-03",
        "identifier": [{ "system": "urn:oid:1.2.3", "value": "77",
            "type": { "text": "Hospital number",
                "coding": [{ "system": "http://types", "code": "MR" }] } }],
        "name": [{ "family": "Carreño Quiñones", "given": ["Ana María", "Sofía"] },
            { "use": "maiden", "family": "Windsor" }],
        "telecom": [{ "system": "phone", "value": "+49 (30) 123-45" },
            { "system": "email", "value": "Ana@Example.org" }],
        "address": [{ "line": ["7 Main Street"], "city": "Sankt Gallen", "postalCode": "9000" }],
        "generalPractitioner": [{ "reference": "Practitioner/d1" }],
        "managingOrganization": { "identifier": { "system": "http://o", "value": "o1" } },
        "text": { "status": "generated",
            "div": "<div>Bone <b>metastases</b> &amp; pain</div>" },
    })
}

#[test]
fn name_search_ignores_case_accents_and_punctuation() {
    let found = [
        "family=carreno",
        "family=quin",
        "name=maria",
        "name=WINDSOR",
        "given=sofia",
        "given=ana maria",
        "family:contains=arre",
        "family:exact=Windsor",
        "name:missing=false",
        "address-city=sankt",
        "address=7 main",
        "address-postalcode=9000",
        "family=x,wind",
        "family=wind&family=quin",
        "name:contains=RIA",
    ];
    let not_found = [
        "family=reno",
        "family:exact=windsor",
        "family:exact=Quiñones",
        "given=windsor",
        "name:missing=true",
        "address-city=gallen",
        "family=wind&family=x",
        "name=-",
    ];
    check(&patient(), &found, &not_found);
}

#[test]
fn tokens_are_found_by_system_and_code() {
    let found = [
        "gender=female",
        "gender=http://hl7.org/fhir/administrative-gender|female",
        "gender:not=male",
        "active=true",
        "identifier=77",
        "identifier=1.2.3|77",
        "identifier=urn:oid:1.2.3|77",
        "identifier=urn:oid:1.2.3|",
        "identifier=x,77",
        "identifier:of-type=http://types|MR|77",
        "identifier:text=hospital",
        "phone=+493012345",
        "telecom=ana@example.org",
        "email=ANA@example.org",
        "deceased=false",
        "_id=p1",
        "_id=x,p1",
        "organization:identifier=http://o|o1",
        "general-practitioner=d1",
        "general-practitioner=Practitioner/d1",
        "general-practitioner:Practitioner=d1",
        "birthdate=1980",
        "_text=metastases",
        "_text=(liver or bone) and \"metastases pain\"",
        "_content=windsor not liver",
        "_tag:missing=true",
    ];
    let not_found = [
        "gender:not=female",
        "gender=http://x|female",
        "identifier=|77",
        "identifier=7",
        "identifier=http://x|",
        "active=false",
        "deceased=true",
        "_id=P1",
        "identifier:of-type=http://types|SS|77",
        "general-practitioner=Organization/d1",
        "general-practitioner=http://a/Practitioner/d1",
        "_text=liver",
        "_text=windsor",
        "_content=bone and liver",
    ];
    check(&patient(), &found, &not_found);
}

#[test]
fn dates_are_compared_as_ranges() {
    let at = |date: Value| {
        let mut encounter = json!({ "resourceType": "Encounter", "id": "e" });
        encounter["period"] = date;
        encounter
    };
    let open = at(json!({ "start": "2013-01-21" }));
    check(
        &open,
        &["date=ge2013-03-14", "date=gt2013-03-14", "date=le2013-03-14", "date=ne2013"],
        &["date=sa2013-03-14", "date=eb2013-03-14", "date=2013", "date=lt2013-01-21"],
    );
    let ended = at(json!({ "end": "2013-01-21" }));
    check(
        &ended,
        &["date=eb2013-03-14", "date=lt1900"],
        &["date=sa2013-03-14", "date=gt2013-03-14"],
    );
    let december = at(json!({ "start": "2026-12-02T10:00:00Z", "end": "2026-12-30" }));
    check(
        &december,
        &[
            "date=2026-12",
            "date=ge2026-12-24&date=le2026-12-24",
            "date=ap2026-12-10",
            "date=sa2026-11",
        ],
        &["date=2026-12-02", "date=gt2026-12", "date=eb2026-12-30", "date=ap2026-11"],
    );
    let mut observation =
        json!({ "resourceType": "Observation", "effectiveDateTime": "2013-01-14" });
    check(
        &observation,
        &["date=lt2013-01-14T10:00", "date=gt2013-01-14T10:00"],
        &["date=2013-01-14T10:00", "date=gt2013-01-14"],
    );
    observation["effectiveDateTime"] = json!("2013-01-15T00:00:00Z");
    check(&observation, &["date=ne2013-01-14", "date=2013-01-15"], &["date=eq2013-01-14"]);
}

#[test]
fn quantities_are_compared_by_precision_and_unit() {
    let observation = json!({
        "resourceType": "Observation", "status": "final",
        "code": { "text": "Pressure",
            "coding": [{ "system": "http://loinc.org", "code": "8480-6" }] },
        "valueQuantity": { "value": 5.4, "unit": "mg", "system": "http://unitsofmeasure.org",
            "code": "mg" },
        "component": [
            { "code": { "coding": [{ "code": "a" }] }, "valueQuantity": { "value": 1 } },
            { "code": { "coding": [{ "code": "b" }] }, "valueQuantity": { "value": 2 } },
        ],
    });
    let found = [
        "value-quantity=5.4",
        "value-quantity=5.40||mg",
        "value-quantity=5",
        "value-quantity=5.4|http://unitsofmeasure.org|mg",
        "value-quantity=gt5.39999",
        "value-quantity=le5.4",
        "value-quantity=ap5||mg",
        "value-quantity=54e-1",
        "code-value-quantity=http://loinc.org|8480-6$gt5",
        "component-code-value-quantity=a$1",
        "combo-code-value-quantity=b$2",
        "code:text=pressure",
        "code:not=x",
    ];
    let not_found = [
        "value-quantity=5.3",
        "value-quantity=5.41",
        "value-quantity=5.4||g",
        "value-quantity=gt5.4",
        "value-quantity=ne5.4",
        "component-code-value-quantity=a$2",
        "code-value-quantity=http://loinc.org|8480-6$lt5",
        "code:text=ressure",
    ];
    check(&observation, &found, &not_found);
}

#[test]
fn uris_and_positions_are_matched() {
    let set = json!({ "resourceType": "ValueSet", "url": "http://a/fhir/ValueSet/1",
        "meta": { "profile": ["http://p|2.0"] } });
    let mut later = set.clone();
    later["version"] = json!("2.0");
    check(
        &later,
        &["url=http://a/fhir/ValueSet/1|2.0", "url=http://x,http://a/fhir/ValueSet/1|2.0"],
        &["url=http://a/fhir/ValueSet/1|1.0"],
    );
    check(
        &set,
        &[
            "url=http://a/fhir/ValueSet/1",
            "url:below=http://a/fhir/",
            "_profile=http://p",
            "url:above=http://a/fhir/ValueSet/1/_history/5",
            "_profile=http://p|2.0",
        ],
        &["url=http://a/fhir", "url:above=http://a/fhir/", "_profile=http://p|1.0"],
    );
    let berlin = json!({ "resourceType": "Location",
        "position": { "latitude": 52.52, "longitude": 13.405 } });
    check(
        &berlin,
        &["near=52.5|13.4", "near=53.5511|9.9937|256|km", "near=53.5511|9.9937|160|[mi_us]"],
        &["near=53.5511|9.9937", "near=53.5511|9.9937|254000|m"],
    );
    let answers =
        json!({ "resourceType": "QuestionnaireResponse", "questionnaire": "http://q|1.1" });
    check(
        &answers,
        &["questionnaire=http://q", "questionnaire=http://q|1.1", "questionnaire:below=http://q|1"],
        &["questionnaire=http://q|1", "questionnaire=http://r"],
    );
}

#[test]
fn chains_follow_references() {
    let resources = [
        patient(),
        json!({ "resourceType": "Practitioner", "id": "d1", "name": [{ "family": "Joe" }] }),
        json!({ "resourceType": "Observation", "id": "o1", "subject": { "reference": "Patient/p1" },
            "code": { "coding": [{ "code": "1234-5" }] } }),
        json!({ "resourceType": "AuditEvent", "id": "a1",
            "entity": [{ "what": { "reference": "Observation/o1" } }],
            "agent": [{ "who": { "reference": "Practitioner/d1" } }] }),
        json!({ "resourceType": "List", "id": "l1",
            "entry": [{ "item": { "reference": "Patient/p1" } }] }),
        json!({ "resourceType": "Bundle", "id": "b", "entry": [{
            "resource": { "resourceType": "Composition", "id": "c", "title": "Discharge" } }] }),
        json!({ "resourceType": "Location", "id": "house" }),
        json!({ "resourceType": "Location", "id": "ward",
            "partOf": { "reference": "Location/house" } }),
        json!({ "resourceType": "Location", "id": "room",
            "partOf": { "reference": "Location/ward" } }),
        json!({ "resourceType": "Procedure", "id": "x",
            "location": { "reference": "Location/room" } }),
        json!({ "resourceType": "MedicationRequest", "id": "m",
            "medicationReference": { "reference": "#drug" }, "contained": [
                { "resourceType": "Medication", "id": "drug",
                    "code": { "coding": [{ "code": "abc" }] } }] }),
    ]
    .map(|resource| index(&resource));
    let found = |of: &str, text: &str| -> Vec<String> {
        let query = read(of, text).unwrap_or_else(|problem| panic!("{text}: {problem}"));
        let of_type = resources.iter().filter(|one| one.resource_type == of);
        of_type.filter(|one| finds(&resources, &query, one)).map(|one| one.id.clone()).collect()
    };
    let cases = [
        ("Observation", "subject:Patient.name=windsor", "o1"),
        ("Observation", "subject.name=windsor", "o1"),
        ("Observation", "patient.general-practitioner:Practitioner.name=joe", "o1"),
        ("Observation", "patient.general-practitioner.name=jim", ""),
        ("Patient", "_has:Observation:patient:code=1234-5", "p1"),
        ("Patient", "_has:Observation:patient:code=1", ""),
        ("Patient", "_has:Observation:patient:_has:AuditEvent:entity:agent=d1", "p1"),
        (
            "Patient",
            "_has:Observation:patient:_has:AuditEvent:entity:agent:Practitioner.name=joe",
            "p1",
        ),
        ("Patient", "_list=l1", "p1"),
        ("Patient", "_list=l2", ""),
        ("Procedure", "location:below=house", "x"),
        ("Procedure", "location:below=room", "x"),
        ("Procedure", "location=house", ""),
        ("Procedure", "location:above=house", ""),
        ("Location", "partof:below=house", "ward room"),
        ("Location", "partof:above=room", "ward room"),
        ("MedicationRequest", "medication.code=abc", "m"),
        ("MedicationRequest", "medication.code=abd", ""),
        ("Bundle", "composition.title=discharge", "b"),
        ("Bundle", "composition.title=x", ""),
        ("Observation", "_filter=code eq 1234-5 and subject.name co \"inds\"", "o1"),
        ("Observation", "_filter=subject[birthdate lt 1970].name co \"inds\"", ""),
        ("Observation", "_filter=subject[birthdate lt 1990].name co \"inds\"", "o1"),
        ("Patient", "_filter=_has:Observation:patient:code eq 1234-5", "p1"),
    ];
    for (of, text, expected) in cases {
        assert_eq!(found(of, text).join(" "), expected, "{of}?{text}");
    }
}

#[test]
fn compartments_contain_resources_that_refer_to_their_owner() {
    let holds = |of: &str, id: &str, resource: &Value| {
        let of_type = resource["resourceType"].as_str().unwrap();
        let condition = Condition::in_compartment(of, id, of_type);
        condition.is_some_and(|condition| condition.holds(&index(resource), &mut |_, _| false))
    };
    let observation = json!({ "resourceType": "Observation", "id": "o",
        "performer": [{ "reference": "Patient/p2" }], "subject": { "reference": "Patient/p1" },
        "encounter": { "reference": "Encounter/e" } });
    assert!(holds("Patient", "p1", &observation) && holds("Patient", "p2", &observation));
    assert!(holds("Encounter", "e", &observation) && !holds("Patient", "e", &observation));
    assert!(holds("Patient", "p1", &patient()) && !holds("Patient", "d1", &patient()));
    assert!(!holds("Patient", "p1", &json!({ "resourceType": "Location", "id": "p1" })));
}

#[test]
fn code_modifiers_are_expanded_by_the_terminology() {
    let condition = index(&json!({ "resourceType": "Condition",
        "code": { "coding": [{ "system": "http://snomed.info/sct", "code": "93870000" }] } }));
    let finds = |text: &str| {
        let mut query = read("Condition", text).unwrap();
        let code = Token {
            system: "http://snomed.info/sct".to_owned(),
            code: "93870000".to_owned(),
            ..Token::default()
        };
        let mut lookups = 0;
        for condition in &mut query.conditions {
            let mut codes = |_: &Modifier, requested: &QueryValue| {
                lookups += 1;
                let is_known = matches!(requested, QueryValue::Uri(set) if set == "http://liver")
                    || matches!(requested, QueryValue::Token { code: Some(code), .. } if code ==
                        "12685");
                if is_known { Ok(vec![code.clone()]) } else { Err("nobody knows it") }
            };
            condition.replace_codes(&mut codes).unwrap();
        }
        assert_eq!(lookups, 1, "{text}");
        finds(&[], &query, &condition)
    };
    assert!(finds("code:in=http://liver") && !finds("code:not-in=http://liver"));
    assert!(finds("code:below=http://snomed.info/sct|12685"));
    let document = json!({ "resourceType": "DocumentReference",
        "content": [{ "attachment": { "contentType": "text/xml; charset=UTF-8" } }] });
    check(&document, &["contenttype:below=text/xml"], &["contenttype=text/xml"]);
}

#[test]
fn filters_are_expressions() {
    let found = [
        "_filter=name co \"pet\" or gender eq female",
        "_filter=given eq \"ana maria\" and birthdate ge 1980-05-03",
        "_filter=not (gender eq male) and (family sw wind or family sw x)",
        "_filter=family ew sor",
        "_filter=family pr true",
        "_filter=death-date pr false",
        "_filter=birthdate po 1980-05",
        "_filter=birthdate co 1980-05-03T10:00:00Z",
        "_filter=general-practitioner re Practitioner/d1",
        "_filter=family gt windsoq",
        "_filter=family ne Windsor",
        "_filter=identifier eq 1.2.3|77",
    ];
    let not_found = [
        // From left to right: (true or true) and false.
        "_filter=gender eq female or gender eq female and gender eq male",
        "_filter=given eq ana",
        "_filter=gender ne female",
        "_filter=family gt x",
        "_filter=birthdate po 1981",
        "_filter=family pr false",
    ];
    check(&patient(), &found, &not_found);
    let group = json!({ "resourceType": "Group", "characteristic": [
        { "code": { "coding": [{ "code": "gender" }] },
            "valueCodeableConcept": { "coding": [{ "code": "mixed" }] } },
        { "code": { "coding": [{ "code": "owner" }] },
            "valueCodeableConcept": { "coding": [{ "code": "eve" }] } },
    ] });
    check(
        &group,
        &[
            "characteristic-value=gender$mixed,owner$x",
            "_filter=characteristic[code eq owner].value eq eve",
        ],
        &["characteristic-value=gender$eve", "_filter=characteristic[code eq gender].value eq eve"],
    );
}

#[test]
fn a_query_is_bound_to_the_current_time_and_base_url() {
    let now = Period::read("2026-12-24T10:00:00Z").unwrap().begin;
    let resource = |born: &str, died: Option<&str>| {
        index(&json!({ "resourceType": "Patient", "id": "p", "birthDate": born,
            "deceasedDateTime": died,
            "meta": { "profile": ["http://a/fhir/StructureDefinition/x"] },
            "generalPractitioner": [{ "reference": "http://a/fhir/Practitioner/1" }] }))
        .relative_to_server("http://a/fhir")
    };
    let asks = |text: &str, born: &str, died: Option<&str>| {
        let query = read("Patient", text).unwrap().bind_context(now, "http://a/fhir/");
        finds(&[], &query, &resource(born, died))
    };
    let cases = [
        ("age=42", "1984-12-24", true),
        ("age=42", "1983-12-25", true),
        ("age=42", "1983-12-24", false),
        ("age=42", "1984-12-25", false),
        ("age=gt42", "1983-12-24", true),
        ("age=gt42", "1983-12-25", false),
        ("age=le42", "1990-01-01", true),
        ("age=ap42", "1980-01-01", true),
        ("age=ap42", "1970-01-01", false),
        ("birthdate=ap1980", "1984-01-01", true),
        ("birthdate=ap1980", "1986-01-01", false),
        ("general-practitioner=http://a/fhir/Practitioner/1", "1980", true),
        ("general-practitioner=Practitioner/1", "1980", true),
        ("_profile=StructureDefinition/x", "1980", true),
    ];
    for (text, born, is_found) in cases {
        assert_eq!(asks(text, born, None), is_found, "{text} {born}");
    }
    assert!(!asks("age=42", "1984-12-24", Some("2026-01-01")));
}

#[test]
fn search_values_never_appear_in_errors_or_debug_output() {
    let query = read("Patient", "name=Windsor&identifier=77").unwrap();
    let debug_text = format!("{:?}", query.conditions);
    assert!(!debug_text.contains("Windsor") && !debug_text.contains("77"), "{debug_text}");
    assert!(!format!("{query:?}").contains("Windsor"));
    let problem = read("Patient", "identifier=77|8|9").unwrap_err().to_string();
    assert!(!problem.contains("77"), "{problem}");
}
