//! Applies SMART scopes to resource types and to single resources.
//!
//! The general access check cannot see the content of a resource, so outside the FHIR interface a
//! scope with a filter grants nothing. [`for_fhir`] returns a caller for which such scopes pass
//! that check. Code that serves this caller must therefore check each resource with [`Scopes`].

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use actors_core::{Authority, Grant};
use actors_patient::Patient;
use actors_runtime::{SubmitError, query};
use node_auth::scope::{self, Context, Scope};
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::merged;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_fhir_r4::definitions::resource_types;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::StoredResource;
use serde_json::Value;

use super::audit_failed_read;
use super::search::Criteria;
use crate::linked;
use crate::linked::mentions::references;
use crate::stored::{self, SUBSCRIPTION};
use crate::subscription::rows::registration;

/// A set of SMART permission letters (`cruds`). A scope must grant at least one of them.
pub type Actions = &'static str;

/// Read, vread and the history of one resource.
pub const READ: Actions = "r";
/// Search, the history of a type, `$everything` and `$export`.
pub const SEARCH: Actions = "s";

/// Types that belong to no patient and can be read under a `patient/` scope.
const SHARED: [&str; 20] = [
    "ActivityDefinition",
    "CodeSystem",
    "ConceptMap",
    "Endpoint",
    "HealthcareService",
    "InsurancePlan",
    "Location",
    "Medication",
    "MedicationKnowledge",
    "Organization",
    "OrganizationAffiliation",
    "PlanDefinition",
    "Practitioner",
    "PractitionerRole",
    "Questionnaire",
    "Schedule",
    "Slot",
    "StructureDefinition",
    "Substance",
    "ValueSet",
];

/// Returns the caller's grant if it has scopes.
pub fn scoped_grant(authority: &Authority) -> Option<&Arc<Grant>> {
    match authority {
        Authority::Granted(grant) => grant.scopes.is_some().then_some(grant),
        Authority::Internal | Authority::Unproven => None,
    }
}

/// Returns a copy of a grant for use on the FHIR interface, listing the records currently merged
/// with its patient's record.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn grant_for_fhir(gateway: &Gateway, grant: &Grant) -> Result<Arc<Grant>, SubmitError> {
    let mut records = Vec::new();
    let needs_patient = Scope::all(grant).any(|scope| scope.context == Context::Patient);
    if needs_patient && !grant.patient.is_empty() {
        let patient = EntityId::new(grant.tenant.clone(), EntityKind::Patient, &grant.patient);
        let snapshot = gateway.runtime.snapshot().await?;
        let known = gateway.runtime.cached_state::<Patient>(&*snapshot, &patient).await?;
        records = match known.state.links.is_empty() && known.state.merged_into.is_none() {
            true => vec![patient],
            false => merged::records(&*snapshot, &patient).await?,
        };
    }
    let keys = records.iter().map(|record| record.key().to_owned()).collect();
    Ok(Arc::new(Grant { fhir_records: Some(keys), ..grant.clone() }))
}

/// Returns a copy of a caller whose grant is prepared by `grant_for_fhir`.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn for_fhir(gateway: &Gateway, caller: &Caller) -> Result<Caller, SubmitError> {
    let Some(grant) = scoped_grant(&caller.authority) else { return Ok(caller.clone()) };
    let authority = Authority::Granted(grant_for_fhir(gateway, grant).await?);
    Ok(Caller { authority, ..caller.clone() })
}

/// Returns the caller without the token's scopes, for reading definitions that a request uses but
/// does not return.
pub fn without_scopes(caller: &Caller) -> Caller {
    let Some(grant) = scoped_grant(&caller.authority) else { return caller.clone() };
    let grant = Grant { scopes: None, fhir_records: None, ..Grant::clone(grant) };
    Caller { authority: Authority::Granted(Arc::new(grant)), ..caller.clone() }
}

