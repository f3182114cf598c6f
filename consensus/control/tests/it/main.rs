//! Black-box tests of the control plane: individual rules, failures of either side at each hand-off
//! step, and random histories against a model of the store's ownership rows.
#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod barrier;
mod golden;
mod handoff;
mod histories;
mod kills;
mod nodes;
mod ranges;
mod registry;
mod world;
