//! The entries of the matrix. All reads are sent first and then all writes, each in the order
//! listed.

mod api;
mod console;
mod fhir;
mod imaging;
mod operations;
mod protocols;

use super::entry::Entry;

/// The disposable patients. Each write that ends or moves a record uses its own patient.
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
