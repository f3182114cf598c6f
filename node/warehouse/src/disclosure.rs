//! Finds the patients whose data a result discloses, for their audit trails (AUD-1).
//!
//! Hidden columns carry the record keys of each row's patients from the table to the result, so a
//! patient is recorded exactly when a returned row came from that patient's data. A statistic over
//! enough patients drops the keys. Where keys cannot be carried, every patient whose rows reach
//! that point is recorded, so an unrecognised query shape records too many patients, never too few.

#![expect(clippy::wildcard_enum_match_arm, reason = "unknown plans record all of their input")]

mod keys;

use std::cell::Cell;
use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::common::{Column, DFSchema, ScalarValue};
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::logical_expr::logical_plan::{
    Aggregate, Distinct, DistinctOn, Filter, Join, LogicalPlan, Projection, Subquery,
    SubqueryAlias, Union, Window,
};
use datafusion::logical_expr::{Expr, ExprSchemable as _, ScalarUDF, lit};
use node_lake::protection::Protection;
use node_lake::shape::PATIENT_KEY;

use self::keys::{Keys, Record};
use crate::fold;
use crate::grouped::{COUNTS, STATISTICS_FUNCTIONS, columns_of};
use crate::protected::ProtectedTable;

pub(crate) use self::keys::Patients;

/// Functions, in addition to `COUNTS` and `STATISTICS_FUNCTIONS`, whose result contains no value
/// from another row.
const HARMLESS: &[&str] = &[
    "bool_and",
    "bool_or",
    "cume_dist",
    "dense_rank",
    "grouping",
    "ntile",
    "percent_rank",
    "rank",
    "row_number",
];
/// Functions that are statistics over numbers and times, but could return a name when applied to
/// text.
const EXTREMES: &[&str] = &["min", "max", "approx_percentile_cont", "percentile_cont"];
/// Window functions that return their first argument from another row.
const VALUE_WINDOW_FUNCTIONS: &[&str] = &["lag", "lead", "first_value", "last_value", "nth_value"];

/// A plan with its hidden columns.
struct TracedPlan {
    plan: LogicalPlan,
    keys: Vec<Column>,
}

impl TracedPlan {
    fn key_columns(&self) -> impl Iterator<Item = Expr> {
        self.keys.iter().cloned().map(Expr::Column)
    }

    /// Projects the given columns, followed by the hidden ones.
    fn project(self, mut columns: Vec<Expr>) -> Result<Self> {
        columns.extend(self.key_columns());
        let plan = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(self.plan))?);
        Ok(Self { plan, keys: self.keys })
    }
}

/// Rewrites the plan of one query.
pub(crate) struct Tracer {
    patients: Patients,
    names: Cell<u64>,
}

impl Tracer {
    pub(crate) const fn new(patients: Patients) -> Self {
        Self { patients, names: Cell::new(0) }
    }

    /// Returns the plan with hidden key columns after its own columns.
    pub(crate) fn carry_keys(&self, plan: &LogicalPlan) -> Result<LogicalPlan> {
        let traced = self.trace(plan)?;
        if traced.keys.is_empty() {
            return Ok(traced.plan);
        }
        Ok(traced.project(columns_of(plan))?.plan)
    }

    /// Returns the plan, rewritten to record every patient whose rows it reads.
    pub(crate) fn record_at_tables(&self, plan: LogicalPlan) -> Result<LogicalPlan> {
        let recorded = plan.transform_up_with_subqueries(|node| match patient_key(&node)? {
            Some(key) => {
                self.record(TracedPlan { plan: node, keys: vec![key] }).map(Transformed::yes)
            }
            None => Ok(Transformed::no(node)),
        });
        Ok(recorded?.data)
    }

    fn record(&self, input: TracedPlan) -> Result<LogicalPlan> {
        if input.keys.is_empty() {
            return Ok(input.plan);
        }
        let record = ScalarUDF::from(Record::new(self.patients.clone()));
        let predicate = record.call(input.key_columns().collect());
        Ok(LogicalPlan::Filter(Filter::try_new(predicate, Arc::new(input.plan))?))
    }

    /// Appends an expression to `columns` under a new hidden name.
    fn hide(&self, expression: Expr, columns: &mut Vec<Expr>) -> Column {
        let name = format!("__patients_{}", self.names.replace(self.names.get() + 1));
        columns.push(expression.alias(&name));
        Column::new_unqualified(name)
    }

