//! Ids of items that share a number. The first has the id derived from the number; further ones
//! take consecutive ids after it, so that all are found without an index.

use crate::fhir::derived::derived_id;

/// Different items under one number (LIM-1). A further one is rejected with `MED-PAT-010`.
pub(crate) const ITEMS_PER_NUMBER_MAX: usize = 1_000;
/// The reason for that rejection.
pub(crate) const TOO_MANY: &str = "too many different items have this number";

/// The ids of the items whose number gives the id `first`, in order.
pub(crate) fn sequence(first: &str) -> impl Iterator<Item = String> + Send + use<> {
    let first = first.to_owned();
    (0..ITEMS_PER_NUMBER_MAX).map(move |position| match position {
        0 => first.clone(),
        _ => derived_id(&[first.as_bytes(), position.to_string().as_bytes()]),
    })
}
