//! Combines the components of a score into its total.

use rust_decimal::Decimal;
use schema_types::score::Band;

use crate::history::Observed;
use crate::part::{Combination, Evaluation, Label, Part, Parts, RangedPart};

/// Combines components into a result. Returns `None` if no component has an input, fresh or stale.
pub(crate) fn combine<'a>(
    label: Label,
    observed: &Observed<'a>,
    ranged: impl IntoIterator<Item = RangedPart<'a>>,
    combination: Combination,
    band: fn(i32, &[Part<'_>]) -> Band,
) -> Option<Evaluation<'a>> {
    let mut parts = Parts::new();
    let mut total: Option<(i32, i32)> = None;
    for RangedPart { part, lowest, highest } in ranged {
        total = Some(match (total, combination) {
            (None, _) => (lowest, highest),
            (Some((low, high)), Combination::Sum) => (low + lowest, high + highest),
            (Some((low, high)), Combination::Highest) => (low.max(lowest), high.max(highest)),
        });
        parts.push(part);
    }
    if parts.iter().all(|part| part.inputs.is_empty()) {
        return None;
    }
    let (minimum, maximum) = total?;
    Some(Evaluation {
        label,
        as_of: observed.as_of(),
        minimum: Decimal::from(minimum),
        maximum: Decimal::from(maximum),
        band: band(minimum, &parts),
        parts,
    })
}
