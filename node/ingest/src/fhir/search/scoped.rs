//! SMART scopes in a search. A resource outside the scopes does not exist for the [`Library`], so
//! it cannot match, be counted, be included or satisfy a chain. A query that could find nothing
//! else is denied instead of answered with an empty result.

use schema_r4::search::{
    Condition, Criterion, Include, Modifier, ProblemKind, Query, SearchProblem, Wanted, parameter,
};
use schema_types::clinical::ResourceKey;

use super::library::{FoundMatch, Library};
use super::stream::Stream;
use super::ways::Going;
use super::{Scope, asked, reference_to};
use crate::error::ApiError;
use crate::fhir::scopes::{Actions, SEARCH, is_shared};
use crate::fhir::whom;

/// The parameters by which a resource is found under the patient whose record has it.
const SUBJECTS: [&str; 3] = ["patient", "subject", "beneficiary"];
/// The condition of a write finds whatever any scope names.
const ANY: Actions = "cruds";

impl Library<'_> {
    /// What a match needs.
    fn to_search(&self) -> Actions {
        if self.searcher.writer.is_some() { ANY } else { SEARCH }
    }

    /// What the target of a reference needs.
    pub(super) fn to_see(&self) -> Actions {
        if self.searcher.writer.is_some() { ANY } else { "rs" }
    }

    pub(super) async fn in_scope(
        &self,
        found: Option<FoundMatch>,
    ) -> Result<Option<FoundMatch>, ApiError> {
        let Some(found) = found else { return Ok(None) };
        let is_seen = self.scopes.permits((&found.owner, &found.resource), self.to_see()).await?;
        Ok(is_seen.then_some(found))
    }

    pub(super) async fn may_match(&self, found: &FoundMatch) -> Result<bool, ApiError> {
        self.scopes.permits((&found.owner, &found.resource), self.to_search()).await
    }

    /// Denies a query that names a type or a patient outside the scopes, and removes includes of
    /// such types with a warning.
    pub(super) async fn check_scopes(
        &self,
        scope: Scope<'_>,
        query: &mut Query,
    ) -> Result<(), ApiError> {
        if !self.scopes.is_restricted() {
            return Ok(());
        }
        self.scopes.require_types(&query.types, self.to_search()).await?;
        let unreachable = query.conditions.iter().find_map(|one| self.unreachable_type(one));
        if let Some(denied) = unreachable {
            return Err(self.scopes.deny(None, (denied, SEARCH), "a type in a chain").await);
        }
        self.check_patients(scope, query).await?;
        for include in std::mem::take(&mut query.includes) {
            if self.may_include(&include) {
                query.includes.push(include);
                continue;
            }
            let parameter = if include.is_reverse { "_revinclude" } else { "_include" }.to_owned();
            let reason = "the token has no scope for the type that it leads to".to_owned();
            let kind = ProblemKind::NotSupported;
            query.ignored.push(SearchProblem { kind, parameter, reason });
        }
        Ok(())
    }

    /// Limits a search of all types, or of a compartment, to the types in scope.
    pub(super) async fn narrow_types(&self, query: &mut Query) -> Result<(), ApiError> {
        if self.scopes.is_restricted() {
            query.types = match query.types.is_empty() {
                true => self.scopes.require_types(&[], self.to_search()).await?,
                false => self.scopes.narrow(&query.types, self.to_search()).await?,
            };
        }
        Ok(())
    }

    /// A type that a chain or `_has` depends on and that no scope names.
    fn unreachable_type(&self, condition: &Condition) -> Option<&'static str> {
        let (target, actions) = match condition {
            Condition::Own(_) => return None,
            Condition::Chain(target) => (target, self.to_see()),
            Condition::Has(target) => (target, self.to_search()),
            Condition::All(all) => return all.iter().find_map(|one| self.unreachable_type(one)),
            // A chain without a type has one alternative for each type that it can lead to.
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
        let is_seen = |of: &str| self.scopes.allows_type(of, self.to_see());
        match (include.target, include.parameter) {
            (Some(of), _) => is_seen(of),
            (None, Some(one)) => one.targets.is_empty() || one.targets.iter().any(|of| is_seen(of)),
            (None, None) => true,
        }
    }

    /// Denies a query that names another patient than the one that it is confined to. An unknown
    /// patient gets the same answer.
    async fn check_patients(&self, scope: Scope<'_>, query: &Query) -> Result<(), ApiError> {
        let Some(records) = self.scopes.only_records(&query.types, self.to_search()) else {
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
            match whom::known_in(self.searcher.gateway, &self.snapshot, &id).await {
                Ok(patient) if records.iter().any(|key| key == patient.key()) => {}
                Err(error) if error.is_transient() => return Err(error),
                Ok(_) | Err(_) => {
                    let of = scope.searched().unwrap_or("Bundle");
                    return Err(self.scopes.deny(None, (of, SEARCH), "another patient").await);
                }
            }
        }
        Ok(())
    }

    /// The candidates in the records to which a type is confined, so that the cost of a search does
    /// not depend on the data of other patients.
    pub(super) async fn confined_way(
        &self,
        of: &'static str,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let records = self.scopes.only_records(&[of], self.to_search()).filter(|_| !is_shared(of));
        let Some(records) = records else { return Ok(None) };
        let by = match of {
            "Patient" => parameter(of, "_id"),
            _ => SUBJECTS.into_iter().find_map(|code| parameter(of, code)),
        };
        let Some(parameter) = by else { return Ok(None) };
        let wanted = |id: &String| match of {
            "Patient" => Wanted::Token { system: None, code: Some(id.clone()) },
            _ => reference_to(&ResourceKey { resource_type: "Patient".to_owned(), id: id.clone() }),
        };
        let values = records.iter().map(wanted).collect();
        let condition = Condition::Own(Criterion { parameter, modifier: Modifier::None, values });
        Box::pin(self.way(of, &condition, going)).await
    }
}

/// The ids of the patients that a criterion asks for. `has_ids`: `_id` is that of a Patient.
fn patients_named(criterion: &mut Criterion, has_ids: bool, base_url: &str) -> Vec<String> {
    let (code, mut ids) = (criterion.parameter.code, Vec::new());
    if criterion.modifier != Modifier::None {
        return ids;
    }
    for wanted in &mut criterion.values {
        asked::keep_here(wanted, base_url);
        if let Wanted::Reference(to) = &*wanted {
            let is_patient = to.resource_type == "Patient"
                || to.resource_type.is_empty() && SUBJECTS.contains(&code);
            ids.extend((is_patient && to.url.is_empty()).then(|| to.id.clone()));
        } else if let Wanted::Token { code: Some(id), .. } = &*wanted {
            ids.extend((has_ids && code == "_id").then(|| id.clone()));
        }
    }
    ids
}
