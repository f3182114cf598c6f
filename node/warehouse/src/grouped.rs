//! Aggregate-only queries, for purposes of use that do not need patient identities. Only groups are
//! returned, and only those with enough people (small-cell suppression).
//!
//! The plan is checked from its tables upwards. Rows from a table about people carry a person
//! column through every operation until they are grouped. At that point, the people contributing to
//! the group and to each of its values are counted. Any operation that is not known to keep a row
//! tied to its person is denied, so that new query forms cannot bypass the check.

#![expect(clippy::wildcard_enum_match_arm, reason = "unrecognised plan types are denied")]

mod differences;
mod facts;
mod groups;
mod suppression;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::source_as_provider;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::logical_plan::{
    Distinct, Filter, Join, LogicalPlan, Projection, Sort, Subquery, SubqueryAlias, TableScan,
    Union, Window,
};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, JoinType, Operator};
use node_lake::shape::PATIENT_KEY;
use node_lake::tables::RECORD_KEY;

use self::differences::History;
use self::facts::{Facts, Part, as_column};
use crate::error::WarehouseError;
use crate::protected::ProtectedTable;

pub(crate) use self::differences::Histories;
pub(crate) use self::groups::{COUNTS, STATISTICS_FUNCTIONS};

/// The table that lists the records of each person.
const PERSON: &str = "person";
const ONLY_GROUPS: &str = "this purpose of use shows groups, not single people: use count, sum, \
    avg, median or stddev, with GROUP BY for several groups";
const USES_KEY: &str = "keys of people and encounters can be counted, grouped by, and joined with \
    each other, not compared or changed, for this purpose of use";
const UNTIED: &str = "for this purpose of use tables about people are joined by \
                      ON a.patient_key = b.patient_key, inner, left or right";

fn not_allowed(reason: &str) -> DataFusionError {
    DataFusionError::External(Box::new(WarehouseError::NotAllowed(reason.to_owned())))
}

/// Checks and rewrites one aggregate-only query.
#[derive(Debug)]
pub(crate) struct Groups {
    people_min: u64,
    left_out: Arc<AtomicU64>,
    history: Arc<Mutex<History>>,
    /// A counter that gives each table's person column a unique name.
    named: AtomicU64,
}

impl Groups {
    /// Creates a checker that requires groups of at least `people_min` people.
    pub(crate) fn new(people_min: u64, history: Arc<Mutex<History>>) -> Self {
        Self { people_min, history, left_out: Arc::default(), named: AtomicU64::default() }
    }

