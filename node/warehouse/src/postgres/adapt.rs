//! Rewrites the catalogue queries of PostgreSQL clients into SQL that the local engine supports.
//! PostgreSQL system information functions are replaced by their results.

#![expect(clippy::wildcard_enum_match_arm, reason = "the parser's enums gain variants over time")]

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    AccessExpr, Array, BinaryOperator, CastKind, Expr, FunctionArg, FunctionArgExpr,
    FunctionArguments, Ident, ObjectName, ObjectNamePart, Query, Select, SelectItem, SetExpr,
    Statement, Subscript, Value, visit_expressions_mut, visit_relations_mut,
};
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::Parser;

use super::catalogue::Catalogue;
use super::emptiness;
use super::tables::{COLUMNS, FUNCTIONS, TYPES};

/// The prefix of aliases that are generated only to make column names unique.
const UNIQUE_ALIAS_PREFIX: &str = "__";
/// Aggregate functions.
pub(super) const AGGREGATE_FUNCTIONS: &[&str] =
    &["count", "max", "min", "sum", "avg", "string_agg", "array_agg", "bool_or", "bool_and"];

/// Parses an SQL expression.
fn expression(text: &str) -> Option<Expr> {
    Parser::new(&PostgreSqlDialect {}).try_with_sql(text).ok()?.parse_expr().ok()
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn literal(expression: &Expr) -> Option<&str> {
    match expression {
        Expr::Value(value) => match &value.value {
            Value::SingleQuotedString(text) => Some(text),
            _ => None,
        },
        Expr::Nested(inner) | Expr::Cast { expr: inner, .. } => literal(inner),
        _ => None,
    }
}

/// Rewrites a statement into SQL that the local engine supports.
pub(super) fn adapt(statement: &mut Statement, catalogue: &Catalogue) {
    let _all = visit_relations_mut(statement, |name: &mut ObjectName| {
        let is_own = |one: &ObjectNamePart| {
            let name = one.as_ident().map(|name| name.value.to_lowercase());
            name.is_some_and(|name| COLUMNS.iter().any(|(own, _)| *own == name))
        };
        if name.0.len() == 1 && name.0.first().is_some_and(is_own) {
            name.0.insert(0, ObjectNamePart::Identifier(Ident::new("pg_catalog")));
        }
        ControlFlow::<()>::Continue(())
    });
    let _all = visit_expressions_mut(statement, |one: &mut Expr| {
        if let Some(other) = rewrite_expression(one, catalogue) {
            *one = other;
        }
        ControlFlow::<()>::Continue(())
    });
    if let Statement::Query(query) = statement {
        make_names_unique(&mut query.body);
    }
}

fn rewrite_expression(one: &mut Expr, catalogue: &Catalogue) -> Option<Expr> {
    match one {
        Expr::Collate { expr, .. } => Some((**expr).clone()),
        Expr::BinaryOp { op, .. } => {
            if let BinaryOperator::PGCustomBinaryOperator(parts) = op {
                *op = match parts.last().map(String::as_str) {
                    Some("~") => BinaryOperator::PGRegexMatch,
                    Some("!~") => BinaryOperator::PGRegexNotMatch,
                    _ => BinaryOperator::Eq,
                };
            }
            None
        }
        Expr::Cast { kind: CastKind::DoubleColon | CastKind::Cast, expr, data_type, .. } => {
            cast(expr, &data_type.to_string(), catalogue)
        }
        Expr::Function(call) => {
            let name = call.name.0.last()?.as_ident()?.value.to_lowercase();
            let arguments = match &call.args {
                FunctionArguments::List(list) => list.args.iter().filter_map(argument).collect(),
                _ => Vec::new(),
            };
            let known = function(&name, &arguments, catalogue);
            if known.is_none() && call.name.0.len() > 1 {
                call.name.0.drain(..call.name.0.len() - 1);
            }
            known
        }
        Expr::Identifier(name) if name.quote_style.is_none() => {
            let name = name.value.to_lowercase();
            let is_session = ["session_user", "current_user", "current_catalog", "current_role"];
            is_session.contains(&name.as_str()).then(|| function(&name, &[], catalogue))?
        }
        Expr::Like { pattern, escape_char, .. } | Expr::ILike { pattern, escape_char, .. } => {
            let escape = literal(escape_char.as_deref()?).filter(|escape| escape.len() == 1)?;
            **pattern = with_backslash_escape(pattern, escape)?;
            *escape_char = None;
            None
        }
        Expr::AnyOp { left, right, compare_op, .. } => {
            rewrite_as_in_list(left, right, compare_op, false)
        }
        Expr::AllOp { left, right, compare_op } => {
            rewrite_as_in_list(left, right, compare_op, true)
        }
        Expr::CompoundFieldAccess { root, access_chain } => element(root, access_chain),
        Expr::Subquery(query) => rewrite_scalar_subquery(query, catalogue),
        _ => None,
    }
}

/// Returns a LIKE pattern with its escape character replaced by a backslash, the only one that the
/// engine supports. Returns `None` if the escape character is already a backslash.
fn with_backslash_escape(pattern: &Expr, escape: &str) -> Option<Expr> {
    if escape == "\\" {
        return None;
    }
    // A doubled escape character stands for the character itself. A control character takes its
    // place while the single escape characters are replaced.
    let (doubled, escaped) = (escape.repeat(2), format!("\\{escape}"));
    let steps =
        [("\\", "\\\\"), (doubled.as_str(), "\u{1}"), (escape, "\\"), ("\u{1}", escaped.as_str())];
    let text = steps.iter().fold(pattern.to_string(), |text, (from, to)| {
        format!("replace({text}, {}, {})", quoted(from), quoted(to))
    });
    expression(&text)
}

/// Builds a `CASE` expression that maps a name to its OID, or to NULL if the name is unknown.
fn oid_of<'a>(name: &str, known: impl Iterator<Item = (i64, &'a str)>) -> Option<Expr> {
    let cases: Vec<String> =
        known.map(|(oid, name)| format!("WHEN {} THEN {oid}", quoted(name))).collect();
    let name =
        format!("replace(replace(CAST({name} AS VARCHAR), 'public.', ''), 'pg_catalog.', '')");
    expression(&format!("CASE {name} {} END", cases.join(" ")))
}

