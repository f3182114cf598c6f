//! Row-level security. Queries access tables only through this provider, which removes the rows
//! that the caller may not read.
//!
//! The filter is a security barrier. No query expression that could fail is evaluated below it,
//! because an error would reveal information about a withheld row.

#![expect(clippy::wildcard_enum_match_arm, reason = "unknown expressions stay above the barrier")]

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::compute::filter_record_batch;
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{DFSchema, Statistics};
use datafusion::datasource::TableType;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Expr, Operator, TableProviderFilterPushDown};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    ChildStats, DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties as _,
    Partitioning, PhysicalExpr, PlanProperties, StatisticsArgs,
};
use futures::StreamExt as _;
use node_lake::privacy::RowFilter;
use node_lake::protection::Protection;

use crate::error::WarehouseError;
use crate::table::{LakeTable, unqualified};

/// A lake table with the row filter of one query.
#[derive(Debug)]
pub(crate) struct ProtectedTable {
    pub(crate) table: Arc<LakeTable>,
    /// `None` for callers who can read the files directly.
    pub(crate) filter: Option<Arc<RowFilter>>,
}

#[async_trait]
impl TableProvider for ProtectedTable {
    fn schema(&self) -> SchemaRef {
        self.table.schema()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(
        &self,
        filters: &[&Expr],
    ) -> Result<Vec<TableProviderFilterPushDown>> {
        let kind = |filter: &&Expr| match self.table.is_partition_filter(filter) {
            true => TableProviderFilterPushDown::Exact,
            false => TableProviderFilterPushDown::Inexact,
        };
        Ok(filters.iter().map(kind).collect())
    }

    async fn scan(
        &self,
        state: &dyn Session,
        projection: Option<&[usize]>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let Some(filter) = &self.filter else {
            return self.table.scan(state, projection, filters, limit).await;
        };
        let protection =
            self.table.protection.filter(|one| one.is_available(filter.hides_identity));
        let Some(protection) = protection else {
            let reason = format!("{} is not available for this purpose of use", self.table.name);
            return Err(DataFusionError::External(Box::new(WarehouseError::NotAllowed(reason))));
        };
        if !filter.affects(protection) {
            return self.table.scan(state, projection, filters, limit).await;
        }
        let schema = self.schema();
        let mut columns: Vec<usize> =
            projection.map_or_else(|| (0..schema.fields().len()).collect(), <[usize]>::to_vec);
        let shown: Vec<usize> = (0..columns.len()).collect();
        for at in RowFilter::COLUMNS.iter().filter_map(|name| schema.index_of(name).ok()) {
            if !columns.contains(&at) {
                columns.push(at);
            }
        }
        let mut input = self.table.scan(state, Some(&columns), filters, None).await?;
        let early =
            filters.iter().filter(|one| cannot_fail(one) && !self.table.is_partition_filter(one));
        if let Some(early) = conjunction(early.cloned()) {
            let schema = DFSchema::try_from(input.schema())?;
            let predicate = state.create_physical_expr(unqualified(early)?, &schema)?;
            input = Arc::new(FilterExec::try_new(predicate, input)?);
        }
        let rows = Arc::new(Rows { filter: Arc::clone(filter), protection, shown });
        Ok(Arc::new(BarrierExec::new(input, rows)?))
    }
}

/// Whether a predicate only compares columns with constants.
fn cannot_fail(predicate: &Expr) -> bool {
    let is_plain = |one: &Expr| matches!(one, Expr::Column(_) | Expr::Literal(..));
    match predicate {
        Expr::BinaryExpr(both) => match both.op {
            Operator::And | Operator::Or => cannot_fail(&both.left) && cannot_fail(&both.right),
            Operator::Eq
            | Operator::NotEq
            | Operator::Lt
            | Operator::LtEq
            | Operator::Gt
            | Operator::GtEq => is_plain(&both.left) && is_plain(&both.right),
            _ => false,
        },
        Expr::InList(list) => is_plain(&list.expr) && list.list.iter().all(is_plain),
        Expr::IsNull(inner) | Expr::IsNotNull(inner) => is_plain(inner),
        _ => false,
    }
}

/// The rows and columns that pass the barrier.
struct Rows {
    filter: Arc<RowFilter>,
    protection: Protection,
    /// The columns that the query requested. The other columns are read only for the filter.
    shown: Vec<usize>,
}

impl Rows {
    fn of(&self, batch: &RecordBatch) -> Result<RecordBatch> {
        let mask = self.filter.mask(self.protection, batch);
        let mask =
            mask.map_err(|error| DataFusionError::External(Box::new(WarehouseError::from(error))))?;
        Ok(filter_record_batch(&batch.project(&self.shown)?, &mask)?)
    }
}

/// Removes withheld rows. It accepts no pushed-down filter, projection, limit or exact statistics.
struct BarrierExec {
    input: Arc<dyn ExecutionPlan>,
    rows: Arc<Rows>,
    properties: Arc<PlanProperties>,
}

impl BarrierExec {
    fn new(input: Arc<dyn ExecutionPlan>, rows: Arc<Rows>) -> Result<Self> {
        let properties = PlanProperties::new(
            EquivalenceProperties::new(Arc::new(input.schema().project(&rows.shown)?)),
            Partitioning::UnknownPartitioning(input.output_partitioning().partition_count()),
            input.pipeline_behavior(),
            input.boundedness(),
        );
        Ok(Self { input, rows, properties: Arc::new(properties) })
    }
}

impl fmt::Debug for BarrierExec {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl DisplayAs for BarrierExec {
    fn fmt_as(&self, _: DisplayFormatType, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl ExecutionPlan for BarrierExec {
    fn name(&self) -> &'static str {
        "BarrierExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.input]
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(
        self: Arc<Self>,
        mut children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let missing = || DataFusionError::Internal("a barrier has no input".to_owned());
        Ok(Arc::new(Self::new(children.pop().ok_or_else(missing)?, Arc::clone(&self.rows))?))
    }

    fn execute(
        &self,
        partition: usize,
        context: Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream> {
        let rows = Arc::clone(&self.rows);
        let batches = self.input.execute(partition, context)?.map(move |batch| rows.of(&batch?));
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches)))
    }

    fn child_stats_requests(&self, partition: Option<usize>) -> Vec<ChildStats> {
        vec![ChildStats::At(partition)]
    }

    /// Returns only an estimate, for join ordering. The engine would use an exact row count as the
    /// result of `count(*)`, which would then include withheld rows.
    fn statistics_from_inputs(
        &self,
        inputs: &[Arc<Statistics>],
        _: &StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        let mut statistics = Statistics::new_unknown(&self.schema());
        if let Some(input) = inputs.first() {
            statistics.num_rows = input.num_rows.to_inexact();
        }
        Ok(Arc::new(statistics))
    }
}
