//! Collection functions: existence, counting, subsetting, combining and aggregation.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::{Function, Invocation, MANY, function};
use crate::fhirpath::arithmetic::calculate;
use crate::fhirpath::equality::compare;
use crate::fhirpath::evaluate::{Items, boolean, filter, is_exactly, maybe, one, single, truth};
use crate::fhirpath::model::System;
use crate::fhirpath::navigate::{self, system};
use crate::fhirpath::seen::Seen;
use crate::fhirpath::syntax::Operator;
use crate::fhirpath::{Item, Node, PathError, PathFault};

pub(super) const FUNCTIONS: &[Function] = &[
    function("empty", (0, 0), |_, items| Ok(boolean(items.is_empty()))),
    function("count", (0, 0), |_, items| {
        Ok(one(Item::Integer(i64::try_from(items.len()).unwrap_or(i64::MAX))))
    }),
    function("not", (0, 0), |call, items| {
        Ok(maybe(truth(&items, call.at)?.map(|is_true| !is_true)))
    }),
    function("allTrue", (0, 0), |call, items| Ok(boolean(!call.has_boolean(&items, false)?))),
    function("anyTrue", (0, 0), |call, items| Ok(boolean(call.has_boolean(&items, true)?))),
    function("allFalse", (0, 0), |call, items| Ok(boolean(!call.has_boolean(&items, true)?))),
    function("anyFalse", (0, 0), |call, items| Ok(boolean(call.has_boolean(&items, false)?))),
    function("subsetOf", (1, 1), |call, items| {
        Ok(boolean(call.is_subset(&items, &call.argument(0)?)))
    }),
    function("supersetOf", (1, 1), |call, items| {
        Ok(boolean(call.is_subset(&call.argument(0)?, &items)))
    }),
    function("distinct", (0, 0), |call, items| call.evaluation.union(items, &[], call.at)),
    function("isDistinct", (0, 0), |call, items| {
        let mut seen = Seen::new(&call.evaluation.work);
        let is_distinct = items.iter().all(|item| seen.insert(item));
        Ok(boolean(is_distinct))
    }),
    function("ofType", (1, 1), |call, items| {
        let Some(of) = call.call.of else { return Err(call.wrong("a type")) };
        Ok(filter(items, |item| is_exactly(item, &of)))
    }),
    function("is", (1, 1), |call, items| {
        let Some(of) = call.call.of else { return Err(call.wrong("a type")) };
        let is_of = crate::fhirpath::evaluate::is_of;
        Ok(maybe(single(&items, call.at)?.map(|item| is_of(item, &of))))
    }),
    function("as", (1, 1), |call, items| {
        let Some(of) = call.call.of else { return Err(call.wrong("a type")) };
        call.evaluation.cast(items, &of, call.at)
    }),
    function("single", (0, 0), |call, items| single(&items, call.at).map(|_| ()).map(|()| items)),
    function("first", (0, 0), |_, items| Ok(part(items, 0, 1))),
    function("last", (0, 0), |_, items| {
        let length = items.len();
        Ok(part(items, length.saturating_sub(1), length))
    }),
    function("tail", (0, 0), |_, items| Ok(part(items, 1, usize::MAX))),
    function("skip", (1, 1), |call, items| {
        let count = call.number_argument(0)?.ok_or_else(|| call.wrong("a whole number"))?;
        Ok(part(items, usize::try_from(count).unwrap_or_default(), usize::MAX))
    }),
    function("take", (1, 1), |call, items| {
        let count = call.number_argument(0)?.ok_or_else(|| call.wrong("a whole number"))?;
        Ok(part(items, 0, usize::try_from(count).unwrap_or_default()))
    }),
    function("intersect", (1, 1), |call, items| {
        let other = call.argument(0)?;
        let work = &call.evaluation.work;
        let (known, mut seen) = (Seen::of(&other, work), Seen::new(work));
        let found = items.iter().filter(|item| known.contains(item) && seen.insert(item));
        Ok(Cow::Owned(found.cloned().collect()))
    }),
    function("exclude", (1, 1), |call, items| {
        let other = call.argument(0)?;
        let known = Seen::of(&other, &call.evaluation.work);
        let found = items.iter().filter(|item| !known.contains(item)).cloned().collect();
        Ok(Cow::Owned(found))
    }),
    function("union", (1, 1), |call, items| {
        call.evaluation.union(items, &call.argument(0)?, call.at)
    }),
    function("combine", (1, 2), |call, items| {
        let mut all = items.into_owned();
        all.extend(call.argument(0)?.into_owned());
        Ok(Cow::Owned(all))
    }),
    function("coalesce", (1, MANY), |call, _| {
        for argument in 0..call.call.arguments.len() {
            let items = call.argument(argument)?;
            if !items.is_empty() {
                return Ok(items);
            }
        }
        Ok(Cow::Borrowed(&[]))
    }),
    function("children", (0, 0), |call, items| {
        let mut found = Vec::new();
        for node in items.iter().filter_map(node) {
            navigate::children(node, &mut found);
            call.evaluation.spend(found.len().min(64), call.at)?;
        }
        Ok(Cow::Owned(found))
    }),
    function("descendants", (0, 0), |call, items| call.descendants(&items)),
    function("type", (0, 0), |_, items| {
        let reflect = |item: &Item<'_>| match item {
            Item::Node(node) => node.model.map(|model| &model.reflection),
            _ => crate::fhirpath::model::reflection(system(item)),
        };
        let node = |value| Item::Node(Node { value, extras: None, of: "TypeInfo", model: None });
        Ok(Cow::Owned(items.iter().filter_map(reflect).map(node).collect()))
    }),
    function("sum", (0, 0), |call, items| call.sum(&items).map(one)),
    function("avg", (0, 0), |call, items| {
        let Some(sum) = call.sum(&items)? else { return Ok(Cow::Borrowed(&[])) };
        let count = Item::Integer(i64::try_from(items.len()).unwrap_or(i64::MAX));
        calculate(Operator::Divide, &sum, &count).map(one).map_err(|fault| call.fault(fault))
    }),
    function("min", (0, 0), |call, items| call.extreme(&items, Ordering::Less)),
    function("max", (0, 0), |call, items| call.extreme(&items, Ordering::Greater)),
];

