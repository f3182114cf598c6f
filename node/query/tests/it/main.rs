//! End-to-end query tests on a runtime with the in-memory store. All patients are synthetic.
#![cfg(test)]

mod answers;
mod audit;
mod bounds;
mod fill;
mod language;
mod oracle;
mod world;
