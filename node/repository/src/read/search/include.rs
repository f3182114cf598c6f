//! `_include` and `_revinclude`: the resources that matches refer to, and those that refer to
//! matches.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_runtime::time_index::Direction;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::FhirError;
use schema_fhir_r4::definitions::{SearchKind, SearchParameter, resource_types};
use schema_fhir_r4::search::{Condition, Criterion, Include, Modifier, SearchValue, parameters};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;

use super::loader::{FoundMatch, SearchLoader};
use super::stream::{Merged, Stream};
use crate::limits::INCLUDED_MAX;

/// Maximum number of `:iterate` steps from included resources to further ones.
const STEPS_MAX: usize = 8;

impl SearchLoader<'_> {
    /// Returns the resources to include with the matches, without duplicates.
    pub(super) async fn included(
        &self,
        includes: &[Include],
        matches: &[Arc<FoundMatch>],
    ) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
        let mut known: BTreeSet<ResourceKey> = matches.iter().map(|one| one.key()).collect();
        let mut included: Vec<Arc<FoundMatch>> = Vec::new();
        let mut latest: Vec<Arc<FoundMatch>> = matches.to_vec();
        for step in 0..=STEPS_MAX {
            let mut added = Vec::new();
            for include in includes.iter().filter(|one| step == 0 || one.is_iterative) {
                let mut found = Vec::new();
                if include.is_reverse {
                    found = Box::pin(self.referring(include, &latest)).await?;
                }
                for from in latest.iter().filter(|_| !include.is_reverse) {
                    found.extend(Box::pin(self.referred(include, from)).await?);
                }
                added.extend(found.into_iter().filter(|one| known.insert(one.key())));
                if included.len() + added.len() > INCLUDED_MAX {
                    return Err(too_many());
                }
            }
            if added.is_empty() {
                break;
            }
            if step == STEPS_MAX {
                return Err(too_costly(&format!(
                    ":iterate follows at most {STEPS_MAX} references"
                )));
            }
            included.extend(added.iter().cloned());
            latest = added;
        }
        Ok(included)
    }

    async fn referred(
        &self,
        include: &Include,
        from: &FoundMatch,
    ) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
        let of = from.indexed.resource_type.as_str();
        if include.source.is_some_and(|source| source != of) {
            return Ok(Vec::new());
        }
        let mut found = Vec::new();
        for (code, value) in &from.indexed.values {
            let SearchValue::Reference(to) = value else { continue };
            let is_meant = include.parameter.is_none_or(|one| one.code == *code)
                && include.target.is_none_or(|target| target == to.resource_type);
            if is_meant && to.url.is_empty() && !to.id.is_empty() {
                let key = (to.resource_type.as_str(), to.id.as_str());
                let sharing =
                    resource_index::records_sharing_id(&self.snapshot, from.owner.tenant(), key)
                        .await?;
                found.extend(match sharing.contains(&from.owner) {
                    true => {
                        self.load_from_owner(&from.owner, to.resource_type.as_str(), to.id.as_str())
                            .await?
                    }
                    false => self.named(key.0, key.1).await?,
                });
            }
        }
        Ok(found)
    }

    /// Returns the resources that refer to any of `targets`.
    async fn referring(
        &self,
        include: &Include,
        targets: &[Arc<FoundMatch>],
    ) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
        let mut found = BTreeMap::new();
        let going = (Direction::Back, None);
        let types =
            resource_types().iter().filter(|of| include.source.is_none_or(|one| one == **of));
        for of in types {
            let is_meant = |one: &&SearchParameter| {
                one.kind == SearchKind::Reference
                    && include.parameter.is_none_or(|wanted| wanted.code == one.code)
            };
            for parameter in parameters(of).filter(is_meant) {
                let refers = |values| {
                    Condition::Own(Criterion { parameter, modifier: Modifier::None, values })
                };
                let can_refer = |to: &&Arc<FoundMatch>| {
                    let target = to.indexed.resource_type.as_str();
                    parameter.targets.is_empty() || parameter.targets.contains(&target)
                };
                let mut unindexed = Vec::new();
                for to in targets.iter().filter(can_refer) {
                    let wanted = self.references_to(to).await?;
                    let condition = refers(wanted.clone());
                    match self.access_path(of, &condition, going).await? {
                        Some(streams) => self.collect(streams, &condition, &mut found).await?,
                        None => unindexed.extend(wanted),
                    }
                }
                // One scan of the type serves all targets for which there is no index.
                if !unindexed.is_empty() {
                    let streams = self.whole_type(of, false, going);
                    self.collect(streams, &refers(unindexed), &mut found).await?;
                }
            }
        }
        Ok(found.into_values().collect())
    }

    /// Adds the candidates that meet a condition.
    async fn collect(
        &self,
        streams: Vec<Stream>,
        condition: &Condition,
        found: &mut BTreeMap<ResourceKey, Arc<FoundMatch>>,
    ) -> Result<(), ApiError> {
        let mut merged = Merged::new(streams, Direction::Back);
        while let Some(candidate) = merged.next(&self.snapshot).await? {
            self.check_scan_limit()?;
            let Some(one) = self.verify_candidate(&candidate).await? else { continue };
            if self.holds(condition, &one).await? {
                found.insert(one.key(), one);
            }
            if found.len() > INCLUDED_MAX {
                return Err(too_many());
            }
        }
        Ok(())
    }
}

fn too_many() -> ApiError {
    too_costly("too many included resources for one page; lower _count")
}

fn too_costly(reason: &str) -> ApiError {
    FhirError::new(ErrorCode::EntityLimit, "_include", reason).with_issue_type("too-costly").into()
}
