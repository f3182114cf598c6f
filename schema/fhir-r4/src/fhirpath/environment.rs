//! The evaluation environment of an expression.

use std::fmt;

use serde_json::Value;

use super::{Codes, DateTime, Item, Node};

/// Resolves references to resources.
pub trait Resolver {
    /// Returns the resource at a relative or absolute URL, if it is available.
    fn resolve(&self, reference: &str) -> Option<&Value>;
}

/// Checks conformance to profiles.
pub trait Profiles {
    /// Returns whether the resource or element conforms, or `None` if the profile is unknown.
    fn conforms(&self, value: &Value, profile: &str) -> Option<bool>;
}

/// The inputs available to an expression: the resource, the current time, variables, and providers
/// for references, terminology and profiles.
#[derive(Clone)]
pub struct Environment<'a> {
    pub(super) resource: Node<'a>,
    pub(super) root: Node<'a>,
    pub(super) context: Option<Item<'a>>,
    pub(super) now: Option<DateTime>,
    pub(super) variables: Vec<(&'a str, Vec<Item<'a>>)>,
    pub(super) resolver: Option<&'a dyn Resolver>,
    pub(super) codes: Option<&'a dyn Codes>,
    pub(super) profiles: Option<&'a dyn Profiles>,
    pub(super) is_strict: bool,
}

impl fmt::Debug for Environment<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Environment").field("resource", &self.resource).finish_non_exhaustive()
    }
}

impl<'a> Environment<'a> {
    /// Creates an environment in which `resource` is `%resource`, `%rootResource` and `%context`.
    #[must_use]
    pub fn new(resource: &'a Value) -> Self {
        let node = Node::resource(resource);
        Self {
            resource: node.clone(),
            root: node,
            context: None,
            now: None,
            variables: Vec::new(),
            resolver: None,
            codes: None,
            profiles: None,
            is_strict: false,
        }
    }

    /// Sets `%rootResource`: the resource or Bundle that contains `%resource`.
    #[must_use]
    pub fn with_root(mut self, root: &'a Value) -> Self {
        self.root = Node::resource(root);
        self
    }

    /// Sets `%context`, the item at which evaluation starts.
    #[must_use]
    pub fn with_context(mut self, context: Item<'a>) -> Self {
        self.context = Some(context);
        self
    }

    /// Sets the time for `now()`, `today()` and `timeOfDay()`, which fail if it is not set.
    #[must_use]
    pub fn with_now(mut self, now: DateTime) -> Self {
        self.now = Some(now);
        self
    }

    /// Adds a variable. `name` is given without the `%`.
    #[must_use]
    pub fn with_variable(mut self, name: &'a str, value: Vec<Item<'a>>) -> Self {
        self.variables.push((name, value));
        self
    }

    /// Sets the resolver for `resolve()`. Without a resolver, the target's type can still be
    /// determined from the reference.
    #[must_use]
    pub fn with_resolver(mut self, resolver: &'a dyn Resolver) -> Self {
        self.resolver = Some(resolver);
        self
    }

    /// Sets the terminology provider for `memberOf()`, `subsumes()` and `subsumedBy()`.
    #[must_use]
    pub fn with_codes(mut self, codes: &'a dyn Codes) -> Self {
        self.codes = Some(codes);
        self
    }

    /// Sets the provider that `conformsTo()` uses for profiles other than the base types.
    #[must_use]
    pub fn with_profiles(mut self, profiles: &'a dyn Profiles) -> Self {
        self.profiles = Some(profiles);
        self
    }

    /// Returns the `%rootResource`.
    #[must_use]
    pub fn root(&self) -> &'a Value {
        self.root.value
    }

    /// Returns the item at which evaluation starts.
    pub(super) fn start(&self) -> Item<'a> {
        self.context.clone().unwrap_or_else(|| Item::Node(self.resource.clone()))
    }

    /// Enables strict mode. It rejects `as` on several items, which the specification forbids but
    /// the official search parameters and invariants use. It also rejects elements that cannot
    /// exist.
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.is_strict = true;
        self
    }
}
