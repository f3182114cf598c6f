//! The query plan: the filter, grouping, outputs and ordering as typed trees. It is built from the
//! parsed clauses. The query text is retained only without literals (PHI-1).

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the parser's enums gain variants between releases"
)]

use std::sync::Arc;

use schema_types::ids::EntityKind;
use schema_types::live::{Column, ColumnSlot, ColumnType, device_slot};
use sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, OrderByExpr, OrderBySort, Value,
};

use crate::aggregate::Grouping;
use crate::answer::OutputColumn;
use crate::compile::functions::has_aggregate;
use crate::compile::{Compiler, of_column};
use crate::error::QueryError;
use crate::limits::{GROUP_KEYS_MAX, ORDERS_MAX, OUTPUTS_MAX, ROWS_DEFAULT, ROWS_MAX};
use crate::names;
use crate::text::{self, Clauses, QueryText, SelectedItem};
use crate::tree::{Any, Truth};

/// A compiled query that can be run repeatedly and by different callers. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Query {
    pub(crate) plan: Arc<QueryPlan>,
}

/// A query as typed trees.
#[derive(Debug)]
pub(crate) struct QueryPlan {
    pub(crate) kind: EntityKind,
    pub(crate) filter: Option<Truth>,
    pub(crate) grouping: Option<Grouping>,
    pub(crate) having: Option<Truth>,
    pub(crate) outputs: Vec<OutputExpression>,
    pub(crate) orders: Vec<SortOrder>,
    pub(crate) limit: usize,
    /// Whether the query may read the `patient` column of devices. If not, that column is withheld.
    pub(crate) reads_wearers: bool,
    /// The text without literals.
    pub(crate) redacted: String,
}

/// An output column and its expression.
#[derive(Debug, Clone)]
pub(crate) struct OutputExpression {
    pub(crate) column: OutputColumn,
    pub(crate) value: Any,
}

#[derive(Debug, Clone)]
pub(crate) struct SortOrder {
    pub(crate) value: Any,
    pub(crate) descending: bool,
}

impl Query {
    /// Parses a query: either a condition such as `news2 >= 7 and unit = "W3"`, or `select ... from
    /// patients where ... group by ... having ... order by ... limit ...`.
    ///
    /// # Errors
    /// Returns [`QueryError::Text`] with the position of the error, or [`QueryError::Limit`].
    pub fn parse(text: &str) -> Result<Self, QueryError> {
        let clauses = text::parse(text)?;
        let plan = plan(clauses, text)?;
        Ok(Self { plan: Arc::new(plan) })
    }

    /// Returns the query text without literals, as recorded in the audit log.
    #[must_use]
    pub fn redacted_text(&self) -> &str {
        &self.plan.redacted
    }

    /// Returns the kind of entity that is queried.
    #[must_use]
    pub fn kind(&self) -> EntityKind {
        self.plan.kind
    }

    /// Returns the columns of the result.
    #[must_use]
    pub fn columns(&self) -> Vec<OutputColumn> {
        self.plan.outputs.iter().map(|output| output.column.clone()).collect()
    }
}

fn plan(clauses: Clauses, text: &str) -> Result<QueryPlan, QueryError> {
    let source = QueryText(text);
    let kind = match &clauses.from {
        None => EntityKind::Patient,
        Some(name) => names::kind(&name.value)
            .ok_or_else(|| source.error("from must name patients, devices or facilities", name))?,
    };
    let mut rows = Compiler::of_rows(kind, source);
    let filter = clauses.filter.as_ref().map(|filter| rows.truth(filter)).transpose()?;
    let mut grouping = grouping(&clauses, kind, source)?;
    let having = match (&clauses.having, grouping.as_mut()) {
        (None, _) => None,
        (Some(having), Some(grouping)) => {
            let mut groups = Compiler::of_rows(kind, source);
            groups.grouping = Some(grouping);
            Some(groups.truth(having)?)
        }
        (Some(having), None) => {
            return Err(source.error("having needs group by or an aggregate", having));
        }
    };
    let mut compiler = Compiler::of_rows(kind, source);
    compiler.grouping = grouping.as_mut();
    let outputs = match &clauses.items {
        Some(items) => items
            .iter()
            .map(|(expression, alias)| output(&mut compiler, expression, alias.as_ref()))
            .collect::<Result<Vec<OutputExpression>, QueryError>>()?,
        None => Vec::new(),
    };
    let outputs = deduplicate_names(outputs);
    let orders = orders(&mut compiler, &clauses.order_by, &outputs, clauses.items.as_deref())?;
    let outputs = match &clauses.items {
        Some(_) => outputs,
        None => default_outputs(kind, [rows.seen, compiler.seen].concat()),
    };
    let limit = limit(clauses.limit.as_ref(), source)?;
    bounded(outputs.len(), OUTPUTS_MAX, "columns")?;
    let redacted = text::without_literals(text);
    let reads_wearers =
        kind == EntityKind::Device && (clauses.items.is_none() || mentions_wearer(text));
    Ok(QueryPlan {
        kind,
        filter,
        grouping,
        having,
        outputs,
        orders,
        limit,
        reads_wearers,
        redacted,
    })
}

