//! The code that all interfaces of a node share: the caller, errors, the access check, patient
//! identity and quarantine. It has no listener and no routes.
//!
//! | module | purpose |
//! |---|---|
//! | `context`, `config`, `limits` | shared state, settings and limits |
//! | `error` | the error type for rejected requests |
//! | `disclosure`, `receipt` | the access check and its evidence |
//! | `identity`, `duplicates`, `auto_merge` | patient identity, matching and automatic merges |
//! | `quarantine`, `dry_run` | rejected input and dry runs |
//! | `resource_index`, `definitions` | resource owners and stored terminology |
//! | `alert_feed`, `history`, `traffic` | alerts, patient history and traffic statistics |

pub mod access_anomalies;
pub mod access_baseline;
pub mod account_sync;
pub mod alert_feed;
pub mod authorizations;
pub mod auto_merge;
pub mod call_lists;
pub mod cluster_operations;
pub mod config;
pub mod context;
pub mod corrected_items;
pub mod definitions;
pub mod disclosure;
pub mod dry_run;
pub mod duplicates;
pub mod error;
pub mod feed_health;
pub mod history;
pub mod identity;
pub mod ids;
pub mod item_id;
pub mod json;
pub mod limits;
pub mod merged;
pub mod occupants;
pub mod page_token;
pub mod past_census;
pub mod quarantine;
pub mod query_string;
pub mod receipt;
pub mod receiver;
pub mod renewed_snapshot;
pub mod resource_index;
pub mod shared_state;
pub mod test_data;
pub mod traffic;
pub mod waveforms;
pub mod webhook_target;
pub mod work_queue;
