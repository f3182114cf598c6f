//! Tests that unit spellings map to the right UCUM code, and that other text maps to none.

use super::{UNIT_BYTES_MAX, meanings, ucum, unit_code};

fn check(code: &str, spellings: &[&str]) {
    let codes = spellings.iter().map(|text| (*text, unit_code(text)));
    let wrong: Vec<_> = codes.filter(|(_, got)| got.as_deref() != Some(code)).collect();
    assert!(wrong.is_empty(), "not {code}: {wrong:?}");
    assert!(ucum::is_valid(code), "{code}");
}

#[test]
fn vital_signs() {
    check(
        "/min",
        &[
            "/min",
            "{beat}/min",
            "{beats}/min",
            "beats/min",
            "Beats/Min",
            "bpm",
            "BPM",
            "rpm",
            "breaths/min",
            "BREATHS/MIN",
            "resp/min",
            "/minute",
            "per minute",
            "beats per minute",
            "1/min",
            "min-1",
            "br/min",
            "{breaths}/min",
            "pulses/min",
        ],
    );
    check(
        "%",
        &["%", "% SpO2", "%SpO2", "%{saturation}", "% O2", "% of total Hb", "percent", "PCT"],
    );
    check(
        "Cel",
        &["Cel", "CEL", "deg C", "deg. C", "degC", "DEGC", "°C", "º C", "C", "celsius", "℃"],
    );
    check("[degF]", &["[degF]", "deg. F", "deg F", "°F", "F", "DegF", "Fahrenheit", "℉"]);
    check("mm[Hg]", &["mm[Hg]", "mmHg", "mm Hg", "MMHG", "mm(hg)", "MM[HG]", "mmhg", "Torr"]);
    check("cm[H2O]", &["cmH2O", "cm H2O", "cm[H2O]", "cm_h2o", "CMH2O", "cm(H2O)"]);
    check("kPa", &["kPa", "KPA", "kpa"]);
    check("[lb_av]", &["lbs", "LB", "lb", "pounds", "[lb_av]"]);
    check("[in_i]", &["in", "inches", "IN", "[in_i]", "inch"]);
    check("kg/m2", &["kg/m2", "kg/m^2", "kg/m²", "KG/M2", "kg/sq m"]);
    check("L/min", &["L/min", "l/min", "LPM", "lpm", "L/MIN", "Liters per minute", "L/m"]);
}

#[test]
fn counts_of_cells() {
    check(
        "10*3/uL",
        &[
            "10*3/uL",
            "K/uL",
            "K/mcL",
            "k/ul",
            "K/µL",
            "K/μL",
            "10^3/mcL",
            "10^3/uL",
            "x10E3/uL",
            "X10E3/UL",
            "10E3/uL",
            "thou/uL",
            "Thousand/uL",
            "thou/mm3",
            "x10^3/uL",
            "x10(3)/uL",
            "X(10)3/uL",
            "1000/uL",
            "x1000/cmm",
            "10³/µL",
            "10*3/mm3",
            "K/cumm",
            "10^3 cells/uL",
            "Tsd/ul",
            "thous./mm3",
        ],
    );
    check(
        "10*9/L",
        &[
            "10*9/L", "x10E9/L", "x10^9/L", "10⁹/L", "X10(9)/L", "G/l", "Gpt/L", "giga.l-1",
            "10e9/l",
        ],
    );
    check("10*6/uL", &["M/uL", "mil/cumm", "x10E6/uL", "10*6/uL", "Mio/ul", "million/uL", "M/mcL"]);
    check("10*12/L", &["10*12/L", "T/L", "x10^12/L", "Tpt/l", "tera.l-1"]);
    check("/uL", &["/uL", "cells/uL", "cells/mcL", "/mm3", "cells/cumm", "{cells}/uL", "/cmm"]);
    check("10*5/uL", &["lakhs/cumm", "lakh/uL"]);
}

#[test]
fn concentrations() {
    check("g/dL", &["g/dL", "gm/dL", "gr/dl", "G/DL", "gms/dl", "g%", "gm%", "Gm/dL", "grams/dL"]);
    check("mg/dL", &["mg/dL", "mg%", "MG/DL", "mg/dl", "Mg/dL", "mg / dL", "mgs/dl"]);
    check("mmol/L", &["mmol/L", "MMOL/L", "mmol/l", "Mmol/L", "mmole/L", "mmols/L"]);
    check("mmol.L-1", &["mmol.l-1"]);
    check("umol/L", &["umol/L", "mcmol/L", "µmol/L", "μmol/L", "UMOL/L", "micromol/L"]);
    check("meq/L", &["meq/L", "mEq/L", "MEQ/L", "mval/l", "Meq/L", "mEq/l"]);
    check("ng/mL", &["ng/ml", "NG/ML", "ng/mL"]);
    check("ug/mL", &["ug/mL", "mcg/mL", "ug/mL FEU", "MCG/ML", "µg/ml", "mcg/mL FEU"]);
    check("pg/mL", &["pg/mL", "PG/ML", "Pg/mL"]);
    check("U/L", &["U/L", "u/l", "Units/L"]);
    check("[IU]/mL", &["IU/mL", "iu/ml", "[IU]/mL"]);
    check("m[IU]/L", &["mIU/L", "MIU/L", "miu/l"]);
    check("mg/g", &["mg/g", "mg/g crea", "mg/g{creat}"]);
    check("mL/min", &["mL/min", "mL/min/1.73 m2", "mL/min/{1.73_m2}", "ML/MIN", "ml/min/1.73m²"]);
    check("mm/h", &["mm/hr", "mm/h", "MM/HR"]);
    check("1", &["1", "{INR}", "INR", "{score}", "ratio"]);
    check("/[HPF]", &["/HPF", "/hpf", "WBC/hpf", "/[HPF]"]);
    check("ug/kg/min", &["mcg/kg/min", "ug/kg/min", "MCG/KG/MIN"]);
    check("mS/cm", &["mS/cm"]);
}

