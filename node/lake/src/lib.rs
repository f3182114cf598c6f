//! The lake: everything that ever came in, as Parquet files under a Delta Lake log. Any engine
//! reads them as they lie there, without asking the node.
//!
//! | module | what it does |
//! |---|---|
//! | `delta` | the log of a table, which says what files it is made of at each version |
//! | `shape`, `rows` | tables in words, and rows on their way into them |
//! | `tables`, `lake` | the tables of every lake, which agree at each version |
//! | `position` | how far the lake is, and whether it is being rebuilt |
//! | `rejected` | the table `lake_error`: input that cannot be turned into rows |
//! | `copy` | the same in a bucket, for engines elsewhere |
//! | `harvest` | brings in what commits changed, and reconciles the tables with the journals |
//! | `privacy` | which rows a caller may see |
//! | `dormant` | erasure in a lake that is switched off |
//! | `views` | tables that a definition makes of FHIR resources |
//! | `measures` | quality measures and registries as questions in SQL |
//! | `omop` | tables of the OMOP common data model |
//! | `sql` | questions in SQL, which a program of its own answers |
//! | `table` | one table: batches, corrections, erasures, merging |
//! | `read`, `day` | tables read back, and the hospital's day made of them |
//! | `research` | a copy without the people in it |
//! | `limits` | every limit, by name |

pub mod copy;
pub mod day;
pub mod delta;
pub mod dormant;
pub mod error;
pub mod files;
pub mod harvest;
pub mod lake;
pub mod limits;
pub mod measures;
pub mod omop;
mod parquet_file;
pub mod position;
pub mod privacy;
pub mod read;
pub mod rejected;
pub mod research;
pub mod rows;
pub mod shape;
pub mod sql;
pub mod table;
pub mod tables;
pub mod views;
