//! Independent reference implementations: scores and critical values from the published tables, and
//! encounters and census from ADT events.

pub mod age;
pub mod critical;
pub mod encounters;
pub mod scores;
pub mod value_order;
pub mod values;
