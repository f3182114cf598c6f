//! Who reads the audit log as AuditEvents: a caller with access to all of it, or a patient, who
//! gets her own trail.

use std::collections::BTreeSet;

use actors_core::Authority;
use actors_runtime::trail::{EntityRecords, TrailEntry};
use actors_store::Snapshot;
use schema_types::audit::AuditAction;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::{AUDIT_EVENT, DESK, SEARCH};
use crate::api::balp;
use crate::api::trail::HiddenEntries;
use crate::error::ApiError;
use crate::fhir::read::check_purpose;
use crate::fhir::search::{Scope, Searcher};
use crate::gateway::{Caller, Gateway};
use crate::merged;

/// The source that events name: a record does not say which node wrote it.
const OBSERVER: &str = "medulla";

/// A caller's access to the audit log.
pub(crate) struct Reader {
    /// What the policies decided about.
    judged: EntityId,
    operation: &'static str,
    /// For a patient: the keys of her records, and the entries that she does not get.
    own: Option<(BTreeSet<String>, HiddenEntries)>,
}

impl Reader {
    /// `None` if the search is not one of the log, or the caller may read none of it.
    pub(crate) async fn of_search(
        searcher: &Searcher<'_>,
        scope: Scope<'_>,
    ) -> Result<Option<Self>, ApiError> {
        let is_of_log = matches!(
            scope,
            Scope::Type(AUDIT_EVENT) | Scope::Compartment("Patient", _, Some(AUDIT_EVENT))
        );
        if is_of_log { Self::of(searcher.gateway, searcher.caller, SEARCH).await } else { Ok(None) }
    }

    /// `None` if the caller may read none of the log.
    pub(super) async fn of(
        gateway: &Gateway,
        caller: &Caller,
        operation: &'static str,
    ) -> Result<Option<Self>, ApiError> {
        let desk = gateway.facility(DESK);
        if gateway.is_allowed(caller, AuditAction::Read, (&desk, operation)) {
            return Ok(Some(Self { judged: desk, operation, own: None }));
        }
        let Authority::Granted(grant) = &caller.authority else { return Ok(None) };
        let patient = gateway.patient(&grant.patient);
        if !gateway.is_own_record(caller, (&patient, operation)).await? {
            return Ok(None);
        }
        let records = merged::records(&*gateway.runtime.snapshot().await?, &patient).await?;
        let keys = records.iter().map(|record| record.key().to_owned()).collect();
        let hidden = Box::pin(HiddenEntries::of(gateway, caller, &patient)).await?;
        Ok(Some(Self { judged: patient, operation, own: Some((keys, hidden)) }))
    }

    /// Denies a caller without an accepted purpose.
    pub(crate) async fn check(&self, gateway: &Gateway, caller: &Caller) -> Result<(), ApiError> {
        check_purpose(gateway, caller, (self.judged.clone(), self.operation)).await
    }

    /// The keys of the records to whose trails the reader is confined.
    pub(super) fn own_records(&self) -> Option<&BTreeSet<String>> {
        self.own.as_ref().map(|(keys, _)| keys)
    }

    /// Those of the reader's own records in whose trail an entry is.
    pub(super) async fn own_records_in(
        &self,
        (gateway, snapshot): (&Gateway, &dyn Snapshot),
        entry: &TrailEntry,
    ) -> Result<BTreeSet<String>, ApiError> {
        let mut found = BTreeSet::new();
        for key in self.own_records().into_iter().flatten() {
            let place = entry.index..entry.index.saturating_add(1);
            let mut records = EntityRecords::of_shard(&gateway.patient(key), entry.shard, place);
            if records.next(snapshot).await?.is_some() {
                found.insert(key.clone());
            }
        }
        Ok(found)
    }

    /// An entry as an AuditEvent; `None` if the reader does not get it. `patients` are those of
    /// interest in whose trails it is. A patient never sees who else was in a list.
    pub(super) fn render(
        &self,
        entry: &TrailEntry,
        patients: &BTreeSet<String>,
    ) -> Result<Option<Value>, ApiError> {
        let mut event = match &self.own {
            None => balp::event_with_patients(entry, OBSERVER, patients)?,
            Some((_, hidden)) if patients.is_empty() || hidden.hides(&entry.record) => {
                return Ok(None);
            }
            Some(_) => balp::event(entry, OBSERVER),
        };
        balp::add_patients(&mut event, patients);
        event["meta"]["lastUpdated"] = event["recorded"].clone();
        Ok(Some(event))
    }
}
