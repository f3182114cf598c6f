//! Protection against differencing attacks. A sum, mean or other statistic is suppressed if it
//! differs from one that the caller already has by the values of too few people, because the
//! difference would reveal those values.
//!
//! The input rows of each statistic are summarised in sketches: fixed-size arrays of hash buckets.
//! A person belongs to one bucket in each half of the sketch, and a bucket is the sum of the hashes
//! of its people's values. Two inputs that differ in `n` people therefore differ in at most `n`
//! buckets of each half.
//!
//! One sketch hashes each value. The other is linear in the values, so it does not change when a
//! subquery adds up the values of each person first.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError};

use crate::fold::Fold;
use crate::limits::{HISTORIES_MAX, HISTORY_STATISTICS_MAX};

/// Buckets in each half of a sketch.
const HALF: usize = 64;
/// Characters of a bucket in the text of a sketch: its index and its sum, in hexadecimal.
const BUCKET_CHARS: usize = 6;
/// Buckets are sums modulo this prime.
const MODULUS: u16 = 65_521;
/// The linear sketch rounds values to six decimal places.
const SCALE: f64 = 1e6;

fn residue(number: u32) -> u16 {
    u16::try_from(number % u32::from(MODULUS)).unwrap_or_default()
}

fn sum(a: u16, b: u16) -> u16 {
    residue(u32::from(a) + u32::from(b))
}

/// Derives a non-zero residue from a hash.
fn nonzero(hasher: &DefaultHasher) -> u16 {
    let [.., low, high] = hasher.finish().to_le_bytes();
    1 + u16::from_le_bytes([low, high]) % (MODULUS - 1)
}

/// A sketch of the input of a statistic.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Sketch([u16; 2 * HALF]);

impl Sketch {
    const EMPTY: Self = Self([0; 2 * HALF]);

    fn plus(&self, other: &Self) -> Self {
        Self(std::array::from_fn(|at| sum(self.0[at], other.0[at])))
    }

    /// One bit for each bucket of the first half that is not empty.
    fn occupied(&self) -> u64 {
        self.0[..HALF].iter().fold(0, |bits, sum| bits << 1 | u64::from(*sum != 0))
    }

    /// Whether the inputs differ in fewer than `people_min` people.
    fn differs_little(&self, other: &Self, people_min: usize) -> bool {
        self.0.chunks(HALF).zip(other.0.chunks(HALF)).all(|(ours, theirs)| {
            let differing = ours.iter().zip(theirs).filter(|(a, b)| a != b);
            differing.take(people_min).count() < people_min
        })
    }

    /// Whether the inputs overlap, and differ in some but fewer than `people_min` people.
    fn is_near(&self, other: &Self, people_min: usize) -> bool {
        self.differs_little(other, people_min)
            && self != other
            && self.0.iter().zip(&other.0).any(|(a, b)| a == b && *a != 0)
    }

    fn merge(&mut self, text: &str) {
        let bucket = |start: usize| {
            let at = usize::from_str_radix(text.get(start..start + 2)?, 16).ok()?;
            Some((at, u16::from_str_radix(text.get(start + 2..start + BUCKET_CHARS)?, 16).ok()?))
        };
        for (at, more) in (0..text.len()).step_by(BUCKET_CHARS).filter_map(bucket) {
            if let Some(known) = self.0.get_mut(at) {
                *known = sum(*known, more);
            }
        }
    }

    fn text(&self) -> String {
        let buckets = self.0.iter().enumerate().filter(|(_, sum)| **sum != 0);
        buckets.fold(String::new(), |mut text, (at, sum)| {
            let _infallible = write!(text, "{at:02x}{sum:04x}");
            text
        })
    }
}

/// The two sketches of a statistic's input rows: one of hashed values, and one linear in the
/// values.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Input {
    values: Sketch,
    linear: Sketch,
}

impl Input {
    pub(super) const EMPTY: Self = Self { values: Sketch::EMPTY, linear: Sketch::EMPTY };

