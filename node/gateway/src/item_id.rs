//! Resource ids for distinct items, such as orders or claims, to which a sender gave the same
//! number. The first item has the id derived from the number, and further items get the following
//! ids in a fixed sequence, so that all can be found without an index.

use crate::ids::derived_id;

/// The maximum number of distinct items with one number (LIM-1). Further items are rejected with
/// `MED-PAT-010`.
pub const ITEMS_PER_NUMBER_MAX: usize = 1_000;
/// The error text for exceeding `ITEMS_PER_NUMBER_MAX`.
pub const TOO_MANY: &str = "too many different items have this number";

/// Returns the sequence of ids that starts with `first`, the id derived from the number.
pub fn sequence(first: &str) -> impl Iterator<Item = String> + Send + use<> {
    let first = first.to_owned();
    (0..ITEMS_PER_NUMBER_MAX).map(move |position| match position {
        0 => first.clone(),
        _ => derived_id(&[first.as_bytes(), position.to_string().as_bytes()]),
    })
}
