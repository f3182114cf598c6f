//! Questions asked for a purpose that needs nobody's identity: only groups are shown, and only
//! those of enough people.
//!
//! The plan is gone through from its tables upwards. Rows of a table about people carry the person
//! with them, through whatever a question does with them, until they are grouped; there the people
//! behind the group and behind each of its values are counted. What is not known to keep a row with
//! its person is refused, so that a new way of asking is no way around.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "plans of kinds that are not known are refused"
)]

mod differences;
mod enough;
mod facts;
mod groups;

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
use self::facts::{Facts, Part, bare};
use crate::error::WarehouseError;
use crate::protected::ProtectedTable;

pub(crate) use self::differences::Histories;
pub(crate) use self::groups::{COUNTS, MIXES};

/// The table with each record of a person.
const PERSON: &str = "person";
const ONLY_GROUPS: &str = "this purpose of use shows groups, not single people: use count, sum, \
 avg, \
                           median or stddev, with GROUP BY where you want several";
const USES_KEY: &str = "keys of people and stays can be counted, grouped by, and joined with each \
                        other, not compared or changed, for this purpose of use";
const UNTIED: &str = "for this purpose of use tables about people are joined by \
                      ON a.patient_key = b.patient_key, inner, left or right";

fn refused(reason: &str) -> DataFusionError {
    DataFusionError::External(Box::new(WarehouseError::NotAllowed(reason.to_owned())))
}

/// Judges one question.
#[derive(Debug)]
pub(crate) struct Groups {
    people_min: u64,
    left_out: Arc<AtomicU64>,
    history: Arc<Mutex<History>>,
    /// How many tables were named, for a name of its own for the people of each.
    named: AtomicU64,
}

impl Groups {
    /// Groups of at least so many people.
    pub(crate) fn new(people_min: u64, history: Arc<Mutex<History>>) -> Self {
        Self { people_min, history, left_out: Arc::default(), named: AtomicU64::default() }
    }

