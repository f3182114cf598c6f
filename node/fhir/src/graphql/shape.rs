//! Builds the objects of a GraphQL response. An element marked with `@flatten` contributes its
//! fields to the enclosing object, where several values with the same name become a list.

use node_gateway::error::ApiError;
use serde_json::{Map, Value};

use super::operation::invalid_query;

/// A response object under construction.
#[derive(Default)]
pub(super) struct Shape(Vec<Slot>);

/// A field of a response object, with the values collected for it so far.
struct Slot {
    name: String,
    values: Vec<Value>,
    is_list: bool,
}

impl Shape {
    /// Adds a slot for a field name. The field appears in the response even if no value is added.
    pub(super) fn name(&mut self, name: &str, is_list: bool) {
        match self.0.iter_mut().find(|slot| slot.name == name) {
            Some(slot) => slot.is_list |= is_list,
            None => self.0.push(Slot { name: name.to_owned(), values: Vec::new(), is_list }),
        }
    }

    /// Adds a value to an existing slot.
    pub(super) fn add(&mut self, name: &str, value: Value) {
        if let Some(slot) = self.0.iter_mut().find(|slot| slot.name == name) {
            slot.values.push(value);
        }
    }

    /// Returns the finished object. Fields without a value are `null`.
    ///
    /// # Errors
    /// Fails if a field that is not a list has several values.
    pub(super) fn finish(self) -> Result<Value, ApiError> {
        let mut object = Map::new();
        for Slot { name, mut values, is_list } in self.0 {
            let value = match (is_list, values.len()) {
                (_, 0) => Value::Null,
                (true, _) => Value::Array(values),
                (false, 1) => values.remove(0),
                (false, _) => return Err(invalid_query("@singleton: there are several values")),
            };
            object.insert(name, value);
        }
        Ok(Value::Object(object))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_of_one_name_become_a_list() {
        let mut shape = Shape::default();
        shape.name("given", true);
        shape.name("given", false);
        shape.name("family", false);
        shape.name("text", true);
        for (name, value) in [("given", "Ada"), ("family", "Canary"), ("given", "B")] {
            shape.add(name, json!(value));
        }
        let expected = json!({ "given": ["Ada", "B"], "family": "Canary", "text": null });
        assert_eq!(shape.finish().ok(), Some(expected));
        let mut shape = Shape::default();
        shape.name("given", false);
        shape.add("given", json!(1));
        shape.add("given", json!(2));
        assert!(shape.finish().is_err());
    }
}
