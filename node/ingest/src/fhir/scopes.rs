//! Applies SMART scopes to resource types and to single resources.
//!
//! The access decision cannot see the content of a resource, so outside this interface a scope with
//! a filter grants nothing. [`for_fhir`] lifts that restriction; whatever serves such a caller must
//! pass each resource through [`Scopes`].

pub(super) mod writes;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use actors_core::{Authority, Grant};
use actors_patient::Patient;
use actors_runtime::{SubmitError, query};
use node_auth::scope::{self, Context, Scope};
use schema_r4::definitions::resource_types;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::StoredResource;
use serde_json::Value;

use super::document::references;
use super::linked;
use super::read::refused;
use super::renewed_snapshot::RenewedSnapshot;
use super::search::Criteria;
use super::stored;
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::merged;
use crate::subscriptions::register::SUBSCRIPTION;
use crate::subscriptions::rows::registration;

/// Letters of `cruds`, of which a scope must have one.
pub(crate) type Actions = &'static str;

/// Read, vread and the history of one resource.
pub(crate) const READ: Actions = "r";
/// Search, the history of a type, `$everything` and `$export`.
pub(crate) const SEARCH: Actions = "s";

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

/// The caller's grant, if it has scopes.
pub(crate) fn scoped_grant(authority: &Authority) -> Option<&Arc<Grant>> {
    match authority {
        Authority::Granted(grant) => grant.scopes.is_some().then_some(grant),
        Authority::Internal | Authority::Unproven => None,
    }
}

/// A grant for the FHIR interface, with the records that are merged with its patient's now.
///
/// # Errors
/// When the store cannot be read.
pub(crate) async fn grant_for_fhir(
    gateway: &Gateway,
    grant: &Grant,
) -> Result<Arc<Grant>, SubmitError> {
    let mut records = Vec::new();
    let needs_patient = Scope::all(grant).any(|scope| scope.context == Context::Patient);
    if needs_patient && !grant.patient.is_empty() {
        let patient = EntityId::new(grant.tenant.clone(), EntityKind::Patient, &grant.patient);
        let snapshot = gateway.runtime.snapshot().await?;
        let known = gateway.runtime.known_state::<Patient>(&*snapshot, &patient).await?;
        records = match known.state.links.is_empty() && known.state.merged_into.is_none() {
            true => vec![patient],
            false => merged::records(&*snapshot, &patient).await?,
        };
    }
    let keys = records.iter().map(|record| record.key().to_owned()).collect();
    Ok(Arc::new(Grant { fhir_records: Some(keys), ..grant.clone() }))
}

/// The same for a caller.
///
/// # Errors
/// When the store cannot be read.
pub(crate) async fn for_fhir(gateway: &Gateway, caller: &Caller) -> Result<Caller, SubmitError> {
    let Some(grant) = scoped_grant(&caller.authority) else { return Ok(caller.clone()) };
    let authority = Authority::Granted(grant_for_fhir(gateway, grant).await?);
    Ok(Caller { authority, ..caller.clone() })
}

/// The user behind a token, for definitions that a request uses but does not return.
pub(super) fn without_scopes(caller: &Caller) -> Caller {
    let Some(grant) = scoped_grant(&caller.authority) else { return caller.clone() };
    let grant = Grant { scopes: None, fhir_records: None, ..Grant::clone(grant) };
    Caller { authority: Authority::Granted(Arc::new(grant)), ..caller.clone() }
}

/// Whether a caller may take over what the same user began with another token.
pub(crate) fn includes(caller: &Caller, earlier: &Authority) -> bool {
    match (scoped_grant(&caller.authority), earlier) {
        (None, _) => true,
        (Some(grant), Authority::Granted(earlier)) => scope::includes(grant, earlier),
        (Some(_), Authority::Internal | Authority::Unproven) => false,
    }
}

/// The scopes of one request. For a caller without scopes everything is permitted.
pub(crate) struct Scopes(Option<Box<Restriction>>);

/// The filters that were needed, by the position of the scope and the resource type; `None` where
/// the type lacks a parameter.
type Filters = BTreeMap<(usize, String), Option<Arc<Criteria>>>;

struct Restriction {
    gateway: Gateway,
    caller: Caller,
    grant: Arc<Grant>,
    records: Vec<String>,
    filters: Mutex<Filters>,
}

impl Scopes {
    pub(crate) fn of(gateway: &Gateway, caller: &Caller) -> Self {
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

    /// Whether the type alone decides about every resource.
    pub(crate) fn is_by_type(&self) -> bool {
        let is_plain = |scope: Scope<'_>| scope.filter.is_empty() && !is_of_patient(&scope);
        self.0.as_ref().is_none_or(|own| Scope::all(&own.grant).all(is_plain))
    }

    /// Whether some resources of a type can be in scope.
    pub(crate) fn allows_type(&self, resource_type: &str, actions: Actions) -> bool {
        self.0.as_ref().is_none_or(|own| {
            // The filter of a scope for one type was validated with the token.
            let applies = |scope: &Scope<'_>| {
                scope.resource_type == resource_type || scope.applies_to(resource_type)
            };
            own.scopes(resource_type, actions).iter().any(|(_, scope)| applies(scope))
        })
    }

    /// Whether some resources of a type in a patient's record can be in scope.
    pub(crate) fn allows_record(&self, record: &EntityId, of: &str, actions: Actions) -> bool {
        self.allows_type(of, actions)
            && self.only_records(&[of], actions).is_none_or(|keys| has(keys, record.key()))
    }

