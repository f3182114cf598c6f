//! Checkpoints: the complete state of a log in one Parquet file, so that a reader need not replay
//! every commit.

use std::sync::Arc;

use arrow_json::{LineDelimitedWriter, ReaderBuilder};
use arrow_schema::{DataType, Field, Fields, Schema, SchemaRef};

use super::action::Action;
use crate::error::LakeError;
use crate::parquet_file;

fn text(name: &str) -> Field {
    Field::new(name, DataType::Utf8, true)
}

fn number(name: &str) -> Field {
    Field::new(name, DataType::Int64, true)
}

fn flag(name: &str) -> Field {
    Field::new(name, DataType::Boolean, true)
}

fn map(name: &str) -> Field {
    let entry = Fields::from(vec![
        Field::new("key", DataType::Utf8, false),
        Field::new("value", DataType::Utf8, true),
    ]);
    let entries = Field::new("key_value", DataType::Struct(entry), false);
    Field::new(name, DataType::Map(Arc::new(entries), false), true)
}

fn group(name: &str, fields: Vec<Field>) -> Field {
    Field::new(name, DataType::Struct(fields.into()), true)
}

/// Returns the checkpoint schema required by the Delta protocol.
fn schema() -> SchemaRef {
    let small = |name| Field::new(name, DataType::Int32, true);
    let partition_columns = DataType::List(Arc::new(Field::new("element", DataType::Utf8, true)));
    Arc::new(Schema::new(vec![
        group("txn", vec![text("appId"), number("version"), number("lastUpdated")]),
        group(
            "add",
            vec![
                text("path"),
                map("partitionValues"),
                number("size"),
                number("modificationTime"),
                flag("dataChange"),
                text("stats"),
            ],
        ),
        group("remove", vec![text("path"), number("deletionTimestamp"), flag("dataChange")]),
        group(
            "metaData",
            vec![
                text("id"),
                text("name"),
                group("format", vec![text("provider"), map("options")]),
                text("schemaString"),
                Field::new("partitionColumns", partition_columns, true),
                map("configuration"),
                number("createdTime"),
            ],
        ),
        group("protocol", vec![small("minReaderVersion"), small("minWriterVersion")]),
    ]))
}

/// Encodes the actions as a checkpoint file.
pub(super) fn write(actions: &[Action]) -> Result<Vec<u8>, LakeError> {
    let mut decoder = ReaderBuilder::new(schema()).with_batch_size(actions.len().max(1));
    decoder = decoder.with_strict_mode(false);
    let mut decoder = decoder.build_decoder()?;
    decoder.serialize(actions)?;
    let batch = decoder.flush()?.ok_or_else(|| LakeError::Rows("an empty checkpoint".into()))?;
    parquet_file::write(&batch, &[])
}

/// Decodes the actions of a checkpoint file. The inverse of [`write`].
pub(super) fn read(table: &str, bytes: Vec<u8>) -> Result<Vec<Action>, LakeError> {
    let batches =
        parquet_file::read(bytes, None).map_err(|error| corrupt_checkpoint(table, &error))?;
    let mut lines = LineDelimitedWriter::new(Vec::new());
    for batch in &batches {
        lines.write(batch)?;
    }
    lines.finish()?;
    super::actions(table, &lines.into_inner())
}

fn corrupt_checkpoint(table: &str, error: &LakeError) -> LakeError {
    LakeError::corrupt(table, format!("checkpoint: {error}"))
}
