//! FHIR search (<https://hl7.org/fhir/R4/search.html>): indexing, query parsing and matching. The
//! same index serves search, conditional operations, subscriptions and the capability statement.
//!
//! [`index`] extracts the values of every search parameter from a resource, [`Query::parse`] parses
//! a client's query, and [`Condition::holds`] matches the two. The storage layer resolves chains
//! between resources.

pub mod limits;

mod condition;
mod distance;
mod escape;
mod expression;
mod filter;
mod full_text;
mod hierarchy;
mod index;
mod matching;
mod moment;
mod normalisation;
mod number;
mod order;
mod parameters;
mod problem;
mod query;
mod query_context;
mod query_value;
mod reader;
mod reference;
mod token;
mod value;

#[cfg(test)]
mod query_test;

pub use condition::{CodeExpander, Condition, Criterion, Modifier, Prefix, QueryValue, Target};
pub use index::{IndexedResource, index, index_some};
pub use matching::{prefix_search_keys, word_starts};
pub use normalisation::normalise_search_text;
pub use order::{Sort, SortKey, compare};
pub use parameters::{parameter, parameter_combinations, parameters};
pub use problem::{ProblemKind, SearchProblem};
pub use query::{Handling, Include, Query, Summary, Total};
pub use value::{Period, QuantityValue, ReferenceValue, SearchValue, Token};