/// Returns whether any word of the query names the `patient` column of devices.
fn mentions_wearer(text: &str) -> bool {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let mut columns = words.filter_map(|word| names::column(EntityKind::Device, word));
    columns.any(|column| matches!(column.place, ColumnSlot::Text(device_slot::PATIENT)))
}

fn bounded(count: usize, max: usize, what: &'static str) -> Result<(), QueryError> {
    if count > max { Err(QueryError::Limit { what, max }) } else { Ok(()) }
}

/// Builds the grouping, if any: from `group by`, or a single group if the query uses an aggregate.
fn grouping(
    clauses: &Clauses,
    kind: EntityKind,
    source: QueryText<'_>,
) -> Result<Option<Grouping>, QueryError> {
    let items = clauses.items.as_deref().unwrap_or_default();
    let outputs = items.iter().map(|(expression, _)| expression);
    let ordered = clauses.order_by.iter().map(|order| &order.expr);
    let counted = outputs.chain(&clauses.having).chain(ordered).any(has_aggregate);
    if clauses.group_by.is_empty() && !counted {
        return Ok(None);
    }
    if clauses.items.is_none() {
        let reason = "a query with groups needs a select clause";
        return Err(QueryError::text(reason, 1));
    }
    bounded(clauses.group_by.len(), GROUP_KEYS_MAX, "expressions in group by")?;
    let mut rows = Compiler::of_rows(kind, source);
    let keys = clauses.group_by.iter().map(|key| rows.any(key));
    let keys = keys.collect::<Result<Vec<Any>, QueryError>>()?;
    Ok(Some(Grouping { keys, aggregates: Vec::new() }))
}

fn output(
    compiler: &mut Compiler<'_>,
    expression: &Expr,
    alias: Option<&Ident>,
) -> Result<OutputExpression, QueryError> {
    let value = compiler.any(expression)?;
    let column = column_of(compiler.kind, expression);
    let name = match (alias, &column) {
        (Some(alias), _) => alias.value.clone(),
        (None, Some(column)) if matches!(expression, Expr::Identifier(_)) => column.name.to_owned(),
        (None, _) => text::without_literals(&expression.to_string()),
    };
    let unit = column.filter(|_| matches!(value, Any::Number(_))).map_or("", |column| column.unit);
    let holds = match &value {
        Any::Missing | Any::Number(_) => ColumnType::Number,
        Any::Time(_) => ColumnType::Time,
        Any::Text(_) => ColumnType::Text,
        Any::Word(_, words) => ColumnType::Word(words),
        Any::Truth(_) => ColumnType::Truth,
    };
    Ok(OutputExpression { column: OutputColumn { name, holds, unit }, value })
}

/// Returns the column that an expression outputs, directly or through `sum`, `avg`, `min` or `max`.
fn column_of(kind: EntityKind, expression: &Expr) -> Option<&'static Column> {
    match expression {
        Expr::Identifier(name) if name.quote_style.is_none() => names::column(kind, &name.value),
        Expr::Function(function) => {
            let name = function.name.to_string().to_ascii_lowercase();
            let FunctionArguments::List(list) = &function.args else { return None };
            match list.args.as_slice() {
                [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Identifier(column)))]
                    if ["sum", "avg", "min", "max"].contains(&name.as_str()) =>
                {
                    names::column(kind, &column.value)
                }
                _ => None,
            }
        }
        _ => None,
    }
}

