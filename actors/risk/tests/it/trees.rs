//! Tests of the machine-learning models: bit-exact agreement with the training library, parse
//! errors with line numbers, and calibration and drift on synthetic data.

mod agreement;
mod calibration_and_drift;
mod definitions;
mod invalid_files;

use actors_risk::trees::Model;
use proptest::prelude::ProptestConfig;
use proptest::test_runner::RngSeed;

/// A small model trained on synthetic patients (`deploy/models/made_up.py`).
const SMALL: &str = include_str!("trees/small.trees");

/// A model with one tree and one feature, for tests to modify.
const TINY: &str = "medulla-trees 1
name tiny
status trial
within_hours 12
outcome NEWS2 reaches 7
years_min 16
data 00
observed 1000 100
features 1
feature last 8867-4 /min 24
bins 60 90
counts 100 200 300 400
output
bins 0
counts 0 900 100
platt 1 0
trees 1
tree 5
split 0 90 left 1 2
leaf -2 600
split 0 120 right 3 4
leaf -0.5 300
leaf 1.5 100
end
";

fn read(text: &str) -> Model {
    Model::read(text.as_bytes()).unwrap()
}

/// Returns a configuration with a fixed seed, so that every run generates the same cases.
fn seeded(cases: u32) -> ProptestConfig {
    let rng_seed = RngSeed::Fixed(1);
    ProptestConfig { cases, rng_seed, failure_persistence: None, ..ProptestConfig::default() }
}
