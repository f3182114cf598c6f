//! Tests of XML conversion: the official examples round-trip, and invalid documents are rejected.

use schema_fhir_r4::xml::{XmlFault, from_xml, to_xml};
use serde_json::{Value, json};

#[schema_testing::requires(corpus)]
#[test]
fn every_official_example_round_trips() {
    let (mut compared, mut differences) = (0, Vec::new());
    // Skip the largest bundles, whose resources also exist as separate examples.
    for text in crate::example_texts().into_iter().filter(|text| text.len() < 1_000_000) {
        let Ok(resource) = serde_json::from_str::<Value>(&text) else { continue };
        let Some(name) = resource["resourceType"].as_str() else { continue };
        let name = format!("{name}/{}", resource["id"].as_str().unwrap_or_default());
        let is_pretty = compared % 2 == 1;
        compared += 1;
        let back = to_xml(&resource, is_pretty).and_then(|xml| from_xml(xml.as_bytes()));
        match back {
            Ok(back) if back == resource => {}
            Ok(back) => differences.push(format!("{name}: {}", difference(&resource, &back))),
            Err(error) => differences.push(format!("{name}: {error}")),
        }
    }
    println!("compared {compared} examples");
    assert!(differences.is_empty(), "{}\n{}", differences.len(), differences.join("\n"));
}

/// Describes the first difference between two values.
fn difference(one: &Value, other: &Value) -> String {
    match (one, other) {
        (Value::Object(left), Value::Object(right)) => {
            let keys = left.keys().chain(right.keys());
            let differs = |key: &&String| left.get(*key) != right.get(*key);
            let key = keys.clone().find(differs).unwrap();
            let null = Value::Null;
            let (left, right) = (left.get(key).unwrap_or(&null), right.get(key).unwrap_or(&null));
            format!("{key}.{}", difference(left, right))
        }
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            let at = (0..left.len()).find(|at| left[*at] != right[*at]).unwrap();
            format!("{at}.{}", difference(&left[at], &right[at]))
        }
        _ => {
            let short = |value: &Value| value.to_string().chars().take(300).collect::<String>();
            format!(" {} | {}", short(one), short(other))
        }
    }
}

#[test]
fn the_xml_document_follows_the_standard() {
    let resource = json!({
        "birthDate": "1970-03-30",
        "_birthDate": {
            "id": "b",
            "extension": [{ "url": "http://x/time", "valueDateTime": "1970-03-30T10:00:00Z" }],
        },
        "resourceType": "Patient",
        "contained": [{ "resourceType": "Organization", "id": "o", "name": "A & \"B\" <C>\n" }],
        "id": "p1",
        "name": [{ "id": "n", "_given": [null, { "id": "g" }], "given": ["Ada", null] }],
        "active": true,
    });
    let expected = concat!(
        r#"<?xml version="1.0" encoding="UTF-8"?><Patient xmlns="http://hl7.org/fhir">"#,
        r#"<id value="p1"/><contained><Organization><id value="o"/>"#,
        r#"<name value="A &amp; &quot;B&quot; &lt;C>&#10;"/></Organization></contained>"#,
        r#"<active value="true"/><name id="n"><given value="Ada"/><given id="g"/></name>"#,
        r#"<birthDate value="1970-03-30" id="b"><extension url="http://x/time">"#,
        r#"<valueDateTime value="1970-03-30T10:00:00Z"/></extension></birthDate></Patient>"#,
    );
    assert_eq!(to_xml(&resource, false).unwrap(), expected);
    assert_eq!(from_xml(expected.as_bytes()).unwrap(), resource);
    let unknown = to_xml(&json!({ "resourceType": "Patient", "colour": 1 }), false).unwrap_err();
    assert_eq!((unknown.path.as_str(), unknown.fault), ("Patient.colour", XmlFault::Unknown));
}

#[test]
fn decimals_keep_their_digits_and_narratives_their_elements() {
    let div = r#"<div xmlns=\"http://www.w3.org/1999/xhtml\">a<br/>&lt;b&gt;</div>"#;
    let rest = r#""status":"final","code":{"text":"x"},"valueQuantity":{"value":1.00}}"#;
    let text = format!(
        r#"{{"resourceType":"Observation","text":{{"status":"generated","div":"{div}"}},{rest}"#
    );
    let resource: Value = serde_json::from_str(&text).unwrap();
    let xml = to_xml(&resource, false).unwrap();
    assert!(xml.contains(r#"<value value="1.00"/>"#) && xml.contains("a<br/>&lt;b&gt;</div>"));
    assert_eq!(from_xml(xml.as_bytes()).unwrap().to_string(), text);
    let broken =
        json!({ "resourceType": "Basic", "text": { "status": "empty", "div": "<div>a<p></div>" } });
    let xml = to_xml(&broken, false).unwrap();
    assert!(xml.contains("&lt;div&gt;a&lt;p&gt;"), "should be written as text: {xml}");
    from_xml(xml.as_bytes()).unwrap();
}

#[test]
fn documents_that_are_not_resources_are_rejected() {
    let patient =
        |content: &str| format!("<Patient xmlns=\"http://hl7.org/fhir\">{content}</Patient>");
    let laughs = "<!DOCTYPE x [<!ENTITY a \"aaaa\">]><Patient xmlns=\"http://hl7.org/fhir\"/>";
    let deep = "<extension url=\"x\">".repeat(150);
    let cases = [
        (String::new(), XmlFault::Malformed),
        ("{}".to_owned(), XmlFault::Unknown),
        ("<Patient/>".to_owned(), XmlFault::Namespace),
        ("<Patient xmlns=\"http://hl7.org/fhir\">".to_owned(), XmlFault::Malformed),
        (laughs.to_owned(), XmlFault::Entity),
        (patient("&a;"), XmlFault::Entity),
        (patient("<gender value=\"&a;\"/>"), XmlFault::Entity),
        (patient("<colour value=\"1\"/>"), XmlFault::Unknown),
        (patient("<gender value=\"male\" colour=\"1\"/>"), XmlFault::Unknown),
        (patient("<gender value=\"male\"/><gender value=\"male\"/>"), XmlFault::Repeated),
        (patient("words"), XmlFault::Unknown),
        (patient(&deep), XmlFault::TooDeep),
        (patient("") + "<Patient xmlns=\"http://hl7.org/fhir\"/>", XmlFault::Malformed),
    ];
    for (document, fault) in cases {
        let short: String = document.chars().take(80).collect();
        assert_eq!(from_xml(document.as_bytes()).unwrap_err().fault, fault, "{short}");
    }
    let other = "<f:Patient xmlns:f=\"http://hl7.org/fhir\"><f:active value=\"true\"/></f:Patient>";
    assert_eq!(from_xml(other.as_bytes()).unwrap()["active"], true);
}
