//! Read access to the audit log as AuditEvents. A caller either has access to the entire log, or is
//! a patient who can read only their own audit trail.

use std::collections::BTreeSet;

use actors_core::Authority;
use actors_runtime::trail::{EntityRecords, TrailEntry};
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::merged;
use schema_types::audit::AuditAction;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::{AUDIT_EVENT, DESK, SEARCH};
use crate::read::search::{Scope, Searcher};
use crate::read::trail::HiddenEntries;
use crate::read::{balp, check_purpose};

/// The observer named in events. An audit record does not identify the node that wrote it.
const OBSERVER: &str = "medulla";

/// A caller's access to the audit log.
pub(crate) struct Reader {
    /// The entity that the access policies were evaluated against.
    judged: EntityId,
    operation: &'static str,
    /// If the caller is a patient: the keys of their records and the entries hidden from them.
    own: Option<(BTreeSet<String>, HiddenEntries)>,
}

impl Reader {
    /// Returns the reader for a search, or `None` if it is not an audit log search or the caller
    /// may not read any of the log.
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

    /// Returns the reader for a caller, or `None` if the caller may not read any of the log.
    pub(super) async fn of(
        gateway: &Gateway,
        caller: &Caller,
        operation: &'static str,
    ) -> Result<Option<Self>, ApiError> {
        let desk = gateway.facility(DESK);
        if gateway.is_allowed(caller, AuditAction::Read, &desk, operation) {
            return Ok(Some(Self { judged: desk, operation, own: None }));
        }
        let Authority::Granted(grant) = &caller.authority else { return Ok(None) };
        let patient = gateway.patient(&grant.patient);
        if !gateway.is_own_record(caller, &patient, operation).await? {
            return Ok(None);
        }
        let records = merged::records(&*gateway.runtime.snapshot().await?, &patient).await?;
        let keys = records.iter().map(|record| record.key().to_owned()).collect();
        let hidden = Box::pin(HiddenEntries::of(gateway, caller, &patient)).await?;
        Ok(Some(Self { judged: patient, operation, own: Some((keys, hidden)) }))
    }

    /// Denies access if the caller's purpose of use is not accepted.
    pub(crate) async fn check(&self, gateway: &Gateway, caller: &Caller) -> Result<(), ApiError> {
        check_purpose(gateway, caller, self.judged.clone(), self.operation).await
    }

    /// Returns the keys of the records whose audit trails the reader is restricted to.
    pub(super) fn own_records(&self) -> Option<&BTreeSet<String>> {
        self.own.as_ref().map(|(keys, _)| keys)
    }

    /// For a reader who is a patient, returns the keys of those of their records whose audit trail
    /// contains `entry`.
    pub(super) async fn own_records_in(
        &self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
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

    /// Renders an entry as an AuditEvent, or returns `None` if it is hidden from the reader.
    /// `patients` are the relevant patients whose trails contain the entry. If the entry covers
    /// several patients, a reader who is a patient never sees the others.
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
