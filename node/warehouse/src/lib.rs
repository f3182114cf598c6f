//! SQL over the lake, in a process of its own, so that a heavy question takes nothing from a ward.
//!
//! | module | what it does |
//! |---|---|
//! | `versions` | which versions of all tables belong together |
//! | `table`, `catalog` | the tables as the engine reads them |
//! | `protected` | the same without the rows that the caller may not see |
//! | `disclosed` | the patients whose data a result discloses |
//! | `fold` | aggregate functions that `disclosed` and `grouped` add to plans |
//! | `text` | from text to a plan, with errors that say where |
//! | `measured` | measures and registries that a question names |
//! | `grouped` | questions for which only groups of enough people are shown |
//! | `engine`, `answer` | questions within their memory and time |
//! | `shown` | answers for people: a table, CSV, JSON |
//! | `serve` | questions of a node, line by line |
//! | `postgres` | tools that speak to a PostgreSQL server |
//! | `limits` | every limit, by name |

mod answer;
mod catalog;
mod disclosed;
pub mod engine;
pub mod error;
mod fold;
mod grouped;
pub mod limits;
mod measured;
pub mod postgres;
mod protected;
pub mod serve;
pub mod shown;
mod table;
mod text;
pub mod versions;
