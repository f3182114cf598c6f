//! What `/api/v1` takes and answers, as types that server and clients share, and one table of its
//! operations. The OpenAPI document and the reference are made from both; no behaviour here.
//!
//! Words of closed lists are texts, not enums: a client of today reads the word of tomorrow. The
//! document names those that there are.

pub mod account;
pub mod alert;
pub mod audit;
pub mod bedside;
pub mod calling;
pub mod claim;
pub mod cluster;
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
