//! The FHIR R4 REST interface. Handlers parse requests and format responses; `node/repository`
//! writes, reads and searches the resources.
//!
//! | module | purpose |
//! |---|---|
//! | `routes`, `capability`, `smart` | the routes and the discovery documents |
//! | `read`, `search`, `history`, `write` | the REST interactions |
//! | `operations` | the routes of the FHIR operations |
//! | `bulk`, `import`, `jobs` | bulk export and import |
//! | `subscription_operations`, `subscription_socket` | subscription operations and WebSockets |
//! | `body`, `format`, `respond` | request bodies, content negotiation and responses |

pub mod body;
pub mod bulk;
mod capability;
mod document;
mod everything;
pub mod format;
mod graphql;
pub(crate) mod history;
mod import;
mod jobs;
mod last_observations;
mod media;
mod operations;
mod patient_match;
mod patient_merge;
mod prefer;
mod read;
pub mod respond;
pub mod respond_async;
pub mod routes;
mod search;
pub mod smart;
pub mod subscription_operations;
mod subscription_socket;
pub mod terminology;
mod validate;
pub mod write;
