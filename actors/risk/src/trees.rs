//! Machine-learning models: gradient-boosted trees in a plain table format, written by
//! `deploy/models/train.py`.
//!
//! [`Model::read`] parses and validates a model file. [`features`] computes the inputs from a
//! patient's values. [`Model::predict`] returns a probability that is bit-identical on every
//! machine. [`drift`] measures how far current patients differ from the training population. This
//! module neither trains models nor raises alerts: a model under evaluation runs in shadow mode
//! alongside the scores, for review.
//!
//! Only basic floating-point operations are used, because every machine rounds them identically
//! (DET-1).

mod arithmetic;
mod calibration;
mod drift;
mod error;
mod features;
mod file;
pub mod limits;
mod model;
mod tree;

pub use drift::{Drift, Outcomes, Tally, drift};
pub use error::{ModelFileError, Reason};
pub use features::{Feature, Window, features};
pub use model::{Model, Prediction, Status};
