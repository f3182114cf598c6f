//! One connection of a tool: which questions are about the database itself, and which are for the
//! node.

use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};

use datafusion::arrow::datatypes::SchemaRef;
use datafusion::execution::SessionState;
use datafusion::sql::parser::Statement as EngineStatement;
use datafusion::sql::sqlparser::ast::{
    Expr, ObjectName, SelectItem, SetExpr, Statement, Value as SqlValue, visit_expressions,
    visit_expressions_mut, visit_relations,
};
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::Parser;
use node_lake::sql::protocol::{Column, Holds};
use pgwire::api::Type;
use serde_json::Value;

use super::adapt::{adapt, plain_name, usual_name};
use super::catalogue::{Catalogue, LAKE_COLUMNS};
use super::emptiness;
use super::node::{Login, Node, Refused, Told};
use super::statements::{Formality, SETTINGS, formality};
use super::values::type_of_data;
use crate::answer;
use crate::error::WarehouseError;
use crate::text;

/// Who logged in, with what there is for them.
struct Open {
    login: Login,
    catalogue: Catalogue,
}

/// A connection.
pub(super) struct Session {
    node: Arc<Node>,
    open: OnceLock<Open>,
}

/// Where the answer to a statement comes from.
#[derive(Debug, Clone)]
enum Source {
    /// It is for form's sake.
    Formality(Formality),
    /// It is known.
    Known(Vec<Vec<Value>>),
    /// The catalogue here.
    Catalogue(Box<Statement>),
    /// A catalogue query that the engine cannot plan, with the reason. It succeeds only if its
    /// result is provably empty.
    Unplanned(Box<Statement>, String),
    /// The node.
    Node(Box<Statement>),
}

/// A statement that is understood.
#[derive(Debug, Clone)]
pub(super) struct Prepared {
    source: Source,
    pub(super) parameters: Vec<Type>,
    pub(super) columns: Vec<Column>,
}

/// What a statement gives.
pub(super) enum Outcome {
    Formality(Formality),
    Rows(Told),
}

fn wrong(message: impl Into<String>) -> Refused {
    Refused { status: 400, message: message.into() }
}

fn unsupported(reason: &str) -> Refused {
    Refused { status: 422, message: format!("this query is not supported: {reason}") }
}

