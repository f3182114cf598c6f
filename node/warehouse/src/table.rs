//! Scans one version of a lake table. Partitions and files that cannot match the query are pruned,
//! and only the required columns are read.

#![expect(clippy::wildcard_enum_match_arm, reason = "only column references are rewritten")]

use std::fmt;
use std::sync::Arc;

use datafusion::arrow::array::{BooleanArray, Date32Array, RecordBatch};
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use datafusion::catalog::Session;
use datafusion::common::stats::Precision;
use datafusion::common::{ColumnStatistics, DFSchema, ScalarValue, Statistics};
use datafusion::datasource::file_format::FileFormat;
use datafusion::datasource::file_format::parquet::ParquetFormat;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfigBuilder, ParquetSource};
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::utils::conjunction;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::empty::EmptyExec;
use node_lake::delta::TableState;
use node_lake::delta::action::Add;
use node_lake::error::LakeError;
use node_lake::protection::Protection;
use node_lake::tables::{ABOUT, OPERATIONS};
use serde::Deserialize;

use crate::limits::PARQUET_FOOTER_BYTES;
use crate::versions::TableLocation;

/// The URL of the object store that gives the engine access to the lake's files and nothing else.
pub(crate) const STORE: &str = "lake://lake";
const MICROS_PER_DAY: i64 = 24 * 60 * 60 * 1_000_000;
/// The number of days from 1 March of year 0 to 1970-01-01.
const DAYS_TO_1970: i32 = 719_468;
/// For each listed table, the timestamp column that determines the day partition of a row.
const PARTITION_TIME_COLUMNS: &[(&str, &str)] =
    &[("observation", "effective_at"), ("fact_census_hour", "time"), ("access", "time")];

/// A table at a version. Queries reach it only through `ProtectedTable`.
pub(crate) struct LakeTable {
    pub(crate) name: String,
    /// The table's row-level access rule; `None` if its Delta log declares none.
    pub(crate) protection: Option<Protection>,
    place: TableLocation,
    columns: TableSchema,
    files: Vec<LakeFile>,
}

struct LakeFile {
    path: String,
    bytes: u64,
    rows: usize,
    day: Option<i32>,
}

impl fmt::Debug for LakeTable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LakeTable").field("place", &self.place).finish_non_exhaustive()
    }
}

/// The table schema as stored in a Delta log.
#[derive(Deserialize)]
struct DeltaSchema {
    fields: Vec<DeltaField>,
}

#[derive(Deserialize)]
struct DeltaField {
    name: String,
    #[serde(rename = "type")]
    kind: serde_json::Value,
}

/// Converts a Delta type to an Arrow type. Returns `None` for types that this lake never writes.
fn arrow_type(kind: &str) -> Option<DataType> {
    Some(match kind {
        "string" => DataType::Utf8View,
        "long" => DataType::Int64,
        "integer" => DataType::Int32,
        "double" => DataType::Float64,
        "boolean" => DataType::Boolean,
        "date" => DataType::Date32,
        "binary" => DataType::BinaryView,
        "timestamp" => DataType::Timestamp(TimeUnit::Microsecond, Some(Arc::from("UTC"))),
        _ => return None,
    })
}

/// Parses the date of a partition folder into days since 1970-01-01.
fn day_number(text: &str) -> Option<i32> {
    let mut parts = text.splitn(3, '-').map(str::parse::<i32>);
    let (year, month, day) = (parts.next()?.ok()?, parts.next()?.ok()?, parts.next()?.ok()?);
    // Start the year in March, so that the leap day falls at its end.
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let years = 365 * year + year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    Some(years + (153 * month + 2) / 5 + day - 1 - DAYS_TO_1970)
}

impl LakeTable {
    /// Creates a table from the state of its Delta log.
    ///
    /// # Errors
    /// Returns [`LakeError::Damaged`] if a column has an unknown type.
    pub(crate) fn new(
        name: &str,
        place: TableLocation,
        state: &TableState,
    ) -> Result<Self, LakeError> {
        let damaged = |reason: String| LakeError::Damaged { table: name.to_owned(), reason };
        let schema: DeltaSchema = serde_json::from_str(&state.meta.schema_string)
            .map_err(|error| damaged(error.to_string()))?;
        let (mut columns, mut folders) = (Vec::new(), Vec::new());
        for field in schema.fields {
            let kind = field.kind.as_str().and_then(arrow_type);
            let kind =
                kind.ok_or_else(|| damaged(format!("{} has an unknown type", field.name)))?;
            let is_folder = state.meta.partition_columns.contains(&field.name);
            let column = Field::new(field.name, kind, true);
            if is_folder { folders.push(Arc::new(column)) } else { columns.push(column) }
        }
        let file = |add: &Add| LakeFile {
            path: format!("{}/{}", place.folder, add.path),
            bytes: u64::try_from(add.size).unwrap_or_default(),
            rows: usize::try_from(add.rows()).unwrap_or_default(),
            day: add.day().and_then(day_number),
        };
        let files = state.files.values().map(file).collect();
        let columns = TableSchema::builder(Arc::new(Schema::new(columns)))
            .with_table_partition_cols(folders)
            .build();
        Ok(Self { name: name.to_owned(), protection: Protection::of(state), place, columns, files })
    }

    /// Returns whether the table has rows about individuals.
    #[must_use]
    pub(crate) fn is_about_people(&self) -> bool {
        ![OPERATIONS, ABOUT].contains(&self.place.area())
    }