fn argument(argument: &FunctionArg) -> Option<String> {
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(one)) => Some(one.to_string()),
        _ => None,
    }
}

/// Builds a `CASE` expression that maps an OID to its name.
fn name_of_oid<'a>(by: &str, known: impl Iterator<Item = (i64, &'a str)>) -> Option<Expr> {
    let cases: Vec<String> =
        known.map(|(number, name)| format!("WHEN {number} THEN {}", quoted(name))).collect();
    expression(&format!("CASE {by} {} END", cases.join(" ")))
}

fn type_names() -> impl Iterator<Item = (i64, &'static str)> {
    TYPES.iter().map(|(oid, _, long, ..)| (*oid, *long))
}

/// Rewrites casts to PostgreSQL-specific types, such as the OID aliases `regclass` and `regtype`.
fn cast(inner: &Expr, kind: &str, catalogue: &Catalogue) -> Option<Expr> {
    let kind = kind.to_lowercase().replace("pg_catalog.", "");
    let own = literal(inner).map(|name| {
        let name = name.trim_start_matches("pg_catalog.").trim_start_matches("public.");
        name.trim_matches('"').to_owned()
    });
    let numbered = |known: Vec<(i64, &str)>| {
        let name = own.as_deref()?;
        let number = name.parse::<i64>().ok();
        let found = known.iter().find(|(_, known)| *known == name).map(|(number, _)| *number);
        expression(&number.or(found).unwrap_or(0).to_string())
    };
    match kind.as_str() {
        "regclass" if own.is_some() => numbered(catalogue.table_oids().collect()),
        "regclass" => name_of_oid(&inner.to_string(), catalogue.table_oids()),
        "regproc" if own.is_some() => numbered(FUNCTIONS.to_vec()),
        "regtype" if own.is_some() => numbered(TYPES.iter().map(|one| (one.0, one.1)).collect()),
        "regtype" => name_of_oid(&inner.to_string(), type_names()),
        "oid" | "xid" | "regproc" => expression(&format!("CAST({inner} AS BIGINT)")),
        "name" | "\"char\"" | "text" | "regnamespace" | "regrole" => {
            expression(&format!("CAST({inner} AS VARCHAR)"))
        }
        kind if kind.starts_with("information_schema.") => Some(inner.clone()),
        _ => None,
    }
}

