//! The request, body and route table types that HTTP handlers share. The listener and
//! authentication are in `node/http`, and the endpoints are in `node/fhir` and `node/api`.
//!
//! | module | purpose |
//! |---|---|
//! | `app`, `status` | shared handler state and node status |
//! | `request`, `body`, `response` | request parsing, bounded bodies and JSON responses |
//! | `routes` | the route table |
//! | `access` | purpose-of-use checks and audit records |
//! | `patient_lookup`, `merge` | patient references in URLs, and merges |
//! | `peer`, `proxies` | the peer of a connection and trusted proxies |
//! | `counters`, `gauges`, `limits` | metrics and fixed limits |

pub mod access;
pub mod app;
pub mod body;
pub mod counters;
pub mod gauges;
pub mod limits;
pub mod merge;
pub mod patient_lookup;
pub mod peer;
pub mod proxies;
pub mod request;
pub mod response;
mod routes;
pub mod status;

pub use request::RequestHead;
pub use routes::{RouteTable, Routes};
pub use status::{
    DerivedCopy, Exposure, ExtraMetrics, ExtraRoutes, ImportFolder, NodeStatus, OwnUrl,
    ProcessingRegister,
};
