//! Extracts the unit from OBX-6 as sent. Unit spellings are interpreted in `schema_types::units`.

use super::code::text_of;
use crate::message::FieldPart;

/// Returns the unit code in OBX-6 as sent, or its text if there is no code.
pub(super) fn unit_as_sent(field: &FieldPart<'_>) -> String {
    let element = field.repetition(1);
    let code = element.component(1).value();
    if code.is_empty() { text_of(&element) } else { code }
}

/// Spellings to try for a conversion, best first: code, text, alternate code and text.
pub(super) fn candidates(field: &FieldPart<'_>) -> Vec<String> {
    let element = field.repetition(1);
    let unit_texts = [1, 2, 4, 5].into_iter().map(|number| element.component(number).value());
    unit_texts.filter(|unit| !unit.is_empty()).collect()
}
