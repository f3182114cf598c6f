//! Tests the matching engine on synthetic people, on the public data sets if available, and on
//! individual cases.

#![cfg(test)]

mod accuracy;
mod cases;
mod febrl;
mod identity;
mod measure;
mod people;