fn node<'i, 'a>(item: &'i Item<'a>) -> Option<&'i Node<'a>> {
    if let Item::Node(node) = item { Some(node) } else { None }
}

/// Returns the items in the range `from..to`.
fn part<'s, 'a>(items: Items<'s, 'a>, from: usize, to: usize) -> Items<'s, 'a> {
    let (from, to) = (from.min(items.len()), to.min(items.len()));
    match items {
        Cow::Borrowed(items) => Cow::Borrowed(items.get(from..to).unwrap_or_default()),
        Cow::Owned(mut items) => {
            items.truncate(to);
            items.drain(..from.min(to));
            Cow::Owned(items)
        }
    }
}

impl<'s, 'a> Invocation<'_, 's, 'a> {
    fn has_boolean(&self, items: &[Item<'a>], expected: bool) -> Result<bool, PathError> {
        let mut is_there = false;
        for item in items {
            if system(item) != System::Boolean {
                return Err(self.wrong("true or false"));
            }
            is_there |= truth(std::slice::from_ref(item), self.at)? == Some(expected);
        }
        Ok(is_there)
    }

    fn is_subset(&self, items: &[Item<'a>], of: &[Item<'a>]) -> bool {
        let known = Seen::of(of, &self.evaluation.work);
        items.iter().all(|item| known.contains(item))
    }

    fn descendants(&self, items: &[Item<'a>]) -> Result<Items<'s, 'a>, PathError> {
        let mut found = Vec::new();
        for node in items.iter().filter_map(node) {
            navigate::children(node, &mut found);
        }
        let mut next = 0;
        while let Some(item) = found.get(next) {
            if let Item::Node(node) = item {
                let node = node.clone();
                navigate::children(&node, &mut found);
            }
            next += 1;
            self.evaluation.spend(0, self.at)?;
        }
        self.evaluation.spend(found.len(), self.at)?;
        Ok(Cow::Owned(found))
    }

    fn sum(&self, items: &[Item<'a>]) -> Result<Option<Item<'a>>, PathError> {
        let mut sum = None;
        for item in items {
            sum = match sum {
                None => item.value(),
                Some(sum) => {
                    let added = calculate(Operator::Add, &sum, item);
                    added.map_err(|fault| self.fault(fault))?
                }
            };
            if sum.is_none() {
                break;
            }
        }
        Ok(sum)
    }

    fn extreme(&self, items: &[Item<'a>], expected: Ordering) -> Result<Items<'s, 'a>, PathError> {
        let mut best: Option<&Item<'a>> = None;
        for item in items {
            let Some(known) = best else {
                best = Some(item);
                continue;
            };
            match compare(item, known) {
                Ok(Some(order)) if order == expected => best = Some(item),
                Ok(Some(_)) => {}
                Ok(None) => return Ok(Cow::Borrowed(&[])),
                Err(_) => return Err(self.fault(PathFault::WrongType("values of one type"))),
            }
        }
        Ok(one(best.cloned()))
    }
}
