//! The `access` table: who read or changed which record, according to the audit log.

use std::sync::Arc;

use actors_core::purpose;
use actors_runtime::trail::TrailEntry;
use schema_types::audit::AuditOutcome;
use schema_types::ids::EntityKind;

use crate::date::Day;
use crate::pseudonyms::Pseudonymiser;
use crate::rows::{Cell, Row};

/// Converts an audit record to a row.
pub(crate) fn row(names: &Pseudonymiser, entry: &TrailEntry, version: i64) -> Row {
    let record = &entry.record;
    let (about, patient) = match record.entity.kind() {
        EntityKind::Patient => ("patient", names.entity(&record.entity)),
        EntityKind::Device => ("device", Arc::from("")),
        EntityKind::Facility => ("facility", Arc::from("")),
    };
    let outcome = match &record.outcome {
        AuditOutcome::Done => "done".to_owned(),
        AuditOutcome::Repeated => "repeated".to_owned(),
        AuditOutcome::Denied(code) => format!("denied {code}"),
        AuditOutcome::Rejected(code) => format!("refused {code}"),
    };
    // A purpose that is not a valid code is free text from the caller and could contain a patient's
    // name (PHI-1).
    let is_code = record.purpose.is_empty() || purpose::check(&record.purpose).is_ok();
    let purpose = if is_code { record.purpose.as_str() } else { "other" };
    let (shard, place) = (entry.shard.to_string(), entry.index.to_string());
    Row {
        day: Day::of(record.at),
        key: names.row(&["access", &shard, &place]),
        order: entry.index,
        patient,
        cells: vec![
            Cell::Instant(record.at),
            Cell::text(record.principal.as_str()),
            Cell::text(purpose),
            Cell::text(record.action.code()),
            Cell::text(record.operation.as_str()),
            Cell::text(outcome),
            Cell::text(about),
            Cell::text(record.source.as_str()),
            Cell::Whole(entry.shard.into()),
            Cell::count(entry.index),
            Cell::Whole(version),
        ],
    }
}
