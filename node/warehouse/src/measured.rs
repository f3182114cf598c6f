//! Expands clinical quality measures and disease registries in a query. `FROM measure_NAME('2026')`
//! is replaced by the query that the definition generates for that period, which is then checked
//! like any other subquery.

#![expect(clippy::wildcard_enum_match_arm, reason = "new parser versions add enum variants")]

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, Ident, ObjectName, Query, Statement, TableAlias,
    TableFactor, Value, VisitMut, VisitorMut,
};
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::Parser;
use node_lake::measures::{self, Period};

use crate::error::WarehouseError;
use crate::position::unknown_name_error;

/// The name prefixes of these table functions.
const KINDS: [&str; 2] = ["measure_", "registry_"];

/// Expands every measure and registry that a query references.
///
/// # Errors
/// Returns [`WarehouseError::Text`] if one does not exist, or if its period is missing or invalid.
pub(crate) fn expand_measures(statement: &mut Statement, text: &str) -> Result<(), WarehouseError> {
    match statement.visit(&mut MeasureExpander { text }) {
        ControlFlow::Break(error) => Err(error),
        ControlFlow::Continue(()) => Ok(()),
    }
}

struct MeasureExpander<'t> {
    text: &'t str,
}

impl VisitorMut for MeasureExpander<'_> {
    type Break = WarehouseError;

    fn post_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<WarehouseError> {
        let (function, arguments, alias) = match factor {
            TableFactor::Table { name, args: Some(given), alias, .. } => (name, &given.args, alias),
            TableFactor::Function { name, args, alias, .. } => (name, &*args, alias),
            _ => return ControlFlow::Continue(()),
        };
        let Some(function) = measure_function_name(function) else {
            return ControlFlow::Continue(());
        };
        let alias = alias.take();
        match self.question(&function, arguments) {
            Ok(question) => {
                let alias = alias.unwrap_or_else(|| TableAlias {
                    explicit: true,
                    name: Ident::new(function),
                    columns: Vec::new(),
                    at: None,
                });
                *factor = TableFactor::Derived {
                    lateral: false,
                    subquery: Box::new(question),
                    alias: Some(alias),
                    sample: None,
                };
                ControlFlow::Continue(())
            }
            Err(error) => ControlFlow::Break(error),
        }
    }
}

/// Returns the function's name if it has a measure or registry prefix.
fn measure_function_name(function: &ObjectName) -> Option<String> {
    let name = function.0.last()?.as_ident()?.value.to_lowercase();
    KINDS.iter().any(|kind| name.starts_with(kind)).then_some(name)
}

impl MeasureExpander<'_> {
    fn question(&self, function: &str, given: &[FunctionArg]) -> Result<Query, WarehouseError> {
        let definition = measures::of_function(function).ok_or_else(|| {
            let known: Vec<String> =
                measures::built_in().iter().map(measures::Definition::function).collect();
            unknown_name_error("measure or registry", function, &known, self.text)
        })?;
        let wrong = |reason: String| WarehouseError::Text(format!("{function}: {reason}"));
        let period = match given {
            [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(value)))] => {
                match &value.value {
                    Value::SingleQuotedString(text) | Value::Number(text, _) => Period::read(text),
                    _ => Err(measures::PeriodError),
                }
            }
            _ => Err(measures::PeriodError),
        };
        let period = period.map_err(|error| wrong(error.to_string()))?;
        let sql = definition.sql(period).map_err(|error| wrong(error.to_string()))?;
        let parser = Parser::new(&PostgreSqlDialect {}).try_with_sql(&sql);
        let question = parser.and_then(|mut parser| parser.parse_query());
        Ok(*question.map_err(|error| wrong(error.to_string()))?)
    }
}