impl Session {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self { node, open: OnceLock::new() }
    }

    /// Lets somebody in whose token the node takes.
    pub(super) async fn log_in(&self, login: Login, database: &str) -> Result<(), Refused> {
        let told = self.node.ask(&login, LAKE_COLUMNS).await?;
        let catalogue = Catalogue::new(database, &login.user, &told.rows);
        let catalogue = catalogue.map_err(|error| wrong(error.to_string()))?;
        self.open.set(Open { login, catalogue }).map_err(|_| wrong("somebody is logged in"))
    }

    fn open(&self) -> Result<&Open, Refused> {
        self.open.get().ok_or_else(|| Refused { status: 401, message: "nobody logged in".into() })
    }

    /// Understands a statement; `types` are those that the tool gives to parameters.
    pub(super) async fn prepare(
        &self,
        statement: &str,
        types: &[Option<Type>],
    ) -> Result<Prepared, Refused> {
        if let Some(asked) = formality(statement) {
            return Ok(formal(asked));
        }
        let catalogue = &self.open()?.catalogue;
        let parsed = Parser::parse_sql(&PostgreSqlDialect {}, statement);
        let parsed = parsed.map_err(|error| wrong(format!("this cannot be read: {error}")))?;
        let Some(parsed) = parsed.into_iter().next() else {
            return Err(wrong("nothing is asked"));
        };
        if !matches!(parsed, Statement::Query(_)) {
            return Err(wrong("only one SELECT can be asked: nothing is changed here"));
        }
        let state = catalogue.context.state();
        let count = parameters_of(&parsed);
        if is_for_node(&parsed, catalogue) {
            let names: Vec<String> = catalogue.tables.keys().cloned().collect();
            let plan = text::plan(&state, statement, (&names, &[])).await;
            let plan = plan.map_err(|error: WarehouseError| wrong(error.to_string()))?;
            let found = plan.get_parameter_types().unwrap_or_default();
            let type_at = |at: usize| {
                let given =
                    types.get(at).cloned().flatten().filter(|given| *given != Type::UNKNOWN);
                let found = found.get(&format!("${}", at + 1)).cloned().flatten();
                given.or_else(|| found.as_ref().map(type_of_data)).unwrap_or(Type::TEXT)
            };
            let columns = answer::columns(&SchemaRef::new(plan.schema().as_arrow().clone()));
            let parameters = (0..count).map(type_at).collect();
            return Ok(Prepared { source: Source::Node(Box::new(parsed)), parameters, columns });
        }
        let given = |at: usize| types.get(at).cloned().flatten().unwrap_or(Type::TEXT);
        let parameters = (0..count).map(given).collect();
        let mut tried = parsed.clone();
        adapt(&mut tried, catalogue);
        fill(&mut tried, &vec!["NULL".to_owned(); count]);
        match columns(&state, tried).await {
            Ok(columns) => {
                let source = Source::Catalogue(Box::new(parsed));
                Ok(Prepared { source, parameters, columns })
            }
            Err(error) => {
                let columns = named(&parsed).ok_or_else(|| unsupported(&error))?;
                let source = Source::Unplanned(Box::new(parsed), error);
                Ok(Prepared { source, parameters, columns })
            }
        }
    }

    /// Does what a statement asks, with literals for its parameters.
    pub(super) async fn run(
        &self,
        prepared: &Prepared,
        parameters: &[String],
    ) -> Result<Outcome, Refused> {
        let open = self.open()?;
        let columns = prepared.columns.clone();
        match &prepared.source {
            Source::Formality(asked) => Ok(Outcome::Formality(asked.clone())),
            Source::Known(rows) => Ok(Outcome::Rows(Told::local(columns, rows.clone()))),
            Source::Unplanned(statement, reason) => {
                let mut statement = (**statement).clone();
                fill(&mut statement, parameters);
                adapt(&mut statement, &open.catalogue);
                if !Box::pin(emptiness::prove(&statement, &open.catalogue)).await {
                    return Err(unsupported(reason));
                }
                Ok(Outcome::Rows(Told::local(columns, Vec::new())))
            }
            Source::Node(statement) => {
                let mut statement = (**statement).clone();
                fill(&mut statement, parameters);
                let told = self.node.ask(&open.login, &statement.to_string()).await?;
                Ok(Outcome::Rows(told.complete()?))
            }
            Source::Catalogue(statement) => {
                let mut statement = (**statement).clone();
                // Parameters come first: a cast to `regclass` depends on their values.
                fill(&mut statement, parameters);
                adapt(&mut statement, &open.catalogue);
                let failed = |error: &dyn std::error::Error| wrong(error.to_string());
                let context = &open.catalogue.context;
                let statement = EngineStatement::Statement(Box::new(statement));
                let plan = context.state().statement_to_plan(statement).await;
                let frame = context.execute_logical_plan(plan.map_err(|error| failed(&error))?);
                let frame = frame.await.map_err(|error| failed(&error))?;
                let batches = frame.collect().await.map_err(|error| failed(&error))?;
                let mut rows = Vec::new();
                for batch in &batches {
                    rows.extend(answer::rows(batch).map_err(|error| failed(&error))?);
                }
                Ok(Outcome::Rows(Told::local(columns, rows)))
            }
        }
    }
}

