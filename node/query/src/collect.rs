//! Collects the rows that pass the filter during a scan: either the top rows in sort order, or
//! groups with their aggregates. The full set of rows is never held in memory.

use std::collections::{BTreeMap, BinaryHeap};

use crate::aggregate::{Aggregate, AggregateKind, Grouping};
use crate::error::QueryError;
use crate::limits::QueryLimits;
use crate::members::{Members, PatientKey, Subject};
use crate::plan::QueryPlan;
use crate::rank;
use crate::tree::{Any, Cell, Row};

/// A result row with its sort key.
#[derive(Debug, Clone)]
pub(crate) struct Ranked {
    /// The sort key. It ends with the row's key, which makes it unique.
    pub(crate) rank: Vec<u8>,
    /// The store key of the entity's summary row. Empty for a group, unless the query groups by
    /// entity key.
    pub(crate) row_key: Box<[u8]>,
    /// The patients that the row discloses.
    pub(crate) patients: Vec<PatientKey>,
    pub(crate) cells: Vec<Cell>,
}

impl PartialEq for Ranked {
    fn eq(&self, other: &Self) -> bool {
        self.rank == other.rank
    }
}

impl Eq for Ranked {}

impl PartialOrd for Ranked {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Ranked {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.rank.cmp(&other.rank)
    }
}

/// The first rows in the query's sort order.
#[derive(Debug)]
pub(crate) struct TopRows {
    limit: usize,
    /// A max-heap, so the row that sorts last is on top.
    kept: BinaryHeap<Ranked>,
    scratch: Vec<u8>,
}

impl TopRows {
    pub(crate) fn new(limit: usize) -> Self {
        Self { limit, kept: BinaryHeap::new(), scratch: Vec::new() }
    }

    /// Offers a row. The row is copied only if it is among the top rows so far.
    fn take(
        &mut self,
        plan: &QueryPlan,
        row: &Row<'_>,
        row_key: &[u8],
        patients: impl FnOnce() -> Vec<PatientKey>,
    ) {
        self.scratch.clear();
        for order in &plan.orders {
            push_ranked(&mut self.scratch, &order.value, row, order.descending);
        }
        self.scratch.extend_from_slice(row.key);
        let is_full = self.kept.len() >= self.limit;
        if is_full && self.kept.peek().is_none_or(|last| last.rank <= self.scratch) {
            return;
        }
        let cells = plan.outputs.iter().map(|output| output.value.cell(row)).collect();
        let rank = self.scratch.clone();
        self.keep(Ranked { rank, row_key: row_key.into(), patients: patients(), cells });
    }

    fn keep(&mut self, row: Ranked) {
        self.kept.push(row);
        if self.kept.len() > self.limit {
            self.kept.pop();
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for row in other.kept {
            self.keep(row);
        }
    }

    pub(crate) fn into_sorted(self) -> Vec<Ranked> {
        self.kept.into_sorted_vec()
    }
}

/// Appends an expression's value to a sort key, without copying text unnecessarily.
fn push_ranked(rank: &mut Vec<u8>, value: &Any, row: &Row<'_>, descending: bool) {
    rank::push(rank, &value.cell(row), descending);
}

/// Groups and their aggregates.
#[derive(Debug)]
pub(crate) struct Groups {
    max: usize,
    groups: BTreeMap<Box<[u8]>, GroupRow>,
    scratch: Vec<u8>,
}

#[derive(Debug)]
struct GroupRow {
    keys: Vec<Cell>,
    counters: Vec<AggregateState>,
    members: Members,
    /// See [`Ranked::row_key`].
    row_key: Box<[u8]>,
}

/// The running state of one aggregate.
#[derive(Debug, Clone)]
struct AggregateState {
    count: u64,
    sum: f64,
    extreme: Cell,
    /// The patients who contributed a value. There may be few even in a large group.
    members: Members,
}

impl Groups {
    fn new(max: usize) -> Self {
        Self { max, groups: BTreeMap::new(), scratch: Vec::new() }
    }

    fn take(
        &mut self,
        grouping: &Grouping,
        row: &Row<'_>,
        subject: &Subject<'_>,
    ) -> Result<(), QueryError> {
        self.scratch.clear();
        for key in &grouping.keys {
            push_ranked(&mut self.scratch, key, row, false);
        }
        if let Some(group) = self.groups.get_mut(self.scratch.as_slice()) {
            group.count(grouping, row, subject);
            return Ok(());
        }
        let mut group = GroupRow::new(grouping.keys.iter().map(|key| key.cell(row)), grouping);
        group.count(grouping, row, subject);
        if grouping.is_by_entity() {
            group.row_key = row.key.into();
        }
        self.groups.insert(self.scratch.as_slice().into(), group);
        self.check()
    }

