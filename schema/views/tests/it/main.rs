//! Tests of the tables generated from resources against external specifications.

mod omop;
mod view;
