//! Checks minimum values for precision, recall and F1. Run with `--nocapture` to print the figures.

use actors_matching::Verdict;

use crate::febrl;
use crate::measure::{Figures, search};
use crate::people::{Labelled, Plan, invent};

const PLAN: Plan = Plan {
    people: 2000,
    copied_percent: 50,
    copies_max: 5,
    mistakes_max: 6,
    related_percent: 0,
    has_more: false,
    seed: 1,
};

/// The minimum F1 of the pairs flagged for review, before and after transitive closure, and the
/// minimum recall of blocking.
struct Least {
    pairs: f64,
    closed: f64,
    blocking: f64,
}

fn check(name: &str, records: &[Labelled], least: &Least) {
    let found = search(records);
    let blocking = found.blocking_recall();
    println!("{name}: {} records, {} true pairs", records.len(), found.truth.len());
    println!("  blocking: {} pairs compared, recall {blocking:.4}", found.candidates.len());
    let pairs = Figures::of(&found.pairs(Verdict::Review), &found.truth);
    let closed = Figures::of(&found.closed(records.len(), Verdict::Review), &found.truth);
    let same = Figures::of(&found.pairs(Verdict::Same), &found.truth);
    println!("  review and same: {pairs}");
    println!("  closed to groups: {closed}");
    println!("  same alone: {same}");
    assert!(blocking >= least.blocking, "{name}: blocking");
    assert!(pairs.f1() >= least.pairs, "{name}: pairs");
    assert!(closed.f1() >= least.closed, "{name}: closed");
    assert!(same.precision() >= 0.999, "{name}: joined by mistake");
    assert!(found.candidates.len() < 12 * records.len(), "{name}: too many compared");
    assert!(found.keys_most <= actors_matching::limits::BLOCKING_KEYS_MAX);
}

#[schema_testing::requires(corpus)]
#[test]
fn febrl_duplicates_are_found() {
    let records = febrl::people("febrl-dataset1.csv.gz");
    check("febrl", &records, &Least { pairs: 0.99, closed: 0.99, blocking: 0.995 });
}

#[schema_testing::requires(corpus)]
#[test]
fn febrl_duplicates_are_found_with_untyped_identifiers() {
    let mut records = febrl::people("febrl-dataset1.csv.gz");
    records.iter_mut().for_each(|record| record.row.is_number_typed = false);
    check("febrl, untyped", &records, &Least { pairs: 0.99, closed: 0.99, blocking: 0.995 });
}

#[test]
fn synthetic_duplicates_are_found() {
    let least = Least { pairs: 0.99, closed: 0.99, blocking: 0.995 };
    check("invented", &invent(PLAN), &least);
    check("with sex and telephone", &invent(Plan { has_more: true, seed: 2, ..PLAN }), &least);
}

#[test]
fn duplicates_are_found_among_ten_thousand_people() {
    let plan = Plan { people: 10_000, copied_percent: 20, seed: 3, ..PLAN };
    let least = Least { pairs: 0.99, closed: 0.99, blocking: 0.995 };
    check("ten thousand", &invent(plan), &least);
}

/// Twins, fathers and sons with the same name, and household members are not matched as one person.
#[test]
fn relatives_are_kept_apart() {
    let plan = Plan { related_percent: 40, has_more: true, seed: 4, ..PLAN };
    let least = Least { pairs: 0.985, closed: 0.985, blocking: 0.995 };
    check("with relatives", &invent(plan), &least);
    check("with relatives, less known", &invent(Plan { has_more: false, ..plan }), &least);
}

/// With up to ten errors per copy, two copies have little in common.
#[test]
fn heavily_corrupted_duplicates_are_found() {
    let least = Least { pairs: 0.98, closed: 0.985, blocking: 0.985 };
    check("very poor copies", &invent(Plan { mistakes_max: 10, seed: 5, ..PLAN }), &least);
}