    fn check(&self) -> Result<(), QueryError> {
        if self.groups.len() > self.max {
            return Err(QueryError::Limit { what: "groups", max: self.max });
        }
        Ok(())
    }

    fn merge(&mut self, other: Self, grouping: &Grouping) -> Result<(), QueryError> {
        for (rank, group) in other.groups {
            match self.groups.get_mut(&rank) {
                Some(known) => known.merge(group, grouping),
                None => {
                    self.groups.insert(rank, group);
                }
            }
        }
        self.check()
    }

    /// Converts the groups that pass `having` to sorted result rows.
    fn into_top_rows(
        mut self,
        plan: &QueryPlan,
        grouping: &Grouping,
        limit: usize,
        at: &Row<'_>,
    ) -> (TopRows, u64) {
        if grouping.keys.is_empty() && self.groups.is_empty() {
            // An aggregate over no rows still yields one row, with a count of 0.
            self.groups.insert(Box::default(), GroupRow::new(std::iter::empty(), grouping));
        }
        let mut first = TopRows::new(limit);
        let mut passed = 0;
        for (rank, mut group) in self.groups {
            let row_key = std::mem::take(&mut group.row_key);
            let patients = group.disclosed();
            let cells = group.into_cells(grouping);
            let row = Row { live: None, key: &rank, cells: &cells, ..*at };
            if plan.having.as_ref().is_none_or(|having| having.value(&row) == Some(true)) {
                passed += 1;
                first.take(plan, &row, &row_key, || patients);
            }
        }
        (first, passed)
    }
}

impl GroupRow {
    fn new(keys: impl Iterator<Item = Cell>, grouping: &Grouping) -> Self {
        let counter =
            AggregateState { count: 0, sum: 0.0, extreme: Cell::Missing, members: Members::new() };
        let counters = vec![counter; grouping.aggregates.len()];
        Self { keys: keys.collect(), counters, members: Members::new(), row_key: Box::default() }
    }

    fn count(&mut self, grouping: &Grouping, row: &Row<'_>, subject: &Subject<'_>) {
        self.members.add(subject);
        for (counter, aggregate) in self.counters.iter_mut().zip(&grouping.aggregates) {
            if counter.take(aggregate, row) {
                counter.members.add(subject);
            }
        }
    }

    fn disclosed(&self) -> Vec<PatientKey> {
        let counted = self.counters.iter().flat_map(|counter| counter.members.disclosed());
        let mut patients: Vec<_> =
            self.members.disclosed().iter().chain(counted).cloned().collect();
        patients.sort_unstable();
        patients.dedup();
        patients
    }

    fn merge(&mut self, other: Self, grouping: &Grouping) {
        self.members.merge(other.members);
        let aggregates = grouping.aggregates.iter();
        for ((counter, other), aggregate) in
            self.counters.iter_mut().zip(other.counters).zip(aggregates)
        {
            counter.count += other.count;
            counter.sum += other.sum;
            counter.members.merge(other.members);
            counter.keep_extreme(other.extreme, aggregate.kind);
        }
    }

    fn into_cells(self, grouping: &Grouping) -> Vec<Cell> {
        let results = self.counters.into_iter().zip(&grouping.aggregates);
        let results = results.map(|(counter, aggregate)| counter.result(aggregate.kind));
        self.keys.into_iter().chain(results).collect()
    }
}

impl AggregateState {
    /// Returns whether the row contributed a value.
    fn take(&mut self, aggregate: &Aggregate, row: &Row<'_>) -> bool {
        let has_value = match aggregate.kind {
            AggregateKind::Rows => true,
            AggregateKind::Known => aggregate.argument.cell(row) != Cell::Missing,
            AggregateKind::Sum | AggregateKind::Average => {
                let Any::Number(number) = &aggregate.argument else { return false };
                let Some(number) = number.value(row) else { return false };
                self.sum += number;
                true
            }
            AggregateKind::Least | AggregateKind::Greatest => {
                let cell = aggregate.argument.cell(row);
                let has_value = cell != Cell::Missing;
                self.keep_extreme(cell, aggregate.kind);
                has_value
            }
        };
        self.count += u64::from(has_value);
        has_value
    }

