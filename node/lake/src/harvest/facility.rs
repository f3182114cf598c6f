//! How full wards were at each full hour, told anew when a message about the past comes late.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_facility::board::board;
use actors_facility::census::{Series, census_series};
use actors_facility::places::Site;
use schema_types::facility::{FacilityEvent, FacilityState};
use schema_types::ids::EntityId;
use schema_types::time::{MICROS_PER_HOUR, Timestamp};

use super::names::Names;
use crate::limits::{CENSUS_REST_MICROS, CENSUS_ROWS_MAX, CENSUS_SOON_MICROS};
use crate::rows::{Cell, Day, Row};

/// What is still to be told of a hospital's census.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Owed {
    /// Since when it may be another than was told.
    since: Option<Timestamp>,
    /// When long ago was told last.
    past_told_at: Timestamp,
}

impl Owed {
    pub(crate) fn add(&mut self, since: Timestamp) {
        self.since = Some(self.since.map_or(since, |known| known.min(since)));
    }

    pub(crate) const fn since(&self) -> Option<Timestamp> {
        self.since
    }

    /// Since when the census is told now. Of long ago it is told once a while: messages about the
    /// past come in thousands, and each changes all hours that follow.
    pub(crate) fn take(&mut self, now: Timestamp) -> Option<Timestamp> {
        let since = self.since?;
        let soon = now.plus_micros(-CENSUS_SOON_MICROS);
        if since < soon && now.micros_since(self.past_told_at) < CENSUS_REST_MICROS {
            return Some(soon);
        }
        if since < soon {
            self.past_told_at = now;
        }
        self.since.take()
    }

    /// Whether something is owed that can be told now, without any news.
    pub(crate) fn is_due(&self, now: Timestamp) -> bool {
        self.since.is_some() && now.micros_since(self.past_told_at) >= CENSUS_REST_MICROS
    }
}

/// Since when a census may be another than was told.
pub(crate) fn changed_since(event: &FacilityEvent) -> Option<Timestamp> {
    match event {
        // The movement that came last can be of any time.
        FacilityEvent::StayNoted { stay, .. } => {
            let newest = stay.movements.iter().max_by_key(|one| one.arrival);
            newest.map(|movement| movement.at)
        }
        FacilityEvent::BedStatusSet { at, .. } => Some(*at),
        FacilityEvent::StaysLeft { .. } | FacilityEvent::ResourceStored { .. } => None,
    }
}

/// The census of each full hour since a time, and whether [`CENSUS_ROWS_MAX`] allowed all of them.
pub(crate) fn hours(
    (names, facility): (&Names, &EntityId),
    state: &FacilityState,
    (since, now): (Timestamp, Timestamp),
    version: i64,
) -> (Vec<Row>, bool) {
    let since = state.left_until.map_or(since, |left| since.max(left));
    let hour = |at: Timestamp| at.unix_micros().div_euclid(MICROS_PER_HOUR);
    let units: BTreeSet<&str> = state.beds.keys().map(|bed| bed.ward.as_str()).collect();
    let hours_max = CENSUS_ROWS_MAX / i64::try_from(units.len().max(1)).unwrap_or(i64::MAX);
    let (last, first) = (hour(now), hour(since) + 1);
    let is_complete = first >= last.saturating_sub(hours_max);
    let first = first.max(last.saturating_sub(hours_max));
    let Ok(points) = usize::try_from(last + 1 - first) else { return (Vec::new(), true) };
    let from = Timestamp::from_unix_micros(first * MICROS_PER_HOUR);
    let series = Series { from, step_micros: MICROS_PER_HOUR, points };
    let board = board(Site(facility), state);
    let mut beds: BTreeMap<&str, i64> = BTreeMap::new();
    for bed in board.beds.keys() {
        *beds.entry(&bed.ward).or_default() += 1;
    }
    let order = u64::try_from(version).unwrap_or_default();
    let mut rows = Vec::new();
    for census in census_series(Site(facility), state, &series) {
        let Some(at) = census.at else { continue };
        for (unit, occupied) in &census.occupied {
            let (hour, known) = (at.unix_micros().to_string(), beds.get(unit.as_str()).copied());
            rows.push(Row {
                day: Day::of(at),
                key: names.row(&[facility.key(), "census", unit, &hour]),
                order,
                patient: Arc::from(""),
                cells: vec![
                    Cell::Instant(at),
                    Cell::text(facility.key()),
                    Cell::text(unit),
                    Cell::Whole((*occupied).into()),
                    known.map_or(Cell::Empty, Cell::Whole),
                    Cell::Whole(version),
                ],
            });
        }
    }
    (rows, is_complete)
}
