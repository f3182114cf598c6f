//! Keys of multiple references. The `FHIRPath` engine's `getReferenceKey()` takes a single
//! reference, whereas SQL on FHIR returns a key for each, so that
//! `participant.actor.getReferenceKey(Patient)` finds the patient among the other participants.

const CALL: &str = ".getReferenceKey(";
const BEFORE: &str = "select(";
const AFTER: &str = ")";

/// Rewrites an expression to call `getReferenceKey()` on each item, and returns it with the offsets
/// and lengths of the insertions. Returns `None` if there is no such call.
pub(super) fn rewrite_per_item(text: &str) -> Option<(String, Vec<(usize, usize)>)> {
    let (mut written, mut added, mut rest) = (String::new(), Vec::new(), text);
    while let Some(start) = rest.find(CALL) {
        let end = start + rest.get(start..)?.find(')')? + 1;
        written.push_str(rest.get(..=start)?);
        added.push((written.len(), BEFORE.len()));
        written.push_str(BEFORE);
        written.push_str(rest.get(start + 1..end)?);
        added.push((written.len(), AFTER.len()));
        written.push_str(AFTER);
        rest = rest.get(end..)?;
    }
    written.push_str(rest);
    (!added.is_empty()).then_some((written, added))
}

/// Maps an offset in the rewritten expression back to the original expression.
pub(super) fn original(position: usize, added: &[(usize, usize)]) -> usize {
    let before = added.iter().filter(|(place, _)| *place < position);
    position - before.map(|(_, bytes)| bytes).sum::<usize>().min(position)
}
