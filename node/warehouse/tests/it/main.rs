//! The warehouse as people, nodes and their tools ask it.

#![expect(clippy::unwrap_used, reason = "a helper of a test may fail the test")]

mod access;
mod corpus;
mod grouped;
mod measures;
mod node;
mod people;
mod questions;
mod served;
mod tools;
mod ward;
