//! Proves that a catalogue query has no rows, without planning all of it.
//!
//! Clients query indexes, constraints, domains and similar objects using PostgreSQL features that
//! the engine lacks. A lake has no such objects, so the correct result is empty. The proof needs a
//! table that every result row depends on. The result is empty if none of that table's rows matches
//! the query's conditions on it.

#![expect(clippy::wildcard_enum_match_arm, reason = "the parser's enums gain variants over time")]

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, GroupByExpr, JoinOperator, Query, Select, SetExpr, SetOperator,
    Statement, TableFactor, TableWithJoins, Visit as _, Visitor,
};

use super::adapt::AGGREGATE_FUNCTIONS;
use super::catalogue::Catalogue;

/// Decides whether a table has no row that passes the given conditions.
type Probe<'a> = dyn FnMut(&TableFactor, &[&Expr]) -> bool + 'a;

/// Returns whether a query requires a row from a catalogue table that is empty.
pub(super) fn has_empty_table(query: &Query, catalogue: &Catalogue) -> bool {
    is_empty(query, &mut |table, _| is_empty_table(table, catalogue))
}

/// Whether the result of a statement is provably empty.
pub(super) async fn prove(statement: &Statement, catalogue: &Catalogue) -> bool {
    let Statement::Query(query) = statement else { return false };
    let text = |table: &TableFactor, conditions: &[&Expr]| {
        (table.to_string(), conditions.iter().map(ToString::to_string).collect::<Vec<_>>())
    };
    let mut probes = BTreeSet::new();
    is_empty(query, &mut |table, conditions| {
        probes.insert(text(table, conditions));
        false
    });
    let mut empty = BTreeSet::new();
    for probe in probes {
        if has_no_match(catalogue, &probe.0, &probe.1).await {
            empty.insert(probe);
        }
    }
    is_empty(query, &mut |table, conditions| {
        is_empty_table(table, catalogue) || empty.contains(&text(table, conditions))
    })
}

/// Whether no row of a table passes those conditions that can be evaluated on it alone.
async fn has_no_match(catalogue: &Catalogue, table: &str, conditions: &[String]) -> bool {
    let mut usable = vec!["TRUE".to_owned()];
    for condition in conditions {
        if Box::pin(count(catalogue, table, condition)).await.is_some() {
            usable.push(format!("({condition})"));
        }
    }
    Box::pin(count(catalogue, table, &usable.join(" AND "))).await == Some(0)
}

/// The number of matching rows; `None` if the engine cannot evaluate the condition on the table.
async fn count(catalogue: &Catalogue, table: &str, condition: &str) -> Option<usize> {
    let sql = format!("SELECT 1 AS one FROM {table} WHERE {condition}");
    let batches = catalogue.context.sql(&sql).await.ok()?.collect().await.ok()?;
    Some(batches.iter().map(|batch| batch.num_rows()).sum())
}

fn table_name(table: &TableFactor) -> Option<String> {
    let TableFactor::Table { name, args: None, .. } = table else { return None };
    Some(name.0.last()?.as_ident()?.value.to_lowercase())
}

fn is_empty_table(table: &TableFactor, catalogue: &Catalogue) -> bool {
    table_name(table).is_some_and(|name| catalogue.empty.contains(name.as_str()))
}

fn is_empty(query: &Query, probe: &mut Probe<'_>) -> bool {
    let Some(with) = &query.with else { return is_empty_body(&query.body, probe) };
    // Common table expressions hide catalogue tables of the same name.
    let mut defined: Vec<(String, bool)> = Vec::new();
    let mut resolve = |defined: &[(String, bool)], table: &TableFactor, conditions: &[&Expr]| {
        let name = table_name(table);
        match defined.iter().find(|(defined, _)| Some(defined) == name.as_ref()) {
            Some((_, is_empty)) => *is_empty,
            None => probe(table, conditions),
        }
    };
    for cte in &with.cte_tables {
        let has_no_rows = !with.recursive
            && is_empty(&cte.query, &mut |table, conditions| resolve(&defined, table, conditions));
        defined.push((cte.alias.name.value.to_lowercase(), has_no_rows));
    }
    is_empty_body(&query.body, &mut |table, conditions| resolve(&defined, table, conditions))
}

