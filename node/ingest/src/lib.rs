//! The gateways of a node: HL7 v2 over MLLP and from files, FHIR and the operators' API over HTTP,
//! and quarantine for input that cannot be accepted. They decode and answer; decisions are made by
//! the entities.
//!
//! | module | what it does |
//! |---|---|
//! | `mllp`, `server` | listen: MLLP connections, and HTTP with authentication and routing |
//! | `hl7`, `fhir`, `api` | process HL7 v2 messages, FHIR interactions and the JSON API |
//! | `http` | what all HTTP paths share: requests, answers, limits, metrics |
//! | `foreign` | takes files of other formats: documents, claims, images, measurements |
//! | `resources` | FHIR resources for other services of the node |
//! | `device_feed` | takes what devices measure, whatever gateway it comes by |
//! | `feed_health` | which feeds are stalled, for metrics and the console |
//! | `subscriptions` | tells other systems what happened, as FHIR has it |
//! | `outbound` | sends HL7 v2 to other systems |
//! | `identity`, `duplicates`, `joining` | whose record it is, and which records are one |
//! | `item_id`, `merged` | where the orders, claims and other items of a patient are stored |
//! | `corrections` | moves and retracts misfiled data, and splits records |
//! | `quarantine`, `repair`, `rehearsal` | refused input, suggested repairs, and dry runs |
//! | `erasure` | removes the copies of an erased patient's data outside her record |
//! | `reconcile` | compares derived data with the journal, and repairs it |
//! | `relabel` | applies the labels of documents that earlier releases stored |
//! | `test_data` | keeps test and training data out of patient records |
//! | `definitions` | the code systems, value sets and concept maps that are stored |
//! | `feed`, `history`, `arrivals`, `usual` | alerts, the past, traffic, unusual accesses |
//! | `authorizations` | which SMART apps each user has authorised |
//! | `disclosure` | the access decision and audit record for answers about several patients |
//! | `gateway`, `error`, `limits`, `json` | what all of them use |

mod api;
pub mod arrivals;
mod authorizations;
pub mod call_lists;
mod corrections;
mod definitions;
pub mod device_feed;
pub mod disclosure;
mod duplicates;
mod erasure;
pub mod error;
pub mod feed;
pub mod feed_health;
mod fhir;
pub mod foreign;
pub mod gateway;
pub mod habits;
pub mod history;
pub mod hl7;
pub mod http;
pub mod identity;
mod item_id;
pub mod joining;
mod json;
pub mod limits;
mod merged;
pub mod mllp;
pub mod occupants;
pub mod operations;
pub mod outbound;
pub mod pages;
pub mod past_census;
pub mod people;
pub mod quarantine;
pub mod reconcile;
mod rehearsal;
pub mod relabel;
mod repair;
pub mod resources;
pub mod server;
pub mod subscriptions;
pub mod test_data;
mod usual;
mod waiting;

pub use erasure::resume as resume_erasures;
pub use fhir::linked::migration::file_linked_resources;
pub use fhir::{follow_older_writers, search_index_rows};