    /// Returns the counter of suppressed groups, which is final once the plan has run.
    pub(crate) fn suppressed_counter(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.left_out)
    }

    /// Checks the plan and rewrites it to suppress groups with too few people.
    pub(crate) fn enforce_group_limits(&self, plan: LogicalPlan) -> Result<LogicalPlan> {
        let part = self.part(plan)?;
        if part.person.is_some() { Err(not_allowed(ONLY_GROUPS)) } else { Ok(part.plan) }
    }

    fn part(&self, plan: LogicalPlan) -> Result<Part> {
        match plan {
            LogicalPlan::TableScan(scan) => self.table(scan),
            LogicalPlan::EmptyRelation(_) | LogicalPlan::Values(_) => Ok(Part::of_groups(plan)),
            LogicalPlan::SubqueryAlias(named) => self.check_alias(&named),
            LogicalPlan::Projection(projection) => self.projection(projection),
            LogicalPlan::Filter(filter) => {
                let input = self.input(&filter.input)?;
                let predicate = self.expression(filter.predicate, &input)?;
                let plan = Filter::try_new(predicate, Arc::new(input.plan))?;
                Ok(Part {
                    plan: LogicalPlan::Filter(plan),
                    ..input_facts(input.person, input.facts)
                })
            }
            LogicalPlan::Sort(sort) => self.check_sort(sort),
            LogicalPlan::Limit(mut limit) => {
                let input = self.input(&limit.input)?;
                if input.person.is_some() {
                    return Err(not_allowed(ONLY_GROUPS));
                }
                limit.input = Arc::new(input.plan);
                Ok(Part::of_groups(LogicalPlan::Limit(limit)))
            }
            LogicalPlan::Join(join) => self.check_join(join),
            LogicalPlan::Union(union) => self.check_union(&union),
            LogicalPlan::Window(window) => self.window(window),
            LogicalPlan::Distinct(Distinct::All(input)) => {
                let columns = columns_of(&input);
                let input = self.input(&input)?;
                match input.person {
                    None => Ok(Part::of_groups(LogicalPlan::Distinct(Distinct::All(Arc::new(
                        input.plan,
                    ))))),
                    Some(_) => self.check_aggregate(input, columns, Vec::new()),
                }
            }
            LogicalPlan::Aggregate(aggregate) => {
                let input = self.input(&aggregate.input)?;
                self.check_aggregate(input, aggregate.group_expr, aggregate.aggr_expr)
            }
            other => {
                let what = other.display().to_string();
                let what = what.split([':', ' ']).next().unwrap_or_default();
                Err(not_allowed(&format!("{what} is not allowed for this purpose of use")))
            }
        }
    }

    fn input(&self, plan: &Arc<LogicalPlan>) -> Result<Part> {
        self.part(LogicalPlan::clone(plan))
    }

    fn table(&self, scan: TableScan) -> Result<Part> {
        let provider = source_as_provider(&scan.source)?;
        let is_about_people =
            provider.downcast_ref::<ProtectedTable>().map(|one| one.table.is_about_people());
        let has_records = scan.table_name.table() == PERSON;
        let plan = LogicalPlan::TableScan(scan);
        if is_about_people != Some(true) {
            return Ok(Part::of_groups(plan));
        }
        let facts = plan.schema().fields().iter().map(|field| {
            let known = Facts::for_column_name(field.name());
            // The record key identifies one person only in the `person` table; in other tables the
            // column name may mean something else.
            let is_record = has_records && field.name() == RECORD_KEY;
            Facts { is_of_one: known.is_of_one || is_record, ..known }
        });
        let mut facts: Vec<Facts> = facts.collect();
        let mut columns = columns_of(&plan);
        let key = columns.iter().filter_map(as_column).find(|column| column.name == PATIENT_KEY);
        let key =
            key.cloned().ok_or_else(|| not_allowed("this table has no patient_key column"))?;
        let name = format!("__person_{}", self.named.fetch_add(1, Ordering::Relaxed));
        columns.push(Expr::Column(key).alias(&name));
        facts.push(Facts::for_column_name(PATIENT_KEY));
        let plan = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(plan))?);
        Ok(Part { plan, person: Some(Column::new_unqualified(name)), facts })
    }

    fn check_alias(&self, named: &SubqueryAlias) -> Result<Part> {
        let input = self.input(&named.input)?;
        let person = input.person.map(|person| Column::new(Some(named.alias.clone()), person.name));
        let plan = SubqueryAlias::try_new(Arc::new(input.plan), named.alias.clone())?;
        Ok(Part { plan: LogicalPlan::SubqueryAlias(plan), person, facts: input.facts })
    }

    fn projection(&self, projection: Projection) -> Result<Part> {
        let input = self.input(&projection.input)?;
        let mut columns = Vec::with_capacity(projection.expr.len() + 1);
        for expression in projection.expr {
            columns.push(self.expression(expression, &input)?);
        }
        let Some(person) = input.person.clone() else {
            let plan = Projection::try_new(columns, Arc::new(input.plan))?;
            return Ok(Part::of_groups(LogicalPlan::Projection(plan)));
        };
        let person_column = Expr::Column(person.clone());
        if !columns.contains(&person_column) {
            columns.push(person_column);
        }
        let facts = columns.iter().map(|expression| input.of(expression)).collect();
        let plan = Projection::try_new(columns, Arc::new(input.plan))?;
        Ok(Part { plan: LogicalPlan::Projection(plan), person: Some(person), facts })
    }

    fn check_sort(&self, mut sort: Sort) -> Result<Part> {
        let input = self.input(&sort.input)?;
        if input.person.is_some() && sort.fetch.is_some() {
            return Err(not_allowed(ONLY_GROUPS));
        }
        for one in &mut sort.expr {
            one.expr = self.expression(one.expr.clone(), &input)?;
        }
        sort.input = Arc::new(input.plan);
        Ok(Part { plan: LogicalPlan::Sort(sort), ..input_facts(input.person, input.facts) })
    }

    fn check_union(&self, union: &Union) -> Result<Part> {
        let mut parts = Vec::new();
        for input in &union.inputs {
            parts.push((columns_of(input), self.input(input)?));
        }
        if parts.iter().all(|(_, part)| part.person.is_none()) {
            let inputs = parts.into_iter().map(|(_, part)| Arc::new(part.plan)).collect();
            return Ok(Part::of_groups(LogicalPlan::Union(Union::try_new(inputs)?)));
        }
        let name = format!("__person_{}", self.named.fetch_add(1, Ordering::Relaxed));
        let (mut inputs, mut facts) = (Vec::new(), Vec::<Facts>::new());
        for (mut columns, part) in parts {
            let person = part.person.clone().ok_or_else(|| not_allowed(ONLY_GROUPS))?;
            columns.push(Expr::Column(person).alias(&name));
            let known: Vec<Facts> = columns.iter().map(|column| part.of(column)).collect();
            facts = match facts.is_empty() {
                true => known,
                false => facts.iter().zip(&known).map(|(a, b)| either(*a, *b)).collect(),
            };
            let plan = Projection::try_new(columns, Arc::new(part.plan))?;
            inputs.push(Arc::new(LogicalPlan::Projection(plan)));
        }
        let plan = LogicalPlan::Union(Union::try_new(inputs)?);
        Ok(Part { plan, person: Some(Column::new_unqualified(name)), facts })
    }

    fn window(&self, window: Window) -> Result<Part> {
        let input = self.input(&window.input)?;
        let mut expressions = Vec::new();
        let mut facts = input.facts.clone();
        for expression in window.window_expr {
            let inner = expression.clone().unalias();
            let Expr::WindowFunction(call) = &inner else { return Err(not_allowed(ONLY_GROUPS)) };
            let is_of_one = |one: &Expr| input.of(one).is_of_one;
            if input.person.is_some() && !call.params.partition_by.iter().any(is_of_one) {
                let reason = "for this purpose of use a window over people must have PARTITION BY \
                    patient_key, so that one person's value cannot reach another's row";
                return Err(not_allowed(reason));
            }
            for argument in call.params.args.iter().chain(call.params.filter.as_deref()) {
                self.check_keys(argument, &input)?;
            }
            let is_plain = call.params.filter.is_none()
                && call.params.args.iter().all(|argument| input.is_plain(argument));
            facts.push(Facts { is_plain, ..Facts::default() });
            expressions.push(expression);
        }
        let plan = LogicalPlan::Window(Window::try_new(expressions, Arc::new(input.plan))?);
        Ok(Part { plan, person: input.person, facts })
    }

    fn check_join(&self, join: Join) -> Result<Part> {
        let (mut left, mut right) = (self.input(&join.left)?, self.input(&join.right)?);
        let is_tie = |a: &Expr, b: &Expr| left.of(a).is_of_one && right.of(b).is_of_one;
        let equal = join.filter.iter().flat_map(split_conjunction).filter_map(equality_operands);
        let is_tied = join.on.iter().any(|(a, b)| is_tie(a, b))
            || equal.into_iter().any(|(a, b)| is_tie(a, b) || is_tie(b, a));
        let (is_left, is_right) = (left.person.is_some(), right.person.is_some());
        let person = match join.join_type {
            _ if is_left && is_right && !is_tied => return Err(not_allowed(UNTIED)),
            JoinType::Inner | JoinType::Left => left.person.clone().or(right.person.clone()),
            JoinType::Right => right.person.clone().or(left.person.clone()),
            JoinType::LeftSemi | JoinType::LeftAnti if is_left || !is_right => left.person.clone(),
            _ if !is_left && !is_right => None,
            _ => return Err(not_allowed(UNTIED)),
        };
        // On the optional side of an outer join a column may be NULL, so it no longer identifies
        // the person.
        if matches!(join.join_type, JoinType::Left) && is_left {
            right.facts.iter_mut().for_each(|fact| fact.is_person = false);
        }
        if matches!(join.join_type, JoinType::Right) && is_right {
            left.facts.iter_mut().for_each(|fact| fact.is_person = false);
        }
        for (a, b) in &join.on {
            let are_keys = left.of(a).is_key && right.of(b).is_key;
            if !are_keys && (left.uses_key(a) || right.uses_key(b)) {
                return Err(not_allowed(USES_KEY));
            }
        }
        let plan = Join::try_new(
            Arc::new(left.plan),
            Arc::new(right.plan),
            join.on,
            join.filter,
            join.join_type,
            join.join_constraint,
            join.null_equality,
            join.null_aware,
        )?;
        let mut facts = left.facts;
        facts.extend(right.facts);
        facts.truncate(plan.schema.fields().len());
        let filter = plan.filter.clone();
        let part = Part { plan: LogicalPlan::Join(plan), person, facts };
        if let Some(filter) = filter {
            self.check_keys(&filter, &part)?;
        }
        Ok(part)
    }

    /// Checks an expression, including its subqueries.
    fn expression(&self, expression: Expr, input: &Part) -> Result<Expr> {
        let validated = expression.transform_up(|one| match one {
            Expr::ScalarSubquery(nested) => {
                Ok(Transformed::yes(Expr::ScalarSubquery(self.check_subquery(nested, None)?)))
            }
            Expr::Exists(mut exists) => {
                exists.subquery = self.check_subquery(exists.subquery, None)?;
                Ok(Transformed::yes(Expr::Exists(exists)))
            }
            Expr::SetComparison(_) => {
                Err(not_allowed("ANY and ALL are not allowed for this purpose of use"))
            }
            Expr::InSubquery(mut within) => {
                let outer = input.person.is_some().then(|| input.of(&within.expr));
                within.subquery = self.check_subquery(within.subquery, outer)?;
                Ok(Transformed::yes(Expr::InSubquery(within)))
            }
            other => Ok(Transformed::no(other)),
        })?;
        self.check_keys(&validated.data, input)?;
        Ok(validated.data)
    }

    fn check_keys(&self, expression: &Expr, input: &Part) -> Result<()> {
        let is_used = input.person.is_some() && as_column(expression).is_none();
        if is_used && input.uses_key(expression) { Err(not_allowed(USES_KEY)) } else { Ok(()) }
    }

    /// Checks a subquery. It may return per-person rows only if it is used to select people by
    /// their keys.
    fn check_subquery(&self, mut nested: Subquery, outer: Option<Facts>) -> Result<Subquery> {
        if !nested.outer_ref_columns.is_empty() {
            return Err(not_allowed(
                "correlated subqueries are not allowed for this purpose of use: use JOIN",
            ));
        }
        let columns = columns_of(&nested.subquery);
        let part = self.input(&nested.subquery)?;
        if part.person.is_some() {
            let is_chosen = outer.is_some_and(|outer| outer.is_of_one)
                && columns.iter().all(|column| part.of(column).is_of_one);
            if !is_chosen {
                return Err(not_allowed(ONLY_GROUPS));
            }
        }
        let plan = Projection::try_new(columns, Arc::new(part.plan))?;
        nested.subquery = Arc::new(LogicalPlan::Projection(plan));
        Ok(nested)
    }
}

/// Wraps a person column and the columns' privacy properties (`Facts`) in a `Part` with a
/// placeholder plan, to pass them on unchanged.
fn input_facts(person: Option<Column>, facts: Vec<Facts>) -> Part {
    Part { plan: LogicalPlan::default(), person, facts }
}

/// Returns the two sides of an equality.
fn equality_operands(expression: &Expr) -> Option<(&Expr, &Expr)> {
    match expression {
        Expr::BinaryExpr(both) if both.op == Operator::Eq => Some((&both.left, &both.right)),
        _ => None,
    }
}

/// Combines the privacy properties of a column that comes from two inputs, keeping the more
/// restrictive value of each.
const fn either(a: Facts, b: Facts) -> Facts {
    Facts {
        is_key: a.is_key || b.is_key,
        is_of_one: a.is_of_one && b.is_of_one,
        is_person: a.is_person && b.is_person,
        is_plain: a.is_plain && b.is_plain,
    }
}

/// Returns the columns of a plan as expressions.
pub(crate) fn columns_of(plan: &LogicalPlan) -> Vec<Expr> {
    plan.schema().columns().into_iter().map(Expr::Column).collect()
}