    fn trace(&self, plan: &LogicalPlan) -> Result<TracedPlan> {
        match plan {
            LogicalPlan::TableScan(_) => self.table(plan),
            LogicalPlan::Projection(projection) => {
                self.trace(&projection.input)?.project(self.expressions(&projection.expr)?)
            }
            LogicalPlan::SubqueryAlias(named) => {
                let TracedPlan { plan, keys } = self.trace(&named.input)?;
                let qualify = |key: Column| Column::new(Some(named.alias.clone()), key.name);
                let plan = SubqueryAlias::try_new(Arc::new(plan), named.alias.clone())?;
                let keys = keys.into_iter().map(qualify).collect();
                Ok(TracedPlan { plan: LogicalPlan::SubqueryAlias(plan), keys })
            }
            LogicalPlan::Filter(_) | LogicalPlan::Sort(_) | LogicalPlan::Limit(_) => {
                let mut keys = Vec::new();
                let plan = plan.clone().map_children(|input| {
                    let input = self.trace(&input)?;
                    keys = input.keys;
                    Ok(Transformed::yes(input.plan))
                })?;
                Ok(TracedPlan { plan: plan.data, keys })
            }
            LogicalPlan::Join(join) => self.join(join),
            LogicalPlan::Union(union) => self.union(union),
            LogicalPlan::Window(window) => self.window(window),
            LogicalPlan::Aggregate(aggregate) => {
                let is_count =
                    |value: &Expr| function(value).is_some_and(|(name, _)| COUNTS.contains(&name));
                if aggregate.group_expr.is_empty() && aggregate.aggr_expr.iter().all(is_count) {
                    return Ok(TracedPlan { plan: plan.clone(), keys: Vec::new() });
                }
                self.groups(&aggregate.input, &aggregate.group_expr, &aggregate.aggr_expr)
            }
            LogicalPlan::Distinct(Distinct::All(input)) => {
                self.groups(input, &columns_of(input), &[])
            }
            LogicalPlan::Distinct(Distinct::On(distinct)) => {
                let input = self.trace(&distinct.input)?;
                let mut columns = self.expressions(&distinct.select_expr)?;
                let keys = input.key_columns().map(|key| self.hide(key, &mut columns)).collect();
                let (on, order) = (distinct.on_expr.clone(), distinct.sort_expr.clone());
                let plan = DistinctOn::try_new(on, columns, order, Arc::new(input.plan))?;
                Ok(TracedPlan { plan: LogicalPlan::Distinct(Distinct::On(plan)), keys })
            }
            _ => Ok(TracedPlan { plan: self.record_at_tables(plan.clone())?, keys: Vec::new() }),
        }
    }

    fn table(&self, scan: &LogicalPlan) -> Result<TracedPlan> {
        let Some(key) = patient_key(scan)? else {
            return Ok(TracedPlan { plan: scan.clone(), keys: Vec::new() });
        };
        let mut columns = columns_of(scan);
        let keys = vec![self.hide(Expr::Column(key), &mut columns)];
        let plan = Projection::try_new(columns, Arc::new(scan.clone()))?;
        Ok(TracedPlan { plan: LogicalPlan::Projection(plan), keys })
    }

    fn join(&self, join: &Join) -> Result<TracedPlan> {
        let (left, right) = (self.trace(&join.left)?, self.trace(&join.right)?);
        let plan = Join::try_new(
            Arc::new(left.plan),
            Arc::new(right.plan),
            join.on.clone(),
            join.filter.clone(),
            join.join_type,
            join.join_constraint,
            join.null_equality,
            join.null_aware,
        )?;
        // A semi join returns no columns from one side, so drop that side's key columns.
        let keys = left.keys.into_iter().chain(right.keys);
        let keys = keys.filter(|key| plan.schema.has_column(key)).collect();
        Ok(TracedPlan { plan: LogicalPlan::Join(plan), keys })
    }

    fn union(&self, union: &Union) -> Result<TracedPlan> {
        let traced = union.inputs.iter().map(|input| self.trace(input));
        let traced = traced.collect::<Result<Vec<_>>>()?;
        let width = traced.iter().map(|input| input.keys.len()).max().unwrap_or(0);
        let nothing = || lit(ScalarValue::Utf8View(None));
        let keys: Vec<Column> = (0..width).map(|_| self.hide(nothing(), &mut Vec::new())).collect();
        let mut inputs = Vec::new();
        for (original, input) in union.inputs.iter().zip(traced) {
            let mut columns = columns_of(original);
            let own = input.key_columns().chain(std::iter::repeat_with(nothing));
            columns.extend(own.zip(&keys).map(|(own, key)| own.alias(&key.name)));
            let plan = Projection::try_new(columns, Arc::new(input.plan))?;
            inputs.push(Arc::new(LogicalPlan::Projection(plan)));
        }
        Ok(TracedPlan { plan: LogicalPlan::Union(Union::try_new_with_loose_types(inputs)?), keys })
    }

