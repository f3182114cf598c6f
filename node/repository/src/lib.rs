//! Typed writes, reads and searches of FHIR resources. It does no HTTP routing; the handlers are in
//! `node/fhir`.
//!
//! | module | purpose |
//! |---|---|
//! | `exchange` | the context of one FHIR request |
//! | `write`, `bundle` | writes of single resources and Bundles |
//! | `read` | authorised and audited reads, searches and history |
//! | `resources` | resource access for other services of the node |
//! | `stored`, `search_index` | rendering and indexing of stored resources |
//! | `linked`, `linked_erasure` | resources that concern several patients |
//! | `subscription` | stored subscriptions and their queues |
//! | `reconcile` | compares derived data with the journal |

pub mod backfill;
pub mod backoff;
pub mod bundle;
pub mod device;
pub mod dry_run;
pub mod erased;
pub mod exchange;
pub mod identifier;
pub mod limits;
pub mod linked;
pub mod linked_erasure;
pub mod linked_migration;
pub(crate) mod linked_reindex;
pub mod media_type;
pub mod path;
pub mod patient_reference;
pub mod read;
pub mod reconcile;
pub mod reindex;
pub mod rejection;
pub mod relabel;
pub mod resources;
pub mod search_index;
pub mod stored;
pub mod subscription;
pub mod terminology;
pub mod write;
