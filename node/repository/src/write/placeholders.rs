//! The conditions of a bundle (`ifNoneExist`, conditional URLs and conditional references), and the
//! placeholders (`urn:uuid:` and `urn:oid:` in `fullUrl`) by which they refer to other entries.

use std::collections::BTreeMap;

use actors_store::Snapshot;
use node_gateway::error::ApiError;
use percent_encoding::percent_decode_str;
use schema_fhir::bundle::{BundleEntry, BundleKind, Target};
use schema_fhir::{BundlePlan, FhirError};
use schema_fhir_r4::definitions::SearchKind;
use schema_types::error_code::ErrorCode;

use super::condition;
use crate::exchange::Exchange;

/// A resource type and a query.
pub(crate) type Condition = (&'static str, String);

/// Returns the condition under which an entry is written.
pub(crate) fn condition_of(entry: &BundleEntry) -> Option<Condition> {
    match &entry.target {
        Target::Conditional { resource_type, query } => Some((*resource_type, query.clone())),
        Target::Type(name) => entry.if_none_exist.clone().map(|query| (*name, query)),
        Target::Instance { .. } | Target::Other(_) => None,
    }
}

fn is_placeholder(url: &str) -> bool {
    url.starts_with("urn:uuid:") || url.starts_with("urn:oid:")
}

/// The entry that a placeholder refers to.
struct Slot {
    resource_type: &'static str,
    /// `None` until the entry has an id.
    id: Option<String>,
}

/// The placeholders of one bundle. They have no meaning outside it.
#[derive(Default)]
pub struct Placeholders {
    slots: BTreeMap<String, Slot>,
    is_transaction: bool,
}

impl Placeholders {
    pub fn of(plan: &BundlePlan) -> Self {
        let slot = |entry: &BundleEntry| {
            let url = entry.full_url.clone().filter(|url| is_placeholder(url))?;
            let slot = Slot { resource_type: entry.resource_type()?, id: entry.id.clone() };
            entry.method.changes().then_some((url, slot))
        };
        let slots = plan.entries.iter().filter_map(slot).collect();
        Self { slots, is_transaction: plan.kind == BundleKind::Transaction }
    }

    /// Records the id of an entry.
    pub(crate) fn assign(&mut self, entry: &BundleEntry, id: &str) {
        if let Some(slot) = entry.full_url.as_ref().and_then(|url| self.slots.get_mut(url)) {
            slot.id = Some(id.to_owned());
        }
    }

    /// Returns the resource type of the entry with this placeholder, and its ID if it has one yet.
    pub fn get(&self, url: &str) -> Option<(&'static str, Option<&str>)> {
        self.slots.get(url).map(|slot| (slot.resource_type, slot.id.as_deref()))
    }

    /// Replaces a reference that is a placeholder with `Type/id`.
    ///
    /// # Errors
    /// Returns `MED-FHIR-008` if the placeholder does not resolve in a transaction.
    pub(crate) fn resolve_reference(&self, reference: &mut String) -> Result<(), FhirError> {
        match self.get(reference) {
            Some((resource_type, Some(id))) => *reference = format!("{resource_type}/{id}"),
            _ if self.is_transaction && is_placeholder(reference) => {
                let reason = "no entry of the transaction has the fullUrl that the patch refers to";
                return Err(FhirError::new(ErrorCode::FhirReference, "", reason));
            }
            _ => {}
        }
        Ok(())
    }

    /// Replaces the placeholders in a condition with IDs. Returns `None` while any of them has no
    /// ID.
    pub fn resolve(&self, (resource_type, query): &Condition) -> Option<Condition> {
        let mut pairs = Vec::new();
        for pair in query.split('&') {
            let resolved = match pair.split_once('=').filter(|(_, value)| value.contains("urn")) {
                Some((name, value)) => self.resolve_pair(resource_type, name, value)?,
                None => None,
            };
            pairs.push(resolved.unwrap_or_else(|| pair.to_owned()));
        }
        Some((*resource_type, pairs.join("&")))
    }

    /// Resolves the placeholders in one parameter. The inner `None` means that the parameter has no
    /// placeholder.
    fn resolve_pair(&self, resource_type: &str, name: &str, value: &str) -> Option<Option<String>> {
        let decoded = percent_decode_str(name).decode_utf8_lossy();
        let is_id = decoded == "_id" || decoded.ends_with("._id");
        if !is_id && !is_reference_parameter(resource_type, &decoded) {
            return Some(None);
        }
        let mut items = Vec::new();
        for item in value.replace("%2C", ",").replace("%2c", ",").split(',') {
            let decoded = percent_decode_str(item).decode_utf8_lossy();
            // Some clients write `Patient/urn:uuid:...`.
            let url = decoded.split_once('/').map_or(&*decoded, |(_, url)| url);
            items.push(match self.get(url) {
                Some((_, id)) if is_id => id?.to_owned(),
                Some((resource_type, id)) => format!("{resource_type}/{}", id?),
                None => item.to_owned(),
            });
        }
        Some(Some(format!("{name}={}", items.join(","))))
    }
}

/// Returns whether the values of a search parameter are references. Placeholders are replaced only
/// in such parameters, because an identifier value may happen to equal a placeholder.
fn is_reference_parameter(resource_type: &str, name: &str) -> bool {
    let last = name.rsplit('.').next().unwrap_or(name);
    if last != name || name.starts_with("_has:") {
        return !last.ends_with("identifier") && !last.ends_with("url");
    }
    let (code, modifier) = name.split_once(':').unwrap_or((name, ""));
    let parameter = schema_fhir_r4::search::parameter(resource_type, code);
    modifier != "identifier" && parameter.is_some_and(|one| one.kind == SearchKind::Reference)
}

/// The search results for the conditions of one bundle. Each condition is searched once.
#[derive(Default)]
pub(crate) struct ConditionResults {
    searched: BTreeMap<Condition, Result<Vec<String>, ApiError>>,
    /// The resources that this bundle creates for conditions without a match.
    pub(crate) created: BTreeMap<Condition, String>,
}

impl ConditionResults {
    /// Runs the search for a condition, unless it has already been run.
    ///
    /// # Errors
    /// Fails only on a transient error. An invalid condition affects only its own entry.
    pub(crate) async fn search(
        &mut self,
        exchange: &Exchange,
        snapshot: &dyn Snapshot,
        condition: &Condition,
    ) -> Result<(), ApiError> {
        if self.searched.contains_key(condition) || self.created.contains_key(condition) {
            return Ok(());
        }
        match condition::matches(exchange, snapshot, condition.0, &condition.1).await {
            Err(error) if error.is_transient() => return Err(error),
            result => self.searched.insert(condition.clone(), result),
        };
        Ok(())
    }

    /// Returns the ID of the resource that an already searched condition matches.
    ///
    /// # Errors
    /// Fails if the condition is invalid or matches several resources.
    pub(crate) fn only(
        &self,
        condition: &Condition,
        place: &str,
    ) -> Result<Option<&str>, FhirError> {
        if let Some(id) = self.created.get(condition) {
            return Ok(Some(id));
        }
        match self.searched.get(condition) {
            Some(Ok(ids)) if ids.len() > 1 => {
                let reason = "the condition matches more than one resource";
                let problem = FhirError::new(ErrorCode::FhirVersionConflict, place, reason);
                Err(problem.with_issue_type("multiple-matches"))
            }
            Some(Ok(ids)) => Ok(ids.first().map(String::as_str)),
            Some(Err(error)) if error.code == ErrorCode::AccessDenied => {
                let problem = FhirError::new(error.code, place, error.message.clone());
                Err(problem.with_status(error.status).with_issue_type("forbidden"))
            }
            Some(Err(error)) => Err(FhirError::new(error.code, place, error.message.clone())),
            None => Ok(None),
        }
    }
}
