//! Converts changed resources to rows of the OMOP common data model. Referenced resources are
//! loaded when the mapping needs them, for example to take the date of a diagnosis from its
//! encounter.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_repository::resources;
use schema_views::omop::{Context, Mapped, Mapper, Resources};
use serde_json::Value;

use super::patient::Changes;
use crate::date::Day;
use crate::error::LakeError;
use crate::rows::Row;
use crate::{omop, shape};

/// Maximum number of mapping rounds per resource. Each round can request further resources.
const ROUNDS_MAX: usize = 3;
/// Maximum total number of referenced resources loaded for one resource.
const REFERENCES_MAX: usize = 32;

/// The referenced resources that the mapping has requested so far.
#[derive(Default)]
struct ReferencedResources {
    known: BTreeMap<String, Option<Value>>,
    missing: RefCell<BTreeSet<String>>,
}

impl Resources for ReferencedResources {
    fn find(&self, reference: &str) -> Option<Cow<'_, Value>> {
        if let Some(known) = self.known.get(reference) {
            return known.as_ref().map(Cow::Borrowed);
        }
        self.missing.borrow_mut().insert(reference.to_owned());
        None
    }
}

impl ReferencedResources {
    /// Maps a resource using the referenced resources loaded so far.
    fn map(&self, mapper: &Mapper, resource: &Value) -> Mapped {
        mapper.rows(resource, &Context { resources: self, ..Context::default() })
    }
}

/// Maps a resource, loading referenced resources as needed. Also returns whether every reference
/// could be followed within the limits.
pub(super) async fn map_with_references(
    mapper: &Mapper,
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
) -> Result<(Mapped, bool), LakeError> {
    let mut others = ReferencedResources::default();
    let mut round = 0;
    loop {
        round += 1;
        let mapped = others.map(mapper, resource);
        let missing = std::mem::take(others.missing.get_mut());
        if missing.is_empty() || round >= ROUNDS_MAX || others.known.len() >= REFERENCES_MAX {
            return Ok((mapped, missing.is_empty()));
        }
        for reference in missing {
            let found = match reference.split_once('/') {
                Some((of, id)) if !of.is_empty() && !id.contains('/') => {
                    resources::current_by_id(gateway, snapshot, of, id).await?
                }
                _ => None,
            };
            others.known.insert(reference, found);
        }
    }
}

/// The values that all OMOP rows of one resource share.
#[derive(Clone, Copy)]
pub(super) struct RowMetadata<'a> {
    pub(super) row_key: i64,
    pub(super) order: u64,
    pub(super) day: Day,
    pub(super) patient: &'a Arc<str>,
    pub(super) version: i64,
    pub(super) context: &'a str,
}

/// Replaces the rows of a resource in the OMOP tables.
pub(super) fn replace_omop_rows(
    resource_type: &str,
    mapped: Mapped,
    RowMetadata { row_key, order, day, patient, version, context }: RowMetadata<'_>,
    changes: &mut Changes,
) {
    for table in omop::of_type(resource_type) {
        let change = changes.entry(shape::name(table)).or_default();
        change.moved.insert(row_key);
        let before = change.rows.len();
        change.rows.extend(mapped.rows.iter().filter(|row| row.table == *table).map(|row| Row {
            day,
            key: row_key,
            order,
            patient: Arc::clone(patient),
            cells: omop::cells(row, version, context),
        }));
        if change.rows.len() == before {
            change.gone.push((row_key, order));
        }
    }
}
