//! Patient matching (record linkage). `identity` decides which patient an input is about. The rest
//! of the crate finds duplicates: deterministic rules, then a Fellegi-Sunter probabilistic
//! comparison that is explained field by field, and the blocking keys that select which records to
//! compare.
//!
//! The crate is pure: it uses no store, clock or randomness, and only integer arithmetic, so every
//! machine computes the same result. It does not merge records.

mod address;
mod agreement;
mod alias;
mod birth;
mod blocking;
mod compare;
mod features;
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
pub use features::Features;
pub use group::{Link, groups};
pub use person::Person;
pub use verdict::{Rule, Thresholds, Verdict, probability_permille};
pub use weights::NonMatchHypothesis;
