//! Evaluates a GraphQL selection against resources, using the FHIR type definitions. A field that
//! is not an element of the type is an error, and an element without a value is `null`.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures::future::BoxFuture;
use graphql_parser::query::{
    Directive, Field, FragmentDefinition, InlineFragment, Selection, SelectionSet, TypeCondition,
};
use node_gateway::error::ApiError;
use node_repository::read::search::Searcher;
use schema_fhir_r4::definitions::{TypeKind, type_definition};
use schema_fhir_r4::fhirpath::{Environment, Item, Node, Path};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::operation::{GraphqlOperation, invalid_query, text};
use super::resources::{ResourceLookup, Resources};
use super::shape::Shape;

/// Maximum nesting depth of a response, including fragments (LIM-1).
const DEPTH_MAX: usize = 40;
/// Maximum number of values in a response (LIM-1).
const VALUES_MAX: usize = 200_000;

/// The current position of the selection within a resource.
#[derive(Clone, Copy)]
struct Focus<'a> {
    value: &'a Value,
    /// The FHIR type name. Empty for objects that exist only in GraphQL.
    of: &'a str,
    /// The enclosing resource.
    root: &'a Value,
    depth: usize,
    /// Whether the value is an item of a list that is flattened into its parent.
    in_list: bool,
    /// The suffix that `@slice` appends to field names.
    suffix: &'a str,
}

impl<'a> Focus<'a> {
    fn resource(value: &'a Value, depth: usize) -> Self {
        let of = value["resourceType"].as_str().unwrap_or_default();
        Self { value, of, root: value, depth, in_list: false, suffix: "" }
    }
}

/// The values that a field selects.
struct Selected<'a> {
    values: Vec<&'a Value>,
    of: &'a str,
    is_list: bool,
}

/// Executes one GraphQL query.
pub(super) struct QueryExecutor<'a> {
    question: &'a GraphqlOperation<'a>,
    resources: Resources<'a>,
    values: AtomicUsize,
    has_looked: AtomicBool,
}

