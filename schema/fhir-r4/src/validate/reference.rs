//! Validation of reference target types.

use serde_json::Value;

use super::issue::{IssueCode, Severity};
use super::structure::Walk;
use crate::definitions::{ElementType, STRUCTURE_URL, resource_types};

impl Walk<'_> {
    /// Checks the target type of the reference at the current path.
    pub(super) fn targets(&mut self, form: &ElementType, value: &Value) {
        if form.name != "Reference" || form.targets.is_empty() {
            return;
        }
        let text = |name: &str| value.get(name).and_then(Value::as_str);
        let stated = text("type").map(|of| of.strip_prefix(STRUCTURE_URL).unwrap_or(of));
        let target = text("reference").and_then(|address| self.target(address)).or(stated);
        let Some(target) = target else { return };
        let is_allowed = |allowed: &&str| *allowed == target || *allowed == "Resource";
        if !form.targets.iter().any(is_allowed) && resource_types().contains(&target) {
            let words = format!("the reference target must be one of {}", form.targets.join(", "));
            self.add(Severity::Error, IssueCode::Value, words);
        }
    }

    /// Returns the target type of a reference URL, if it can be determined.
    fn target<'v>(&self, address: &'v str) -> Option<&'v str>
    where
        Self: 'v,
    {
        if let Some(id) = address.strip_prefix('#') {
            return self.contained_type(id);
        }
        let address = address.split_once("/_history/").map_or(address, |(address, _)| address);
        let mut parts = address.rsplit('/');
        let (_id, of) = (parts.next()?, parts.next()?);
        resource_types().contains(&of).then_some(of)
    }

    fn contained_type(&self, id: &str) -> Option<&'static str> {
        let contained = self.environment.root().get("contained")?.as_array()?;
        let found =
            contained.iter().find(|one| one.get("id").and_then(Value::as_str) == Some(id))?;
        let of = found.get("resourceType")?.as_str()?;
        resource_types().iter().find(|known| **known == of).copied()
    }
}
