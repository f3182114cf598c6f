//! Equality, equivalence and ordering of items.

use std::cmp::Ordering;

use rust_decimal::{Decimal, RoundingStrategy};
use serde_json::Value;

use super::limits::Work;
use super::navigate::is_same;
use super::plain::{Plain, decimal};
use super::units;
use super::{DateTime, Item, Node};

/// No ordering is defined between the operand types.
pub(super) struct NoOrder;

/// Returns whether two items are equal, or `None` if that cannot be determined.
pub(super) fn is_equal(one: &Item<'_>, other: &Item<'_>, work: &Work) -> Option<bool> {
    if let (Item::Node(one), Item::Node(other)) = (one, other)
        && std::ptr::eq(one.value, other.value)
        && !one.value.is_null()
    {
        return Some(true);
    }
    match (one.plain(), other.plain()) {
        (Some(one), Some(other)) => is_equal_plain(&one, &other),
        (None, None) => match (one, other) {
            (Item::Node(one), Item::Node(other)) => Some(is_same_node(one, other, work)),
            _ => Some(false),
        },
        _ => Some(false),
    }
}

fn is_same_node(one: &Node<'_>, other: &Node<'_>, work: &Work) -> bool {
    is_same(one.value, other.value, work)
        && match (one.extras, other.extras) {
            (Some(one), Some(other)) => is_same(one, other, work),
            (one, other) => one.is_none() == other.is_none(),
        }
}

fn is_equal_plain(one: &Plain<'_>, other: &Plain<'_>) -> Option<bool> {
    match (one, other) {
        (Plain::String(one), Plain::String(other)) => Some(one == other),
        (Plain::Boolean(one), Plain::Boolean(other)) => Some(one == other),
        (Plain::Integer(one), Plain::Integer(other)) => Some(one == other),
        _ => match order(one, other) {
            Ok(order) => order.map(Ordering::is_eq),
            Err(NoOrder) => Some(false),
        },
    }
}

/// Compares two items. Returns `None` if their order cannot be determined.
pub(super) fn compare(one: &Item<'_>, other: &Item<'_>) -> Result<Option<Ordering>, NoOrder> {
    match (one.plain(), other.plain()) {
        (Some(one), Some(other)) => order(&one, &other),
        _ => {
            let has_no_value = |item: &Item<'_>| match item {
                Item::Node(node) => node.model.is_some_and(|model| {
                    model.is_primitive() || model.system == super::model::System::Quantity
                }),
                _ => true,
            };
            if has_no_value(one) && has_no_value(other) { Ok(None) } else { Err(NoOrder) }
        }
    }
}

fn order(one: &Plain<'_>, other: &Plain<'_>) -> Result<Option<Ordering>, NoOrder> {
    Ok(match (one, other) {
        (Plain::String(one), Plain::String(other)) => Some(one.cmp(other)),
        (Plain::Integer(one), Plain::Integer(other)) => Some(one.cmp(other)),
        (Plain::Date(one), Plain::Date(other)) => one.compare(other),
        (Plain::Time(one), Plain::Time(other)) => one.compare(other),
        (Plain::DateTime(one), Plain::DateTime(other)) => one.compare(other),
        (Plain::Date(one), Plain::DateTime(other)) => DateTime::from(*one).compare(other),
        (Plain::DateTime(one), Plain::Date(other)) => one.compare(&DateTime::from(*other)),
        _ => {
            if let (Some(one), Some(other)) = (one.decimal(), other.decimal()) {
                return Ok(Some(one.cmp(&other)));
            }
            let quantities = (one.clone().into_quantity(), other.clone().into_quantity());
            let (Some(one), Some(other)) = quantities else { return Err(NoOrder) };
            units::compare(&one, &other)
        }
    })
}

/// Returns whether two items are equivalent (`~`). Text is compared case-insensitively, and numbers
/// at the lower of their precisions.
pub(super) fn is_equivalent(one: &Item<'_>, other: &Item<'_>, work: &Work) -> bool {
    work.add(1);
    match (one.plain(), other.plain()) {
        (Some(one), Some(other)) => is_equivalent_plain(&one, &other),
        (None, None) => match (one, other) {
            (Item::Node(one), Item::Node(other)) => {
                is_equivalent_json(one.value, other.value, work)
            }
            _ => false,
        },
        _ => false,
    }
}

fn is_equivalent_plain(one: &Plain<'_>, other: &Plain<'_>) -> bool {
    match (one, other) {
        (Plain::String(one), Plain::String(other)) => is_equivalent_text(one, other),
        (Plain::Boolean(one), Plain::Boolean(other)) => one == other,
        (Plain::Quantity(_), _) | (_, Plain::Quantity(_)) => {
            let quantities = (one.clone().into_quantity(), other.clone().into_quantity());
            let (Some(one), Some(other)) = quantities else { return false };
            units::in_larger_unit(&one, &other)
                .is_some_and(|(one, other)| is_equivalent_number(one, other))
        }
        _ => match (one.decimal(), other.decimal()) {
            (Some(one), Some(other)) => is_equivalent_number(one, other),
            _ => matches!(order(one, other), Ok(Some(Ordering::Equal))),
        },
    }
}

fn is_equivalent_number(one: Decimal, other: Decimal) -> bool {
    let digits = one.normalize().scale().min(other.normalize().scale());
    let rounded = |value: Decimal| {
        value.round_dp_with_strategy(digits, RoundingStrategy::MidpointAwayFromZero)
    };
    rounded(one) == rounded(other)
}

fn is_equivalent_text(one: &str, other: &str) -> bool {
    let folded = |text: &str| -> Vec<char> {
        let space = |letter: char| if letter.is_whitespace() { ' ' } else { letter };
        text.chars().map(space).flat_map(char::to_lowercase).collect()
    };
    one == other || folded(one) == folded(other)
}

fn is_equivalent_json(one: &Value, other: &Value, work: &Work) -> bool {
    work.add(1);
    match (one, other) {
        (Value::String(one), Value::String(other)) => {
            work.add(one.len() / 64);
            is_equivalent_text(one, other)
        }
        (Value::Number(_), Value::Number(_)) => match (decimal(one), decimal(other)) {
            (Some(one), Some(other)) => is_equivalent_number(one, other),
            _ => one == other,
        },
        (Value::Array(one), Value::Array(other)) => are_paired(one, other, |one, other| {
            work.is_over() || is_equivalent_json(one, other, work)
        }),
        (Value::Object(one), Value::Object(other)) => {
            let is_in = |(name, value): (&String, &Value)| {
                other.get(name).is_some_and(|other| is_equivalent_json(value, other, work))
            };
            one.len() == other.len() && one.iter().all(is_in)
        }
        _ => one == other,
    }
}

/// Returns whether the two slices can be matched one-to-one, in any order.
pub(super) fn are_paired<T>(one: &[T], other: &[T], fits: impl Fn(&T, &T) -> bool) -> bool {
    let mut free: Vec<&T> = other.iter().collect();
    one.len() == other.len()
        && one.iter().all(|item| {
            let place = free.iter().position(|partner| fits(item, partner));
            place.map(|place| free.swap_remove(place)).is_some()
        })
}