fn has(directives: &[Directive<'static, String>], name: &str) -> bool {
    directives.iter().any(|directive| directive.name == name)
}

impl<'a> QueryExecutor<'a> {
    pub(super) fn new(question: &'a GraphqlOperation<'a>, searcher: &'a Searcher<'a>) -> Self {
        let (values, has_looked) = (AtomicUsize::new(0), AtomicBool::new(false));
        Self { question, resources: Resources::new(searcher), values, has_looked }
    }

    /// Returns whether any field performed a resource lookup.
    pub(super) fn has_looked(&self) -> bool {
        self.has_looked.load(Ordering::Relaxed)
    }

    /// Executes the query against the resource `focus`, or at system level if it is `None`.
    pub(super) async fn answer(&self, focus: Option<&Value>) -> Result<Value, ApiError> {
        let nothing = json!({});
        let focus = match focus {
            Some(resource) => Focus::resource(resource, 0),
            None => Focus { of: "Query", ..Focus::resource(&nothing, 0) },
        };
        let mut shape = Shape::default();
        self.object(focus, self.question.selected, &mut shape).await?;
        shape.finish()
    }

    fn object<'f>(
        &'f self,
        focus: Focus<'f>,
        selected: &'f SelectionSet<'static, String>,
        shape: &'f mut Shape,
    ) -> BoxFuture<'f, Result<(), ApiError>> {
        Box::pin(async move {
            if focus.depth > DEPTH_MAX {
                return Err(ApiError::new(ErrorCode::QueryLimit, "the query is too deep"));
            }
            let inner = Focus { depth: focus.depth + 1, ..focus };
            for selection in &selected.items {
                match selection {
                    Selection::Field(field) => {
                        if self.question.is_included(&field.directives)? {
                            self.field(focus, field, shape).await?;
                        }
                    }
                    Selection::FragmentSpread(spread) => {
                        let fragment = self.question.fragments.get(spread.fragment_name.as_str());
                        let fragment = fragment
                            .ok_or_else(|| invalid_query("a referenced fragment is not defined"))?;
                        let FragmentDefinition { type_condition, selection_set, .. } = fragment;
                        let is_it = matches_type_condition(focus, Some(type_condition));
                        if is_it && self.question.is_included(&spread.directives)? {
                            self.object(inner, selection_set, shape).await?;
                        }
                    }
                    Selection::InlineFragment(fragment) => {
                        let InlineFragment { type_condition, selection_set, .. } = fragment;
                        let is_it = matches_type_condition(focus, type_condition.as_ref());
                        if is_it && self.question.is_included(&fragment.directives)? {
                            self.object(inner, selection_set, shape).await?;
                        }
                    }
                }
            }
            Ok(())
        })
    }

    async fn field(
        &self,
        focus: Focus<'_>,
        field: &Field<'static, String>,
        shape: &mut Shape,
    ) -> Result<(), ApiError> {
        let name = field.name.as_str();
        if name == "__typename" || (name == "resourceType" && focus.value.get(name).is_some()) {
            let key = self.key(focus, field, shape, false);
            shape.add(&key, Value::from(focus.of));
            return Ok(());
        }
        if focus.of == "Reference" && name == "resource" {
            return self.select_referenced(focus, field, shape).await;
        }
        if let Some(selected) = elements(focus, name)? {
            let selected = self.filtered(focus, field, selected)?;
            return self.put(focus, field, selected, shape).await;
        }
        let Some(lookup) = ResourceLookup::of(name) else {
            return Err(invalid_query(format!(
                "{} has no field with the requested name",
                focus.of
            )));
        };
        self.has_looked.store(true, Ordering::Relaxed);
        self.found(focus, field, lookup, shape).await
    }

    /// Adds a slot for a field to the response object and returns its response key.
    fn key(
        &self,
        focus: Focus<'_>,
        field: &Field<'static, String>,
        shape: &mut Shape,
        is_list: bool,
    ) -> String {
        let name = field.alias.as_ref().unwrap_or(&field.name);
        let key = format!("{name}{}", focus.suffix);
        let is_single = has(&field.directives, "singleton");
        shape.name(&key, (is_list || focus.in_list) && !is_single);
        key
    }

    /// Writes the values of a field to the response.
    async fn put(
        &self,
        focus: Focus<'_>,
        field: &Field<'static, String>,
        selected: Selected<'_>,
        shape: &mut Shape,
    ) -> Result<(), ApiError> {
        let is_flat = has(&field.directives, "flatten");
        let is_first = has(&field.directives, "first");
        let is_list = selected.is_list && !is_first;
        let slice = field.directives.iter().find(|directive| directive.name == "slice");
        let slice = match slice.and_then(|slice| slice.arguments.first()) {
            Some((_, path)) => Some(self.question.text(path)?),
            None => None,
        };
        if !is_flat && slice.is_none() {
            self.key(focus, field, shape, is_list);
        }
        let most = if is_first { 1 } else { usize::MAX };
        for (index, value) in selected.values.into_iter().take(most).enumerate() {
            if self.values.fetch_add(1, Ordering::Relaxed) > VALUES_MAX {
                return Err(ApiError::new(
                    ErrorCode::QueryLimit,
                    "the response contains too many values",
                ));
            }
            let suffix = match &slice {
                Some(path) => {
                    format!("{}.{}", focus.suffix, slice_of(value, selected.of, path, index)?)
                }
                None => focus.suffix.to_owned(),
            };
            let is_resource = value.get("resourceType").is_some();
            let at = Focus { suffix: &suffix, ..focus };
            let inner = if is_resource {
                Focus::resource(value, focus.depth + 1)
            } else {
                Focus { value, of: selected.of, depth: focus.depth + 1, ..at }
            };
            if is_flat {
                let in_list = focus.in_list || (is_list && slice.is_none());
                let inner = Focus { in_list, suffix: &suffix, ..inner };
                self.object(inner, &field.selection_set, shape).await?;
                continue;
            }
            let shown = self.value(inner, field).await?;
            let key = self.key(at, field, shape, is_list && slice.is_none());
            shape.add(&key, shown);
        }
        Ok(())
    }

    async fn value(
        &self,
        focus: Focus<'_>,
        field: &Field<'static, String>,
    ) -> Result<Value, ApiError> {
        let has_fields = !field.selection_set.items.is_empty();
        match (focus.value.is_object(), has_fields) {
            (true, true) => {
                let inner = Focus { in_list: false, suffix: "", ..focus };
                let mut shape = Shape::default();
                self.object(inner, &field.selection_set, &mut shape).await?;
                shape.finish()
            }
            (true, false) => {
                Err(invalid_query("a field of a complex type requires a selection of subfields"))
            }
            (false, true) => {
                Err(invalid_query("a field of a primitive type cannot have subfields"))
            }
            (false, false) => Ok(focus.value.clone()),
        }
    }

    /// Filters the values of a field by its arguments.
    fn filtered<'f>(
        &self,
        focus: Focus<'f>,
        field: &Field<'static, String>,
        mut selected: Selected<'f>,
    ) -> Result<Selected<'f>, ApiError> {
        let (mut offset, mut count) = (0, usize::MAX);
        for (name, argument) in &field.arguments {
            let wanted = self.question.text(argument)?;
            let number =
                || wanted.parse().map_err(|_| invalid_query("_count and _offset must be numbers"));
            match name.as_str() {
                "_offset" => offset = number()?,
                "_count" => count = number()?,
                "fhirpath" => {
                    let path = Path::parse(&wanted)
                        .map_err(|_| invalid_query("fhirpath: the expression cannot be parsed"))?;
                    let mut found = Vec::new();
                    for value in selected.values {
                        if is_true(&path, value, selected.of, focus.root)? {
                            found.push(value);
                        }
                    }
                    selected.values = found;
                }
                _ => {
                    if type_definition(selected.of).and_then(|of| of.member(name)).is_none() {
                        return Err(invalid_query(format!("{} has no such element", selected.of)));
                    }
                    selected.values.retain(|value| match value.get(name) {
                        Some(Value::Array(all)) => {
                            all.iter().any(|one| text(one).as_ref() == Some(&wanted))
                        }
                        Some(one) => text(one).as_ref() == Some(&wanted),
                        None => false,
                    });
                }
            }
        }
        selected.values = selected.values.into_iter().skip(offset).take(count).collect();
        Ok(selected)
    }

    /// Resolves a reference and writes the target resource to the response.
    async fn select_referenced(
        &self,
        focus: Focus<'_>,
        field: &Field<'static, String>,
        shape: &mut Shape,
    ) -> Result<(), ApiError> {
        let (mut is_optional, mut of) = (false, None);
        for (name, argument) in &field.arguments {
            match name.as_str() {
                "optional" => is_optional = self.question.value(argument)? == true,
                "type" => of = Some(self.question.text(argument)?),
                _ => {
                    return Err(invalid_query(
                        "unknown argument: resource accepts optional and type",
                    ));
                }
            }
        }
        let found = self.resources.resolve_reference(focus.value, focus.root).await?;
        let is_it = |found: &std::sync::Arc<Value>| {
            of.as_ref().is_none_or(|of| found["resourceType"] == of.as_str())
        };
        match found {
            None if !is_optional => {
                let reason = "a referenced resource does not exist or is not accessible; use \
                    optional: true to skip it";
                Err(ApiError::new(ErrorCode::FhirNotFound, reason))
            }
            found => {
                let found = found.filter(is_it);
                let values = found.as_deref().into_iter().collect();
                let selected = Selected { values, of: "", is_list: false };
                self.put(focus, field, selected, shape).await
            }
        }
    }

    /// Looks up resources by id or by search, at system level or relative to a resource, and writes
    /// them to the response.
    async fn found(
        &self,
        focus: Focus<'_>,
        field: &Field<'static, String>,
        lookup: ResourceLookup,
        shape: &mut Shape,
    ) -> Result<(), ApiError> {
        let mut pairs = Vec::new();
        let mut path = None;
        for (name, argument) in &field.arguments {
            let value = self.question.text(argument)?;
            match name.as_str() {
                "fhirpath" => path = Some(value),
                "_reference" => {
                    let part = |name: &str| focus.value[name].as_str().unwrap_or_default();
                    let to = format!("{}/{}", part("resourceType"), part("id"));
                    pairs.push((value.replace('_', "-"), to));
                }
                // GraphQL names cannot contain hyphens, so underscores are used instead.
                name if name.starts_with('_') => pairs.push((name.to_owned(), value)),
                name => pairs.push((name.replace('_', "-"), value)),
            }
        }
        let is_root = focus.of == "Query";
        if !is_root && !field.arguments.iter().any(|(name, _)| name == "_reference") {
            return Err(invalid_query(
                "_reference is required: it names the search parameter that refers to this \
                 resource",
            ));
        }
        let (mut found, is_list) = match lookup {
            ResourceLookup::One(of) => {
                let id = pairs.iter().find(|(name, _)| name == "id" || name == "_id");
                let (_, id) = id.ok_or_else(|| {
                    invalid_query("the id argument is required to read a single resource")
                })?;
                let key = ResourceKey { resource_type: of.to_owned(), id: id.clone() };
                let found = self.resources.named(key).await?;
                (found.map(|found| (*found).clone()).into_iter().collect(), false)
            }
            ResourceLookup::List(of) => (self.resources.list(of, pairs).await?, true),
            ResourceLookup::Page(of) => (vec![self.resources.page(of, pairs).await?], false),
        };
        if let Some(path) = path {
            let path = Path::parse(&path)
                .map_err(|_| invalid_query("fhirpath: the expression cannot be parsed"))?;
            let mut kept = Vec::new();
            for resource in found {
                if is_true(&path, &resource, "", &resource)? {
                    kept.push(resource);
                }
            }
            found = kept;
        }
        let selected = Selected { values: found.iter().collect(), of: "", is_list };
        self.put(focus, field, selected, shape).await
    }
}

