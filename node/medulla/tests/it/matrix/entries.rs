//! The entries of the matrix. Reads are sent first, then writes, each in this order.

mod api;
mod console;
mod fhir;
mod imaging;
mod operations;
mod protocols;

use super::entry::Entry;

/// The throw-away patients. A write that ends or moves a record has one of its own.
pub(super) const SPARES: [&str; 4] = ["spare", "retired", "misfiled", "doomed"];

pub(super) fn all() -> Vec<Entry> {
    let groups = [
        protocols::entries(),
        fhir::entries(),
        imaging::entries(),
        api::entries(),
        console::entries(),
        operations::entries(),
    ];
    groups.concat()
}
