//! SQL over the data lake. It runs in a separate process so that heavy queries do not take
//! resources from clinical work.
//!
//! | module | purpose |
//! |---|---|
//! | `versions` | consistent versions across all tables |
//! | `table`, `catalog` | the tables as the engine reads them |
//! | `protected` | the same tables without the rows that the caller may not see |
//! | `disclosure` | the patients whose data a result discloses |
//! | `fold` | aggregate functions that `disclosure` and `grouped` add to plans |
//! | `text` | parsing and planning, with error positions |
//! | `measured` | measures and registries used in a query |
//! | `grouped` | aggregate-only queries with small groups suppressed |
//! | `engine`, `results` | query execution within memory and time limits |
//! | `output_format` | output formats: table, CSV, JSON |
//! | `serve` | the line-based protocol for queries from a node |
//! | `postgres` | the PostgreSQL wire protocol for client tools |
//! | `limits` | all limits, as named constants |

mod catalog;
mod disclosure;
pub mod engine;
pub mod error;
mod fold;
mod grouped;
pub mod limits;
mod measured;
pub mod output_format;
mod position;
pub mod postgres;
mod protected;
mod results;
pub mod serve;
mod table;
mod text;
pub mod versions;