    /// Returns the partition column. Tables are partitioned by day or by month.
    fn folder_column(&self) -> Option<&str> {
        self.columns.table_partition_cols().first().map(|column| column.name().as_str())
    }

    fn has_days(&self) -> bool {
        self.folder_column().is_some()
    }

    /// Returns whether a filter depends only on the partition column.
    pub(crate) fn is_partition_filter(&self, filter: &Expr) -> bool {
        let columns = filter.column_refs();
        self.has_days()
            && !columns.is_empty()
            && columns.iter().all(|column| Some(column.name.as_str()) == self.folder_column())
            && !filter.is_volatile()
            && !matches!(filter, Expr::InSubquery(_) | Expr::Exists(_) | Expr::ScalarSubquery(_))
    }

    /// Returns the files in the partitions that match the filters.
    fn prune_files(&self, state: &dyn Session, filters: &[Expr]) -> Result<Vec<&LakeFile>> {
        let about_days = filters.iter().filter(|filter| self.is_partition_filter(filter)).cloned();
        let Some(filter) = conjunction(about_days) else { return Ok(self.files.iter().collect()) };
        let name = self.folder_column().unwrap_or_default();
        let schema = Arc::new(Schema::new(vec![Field::new(name, DataType::Date32, true)]));
        let days: Date32Array = self.files.iter().map(|file| file.day).collect();
        let days = RecordBatch::try_new(Arc::clone(&schema), vec![Arc::new(days)])?;
        let plain = unqualified(filter)?;
        let filter = state.create_physical_expr(plain, &DFSchema::try_from(schema)?)?;
        let kept = filter.evaluate(&days)?.into_array(self.files.len())?;
        let kept = kept.as_any().downcast_ref::<BooleanArray>().cloned();
        let kept = kept
            .ok_or_else(|| DataFusionError::Plan("a filter is not a boolean expression".into()))?;
        let files = self.files.iter().zip(&kept);
        Ok(files.filter(|(_, is_kept)| *is_kept == Some(true)).map(|(file, _)| file).collect())
    }

    fn statistics_of(&self, file: &LakeFile) -> Statistics {
        let mut statistics = Statistics::new_unknown(self.columns.table_schema());
        statistics.num_rows = Precision::Exact(file.rows);
        statistics.total_byte_size = Precision::Absent;
        let time = PARTITION_TIME_COLUMNS.iter().find(|(table, _)| *table == self.name);
        let at = time.and_then(|(_, time)| self.columns.file_schema().index_of(time).ok());
        if let Some((at, day)) = at.zip(file.day) {
            let instant = |day: i64| {
                ScalarValue::TimestampMicrosecond(Some(day * MICROS_PER_DAY), Some("UTC".into()))
            };
            let (from, to) = (instant(i64::from(day)), instant(i64::from(day) + 1));
            statistics.column_statistics[at] = ColumnStatistics {
                min_value: Precision::Inexact(from),
                max_value: Precision::Inexact(to),
                ..ColumnStatistics::new_unknown()
            };
        }
        statistics
    }

    fn to_partitioned_file(&self, file: &LakeFile) -> PartitionedFile {
        let read = PartitionedFile::new(file.path.clone(), file.bytes);
        let days = self.has_days().then_some(ScalarValue::Date32(file.day));
        read.with_partition_values(days.into_iter().collect())
            .with_statistics(Arc::new(self.statistics_of(file)))
    }
}

/// Removes the table qualifiers from the column references in a filter.
pub(crate) fn unqualified(filter: Expr) -> Result<Expr> {
    use datafusion::common::tree_node::{Transformed, TreeNode};
    let plain = filter.transform(|expression| match expression {
        Expr::Column(column) => {
            Ok(Transformed::yes(Expr::Column(datafusion::common::Column::from_name(column.name))))
        }
        other => Ok(Transformed::no(other)),
    });
    Ok(plain?.data)
}

impl LakeTable {
    pub(crate) fn schema(&self) -> SchemaRef {
        Arc::clone(self.columns.table_schema())
    }

    /// Reads all rows of the partitions that match the filters.
    pub(crate) async fn scan(
        &self,
        state: &dyn Session,
        projection: Option<&[usize]>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let files = self.prune_files(state, filters)?;
        if files.is_empty() {
            let schema = match projection {
                Some(columns) => Arc::new(self.schema().project(columns)?),
                None => self.schema(),
            };
            return Ok(Arc::new(EmptyExec::new(schema)));
        }
        let mut statistics = Statistics::new_unknown(self.columns.table_schema());
        statistics.num_rows = Precision::Exact(files.iter().map(|file| file.rows).sum());
        let files: Vec<_> = files.into_iter().map(|file| self.to_partitioned_file(file)).collect();
        let groups = FileGroup::new(files).split_files(state.config().target_partitions());
        let source = Arc::new(ParquetSource::new(self.columns.clone()));
        let config = FileScanConfigBuilder::new(ObjectStoreUrl::parse(STORE)?, source)
            .with_file_groups(groups)
            .with_statistics(statistics)
            .with_limit(limit)
            .with_projection_indices(projection.map(<[usize]>::to_vec))?
            .build();
        let options = state.default_table_options().parquet;
        let format = ParquetFormat::default()
            .with_options(options)
            .with_metadata_size_hint(Some(PARQUET_FOOTER_BYTES));
        format.create_physical_plan(state, config).await
    }
}
