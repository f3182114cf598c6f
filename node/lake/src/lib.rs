//! The data lake: all ingested data as Parquet files with a Delta Lake log. Any query engine can
//! read the files directly, without contacting the node.
//!
//! | module | purpose |
//! |---|---|
//! | `delta` | the transaction log of a table, which lists its files at each version |
//! | `shape`, `rows` | table schemas, and rows to be written |
//! | `tables`, `lake` | the built-in tables, which are consistent at each version |
//! | `position` | the progress of the lake, and whether it is being rebuilt |
//! | `rejected` | the table `lake_error`: input that cannot be turned into rows |
//! | `copy` | replication to a bucket, for external engines |
//! | `cdc` | change data capture, and reconciliation of the tables with the journals |
//! | `privacy` | which rows a caller may see |
//! | `dormant` | erasure in a disabled lake |
//! | `views` | tables derived from FHIR resources by view definitions |
//! | `measures` | quality measures and registries as SQL queries |
//! | `omop` | tables of the OMOP common data model |
//! | `sql` | SQL queries, which a separate program executes |
//! | `table` | one table: batches, corrections, erasures, compaction |
//! | `read`, `day` | reading tables, and the daily hospital overview computed from them |
//! | `research` | de-identified export for research |
//! | `limits` | named constants for all limits |

pub mod cdc;
mod changes;
pub mod copy;
pub mod date;
pub mod day;
pub mod delta;
pub mod dormant;
pub mod error;
pub mod files;
pub mod lake;
pub mod limits;
pub mod measures;
pub mod omop;
mod parquet_file;
pub mod position;
pub mod privacy;
pub mod protection;
mod pseudonyms;
pub mod read;
pub mod rejected;
pub mod research;
pub mod rows;
pub mod shape;
pub mod sql;
pub mod table;
pub mod tables;
pub mod views;
