//! Checks the aggregations that turn rows about people into groups.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::common::Column;
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count_distinct;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::logical_plan::{Aggregate, Filter, LogicalPlan, Projection};
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Expr, ScalarUDF, when};

use super::differences::Input;
use super::facts::{Facts, Part};
use super::suppression::EnoughPeople;
use super::{Groups, ONLY_GROUPS, columns_of, not_allowed};
use crate::fold;

/// Counting functions, which may take any argument.
pub(crate) const COUNTS: &[&str] = &["count", "approx_distinct"];
/// Aggregate functions that combine the values of a group instead of exposing an individual's
/// value.
pub(crate) const STATISTICS_FUNCTIONS: &[&str] = &[
    "sum",
    "avg",
    "median",
    "approx_median",
    "stddev",
    "stddev_pop",
    "var",
    "var_pop",
    "corr",
    "covar_samp",
    "covar_pop",
    "regr_slope",
    "regr_intercept",
    "regr_r2",
];

impl Groups {
    /// Checks an aggregation. Groups by person remain per-person rows; other groups are suppressed
    /// if they have too few people.
    pub(super) fn check_aggregate(
        &self,
        input: Part,
        groups: Vec<Expr>,
        values: Vec<Expr>,
    ) -> Result<Part> {
        let mut by = Vec::with_capacity(groups.len());
        for group in groups {
            by.push(self.expression(group, &input)?);
        }
        let Some(person) = input.person.clone() else {
            let plan = Aggregate::try_new(Arc::new(input.plan), by, values)?;
            return Ok(Part::of_groups(LogicalPlan::Aggregate(plan)));
        };
        if by.iter().any(|group| matches!(group, Expr::GroupingSet(_))) {
            let reason = "ROLLUP, CUBE and GROUPING SETS can reveal a small group by subtraction: \
                query each grouping separately";
            return Err(not_allowed(reason));
        }
        if by.iter().any(|group| input.of(group).is_person) {
            return self.by_person(input, by, values, person);
        }
        let mut people = vec![count_distinct(Expr::Column(person.clone()))];
        for value in &values {
            for check in checks(&input, value, &person)? {
                if !people.contains(&check) {
                    people.push(check);
                }
            }
        }
        let (visible, name) = (by.len() + values.len(), |number| format!("__people_{number}"));
        let counts = people.into_iter().enumerate().map(|(at, count)| count.alias(name(at)));
        let all: Vec<Expr> = values.into_iter().chain(counts).collect();
        let plan = LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(input.plan), by, all)?);
        let mut columns = columns_of(&plan);
        let counts = columns.split_off(visible);
        let people_min = i64::try_from(self.people_min).unwrap_or(i64::MAX);
        let enough =
            EnoughPeople::new(people_min, self.suppressed_counter(), Arc::clone(&self.history));
        let enough = ScalarUDF::from(enough);
        let plan = Filter::try_new(enough.call(counts), Arc::new(plan))?;
        let plan = Projection::try_new(columns, Arc::new(LogicalPlan::Filter(plan)))?;
        Ok(Part::of_groups(LogicalPlan::Projection(plan)))
    }

    /// Checks an aggregation with one row per person, such as each person's number of encounters.
    fn by_person(
        &self,
        input: Part,
        mut by: Vec<Expr>,
        values: Vec<Expr>,
        person: Column,
    ) -> Result<Part> {
        let person_column = Expr::Column(person.clone());
        if !by.contains(&person_column) {
            by.push(person_column);
        }
        let mut facts: Vec<Facts> = by.iter().map(|group| input.of(group)).collect();
        for value in &values {
            let call = call(value)?;
            let is_count = COUNTS.contains(&call.func.name());
            let mut is_plain = call.params.filter.is_none();
            for argument in call.params.args.iter().chain(call.params.filter.as_deref()) {
                if !is_count && input.uses_key(argument) {
                    return Err(not_allowed(super::USES_KEY));
                }
                self.check_keys(argument, &input)?;
                is_plain &= is_count || input.is_plain(argument);
            }
            facts.push(Facts { is_plain, ..Facts::default() });
        }
        let plan = LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(input.plan), by, values)?);
        Ok(Part { plan, person: Some(person), facts })
    }
}

fn call(value: &Expr) -> Result<AggregateFunction> {
    match value.clone().unalias() {
        Expr::AggregateFunction(call) => Ok(call),
        _ => Err(not_allowed(ONLY_GROUPS)),
    }
}

/// Returns the expressions that decide whether an aggregate value may be returned: the number of
/// people who contribute to it, the number of people in the group who do not, and a sketch of each
/// aggregated column, which is used to detect differencing attacks (see `differences`).
fn checks(input: &Part, value: &Expr, person: &Column) -> Result<Vec<Expr>> {
    let call = call(value)?;
    let (name, given) = (call.func.name(), &call.params);
    let is_count = COUNTS.contains(&name);
    if given.distinct && STATISTICS_FUNCTIONS.contains(&name) {
        return Err(not_allowed(&format!("{name} cannot take DISTINCT for this purpose of use")));
    }
    if !is_count && !STATISTICS_FUNCTIONS.contains(&name) {
        let reason = format!(
            "{name} can show the value of one person: use count, sum, avg, median \
                              or stddev for this purpose of use"
        );
        return Err(not_allowed(&reason));
    }
    let mut conditions: Vec<Expr> = given.filter.as_deref().cloned().into_iter().collect();
    for condition in &conditions {
        if input.uses_key(condition) {
            return Err(not_allowed(super::USES_KEY));
        }
    }
    for argument in &given.args {
        if super::as_column(argument).is_none() && input.uses_key(argument) {
            return Err(not_allowed(super::USES_KEY));
        }
        if !is_count && !input.is_plain(argument) {
            let reason = format!(
                "{name} takes a column or a sum of columns for this purpose of use: select rows \
                 with WHERE or FILTER (WHERE ...)"
            );
            return Err(not_allowed(&reason));
        }
        if !matches!(argument, Expr::Literal(..)) {
            conditions.push(argument.clone().is_not_null());
        }
    }
    let person = || Expr::Column(person.clone());
    let Some(condition) = conjunction(conditions) else { return Ok(Vec::new()) };
    let behind = when(condition, person()).end()?;
    let mut checks = vec![count_distinct(behind.clone())];
    let computed = given.args.iter().filter(|one| is_count && !input.is_plain(one));
    let computed = computed.filter(|one| super::as_column(one).is_none());
    let choices = computed.map(|one| one.clone().is_not_null());
    if let Some(chosen) = conjunction(choices.chain(given.filter.as_deref().cloned())) {
        checks.push(count_distinct(when(chosen.is_not_true(), person()).end()?));
    }
    let mixed = given.args.iter().filter(|_| !is_count).flat_map(Expr::column_refs);
    for column in mixed.collect::<BTreeSet<_>>() {
        checks.push(fold::call(Input::EMPTY, vec![behind.clone(), Expr::Column(column.clone())]));
    }
    Ok(checks)
}
