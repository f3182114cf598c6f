//! The tables that a question can name. The log of one is read when it is named first.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use datafusion::catalog::{CatalogProvider, SchemaProvider, TableProvider};
use datafusion::error::{DataFusionError, Result};
use node_lake::delta::read_state;
use node_lake::error::LakeError;
use node_lake::files::Files;
use node_lake::privacy::RowFilter;

use crate::error::WarehouseError;
use crate::limits::TABLES_HELD_MAX;
use crate::protected::ProtectedTable;
use crate::table::LakeTable;
use crate::versions::{Snapshot, TablePlace};

/// The schema in which tables lie when a question names none.
pub(crate) const SCHEMA: &str = "public";
/// The catalogue above it.
pub(crate) const CATALOG: &str = "medulla";

/// Tables that were read, by folder and version.
#[derive(Debug)]
pub(crate) struct Tables {
    lake: Files,
    held: Mutex<BTreeMap<(String, u64), Arc<LakeTable>>>,
}

impl Tables {
    pub(crate) fn new(lake: Files) -> Self {
        Self { lake, held: Mutex::default() }
    }

    pub(crate) const fn lake(&self) -> &Files {
        &self.lake
    }

    /// A table at a version.
    pub(crate) fn table(
        &self,
        name: &str,
        place: &TablePlace,
    ) -> Result<Arc<LakeTable>, WarehouseError> {
        let key = (place.folder.clone(), place.delta_version);
        let held = || self.held.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = held().get(&key) {
            return Ok(Arc::clone(known));
        }
        let state = read_state(&self.lake.within(&place.folder), Some(place.delta_version))?;
        let reason = "it has no log".to_owned();
        let missing = || LakeError::Damaged { table: name.to_owned(), reason };
        let state = state.ok_or_else(missing)?;
        let table = Arc::new(LakeTable::new(name, place.clone(), &state)?);
        let mut held = held();
        if held.len() >= TABLES_HELD_MAX {
            held.pop_first();
        }
        held.insert(key, Arc::clone(&table));
        Ok(table)
    }
}

/// The tables of one question.
#[derive(Debug)]
pub(crate) struct LakeSchema {
    pub(crate) tables: Arc<Tables>,
    pub(crate) snapshot: Snapshot,
    pub(crate) filter: Option<Arc<RowFilter>>,
}

#[async_trait]
impl SchemaProvider for LakeSchema {
    fn table_names(&self) -> Vec<String> {
        self.snapshot.tables.keys().cloned().collect()
    }

    async fn table(&self, name: &str) -> Result<Option<Arc<dyn TableProvider>>> {
        let Some(place) = self.snapshot.tables.get(name) else { return Ok(None) };
        let table = self.tables.table(name, place);
        let table = table.map_err(|error| DataFusionError::External(Box::new(error)))?;
        Ok(Some(Arc::new(ProtectedTable { table, filter: self.filter.clone() })))
    }

    fn table_exist(&self, name: &str) -> bool {
        self.snapshot.tables.contains_key(name)
    }
}

/// One schema, and nothing that could be added to it.
#[derive(Debug)]
pub(crate) struct LakeCatalog(pub(crate) Arc<LakeSchema>);

impl CatalogProvider for LakeCatalog {
    fn schema_names(&self) -> Vec<String> {
        vec![SCHEMA.to_owned()]
    }

    fn schema(&self, name: &str) -> Option<Arc<dyn SchemaProvider>> {
        (name == SCHEMA).then(|| Arc::clone(&self.0) as _)
    }
}
