//! A client session. Routes each statement either to the local catalogue or to the node.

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
use node_lake::sql::protocol::{Column, ResultColumnType};
use pgwire::api::Type;
use serde_json::Value;

use super::adapt::{adapt, default_column_name, strip_unique_prefix};
use super::catalogue::{Catalogue, LAKE_COLUMNS};
use super::emptiness;
use super::node::{Login, Node, NodeResult, QueryFailure};
use super::statements::{SETTINGS, SessionCommand, parse_session_command};
use super::values::type_of_data;
use crate::error::WarehouseError;
use crate::{results, text};

/// The logged-in user and that user's catalogue.
struct LoggedInState {
    login: Login,
    catalogue: Catalogue,
}

/// The state of a client connection.
pub(super) struct Session {
    node: Arc<Node>,
    open: OnceLock<LoggedInState>,
}

/// The source of a statement's result.
#[derive(Debug, Clone)]
enum Source {
    /// A session command that has no effect.
    Formality(SessionCommand),
    /// Constant rows.
    Known(Vec<Vec<Value>>),
    /// A query on the local catalogue.
    Catalogue(Box<Statement>),
    /// A catalogue query that the engine cannot plan, with the reason. It succeeds only if its
    /// result is provably empty.
    Unplanned(Box<Statement>, String),
    /// A query that is forwarded to the node.
    Node(Box<Statement>),
}

/// A prepared statement.
#[derive(Debug, Clone)]
pub(super) struct Prepared {
    source: Source,
    pub(super) parameters: Vec<Type>,
    pub(super) columns: Vec<Column>,
}

/// The result of a statement.
pub(super) enum Outcome {
    Formality(SessionCommand),
    Rows(NodeResult),
}

fn bad_request(message: impl Into<String>) -> QueryFailure {
    QueryFailure { status: 400, message: message.into() }
}

fn unsupported(reason: &str) -> QueryFailure {
    QueryFailure { status: 422, message: format!("this query is not supported: {reason}") }
}

impl Session {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self { node, open: OnceLock::new() }
    }

    /// Logs a user in if the node accepts the token.
    pub(super) async fn log_in(&self, login: Login, database: &str) -> Result<(), QueryFailure> {
        let response = self.node.run_query(&login, LAKE_COLUMNS).await?;
        let catalogue = Catalogue::new(database, &login.user, &response.rows);
        let catalogue = catalogue.map_err(|error| bad_request(error.to_string()))?;
        self.open
            .set(LoggedInState { login, catalogue })
            .map_err(|_| bad_request("the session is already logged in"))
    }

    fn open(&self) -> Result<&LoggedInState, QueryFailure> {
        self.open.get().ok_or_else(|| QueryFailure { status: 401, message: "not logged in".into() })
    }

    /// Parses and plans a statement. `types` are the parameter types that the client specified.
    pub(super) async fn prepare(
        &self,
        statement: &str,
        types: &[Option<Type>],
    ) -> Result<Prepared, QueryFailure> {
        if let Some(command) = parse_session_command(statement) {
            return Ok(prepare_session_command(command));
        }
        let catalogue = &self.open()?.catalogue;
        let parsed = Parser::parse_sql(&PostgreSqlDialect {}, statement);
        let parsed =
            parsed.map_err(|error| bad_request(format!("cannot parse the statement: {error}")))?;
        let Some(parsed) = parsed.into_iter().next() else {
            return Err(bad_request("the statement is empty"));
        };
        if !matches!(parsed, Statement::Query(_)) {
            return Err(bad_request(
                "only one SELECT statement is allowed: the database is read-only",
            ));
        }
        let state = catalogue.context.state();
        let count = count_parameters(&parsed);
        if is_for_node(&parsed, catalogue) {
            let names: Vec<String> = catalogue.tables.keys().cloned().collect();
            let plan = text::plan(&state, statement, &names, &[]).await;
            let plan = plan.map_err(|error: WarehouseError| bad_request(error.to_string()))?;
            let found = plan.get_parameter_types().unwrap_or_default();
            let type_at = |at: usize| {
                let given =
                    types.get(at).cloned().flatten().filter(|given| *given != Type::UNKNOWN);
                let found = found.get(&format!("${}", at + 1)).cloned().flatten();
                given.or_else(|| found.as_ref().map(type_of_data)).unwrap_or(Type::TEXT)
            };
            let columns = results::columns(&SchemaRef::new(plan.schema().as_arrow().clone()));
            let parameters = (0..count).map(type_at).collect();
            return Ok(Prepared { source: Source::Node(Box::new(parsed)), parameters, columns });
        }
        let given = |at: usize| types.get(at).cloned().flatten().unwrap_or(Type::TEXT);
        let parameters = (0..count).map(given).collect();
        let mut tried = parsed.clone();
        adapt(&mut tried, catalogue);
        substitute_parameters(&mut tried, &vec!["NULL".to_owned(); count]);
        match columns(&state, tried).await {
            Ok(columns) => {
                let source = Source::Catalogue(Box::new(parsed));
                Ok(Prepared { source, parameters, columns })
            }
            Err(error) => {
                let columns = columns_from_text(&parsed).ok_or_else(|| unsupported(&error))?;
                let source = Source::Unplanned(Box::new(parsed), error);
                Ok(Prepared { source, parameters, columns })
            }
        }
    }

    /// Executes a prepared statement. `parameters` are SQL literals.
    pub(super) async fn run(
        &self,
        prepared: &Prepared,
        parameters: &[String],
    ) -> Result<Outcome, QueryFailure> {
        let open = self.open()?;
        let columns = prepared.columns.clone();
        match &prepared.source {
            Source::Formality(command) => Ok(Outcome::Formality(command.clone())),
            Source::Known(rows) => Ok(Outcome::Rows(NodeResult::local(columns, rows.clone()))),
            Source::Unplanned(statement, reason) => {
                let mut statement = (**statement).clone();
                substitute_parameters(&mut statement, parameters);
                adapt(&mut statement, &open.catalogue);
                if !Box::pin(emptiness::prove(&statement, &open.catalogue)).await {
                    return Err(unsupported(reason));
                }
                Ok(Outcome::Rows(NodeResult::local(columns, Vec::new())))
            }
            Source::Node(statement) => {
                let mut statement = (**statement).clone();
                substitute_parameters(&mut statement, parameters);
                let response = self.node.run_query(&open.login, &statement.to_string()).await?;
                Ok(Outcome::Rows(response.complete()?))
            }
            Source::Catalogue(statement) => {
                let mut statement = (**statement).clone();
                // Substitute the parameters first, because a cast to `regclass` depends on their
                // values.
                substitute_parameters(&mut statement, parameters);
                adapt(&mut statement, &open.catalogue);
                let failed = |error: &dyn std::error::Error| bad_request(error.to_string());
                let context = &open.catalogue.context;
                let statement = EngineStatement::Statement(Box::new(statement));
                let plan = context.state().statement_to_plan(statement).await;
                let frame = context.execute_logical_plan(plan.map_err(|error| failed(&error))?);
                let frame = frame.await.map_err(|error| failed(&error))?;
                let batches = frame.collect().await.map_err(|error| failed(&error))?;
                let mut rows = Vec::new();
                for batch in &batches {
                    rows.extend(results::rows(batch).map_err(|error| failed(&error))?);
                }
                Ok(Outcome::Rows(NodeResult::local(columns, rows)))
            }
        }
    }
}

