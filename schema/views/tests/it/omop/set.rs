//! A set of resources that can resolve references to each other.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schema_views::omop::Resources;
use serde_json::Value;

#[derive(Default)]
pub(super) struct Set {
    pub(super) resources: Vec<Value>,
    places: BTreeMap<String, usize>,
}

impl Set {
    /// Adds a resource, or each entry of a bundle. Duplicates are ignored.
    pub(super) fn add(&mut self, mut resource: Value) {
        if resource["resourceType"] == "Bundle" {
            let entries = resource["entry"].as_array_mut().map(std::mem::take);
            for mut entry in entries.unwrap_or_default() {
                let resource = entry["resource"].take();
                let place = self.places.get(&name(&resource)).copied();
                let place = place.unwrap_or(self.resources.len());
                if let Some(name) = entry["fullUrl"].as_str() {
                    self.places.insert(name.to_owned(), place);
                }
                self.add(resource);
            }
            return;
        }
        let name = name(&resource);
        if self.places.contains_key(&name) {
            return;
        }
        let place = self.resources.len();
        let kind = resource["resourceType"].as_str().unwrap_or_default();
        for one in resource["identifier"].as_array().into_iter().flatten() {
            let (system, value) = (one["system"].as_str(), one["value"].as_str());
            let query = format!("{}|{}", system.unwrap_or_default(), value.unwrap_or_default());
            self.places.insert(format!("{kind}?identifier={query}"), place);
        }
        self.places.insert(name, place);
        self.resources.push(resource);
    }
}

impl Resources for Set {
    fn find(&self, reference: &str) -> Option<Cow<'_, Value>> {
        Some(Cow::Borrowed(&self.resources[*self.places.get(reference)?]))
    }
}

fn name(resource: &Value) -> String {
    let part = |name: &str| resource[name].as_str().unwrap_or_default();
    format!("{}/{}", part("resourceType"), part("id"))
}
