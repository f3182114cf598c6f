//! Re-estimates the match weights and prints the table for `src/weights.rs`:
//!
//! ```sh
//! MEDULLA_CORPUS=DIR cargo run -p actors-matching --example train
//! ```
//!
//! The agreement levels of each field are counted over matching and non-matching record pairs, in
//! one public data set and three synthetic ones, weighted equally. A weight is the logarithm of the
//! relative frequency. Nothing is fitted to the final score, which avoids overfitting to any data
//! set. Weights that no data set provides are listed in `ASSUMED_WEIGHTS`, with their reasons.
#![expect(
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a command-line example may print and panic, like a test"
)]

#[path = "../tests/it/febrl.rs"]
mod febrl;
#[path = "../tests/it/people.rs"]
mod people;

use std::collections::BTreeMap;

use actors_matching::{Agreement, Features, Field, compare};
use people::{Dice, Labelled, Plan, invent};

/// The number of non-matching pairs sampled from each data set.
const NON_MATCH_SAMPLES: usize = 300_000;

/// Assumed weights for agreement levels that the data sets lack, for matching and non-matching
/// pairs, in hundredths of a bit.
const ASSUMED_WEIGHTS: [((Field, Agreement), [i64; 2]); 11] = [
    // One record in twenty has a nickname, and one in thirty has half of a double name.
    ((Field::Given, Agreement::Variant), [430, 960]),
    ((Field::Family, Agreement::Variant), [490, 1200]),
    // An initial, or a year or month of birth, agrees whenever the full value does. Non-matching
    // pairs agree by chance.
    ((Field::Given, Agreement::Part), [300, 650]),
    ((Field::Family, Agreement::Part), [0, 0]),
    ((Field::BirthDate, Agreement::Part), [300, 930]),
    // Suffixes are often omitted and rarely wrong. Half of the non-matching pairs that have a
    // suffix differ.
    ((Field::Suffix, Agreement::Same), [10, 100]),
    ((Field::Suffix, Agreement::Different), [700, 100]),
    // One in a hundred records has the wrong sex.
    ((Field::Sex, Agreement::Same), [0, 100]),
    ((Field::Sex, Agreement::Different), [660, 100]),
    // For non-matching pairs, the name order is simply whichever makes the names agree best.
    ((Field::NameOrder, Agreement::Same), [0, 0]),
    ((Field::NameOrder, Agreement::Different), [450, 0]),
];

/// Returns whether a field can have the given agreement level.
const fn occurs(field: Field, agreement: Agreement) -> bool {
    match agreement {
        Agreement::Same | Agreement::Different => true,
        Agreement::Close => !matches!(field, Field::NameOrder | Field::Suffix | Field::Sex),
        Agreement::Variant => {
            matches!(field, Field::Family | Field::Given | Field::BirthDate | Field::Street)
        }
        Agreement::Part => matches!(field, Field::Given | Field::BirthDate),
        Agreement::Similar => matches!(
            field,
            Field::Family | Field::Given | Field::BirthDate | Field::Street | Field::Number
        ),
        Agreement::Missing => false,
    }
}

/// The relative frequency of each agreement level, by field.
type Shares = BTreeMap<(Field, Agreement), f64>;

fn main() {
    let plan = Plan {
        people: 1500,
        copied_percent: 60,
        copies_max: 3,
        mistakes_max: 6,
        related_percent: 0,
        has_more: true,
        seed: 100,
    };
    let sets = [
        febrl::people("febrl-dataset1.csv.gz"),
        invent(plan),
        invent(Plan { mistakes_max: 4, seed: 101, ..plan }),
        invent(Plan { copies_max: 5, seed: 102, ..plan }),
    ];
    let (mut person, mut strangers) = (Vec::new(), Vec::new());
    for set in &sets {
        let features: Vec<Features> =
            set.iter().map(|record| Features::from(&record.row.person())).collect();
        person.push(shares(&features, true_pairs(set)));
        strangers.push(shares(&features, non_matching_pairs(set)));
    }
    for field in Field::ALL {
        let cells: Vec<String> = Agreement::ALL[..6]
            .iter()
            .map(|agreement| {
                let of = (field, *agreement);
                let stated = ASSUMED_WEIGHTS.iter().find(|(stated, _)| *stated == of);
                let [person, strangers] = match stated {
                    Some((_, stated)) => *stated,
                    None if occurs(field, *agreement) => {
                        [surprise(&person, of), surprise(&strangers, of)]
                    }
                    None => [0, 0],
                };
                format!("[{person}, {strangers}]")
            })
            .collect();
        println!("    // {}\n    [{}],", field.name(), cells.join(", "));
    }
}

fn true_pairs(set: &[Labelled]) -> Vec<(usize, usize)> {
    let mut people: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (at, record) in set.iter().enumerate() {
        people.entry(record.of).or_default().push(at);
    }
    let pairs = people.values().flat_map(|records| {
        records.iter().flat_map(|a| records.iter().filter(move |b| a < b).map(move |b| (*a, *b)))
    });
    pairs.collect()
}

fn non_matching_pairs(set: &[Labelled]) -> Vec<(usize, usize)> {
    let dice = &mut Dice(7);
    let mut pairs = Vec::with_capacity(NON_MATCH_SAMPLES);
    while pairs.len() < NON_MATCH_SAMPLES {
        let (a, b) = (dice.below(set.len()), dice.below(set.len()));
        if set[a].of != set[b].of {
            pairs.push((a, b));
        }
    }
    pairs
}

/// Returns the relative frequency of each agreement level among the pairs in which the field is
/// present.
fn shares(features: &[Features], pairs: Vec<(usize, usize)>) -> Shares {
    let mut counts: Shares = BTreeMap::new();
    let mut known: BTreeMap<Field, f64> = BTreeMap::new();
    for (a, b) in pairs {
        for evidence in compare(&features[a], &features[b]).evidence {
            *counts.entry((evidence.field, evidence.agreement)).or_default() += 1.0;
            *known.entry(evidence.field).or_default() += 1.0;
        }
    }
    // An agreement level that never occurred is counted as half a pair.
    for field in known.keys() {
        for agreement in &Agreement::ALL[..6] {
            counts.entry((*field, *agreement)).or_insert(0.5);
        }
    }
    counts.into_iter().map(|((field, one), count)| ((field, one), count / known[&field])).collect()
}

/// Returns the negative logarithm of the mean frequency over the data sets that have the field, in
/// hundredths of a bit, rounded to the nearest ten.
fn surprise(sets: &[Shares], of: (Field, Agreement)) -> i64 {
    let shares: Vec<f64> = sets.iter().filter_map(|set| set.get(&of).copied()).collect();
    let count = f64::from(u32::try_from(shares.len()).unwrap_or(1));
    if shares.is_empty() {
        return 0;
    }
    let tens = (-(shares.iter().sum::<f64>() / count).log2() * 10.0).round();
    #[expect(clippy::cast_possible_truncation, reason = "the value is at most a few hundred")]
    let tens = tens as i64;
    tens * 10
}
