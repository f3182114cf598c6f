//! Reading and writing Parquet files in memory. Statistics are written only for the named columns,
//! because the minimum and maximum of a clinical column can disclose patient data.

use std::sync::Arc;

use arrow_array::RecordBatch;
use arrow_select::concat::concat_batches;
use bytes::Bytes;
use parquet::arrow::ArrowWriter;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use parquet::basic::{Compression, ZstdLevel};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::schema::types::ColumnPath;

use crate::error::LakeError;

const GROUP_ROWS_MAX: usize = 128 * 1024;
const BATCH_ROWS: usize = 64 * 1024;

/// Encodes the rows as a Parquet file.
///
/// # Errors
/// Returns [`LakeError::Rows`] if encoding fails.
pub(crate) fn write(batch: &RecordBatch, with_statistics: &[&str]) -> Result<Vec<u8>, LakeError> {
    let mut properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::try_new(1)?))
        .set_statistics_enabled(EnabledStatistics::None)
        .set_max_row_group_row_count(Some(GROUP_ROWS_MAX))
        .set_created_by(format!("medulla {}", env!("CARGO_PKG_VERSION")));
    for column in with_statistics {
        let column = ColumnPath::from(*column);
        properties = properties.set_column_statistics_enabled(column, EnabledStatistics::Chunk);
    }
    let mut writer = ArrowWriter::try_new(Vec::new(), batch.schema(), Some(properties.build()))?;
    writer.write(batch)?;
    Ok(writer.into_inner()?)
}

/// Decodes the rows of a file, optionally only the given columns.
///
/// # Errors
/// Returns [`LakeError::Rows`] if the bytes are not a valid Parquet file.
pub(crate) fn read(
    bytes: Vec<u8>,
    columns: Option<&[&str]>,
) -> Result<Vec<RecordBatch>, LakeError> {
    let mut reader = ParquetRecordBatchReaderBuilder::try_new(Bytes::from(bytes))?;
    if let Some(columns) = columns {
        let mask = ProjectionMask::columns(reader.parquet_schema(), columns.iter().copied());
        reader = reader.with_projection(mask);
    }
    let reader = reader.with_batch_size(BATCH_ROWS).build()?;
    Ok(reader.collect::<Result<_, _>>()?)
}

/// Decodes the rows of a file into a single batch.
///
/// # Errors
/// Returns [`LakeError::Rows`] if the bytes are not a valid Parquet file or contain no rows.
pub(crate) fn read_single_batch(bytes: Vec<u8>) -> Result<RecordBatch, LakeError> {
    let batches = read(bytes, None)?;
    let schema = batches.first().map(RecordBatch::schema);
    let schema = schema.ok_or_else(|| LakeError::Rows("a file without rows".to_owned()))?;
    Ok(concat_batches(&Arc::clone(&schema), &batches)?)
}