/// Returns whether a caller's scopes cover those of an earlier token of the same user. If so, the
/// caller may access work that was started with that token.
pub fn includes(caller: &Caller, earlier: &Authority) -> bool {
    match (scoped_grant(&caller.authority), earlier) {
        (None, _) => true,
        (Some(grant), Authority::Granted(earlier)) => scope::includes(grant, earlier),
        (Some(_), Authority::Internal | Authority::Unproven) => false,
    }
}

/// The scopes of one request. For a caller without scopes everything is permitted.
pub struct Scopes(Option<Box<Restriction>>);

/// Cache of parsed scope filters, by scope position and resource type. `None` if the type lacks one
/// of the filter's parameters.
type Filters = BTreeMap<(usize, String), Option<Arc<Criteria>>>;

struct Restriction {
    gateway: Gateway,
    caller: Caller,
    grant: Arc<Grant>,
    records: Vec<String>,
    filters: Mutex<Filters>,
}

impl Scopes {
    /// Returns the restrictions that the caller's SMART scopes impose, if any.
    pub fn of(gateway: &Gateway, caller: &Caller) -> Self {
        Self(scoped_grant(&caller.authority).map(|grant| {
            let own = || Vec::from_iter(Some(grant.patient.clone()).filter(|key| !key.is_empty()));
            Box::new(Restriction {
                gateway: gateway.clone(),
                caller: caller.clone(),
                grant: Arc::clone(grant),
                records: grant.fhir_records.clone().unwrap_or_else(own),
                filters: Mutex::default(),
            })
        }))
    }

    pub(crate) const fn is_restricted(&self) -> bool {
        self.0.is_some()
    }

    /// Returns whether the resource type alone determines if a resource is in scope.
    pub fn is_by_type(&self) -> bool {
        let is_plain = |scope: Scope<'_>| scope.filter.is_empty() && !is_of_patient(&scope);
        self.0.as_ref().is_none_or(|own| Scope::all(&own.grant).all(is_plain))
    }

