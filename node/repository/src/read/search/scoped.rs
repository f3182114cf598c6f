//! SMART scopes in a search. The [`SearchLoader`] treats a resource outside the scopes as
//! nonexistent, so it cannot match, be counted, be included or satisfy a chain. A query that could
//! only find such resources is denied instead of returning an empty result.

use node_gateway::error::ApiError;
use schema_fhir_r4::search::{
    Condition, Criterion, Include, Modifier, ProblemKind, Query, QueryValue, SearchProblem,
    parameter,
};
use schema_types::clinical::ResourceKey;

use super::access_paths::ScanStart;
use super::loader::{FoundMatch, SearchLoader};
use super::stream::Stream;
use super::{Scope, normalise, reference_to};
use crate::patient_reference;
use crate::read::scopes::{Actions, SEARCH, is_shared};

/// The search parameters that reference the patient whose record stores a resource.
const SUBJECTS: [&str; 3] = ["patient", "subject", "beneficiary"];
/// All permissions. The condition of a write matches resources covered by any scope.
const ANY: Actions = "cruds";

impl SearchLoader<'_> {
    /// Returns the permissions required for a resource to match.
    fn match_permissions(&self) -> Actions {
        if self.searcher.writer.is_some() { ANY } else { SEARCH }
    }

    /// Returns the permissions required to see the target of a reference.
    pub(super) fn reference_permissions(&self) -> Actions {
        if self.searcher.writer.is_some() { ANY } else { "rs" }
    }

    pub(super) async fn in_scope(
        &self,
        found: Option<FoundMatch>,
    ) -> Result<Option<FoundMatch>, ApiError> {
        let Some(found) = found else { return Ok(None) };
        let is_seen = self
            .scopes
            .permits(&found.owner, &found.resource, self.reference_permissions())
            .await?;
        Ok(is_seen.then_some(found))
    }

    pub(super) async fn may_match(&self, found: &FoundMatch) -> Result<bool, ApiError> {
        self.scopes.permits(&found.owner, &found.resource, self.match_permissions()).await
    }

    /// Denies a query that refers to a type or a patient outside the scopes, and removes includes
    /// of such types with a warning.
    pub(super) async fn check_scopes(
        &self,
        scope: Scope<'_>,
        query: &mut Query,
    ) -> Result<(), ApiError> {
        if !self.scopes.is_restricted() {
            return Ok(());
        }
        self.scopes.require_types(&query.types, self.match_permissions()).await?;
        let unreachable = query.conditions.iter().find_map(|one| self.unreachable_type(one));
        if let Some(denied) = unreachable {
            return Err(self.scopes.deny(None, denied, SEARCH, "a type in a chain").await);
        }
        self.check_patients(scope, query).await?;
        for include in std::mem::take(&mut query.includes) {
            if self.may_include(&include) {
                query.includes.push(include);
                continue;
            }
            let parameter = if include.is_reverse { "_revinclude" } else { "_include" }.to_owned();
            let reason = "the token has no scope for the included resource type".to_owned();
            let kind = ProblemKind::NotSupported;
            query.ignored.push(SearchProblem { kind, parameter, reason });
        }
        Ok(())
    }

    /// Limits a search of all types, or of a compartment, to the types in scope.
    pub(super) async fn narrow_types(&self, query: &mut Query) -> Result<(), ApiError> {
        if self.scopes.is_restricted() {
            query.types = match query.types.is_empty() {
                true => self.scopes.require_types(&[], self.match_permissions()).await?,
                false => self.scopes.narrow(&query.types, self.match_permissions()).await?,
            };
        }
        Ok(())
    }

    /// Returns a type that a chain or `_has` depends on and that no scope covers.
    fn unreachable_type(&self, condition: &Condition) -> Option<&'static str> {
        let (target, actions) = match condition {
            Condition::Own(_) => return None,
            Condition::Chain(target) => (target, self.reference_permissions()),
            Condition::Has(target) => (target, self.match_permissions()),
            Condition::All(all) => return all.iter().find_map(|one| self.unreachable_type(one)),
            // A chain without a type has one alternative for each possible target type.
            Condition::Any(any) => {
                let each: Option<Vec<_>> =
                    any.iter().map(|one| self.unreachable_type(one)).collect();
                return each?.first().copied();
            }
            Condition::Not(other) => return self.unreachable_type(other),
        };
        match target.types.iter().any(|of| self.scopes.allows_type(of, actions)) {
            true => self.unreachable_type(&target.condition),
            false => target.types.first().copied(),
        }
    }

    fn may_include(&self, include: &Include) -> bool {
        if include.is_reverse {
            return include.source.is_none_or(|of| self.scopes.allows_type(of, SEARCH));
        }
        let is_seen = |of: &str| self.scopes.allows_type(of, self.reference_permissions());
        match (include.target, include.parameter) {
            (Some(of), _) => is_seen(of),
            (None, Some(one)) => one.targets.is_empty() || one.targets.iter().any(|of| is_seen(of)),
            (None, None) => true,
        }
    }

    /// Denies a query that refers to a patient outside the caller's `patient/` scopes. A reference
    /// to an unknown patient is denied in the same way.
    async fn check_patients(&self, scope: Scope<'_>, query: &Query) -> Result<(), ApiError> {
        let Some(records) = self.scopes.only_records(&query.types, self.match_permissions()) else {
            return Ok(());
        };
        let mut named = Vec::new();
        if let Scope::Compartment("Patient", id, _) = scope {
            named.push(id.to_owned());
        }
        let (is_of_patients, base_url) = (query.types == ["Patient"], self.searcher.base_url);
        for mut condition in query.conditions.clone() {
            let has_ids = is_of_patients && matches!(condition, Condition::Own(_));
            condition.visit(&mut |one| named.extend(patients_named(one, has_ids, base_url)));
        }
        named.retain(|id| !records.contains(id));
        for id in named {
            match patient_reference::resolve_patient_id_in(
                self.searcher.gateway,
                &self.snapshot,
                &id,
            )
            .await
            {
                Ok(patient) if records.iter().any(|key| key == patient.key()) => {}
                Err(error) if error.is_transient() => return Err(error),
                Ok(_) | Err(_) => {
                    let of = scope.searched().unwrap_or("Bundle");
                    return Err(self.scopes.deny(None, of, SEARCH, "another patient").await);
                }
            }
        }
        Ok(())
    }

    /// Returns the candidates in the records to which the scopes confine a type, so that the cost
    /// of a search does not depend on the data of other patients.
    pub(super) async fn confined_access_path(
        &self,
        of: &'static str,
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let records =
            self.scopes.only_records(&[of], self.match_permissions()).filter(|_| !is_shared(of));
        let Some(records) = records else { return Ok(None) };
        let by = match of {
            "Patient" => parameter(of, "_id"),
            _ => SUBJECTS.into_iter().find_map(|code| parameter(of, code)),
        };
        let Some(parameter) = by else { return Ok(None) };
        let wanted = |id: &String| match of {
            "Patient" => QueryValue::Token { system: None, code: Some(id.clone()) },
            _ => reference_to(&ResourceKey { resource_type: "Patient".to_owned(), id: id.clone() }),
        };
        let values = records.iter().map(wanted).collect();
        let condition = Condition::Own(Criterion { parameter, modifier: Modifier::None, values });
        Box::pin(self.access_path(of, &condition, going)).await
    }
}

/// Returns the patient ids in a criterion. `has_ids` is true if `_id` refers to a Patient.
fn patients_named(criterion: &mut Criterion, has_ids: bool, base_url: &str) -> Vec<String> {
    let (code, mut ids) = (criterion.parameter.code, Vec::new());
    if criterion.modifier != Modifier::None {
        return ids;
    }
    for wanted in &mut criterion.values {
        normalise::localise_search_reference(wanted, base_url);
        if let QueryValue::Reference(to) = &*wanted {
            let is_patient = to.resource_type == "Patient"
                || to.resource_type.is_empty() && SUBJECTS.contains(&code);
            ids.extend((is_patient && to.url.is_empty()).then(|| to.id.clone()));
        } else if let QueryValue::Token { code: Some(id), .. } = &*wanted {
            ids.extend((has_ids && code == "_id").then(|| id.clone()));
        }
    }
    ids
}
