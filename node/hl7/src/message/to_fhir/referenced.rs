//! Creates the practitioners, locations and organisations that the resources of a message refer to.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use actors_runtime::SubmitError;
use node_repository::write::derived;
use schema_hl7::{Hl7Error, MessagePosition};
use serde_json::Value;

use super::ResourceBuilder;
use super::resource_set::{ReferenceRewrites, references};

impl ResourceBuilder<'_> {
    /// Ensures that every practitioner, location and organisation in `wanted` exists. Those in
    /// `known`, which stored resources already refer to, are assumed to exist, as are the resources
    /// they refer to.
    pub(super) async fn ensure_directory_entries(
        &self,
        known: BTreeSet<String>,
        wanted: BTreeSet<String>,
    ) -> Result<ReferenceRewrites, SubmitError> {
        let directory = self.mapping.directory.lock();
        let directory = directory.unwrap_or_else(PoisonError::into_inner).clone();
        let within = |first: BTreeSet<String>| {
            let mut found = BTreeSet::new();
            let mut waiting: Vec<String> = first.into_iter().collect();
            while let Some(reference) = waiting.pop() {
                let Some(body) = directory.get(&reference) else { continue };
                if found.insert(reference) {
                    let mut inside = BTreeSet::new();
                    references(body, &mut inside);
                    waiting.extend(inside);
                }
            }
            found
        };
        let (known, wanted) = (within(known), within(wanted));
        let (mut renamed, mut missing) = (ReferenceRewrites::new(), Vec::new());
        let gateway = self.gateway;
        for reference in wanted.difference(&known) {
            let Some((resource_type, id)) = reference.split_once('/') else { continue };
            if derived::find_owner_entity(gateway, self.snapshot, (resource_type, id))
                .await?
                .is_some()
            {
                continue;
            }
            let Some(body) = directory.get(reference) else { continue };
            let number = body.pointer("/identifier/0").filter(|_| resource_type == "Practitioner");
            if let Some(number) = number {
                let other =
                    derived::find_unique_by_identifier(gateway, resource_type, number).await;
                let other = match other {
                    Err(error) if error.is_transient() => return Err(SubmitError::Precondition),
                    // An identifier that cannot be searched matches no practitioner.
                    other => other.unwrap_or_default(),
                };
                if let Some(other) = other {
                    renamed.insert(reference.clone(), Some(format!("{resource_type}/{other}")));
                    continue;
                }
            }
            missing.push((reference.clone(), body.clone()));
        }
        if missing.is_empty() || self.is_dry_run {
            return Ok(renamed);
        }
        let (references, bodies): (Vec<String>, Vec<Value>) = missing.into_iter().unzip();
        if let Err(error) = self.writer.create(bodies).await {
            if error.is_transient() {
                return Err(SubmitError::Precondition);
            }
            let reason = "a practitioner, location or organisation is invalid and is skipped";
            self.record_skipped([Hl7Error::data_type(MessagePosition::default(), reason)]);
            renamed.extend(references.into_iter().map(|reference| (reference, None)));
        }
        Ok(renamed)
    }
}
