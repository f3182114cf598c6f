//! Tests of forecasts and alarms against known results and, if `MEDULLA_CORPUS` is set, against the
//! public corpus.

#![expect(clippy::print_stdout, reason = "tests print the measured accuracy")]
#![expect(clippy::unwrap_used, reason = "test helpers panic on failure")]

mod alarms;
mod corpus_alarms;
mod corpus_forecasts;
mod forecasts;
mod table;
mod vectors;

use std::path::PathBuf;

use actors_trends::{Series, Step};
use chrono::{NaiveDate, NaiveDateTime};

fn date(year: i32, month: u32, day: u32) -> NaiveDateTime {
    NaiveDate::from_ymd_opt(year, month, day).unwrap().into()
}

fn days(values: Vec<f64>) -> Series {
    let values = values.into_iter().map(Some).collect();
    Series::counts("cases", date(2024, 1, 1), Step::Day, values).unwrap()
}

#[expect(clippy::disallowed_methods, reason = "the corpus path is an environment variable")]
fn corpus(path: &str) -> Vec<u8> {
    let folder = PathBuf::from(std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set"));
    let bytes = std::fs::read(folder.join(path)).unwrap();
    if !path.ends_with(".gz") {
        return bytes;
    }
    let mut text = Vec::new();
    std::io::Read::read_to_end(&mut flate2::read::GzDecoder::new(&bytes[..]), &mut text).unwrap();
    text
}

/// A deterministic pseudo-random number generator (xorshift).
struct Chance(u64);

impl Chance {
    /// Returns a uniform value between 0 and 1.
    fn next(&mut self) -> f64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        f64::from(u32::try_from(self.0 >> 32).unwrap()) / 4_294_967_296.0
    }

    /// Returns a Poisson-distributed count with the given mean (Knuth's algorithm).
    fn count(&mut self, mean: f64) -> f64 {
        let end = (-mean).exp();
        let mut product = self.next();
        let mut count = 0.0;
        while product > end {
            product *= self.next();
            count += 1.0;
        }
        count
    }
}