    /// Returns whether any resources of a type can be in scope.
    pub fn allows_type(&self, resource_type: &str, actions: Actions) -> bool {
        self.0.as_ref().is_none_or(|own| {
            // A scope that names this type needs no further check, because its filter was validated
            // with the token. The filter of a wildcard scope may not apply to this type.
            let applies = |scope: &Scope<'_>| {
                scope.resource_type == resource_type || scope.applies_to(resource_type)
            };
            own.scopes(resource_type, actions).iter().any(|(_, scope)| applies(scope))
        })
    }

    /// Returns whether any resources of a type in a patient's record can be in scope.
    pub(crate) fn allows_record(&self, record: &EntityId, of: &str, actions: Actions) -> bool {
        self.allows_type(of, actions)
            && self.only_records(&[of], actions).is_none_or(|keys| has(keys, record.key()))
    }

    /// Returns the records to which access is confined, if only `patient/` scopes cover `types`. An
    /// empty `types` means all types. The patient in context comes first.
    pub fn only_records(&self, types: &[&str], actions: Actions) -> Option<&[String]> {
        let own = self.0.as_ref()?;
        let is_wider = |scope: Scope<'_>| {
            !is_of_patient(&scope)
                && scope.has_any(actions)
                && (types.is_empty() || types.iter().any(|name| scope.names(name)))
        };
        (!Scope::all(&own.grant).any(is_wider)).then_some(&own.records[..])
    }

    /// Denies access unless the type is in scope.
    ///
    /// # Errors
    /// Fails with 403 after auditing the denial.
    pub async fn require(&self, of: &str, actions: Actions) -> Result<(), ApiError> {
        match self.allows_type(of, actions) {
            true => Ok(()),
            false => Err(self.deny(None, of, actions, "resources of this type").await),
        }
    }

    /// Returns the types that a request lists, all of which must be in scope. If it lists none,
    /// returns all types in scope.
    ///
    /// # Errors
    /// Fails like [`Scopes::require`], and also if no type is in scope.
    pub async fn require_types(
        &self,
        named: &[&'static str],
        actions: Actions,
    ) -> Result<Vec<&'static str>, ApiError> {
        for of in named {
            self.require(of, actions).await?;
        }
        self.narrow(if named.is_empty() { resource_types() } else { named }, actions).await
    }

    /// Returns the subset of `types` that is in scope.
    ///
    /// # Errors
    /// Fails with 403 if no type is in scope.
    pub(crate) async fn narrow(
        &self,
        types: &[&'static str],
        actions: Actions,
    ) -> Result<Vec<&'static str>, ApiError> {
        let mut types = types.to_vec();
        types.retain(|of| self.allows_type(of, actions));
        match types.is_empty() {
            true => Err(self.deny(None, "Bundle", actions, "any of these types").await),
            false => Ok(types),
        }
    }

    /// Returns whether a resource is in scope.
    ///
    /// # Errors
    /// Fails if the store cannot be read or a filter refers to an unknown value set.
    pub async fn permits(
        &self,
        owner: &EntityId,
        resource: &Value,
        actions: Actions,
    ) -> Result<bool, ApiError> {
        match &self.0 {
            Some(own) => Box::pin(own.permits(owner, resource, actions)).await,
            None => Ok(true),
        }
    }

    /// Returns whether a stored version is in scope. A deletion is evaluated using the preceding
    /// version.
    ///
    /// # Errors
    /// See [`Scopes::permits`].
    pub async fn permits_stored(
        &self,
        owner: &EntityId,
        version: &StoredResource,
        actions: Actions,
    ) -> Result<bool, ApiError> {
        let ResourceKey { resource_type, id } = &version.meta.key;
        let Some(own) = self.0.as_ref().filter(|_| !self.is_by_type()) else {
            return Ok(self.allows_type(resource_type, actions));
        };
        let mut content = stored::to_client_json(version, owner)?;
        if content.is_none() {
            let snapshot = own.gateway.runtime.snapshot().await?;
            let number = Some(version.meta.version.saturating_sub(1));
            let ended = query::resource(&*snapshot, owner, resource_type, id, number).await?;
            content = ended.map(|one| stored::to_client_json(&one, owner)).transpose()?.flatten();
        }
        let bare = || serde_json::json!({ "resourceType": resource_type, "id": id });
        let content = content.unwrap_or_else(bare);
        self.permits(owner, &content, actions).await
    }

    /// Denies access unless a resource is in scope.
    ///
    /// # Errors
    /// Fails with 403 after auditing the denial, or like [`Scopes::permits`].
    pub async fn check(
        &self,
        owner: &EntityId,
        resource: &Value,
        actions: Actions,
    ) -> Result<(), ApiError> {
        match self.permits(owner, resource, actions).await? {
            true => Ok(()),
            false => Err(self.deny(Some(owner), type_of(resource), actions, "this resource").await),
        }
    }

    /// Audits a denial at `owner`, or at the type's directory if there is no owner, and returns the
    /// error.
    pub async fn deny(
        &self,
        owner: Option<&EntityId>,
        resource_type: &str,
        actions: Actions,
        what: &str,
    ) -> ApiError {
        let verb = match actions {
            "c" | "cu" => "create",
            "u" => "update",
            "d" => "delete",
            READ => "read",
            _ => "search",
        };
        let reason = format!("the token has no scope to {verb} {what} ({resource_type})");
        let error = ApiError::new(ErrorCode::AccessDenied, reason);
        let Some(own) = &self.0 else { return error };
        let entity = owner.cloned().unwrap_or_else(|| own.gateway.directory(resource_type));
        let operation = format!("fhir-{verb} {resource_type}");
        Box::pin(audit_failed_read(&own.gateway, &own.caller, entity, &operation, error)).await
    }
}

impl Restriction {
    /// Returns the scopes that cover a type and one of the actions, with their positions.
    fn scopes(&self, resource_type: &str, actions: Actions) -> Vec<(usize, Scope<'_>)> {
        let is_meant = |(_, scope): &(usize, Scope<'_>)| {
            scope.names(resource_type)
                && scope.has_any(actions)
                && !(is_of_patient(scope) && self.records.is_empty())
        };
        Scope::all(&self.grant).enumerate().filter(is_meant).collect()
    }