fn formal(asked: Formality) -> Prepared {
    let Formality::Show(name) = &asked else {
        let source = Source::Formality(asked);
        return Prepared { source, parameters: Vec::new(), columns: Vec::new() };
    };
    let name = name.trim_end_matches(';').trim_matches('"');
    let value = SETTINGS.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| value);
    let column = Column { name: name.replace(' ', "_"), holds: Holds::Text };
    let source = Source::Known(vec![vec![Value::from(value)]]);
    Prepared { source, parameters: Vec::new(), columns: vec![column] }
}

/// Whether a table of the lake is in it, or one that nobody knows: the node says so better.
fn is_for_node(statement: &Statement, catalogue: &Catalogue) -> bool {
    // What a question names itself is none.
    let mut own: Vec<&str> = Vec::new();
    if let Statement::Query(query) = statement {
        let named = query.with.iter().flat_map(|with| &with.cte_tables);
        own.extend(named.map(|table| table.alias.name.value.as_str()));
    }
    let mut is_lake = false;
    let _all = visit_relations(statement, |name: &ObjectName| {
        let parts: Vec<String> = name
            .0
            .iter()
            .filter_map(|part| part.as_ident().map(|part| part.value.clone()))
            .collect();
        is_lake |= match parts.as_slice() {
            [table] if own.contains(&table.as_str()) => false,
            [table] => catalogue.tables.contains_key(table) || !table.starts_with("pg_"),
            [.., schema, _] => schema == "public",
            [] => false,
        };
        ControlFlow::<()>::Continue(())
    });
    is_lake
}

async fn columns(state: &SessionState, statement: Statement) -> Result<Vec<Column>, String> {
    let statement = EngineStatement::Statement(Box::new(statement));
    let plan = state.statement_to_plan(statement).await.map_err(|error| error.to_string())?;
    // Some of what cannot be answered shows only here.
    state.create_physical_plan(&plan).await.map_err(|error| error.to_string())?;
    let mut columns = answer::columns(&SchemaRef::new(plan.schema().as_arrow().clone()));
    for column in &mut columns {
        column.name = plain_name(&column.name).to_owned();
    }
    Ok(columns)
}

/// The columns of a question as its text names them.
fn named(statement: &Statement) -> Option<Vec<Column>> {
    let Statement::Query(query) = statement else { return None };
    let mut body = &*query.body;
    while let SetExpr::SetOperation { left, .. } = body {
        body = left;
    }
    let SetExpr::Select(select) = body else { return None };
    let name = |item: &SelectItem| match item {
        SelectItem::UnnamedExpr(one) => Some(usual_name(one)),
        SelectItem::ExprWithAlias { alias, .. } => Some(alias.value.clone()),
        SelectItem::ExprWithAliases { .. }
        | SelectItem::QualifiedWildcard(..)
        | SelectItem::Wildcard(_) => None,
    };
    let names = select.projection.iter().filter_map(name);
    Some(names.map(|name| Column { name, holds: Holds::Text }).collect())
}

/// The number of a parameter, from 1.
fn parameter(expression: &Expr) -> Option<usize> {
    let Expr::Value(value) = expression else { return None };
    let SqlValue::Placeholder(name) = &value.value else { return None };
    name.strip_prefix('$')?.parse().ok()
}

fn parameters_of(statement: &Statement) -> usize {
    let mut count = 0;
    let _all = visit_expressions(statement, |one: &Expr| {
        count = count.max(parameter(one).unwrap_or(0));
        ControlFlow::<()>::Continue(())
    });
    count
}

/// Puts literals in the place of parameters.
fn fill(statement: &mut Statement, literals: &[String]) {
    let _all = visit_expressions_mut(statement, |one: &mut Expr| {
        let literal = parameter(one).and_then(|number| literals.get(number.checked_sub(1)?));
        let parser = literal.and_then(|text| {
            Parser::new(&PostgreSqlDialect {}).try_with_sql(text).ok()?.parse_expr().ok()
        });
        if let Some(filled) = parser {
            *one = filled;
        }
        ControlFlow::<()>::Continue(())
    });
}
