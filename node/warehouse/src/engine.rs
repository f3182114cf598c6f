//! Runs queries over a lake: resolves the version, plans the query, applies the privacy checks, and
//! enforces the memory and time limits.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use datafusion::common::config::Dialect;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::DataFusionError;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::memory_pool::GreedyMemoryPool;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::object_store::local::LocalFileSystem;
use datafusion::physical_plan::{ExecutionPlan, execute_stream};
use datafusion::prelude::SessionConfig;
use futures::StreamExt;
use node_lake::files::Files;
use node_lake::privacy::PRIVACY;
use node_lake::sql::protocol::{Answer, Question};
use node_lake::tables::POPULATION;
use schema_env::real::RealDisk;
use serde_json::Value;

use crate::catalog::{CATALOG, LakeCatalog, LakeSchema, SCHEMA, Tables};
use crate::disclosure::{Patients, Tracer, patient_key};
use crate::error::WarehouseError;
use crate::grouped::{Groups, Histories};
use crate::limits::{ROWS_MAX, SECONDS_MAX};
use crate::table::STORE;
use crate::{results, text, versions};

const BYTES_PER_MB: usize = 1024 * 1024;
/// The generic error message that replaces a query engine message, which may contain patient data.
const REDACTED_FAILURE: &str = "the query failed on a value that is invalid for the operation";
/// More specific replacement messages, selected by a substring of the original.
const FAILURES: [(&str, &str); 3] = [
    ("Divide by zero", "division by zero"),
    ("Cast error", "a value cannot be cast to that type; TRY_CAST returns NULL instead"),
    ("more than one row", "a scalar subquery returned more than one row"),
];

/// The query engine for one lake. Cheap to share.
#[derive(Debug)]
pub struct Engine {
    tables: Arc<Tables>,
    runtime: Arc<RuntimeEnv>,
    threads: usize,
    histories: Histories,
}

impl Engine {
    /// Creates an engine over the lake in a folder. All queries together use at most `memory_mb`
    /// megabytes, and never spill to disk.
    ///
    /// # Errors
    /// Returns [`WarehouseError::NoLake`] if the folder does not exist.
    pub fn open(lake: &Path, memory_mb: usize, threads: usize) -> Result<Self, WarehouseError> {
        let missing = || WarehouseError::NoLake(lake.display().to_string());
        let store = LocalFileSystem::new_with_prefix(lake).map_err(|_| missing())?;
        let memory = GreedyMemoryPool::new(memory_mb.saturating_mul(BYTES_PER_MB));
        let no_disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
        let runtime = RuntimeEnvBuilder::new()
            .with_memory_pool(Arc::new(memory))
            .with_disk_manager_builder(no_disk)
            .build_arc()?;
        runtime.register_object_store(ObjectStoreUrl::parse(STORE)?.as_ref(), Arc::new(store));
        let tables = Arc::new(Tables::new(Files::new(Arc::new(RealDisk), lake)));
        Ok(Self { tables, runtime, threads: threads.max(1), histories: Histories::default() })
    }

    /// Runs a query. Dropping the future cancels it.
    ///
    /// # Errors
    /// Returns [`WarehouseError`] if the query is invalid, not allowed, exceeds a limit or fails.
    pub async fn run_query(&self, question: &Question) -> Result<Answer, WarehouseError> {
        let seconds = question.seconds_max.clamp(1, SECONDS_MAX);
        let answered = Box::pin(self.execute_query(question));
        let answered = tokio::time::timeout(Duration::from_secs(seconds), answered).await;
        let answer = answered.map_err(|_| WarehouseError::TooLong(seconds))?;
        let is_grouped = question.people_a_group_min.is_some();
        answer.map_err(|error| {
            // The engine's error message may contain a patient's data.
            if is_grouped && matches!(error, WarehouseError::Failed(_)) {
                return WarehouseError::Failed(REDACTED_FAILURE.to_owned());
            }
            error
        })
    }