    fn groups(&self, input: &LogicalPlan, by: &[Expr], values: &[Expr]) -> Result<TracedPlan> {
        let is_statistic = values.iter().all(|value| is_statistic(value, input.schema()));
        let (input, mut values) = (self.trace(input)?, self.expressions(values)?);
        let list = |key| self.hide(fold::call(Keys::new(is_statistic), vec![key]), &mut values);
        let keys = input.key_columns().map(list).collect();
        let plan = Aggregate::try_new(Arc::new(input.plan), self.expressions(by)?, values)?;
        Ok(TracedPlan { plan: LogicalPlan::Aggregate(plan), keys })
    }

    fn window(&self, window: &Window) -> Result<TracedPlan> {
        let input = self.trace(&window.input)?;
        let (mut columns, mut keys) = (self.expressions(&window.window_expr)?, input.keys.clone());
        let mut records_all = false;
        for value in &window.window_expr {
            match value.clone().unalias() {
                _ if is_statistic(value, window.input.schema()) => {}
                Expr::WindowFunction(mut call)
                    if VALUE_WINDOW_FUNCTIONS.contains(&call.fun.name())
                        && call.params.null_treatment.is_none() =>
                {
                    // These functions return a value from another row. Apply the same function to
                    // the hidden key column to find that row's patient.
                    let offset = call.params.args.get(1).cloned();
                    for key in input.key_columns() {
                        call.params.args = [key].into_iter().chain(offset.clone()).collect();
                        keys.push(self.hide(Expr::WindowFunction(call.clone()), &mut columns));
                    }
                }
                _ => records_all = true,
            }
        }
        let input = if records_all { self.record(input)? } else { input.plan };
        Ok(TracedPlan {
            plan: LogicalPlan::Window(Window::try_new(columns, Arc::new(input))?),
            keys,
        })
    }

    /// Rewrites expressions whose values may reach the result, so that their scalar subqueries
    /// record their patients.
    fn expressions(&self, expressions: &[Expr]) -> Result<Vec<Expr>> {
        let rewrite = |expression: &Expr| {
            let rewritten = expression.clone().transform_up(|one| match one {
                Expr::ScalarSubquery(inner) => {
                    Ok(Transformed::yes(Expr::ScalarSubquery(self.subquery(inner)?)))
                }
                other => Ok(Transformed::no(other)),
            });
            Ok(rewritten?.data)
        };
        expressions.iter().map(rewrite).collect()
    }

    fn subquery(&self, mut inner: Subquery) -> Result<Subquery> {
        let plan = if inner.outer_ref_columns.is_empty() {
            let recorded = self.record(self.trace(&inner.subquery)?)?;
            let columns = columns_of(&inner.subquery);
            LogicalPlan::Projection(Projection::try_new(columns, Arc::new(recorded))?)
        } else if returns_statistics(&inner.subquery) {
            return Ok(inner);
        } else {
            self.record_at_tables(LogicalPlan::clone(&inner.subquery))?
        };
        inner.subquery = Arc::new(plan);
        Ok(inner)
    }
}

/// Returns the `patient_key` column if the plan is a scan of a patient table.
pub(crate) fn patient_key(plan: &LogicalPlan) -> Result<Option<Column>> {
    let LogicalPlan::TableScan(scan) = plan else { return Ok(None) };
    let provider = source_as_provider(&scan.source)?;
    let protection = provider.downcast_ref::<ProtectedTable>().and_then(|one| one.table.protection);
    let key = || Column::new(Some(scan.table_name.clone()), PATIENT_KEY);
    Ok(protection.is_some_and(Protection::is_per_patient).then(key))
}

/// The name and the arguments of an aggregate or window function.
fn function(value: &Expr) -> Option<(&str, &[Expr])> {
    match value {
        Expr::Alias(alias) => function(&alias.expr),
        Expr::AggregateFunction(call) => Some((call.func.name(), &call.params.args)),
        Expr::WindowFunction(call) => Some((call.fun.name(), &call.params.args)),
        _ => None,
    }
}

fn is_statistic(value: &Expr, input: &DFSchema) -> bool {
    let Some((name, arguments)) = function(value) else { return false };
    let is_measured = |argument: &Expr| {
        argument.get_type(input).is_ok_and(|kind: DataType| kind.is_numeric() || kind.is_temporal())
    };
    [COUNTS, STATISTICS_FUNCTIONS, HARMLESS].iter().any(|names| names.contains(&name))
        || EXTREMES.contains(&name) && arguments.iter().all(is_measured)
}

fn returns_statistics(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Projection(projection) => {
            let has_subquery = |one: &Expr| {
                one.exists(|part| Ok(matches!(part, Expr::ScalarSubquery(_)))).unwrap_or(true)
            };
            !projection.expr.iter().any(has_subquery) && returns_statistics(&projection.input)
        }
        LogicalPlan::Aggregate(all) => {
            all.group_expr.is_empty()
                && all.aggr_expr.iter().all(|value| is_statistic(value, all.input.schema()))
        }
        _ => false,
    }
}
