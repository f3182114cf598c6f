//! Units of ISO/IEEE 11073-10101, as bedside devices send them: reference ids (`MDC_DIM_MMHG`),
//! context-free codes (`266016`) and the hexadecimal form of some monitors (`0004-0f20`).
//!
//! Source: the dimension partition (4) of the nomenclature. A code is a multiple of 32 for the
//! dimension plus a number for the decimal prefix.

use smol_str::SmolStr;

/// The first code of the dimension partition.
const PARTITION: u32 = 4 << 16;
const PREFIXES_MAX: u32 = 32;

/// Term code, reference id and UCUM code. The reference ids omit the prefix placeholder `X_`; in
/// the UCUM code, `~` marks the position of the prefix.
const DIMENSIONS: &[(u32, &str, &str)] = &[
    (512, "DIMLESS", "1"),
    (544, "PERCENT", "%"),
    (576, "PARTS_PER_THOUSAND", "[ppth]"),
    (608, "PARTS_PER_MILLION", "[ppm]"),
    (736, "ANG_DEG", "deg"),
    (992, "PH", "[pH]"),
    (1088, "BEAT", "1"),
    (1280, "M", "~m"),
    (1344, "FOOT", "[ft_i]"),
    (1376, "INCH", "[in_i]"),
    (1568, "CUBIC_M", "~m3"),
    (1600, "L", "~L"),
    (1696, "PER_L", "/~L"),
    (1728, "G", "~g"),
    (1760, "LB", "[lb_av]"),
    (1792, "OZ", "[oz_av]"),
    (1952, "KG_PER_M_SQ", "kg/m2"),
    (2048, "G_PER_L", "~g/L"),
    (2112, "G_PER_DL", "~g/dL"),
    (2144, "G_PER_ML", "~g/mL"),
    (2176, "SEC", "~s"),
    (2208, "MIN", "min"),
    (2240, "HR", "h"),
    (2272, "DAY", "d"),
    (2304, "WEEKS", "wk"),
    (2336, "MON", "mo"),
    (2368, "YR", "a"),
    (2464, "PER_SEC", "/~s"),
    (2496, "HZ", "~Hz"),
    (2528, "PER_MIN", "/min"),
    (2560, "PER_HR", "/h"),
    (2720, "BEAT_PER_MIN", "/min"),
    (2752, "PULS_PER_MIN", "/min"),
    (2784, "RESP_PER_MIN", "/min"),
    (2816, "M_PER_SEC", "~m/s"),
    (2848, "L_PER_MIN_PER_M_SQ", "~L/min/m2"),
    (3040, "L_PER_SEC", "~L/s"),
    (3072, "L_PER_MIN", "~L/min"),
    (3104, "L_PER_HR", "~L/h"),
    (3136, "L_PER_DAY", "~L/d"),
    (3168, "L_PER_KG", "~L/kg"),
    (3328, "G_PER_MIN", "~g/min"),
    (3360, "G_PER_HR", "~g/h"),
    (3456, "G_PER_KG_PER_MIN", "~g/kg/min"),
    (3488, "G_PER_KG_PER_HR", "~g/kg/h"),
    (3840, "PASCAL", "~Pa"),
    (3872, "MMHG", "mm[Hg]"),
    (3904, "CM_H2O", "cm[H2O]"),
    (3936, "BAR", "~bar"),
    (3968, "JOULES", "~J"),
    (4032, "WATT", "~W"),
    (4160, "AMPS", "~A"),
    (4256, "VOLT", "~V"),
    (4288, "OHM", "~Ohm"),
    (4384, "KELVIN", "~K"),
    (4416, "FAHR", "[degF]"),
    (4512, "OSM", "~osm"),
    (4544, "MOLE", "~mol"),
    (4576, "EQUIV", "~eq"),
    (4608, "OSM_PER_L", "~osm/L"),
    (4704, "MOLE_PER_L", "~mol/L"),
    (4832, "EQUIV_PER_L", "~eq/L"),
    (4928, "MOL_PER_KG", "~mol/kg"),
    (5472, "INTL_UNIT", "~[IU]"),
    (5568, "INTL_UNIT_PER_L", "~[IU]/L"),
    (5600, "INTL_UNIT_PER_ML", "~[IU]/mL"),
    (5664, "INTL_UNIT_PER_MIN", "~[IU]/min"),
    (5696, "INTL_UNIT_PER_HR", "~[IU]/h"),
    (5888, "L_PER_CM_H2O", "~L/cm[H2O]"),
    (5920, "CM_H2O_PER_L_PER_SEC", "cm[H2O]/(L/s)"),
    (6048, "DEGC", "Cel"),
    (6240, "VOL_PERCENT", "%"),
    (6400, "L_PER_DL", "~L/dL"),
    (6432, "DECIBEL", "dB"),
    (6608, "INR", "1"),
    (7744, "G_PER_M_SQ", "~g/m2"),
];

