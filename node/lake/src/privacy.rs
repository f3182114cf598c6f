//! Row-level protection of the lake: what each table declares, and which rows a caller may see.
//!
//! | module | purpose |
//! |---|---|
//! | `filter` | the rows that a query or a research export may read |
//! | `index` | the table that lists which patients need an individual access decision |

mod filter;
pub mod index;

pub use filter::{Parts, Restriction, RowFilter};

/// The lake folder for consents and security labels, which only the node reads.
pub const PRIVACY: &str = "privacy";
