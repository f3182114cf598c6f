//! Access to the JSON members of a definition, tracking their locations for error messages.

use serde_json::{Map, Value};

use super::{ViewError, ViewFault};

/// An object of the definition.
pub(super) struct Members<'d> {
    object: &'d Map<String, Value>,
    place: String,
}

impl<'d> Members<'d> {
    pub(super) fn of(value: &'d Value, place: String) -> Result<Self, ViewError> {
        let Value::Object(object) = value else {
            return Err(ViewFault::Expected("an object").at(&place));
        };
        Ok(Self { object, place })
    }

    pub(super) fn place(&self) -> &str {
        &self.place
    }

    /// Returns the location of a member, whether or not it exists.
    pub(super) fn place_of(&self, name: &str) -> String {
        if self.place.is_empty() { name.to_owned() } else { format!("{}.{name}", self.place) }
    }

    /// Rejects unknown members, because a misspelt one would silently change the rows.
    pub(super) fn reject_unknown(&self, known: &[&str]) -> Result<(), ViewError> {
        for name in self.object.keys() {
            if name == "modifierExtension" {
                return Err(ViewFault::Modified.at(&self.place_of(name)));
            }
            let is_extra = name.starts_with('_') || matches!(name.as_str(), "id" | "extension");
            if !is_extra && !known.contains(&name.as_str()) {
                return Err(ViewFault::UnknownMember.at(&self.place_of(name)));
            }
        }
        Ok(())
    }

    pub(super) fn get(&self, name: &str) -> Option<&'d Value> {
        self.object.get(name)
    }

    pub(super) fn text(&self, name: &str) -> Result<Option<&'d str>, ViewError> {
        match self.object.get(name) {
            None => Ok(None),
            Some(Value::String(text)) => Ok(Some(text)),
            Some(_) => Err(ViewFault::Expected("text").at(&self.place_of(name))),
        }
    }

    pub(super) fn required_text(&self, name: &str) -> Result<&'d str, ViewError> {
        self.text(name)?.ok_or_else(|| ViewFault::Expected("text").at(&self.place_of(name)))
    }

    pub(super) fn flag(&self, name: &str) -> Result<bool, ViewError> {
        match self.object.get(name) {
            None => Ok(false),
            Some(Value::Bool(flag)) => Ok(*flag),
            Some(_) => Err(ViewFault::Expected("true or false").at(&self.place_of(name))),
        }
    }

    /// Returns the entries of a list with their locations. The result is empty if the list is
    /// absent.
    pub(super) fn list(&self, name: &str) -> Result<Vec<(&'d Value, String)>, ViewError> {
        let place = self.place_of(name);
        let entry = |(index, value)| (value, format!("{place}[{index}]"));
        match self.object.get(name) {
            None => Ok(Vec::new()),
            Some(Value::Array(entries)) => Ok(entries.iter().enumerate().map(entry).collect()),
            Some(_) => Err(ViewFault::Expected("a list").at(&place)),
        }
    }

    pub(super) fn objects(&self, name: &str) -> Result<Vec<Self>, ViewError> {
        self.list(name)?.into_iter().map(|(value, place)| Self::of(value, place)).collect()
    }
}

/// Returns whether text is a valid column or constant name.
pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}
