//! Evaluates matching on a data set: finds candidate pairs by blocking, compares them, groups
//! linked records and counts the correct results.

use std::collections::{BTreeMap, BTreeSet};

use actors_matching::{Comparison, Features, Link, Thresholds, Verdict, compare, groups, keys_of};

use crate::people::Labelled;

/// The counts of true positive, false positive and false negative pairs.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Figures {
    pub(crate) right: usize,
    pub(crate) wrong: usize,
    pub(crate) missed: usize,
}

impl Figures {
    pub(crate) fn of(found: &BTreeSet<(usize, usize)>, truth: &BTreeSet<(usize, usize)>) -> Self {
        let right = found.intersection(truth).count();
        Self { right, wrong: found.len() - right, missed: truth.len() - right }
    }

    pub(crate) fn precision(self) -> f64 {
        share(self.right, self.right + self.wrong)
    }

    pub(crate) fn recall(self) -> f64 {
        share(self.right, self.right + self.missed)
    }

    pub(crate) fn f1(self) -> f64 {
        share(2 * self.right, 2 * self.right + self.wrong + self.missed)
    }
}

impl std::fmt::Display for Figures {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (precision, recall, f1) = (self.precision(), self.recall(), self.f1());
        write!(formatter, "precision {precision:.4} recall {recall:.4} F1 {f1:.4}")
    }
}

fn share(part: usize, whole: usize) -> f64 {
    let count = |count: usize| f64::from(u32::try_from(count).unwrap());
    if whole == 0 { 1.0 } else { count(part) / count(whole) }
}

/// The matching results for a data set.
pub(crate) struct Found {
    pub(crate) truth: BTreeSet<(usize, usize)>,
    /// The pairs that share a blocking key.
    pub(crate) candidates: BTreeMap<(usize, usize), Comparison>,
    pub(crate) keys_most: usize,
    features: Vec<Features>,
}

pub(crate) fn pairs_of(groups: impl IntoIterator<Item = Vec<usize>>) -> BTreeSet<(usize, usize)> {
    let mut pairs = BTreeSet::new();
    for group in groups {
        for (at, a) in group.iter().enumerate() {
            pairs.extend(group[at + 1..].iter().map(|b| (*a, *b)));
        }
    }
    pairs
}

pub(crate) fn search(records: &[Labelled]) -> Found {
    let features: Vec<Features> =
        records.iter().map(|record| Features::from(&record.row.person())).collect();
    let (mut blocks, mut people) = (BTreeMap::new(), BTreeMap::new());
    let mut keys_most = 0;
    for (at, (one, record)) in features.iter().zip(records).enumerate() {
        let keys = keys_of(one);
        keys_most = keys_most.max(keys.len());
        for key in keys {
            blocks.entry(key).or_insert_with(Vec::new).push(at);
        }
        people.entry(record.of).or_insert_with(Vec::new).push(at);
    }
    let candidates = pairs_of(blocks.into_values());
    let compared = |(a, b): (usize, usize)| ((a, b), compare(&features[a], &features[b]));
    let candidates = candidates.into_iter().map(compared).collect();
    Found { truth: pairs_of(people.into_values()), candidates, keys_most, features }
}

impl Found {
    /// Returns the fraction of true pairs that blocking finds.
    pub(crate) fn blocking_recall(&self) -> f64 {
        let found = self.truth.iter().filter(|pair| self.candidates.contains_key(pair)).count();
        share(found, self.truth.len())
    }

    /// Returns the pairs whose verdict is at least `least`.
    pub(crate) fn pairs(&self, least: Verdict) -> BTreeSet<(usize, usize)> {
        let thresholds = Thresholds::default();
        let is_found = |one: &Comparison| one.verdict(thresholds) >= least;
        self.candidates.iter().filter(|(_, one)| is_found(one)).map(|(pair, _)| *pair).collect()
    }

    /// Returns the pairs whose verdict is at least `least`, plus the pairs implied by grouping
    /// them.
    pub(crate) fn closed(&self, records: usize, least: Verdict) -> BTreeSet<(usize, usize)> {
        let pairs = self.pairs(least);
        let link = |&(a, b): &(usize, usize)| Link { a, b, score: self.candidates[&(a, b)].score };
        let links: Vec<Link> = pairs.iter().map(link).collect();
        let forbids = |a: usize, b: usize| {
            compare(&self.features[a], &self.features[b]).is_definite_non_match()
        };
        pairs.into_iter().chain(pairs_of(groups(records, &links, forbids))).collect()
    }
}
