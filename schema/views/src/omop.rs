//! Tables of the OMOP common data model 5.4, from FHIR resources.
//!
//! Each resource is mapped to rows independently and deterministically ([`Mapper::rows`]); data
//! that produces no row is reported with a reason ([`SkippedRow`]). A second step ([`Numbers`])
//! turns a set of rows into a database, and only that step can check that references resolve. The
//! mapping follows HL7's FHIR to OMOP guide. Where the guide disagrees with OHDSI's field
//! definitions and ratified Themis conventions, OHDSI takes precedence.
//!
//! # Ids
//!
//! The official definitions make every id an `integer`, which has 32 bits in PostgreSQL and DuckDB.
//! A 31-bit id cannot be derived from a resource alone, because a collision is likely among 60,000
//! rows. Ids are therefore assigned in two steps:
//!
//! 1. [`Mapper`] derives 63-bit ids from the resource type and id, using the site's key. They need
//!    no stored state and do not reveal the resource id. The probability of a collision among a
//!    hundred million rows is 1 in 1,800. They fit in `bigint` columns.
//! 2. [`Numbers`] replaces them with small integers in order of arrival. It can be persisted, so
//!    that an id keeps its number in every later export. This step also detects and reports rows
//!    with the same id.

mod allergy;
mod concepts;
mod dates;
mod drugs;
mod events;
mod fhir;
mod files;
mod findings;
mod keys;
mod mapper;
mod metadata;
mod numbers;
mod observations;
mod people;
mod places;
mod row;
mod tables;
mod visits;
mod vocabulary;

pub use concepts::concepts;
pub use files::write_csv;
pub use keys::Keys;
pub use mapper::{Context, Mapped, Mapper, Resources};
pub use metadata::{Periods, Source, cdm_source, observation_period};
pub use numbers::{LOAD_ORDER, Numbers, NumbersError};
pub use row::{OmopRow, Reason, SkippedRow};
pub use tables::{Field, Kind, Table, tables};
pub use vocabulary::{Athena, Concept, Standard, Vocabulary, VocabularyError};