/// Returns whether a query body is provably empty. Both sides of a set operation are always
/// visited, so that [`prove`] learns of every table that it needs to check.
fn is_empty_body(body: &SetExpr, probe: &mut Probe<'_>) -> bool {
    match body {
        SetExpr::Query(query) => is_empty(query, probe),
        SetExpr::SetOperation { op, left, right, .. } => {
            let (left, right) = (is_empty_body(left, probe), is_empty_body(right, probe));
            left && (right || *op != SetOperator::Union)
        }
        SetExpr::Select(select) if !has_total_row(select) => {
            let mut conditions = Vec::new();
            select.selection.iter().for_each(|all| conjuncts(all, &mut conditions));
            select.from.iter().any(|from| is_empty_join(from, &conditions, probe))
        }
        _ => false,
    }
}

/// Whether a select may return a row even without input, as an ungrouped aggregate does.
fn has_total_row(select: &Select) -> bool {
    let GroupByExpr::Expressions(keys, modifiers) = &select.group_by else { return true };
    if !keys.is_empty() {
        let is_set = |key: &Expr| {
            matches!(key, Expr::GroupingSets(_) | Expr::Rollup(_) | Expr::Cube(_) | Expr::Tuple(_))
        };
        return !modifiers.is_empty() || keys.iter().any(is_set);
    }
    select.having.is_some() || select.projection.visit(&mut OwnAggregate { depth: 0 }).is_break()
}

/// A syntax tree visitor that stops at the first aggregate call outside a subquery.
struct OwnAggregate {
    depth: usize,
}

impl Visitor for OwnAggregate {
    type Break = ();

    fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expression: &Expr) -> ControlFlow<()> {
        if self.depth == 0 && is_aggregate(expression) {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }
}

fn is_aggregate(expression: &Expr) -> bool {
    let Expr::Function(call) = expression else { return false };
    let name = call.name.0.last().map(ToString::to_string).unwrap_or_default().to_lowercase();
    let is_statistic = ["stddev", "var", "corr", "covar", "regr_", "bit_", "every"]
        .iter()
        .any(|prefix| name.starts_with(prefix));
    call.over.is_none()
        && (AGGREGATE_FUNCTIONS.contains(&name.as_str())
            || name.ends_with("agg")
            || is_statistic
            || !call.within_group.is_empty())
}

fn conjuncts<'a>(condition: &'a Expr, found: &mut Vec<&'a Expr>) {
    match condition {
        Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
            conjuncts(left, found);
            conjuncts(right, found);
        }
        Expr::Nested(inner) => conjuncts(inner, found),
        other => found.push(other),
    }
}

fn is_empty_join(from: &TableWithJoins, conditions: &[&Expr], probe: &mut Probe<'_>) -> bool {
    let mut required = vec![&from.relation];
    for join in &from.joins {
        match join.join_operator {
            JoinOperator::Join(_) | JoinOperator::Inner(_) | JoinOperator::CrossJoin(_) => {
                required.push(&join.relation);
            }
            JoinOperator::Left(_) | JoinOperator::LeftOuter(_) => {}
            JoinOperator::Right(_) | JoinOperator::RightOuter(_) => required = vec![&join.relation],
            _ => required.clear(),
        }
    }
    required.into_iter().any(|table| match table {
        TableFactor::Table { args: None, .. } => probe(table, conditions),
        TableFactor::Derived { subquery, .. } => is_empty(subquery, probe),
        TableFactor::NestedJoin { table_with_joins, alias: None } => {
            is_empty_join(table_with_joins, conditions, probe)
        }
        _ => false,
    })
}
