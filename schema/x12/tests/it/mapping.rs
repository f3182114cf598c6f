//! Tests the conversion of transactions that the corpus does not cover.

use serde_json::json;

use crate::{at, file, read, resource};

const BILLING: &str = "BHT*0019*00*1*20261201*1100*CH
    HL*1**20*1
    NM1*85*2*SMILE CLINIC*****XX*1234567893
    REF*EI*587654321
    HL*2*1*22*0
    SBR*P*18*G1******CI
    NM1*IL*1*DOE*ANNA****MI*A1
    DMG*D8*19700102*F
    NM1*PR*2*PAYER*****PI*P1";

#[test]
fn dental_line_has_tooth_and_surfaces() {
    let body = format!(
        "{BILLING}
        CLM*D1*150.00***11:B:1*Y*A*Y*Y
        LX*1
        SV3*AD:D2150*150.00****1
        TOO*JP*12*L:O
        DTP*472*D8*20261115"
    );
    let parts = read(&file("HC", "005010X224A2", &body));
    let claim = resource(&parts[0], "Claim");
    let places = [
        "/type/coding/0/code",
        "/item/0/productOrService/coding/0/code",
        "/item/0/bodySite/coding/0/code",
        "/item/0/subSite/1/coding/0/code",
    ];
    assert_eq!(at(&claim, &places), ["oral", "D2150", "12", "O"]);
}

#[test]
fn institutional_claim_has_admission_details() {
    let body = format!(
        "{BILLING}
        CLM*H1*5000.00***11:A:1**A*Y*Y
        DTP*434*RD8*20261101-20261105
        DTP*435*DT*202611010930
        DTP*096*TM*1100
        CL1*1*7*01
        REF*EA*MR77
        HI*ABK:I2510:::::::Y*ABJ:R079
        HI*ABF:E1165:::::::N
        HI*BBR:02703DZ:D8:20261102
        HI*DR:247
        HI*BH:11:D8:20261030
        NM1*71*1*HEART*ANN****XX*1999999984
        LX*1
        SV2*0120**4000.00*DA*4
        LX*2
        SV2*0360*HC:92928*1000.00*UN*1"
    );
    let parts = read(&file("HC", "005010X223A2", &body));
    let claim = resource(&parts[0], "Claim");
    let places = [
        "/type/coding/0/code",
        "/billablePeriod/end",
        "/diagnosis/0/diagnosisCodeableConcept/coding/0/code",
        "/diagnosis/0/onAdmission/coding/0/code",
        "/diagnosis/1/type/0/coding/0/code",
        "/diagnosis/2/onAdmission/coding/0/code",
        "/procedure/0/procedureCodeableConcept/coding/0/code",
        "/procedure/0/date",
        "/careTeam/0/role/coding/0/code",
        "/item/0/revenue/coding/0/code",
        "/item/0/productOrService/coding/0/code",
        "/item/0/quantity/code",
        "/item/1/productOrService/coding/0/code",
        "/total/value",
    ];
    let expected = [
        "institutional",
        "2026-11-05",
        "I25.10",
        "y",
        "admitting",
        "n",
        "02703DZ",
        "2026-11-02",
        "attending",
        "0120",
        "not-applicable",
        "d",
        "92928",
        "5000.00",
    ];
    assert_eq!(at(&claim, &places), expected);
    let information: Vec<String> = claim["supportingInfo"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| at(one, &["/category/coding/0/code", "/code/coding/0/code"]).join(" "))
        .collect();
    let expected = [
        "typeofbill 111",
        "admissionperiod ",
        "admtype 1",
        "pointoforigin 7",
        "discharge-status 01",
        "medicalrecordnumber ",
    ];
    assert_eq!(information[..6], expected);
    assert_eq!(information[6..], ["drg 247", "info "]);
}

