//! The HTTP listener of a node, with authentication and routing. The FHIR and JSON API handlers are
//! in `node/fhir` and `node/api`.
//!
//! | module | purpose |
//! |---|---|
//! | `server` | accepts connections, and authenticates and routes requests |
//! | `metrics` | the Prometheus `/metrics` endpoint |

pub mod metrics;
pub mod server;
