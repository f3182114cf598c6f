//! The grouping and the aggregate functions of a query.

use crate::tree::{Any, Text};

/// The group keys and the aggregates computed for each group.
#[derive(Debug, Default, Clone)]
pub(crate) struct Grouping {
    pub(crate) keys: Vec<Any>,
    pub(crate) aggregates: Vec<Aggregate>,
}

impl Grouping {
    /// Returns whether the query groups by entity key, so that each group identifies an entity.
    pub(crate) fn is_by_entity(&self) -> bool {
        fn reads_key(text: &Text) -> bool {
            match text {
                Text::Key => true,
                Text::FirstOf(texts) => texts.iter().any(reads_key),
                Text::Constant(_) | Text::Slot(_) | Text::Cell(_) => false,
            }
        }
        self.keys.iter().any(|key| matches!(key, Any::Text(text) if reads_key(text)))
    }
}

/// One aggregate over the rows of a group.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Aggregate {
    pub(crate) kind: AggregateKind,
    pub(crate) argument: Any,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AggregateKind {
    /// The number of rows.
    Rows,
    /// The number of rows whose value is not missing.
    Known,
    Sum,
    Average,
    Least,
    Greatest,
}