/// Returns the replacement for a PostgreSQL function call, or `None` to leave the call to the
/// engine.
fn function(name: &str, arguments: &[String], catalogue: &Catalogue) -> Option<Expr> {
    let first = || arguments.first().map_or("NULL", String::as_str);
    let text = match name {
        "version" => quoted("PostgreSQL 16.6 (Medulla warehouse)"),
        "current_database" | "current_catalog" => quoted(&catalogue.database),
        "current_schema" => quoted("public"),
        "current_schemas" => "ARRAY['pg_catalog', 'public']".to_owned(),
        "current_user" | "session_user" | "current_role" | "user" | "pg_get_userbyid" => {
            quoted(&catalogue.user)
        }
        "pg_table_is_visible" | "pg_type_is_visible" | "pg_function_is_visible" => {
            "TRUE".to_owned()
        }
        name if name.starts_with("has_") && name.ends_with("_privilege") => {
            let right = arguments.last().map(|right| right.to_lowercase()).unwrap_or_default();
            let may = right.contains("select") || right.contains("usage");
            if may { "TRUE" } else { "FALSE" }.to_owned()
        }
        "pg_is_in_recovery" | "pg_relation_is_publishable" => "FALSE".to_owned(),
        "pg_encoding_to_char" => quoted("UTF8"),
        "format_type" => return name_of_oid(first(), type_names()),
        "to_regtype" => {
            return oid_of(first(), TYPES.iter().map(|one| (one.0, one.1)).chain(type_names()));
        }
        "to_regclass" => return oid_of(first(), catalogue.table_oids()),
        "pg_size_pretty" => format!("concat({}, ' bytes')", first()),
        "pg_tablespace_location" => quoted(""),
        "quote_ident" => first().to_owned(),
        "set_config" => arguments.get(1).cloned()?,
        "current_setting" => {
            let name = first().trim_matches('\'').to_lowercase();
            let known = super::statements::SETTINGS.iter().find(|(known, _)| *known == name);
            quoted(known.map_or("", |(_, value)| value))
        }
        "array_lower" | "array_ndims" => "1".to_owned(),
        "pg_backend_pid"
        | "txid_current"
        | "pg_total_relation_size"
        | "pg_relation_size"
        | "pg_table_size"
        | "pg_database_size" => "CAST(0 AS BIGINT)".to_owned(),
        "array" | "array_to_string" | "obj_description" | "col_description"
        | "shobj_description" | "inet_server_addr" | "inet_client_addr" => {
            "CAST(NULL AS VARCHAR)".to_owned()
        }
        name if name.starts_with("pg_get_") && name != "pg_get_keywords" => {
            "CAST(NULL AS VARCHAR)".to_owned()
        }
        _ => return None,
    };
    expression(&text)
}

/// Rewrites `= ANY (...)` and `<> ALL (...)` over a literal array as `IN` and `NOT IN`.
fn rewrite_as_in_list(
    left: &Expr,
    right: &Expr,
    operator: &BinaryOperator,
    negated: bool,
) -> Option<Expr> {
    let is_usual =
        matches!((operator, negated), (BinaryOperator::Eq, false) | (BinaryOperator::NotEq, true));
    let list = match right {
        Expr::Nested(inner) => return rewrite_as_in_list(left, inner, operator, negated),
        Expr::Array(array) => array.elem.clone(),
        other => {
            let words = literal(other)?.trim_matches(['{', '}']).split(',');
            words.filter_map(|word| expression(&quoted(word))).collect()
        }
    };
    is_usual.then(|| Expr::InList { expr: Box::new(left.clone()), list, negated })
}

