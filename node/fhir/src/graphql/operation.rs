//! A parsed GraphQL query: the selected operation, its variables and the fragments.

use std::collections::BTreeMap;

use graphql_parser::query::{
    Definition, Directive, Document, FragmentDefinition, OperationDefinition, Query, SelectionSet,
    Value as Argument,
};
use node_gateway::error::ApiError;
use schema_types::error_code::ErrorCode;
use serde_json::{Map, Value};

/// Returns an error for an invalid query. `reason` must not contain values from the query.
pub(super) fn invalid_query(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::QueryText, reason.into())
}

/// Parses a GraphQL document.
pub(super) fn parse(text: &str) -> Result<Document<'static, String>, ApiError> {
    if text.trim().is_empty() {
        return Err(invalid_query("the query is missing or empty"));
    }
    // Discard the parser's error message, because it would quote the query text.
    let document = graphql_parser::parse_query::<String>(text);
    let document = document.map_err(|_| invalid_query("the query is not valid GraphQL"))?;
    Ok(document.into_static())
}

/// One operation of a document.
pub(super) struct GraphqlOperation<'a> {
    pub(super) selected: &'a SelectionSet<'static, String>,
    pub(super) fragments: BTreeMap<&'a str, &'a FragmentDefinition<'static, String>>,
    variables: BTreeMap<&'a str, Value>,
}

impl<'a> GraphqlOperation<'a> {
    pub(super) fn new(
        document: &'a Document<'static, String>,
        name: Option<&str>,
        given: &Value,
    ) -> Result<Self, ApiError> {
        let (mut fragments, mut operations) = (BTreeMap::new(), Vec::new());
        for definition in &document.definitions {
            match definition {
                Definition::Fragment(one) => drop(fragments.insert(one.name.as_str(), one)),
                Definition::Operation(one) => operations.push(one),
            }
        }
        let is_named = |one: &&&OperationDefinition<'static, String>| match one {
            OperationDefinition::Query(query) => name.is_none() || query.name.as_deref() == name,
            OperationDefinition::SelectionSet(_) => name.is_none(),
            OperationDefinition::Mutation(_) | OperationDefinition::Subscription(_) => {
                name.is_none()
            }
        };
        let mut named = operations.iter().filter(is_named);
        let (operation, others) = (named.next(), named.next());
        let operation = operation
            .ok_or_else(|| invalid_query("the document contains no query with this name"))?;
        if others.is_some() {
            return Err(invalid_query(
                "operationName is required when the document contains several queries",
            ));
        }
        let (selected, variables) = match operation {
            OperationDefinition::SelectionSet(set) => (set, BTreeMap::new()),
            OperationDefinition::Query(query) => (&query.selection_set, variables(query, given)?),
            OperationDefinition::Mutation(_) | OperationDefinition::Subscription(_) => {
                return Err(invalid_query("only queries are supported"));
            }
        };
        Ok(Self { selected, fragments, variables })
    }

    /// Returns the value of an argument, with variables substituted.
    pub(super) fn value(&self, argument: &Argument<'static, String>) -> Result<Value, ApiError> {
        argument_to_json(argument, &|name| {
            let value = self.variables.get(name);
            value.cloned().ok_or_else(|| invalid_query("a variable is not declared"))
        })
    }

    /// Returns an argument as text, in the form used by search parameters.
    pub(super) fn text(&self, argument: &Argument<'static, String>) -> Result<String, ApiError> {
        text(&self.value(argument)?)
            .ok_or_else(|| invalid_query("an argument must be a string or a number"))
    }

    /// Returns whether a selection is included according to its `@include` and `@skip` directives.
    pub(super) fn is_included(
        &self,
        directives: &[Directive<'static, String>],
    ) -> Result<bool, ApiError> {
        let mut is_wanted = true;
        for directive in directives {
            let expected = match directive.name.as_str() {
                "include" => true,
                "skip" => false,
                "flatten" | "first" | "singleton" | "slice" => continue,
                _ => return Err(invalid_query("unknown directive")),
            };
            let stated = directive.arguments.iter().find(|(name, _)| name == "if");
            let stated = stated.map(|(_, value)| self.value(value)).transpose()?;
            let stated = stated.and_then(|value| value.as_bool());
            is_wanted &= stated.ok_or_else(|| {
                invalid_query("@include and @skip require the argument if: Boolean")
            })? == expected;
        }
        Ok(is_wanted)
    }
}

/// Converts a value to text for a search or comparison. Lists are joined with commas.
pub(super) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Array(all) => {
            let all: Option<Vec<String>> = all.iter().map(text).collect();
            Some(all?.join(","))
        }
        Value::Null | Value::Object(_) => None,
    }
}

/// A function that resolves a variable name to its value.
type Variables<'a> = dyn Fn(&str) -> Result<Value, ApiError> + 'a;

fn argument_to_json(
    argument: &Argument<'static, String>,
    variables: &Variables<'_>,
) -> Result<Value, ApiError> {
    Ok(match argument {
        Argument::Variable(name) => variables(name)?,
        Argument::Int(number) => Value::from(number.as_i64()),
        Argument::Float(number) => Value::from(*number),
        Argument::String(text) | Argument::Enum(text) => Value::from(text.as_str()),
        Argument::Boolean(is_true) => Value::from(*is_true),
        Argument::Null => Value::Null,
        Argument::List(all) => {
            let all = all.iter().map(|one| argument_to_json(one, variables));
            Value::Array(all.collect::<Result<Vec<Value>, ApiError>>()?)
        }
        Argument::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(name, value)| Ok((name.clone(), argument_to_json(value, variables)?)));
            Value::Object(fields.collect::<Result<Map<String, Value>, ApiError>>()?)
        }
    })
}

/// Resolves the variables of a query from the supplied values and the declared defaults.
fn variables<'a>(
    query: &'a Query<'static, String>,
    given: &Value,
) -> Result<BTreeMap<&'a str, Value>, ApiError> {
    let mut variables = BTreeMap::new();
    for declared in &query.variable_definitions {
        let given = given.get(&declared.name).cloned();
        let value = match (given, &declared.default_value) {
            (Some(given), _) => given,
            (None, Some(default)) => argument_to_json(default, &|_| {
                Err(invalid_query("a default value cannot contain a variable"))
            })?,
            (None, None) => Value::Null,
        };
        let is_needed = matches!(declared.var_type, graphql_parser::query::Type::NonNullType(_));
        if is_needed && value.is_null() {
            return Err(invalid_query("a required variable has no value"));
        }
        variables.insert(declared.name.as_str(), value);
    }
    Ok(variables)
}