    async fn permits(
        &self,
        owner: &EntityId,
        resource: &Value,
        actions: Actions,
    ) -> Result<bool, ApiError> {
        let of = type_of(resource);
        for (position, scope) in self.scopes(of, actions) {
            if is_of_patient(&scope) && !self.is_in_context(owner, resource, actions).await? {
                continue;
            }
            if scope.filter.is_empty() {
                return Ok(true);
            }
            if let Some(filter) = self.filter(position, scope, of).await?
                && filter.matches(&self.gateway, owner, resource).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether a `patient/` scope covers a resource. A resource outside the patient's
    /// records is covered if it is of a shared type or concerns this patient. If it also concerns
    /// other patients, it is covered only if reading it masks those patients.
    async fn is_in_context(
        &self,
        owner: &EntityId,
        resource: &Value,
        actions: Actions,
    ) -> Result<bool, SubmitError> {
        if owner.kind() == EntityKind::Patient {
            return Ok(has(&self.records, owner.key()));
        }
        let of = type_of(resource);
        if of == SUBSCRIPTION {
            let id = resource["id"].as_str().unwrap_or_default();
            let snapshot = self.gateway.runtime.snapshot().await?;
            let registered = registration(&*snapshot, &self.gateway.tenant, id).await?;
            return Ok(registered.is_none_or(|registered| {
                scoped_grant(&registered.authority)
                    .is_some_and(|by| has(&self.records, &by.patient))
            }));
        }
        if actions.contains(['r', 's']) && linked::is_outside(owner, of) {
            let snapshot = RenewedSnapshot::begin(&self.gateway.runtime).await?;
            let found = Box::pin(linked::patients::of(&self.gateway, &snapshot, resource)).await?;
            let own = found.known.keys().filter(|one| has(&self.records, one.key())).count();
            let has_others = own < found.known.len() || found.has_unknown;
            return Ok(own > 0 && !(has_others && linked::is_indivisible(of)));
        }
        let mut patients = Vec::new();
        references(resource, &mut patients);
        patients.retain(|key| key.resource_type == "Patient");
        let is_about_patient = !patients.is_empty();
        let is_reached = match actions.contains(['r', 's']) {
            true => is_about_patient || is_shared(of),
            false => is_about_patient && of == "Device",
        };
        Ok(is_reached && patients.iter().all(|key| has(&self.records, &key.id)))
    }

    async fn filter(
        &self,
        position: usize,
        scope: Scope<'_>,
        resource_type: &str,
    ) -> Result<Option<Arc<Criteria>>, ApiError> {
        let key = (position, resource_type.to_owned());
        let known = self.filters.lock().unwrap_or_else(PoisonError::into_inner).get(&key).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let mut filter = None;
        if let Some(pairs) = scope.parameters().filter(|_| scope.applies_to(resource_type)) {
            let parsed = Criteria::parse(&self.gateway, resource_type, &pairs).await;
            filter = Some(Arc::new(parsed.map_err(scope_filter_error)?));
        }
        self.filters.lock().unwrap_or_else(PoisonError::into_inner).insert(key, filter.clone());
        Ok(filter)
    }
}

/// Converts a filter error to an access denial, because the fault is in the token and not in the
/// request.
fn scope_filter_error(error: ApiError) -> ApiError {
    if error.is_transient() {
        return error;
    }
    let reason = format!("the filter of a scope cannot be evaluated: {}", error.message);
    ApiError::new(ErrorCode::AccessDenied, reason)
}

/// Returns whether resources of a type can be read under a `patient/` scope although they do not
/// belong to the patient.
pub(crate) fn is_shared(resource_type: &str) -> bool {
    SHARED.contains(&resource_type)
}

fn is_of_patient(scope: &Scope<'_>) -> bool {
    scope.context == Context::Patient
}

fn has(records: &[String], key: &str) -> bool {
    records.iter().any(|one| one == key)
}

fn type_of(resource: &Value) -> &str {
    resource["resourceType"].as_str().unwrap_or_default()
}
