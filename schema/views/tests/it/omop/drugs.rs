//! Drugs and vaccines.

use super::set::Set;
use super::*;

const RXNORM: &str = "http://www.nlm.nih.gov/research/umls/rxnorm";
const DAYS: [&str; 4] = [
    "drug_exposure_start_date",
    "drug_exposure_end_date",
    "verbatim_end_date",
    "drug_type_concept_id",
];

fn order() -> Value {
    json!({
        "resourceType": "MedicationRequest", "id": "1", "status": "active", "intent": "order",
        "subject": { "reference": "Patient/1" }, "authoredOn": "2024-03-01",
        "medicationCodeableConcept": coded(RXNORM, "197696"),
    })
}

#[test]
fn prescription_duration_defaults_to_thirty_days() {
    let exposure = row(&order());
    let expected = json!(["2024-03-01", "2024-03-30", null, 32_838]);
    assert_eq!((exposure.table, fields(&exposure, DAYS)), ("drug_exposure", expected));
    let names = ["drug_concept_id", "drug_source_value", "drug_source_concept_id"];
    assert_eq!(fields(&exposure, names), json!([0, "197696", 0]));
    let week = json!({
        "expectedSupplyDuration": { "value": 1, "code": "wk" },
        "quantity": { "value": 21 }, "numberOfRepeatsAllowed": 2,
    });
    let exposure = row(&with(order(), &json!({ "dispenseRequest": week })));
    assert_eq!(exposure.get("drug_exposure_end_date"), "2024-03-07");
    let names = ["days_supply", "quantity", "refills"];
    assert_eq!(fields(&exposure, names), json!([7, 21, 2]));
    let bounds = json!([{
        "text": "1 tablet", "route": coded("", "PO"),
        "timing": { "repeat": { "boundsPeriod": { "end": "2024-03-10" } } },
    }]);
    let exposure = row(&with(order(), &json!({ "dosageInstruction": bounds })));
    let expected = json!(["2024-03-01", "2024-03-10", "2024-03-10", 32_838]);
    assert_eq!(fields(&exposure, DAYS), expected);
    let names = ["sig", "route_concept_id", "route_source_value"];
    assert_eq!(fields(&exposure, names), json!(["1 tablet", 4_132_161, "PO"]));
}

#[test]
fn drug_not_ordered_or_given_is_skipped() {
    for change in [json!({ "intent": "plan" }), json!({ "status": "cancelled" })] {
        assert_eq!(left(&with(order(), &change)), ("drug_exposure", Reason::NotDone), "{change}");
    }
    let mut undated = order();
    undated.as_object_mut().unwrap().remove("authoredOn");
    let reason = Reason::Lacks("drug_exposure_start_date");
    assert_eq!(left(&undated), ("drug_exposure", reason));
    for kind in ["MedicationAdministration", "MedicationDispense", "MedicationStatement"] {
        let change = json!({ "resourceType": kind, "status": "entered-in-error" });
        assert_eq!(left(&with(order(), &change)).1, Reason::NotDone, "{kind}");
    }
}

#[test]
fn given_dispensed_and_reported_drugs_have_own_types() {
    let given = json!({
        "resourceType": "MedicationAdministration", "status": "completed",
        "effectivePeriod": { "start": "2024-03-01T08:00:00Z", "end": "2024-03-02T08:00:00Z" },
        "dosage": { "dose": { "value": 5, "unit": "mg" } },
    });
    let given = row(&with(order(), &given));
    let expected = json!(["2024-03-01", "2024-03-02", "2024-03-02", 32_818]);
    assert_eq!(fields(&given, DAYS), expected);
    assert_eq!(fields(&given, ["quantity", "dose_unit_source_value"]), json!([5, "mg"]));
    let dispensed = json!({
        "resourceType": "MedicationDispense", "status": "completed",
        "whenHandedOver": "2024-03-01", "daysSupply": { "value": 10, "unit": "days" },
    });
    let expected = json!(["2024-03-01", "2024-03-10", null, 32_825]);
    assert_eq!(fields(&row(&with(order(), &dispensed)), DAYS), expected);
    let reported = json!({
        "resourceType": "MedicationStatement", "effectiveDateTime": "2024-03-01",
        "informationSource": { "reference": "Patient/1" },
    });
    let expected = json!(["2024-03-01", "2024-03-01", null, 32_865]);
    assert_eq!(fields(&row(&with(order(), &reported)), DAYS), expected);
}

#[test]
fn referenced_medication_is_resolved() {
    let mut order = order();
    order.as_object_mut().unwrap().remove("medicationCodeableConcept");
    let outside =
        with(order.clone(), &json!({ "medicationReference": { "reference": "Medication/9" } }));
    assert_eq!(row(&outside).get("drug_source_value"), "Medication/9");
    let drug = json!({ "resourceType": "Medication", "id": "9", "code": coded(RXNORM, "197696") });
    let inside = json!({ "medicationReference": { "reference": "#9" }, "contained": [drug] });
    assert_eq!(row(&with(order, &inside)).get("drug_source_value"), "197696");
    let mut set = Set::default();
    set.add(drug);
    let context = Context { resources: &set, ..Context::default() };
    let exposure = mapper().rows(&outside, &context).rows.remove(0);
    assert_eq!(exposure.get("drug_source_value"), "197696");
}

#[test]
fn a_vaccine_is_a_drug() {
    let vaccine = json!({
        "resourceType": "Immunization", "id": "1", "status": "completed", "lotNumber": "A7",
        "patient": { "reference": "https://one.example/fhir/Patient/1/_history/3" },
        "vaccineCode": coded("http://hl7.org/fhir/sid/cvx", "140"),
        "occurrenceDateTime": "2024-03-01T08:00:00Z",
    });
    let exposure = row(&vaccine);
    let expected = json!(["2024-03-01", "2024-03-01", null, 32_818]);
    assert_eq!(fields(&exposure, DAYS), expected);
    let names = ["person_id", "drug_source_value", "lot_number"];
    assert_eq!(fields(&exposure, names), json!([id("Patient/1"), "140", "A7"]));
    let refused = with(vaccine, &json!({ "status": "not-done" }));
    assert_eq!(left(&refused), ("drug_exposure", Reason::NotDone));
}