fn prepare_session_command(command: SessionCommand) -> Prepared {
    let SessionCommand::Show(name) = &command else {
        let source = Source::Formality(command);
        return Prepared { source, parameters: Vec::new(), columns: Vec::new() };
    };
    let name = name.trim_end_matches(';').trim_matches('"');
    let value = SETTINGS.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| value);
    let column = Column { name: name.replace(' ', "_"), holds: ResultColumnType::Text };
    let source = Source::Known(vec![vec![Value::from(value)]]);
    Prepared { source, parameters: Vec::new(), columns: vec![column] }
}

/// Returns whether a statement refers to a lake table or to an unknown table. The node reports
/// unknown tables with a better error message.
fn is_for_node(statement: &Statement, catalogue: &Catalogue) -> bool {
    // Common table expressions are not lake tables.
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
    // Some unsupported features are detected only during physical planning.
    state.create_physical_plan(&plan).await.map_err(|error| error.to_string())?;
    let mut columns = results::columns(&SchemaRef::new(plan.schema().as_arrow().clone()));
    for column in &mut columns {
        column.name = strip_unique_prefix(&column.name).to_owned();
    }
    Ok(columns)
}

/// Derives the result columns of a query from its text alone.
fn columns_from_text(statement: &Statement) -> Option<Vec<Column>> {
    let Statement::Query(query) = statement else { return None };
    let mut body = &*query.body;
    while let SetExpr::SetOperation { left, .. } = body {
        body = left;
    }
    let SetExpr::Select(select) = body else { return None };
    let name = |item: &SelectItem| match item {
        SelectItem::UnnamedExpr(one) => Some(default_column_name(one)),
        SelectItem::ExprWithAlias { alias, .. } => Some(alias.value.clone()),
        SelectItem::ExprWithAliases { .. }
        | SelectItem::QualifiedWildcard(..)
        | SelectItem::Wildcard(_) => None,
    };
    let names = select.projection.iter().filter_map(name);
    Some(names.map(|name| Column { name, holds: ResultColumnType::Text }).collect())
}

/// Returns the 1-based number of a parameter placeholder.
fn parameter(expression: &Expr) -> Option<usize> {
    let Expr::Value(value) = expression else { return None };
    let SqlValue::Placeholder(name) = &value.value else { return None };
    name.strip_prefix('$')?.parse().ok()
}

fn count_parameters(statement: &Statement) -> usize {
    let mut count = 0;
    let _all = visit_expressions(statement, |one: &Expr| {
        count = count.max(parameter(one).unwrap_or(0));
        ControlFlow::<()>::Continue(())
    });
    count
}

/// Replaces parameter placeholders with literals.
fn substitute_parameters(statement: &mut Statement, literals: &[String]) {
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
