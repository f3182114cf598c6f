//! Live queries over all entities of a kind: filtering, grouping, aggregation and top-n over their
//! live rows (one summary row per entity). A query reads one version of the store and loads no
//! entity (see `deploy/decisions/010-live-query.md`).
//!
//! The text is parsed by `sqlparser` and compiled to typed trees that read individual columns of
//! raw rows. Every query writes exactly one audit record before its result is returned (AUD-1,
//! ACK-1).

mod aggregate;
mod answer;
mod audit;
mod caller;
mod collect;
mod compile;
mod error;
pub mod execute;
mod facilities;
pub mod limits;
mod members;
mod names;
mod plan;
mod rank;
mod reach;
mod scan;
mod text;
mod tree;

pub use answer::{OutputColumn, QueryAnswer, Value};
pub use audit::refuse;
pub use caller::QueryCaller;
pub use error::QueryError;
pub use execute::{ask, run};
pub use facilities::is_hospital;
pub use limits::QueryLimits;
pub use plan::Query;
pub use reach::QueryScope;