/// Returns whether a fragment's type condition matches the type in focus.
fn matches_type_condition(
    focus: Focus<'_>,
    condition: Option<&TypeCondition<'static, String>>,
) -> bool {
    let Some(TypeCondition::On(name)) = condition else { return true };
    let definition = type_definition(focus.of);
    name == focus.of || definition.is_some_and(|definition| definition.is_a(name))
}

/// Returns the values of an element, or `None` if the type has no element with this name.
fn elements<'f>(focus: Focus<'f>, name: &str) -> Result<Option<Selected<'f>>, ApiError> {
    let stated = focus.value.get(name);
    let values = match stated {
        Some(Value::Array(all)) => all.iter().filter(|one| !one.is_null()).collect(),
        Some(Value::Null) | None => Vec::new(),
        Some(one) => vec![one],
    };
    let is_array = stated.is_some_and(Value::is_array);
    let Some(definition) = type_definition(focus.of) else {
        let is_page = focus.of.is_empty();
        return Ok((is_page && stated.is_some()).then_some(Selected {
            values,
            of: "",
            is_list: is_array,
        }));
    };
    let plain = name.strip_prefix('_').unwrap_or(name);
    let Some((element, of)) = definition.member(plain) else { return Ok(None) };
    let is_extra = plain.len() < name.len();
    let is_primitive =
        type_definition(of.name).is_some_and(|known| known.kind == TypeKind::Primitive);
    if is_extra && !is_primitive {
        return Ok(None);
    }
    let of = if is_extra { "Element" } else { of.name };
    Ok(Some(Selected { values, of, is_list: element.is_many }))
}

