//! The request and response types of `/api/v1`, shared by the server and its clients, and the table
//! of API operations. The OpenAPI document and the API reference are generated from both. This
//! crate contains no behaviour.
//!
//! Enumerated values are strings rather than Rust enums, so that existing clients can read values
//! that are added later. The OpenAPI document lists the current values.

pub mod account;
pub mod alert;
pub mod audit;
pub mod bedside;
pub mod calling;
pub mod claim;
pub mod cluster;
mod common;
pub mod correction;
pub mod day;
pub mod device;
pub mod duplicate;
pub mod error;
pub mod explanation;
pub mod facility;
pub mod feed;
pub mod file;
pub mod home;
pub mod openapi;
pub mod operation;
pub mod patient;
pub mod quarantine;
pub mod query;
pub mod receiver;
pub mod reconcile;
pub mod reference;
pub mod register;
pub mod review;
pub mod source;
pub mod sql;
pub mod timeline;
pub mod unusual;
pub mod value;
pub mod view;
pub mod ward;

pub use operation::operations;
pub use value::{Number, Time};

/// The OpenAPI document as it is committed and served.
pub const OPENAPI: &str = include_str!("../openapi.json");