/// Decimal prefixes: code offset, name in the reference id and UCUM prefix.
const PREFIXES: &[(u32, &str, &str)] = &[
    (1, "DECA", "da"),
    (2, "HECTO", "h"),
    (3, "KILO", "k"),
    (4, "MEGA", "M"),
    (5, "GIGA", "G"),
    (6, "TERA", "T"),
    (16, "DECI", "d"),
    (17, "CENTI", "c"),
    (18, "MILLI", "m"),
    (19, "MICRO", "u"),
    (20, "NANO", "n"),
    (21, "PICO", "p"),
    (22, "FEMTO", "f"),
    (23, "ATTO", "a"),
];

/// Returns the UCUM code for a device unit, or `None` if the text is not a device unit.
pub(super) fn code(text: &str) -> Option<SmolStr> {
    if let Some(name) = text.strip_prefix("MDC_DIM_") {
        return by_name(name);
    }
    let number = if text.len() == 9 && text.starts_with("0004-") {
        PARTITION + u32::from_str_radix(text.get(5..)?, 16).ok()?
    } else if text.len() == 6 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        text.parse().ok()?
    } else {
        return None;
    };
    by_number(number.checked_sub(PARTITION)?)
}

fn by_number(term: u32) -> Option<SmolStr> {
    let prefix = term % PREFIXES_MAX;
    // Older devices encode the "kilo" in the body mass index unit as a prefix.
    if term == 1952 + 3 {
        return Some(SmolStr::new_static("kg/m2"));
    }
    let (_, _, code) = DIMENSIONS.iter().find(|(number, ..)| *number == term - prefix)?;
    if prefix == 0 {
        return with_prefix(code, "");
    }
    let (_, _, symbol) = PREFIXES.iter().find(|(number, ..)| *number == prefix)?;
    with_prefix(code, symbol)
}

/// Parses a reference id such as `MILLI_MOLE_PER_L`, `X_MOLE_PER_L` or `PER_MICRO_L`.
fn by_name(name: &str) -> Option<SmolStr> {
    let mut prefix = "";
    let mut words = Vec::new();
    for word in name.split('_') {
        match PREFIXES.iter().find(|(_, long, _)| *long == word) {
            Some((_, _, symbol)) if prefix.is_empty() => prefix = symbol,
            Some(_) => return None,
            None if word == "X" => {}
            None => words.push(if word == "LITER" { "L" } else { word }),
        }
    }
    let name = words.join("_");
    let (_, _, code) = DIMENSIONS.iter().find(|(_, known, _)| *known == name)?;
    with_prefix(code, prefix)
}

fn with_prefix(code: &'static str, prefix: &str) -> Option<SmolStr> {
    match code.split_once('~') {
        Some((before, behind)) => Some(SmolStr::new(format!("{before}{prefix}{behind}"))),
        None => prefix.is_empty().then(|| SmolStr::new_static(code)),
    }
}
