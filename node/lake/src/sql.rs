//! The node's side of SQL over the lake. Queries run in a separate program, so that an expensive
//! query does not take resources from the node and the node needs no query engine.
//!
//! | module | purpose |
//! |---|---|
//! | `protocol` | the messages between the node and the warehouse program (`medulla-warehouse`) |
//! | `program` | finds and starts the program |
//! | `warehouse` | sends queries to the program and returns the results |
//! | `web` | `POST /api/v1/sql`: authorisation, purpose of use, audit record |
//! | `redact` | removes text that could identify a person from a query |
//! | `spreadsheet` | formats results as CSV |
//! | `limits` | named constants for all limits |

pub mod limits;
pub mod program;
pub mod protocol;
mod redact;
pub mod spreadsheet;
pub mod warehouse;
pub mod web;