#[test]
fn remarks_and_lost_characters() {
    check("mm[Hg]", &["mm/Hg", "mm Hg (mean)", "mmHg."]);
    check("meq/L", &["mEq/L (calc)"]);
    check("[lb_av]", &["pound [mass]"]);
    check("ug/mL", &["microgram per milliliter"]);
    check("/uL", &["cells per microliter"]);
    check("10*9/L", &["109/L", "10 9/L", "E9/L", "Mrd/l"]);
    check("g/dL", &["g/100mL"]);
    check("mL/d", &["mL/24 hr", "ml/24h"]);
    check("/[HPF]", &["#/HPF"]);
    check("[pH]", &["pH"]);
    check("[arb'U]/mL", &["AU/mL"]);
    check("[stone_av]", &["st", "stone"]);
    check("1", &["/15", "Ratio (INR)"]);
    check("100/uL", &["100/uL"]);
}

#[test]
fn units_of_devices() {
    let cases = [
        ("MDC_DIM_BEAT_PER_MIN", "264864", "/min"),
        ("MDC_DIM_RESP_PER_MIN", "264928", "/min"),
        ("MDC_DIM_PERCENT", "262688", "%"),
        ("MDC_DIM_MMHG", "266016", "mm[Hg]"),
        ("MDC_DIM_DEGC", "268192", "Cel"),
        ("MDC_DIM_FAHR", "266560", "[degF]"),
        ("MDC_DIM_KILO_PASCAL", "265987", "kPa"),
        ("MDC_DIM_MILLI_MOLE_PER_L", "266866", "mmol/L"),
        ("MDC_DIM_MILLI_G_PER_DL", "264274", "mg/dL"),
        ("MDC_DIM_G_PER_DL", "264256", "g/dL"),
        ("MDC_DIM_X_G_PER_DL", "264256", "g/dL"),
        ("MDC_DIM_X_L_PER_MIN", "265216", "L/min"),
        ("MDC_DIM_MILLI_L_PER_HR", "265266", "mL/h"),
        ("MDC_DIM_KILO_G", "263875", "kg"),
        ("MDC_DIM_CENTI_M", "263441", "cm"),
        ("MDC_DIM_CM_H2O", "266048", "cm[H2O]"),
        ("MDC_DIM_MICRO_G_PER_KG_PER_MIN", "265619", "ug/kg/min"),
        ("MDC_DIM_PER_MICRO_L", "263859", "/uL"),
        ("MDC_DIM_KILO_G_PER_M_SQ", "269891", "kg/m2"),
        ("MDC_DIM_DIMLESS", "262656", "1"),
    ];
    for (name, number, code) in cases {
        check(code, &[name, number]);
    }
    check("/min", &["0004-0aa0"]);
    check("mm[Hg]", &["0004-0F20"]);
    for text in ["MDC_DIM_FURLONG", "264865", "262143", "999999", "0004-zzzz", "MDC_DIM_"] {
        assert_eq!(unit_code(text), None, "{text}");
    }
}

#[test]
fn invalid_or_ambiguous_text_has_no_code() {
    let long = "m".repeat(UNIT_BYTES_MAX + 1);
    for text in [
        "",
        " ",
        "furlong",
        "MU/L",
        "G/L",
        "{open",
        "see note",
        "M",
        "EU/dL",
        "log copies/mL",
        "10-9/L",
        "12345",
        "ü",
        &long,
    ] {
        assert_eq!(unit_code(text), None, "{text}");
    }
    let both = meanings("G/L").unwrap();
    assert_eq!(both.iter().collect::<Vec<_>>(), ["10*9/L", "g/L"]);
}

#[test]
fn every_returned_code_is_valid_ucum() {
    let parts = [
        "10", "^", "*", "/", ".", "-1", "(", ")", "{", "}", "[", "]", "µ", "°", "⁹", " ", "K",
        "mm", "Hg", "L", "uL", "%", "x", "E", "0004-", "MDC_DIM_", "KILO_", "_", "G", "min", "1",
        "−", "ß", "cells", "X",
    ];
    let mut state = 7_usize;
    for _ in 0..5_000 {
        let mut text = String::new();
        for _ in 0..1 + state % 6 {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            text.push_str(parts[(state >> 33) % parts.len()]);
        }
        if let Some(code) = unit_code(&text) {
            assert!(ucum::is_valid(&code), "{text} is {code}");
        }
    }
}
