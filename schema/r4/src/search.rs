//! What a resource is found by, and what a query asks for. One index serves search, conditions,
//! subscriptions and the capability statement.
//!
//! [`index`] gives the values of every parameter of a resource, [`Query::parse`] reads what a
//! client asks, and [`Condition::holds`] says whether the one meets the other. Who keeps the
//! resources answers for the chains between them.

pub mod limits;

mod asked;
mod condition;
mod escape;
mod expression;
mod filter;
mod hierarchy;
mod index;
mod letters;
mod matching;
mod moment;
mod number;
mod order;
mod parameters;
mod place;
mod problem;
mod query;
mod reader;
mod reference;
mod token;
mod value;
mod wanted;
mod words;

#[cfg(test)]
mod query_test;

pub use condition::{AskCodes, Condition, Criterion, Modifier, Prefix, Target, Wanted};
pub use index::{IndexedResource, index, index_some};
pub use letters::plain;
pub use matching::{beginnings, word_starts};
pub use order::{Sort, SortKey, compare};
pub use parameters::{parameter, parameters, parameters_together};
pub use problem::{ProblemKind, SearchProblem};
pub use query::{Handling, Include, Query, Summary, Total};
pub use value::{Period, QuantityValue, ReferenceValue, SearchValue, Token};
