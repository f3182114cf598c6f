//! Tests of remittances: exact amounts, reversals and matching to claims.

use crate::{at, file, read, resource};

const HEAD: &str =
    "BPR*I*80.00*C*ACH*CCP*01*999999992*DA*123*1512345678**01*999988880*DA*98*20261130
    TRN*1*CHECK1*1512345678
    N1*PR*PAYER
    REF*2U*P1
    N1*PE*CLINIC*XX*1234567893
    LX*1";

#[test]
fn each_adjudication_in_a_payment_is_converted() {
    let body = format!(
        "{HEAD}
        CLP*C1*22*-100.00*-70.00**12*PAYER77
        CAS*CO*45*-30.00
        NM1*QC*1*DOE*ANNA****MI*A1
        CLP*C1*1*100.00*150.00*10.00*12*PAYER78
        NM1*QC*1*DOE*ANNA****MI*A1
        SVC*HC:99213:25*100.00*60.00**1
        DTM*472*20261115
        CAS*PR*2*10.00
        CAS*CO*45*30.00
        AMT*B6*70.00
        LQ*HE*N14
        PLB*1234567893*20261231*WO:PAYER77*-0.00"
    );
    let parts = read(&file("HP", "005010X221A1", &body));
    assert_eq!(parts.len(), 3);
    let reversal = resource(&parts[0], "ExplanationOfBenefit");
    let places = ["/total/0/amount/value", "/total/2/amount/value", "/disposition"];
    assert_eq!(at(&reversal, &places), ["-100.00", "-70.00", "Reversal of an earlier payment"]);
    let again = resource(&parts[1], "ExplanationOfBenefit");
    let places = [
        "/item/0/adjudication/0/amount/value",
        "/item/0/adjudication/1/amount/value",
        "/item/0/adjudication/2/amount/value",
        "/item/0/adjudication/3/amount/value",
        "/item/0/adjudication/4/reason/text",
        "/item/0/adjudication/5/reason/coding/0/code",
        "/item/0/adjudication/6/reason/coding/0/code",
        "/item/0/servicedDate",
    ];
    let expected = ["100.00", "70.00", "60.00", "10.00", "Co-insurance", "45", "N14", "2026-11-15"];
    assert_eq!(at(&again, &places), expected);
    // The second adjudication reports 150.00 paid, but its lines account for only 60.00.
    let notes = again["processNote"].to_string();
    assert!(notes.contains("do not add up: -90.00"), "{notes}");
    let whole = resource(&parts[2], "PaymentReconciliation");
    assert_eq!(at(&whole, &["/outcome", "/paymentAmount/value"]), ["complete", "80.00"]);
    let bytes = String::from_utf8(parts[2].bytes.expose().clone()).unwrap();
    assert!(!bytes.contains("DOE") && bytes.contains("CLP*C1*22"));
}

#[test]
fn claim_and_payment_are_linked_in_either_order() {
    let claim = file(
        "HC",
        "005010X222A1",
        "BHT*0019*00*1*20261201*1100*CH
        HL*1**20*1
        NM1*85*2*CLINIC*****XX*1234567893
        HL*2*1*22*0
        SBR*P*18*******CI
        NM1*IL*1*DOE*ANNA****MI*A1
        NM1*PR*2*PAYER*****PI*P1
        CLM*C1*100.00***11:B:1*Y*A*Y*Y
        LX*1
        SV1*HC:99213*100.00*UN*1***1",
    );
    let payment = file(
        "HP",
        "005010X221A1",
        &format!(
            "{HEAD}\nCLP*C1*1*100.00*80.00**12*X1\nCAS*CO*45*20.00\nNM1*QC*1*DOE*ANNA****MI*A1"
        ),
    );
    let (claim, payment) = (read(&claim), read(&payment));
    let name = &claim[0].drafts.last().unwrap().name;
    let benefit = resource(&payment[0], "ExplanationOfBenefit");
    assert_eq!(benefit["claim"]["reference"], schema_conversion::link("Claim", name));
    // The payment identifies the patient by one of the identifiers from the claim.
    let known = resource(&payment[0], "Patient")["identifier"][0].clone();
    let patient = resource(&claim[0], "Patient");
    assert!(patient["identifier"].as_array().unwrap().contains(&known));
}

#[test]
fn patient_without_member_number_is_identified_by_claim_and_name() {
    let body = format!("{HEAD}\nCLP*C1*1*100.00*80.00**12*X1\nCAS*CO*45*20.00\nNM1*QC*1*DOE*ANNA");
    let parts = read(&file("HP", "005010X221A1", &body));
    let patient = resource(&parts[0], "Patient");
    assert_eq!(at(&patient, &["/identifier/0/value"]), ["CLAIM C1/DOE/ANNA"]);
}

#[test]
fn unbalanced_payment_is_flagged() {
    let body = format!(
        "{HEAD}\nCLP*C1*1*100.00*70.00**12*X1\nCAS*CO*45*30.00\nNM1*QC*1*DOE*ANNA****MI*A1"
    );
    let parts = read(&file("HP", "005010X221A1", &body));
    let whole = resource(&parts[1], "PaymentReconciliation");
    let expected = "Out of balance: 10.00 of 80.00 is not explained by its details";
    assert_eq!(at(&whole, &["/outcome", "/disposition"]), ["partial", expected]);
}
