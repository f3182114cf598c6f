//! Time series analysis of counts: forecasts with prediction intervals, and outbreak detection.
//!
//! This crate is deterministic and uses no clock, files, threads or randomness. Equal inputs give
//! equal results.

pub mod alarms;
pub mod beds;
mod distributions;
pub mod forecast;
pub mod limits;
mod series;
mod statistics;
pub mod table;

pub use series::{Series, SeriesError, Step};
