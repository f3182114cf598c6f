//! The mixed workload of the `fhir` benchmark: create, read, update, search and delete, as in a
//! typical records application.

use super::population::Draws;

/// An operation of the mixed workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Creates an observation.
    Create,
    /// Reads a resource by its id.
    Read,
    /// Updates an observation that this caller created.
    Update,
    /// Searches for a patient by identifier.
    Find,
    /// Deletes an observation that this caller created.
    Delete,
}

/// The percentage of each operation. There are more creates than deletes, so that there is always
/// something to update.
pub const MIX: [(Step, u64); 5] =
    [(Step::Read, 45), (Step::Create, 25), (Step::Update, 15), (Step::Find, 10), (Step::Delete, 5)];

impl Step {
    /// Returns the operation's name in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Read => "read",
            Self::Update => "update",
            Self::Find => "search",
            Self::Delete => "delete",
        }
    }

    /// Picks the next operation for a caller that has `own` existing resources of its own.
    pub fn draw(draws: &mut Draws, own: usize) -> Self {
        let mut number = draws.below(100);
        for (step, share) in MIX {
            if number < share {
                let needs_own = matches!(step, Self::Update | Self::Delete);
                return if needs_own && own == 0 { Self::Create } else { step };
            }
            number -= share;
        }
        Self::Read
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_sum_to_100_and_are_followed() {
        assert_eq!(MIX.iter().map(|(_, share)| share).sum::<u64>(), 100);
        let mut draws = Draws::new(1, 2);
        let steps: Vec<Step> = (0..10_000).map(|_| Step::draw(&mut draws, 1)).collect();
        for (step, share) in MIX {
            let count = steps.iter().filter(|one| **one == step).count();
            let wanted = usize::try_from(share).unwrap() * 100;
            assert!(count.abs_diff(wanted) < 200, "{step:?}: {count}");
        }
        let first = (0..100).map(|_| Step::draw(&mut draws, 0));
        assert!(first.into_iter().all(|step| !matches!(step, Step::Update | Step::Delete)));
    }
}
