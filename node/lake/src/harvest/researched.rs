//! Resources that changed, as rows of the OMOP common data model. What a row lacks and another
//! resource says, such as the date of a diagnosis that only its visit has, is looked up when the
//! mapping asks for it.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_store::Snapshot;
use node_ingest::gateway::Gateway;
use node_ingest::resources;
use schema_views::omop::{Context, Mapped, Mapper, Resources};
use serde_json::Value;

use super::patient::Changes;
use crate::error::LakeError;
use crate::omop;
use crate::rows::{Day, Row};

/// Times that the mapping of one resource can ask for others.
const ROUNDS_MAX: usize = 3;
/// Resources that it can ask for in all.
const ASKED_MAX: usize = 32;

/// Other resources, as far as they were asked for.
#[derive(Default)]
struct Others {
    known: BTreeMap<String, Option<Value>>,
    missing: RefCell<BTreeSet<String>>,
}

impl Resources for Others {
    fn find(&self, reference: &str) -> Option<Cow<'_, Value>> {
        if let Some(known) = self.known.get(reference) {
            return known.as_ref().map(Cow::Borrowed);
        }
        self.missing.borrow_mut().insert(reference.to_owned());
        None
    }
}

impl Others {
    /// The rows of a resource with what is known so far.
    fn map(&self, mapper: &Mapper, resource: &Value) -> Mapped {
        mapper.rows(resource, &Context { resources: self, ..Context::default() })
    }
}

/// The rows of a resource with what others say, and whether every reference could be followed
/// within the limits.
pub(super) async fn mapped(
    mapper: &Mapper,
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    resource: &Value,
) -> Result<(Mapped, bool), LakeError> {
    let mut others = Others::default();
    let mut round = 0;
    loop {
        round += 1;
        let mapped = others.map(mapper, resource);
        let missing = std::mem::take(others.missing.get_mut());
        if missing.is_empty() || round >= ROUNDS_MAX || others.known.len() >= ASKED_MAX {
            return Ok((mapped, missing.is_empty()));
        }
        for reference in missing {
            let found = match reference.split_once('/') {
                Some((of, id)) if !of.is_empty() && !id.contains('/') => {
                    resources::anywhere(gateway, snapshot, (of, id)).await?
                }
                _ => None,
            };
            others.known.insert(reference, found);
        }
    }
}

/// What a resource is in the tables from now on.
pub(super) fn tell(
    (resource_type, mapped): (&str, Mapped),
    (row_key, order, day): (i64, u64, Day),
    (patient, version, context): (&Arc<str>, i64, &str),
    changes: &mut Changes,
) {
    for table in omop::of_type(resource_type) {
        let change = changes.entry(omop::name(table)).or_default();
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
