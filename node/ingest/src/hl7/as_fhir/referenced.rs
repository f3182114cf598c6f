//! Creates the practitioners, locations and organisations that the resources of a message refer to.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use actors_runtime::SubmitError;
use schema_hl7::{Hl7Error, MessagePosition};
use serde_json::Value;

use super::ResourceMaker;
use super::made::{Renamed, references};
use crate::fhir::derived;

impl ResourceMaker<'_> {
    /// Has every wanted doctor, place and organisation there. Those that stored resources refer to
    /// are known, with what they refer to themselves.
    pub(super) async fn settle_directory(
        &self,
        known: BTreeSet<String>,
        wanted: BTreeSet<String>,
    ) -> Result<Renamed, SubmitError> {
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
        let (mut renamed, mut missing) = (Renamed::new(), Vec::new());
        let gateway = self.gateway;
        for reference in wanted.difference(&known) {
            let Some((resource_type, id)) = reference.split_once('/') else { continue };
            if derived::keeper(gateway, self.snapshot, (resource_type, id)).await?.is_some() {
                continue;
            }
            let Some(body) = directory.get(reference) else { continue };
            let number = body.pointer("/identifier/0").filter(|_| resource_type == "Practitioner");
            if let Some(number) = number {
                let other = derived::namesake(gateway, resource_type, number).await;
                let other = match other {
                    Err(error) if error.is_transient() => return Err(SubmitError::Precondition),
                    // A number that cannot be searched identifies no practitioner.
                    other => other.unwrap_or_default(),
                };
                if let Some(other) = other {
                    renamed.insert(reference.clone(), Some(format!("{resource_type}/{other}")));
                    continue;
                }
            }
            missing.push((reference.clone(), body.clone()));
        }
        if missing.is_empty() || self.is_rehearsal {
            return Ok(renamed);
        }
        let (references, bodies): (Vec<String>, Vec<Value>) = missing.into_iter().unzip();
        if let Err(error) = self.maker.create(bodies).await {
            if error.is_transient() {
                return Err(SubmitError::Precondition);
            }
            let reason = "a practitioner, location or organisation is invalid and is left out";
            self.leave([Hl7Error::data_type(MessagePosition::default(), reason)]);
            renamed.extend(references.into_iter().map(|reference| (reference, None)));
        }
        Ok(renamed)
    }
}
