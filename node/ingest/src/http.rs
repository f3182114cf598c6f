//! What all paths over HTTP share: how a request and its body are read, how it is answered, what is
//! counted and bounded. Listening, letting people in and the paths themselves are in
//! `crate::server`, `crate::fhir` and `crate::api`.

pub(crate) mod answer;
pub(crate) mod app;
mod compressed;
pub mod limits;
pub(crate) mod metrics;
pub(crate) mod peer;
pub mod proxies;
pub(crate) mod request;
mod routes;
pub mod status;

pub use crate::fhir::ImportFolder;
pub use request::RequestHead;
pub use routes::{RouteTable, Routes};
pub use status::{
    DerivedCopy, Exposure, MoreMetrics, MorePaths, NodeStatus, OwnUrl, ProcessingRegister,
};
