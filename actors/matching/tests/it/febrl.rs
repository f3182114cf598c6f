//! Loads the FEBRL data sets, which are kept outside the repository. A record `rec-N-org` and its
//! duplicates `rec-N-dup-K` are the same person.

use std::io::Read;
use std::path::PathBuf;

use crate::people::{Labelled, Row};

/// Returns the records of a data set in the corpus.
#[expect(clippy::disallowed_methods, reason = "the corpus path is an environment variable")]
pub(crate) fn people(name: &str) -> Vec<Labelled> {
    let corpus = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set");
    let path = PathBuf::from(corpus).join("patient-matching").join(name);
    let mut text = String::new();
    let file = std::fs::File::open(path).unwrap();
    flate2::read::GzDecoder::new(file).read_to_string(&mut text).unwrap();
    text.lines().skip(1).map(labelled).collect()
}

fn labelled(line: &str) -> Labelled {
    let cells: Vec<&str> = line.split(',').map(str::trim).collect();
    let [id, given, family, house, street, building, place, postcode, state, birth, number] =
        cells[..]
    else {
        panic!("{} columns", cells.len());
    };
    let of = id.split('-').nth(1).unwrap().parse().unwrap();
    let row = Row {
        given: given.to_owned(),
        family: family.to_owned(),
        address: [house, street, building, place, postcode, state].map(str::to_owned),
        birth: birth.to_owned(),
        number: number.to_owned(),
        ..Row::default()
    };
    Labelled { of, row }
}
