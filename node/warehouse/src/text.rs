//! Parses and plans SQL text. Accepts a single `SELECT`. Errors include the position and suggest
//! similar names.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the engine's error enum gains variants over time"
)]

use std::ops::ControlFlow;

use datafusion::common::SchemaError;
use datafusion::error::DataFusionError;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SQLOptions;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast;

use crate::error::WarehouseError;
use crate::limits::TEXT_BYTES_MAX;
use crate::measured;
use crate::position::unknown_name_error;

const ONLY_SELECT: &str =
    "only one SELECT statement is allowed: queries cannot modify data or read or write files";

/// Plans a query. The tables in `withheld` can be read only through the `measure_` and `registry_`
/// table functions, not by name.
///
/// # Errors
/// Returns [`WarehouseError::Text`] if the query is invalid, or [`WarehouseError::NotAllowed`] if
/// it is not a `SELECT`.
pub(crate) async fn plan(
    state: &SessionState,
    text: &str,
    tables: &[String],
    withheld: &[String],
) -> Result<LogicalPlan, WarehouseError> {
    if text.len() > TEXT_BYTES_MAX {
        let reason = format!("the query is longer than {TEXT_BYTES_MAX} bytes");
        return Err(WarehouseError::Text(reason));
    }
    let dialect = state.config_options().sql_parser.dialect;
    let mut statement =
        state.sql_to_statement(text, &dialect).map_err(|error| to_parse_error(&error))?;
    let Statement::Statement(inner) = &mut statement else { return Err(only_select_error()) };
    let ast::Statement::Query(_) = &**inner else { return Err(only_select_error()) };
    if let Some(named) = visited_names(inner).iter().find(|named| withheld.contains(named)) {
        let reason = format!(
            "{named} is available only through measures and registries for this purpose of use: \
             use, for example, FROM registry_diabetes('2026')"
        );
        return Err(WarehouseError::NotAllowed(reason));
    }
    measured::expand_measures(inner, text)?;
    for named in state.resolve_table_references(&statement)? {
        let is_lake = named.schema().is_none_or(|schema| schema == crate::catalog::SCHEMA);
        let name = named.table();
        let is_function = state.table_functions().contains_key(name);
        if is_lake && !is_function && !tables.iter().any(|table| table == name) {
            return Err(unknown_name_error("table", name, tables, text));
        }
    }
    let plan =
        state.statement_to_plan(statement).await.map_err(|error| to_planning_error(error, text))?;
    let only_reads =
        SQLOptions::new().with_allow_ddl(false).with_allow_dml(false).with_allow_statements(false);
    only_reads.verify_plan(&plan).map_err(|_| only_select_error())?;
    Ok(plan)
}

/// Returns the unqualified name of each table that a query refers to.
fn visited_names(statement: &ast::Statement) -> Vec<String> {
    let mut names = Vec::new();
    let _all = ast::visit_relations(statement, |name| {
        let last = name.0.last().and_then(|part| part.as_ident());
        names.extend(last.map(|last| last.value.to_lowercase()));
        ControlFlow::<()>::Continue(())
    });
    names
}

fn only_select_error() -> WarehouseError {
    WarehouseError::NotAllowed(ONLY_SELECT.to_owned())
}

fn to_parse_error(error: &DataFusionError) -> WarehouseError {
    let detail = match error.find_root() {
        DataFusionError::SQL(error, _) => error.to_string(),
        other => other.strip_backtrace(),
    };
    let detail = detail.trim_start_matches("sql parser error: ");
    WarehouseError::Text(format!("cannot parse the statement: {detail}"))
}

/// Converts a planning error into an error that refers to the query text.
fn to_planning_error(error: DataFusionError, text: &str) -> WarehouseError {
    if let DataFusionError::SchemaError(schema, _) = error.find_root()
        && let SchemaError::FieldNotFound { field, valid_fields } = &**schema
    {
        let mut known: Vec<String> =
            valid_fields.iter().map(|column| column.name.clone()).collect();
        known.sort();
        known.dedup();
        return unknown_name_error("column", &field.name, &known, text);
    }
    match WarehouseError::from(error) {
        WarehouseError::Failed(reason) => {
            let reason = reason.trim_start_matches("Error during planning: ").to_owned();
            WarehouseError::Text(reason)
        }
        other => other,
    }
}
