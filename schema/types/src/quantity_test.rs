//! Conversion between units, as scores, laboratories and devices need it.

use super::*;

#[test]
fn converts_what_scores_need() {
    let cases = [
        ("100.4", "[degF]", "Cel", Analyte::None, "38"),
        ("310.15", "K", "Cel", Analyte::None, "37"),
        ("37", "Cel", "[degF]", Analyte::None, "98.6"),
        ("1", "mg/dL", "umol/L", Analyte::Creatinine, "88.40"),
        ("353.6", "umol/L", "mg/dL", Analyte::Creatinine, "4.00"),
        ("7", "mmol/L", "mg/dL", Analyte::UreaNitrogen, "19.61"),
        ("16", "kPa", "mm[Hg]", Analyte::None, "120.01"),
        ("0.5", "1", "%", Analyte::None, "50"),
        ("9500", "/uL", "10*9/L", Analyte::None, "9.5"),
        ("140", "meq/L", "mmol/L", Analyte::MonovalentIon, "140"),
        ("150", "[lb_av]", "kg", Analyte::None, "68.04"),
    ];
    for (value, from, to, analyte, expected) in cases {
        let got = convert(value.parse().unwrap(), from, to, analyte).unwrap();
        let expected: Decimal = expected.parse().unwrap();
        assert_eq!(got.round_dp(expected.scale()), expected, "{value} {from} -> {to}");
    }
}

#[test]
fn converts_units_as_they_are_written() {
    let cases = [
        ("12", "K/mcL", "10*9/L", Analyte::None, "12"),
        ("12", "x10E9/L", "10*9/L", Analyte::None, "12"),
        ("12", "G/L", "10*9/L", Analyte::None, "12"),
        ("120", "G/L", "g/dL", Analyte::None, "12"),
        ("2.5", "lakhs/cumm", "10*9/L", Analyte::None, "250"),
        ("30", "mg%", "mg/dL", Analyte::Glucose, "30"),
        ("7.9", "mval/l", "mmol/L", Analyte::MonovalentIon, "7.9"),
        ("107", "deg. F", "Cel", Analyte::None, "41.67"),
        ("150", "MDC_DIM_BEAT_PER_MIN", "/min", Analyte::None, "150"),
        ("5.3", "265987", "mm[Hg]", Analyte::None, "39.75"),
        ("88.4", "mcmol/L", "mg/dL", Analyte::Creatinine, "1.00"),
        ("0.0884", "mmol/L", "mg/dL", Analyte::Creatinine, "1.00"),
        ("10", "ug/mL", "mg/dL", Analyte::Creatinine, "1"),
        ("1000", "ug/dL", "umol/L", Analyte::Creatinine, "88.40"),
        ("8.9", "mmol/L", "g/dL", Analyte::Haemoglobin, "14.34"),
        ("70", "[in_i]", "cm", Analyte::None, "177.8"),
        ("5.75", "[ft_i]", "cm", Analyte::None, "175.26"),
        ("3200", "g", "kg", Analyte::None, "3.2"),
        ("100", "oz", "kg", Analyte::None, "2.83"),
        ("10", "cmH2O", "mm[Hg]", Analyte::None, "7.36"),
        ("7.4", "[pH]", "nmol/L", Analyte::None, "39.81"),
        ("1", "ukat/L", "U/L", Analyte::None, "60"),
        ("0.1", "ng/mL", "ng/L", Analyte::None, "100"),
    ];
    for (value, from, to, analyte, expected) in cases {
        let got = convert(value.parse().unwrap(), from, to, analyte);
        let expected: Decimal = expected.parse().unwrap();
        let rounded = got.clone().map(|got| got.round_dp(expected.scale()));
        assert_eq!(rounded, Ok(expected), "{value} {from} -> {to}: {got:?}");
    }
}

#[test]
fn exact_conversions_show_no_rounding() {
    let cases = [
        ("0.1", "ng/mL", "ng/L", "100"),
        ("0.3", "mg/L", "ug/dL", "30"),
        ("1", "d", "wk", "0.142857142857142857142857"),
        ("70", "[in_i]", "m", "1.778"),
        ("3", "U/L", "mU/mL", "3"),
    ];
    for (value, from, to, expected) in cases {
        let got = convert(value.parse().unwrap(), from, to, Analyte::None).unwrap();
        assert_eq!(got.to_string(), expected, "{value} {from} -> {to}");
    }
}

#[test]
fn moles_counts_and_equivalents_are_incommensurable() {
    let cases = [
        ("mmol/L", "10*9/L", Analyte::None),
        ("meq/L", "mmol/L", Analyte::None),
        ("mosm/L", "mmol/L", Analyte::None),
        ("[IU]/L", "U/L", Analyte::None),
        ("ug/mL", "umol/L", Analyte::MonovalentIon),
        ("mm[Hg]", "/min", Analyte::None),
        ("G/L", "/min", Analyte::None),
    ];
    for (from, to, analyte) in cases {
        let got = convert(Decimal::ONE, from, to, analyte);
        assert_eq!(got, Err(ConversionError::NotCommensurable), "{from} -> {to}");
    }
}

#[test]
fn rejects_invalid_conversions() {
    let one = Decimal::ONE;
    assert_eq!(
        convert(one, "mg/dL", "mmol/L", Analyte::None),
        Err(ConversionError::NotCommensurable)
    );
    assert_eq!(convert(one, "furlong", "cm", Analyte::None), Err(ConversionError::UnknownUnit));
    assert_eq!(
        convert(Decimal::MAX, "mol/L", "umol/L", Analyte::None),
        Err(ConversionError::OutOfRange)
    );
}
