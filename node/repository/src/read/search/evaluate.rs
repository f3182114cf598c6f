//! Evaluates search conditions against a resource. Chained and `_has` conditions load and evaluate
//! the related resources.

use std::sync::Arc;

use actors_runtime::time_index::Direction;
use node_gateway::error::ApiError;
use schema_fhir::FhirError;
use schema_fhir_r4::search::{Condition, Criterion, Modifier, SearchValue, Target};
use schema_types::error_code::ErrorCode;

use super::loader::{FoundMatch, SearchLoader};
use super::stream::Merged;
use super::units::convert_to_search_units;

impl SearchLoader<'_> {
    /// Returns whether a resource meets a condition.
    pub(super) async fn holds(
        &self,
        condition: &Condition,
        found: &Arc<FoundMatch>,
    ) -> Result<bool, ApiError> {
        Ok(match condition {
            Condition::Own(criterion) => {
                let converted = convert_to_search_units(criterion, &found.indexed);
                criterion.holds(converted.as_ref().unwrap_or(&found.indexed))
            }
            Condition::Chain(target) => {
                // Contained resources are evaluated in place, without a lookup.
                let is_within = condition.holds(&found.indexed, &mut |_, _| false);
                is_within || Box::pin(self.chain_holds(target, found)).await?
            }
            Condition::Has(target) => Box::pin(self.matches_reverse_chain(target, found)).await?,
            Condition::All(all) => {
                for one in all {
                    if !Box::pin(self.holds(one, found)).await? {
                        return Ok(false);
                    }
                }
                true
            }
            Condition::Any(any) => {
                for one in any {
                    if Box::pin(self.holds(one, found)).await? {
                        return Ok(true);
                    }
                }
                false
            }
            Condition::Not(other) => !Box::pin(self.holds(other, found)).await?,
        })
    }

    async fn chain_holds(
        &self,
        target: &Target,
        found: &Arc<FoundMatch>,
    ) -> Result<bool, ApiError> {
        for value in found.indexed.of(target.reference.code) {
            let SearchValue::Reference(to) = value else { continue };
            let of = target.types.iter().find(|of| **of == to.resource_type);
            let Some(of) = of.filter(|_| to.url.is_empty()) else { continue };
            self.check_scan_limit()?;
            for other in self.referred_to(of, &to.id).await? {
                if Box::pin(self.holds(&target.condition, &other)).await? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Evaluates `_has`: returns whether some resource refers to `found` and meets the condition.
    async fn matches_reverse_chain(
        &self,
        target: &Target,
        found: &Arc<FoundMatch>,
    ) -> Result<bool, ApiError> {
        let refers = Criterion {
            parameter: target.reference,
            modifier: Modifier::None,
            values: self.references_to(found).await?,
        };
        let refers = Condition::All(vec![Condition::Own(refers), (*target.condition).clone()]);
        for of in &target.types {
            let going = (Direction::Back, None);
            let streams = match Box::pin(self.access_path(of, &refers, going)).await? {
                Some(streams) => streams,
                None => self.whole_type(of, false, going),
            };
            let mut merged = Merged::new(streams, going.0);
            while let Some(candidate) = merged.next(&self.snapshot).await? {
                self.check_scan_limit()?;
                let Some(other) = self.verify_candidate(&candidate).await? else { continue };
                if Box::pin(self.holds(&refers, &other)).await? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Fails if the search has reached its limit of scanned resources.
    pub(super) fn check_scan_limit(&self) -> Result<(), ApiError> {
        if !self.is_scan_limit_reached() {
            return Ok(());
        }
        let reason = "the search would scan too many resources; narrow it";
        Err(FhirError::new(ErrorCode::EntityLimit, "", reason).with_issue_type("too-costly").into())
    }
}
