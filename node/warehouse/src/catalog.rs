//! The tables available to a query. A table's Delta log is read on first use.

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
use crate::limits::TABLES_CACHED_MAX;
use crate::protected::ProtectedTable;
use crate::table::LakeTable;
use crate::versions::{Snapshot, TableLocation};

/// The default schema for unqualified table names.
pub(crate) const SCHEMA: &str = "public";
/// The catalogue that contains the schema.
pub(crate) const CATALOG: &str = "medulla";

/// A cache of loaded tables, by folder and version.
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
        place: &TableLocation,
    ) -> Result<Arc<LakeTable>, WarehouseError> {
        let key = (place.folder.clone(), place.delta_version);
        let held = || self.held.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = held().get(&key) {
            return Ok(Arc::clone(known));
        }
        let state = read_state(&self.lake.within(&place.folder), Some(place.delta_version))?;
        let reason = "the table has no Delta log".to_owned();
        let missing = || LakeError::Damaged { table: name.to_owned(), reason };
        let state = state.ok_or_else(missing)?;
        let table = Arc::new(LakeTable::new(name, place.clone(), &state)?);
        let mut held = held();
        if held.len() >= TABLES_CACHED_MAX {
            held.pop_first();
        }
        held.insert(key, Arc::clone(&table));
        Ok(table)
    }
}

/// The tables of one query.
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

/// A read-only catalogue with a single schema.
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