    async fn execute_query(&self, question: &Question) -> Result<Answer, WarehouseError> {
        let mut snapshot = versions::snapshot(self.tables.lake(), question.version)?;
        snapshot.tables.retain(|_, place| {
            place.area() != PRIVACY && !question.hidden_areas.iter().any(|one| one == place.area())
        });
        let version = snapshot.version;
        let names: Vec<String> = snapshot.tables.keys().cloned().collect();
        // Aggregate-only queries may not read the population tables: with known birth dates and
        // addresses, the difference between two groups could identify one person.
        let is_nameless = question.people_a_group_min.is_some();
        let withheld = snapshot.tables.iter().filter(|(_, place)| place.area() == POPULATION);
        let withheld: Vec<String> =
            withheld.filter(|_| is_nameless).map(|(name, _)| name.clone()).collect();
        let mut incomplete_tables = snapshot.incomplete(self.tables.lake())?;
        let filter = question.filter.clone().map(Arc::from);
        let schema = LakeSchema { tables: Arc::clone(&self.tables), snapshot, filter };
        let state = self.session(schema);
        let plan = text::plan(&state, &question.query, &names, &withheld).await?;
        let scanned = scanned_tables(&plan)?;
        incomplete_tables.retain(|table| scanned.contains(table));
        let is_confidential = question.filter.is_some() && reads_patients(&plan)?;
        let (width, patients) = (plan.schema().fields().len(), Patients::default());
        let (plan, left_out) = match question.people_a_group_min {
            Some(people_min) => {
                let groups = Groups::new(people_min, self.histories.of(&question.principal));
                let plan = groups.enforce_group_limits(analyse_plan(&state, plan)?)?;
                (state.create_physical_plan(&plan).await?, Some(groups.suppressed_counter()))
            }
            None if is_confidential => {
                (plan_with_disclosures(&state, plan, &patients).await?, None)
            }
            None => (state.create_physical_plan(&plan).await?, None),
        };
        let mut columns = results::columns(&plan.schema());
        columns.truncate(width);
        let rows_max = question.rows_max.min(ROWS_MAX);
        let collected = collect(plan, &state, width, rows_max, &patients).await;
        let (rows, is_cut) = collected.map_err(|error| {
            let error = WarehouseError::from(error);
            // The message can quote a value, which would be disclosed without an audit record.
            if is_confidential && let WarehouseError::Failed(reason) = &error {
                let kind = FAILURES.iter().find(|(words, _)| reason.contains(words));
                let kind = kind.map_or(REDACTED_FAILURE, |(_, kind)| kind);
                return WarehouseError::Failed(kind.to_owned());
            }
            error
        })?;
        Ok(Answer {
            id: question.id,
            columns,
            rows,
            version,
            is_cut,
            groups_left_out: left_out.map_or(0, |left_out| left_out.load(Ordering::Relaxed)),
            incomplete_tables,
            patients: patients.take(),
        })
    }

    fn session(&self, schema: LakeSchema) -> SessionState {
        let mut config = SessionConfig::new()
            .with_target_partitions(self.threads)
            .with_default_catalog_and_schema(CATALOG, SCHEMA)
            .with_create_default_catalog_and_schema(false)
            .with_information_schema(true);
        let options = config.options_mut();
        options.sql_parser.dialect = Dialect::PostgreSQL;
        options.execution.parquet.pushdown_filters = true;
        options.execution.parquet.reorder_filters = true;
        let state = SessionStateBuilder::new()
            .with_config(config)
            .with_runtime_env(Arc::clone(&self.runtime))
            .with_default_features()
            .build();
        let catalog = LakeCatalog(Arc::new(schema));
        state.catalog_list().register_catalog(CATALOG.to_owned(), Arc::new(catalog));
        state
    }
}

/// Builds a physical plan that also collects the patients whose data it returns.
async fn plan_with_disclosures(
    state: &SessionState,
    plan: LogicalPlan,
    patients: &Patients,
) -> Result<Arc<dyn ExecutionPlan>, DataFusionError> {
    let plan = analyse_plan(state, plan)?;
    let exact = Tracer::new(patients.clone()).carry_keys(&plan).ok();
    if let Some(exact) = exact
        && let Ok(exact) = state.create_physical_plan(&exact).await
    {
        return Ok(exact);
    }
    let plan = Tracer::new(patients.clone()).record_at_tables(plan)?;
    state.create_physical_plan(&plan).await
}

/// Collects the first `width` columns of at most `rows_max` rows, and whether more rows exist. The
/// remaining columns contain the patient keys of each row.
async fn collect(
    plan: Arc<dyn ExecutionPlan>,
    state: &SessionState,
    width: usize,
    rows_max: usize,
    patients: &Patients,
) -> Result<(Vec<Vec<Value>>, bool), DataFusionError> {
    let (mut batches, mut rows) = (execute_stream(plan, state.task_ctx())?, Vec::new());
    let columns: Vec<usize> = (0..width).collect();
    while let Some(batch) = batches.next().await {
        let (batch, room) = (batch?, rows_max - rows.len());
        let returned = batch.slice(0, batch.num_rows().min(room));
        patients.add(returned.columns().get(width..).unwrap_or_default())?;
        rows.extend(results::rows(&returned.project(&columns)?)?);
        if batch.num_rows() > room {
            return Ok((rows, true));
        }
    }
    Ok((rows, false))
}

/// Whether a plan reads a table about patients.
fn reads_patients(plan: &LogicalPlan) -> Result<bool, DataFusionError> {
    let mut is_found = false;
    plan.apply_with_subqueries(|node| {
        is_found |= patient_key(node)?.is_some();
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(is_found)
}

/// The names of the tables that a plan reads.
fn scanned_tables(plan: &LogicalPlan) -> Result<BTreeSet<String>, DataFusionError> {
    let mut tables = BTreeSet::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            tables.insert(scan.table_name.table().to_owned());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(tables)
}

/// Returns the plan with all names and types resolved.
fn analyse_plan(state: &SessionState, plan: LogicalPlan) -> Result<LogicalPlan, DataFusionError> {
    state.analyzer().execute_and_check(plan, state.config_options(), |_, _| {})
}