fn is_true(path: &Path, value: &Value, of: &str, root: &Value) -> Result<bool, ApiError> {
    let node = if value.get("resourceType").is_some() {
        Some(Node::resource(value))
    } else {
        Node::element(value, None, of)
    };
    let Some(node) = node else { return Ok(false) };
    let environment = Environment::new(root).with_context(node.into());
    let found = path.evaluate(&environment);
    let found = found.map_err(|_| {
        invalid_query("fhirpath: the expression cannot be evaluated on the selected data")
    })?;
    Ok(match found.as_slice() {
        [] => false,
        [Item::Boolean(is_true)] => *is_true,
        [Item::Node(node)] => node.value != &Value::Bool(false),
        _ => true,
    })
}

/// Returns the `@slice` suffix for a value: its index, or the result of a FHIRPath expression.
fn slice_of(value: &Value, of: &str, path: &str, index: usize) -> Result<String, ApiError> {
    if path == "$index" {
        return Ok(index.to_string());
    }
    let unreadable = || {
        invalid_query(
            "@slice: the path cannot be parsed or cannot be evaluated on the selected data",
        )
    };
    let path = Path::parse(path).map_err(|_| unreadable())?;
    let node = Node::element(value, None, of).unwrap_or_else(|| Node::resource(value));
    let environment = Environment::new(value).with_context(node.into());
    let found = path.evaluate(&environment).map_err(|_| unreadable())?;
    match found.first() {
        None => Ok(String::new()),
        Some(Item::Node(node)) => text(node.value).ok_or_else(unreadable),
        Some(Item::String(selected)) => Ok(selected.to_string()),
        Some(_) => Err(unreadable()),
    }
}
