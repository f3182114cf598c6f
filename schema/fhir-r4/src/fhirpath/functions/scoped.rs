//! Functions that evaluate an argument for each item.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::{Function, Invocation, MANY, function};
use crate::fhirpath::equality::compare;
use crate::fhirpath::evaluate::{Items, Scope, boolean, single, truth};
use crate::fhirpath::limits::ITEMS_MAX;
use crate::fhirpath::seen::Seen;
use crate::fhirpath::{Item, PathError};

pub(super) const FUNCTIONS: &[Function] = &[
    function("exists", (0, 1), |call, items| {
        if !call.has(0) {
            return Ok(boolean(!items.is_empty()));
        }
        for (index, item) in items.iter().enumerate() {
            if call.evaluate_criteria(item, index)? == Some(true) {
                return Ok(boolean(true));
            }
        }
        Ok(boolean(false))
    }),
    function("all", (1, 1), |call, items| {
        for (index, item) in items.iter().enumerate() {
            if call.evaluate_criteria(item, index)? != Some(true) {
                return Ok(boolean(false));
            }
        }
        Ok(boolean(true))
    }),
    function("where", (1, 1), |call, items| {
        let mut found = Vec::new();
        for (index, item) in items.iter().enumerate() {
            if call.evaluate_criteria(item, index)? == Some(true) {
                found.push(item.clone());
            }
        }
        Ok(Cow::Owned(found))
    }),
    function("select", (1, 1), |call, items| {
        let mut found = Vec::new();
        for (index, item) in items.iter().enumerate() {
            let some = call.argument_for(0, std::slice::from_ref(item), index)?;
            found.extend(some.into_owned());
            call.evaluation.spend(found.len().min(ITEMS_MAX + 1) / 64, call.at)?;
        }
        Ok(Cow::Owned(found))
    }),
    function("repeat", (1, 1), |call, items| call.repeat(&items)),
    function("repeatAll", (1, 1), |call, items| {
        let mut found = call.select(&items)?;
        let mut next = 0;
        while next < found.len() {
            let more = call.select(found.get(next..=next).unwrap_or_default())?;
            found.extend(more);
            next += 1;
            call.evaluation.spend(0, call.at)?;
            if found.len() > ITEMS_MAX {
                call.evaluation.spend(found.len(), call.at)?;
            }
        }
        Ok(Cow::Owned(found))
    }),
    function("iif", (2, 3), |call, items| {
        single(&items, call.at)?;
        let index = call.scope.index;
        let condition = call.argument_for(0, &items, index)?;
        let chosen = if truth(&condition, call.at)? == Some(true) { 1 } else { 2 };
        Ok(Cow::Owned(call.argument_for(chosen, &items, index)?.into_owned()))
    }),
    // `trace()` does nothing, because resource content must never be logged.
    function("trace", (1, 2), |_, items| Ok(items)),
    // Handled during step evaluation: see `Evaluation::expression`.
    function("defineVariable", (1, 2), |_, items| Ok(items)),
    function("aggregate", (1, 2), |call, items| {
        let mut total = call.argument(1)?.into_owned();
        for (index, item) in items.iter().enumerate() {
            let Some(expression) = call.call.arguments.first() else { break };
            let this = std::slice::from_ref(item);
            let scope = Scope { this, index, total: Some(&total), ..call.scope.clone() };
            total = call.evaluation.expression(expression, &scope)?.into_owned();
        }
        Ok(Cow::Owned(total))
    }),
    function("sort", (0, MANY), |call, items| call.sort(&items)),
];

impl<'s, 'a> Invocation<'_, 's, 'a> {
    /// Evaluates the first argument as a condition for one item.
    fn evaluate_criteria(&self, item: &Item<'a>, index: usize) -> Result<Option<bool>, PathError> {
        truth(&self.argument_for(0, std::slice::from_ref(item), index)?, self.at)
    }

    fn select(&self, items: &[Item<'a>]) -> Result<Vec<Item<'a>>, PathError> {
        let mut found = Vec::new();
        for item in items {
            found.extend(self.argument_for(0, std::slice::from_ref(item), 0)?.into_owned());
        }
        Ok(found)
    }

    /// Applies the projection to its own results until no new items are found.
    fn repeat(&self, items: &[Item<'a>]) -> Result<Items<'s, 'a>, PathError> {
        let mut found: Vec<Item<'a>> = Vec::new();
        let mut waiting = self.select(items)?;
        while !waiting.is_empty() {
            self.evaluation.spend(waiting.len(), self.at)?;
            let mut seen = Seen::of(&found, &self.evaluation.work);
            let mut fresh = Vec::new();
            let is_new: Vec<bool> = waiting.iter().map(|item| seen.insert(item)).collect();
            for (item, is_new) in waiting.into_iter().zip(is_new) {
                if is_new {
                    fresh.push(item);
                }
            }
            waiting = self.select(&fresh)?;
            found.extend(fresh);
        }
        Ok(Cow::Owned(found))
    }

    fn sort(&self, items: &[Item<'a>]) -> Result<Items<'s, 'a>, PathError> {
        type Keyed<'a> = (Vec<Option<Item<'a>>>, Item<'a>);
        let mut all: Vec<Keyed<'a>> = Vec::new();
        for item in items {
            let this = std::slice::from_ref(item);
            let mut keys = Vec::new();
            for argument in 0..self.call.arguments.len() {
                let key = self.argument_for(argument, this, 0)?;
                keys.push(single(&key, self.at)?.cloned());
            }
            if keys.is_empty() {
                keys.push(Some(item.clone()));
            }
            all.push((keys, item.clone()));
        }
        self.evaluation.spend(items.len().saturating_mul(8), self.at)?;
        let sorted = merge_sort(all, &mut |one, other| self.order(&one.0, &other.0))?;
        Ok(Cow::Owned(sorted.into_iter().map(|(_, item)| item).collect()))
    }

    fn order(
        &self,
        one: &[Option<Item<'a>>],
        other: &[Option<Item<'a>>],
    ) -> Result<Ordering, PathError> {
        for (place, sides) in one.iter().zip(other).enumerate() {
            let (Some(one), Some(other)) = sides else {
                // Items without a key sort first in both directions.
                match sides.0.is_some().cmp(&sides.1.is_some()) {
                    Ordering::Equal => continue,
                    order => return Ok(order),
                }
            };
            let order = compare(one, other).map_err(|_| self.wrong("a key of the same type"))?;
            let order = order.unwrap_or(Ordering::Equal);
            let is_descending = self.call.is_descending.get(place) == Some(&true);
            if order.is_ne() {
                return Ok(if is_descending { order.reverse() } else { order });
            }
        }
        Ok(Ordering::Equal)
    }
}

/// Sorts with a comparison that need not be a total order, such as that of partial dates. `sort_by`
/// may panic on such comparisons.
fn merge_sort<T>(
    mut items: Vec<T>,
    order: &mut impl FnMut(&T, &T) -> Result<Ordering, PathError>,
) -> Result<Vec<T>, PathError> {
    if items.len() < 2 {
        return Ok(items);
    }
    let right = items.split_off(items.len() / 2);
    let mut left = merge_sort(items, order)?.into_iter().peekable();
    let mut right = merge_sort(right, order)?.into_iter().peekable();
    let mut sorted = Vec::new();
    while let (Some(one), Some(other)) = (left.peek(), right.peek()) {
        let is_right_first = order(one, other)?.is_gt();
        sorted.extend(if is_right_first { right.next() } else { left.next() });
    }
    sorted.extend(left);
    sorted.extend(right);
    Ok(sorted)
}