#[test]
fn replacement_references_the_original_and_void_cancels() {
    for (frequency, status) in [("7", "active"), ("8", "cancelled")] {
        let body = format!(
            "{BILLING}
            CLM*C1*90.00***11:B:{frequency}*Y*A*Y*Y
            REF*F8*PAYER77
            LX*1
            SV1*HC:99213*90.00*UN*1***1
            DTP*472*D8*20261115"
        );
        let parts = read(&file("HC", "005010X222A1", &body));
        let claim = resource(&parts[0], "Claim");
        let places =
            ["/status", "/related/0/relationship/coding/0/code", "/related/0/reference/value"];
        assert_eq!(at(&claim, &places), [status, "prior", "PAYER77"]);
        // The replacement has the same `DraftName` as the original claim, so it overwrites the
        // original.
        let name = &parts[0].drafts.last().unwrap().name;
        assert_eq!(name.as_text(), "w:http://hl7.org/fhir/sid/us-npi|1234567893|C1");
    }
}

#[test]
fn dependent_is_not_matched_to_the_subscriber() {
    let body = "BHT*0019*00*1*20261201*1100*CH
        HL*1**20*1
        NM1*85*2*CLINIC*****XX*1234567893
        HL*2*1*22*1
        SBR*P********CI
        NM1*IL*1*DOE*JOHN****MI*A1
        NM1*PR*2*PAYER*****PI*P1
        HL*3*2*23*0
        PAT*19
        NM1*QC*1*DOE*JOHN
        DMG*D8*20100102*M
        CLM*C1*90.00***11:B:1*Y*A*Y*Y
        LX*1
        SV1*HC:99213*90.00*UN*1***1";
    let parts = read(&file("HC", "005010X222A1", body));
    let patient = resource(&parts[0], "Patient");
    let known: Vec<String> =
        at(&patient, &["/identifier/0/value", "/identifier/1/value", "/birthDate"]);
    assert_eq!(known, ["A1/DOE/JOHN/dependent", "", "2010-01-02"]);
    // A dependent whose name differs from the subscriber's also gets the identifier that payments
    // use.
    let other = read(&file("HC", "005010X222A1", &body.replace("QC*1*DOE*JOHN", "QC*1*DOE*TED")));
    let known =
        at(&resource(&other[0], "Patient"), &["/identifier/0/value", "/identifier/1/value"]);
    assert_eq!(known, ["A1/DOE/TED/dependent", "A1/DOE/TED"]);
    let coverage = resource(&parts[0], "Coverage");
    let places = ["/relationship/coding/0/code", "/subscriber/identifier/value", "/subscriberId"];
    assert_eq!(at(&coverage, &places), ["child", "A1", "A1"]);
}

#[test]
fn clearing_house_status_is_converted_per_claim() {
    let body = "BHT*0085*08*1*20261202*0810*TH
        HL*1**20*1
        NM1*PR*2*PAYER*****PI*P1
        TRN*1*B1
        DTP*050*D8*20261201
        DTP*009*D8*20261202
        HL*2*1*21*1
        NM1*41*2*CLINIC*****46*C
        TRN*2*1
        STC*A1:19:PR*20261202*WQ*100
        HL*3*2*19*1
        NM1*85*2*CLINIC*****XX*1234567893
        TRN*1*0
        STC*A1:19:PR*20261202*WQ*100
        HL*4*3*PT
        NM1*QC*1*DOE*ANNA****MI*A1
        TRN*2*C1
        STC*A7:562:85*20261202*U*100
        REF*1K*X1";
    let parts = read(&file("HN", "005010X214", body));
    assert_eq!(parts.len(), 1);
    let response = resource(&parts[0], "ClaimResponse");
    let places = ["/outcome", "/error/0/code/coding/0/code", "/error/0/code/coding/1/code"];
    assert_eq!(at(&response, &places), ["error", "A7", "562"]);
    let claim = "urn:draft:Claim/w:http://hl7.org/fhir/sid/us-npi|1234567893|C1";
    assert_eq!(response["request"]["reference"], claim);
    assert_eq!(at(&resource(&parts[0], "Patient"), &["/identifier/0/value"]), ["A1/DOE/ANNA"]);
}

