//! Unit normalisation: maps UCUM codes, the non-standard spellings that hospitals send and IEEE
//! 11073 device units to a single UCUM code.
//!
//! Value conversion is in [`crate::quantity`]. Nothing is guessed: text that could denote two units
//! has no code, and only a conversion to a known unit can choose between them.

mod count;
mod device;
mod spelling;
mod symbol;
pub(crate) mod ucum;

use smol_str::SmolStr;

use crate::quantity::common_code;

/// The maximum length of unit text, in bytes.
pub const UNIT_BYTES_MAX: usize = 64;

/// The possible interpretations of unit text. `second` is set only if the text is ambiguous.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnitInterpretations {
    pub(crate) first: SmolStr,
    pub(crate) second: Option<SmolStr>,
}

impl UnitInterpretations {
    fn one(code: impl Into<SmolStr>) -> Self {
        Self { first: code.into(), second: None }
    }

    /// Iterates over the interpretations.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        [Some(&self.first), self.second.as_ref()].into_iter().flatten().map(SmolStr::as_str)
    }
}

/// Returns the UCUM code, without annotations, for unit text: `K/mcL` is `10*3/uL`, `% SpO2` is
/// `%`, and `264864` and `MDC_DIM_BEAT_PER_MIN` are `/min`. Returns `None` if the text is not a
/// unit or is ambiguous.
#[must_use]
pub fn unit_code(text: &str) -> Option<SmolStr> {
    meanings(text).filter(|meanings| meanings.second.is_none()).map(|meanings| meanings.first)
}

/// Returns all interpretations of unit text.
pub(crate) fn meanings(text: &str) -> Option<UnitInterpretations> {
    let text = text.trim();
    if text.is_empty() || text.len() > UNIT_BYTES_MAX {
        return None;
    }
    if let Some(code) = common_code(text) {
        return Some(UnitInterpretations::one(SmolStr::new_static(code)));
    }
    if let Some(code) = device::code(text) {
        return Some(UnitInterpretations::one(code));
    }
    let plain = spelling::per_day(spelling::normalise_unit_text(text)?);
    let plain = plain.replace(" per ", "/");
    interpret_normalised(&plain).or_else(|| {
        // Strip a trailing remark, as in `mEq/L (calc)` or `pound [mass]`.
        let (unit, remark) = plain.split_once(" (").or_else(|| plain.split_once(" ["))?;
        let is_remark = remark.ends_with([')', ']']) && !remark.contains(['/', '%']);
        is_remark.then(|| interpret_normalised(unit)).flatten()
    })
}

/// Returns the interpretations of normalised unit text.
fn interpret_normalised(plain: &str) -> Option<UnitInterpretations> {
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if plain.is_empty() || plain.strip_prefix('/').is_some_and(is_number) {
        // A bare annotation such as {score}, or the maximum of a score such as `/15`, denotes the
        // unit 1.
        return Some(UnitInterpretations::one("1"));
    }
    if plain != "1" && is_number(plain) {
        return None;
    }
    if let Some(code) = spelling::phrase(plain) {
        return Some(UnitInterpretations::one(code));
    }
    count::meanings(plain).or_else(|| parse_compound_unit(plain).map(UnitInterpretations::one))
}

/// Returns the code for text that is valid UCUM or is composed of recognised symbols.
fn parse_compound_unit(plain: &str) -> Option<SmolStr> {
    let symbols = symbol::code(plain).filter(|code| ucum::is_valid(code));
    // Prefer the case-insensitive symbols to a literal UCUM reading for text such as `Mg/dL`, which
    // does not mean megagrams, and for text written entirely in capitals.
    let is_shouted = !plain.bytes().any(|byte| byte.is_ascii_lowercase());
    if symbol::is_accidental_ucum(plain) {
        return symbols;
    }
    if is_shouted && symbols.is_some() {
        return symbols;
    }
    if !ucum::is_valid(plain) {
        return symbols;
    }
    // UCUM treats `ml` and `mL` as equivalent. Prefer `mL`, which cannot be misread.
    let with_small_litres = |code: &str| code.replace('L', "l");
    let is_same = |code: &SmolStr| with_small_litres(code) == with_small_litres(plain);
    Some(symbols.filter(is_same).unwrap_or_else(|| SmolStr::new(plain)))
}

#[cfg(test)]
#[path = "units/units_test.rs"]
mod tests;
