//! Adaptive batch sizing, which limits the time that the store spends on one batch. A store whose
//! cost is mainly per row gets smaller batches. A store with a high fixed cost keeps large batches,
//! because small ones would take as long and commit less.

use crate::limits::{BATCH_COST_AGE_MICROS_MAX, BATCH_MICROS_TARGET, BATCH_UNITS_MAX};

/// The number of size classes. Batch sizes are grouped by power of two.
const CLASSES: usize = BATCH_UNITS_MAX.ilog2() as usize + 1;
/// The smallest size class. The limit never falls below 32 units (one unit is the writes of one
/// command).
const CLASS_MIN: usize = 5;

/// The recent cost of batches in one size class.
#[derive(Debug, Clone, Copy)]
struct BatchCost {
    nanos_per_unit: u64,
    at_micros: u64,
}

/// The batch size limit and the measurements on which it is based.
#[derive(Debug)]
pub(super) struct BatchTime {
    class: usize,
    seen: [Option<BatchCost>; CLASSES],
    /// The time at which the previous batch completed.
    ended_micros: u64,
}

impl Default for BatchTime {
    fn default() -> Self {
        Self { class: CLASSES - 1, seen: [None; CLASSES], ended_micros: 0 }
    }
}

impl BatchTime {
    pub(super) const fn units_max(&self) -> usize {
        1 << self.class
    }

    /// Updates the limit from a batch that became durable. Times are from the monotonic clock.
    pub(super) fn record_batch(&mut self, units: usize, began_micros: u64, now_micros: u64) {
        // Exclude the time spent waiting for the previous batch.
        let before = std::mem::replace(&mut self.ended_micros, now_micros);
        let micros = now_micros.saturating_sub(began_micros.max(before));
        let class = (units.next_power_of_two().ilog2() as usize).min(CLASSES - 1);
        let nanos = micros.saturating_mul(1_000) / units.max(1) as u64;
        let nanos = self.cost(class, now_micros).map_or(nanos, |known| (known * 3 + nanos) / 4);
        self.seen[class] = Some(BatchCost { nanos_per_unit: nanos, at_micros: now_micros });

        let usual_micros = nanos.saturating_mul(units as u64) / 1_000;
        let is_cheaper = |one: u64, other: u64| one.saturating_mul(5) < other.saturating_mul(4);
        let larger = self.cost(class + 1, now_micros);
        let smaller = class.checked_sub(1).and_then(|class| self.cost(class, now_micros));
        let gains_by_size = smaller.is_some_and(|smaller| is_cheaper(nanos, smaller));
        let may_grow = usual_micros * 2 <= BATCH_MICROS_TARGET
            || larger
                .map_or(gains_by_size || class == CLASS_MIN, |larger| is_cheaper(larger, nanos));
        if may_grow {
            self.class = self.class.max(class + 1).min(CLASSES - 1);
        } else if usual_micros > BATCH_MICROS_TARGET && class > CLASS_MIN {
            self.class = if gains_by_size { class } else { class - 1 };
        }
    }

    fn cost(&self, class: usize, now_micros: u64) -> Option<u64> {
        let seen = (*self.seen.get(class)?)?;
        let is_fresh = now_micros.saturating_sub(seen.at_micros) < BATCH_COST_AGE_MICROS_MAX;
        is_fresh.then_some(seen.nanos_per_unit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a saturated store with the given cost per batch and per unit. Returns the median
    /// batch size and the units per second.
    fn served(bound: &mut BatchTime, batch_micros: u64, unit_micros: u64) -> (usize, u64) {
        let (first, mut now, mut sizes) = (bound.ended_micros, bound.ended_micros, Vec::new());
        for _ in 0..2_000 {
            let (units, began) = (bound.units_max().min(500), now);
            now += batch_micros + unit_micros * units as u64;
            bound.record_batch(units, began, now);
            sizes.push(units);
        }
        sizes.sort_unstable();
        let units = sizes.iter().sum::<usize>() as u64;
        (sizes[sizes.len() / 2], units * 1_000_000 / (now - first))
    }

    #[test]
    fn a_high_per_row_cost_gives_small_batches() {
        let (units, rate) = served(&mut BatchTime::default(), 2_000, 300);
        assert_eq!(units, 64, "21 ms, not 152");
        assert!(rate > 2_900, "{rate} of 3,289");
    }

    #[test]
    fn a_slow_disk_keeps_large_batches() {
        let (units, rate) = served(&mut BatchTime::default(), 100_000, 10);
        assert_eq!(units, 500);
        assert!(rate > 4_600, "{rate} of 4,761");
    }

    #[test]
    fn the_limit_adapts_when_store_costs_change() {
        let mut bound = BatchTime::default();
        assert_eq!(served(&mut bound, 200, 5).0, 500);
        assert_eq!(served(&mut bound, 2_000, 1_000).0, 32);
        assert_eq!(served(&mut bound, 100_000, 10).0, 500);
    }
}
