//! Computes a historical census from the journal when the live state no longer contains all
//! encounters for that time. The result is the same as if none had been evicted (FAC-8). The caller
//! reads the journal.

use schema_types::facility::{BedKey, BedStatus};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use crate::census::{Series, census, census_series};
use crate::command::{Read, Reply};
use crate::decide::series_of;
use crate::event::Event;
use crate::evolve::evolve;
use crate::locations::{Site, referenced_locations, visits};
use crate::state::State;

/// The state accumulated while replaying a journal: the encounters that were active during the
/// requested interval.
#[derive(Debug, Clone)]
pub struct HistoricalCensus {
    facility: EntityId,
    census_query: CensusQuery,
    state: State,
}

#[derive(Debug, Clone, Copy)]
enum CensusQuery {
    At(Timestamp),
    Series(Series),
}

impl HistoricalCensus {
    /// Starts a replay for a query that returned [`Reply::InJournal`]. Returns `None` if `read` is
    /// not a historical census query.
    #[must_use]
    pub fn new(facility: EntityId, read: &Read) -> Option<Self> {
        let census_query = match read {
            Read::Census { at } => CensusQuery::At((*at)?),
            Read::CensusSeries { from, to, step_micros } => {
                CensusQuery::Series(series_of(*from, *to, *step_micros).ok()?)
            }
            Read::State
            | Read::BedBoard
            | Read::Resource(_)
            | Read::ResourceVersion(..)
            | Read::Resources { .. } => return None,
        };
        Some(Self { facility, census_query, state: State::default() })
    }

    /// Applies the next journal event.
    pub fn apply_event(&mut self, event: &Event) {
        match event {
            Event::StaysLeft { .. } | Event::ResourceStored { .. } => {}
            Event::BedStatusSet { .. } => evolve(&mut self.state, event),
            Event::StayNoted { encounter, stay } => {
                evolve(&mut self.state, event);
                let site = Site(&self.facility);
                let (first, last) = self.census_query.interval();
                let is_there = visits(site, stay)
                    .iter()
                    .any(|visit| visit.from <= last && visit.to.is_none_or(|to| to > first));
                if is_there {
                    return;
                }
                // For an encounter outside the interval, keep only its wards, so that the census
                // still lists those wards.
                for place in referenced_locations(site, stay) {
                    let (room, bed) = (String::new(), String::new());
                    let ward = BedKey { ward: place.ward.clone(), room, bed };
                    self.state.beds.insert(ward, (BedStatus::Ready, Timestamp::MIN));
                }
                let left = self.state.stays.remove(&(stay.patient.clone(), encounter.clone()));
                self.state.movements_total -= left.map_or(0, |left| left.movements.len());
            }
        }
    }

    /// Returns the reply. Call this after the entire journal has been applied.
    #[must_use]
    pub fn to_reply(&self) -> Reply {
        let site = Site(&self.facility);
        match &self.census_query {
            CensusQuery::At(at) => Reply::Census(census(site, &self.state, Some(*at))),
            CensusQuery::Series(series) => {
                Reply::CensusSeries(census_series(site, &self.state, series))
            }
        }
    }
}

impl CensusQuery {
    fn interval(self) -> (Timestamp, Timestamp) {
        match self {
            Self::At(at) => (at, at),
            Self::Series(Series { from, step_micros, points }) => {
                let steps = i64::try_from(points).unwrap_or(i64::MAX);
                (from, from.plus_micros(steps.saturating_mul(step_micros)))
            }
        }
    }
}
