//! Black-box tests of the facility entity: commands in; events, effects and replies out.

#![cfg(test)]

mod beds;
mod census;
mod corpus;
mod eviction;
mod properties;
mod reads;
mod support;
