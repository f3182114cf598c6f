//! The engine on invented people, on the public sets when they are at hand, and on single cases.

#![cfg(test)]

mod accuracy;
mod cases;
mod febrl;
mod identity;
mod measure;
mod people;
