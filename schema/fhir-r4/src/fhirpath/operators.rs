//! The operators between two values.

use std::borrow::Cow;
use std::cmp::Ordering;

use rust_decimal::Decimal;
use rust_decimal::prelude::ToPrimitive;

use super::arithmetic;
use super::equality::{are_paired, compare, is_equal, is_equivalent};
use super::evaluate::{Evaluation, Items, boolean, maybe, one, single, truth};
use super::limits::STRING_BYTES_MAX;
use super::plain::Plain;
use super::seen::Seen;
use super::syntax::Operator;
use super::{Item, PathError, PathFault, Quantity};

impl<'a> Evaluation<'_, 'a> {
    /// Applies an operator to two evaluated operands.
    pub(super) fn combine<'s>(
        &self,
        operator: Operator,
        left: Items<'s, 'a>,
        right: Items<'s, 'a>,
        at: u32,
    ) -> Result<Items<'s, 'a>, PathError> {
        let are_equal = || self.are_equal(&left, &right, at);
        Ok(match operator {
            Operator::Equal => maybe(are_equal()?),
            Operator::NotEqual => maybe(are_equal()?.map(|is_equal| !is_equal)),
            Operator::Equivalent => boolean(self.are_equivalent(&left, &right)),
            Operator::NotEquivalent => boolean(!self.are_equivalent(&left, &right)),
            Operator::Less => self.in_order(&left, &right, at, Ordering::is_lt)?,
            Operator::LessOrEqual => self.in_order(&left, &right, at, Ordering::is_le)?,
            Operator::Greater => self.in_order(&left, &right, at, Ordering::is_gt)?,
            Operator::GreaterOrEqual => self.in_order(&left, &right, at, Ordering::is_ge)?,
            Operator::Union => return self.union(left, &right, at),
            Operator::In => self.is_in(&left, &right, at)?,
            Operator::Contains => self.is_in(&right, &left, at)?,
            Operator::Xor => {
                let sides = truth(&left, at)?.zip(truth(&right, at)?);
                maybe(sides.map(|(left, right)| left != right))
            }
            Operator::And | Operator::Or | Operator::Implies => {
                return Err(PathFault::Unsupported(
                    "this operator must be evaluated with short-circuiting",
                )
                .at(at));
            }
            Operator::Concatenate => {
                let text = |items| -> Result<Cow<'_, str>, PathError> {
                    let item: Option<&Item<'a>> = single(items, at)?;
                    let wrong = || PathFault::WrongType("text").at(at);
                    item.map_or(Ok(Cow::Borrowed("")), |item| item.text().ok_or_else(wrong))
                };
                one(self.text(format!("{}{}", text(&left)?, text(&right)?), at)?)
            }
            Operator::Add
            | Operator::Subtract
            | Operator::Multiply
            | Operator::Divide
            | Operator::DivideWhole
            | Operator::Remainder => {
                let (Some(left), Some(right)) = (single(&left, at)?, single(&right, at)?) else {
                    return Ok(Cow::Borrowed(&[]));
                };
                one(arithmetic::calculate(operator, left, right).map_err(|fault| fault.at(at))?)
            }
        })
    }

    /// Wraps a computed string in an item. Fails if it exceeds the length limit.
    pub(super) fn text(&self, text: String, at: u32) -> Result<Item<'a>, PathError> {
        self.spend(text.len() / 64, at)?;
        if text.len() > STRING_BYTES_MAX {
            return Err(PathFault::TooCostly("a string is too long").at(at));
        }
        Ok(Item::String(Cow::Owned(text)))
    }

    fn are_equal(
        &self,
        left: &[Item<'a>],
        right: &[Item<'a>],
        at: u32,
    ) -> Result<Option<bool>, PathError> {
        self.spend(left.len(), at)?;
        if left.is_empty() || right.is_empty() {
            return Ok(None);
        }
        if left.len() != right.len() {
            return Ok(Some(false));
        }
        let mut all = Some(true);
        for (left, right) in left.iter().zip(right) {
            match is_equal(left, right, &self.work) {
                Some(false) => return Ok(Some(false)),
                Some(true) => {}
                None => all = None,
            }
        }
        Ok(all)
    }

    fn are_equivalent(&self, left: &[Item<'a>], right: &[Item<'a>]) -> bool {
        are_paired(left, right, |one, other| {
            self.work.is_over() || is_equivalent(one, other, &self.work)
        })
    }

    fn in_order<'s>(
        &self,
        left: &[Item<'a>],
        right: &[Item<'a>],
        at: u32,
        fits: impl Fn(Ordering) -> bool,
    ) -> Result<Items<'s, 'a>, PathError> {
        let (Some(left), Some(right)) = (single(left, at)?, single(right, at)?) else {
            return Ok(Cow::Borrowed(&[]));
        };
        let order = compare(left, right);
        let order = order.map_err(|_| PathFault::WrongType("a value of the same type").at(at))?;
        Ok(maybe(order.map(fits)))
    }

    fn is_in<'s>(
        &self,
        item: &[Item<'a>],
        all: &[Item<'a>],
        at: u32,
    ) -> Result<Items<'s, 'a>, PathError> {
        let Some(item) = single(item, at)? else { return Ok(Cow::Borrowed(&[])) };
        self.spend(all.len(), at)?;
        Ok(boolean(all.iter().any(|known| is_equal(known, item, &self.work) == Some(true))))
    }

    /// Returns the distinct items of both collections.
    pub(super) fn union<'s>(
        &self,
        left: Items<'s, 'a>,
        right: &[Item<'a>],
        at: u32,
    ) -> Result<Items<'s, 'a>, PathError> {
        if right.is_empty() && left.len() <= 1 {
            return Ok(left);
        }
        let mut seen = Seen::new(&self.work);
        let all = left.iter().chain(right);
        let found: Vec<Item<'a>> = all.filter(|item| seen.insert(item)).cloned().collect();
        self.spend(found.len(), at)?;
        Ok(Cow::Owned(found))
    }

    pub(super) fn negate<'s>(
        &self,
        items: &[Item<'a>],
        at: u32,
    ) -> Result<Items<'s, 'a>, PathError> {
        let Some(item) = single(items, at)? else { return Ok(Cow::Borrowed(&[])) };
        Ok(one(match item.plain() {
            Some(Plain::Integer(value)) => value.checked_neg().map(Item::Integer),
            Some(Plain::Decimal(value)) => Some(Item::Decimal(-value)),
            Some(Plain::Quantity(Quantity { value, unit })) => {
                Some(Item::Quantity(Quantity { value: -value, unit }.owned()))
            }
            Some(
                Plain::Boolean(_)
                | Plain::String(_)
                | Plain::Date(_)
                | Plain::DateTime(_)
                | Plain::Time(_),
            )
            | None => return Err(PathFault::WrongType("a number").at(at)),
        }))
    }
}

/// Truncates a decimal to an integer. Returns `None` if it does not fit in an `i64`.
pub(super) fn whole(value: Decimal) -> Option<i64> {
    value.trunc().to_i64()
}
