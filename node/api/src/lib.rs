//! The JSON API under `/api/v1`, with corrections and erasure. It does not listen for connections
//! or authenticate callers; `node/http` does.
//!
//! | module | purpose |
//! |---|---|
//! | `v1` | the routes and their handlers |
//! | `corrections` | moves and retracts misfiled data, and splits records |
//! | `erasure` | removes the data of an erased patient that key destruction does not cover |
//! | `repair` | suggests repairs for rejected messages |

mod corrections;
pub mod erasure;
mod repair;
pub mod v1;
