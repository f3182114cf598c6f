//! Prints synthetic patients and error-laden duplicates of them, in the columns of the public FEBRL
//! data sets, as test input for a node:
//!
//! ```sh
//! cargo run -p actors-matching --example invent -- 10000 > people.csv
//! ```
#![expect(
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a command-line example may print and panic, like a test"
)]

#[path = "../tests/it/people.rs"]
#[expect(dead_code, reason = "parts of this module are used only by the tests")]
mod people;

use std::collections::BTreeMap;

use people::{Plan, invent};

fn main() {
    let people = std::env::args().nth(1).map_or(1000, |count| count.parse().unwrap());
    let plan = Plan {
        people,
        copied_percent: 20,
        copies_max: 5,
        mistakes_max: 6,
        related_percent: 10,
        has_more: false,
        seed: 77,
    };
    println!(
        "rec_id,given_name,surname,street_number,address_1,address_2,suburb,postcode,state,\
         date_of_birth,soc_sec_id"
    );
    let mut copies: BTreeMap<usize, usize> = BTreeMap::new();
    for record in invent(plan) {
        let copy = copies.entry(record.of).or_default();
        let name = if *copy == 0 { "org".to_owned() } else { format!("dup-{}", *copy - 1) };
        *copy += 1;
        let row = record.row;
        let address = row.address.join(",");
        println!(
            "rec-{}-{name},{},{},{address},{},{}",
            record.of, row.given, row.family, row.birth, row.number
        );
    }
}