    fn keep_extreme(&mut self, cell: Cell, kind: AggregateKind) {
        let replaces = match (&cell, &self.extreme) {
            (Cell::Missing, _) => false,
            (_, Cell::Missing) => true,
            (Cell::Number(one), Cell::Number(other)) => is_beyond(one, other, kind),
            (Cell::Time(one), Cell::Time(other)) => is_beyond(one, other, kind),
            (Cell::Word(one), Cell::Word(other)) => is_beyond(one, other, kind),
            _ => false,
        };
        if replaces {
            self.extreme = cell;
        }
    }

    fn result(self, kind: AggregateKind) -> Cell {
        match kind {
            AggregateKind::Rows | AggregateKind::Known => Cell::Number(number(self.count)),
            AggregateKind::Sum | AggregateKind::Average if self.count == 0 => Cell::Missing,
            AggregateKind::Sum => Cell::Number(self.sum),
            AggregateKind::Average => Cell::Number(self.sum / number(self.count)),
            AggregateKind::Least | AggregateKind::Greatest => self.extreme,
        }
    }
}

fn is_beyond<T: PartialOrd>(one: &T, other: &T, kind: AggregateKind) -> bool {
    if kind == AggregateKind::Least { one < other } else { one > other }
}

#[expect(clippy::cast_precision_loss, reason = "counts of entities are far below 2^53")]
const fn number(count: u64) -> f64 {
    count as f64
}

/// The partial result for one key range of a scan.
#[derive(Debug)]
pub(crate) struct ScanResult {
    pub(crate) scanned: u64,
    pub(crate) matched: u64,
    /// The patients counted in `matched`. They are tracked because every result reports that count.
    pub(crate) members: Members,
    kept: CollectedRows,
}

#[derive(Debug)]
enum CollectedRows {
    Rows(TopRows),
    Groups(Groups),
}

/// The rows of a query result.
#[derive(Debug)]
pub(crate) struct AnswerRows {
    pub(crate) rows: Vec<Ranked>,
    pub(crate) truncated: bool,
}

impl ScanResult {
    pub(crate) fn new(plan: &QueryPlan, limits: QueryLimits) -> Self {
        let kept = match plan.grouping {
            None => CollectedRows::Rows(TopRows::new(plan.limit.min(limits.rows_max))),
            Some(_) => CollectedRows::Groups(Groups::new(limits.groups_max)),
        };
        Self { scanned: 0, matched: 0, members: Members::new(), kept }
    }

    /// Applies the filter to a row and collects it if it matches.
    pub(crate) fn take(
        &mut self,
        plan: &QueryPlan,
        row: &Row<'_>,
        subject: &Subject<'_>,
    ) -> Result<(), QueryError> {
        self.scanned += 1;
        if plan.filter.as_ref().is_some_and(|filter| filter.value(row) != Some(true)) {
            return Ok(());
        }
        self.matched += 1;
        self.members.add(subject);
        match (&mut self.kept, &plan.grouping) {
            (CollectedRows::Rows(first), _) => {
                first.take(plan, row, row.key, || Vec::from_iter(subject.key()));
                Ok(())
            }
            (CollectedRows::Groups(groups), Some(grouping)) => groups.take(grouping, row, subject),
            (CollectedRows::Groups(_), None) => Ok(()),
        }
    }

    pub(crate) fn merge(&mut self, other: Self, plan: &QueryPlan) -> Result<(), QueryError> {
        self.scanned += other.scanned;
        self.matched += other.matched;
        self.members.merge(other.members);
        match (&mut self.kept, other.kept, &plan.grouping) {
            (CollectedRows::Rows(first), CollectedRows::Rows(other), _) => {
                first.merge(other);
                Ok(())
            }
            (CollectedRows::Groups(groups), CollectedRows::Groups(other), Some(grouping)) => {
                groups.merge(other, grouping)
            }
            (CollectedRows::Rows(_) | CollectedRows::Groups(_), _, _) => Ok(()),
        }
    }

    /// Returns the result rows. `at` supplies the query time for conditions on groups.
    pub(crate) fn into_answer_rows(
        self,
        plan: &QueryPlan,
        limits: QueryLimits,
        at: &Row<'_>,
    ) -> AnswerRows {
        let limit = plan.limit.min(limits.rows_max);
        let (first, all) = match (self.kept, &plan.grouping) {
            (CollectedRows::Groups(groups), Some(grouping)) => {
                groups.into_top_rows(plan, grouping, limit, at)
            }
            (CollectedRows::Rows(first), _) => (first, self.matched),
            (CollectedRows::Groups(_), None) => (TopRows::new(limit), 0),
        };
        let rows = first.into_sorted();
        let truncated = u64::try_from(rows.len()).is_ok_and(|shown| shown < all);
        AnswerRows { rows, truncated }
    }
}
