//! Compound units whose components have non-standard spellings: `MCG/ML`, `mEq/L`, `gm/kg/hr`,
//! `IU/mL`.
//!
//! Each word is looked up in lower case. Operators and exponents between words (`/ . ( ) 2 -1`) are
//! preserved.

use smol_str::SmolStr;

/// Returns the UCUM code for text in which every word is a recognised unit symbol.
pub(super) fn code(plain: &str) -> Option<SmolStr> {
    let mut code = String::with_capacity(plain.len() + 8);
    let mut rest = plain;
    while let Some(first) = rest.chars().next() {
        let length = word_length(rest);
        if length > 0 {
            let (word, behind) = rest.split_at(length);
            let is_power = behind.starts_with(|next: char| next.is_ascii_digit());
            // In upper case, `MU` (mega or milli) and `M` (metre or month) are ambiguous.
            if word == "MU" || matches!(word, "M" | "S") && !is_power {
                return None;
            }
            push(&mut code, word)?;
            rest = behind;
            continue;
        }
        match first {
            ' ' => {}
            // Drop the operator in `m^2` and `m**2`, but not in `10*3`, which would become `103`.
            '^' | '*' if !code.ends_with(|last: char| last.is_ascii_digit()) => {}
            '-' | '+' | '/' | '.' | '(' | ')' | '0'..='9' => code.push(first),
            _ => return None,
        }
        rest = rest.get(first.len_utf8()..)?;
    }
    let code = code.trim_end_matches(['/', '.']);
    (!code.is_empty()).then(|| SmolStr::new(code.strip_prefix("1/").map_or(code, |_| &code[1..])))
}

/// Returns whether a word is valid UCUM only by accident. This is the case if its capital letter
/// would mean mega, giga, peta or tera, which hospitals do not use. It also applies to words that
/// would mean atomic mass (`u/l`), picoyears (`pa`), exaunits (`EU`, intended as Ehrlich units) or
/// astronomical units (`AU`).
pub(super) fn is_accidental_ucum(plain: &str) -> bool {
    let mut parts = plain.split(['/', '.', '(', ')', ' ']).filter(|part| !part.contains('['));
    parts.any(|part| {
        let word = part.trim_end_matches(|character: char| !character.is_ascii_alphabetic());
        let folded = word.to_ascii_lowercase();
        let is_known = metric(&folded).or_else(|| other(&folded)).is_some();
        let has_prefix = word.len() > 1 && word.starts_with(['M', 'G', 'P', 'T']);
        is_known && has_prefix || matches!(word, "u" | "mu" | "uu" | "ku" | "pa" | "EU" | "AU")
    })
}

fn word_length(text: &str) -> usize {
    if text.starts_with('[') {
        return text.find(']').map_or(0, |end| end + 1);
    }
    text.bytes()
        .take_while(|byte| byte.is_ascii_alphabetic() || matches!(byte, b'%' | b'_'))
        .count()
}

/// Appends the UCUM code of a word. Qualifiers that only name the substance (`ug/mL FEU`, `mg/g
/// crea`) are skipped.
fn push(code: &mut String, word: &str) -> Option<()> {
    let folded = word.to_ascii_lowercase();
    if QUALIFIERS.contains(&folded.as_str()) {
        return Some(());
    }
    let counted = COUNTED.contains(&folded.as_str()).then_some("1");
    let part = counted.or_else(|| metric(&folded)).or_else(|| other(&folded))?;
    code.push_str(part);
    Some(())
}

/// Qualifiers that name the measured substance and do not affect the unit.
const QUALIFIERS: &[&str] = &[
    "feu",
    "ddu",
    "crea",
    "creat",
    "creatinine",
    "cr",
    "hgb",
    "hb",
    "fibrinogen",
    "protein",
    "prot",
    "dw",
    "total",
];

/// Names of counted items, which are dimensionless.
const COUNTED: &[&str] = &[
    "beat",
    "beats",
    "breath",
    "breaths",
    "resp",
    "resps",
    "respirations",
    "pulse",
    "pulses",
    "puls",
    "cell",
    "cells",
    "copy",
    "copies",
    "cp",
    "count",
    "counts",
    "cfu",
    "wbc",
    "rbc",
    "event",
    "events",
    "cycle",
    "cycles",
    "particles",
];

fn metric(folded: &str) -> Option<&'static str> {
    Some(match folded {
        "kg" | "kgs" => "kg",
        "g" | "gm" | "gms" | "gram" | "grams" => "g",
        "mg" | "mgs" | "mgm" | "milligram" | "milligrams" => "mg",
        "ug" | "mcg" | "mcgs" | "mcgm" | "microgram" | "micrograms" => "ug",
        "ng" | "nanogram" | "nanograms" => "ng",
        "pg" | "picogram" | "picograms" => "pg",
        "fg" => "fg",
        "l" | "ltr" | "liter" | "litre" | "liters" | "litres" => "L",
        "dl" | "deciliter" | "decilitre" => "dL",
        "cl" => "cL",
        "ml" | "mls" | "cc" | "milliliter" | "millilitre" => "mL",
        "ul" | "mcl" | "microliter" | "microlitre" => "uL",
        "nl" => "nL",
        "fl" | "femtoliter" => "fL",
        "mol" | "mole" | "moles" => "mol",
        "mmol" | "mmole" | "mmoles" | "mmols" | "millimole" | "millimoles" => "mmol",
        "umol" | "mcmol" | "umole" | "micromol" | "micromole" | "micromoles" => "umol",
        "nmol" | "nmole" | "nanomol" | "nanomoles" => "nmol",
        "pmol" | "pmole" | "picomol" => "pmol",
        "fmol" => "fmol",
        "eq" => "eq",
        "meq" | "mval" | "meqs" | "milliequivalents" => "meq",
        "ueq" | "mceq" => "ueq",
        "osm" | "osmol" => "osm",
        "mosm" | "mosmol" | "mosmole" | "milliosmoles" => "mosm",
        _ => return None,
    })
}

fn other(folded: &str) -> Option<&'static str> {
    Some(match folded {
        "u" | "unit" | "units" => "U",
        "mu" => "mU",
        "uu" | "mcu" => "uU",
        "ku" => "kU",
        "iu" | "[iu]" | "intlunits" => "[IU]",
        "miu" | "mlu" => "m[IU]",
        "uiu" | "mciu" | "microiu" => "u[IU]",
        "kiu" => "k[IU]",
        "au" => "[arb'U]",
        "nkat" => "nkat",
        "ukat" | "mckat" => "ukat",
        "m" => "m",
        "cm" => "cm",
        "mm" | "millimeter" | "millimetre" => "mm",
        "um" => "um",
        "s" | "sec" | "secs" | "second" | "seconds" => "s",
        "ms" | "msec" | "msecs" | "milliseconds" => "ms",
        "min" | "mins" | "minute" | "minutes" => "min",
        "h" | "hr" | "hrs" | "hour" | "hours" => "h",
        "d" | "day" | "days" => "d",
        "wk" | "wks" | "week" | "weeks" => "wk",
        "mo" | "mos" | "month" | "months" => "mo",
        "y" | "yr" | "yrs" | "year" | "years" => "a",
        "pa" => "Pa",
        "hpa" => "hPa",
        "kpa" => "kPa",
        "mbar" => "mbar",
        "hpf" | "[hpf]" => "[HPF]",
        "lpf" | "[lpf]" => "[LPF]",
        "%" => "%",
        _ => return None,
    })
}
