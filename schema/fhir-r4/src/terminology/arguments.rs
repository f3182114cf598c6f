//! The input parameters of an operation, from a `Parameters` resource or a URL query.

use serde_json::{Value, json};

use super::refusal::TerminologyError;

/// The parameters of a call, in order.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Arguments {
    values: Vec<(String, Value)>,
}

impl Arguments {
    /// Reads the arguments from a `Parameters` resource.
    ///
    /// # Errors
    /// Fails if the resource has another type, or if a parameter has no name or value.
    pub fn from_parameters(resource: &Value) -> Result<Self, TerminologyError> {
        if resource["resourceType"] != "Parameters" {
            return Err(TerminologyError::invalid("the body must be a Parameters resource"));
        }
        let mut arguments = Self::default();
        for parameter in resource["parameter"].as_array().into_iter().flatten() {
            let named = parameter["name"].as_str().zip(parameter.as_object());
            let Some((name, members)) = named else {
                return Err(TerminologyError::invalid("a parameter has no name"));
            };
            let is_value = |member: &str| {
                member.starts_with("value") || ["resource", "part"].contains(&member)
            };
            let Some((_, value)) = members.iter().find(|(member, _)| is_value(member)) else {
                return Err(TerminologyError::invalid(format!(
                    "the parameter `{name}` has no value"
                )));
            };
            arguments.add(name, value.clone());
        }
        Ok(arguments)
    }

    /// Creates arguments from the pairs of a URL query.
    pub fn from_query(pairs: impl IntoIterator<Item = (String, String)>) -> Self {
        Self { values: pairs.into_iter().map(|(name, text)| (name, text.into())).collect() }
    }

    /// Appends a parameter.
    pub fn add(&mut self, name: &str, value: Value) {
        self.values.push((name.to_owned(), value));
    }

    /// Returns whether a parameter is present.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.all(name).next().is_some()
    }

    /// Removes the parameters that are not in `names` and returns their names.
    pub fn keep(&mut self, names: &[&str]) -> Vec<String> {
        let is_known = |(name, _): &(String, Value)| names.contains(&name.as_str());
        let (known, others) = std::mem::take(&mut self.values).into_iter().partition(is_known);
        self.values = known;
        others.into_iter().map(|(name, _)| name).collect()
    }

    /// Returns the first parameter name that is not in `names`.
    #[must_use]
    pub fn unknown(&self, names: &[&str]) -> Option<&str> {
        self.values.iter().map(|(name, _)| name.as_str()).find(|name| !names.contains(name))
    }

    /// Returns the number of parameters.
    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    /// Every value of a parameter.
    pub(super) fn all<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Value> {
        self.values.iter().filter(move |(one, _)| one == name).map(|(_, value)| value)
    }

    /// Returns the value of a parameter that may occur at most once.
    pub(super) fn one(&self, name: &str) -> Result<Option<&Value>, TerminologyError> {
        let mut all = self.all(name);
        let first = all.next();
        if all.next().is_some() {
            return Err(TerminologyError::invalid(format!(
                "the parameter `{name}` occurs more than once"
            )));
        }
        Ok(first)
    }

    pub(super) fn text(&self, name: &str) -> Result<Option<&str>, TerminologyError> {
        let Some(value) = self.one(name)? else { return Ok(None) };
        match value.as_str().filter(|text| !text.is_empty()) {
            Some(text) => Ok(Some(text)),
            None => Err(TerminologyError::invalid(format!(
                "the parameter `{name}` must be a non-empty string"
            ))),
        }
    }

    pub(super) fn texts(&self, name: &str) -> Result<Vec<&str>, TerminologyError> {
        let text = |value: &'_ Value| value.as_str().is_some();
        if !self.all(name).all(text) {
            return Err(TerminologyError::invalid(format!(
                "the parameter `{name}` must be a string"
            )));
        }
        Ok(self.all(name).filter_map(Value::as_str).collect())
    }

    pub(super) fn flag(&self, name: &str) -> Result<Option<bool>, TerminologyError> {
        match self.one(name)? {
            None => Ok(None),
            Some(value) if *value == true || *value == "true" => Ok(Some(true)),
            Some(value) if *value == false || *value == "false" => Ok(Some(false)),
            Some(_) => Err(TerminologyError::invalid(format!(
                "the parameter `{name}` must be true or false"
            ))),
        }
    }

    pub(super) fn number(&self, name: &str) -> Result<Option<usize>, TerminologyError> {
        let Some(value) = self.one(name)? else { return Ok(None) };
        let number = value.as_str().map_or_else(|| value.to_string(), ToOwned::to_owned);
        let number = number.parse();
        number.map(Some).map_err(|_| {
            TerminologyError::invalid(format!(
                "the parameter `{name}` must be a non-negative integer"
            ))
        })
    }

    /// Returns a complex value, such as a `Coding` or a resource.
    pub(super) fn object(&self, name: &str) -> Result<Option<&Value>, TerminologyError> {
        let Some(value) = self.one(name)? else { return Ok(None) };
        if value.is_object() {
            return Ok(Some(value));
        }
        let details = format!(
            "the parameter `{name}` has a complex type and must be sent in a Parameters body"
        );
        Err(TerminologyError::invalid(details))
    }

    /// Returns a resource parameter, which must have type `of`.
    pub(super) fn resource(
        &self,
        name: &str,
        of: &str,
    ) -> Result<Option<&Value>, TerminologyError> {
        let resource = self.object(name)?;
        if resource.is_some_and(|resource| resource["resourceType"] != of) {
            return Err(TerminologyError::invalid(format!(
                "the parameter `{name}` must be a {of}"
            )));
        }
        Ok(resource)
    }

    /// Returns the `Coding` in the parameter named by `whole`, or builds one from the bare code in
    /// the parameter named by `code`. Fails if both are present.
    pub(super) fn coding(
        &self,
        whole: &str,
        code: &str,
    ) -> Result<Option<Value>, TerminologyError> {
        match (self.object(whole)?, self.text(code)?) {
            (Some(_), Some(_)) => Err(TerminologyError::invalid(format!(
                "`{whole}` and `{code}` are mutually exclusive"
            ))),
            (Some(coding), None) => Ok(Some(coding.clone())),
            (None, Some(code)) => Ok(Some(json!({"code": code}))),
            (None, None) => Ok(None),
        }
    }
}

/// Builds a `Parameters` resource for a response.
pub(super) fn parameters(parameters: Vec<Value>) -> Value {
    json!({"resourceType": "Parameters", "parameter": parameters})
}