/// Evaluates a subscript of a literal array, such as `(ARRAY[...])[1]`.
fn element(root: &Expr, chain: &[AccessExpr]) -> Option<Expr> {
    let list = match root {
        Expr::Nested(inner) => return element(inner, chain),
        Expr::Array(Array { elem, .. }) => elem,
        _ => return None,
    };
    let [AccessExpr::Subscript(Subscript::Index { index })] = chain else { return None };
    let at: usize = index.to_string().parse().unwrap_or(1);
    list.get(at.checked_sub(1)?).cloned()
}

/// Wraps a scalar subquery in an aggregate, because the engine requires proof that it returns a
/// single value.
fn rewrite_scalar_subquery(query: &mut Query, catalogue: &Catalogue) -> Option<Expr> {
    if emptiness::has_empty_table(query, catalogue) {
        return expression("NULL");
    }
    let SetExpr::Select(select) = &mut *query.body else { return None };
    let [SelectItem::UnnamedExpr(selected) | SelectItem::ExprWithAlias { expr: selected, .. }] =
        select.projection.as_mut_slice()
    else {
        return None;
    };
    let is_mixed = match selected {
        Expr::Function(call) => {
            AGGREGATE_FUNCTIONS.contains(&call.name.to_string().to_lowercase().as_str())
        }
        _ => false,
    };
    if !is_mixed {
        *selected = expression(&format!("max({selected})"))?;
        query.order_by = None;
        query.limit_clause = None;
    }
    None
}

/// Makes the column names unique. The engine requires this, but PostgreSQL does not.
fn make_names_unique(body: &mut SetExpr) {
    match body {
        SetExpr::Select(select) => make_select_names_unique(select),
        SetExpr::Query(query) => make_names_unique(&mut query.body),
        SetExpr::SetOperation { left, right, .. } => {
            make_names_unique(left);
            make_names_unique(right);
        }
        _ => {}
    }
}

fn make_select_names_unique(select: &mut Select) {
    let is_wild = |item: &SelectItem| {
        matches!(item, SelectItem::Wildcard(_) | SelectItem::QualifiedWildcard(..))
    };
    let has_all = select.projection.iter().any(is_wild);
    let mut seen = Vec::new();
    for (at, item) in select.projection.iter_mut().enumerate() {
        let (selected, name) = match item {
            SelectItem::UnnamedExpr(one) => (one.clone(), default_column_name(one)),
            SelectItem::ExprWithAlias { expr, alias } => (expr.clone(), alias.value.clone()),
            _ => continue,
        };
        let is_column = matches!(selected, Expr::Identifier(_) | Expr::CompoundIdentifier(_));
        let is_named = matches!(item, SelectItem::ExprWithAlias { .. });
        let is_again = seen.contains(&name);
        seen.push(name.clone());
        if is_again || (!is_named && (has_all || !is_column)) {
            let alias = Ident::with_quote(
                '"',
                format!("{UNIQUE_ALIAS_PREFIX}{at}{UNIQUE_ALIAS_PREFIX}{name}"),
            );
            *item = SelectItem::ExprWithAlias { expr: selected, alias };
        }
    }
}

/// Returns the name that PostgreSQL gives to a column without an alias.
pub(super) fn default_column_name(selected: &Expr) -> String {
    match selected {
        Expr::Identifier(name) => name.value.clone(),
        Expr::CompoundIdentifier(parts) => {
            parts.last().map_or_else(String::new, |name| name.value.clone())
        }
        Expr::Function(call) => call.name.0.last().map_or_else(String::new, ToString::to_string),
        Expr::Case { .. } => "case".to_owned(),
        Expr::Cast { expr, .. } | Expr::Nested(expr) => default_column_name(expr),
        _ => "?column?".to_owned(),
    }
}

/// Strips the prefix that was added to make a column name unique.
pub(super) fn strip_unique_prefix(name: &str) -> &str {
    let rest = name
        .strip_prefix(UNIQUE_ALIAS_PREFIX)
        .and_then(|rest| rest.split_once(UNIQUE_ALIAS_PREFIX));
    rest.filter(|(number, _)| number.parse::<usize>().is_ok()).map_or(name, |(_, name)| name)
}
