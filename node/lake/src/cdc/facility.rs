//! The hourly ward census. Rows are rewritten when a message about the past arrives late.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_facility::board::board;
use actors_facility::census::{Series, census_series};
use actors_facility::locations::Site;
use schema_types::facility::{FacilityEvent, FacilityState};
use schema_types::ids::EntityId;
use schema_types::time::{MICROS_PER_HOUR, Timestamp};

use crate::date::Day;
use crate::limits::{CENSUS_BACKFILL_GAP_MICROS, CENSUS_RECENT_MICROS, CENSUS_ROWS_MAX};
use crate::pseudonyms::Pseudonymiser;
use crate::rows::{Cell, Row};

/// The part of a hospital's census that still has to be written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PendingCensus {
    /// The time from which the written census may be out of date.
    since: Option<Timestamp>,
    /// When census hours older than `CENSUS_RECENT_MICROS` were last rewritten.
    past_told_at: Timestamp,
}

impl PendingCensus {
    pub(crate) fn add(&mut self, since: Timestamp) {
        self.since = Some(self.since.map_or(since, |known| known.min(since)));
    }

    pub(crate) const fn since(&self) -> Option<Timestamp> {
        self.since
    }

    /// Returns the time from which to write the census now. Rewrites of the distant past are
    /// rate-limited, because historical messages arrive in thousands and each changes all later
    /// hours.
    pub(crate) fn take_due_start(&mut self, now: Timestamp) -> Option<Timestamp> {
        let since = self.since?;
        let soon = now.plus_micros(-CENSUS_RECENT_MICROS);
        if since < soon && now.micros_since(self.past_told_at) < CENSUS_BACKFILL_GAP_MICROS {
            return Some(soon);
        }
        if since < soon {
            self.past_told_at = now;
        }
        self.since.take()
    }

    /// Returns whether pending hours can be written now, even without new changes.
    pub(crate) fn is_due(&self, now: Timestamp) -> bool {
        self.since.is_some() && now.micros_since(self.past_told_at) >= CENSUS_BACKFILL_GAP_MICROS
    }
}

/// Returns the time from which an event may change the census.
pub(crate) fn changed_since(event: &FacilityEvent) -> Option<Timestamp> {
    match event {
        // The most recently received ADT event can have any timestamp, so select it by order of
        // arrival. The census may change from that event's time.
        FacilityEvent::StayNoted { stay, .. } => {
            let newest = stay.movements.iter().max_by_key(|one| one.arrival);
            newest.map(|movement| movement.at)
        }
        FacilityEvent::BedStatusSet { at, .. } => Some(*at),
        FacilityEvent::StaysLeft { .. } | FacilityEvent::ResourceStored { .. } => None,
    }
}

/// Returns the census rows for each full hour from `since`, and whether all hours fit within
/// [`CENSUS_ROWS_MAX`].
pub(crate) fn hours(
    names: &Pseudonymiser,
    facility: &EntityId,
    state: &FacilityState,
    since: Timestamp,
    now: Timestamp,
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