    /// How many groups were left out, once the plan has run.
    pub(crate) fn left_out(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.left_out)
    }

    /// The plan without groups of too few people.
    pub(crate) fn judge(&self, plan: LogicalPlan) -> Result<LogicalPlan> {
        let part = self.part(plan)?;
        if part.person.is_some() { Err(refused(ONLY_GROUPS)) } else { Ok(part.plan) }
    }

    fn part(&self, plan: LogicalPlan) -> Result<Part> {
        match plan {
            LogicalPlan::TableScan(scan) => self.table(scan),
            LogicalPlan::EmptyRelation(_) | LogicalPlan::Values(_) => Ok(Part::of_groups(plan)),
            LogicalPlan::SubqueryAlias(named) => self.renamed(&named),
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
            LogicalPlan::Sort(sort) => self.sorted(sort),
            LogicalPlan::Limit(mut limit) => {
                let input = self.input(&limit.input)?;
                if input.person.is_some() {
                    return Err(refused(ONLY_GROUPS));
                }
                limit.input = Arc::new(input.plan);
                Ok(Part::of_groups(LogicalPlan::Limit(limit)))
            }
            LogicalPlan::Join(join) => self.joined(join),
            LogicalPlan::Union(union) => self.united(&union),
            LogicalPlan::Window(window) => self.window(window),
            LogicalPlan::Distinct(Distinct::All(input)) => {
                let columns = columns_of(&input);
                let input = self.input(&input)?;
                match input.person {
                    None => Ok(Part::of_groups(LogicalPlan::Distinct(Distinct::All(Arc::new(
                        input.plan,
                    ))))),
                    Some(_) => self.grouped(input, columns, Vec::new()),
                }
            }
            LogicalPlan::Aggregate(aggregate) => {
                let input = self.input(&aggregate.input)?;
                self.grouped(input, aggregate.group_expr, aggregate.aggr_expr)
            }
            other => {
                let what = other.display().to_string();
                let what = what.split([':', ' ']).next().unwrap_or_default();
                Err(refused(&format!("{what} cannot be asked for this purpose of use")))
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
            let known = Facts::named(field.name());
            // A record is of one person; in other tables the name can mean anything.
            let is_record = has_records && field.name() == RECORD_KEY;
            Facts { is_of_one: known.is_of_one || is_record, ..known }
        });
        let mut facts: Vec<Facts> = facts.collect();
        let mut columns = columns_of(&plan);
        let key = columns.iter().filter_map(bare).find(|column| column.name == PATIENT_KEY);
        let key =
            key.cloned().ok_or_else(|| refused("this table does not say whom it is about"))?;
        let name = format!("__person_{}", self.named.fetch_add(1, Ordering::Relaxed));
        columns.push(Expr::Column(key).alias(&name));
        facts.push(Facts::named(PATIENT_KEY));
        let plan = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(plan))?);
        Ok(Part { plan, person: Some(Column::new_unqualified(name)), facts })
    }

    fn renamed(&self, named: &SubqueryAlias) -> Result<Part> {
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

    fn sorted(&self, mut sort: Sort) -> Result<Part> {
        let input = self.input(&sort.input)?;
        if input.person.is_some() && sort.fetch.is_some() {
            return Err(refused(ONLY_GROUPS));
        }
        for one in &mut sort.expr {
            one.expr = self.expression(one.expr.clone(), &input)?;
        }
        sort.input = Arc::new(input.plan);
        Ok(Part { plan: LogicalPlan::Sort(sort), ..input_facts(input.person, input.facts) })
    }

    fn united(&self, union: &Union) -> Result<Part> {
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
            let person = part.person.clone().ok_or_else(|| refused(ONLY_GROUPS))?;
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
            let Expr::WindowFunction(call) = &inner else { return Err(refused(ONLY_GROUPS)) };
            let is_of_one = |one: &Expr| input.of(one).is_of_one;
            if input.person.is_some() && !call.params.partition_by.iter().any(is_of_one) {
                let reason = "a window over people has PARTITION BY patient_key for this purpose \
                              of use, so that nobody's value reaches another's row";
                return Err(refused(reason));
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

    fn joined(&self, join: Join) -> Result<Part> {
        let (mut left, mut right) = (self.input(&join.left)?, self.input(&join.right)?);
        let is_tie = |a: &Expr, b: &Expr| left.of(a).is_of_one && right.of(b).is_of_one;
        let equal = join.filter.iter().flat_map(split_conjunction).filter_map(equated);
        let is_tied = join.on.iter().any(|(a, b)| is_tie(a, b))
            || equal.into_iter().any(|(a, b)| is_tie(a, b) || is_tie(b, a));
        let (is_left, is_right) = (left.person.is_some(), right.person.is_some());
        let person = match join.join_type {
            _ if is_left && is_right && !is_tied => return Err(refused(UNTIED)),
            JoinType::Inner | JoinType::Left => left.person.clone().or(right.person.clone()),
            JoinType::Right => right.person.clone().or(left.person.clone()),
            JoinType::LeftSemi | JoinType::LeftAnti if is_left || !is_right => left.person.clone(),
            _ if !is_left && !is_right => None,
            _ => return Err(refused(UNTIED)),
        };
        // A column names the person only where it is always there.
        if matches!(join.join_type, JoinType::Left) && is_left {
            right.facts.iter_mut().for_each(|fact| fact.is_person = false);
        }
        if matches!(join.join_type, JoinType::Right) && is_right {
            left.facts.iter_mut().for_each(|fact| fact.is_person = false);
        }
        for (a, b) in &join.on {
            let are_keys = left.of(a).is_key && right.of(b).is_key;
            if !are_keys && (left.uses_key(a) || right.uses_key(b)) {
                return Err(refused(USES_KEY));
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

    /// An expression with what is asked within it judged as well.
    fn expression(&self, expression: Expr, input: &Part) -> Result<Expr> {
        let judged = expression.transform_up(|one| match one {
            Expr::ScalarSubquery(asked) => {
                Ok(Transformed::yes(Expr::ScalarSubquery(self.asked_within(asked, None)?)))
            }
            Expr::Exists(mut exists) => {
                exists.subquery = self.asked_within(exists.subquery, None)?;
                Ok(Transformed::yes(Expr::Exists(exists)))
            }
            Expr::SetComparison(_) => Err(refused("ANY and ALL are not asked for this purpose")),
            Expr::InSubquery(mut within) => {
                let outer = input.person.is_some().then(|| input.of(&within.expr));
                within.subquery = self.asked_within(within.subquery, outer)?;
                Ok(Transformed::yes(Expr::InSubquery(within)))
            }
            other => Ok(Transformed::no(other)),
        })?;
        self.check_keys(&judged.data, input)?;
        Ok(judged.data)
    }

    fn check_keys(&self, expression: &Expr, input: &Part) -> Result<()> {
        let is_used = input.person.is_some() && bare(expression).is_none();
        if is_used && input.uses_key(expression) { Err(refused(USES_KEY)) } else { Ok(()) }
    }

    /// A question within another. Its rows can be about single people only where they choose among
    /// people by their keys.
    fn asked_within(&self, mut asked: Subquery, outer: Option<Facts>) -> Result<Subquery> {
        if !asked.outer_ref_columns.is_empty() {
            return Err(refused(
                "a question within another stands alone for this purpose: use JOIN",
            ));
        }
        let columns = columns_of(&asked.subquery);
        let part = self.input(&asked.subquery)?;
        if part.person.is_some() {
            let is_chosen = outer.is_some_and(|outer| outer.is_of_one)
                && columns.iter().all(|column| part.of(column).is_of_one);
            if !is_chosen {
                return Err(refused(ONLY_GROUPS));
            }
        }
        let plan = Projection::try_new(columns, Arc::new(part.plan))?;
        asked.subquery = Arc::new(LogicalPlan::Projection(plan));
        Ok(asked)
    }
}

/// Facts that go on as they were.
fn input_facts(person: Option<Column>, facts: Vec<Facts>) -> Part {
    Part { plan: LogicalPlan::default(), person, facts }
}

/// The two sides of an equation.
fn equated(expression: &Expr) -> Option<(&Expr, &Expr)> {
    match expression {
        Expr::BinaryExpr(both) if both.op == Operator::Eq => Some((&both.left, &both.right)),
        _ => None,
    }
}

/// What is known of a column that comes from two places.
const fn either(a: Facts, b: Facts) -> Facts {
    Facts {
        is_key: a.is_key || b.is_key,
        is_of_one: a.is_of_one && b.is_of_one,
        is_person: a.is_person && b.is_person,
        is_plain: a.is_plain && b.is_plain,
    }
}

/// The columns of a plan by name.
pub(crate) fn columns_of(plan: &LogicalPlan) -> Vec<Expr> {
    plan.schema().columns().into_iter().map(Expr::Column).collect()
}
