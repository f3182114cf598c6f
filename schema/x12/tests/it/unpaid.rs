//! Tests of unpaid amounts, with their dates and reasons.

use schema_x12::{Unpaid, UnpaidReason, unpaid};
use serde_json::{Value, json};

use crate::{file, read};

const PAYMENT: &str = "BPR*I*0*C*NON************20261201
    TRN*1*T1*1512345678
    N1*PR*PAYER
    N1*PE*CLINIC*XX*1234567893
    LX*1";

/// Returns the resources as they would be stored, with ids assigned and links resolved to
/// references.
fn stored(texts: &[String]) -> Vec<Value> {
    let parts: Vec<_> = texts.iter().flat_map(|text| read(text)).collect();
    let drafts: Vec<_> = parts.iter().flat_map(|part| &part.drafts).collect();
    let id = |kind: &str, name: &schema_conversion::DraftName| {
        let same = drafts.iter().position(|one| one.resource_type() == kind && one.name == *name);
        same.map(|at| format!("{kind}/{at}"))
    };
    let refer = |resource: &Value| {
        let mut text = resource.to_string();
        for draft in &drafts {
            let link = schema_conversion::link(draft.resource_type(), &draft.name);
            let reference = id(draft.resource_type(), &draft.name).unwrap();
            text = text.replace(&format!("\"{link}\""), &format!("\"{reference}\""));
        }
        serde_json::from_str::<Value>(&text).unwrap()
    };
    let resources = drafts.iter().map(|draft| {
        let mut resource = refer(draft.resource.expose());
        let own = id(draft.resource_type(), &draft.name).unwrap();
        resource["id"] = json!(own.split_once('/').unwrap().1);
        resource
    });
    resources.collect()
}

fn claim(number: &str, amount: &str, more: &str) -> String {
    let body = format!(
        "BHT*0019*00*1*20261101*1100*CH
        HL*1**20*1
        NM1*85*2*CLINIC*****XX*1234567893
        HL*2*1*22*0
        SBR*P*18*******CI
        NM1*IL*1*DOE*ANNA****MI*A1
        NM1*PR*2*PAYER*****PI*P1
        CLM*{number}*{amount}***11:B:{}*Y*A*Y*Y
        {more}
        LX*1
        SV1*HC:99213*{amount}*UN*1***1",
        if more.is_empty() { "1" } else { "7" }
    );
    file("HC", "005010X222A1", &body)
}

fn payment(claims: &str) -> String {
    file("HP", "005010X221A1", &format!("{PAYMENT}\n{claims}"))
}

fn summarise(found: &[Unpaid]) -> Vec<(String, UnpaidReason, String, String, String)> {
    let summarise = |one: &Unpaid| {
        let reasons = one.reasons.join("; ");
        (one.number.clone(), one.why, one.since.clone(), one.amount.clone(), reasons)
    };
    found.iter().map(summarise).collect()
}

fn row(
    number: &str,
    why: UnpaidReason,
    since: &str,
    amount: &str,
    reasons: &str,
) -> (String, UnpaidReason, String, String, String) {
    (number.into(), why, since.into(), amount.into(), reasons.into())
}

#[test]
fn each_claim_reports_its_outstanding_amount_and_reason() {
    let person = "NM1*QC*1*DOE*ANNA****MI*A1";
    let files = [
        claim("NONE", "10.00", ""),
        claim("PAID", "20.00", ""),
        claim("DENIED", "30.00", ""),
        claim("PARTLY", "40.00", ""),
        claim("PATIENT", "50.00", ""),
        claim("BACK", "60.00", ""),
        payment(&format!(
            "CLP*PAID*1*20.00*15.00**12*X1\nCAS*CO*45*5.00\n{person}
            CLP*DENIED*4*30.00*0**12*X2\nCAS*CO*29*30.00\n{person}
            CLP*PARTLY*1*40.00*25.00*5.00*12*X3\n{person}
            SVC*HC:99213*40.00*25.00\nCAS*CO*97*10.00\nCAS*PR*3*5.00
            CLP*PATIENT*1*50.00*0*50.00*12*X4\nCAS*PR*1*50.00\n{person}
            CLP*BACK*1*60.00*60.00**12*X5\n{person}
            CLP*BACK*22*-60.00*-60.00**12*X5\n{person}"
        )),
    ];
    let day = "2026-12-01";
    let expected = [
        row("NONE", UnpaidReason::NeverAnswered, "2026-11-01", "10.00", ""),
        row("DENIED", UnpaidReason::Denied, day, "30.00", "The claim came too late"),
        row(
            "PARTLY",
            UnpaidReason::PartlyPaid,
            day,
            "10.00",
            "Included in the payment for another service",
        ),
        row("PARTLY", UnpaidReason::PatientOwes, day, "5.00", "Co-payment"),
        row("PATIENT", UnpaidReason::PatientOwes, day, "50.00", "Deductible"),
        row("BACK", UnpaidReason::Denied, day, "60.00", "The payer reversed its payment"),
    ];
    let mut found = summarise(&unpaid(&stored(&files)));
    found.sort_by_key(|one| expected.iter().position(|row| row.0 == one.0));
    assert_eq!(found, expected);
}

