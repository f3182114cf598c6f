//! A `FHIRPath` engine (<https://hl7.org/fhirpath/>).
//!
//! Implements the full language (release 2.0 and the trial-use additions of 3.0) and the FHIR R4
//! functions. It operates on plain JSON without copying it. Parse an expression once with
//! [`Path::parse`], after which [`Path::evaluate`] is cheap.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "every value type that an operator or function does not support is handled as an error"
)]

mod arithmetic;
mod check;
mod codes;
mod environment;
mod equality;
mod error;
mod evaluate;
mod functions;
mod item;
mod lexer;
mod limits;
mod model;
mod navigate;
mod operators;
mod parser;
mod path;
mod plain;
mod quantity;
mod seen;
mod syntax;
mod temporal;
mod units;

pub use codes::{Codes, KnownCodes};
pub use environment::{Environment, Profiles, Resolver};
pub use error::{PathError, PathFault};
pub use item::{Item, Node};
pub use path::Path;
pub use quantity::{CalendarUnit, Quantity, Unit};
pub use temporal::{Date, DateTime, Second, Time};

pub(crate) use limits::Work;
pub(crate) use model::type_names;
pub(crate) use navigate::is_same;
