//! Patient matching. [`identity`] decides whom an input is about. The rest of the crate finds
//! duplicates: deterministic rules, then the probabilistic comparison of Fellegi and Sunter,
//! explained field by field, and the blocking keys that select records to compare.
//!
//! Pure: no store, no clock, no randomness, and integers only, so that every machine computes the
//! same result. It merges nothing.

mod address;
mod agreement;
mod alias;
mod birth;
mod blocking;
mod compare;
mod frequent;
mod group;
pub mod identity;
pub mod limits;
mod names;
mod numbers;
mod person;
mod placeholder;
mod text;
mod variants;
mod verdict;
mod weights;

pub use agreement::{Agreement, Field};
pub use blocking::{KEYS_VERSION, blocking_keys, keys_of};
pub use compare::{Comparison, Evidence, compare};
pub use group::{Link, groups};
pub use person::{Features, Person};
pub use verdict::{Rule, Thresholds, Verdict, probability_permille};
pub use weights::Others;