#[test]
fn prior_authorisation_request_and_response_are_linked() {
    let head = |purpose: &str| {
        format!(
            "BHT*0007*{purpose}*Q1*20261201*1100
            HL*1**20*1
            NM1*X3*2*PAYER*****PI*P1
            HL*2*1*21*1
            NM1*1P*2*CLINIC*****XX*1234567893
            HL*3*2*22*1
            NM1*IL*1*DOE*ANNA****MI*A1
            DMG*D8*19700102*F
            HL*4*3*EV*1
            TRN*1*T77*9CLINIC
            UM*HS*I*2*11:B**03"
        )
    };
    let question = format!(
        "{}
        HI*ABK:M1711
        HL*5*4*SS*0
        SV1*HC:27447*25000*UN*1
        DTP*472*D8*20270115",
        head("13")
    );
    let parts = read(&file("HI", "005010X217", &question));
    let claim = resource(&parts[0], "Claim");
    let places = [
        "/use",
        "/priority/coding/0/code",
        "/item/0/productOrService/coding/0/code",
        "/item/0/servicedDate",
        "/diagnosis/0/diagnosisCodeableConcept/coding/0/code",
    ];
    assert_eq!(at(&claim, &places), ["preauthorization", "stat", "27447", "2027-01-15", "M17.11"]);
    let answer = format!("{}\nHCR*A1*AUTH9", head("11"));
    let answered = read(&file("HI", "005010X217", &answer));
    let response = resource(&answered[0], "ClaimResponse");
    let places = ["/outcome", "/preAuthRef", "/disposition"];
    assert_eq!(at(&response, &places), ["complete", "AUTH9", "Granted"]);
    let request_name = &parts[0].drafts.last().unwrap().name;
    assert_eq!(response["request"]["reference"], schema_conversion::link("Claim", request_name));
}

#[test]
fn premiums_are_paid_for_each_member() {
    let body = "BPR*C*300.50*C*ACH*CCP*01*999999992*DA*123*1512345678**01*999988880*DA*98*20261130
        TRN*3*PAY1*1512345678
        N1*PE*HEALTH PLAN*FI*987654320
        N1*PR*STATE AGENCY*FI*123456780
        ENT*1*2J*EI*1
        NM1*IL*1*DOE*ANNA****N*A1
        RMR*AZ*A1**200.00
        DTM*582****RD8*20261101-20261130
        ENT*2*2J*EI*2
        NM1*IL*1*ROE*BEN****N*B1
        RMR*AZ*B1**120.50
        ADX*-20.00*52";
    let parts = read(&file("RA", "005010X218", body));
    assert_eq!(parts.len(), 3);
    let amounts: Vec<String> = parts
        .iter()
        .map(|part| at(&resource(part, "PaymentNotice"), &["/amount/value"]).concat())
        .collect();
    assert_eq!(amounts, ["200.00", "100.50", ""]);
    let coverage = resource(&parts[0], "Coverage");
    assert_eq!(coverage["period"], json!({ "start": "2026-11-01", "end": "2026-11-30" }));
    let whole = resource(&parts[2], "PaymentReconciliation");
    assert_eq!(at(&whole, &["/outcome", "/paymentAmount/value"]), ["complete", "300.50"]);
    let bytes = String::from_utf8(parts[2].bytes.expose().clone()).unwrap();
    assert!(!bytes.contains("DOE") && bytes.contains("RMR*AZ*B1"));
}

#[test]
fn coverage_with_a_future_end_date_stays_active() {
    let member = |end: &str| {
        let body = format!(
            "BGN*00*1*20261201*1100****2
            N1*P5*EMPLOYER*FI*123456780
            N1*IN*HEALTH PLAN*FI*987654320
            INS*Y*18*024*08*A***TE
            REF*0F*M1
            NM1*IL*1*DOE*ANNA
            HD*024**HMO
            DTP*349*D8*{end}"
        );
        let parts = read(&file("BE", "005010X220A1", &body));
        at(&resource(&parts[0], "Coverage"), &["/status", "/period/start", "/period/end"])
    };
    assert_eq!(member("20261130"), ["cancelled", "", "2026-11-30"]);
    assert_eq!(member("20261231"), ["active", "", "2026-12-31"]);
}
