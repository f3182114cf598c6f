//! Who saw and changed what, as the audit log has it.

use std::sync::Arc;

use actors_core::purpose;
use actors_runtime::trail::TrailEntry;
use schema_types::audit::AuditOutcome;
use schema_types::ids::EntityKind;

use super::names::Names;
use crate::rows::{Cell, Day, Row};

/// A record of the audit log.
pub(crate) fn row(names: &Names, entry: &TrailEntry, version: i64) -> Row {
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
    // What a caller wrote in place of a purpose can be anything, a patient's name too (PHI-1).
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