#[test]
fn status_responses_apply_until_payment() {
    let status = |number: &str, stc: &str| {
        let body = format!(
            "BHT*0010*08*1*20261110*0810*DG
            HL*1**20*1
            NM1*PR*2*PAYER*****PI*P1
            HL*2*1*21*1
            NM1*41*2*CLINIC*****46*C
            HL*3*2*19*1
            NM1*1P*2*CLINIC*****XX*1234567893
            HL*4*3*22*0
            NM1*IL*1*DOE*ANNA****MI*A1
            TRN*2*Q{number}
            STC*{stc}
            REF*EJ*{number}"
        );
        file("HN", "005010X212", &body)
    };
    let files = [
        claim("A", "10.00", ""),
        claim("B", "10.00", ""),
        claim("C", "10.00", ""),
        status("A", "P3:317*20261109**10.00"),
        status("B", "A7:562*20261109**10.00"),
        status("C", "F2:88*20261109**10.00*0"),
    ];
    let mut found: Vec<(String, UnpaidReason)> =
        unpaid(&stored(&files)).into_iter().map(|one| (one.number, one.why)).collect();
    found.sort();
    let expected = [
        ("A", UnpaidReason::InProcess),
        ("B", UnpaidReason::Returned),
        ("C", UnpaidReason::Denied),
    ];
    assert_eq!(found, expected.map(|(number, why)| (number.to_owned(), why)));
}

#[test]
fn replaced_claim_is_not_outstanding() {
    let person = "NM1*QC*1*DOE*ANNA****MI*A1";
    let files = [
        claim("OLD", "30.00", ""),
        payment(&format!("CLP*OLD*4*30.00*0**12*X2\nCAS*CO*16*30.00\n{person}")),
        claim("NEW", "30.00", "REF*F8*X2"),
    ];
    let numbers: Vec<String> = unpaid(&stored(&files)).into_iter().map(|one| one.number).collect();
    assert_eq!(numbers, ["NEW"]);
}

#[test]
fn secondary_payer_determines_the_remaining_amount() {
    let person = "NM1*QC*1*DOE*ANNA****MI*A1";
    let second = payment(&format!(
        "CLP*C1*2*100.00*15.00*5.00*12*Y1\nCAS*OA*23*80.00\nCAS*PR*3*5.00\n{person}"
    ));
    let second = second.replace("N1*PR*PAYER", "N1*PR*OTHER").replace("20261201~", "20261215~");
    let first = payment(&format!(
        "CLP*C1*1*100.00*60.00*20.00*12*X1\nCAS*CO*45*20.00\nCAS*PR*2*20.00\n{person}"
    ));
    let found = unpaid(&stored(&[claim("C1", "100.00", ""), first, second]));
    let expected = [row("C1", UnpaidReason::PatientOwes, "2026-12-15", "5.00", "Co-payment")];
    assert_eq!(summarise(&found), expected);
}

#[test]
fn prior_payer_payment_is_not_a_response_from_the_next_payer() {
    let second = claim("C1", "100.00", "").replace("SBR*P*18", "SBR*S*18").replace(
        "LX*1~",
        "SBR*P*18*******CI~\nAMT*D*60.00~\nOI***Y***Y~\nNM1*IL*1*DOE*ANNA****MI*B1~\n\
         NM1*PR*2*FIRST*****PI*P0~\nLX*1~",
    );
    let found = unpaid(&stored(&[second]));
    assert_eq!(
        summarise(&found),
        [row("C1", UnpaidReason::NeverAnswered, "2026-11-01", "40.00", "")]
    );
}
