//! Black-box tests of the device entity: commands in; events, effects and replies out.

#![cfg(test)]

mod association;
mod clock_steps;
mod properties;
mod reads;
mod samples;
mod silence;
mod support;
