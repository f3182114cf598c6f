//! Integration tests of the warehouse as used by people, nodes and SQL clients.

#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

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