/// Makes output names unique by appending a number to the second and later duplicates.
fn deduplicate_names(mut outputs: Vec<OutputExpression>) -> Vec<OutputExpression> {
    for index in 1..outputs.len() {
        let (before, rest) = outputs.split_at_mut(index);
        let Some(output) = rest.first_mut() else { continue };
        let is_taken = |name: &str| before.iter().any(|one| one.column.name == name);
        let wanted = output.column.name.clone();
        let mut number = 2;
        while is_taken(&output.column.name) {
            output.column.name = format!("{wanted}_{number}");
            number += 1;
        }
    }
    outputs
}

/// Returns the outputs of a query without `select`: the default columns of the entity kind and the
/// columns that the query references.
fn default_outputs(kind: EntityKind, seen: Vec<&'static Column>) -> Vec<OutputExpression> {
    let names: &[&str] = match kind {
        EntityKind::Patient => {
            &["key", "facility", "unit", "bed", "news2", "news2_band", "open_alerts"]
        }
        EntityKind::Device => &["key", "patient", "silent", "battery", "last_heard_at"],
        EntityKind::Facility => &["key", "occupied", "beds", "beds_ready", "beds_dirty"],
    };
    let mut columns: Vec<&Column> =
        names.iter().filter_map(|name| names::column(kind, name)).collect();
    for column in seen {
        if !columns.contains(&column) {
            columns.push(column);
        }
    }
    let output = |column: &Column| OutputExpression {
        column: OutputColumn {
            name: column.name.to_owned(),
            holds: column.holds,
            unit: column.unit,
        },
        value: of_column(column),
    };
    columns.into_iter().map(output).collect()
}

fn orders(
    compiler: &mut Compiler<'_>,
    clauses: &[OrderByExpr],
    outputs: &[OutputExpression],
    items: Option<&[SelectedItem]>,
) -> Result<Vec<SortOrder>, QueryError> {
    bounded(clauses.len(), ORDERS_MAX, "expressions in order by")?;
    let items = items.unwrap_or_default();
    let mut orders = Vec::with_capacity(clauses.len());
    for clause in clauses {
        let descending = match &clause.options.sort {
            None | Some(OrderBySort::Asc) => false,
            Some(OrderBySort::Desc) => true,
            Some(OrderBySort::Using(_)) => {
                return Err(compiler
                    .source
                    .error("this syntax is not supported in queries", &clause.expr));
            }
        };
        if clause.options.nulls_first.is_some() || clause.with_fill.is_some() {
            let reason = "missing values always sort last; order by supports only asc and desc";
            return Err(compiler.source.error(reason, &clause.expr));
        }
        let selected = match &clause.expr {
            Expr::Identifier(name) => {
                items.iter().position(|(_, alias)| alias.as_ref() == Some(name))
            }
            Expr::Value(number) => match &number.value {
                Value::Number(digits, _) => {
                    let index = digits.parse::<usize>().ok().and_then(|place| place.checked_sub(1));
                    Some(index.filter(|index| *index < outputs.len()).ok_or_else(|| {
                        compiler.source.error("there is no such column", &clause.expr)
                    })?)
                }
                _ => None,
            },
            _ => None,
        };
        let value = match selected.and_then(|index| outputs.get(index)) {
            Some(output) => output.value.clone(),
            None => compiler.any(&clause.expr)?,
        };
        orders.push(SortOrder { value, descending });
    }
    Ok(orders)
}

fn limit(limit: Option<&Expr>, source: QueryText<'_>) -> Result<usize, QueryError> {
    let Some(expression) = limit else { return Ok(ROWS_DEFAULT) };
    let number = match expression {
        Expr::Value(value) => match &value.value {
            Value::Number(digits, _) => digits.parse::<usize>().ok(),
            _ => None,
        },
        _ => None,
    };
    match number {
        Some(number) if (1..=ROWS_MAX).contains(&number) => Ok(number),
        Some(_) | None => {
            let reason = format!("expected a number of rows from 1 to {ROWS_MAX}");
            Err(source.error(reason, expression))
        }
    }
}