    /// Parses the sketches from the result of [`Fold::text`].
    pub(super) fn sketches(text: &str, people_min: usize) -> [Sketch; 2] {
        let mut input = Self::EMPTY;
        input.merge(text);
        // Zeros leave no trace in the linear sketch, so a large group with few non-zero values
        // would look small. Discard the linear sketch in that case.
        if input.linear.differs_little(&Sketch::EMPTY, people_min) {
            input.linear = Sketch::EMPTY;
        }
        [input.values, input.linear]
    }
}

impl Fold for Input {
    const NAME: &'static str = "input_sketch";

    fn add(&mut self, person: &str, value: f64) {
        let mut hasher = DefaultHasher::new();
        person.hash(&mut hasher);
        let [first, second, ..] = hasher.finish().to_le_bytes();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the remainder is small"
        )]
        let amount = (value * SCALE).round().rem_euclid(f64::from(MODULUS)) as u32;
        let linear = residue(amount * u32::from(nonzero(&hasher)));
        value.to_bits().hash(&mut hasher);
        let hash = nonzero(&hasher);
        for at in [usize::from(first) % HALF, HALF + usize::from(second) % HALF] {
            self.values.0[at] = sum(self.values.0[at], hash);
            self.linear.0[at] = sum(self.linear.0[at], linear);
        }
    }

    fn merge(&mut self, text: &str) {
        let (values, linear) = text.split_once(' ').unwrap_or_default();
        self.values.merge(values);
        self.linear.merge(linear);
    }

    fn text(&self) -> String {
        format!("{} {}", self.values.text(), self.linear.text())
    }

    fn bytes(&self) -> usize {
        0
    }
}

/// The inputs of the latest statistics returned to one caller, each with its occupied buckets.
#[derive(Debug, Default)]
pub(crate) struct History(VecDeque<(u64, Sketch)>);

impl History {
    fn has_near(&self, sketch: &Sketch, people_min: usize) -> bool {
        let occupied = sketch.occupied();
        self.0.iter().any(|(bits, known)| {
            usize::try_from((bits ^ occupied).count_ones()).is_ok_and(|count| count < people_min)
                && known.is_near(sketch, people_min)
        })
    }

    pub(super) fn remember(&mut self, sketch: &Sketch) {
        let entry = (sketch.occupied(), sketch.clone());
        if entry.0 != 0 && !self.0.contains(&entry) {
            if self.0.len() >= 2 * HISTORY_STATISTICS_MAX {
                self.0.pop_front();
            }
            self.0.push_back(entry);
        }
    }

    /// Returns whether the statistics of a group may be returned, and records them if so. `totals`
    /// are the sums of the sketches of the groups returned so far. The totals are checked too,
    /// because subtracting the returned groups from an overall statistic gives the statistic of the
    /// suppressed groups.
    pub(super) fn admit(
        &mut self,
        group: &[Sketch],
        totals: &mut Vec<Sketch>,
        people_min: usize,
    ) -> bool {
        totals.resize(group.len(), Sketch::EMPTY);
        let next: Vec<Sketch> = totals.iter().zip(group).map(|(sum, one)| sum.plus(one)).collect();
        let is_near_another = |one: &Sketch| group.iter().any(|two| one.is_near(two, people_min));
        if group.iter().any(is_near_another)
            || group.iter().chain(&next).any(|one| self.has_near(one, people_min))
        {
            return false;
        }
        for sketch in group {
            self.remember(sketch);
        }
        *totals = next;
        true
    }
}

/// The history of each caller, kept for the lifetime of the process.
#[derive(Debug, Default)]
pub(crate) struct Histories(Mutex<BTreeMap<String, Arc<Mutex<History>>>>);

impl Histories {
    pub(crate) fn of(&self, principal: &str) -> Arc<Mutex<History>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() >= HISTORIES_MAX && !all.contains_key(principal) {
            all.pop_first();
        }
        Arc::clone(all.entry(principal.to_owned()).or_default())
    }
}