    /// The records to which these types are confined (none: all types), because only `patient/`
    /// scopes name them. The patient in context is the first.
    pub(crate) fn only_records(&self, types: &[&str], actions: Actions) -> Option<&[String]> {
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
    /// 403, once it is in the audit log.
    pub(crate) async fn require(&self, of: &str, actions: Actions) -> Result<(), ApiError> {
        match self.allows_type(of, actions) {
            true => Ok(()),
            false => Err(self.deny(None, (of, actions), "resources of this type").await),
        }
    }

    /// The types that a request names, all of which must be in scope; if it names none, all that
    /// are in scope.
    ///
    /// # Errors
    /// As [`Scopes::require`], also if no type is in scope.
    pub(crate) async fn require_types(
        &self,
        named: &[&'static str],
        actions: Actions,
    ) -> Result<Vec<&'static str>, ApiError> {
        for of in named {
            self.require(of, actions).await?;
        }
        self.narrow(if named.is_empty() { resource_types() } else { named }, actions).await
    }

    /// Those of some types that are in scope.
    ///
    /// # Errors
    /// 403 if none is.
    pub(crate) async fn narrow(
        &self,
        types: &[&'static str],
        actions: Actions,
    ) -> Result<Vec<&'static str>, ApiError> {
        let mut types = types.to_vec();
        types.retain(|of| self.allows_type(of, actions));
        match types.is_empty() {
            true => Err(self.deny(None, ("Bundle", actions), "any of these types").await),
            false => Ok(types),
        }
    }

    /// Whether a resource is in scope.
    ///
    /// # Errors
    /// When the store cannot be read, or a filter names an unknown value set.
    pub(crate) async fn permits(
        &self,
        (owner, resource): (&EntityId, &Value),
        actions: Actions,
    ) -> Result<bool, ApiError> {
        match &self.0 {
            Some(own) => Box::pin(own.permits((owner, resource), actions)).await,
            None => Ok(true),
        }
    }

    /// The same for a stored version. A deletion is judged by the version that it ended.
    ///
    /// # Errors
    /// As [`Scopes::permits`].
    pub(crate) async fn permits_stored(
        &self,
        (owner, version): (&EntityId, &StoredResource),
        actions: Actions,
    ) -> Result<bool, ApiError> {
        let ResourceKey { resource_type, id } = &version.meta.key;
        let Some(own) = self.0.as_ref().filter(|_| !self.is_by_type()) else {
            return Ok(self.allows_type(resource_type, actions));
        };
        let mut content = stored::shown(version, owner)?;
        if content.is_none() {
            let snapshot = own.gateway.runtime.snapshot().await?;
            let number = Some(version.meta.version.saturating_sub(1));
            let ended = query::resource(&*snapshot, owner, resource_type, id, number).await?;
            content = ended.map(|one| stored::shown(&one, owner)).transpose()?.flatten();
        }
        let bare = || serde_json::json!({ "resourceType": resource_type, "id": id });
        let content = content.unwrap_or_else(bare);
        self.permits((owner, &content), actions).await
    }

    /// Denies access unless a resource is in scope.
    ///
    /// # Errors
    /// 403, once it is in the audit log; or as [`Scopes::permits`].
    pub(crate) async fn check(
        &self,
        (owner, resource): (&EntityId, &Value),
        actions: Actions,
    ) -> Result<(), ApiError> {
        match self.permits((owner, resource), actions).await? {
            true => Ok(()),
            false => {
                Err(self.deny(Some(owner), (type_of(resource), actions), "this resource").await)
            }
        }
    }

    /// Records a denial at `owner`, or else at the directory of the type, and returns its error.
    pub(crate) async fn deny(
        &self,
        owner: Option<&EntityId>,
        (resource_type, actions): (&str, Actions),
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
        Box::pin(refused(&own.gateway, &own.caller, (entity, &operation), error)).await
    }
}

impl Restriction {
    /// The scopes that name a type and one of the actions, with their positions.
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
        (owner, resource): (&EntityId, &Value),
        actions: Actions,
    ) -> Result<bool, ApiError> {
        let of = type_of(resource);
        for (position, scope) in self.scopes(of, actions) {
            if is_of_patient(&scope) && !self.is_in_context((owner, resource), actions).await? {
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

    /// Whether a `patient/` scope reaches a resource. Outside the patient's records it must be of a
    /// shared type or concern this patient; it may concern others only if a read masks them.
    async fn is_in_context(
        &self,
        (owner, resource): (&EntityId, &Value),
        actions: Actions,
    ) -> Result<bool, SubmitError> {
        if owner.kind() == EntityKind::Patient {
            return Ok(has(&self.records, owner.key()));
        }
        let of = type_of(resource);
        if of == SUBSCRIPTION {
            let id = resource["id"].as_str().unwrap_or_default();
            let snapshot = self.gateway.runtime.snapshot().await?;
            let made = registration(&*snapshot, &self.gateway.tenant, id).await?;
            return Ok(made.is_none_or(|made| {
                scoped_grant(&made.authority).is_some_and(|by| has(&self.records, &by.patient))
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
            filter = Some(Arc::new(parsed.map_err(unusable)?));
        }
        self.filters.lock().unwrap_or_else(PoisonError::into_inner).insert(key, filter.clone());
        Ok(filter)
    }
}

/// A filter that cannot be evaluated is a fault of the token, not of the request.
fn unusable(error: ApiError) -> ApiError {
    if error.is_transient() {
        return error;
    }
    let reason = format!("the filter of a scope cannot be evaluated: {}", error.message);
    ApiError::new(ErrorCode::AccessDenied, reason)
}

/// Whether resources of a type can be read under a `patient/` scope without being the patient's.
pub(super) fn is_shared(resource_type: &str) -> bool {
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
