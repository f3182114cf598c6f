//! Tables derived from FHIR resources by `ViewDefinition`s, both built-in and site-specific.

use actors_core::purpose::WithheldData;
use actors_patient::{State, Withheld};
use schema_types::clinical::ResourceKey;
use schema_types::time::Timestamp;
use schema_views::view::{self, View, ViewError};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::files::Files;
use crate::protection::Protection;
use crate::rows::Cell;
use crate::shape::{CONTEXT_KEYS, Column, ColumnKind, Period, Shape};
use crate::tables::{FINDINGS, OPERATIONS};

/// The only view that contains no patient data: the codes of medications.
const NON_PATIENT_VIEW: &str = "view_medication_coding";

/// A view definition with the schema of its table.
#[derive(Debug)]
pub struct ViewTable {
    /// The schema of the table.
    pub shape: Shape,
    view: View,
    /// SHA-256 of the definition.
    digest: [u8; 32],
}

fn kind(column: &view::Column) -> ColumnKind {
    if column.is_collection {
        return ColumnKind::Text;
    }
    match column.kind {
        view::ColumnKind::Boolean => ColumnKind::Flag,
        view::ColumnKind::Integer => ColumnKind::Whole,
        view::ColumnKind::Decimal => ColumnKind::Number,
        view::ColumnKind::DateTime | view::ColumnKind::Instant => ColumnKind::Instant,
        view::ColumnKind::Text
        | view::ColumnKind::Date
        | view::ColumnKind::Time
        | view::ColumnKind::Binary
        | view::ColumnKind::Elements => ColumnKind::Text,
    }
}

/// Returns the protection for a view of a resource type. It does not depend on the view's name,
/// because a site can replace any view.
fn protection(resource_type: &str) -> Protection {
    let key = ResourceKey { resource_type: resource_type.to_owned(), id: String::new() };
    if Withheld::of(&State::default(), &[WithheldData::Identity.label()]).hides(&key) {
        Protection::Identifying
    } else if resource_type == "Group" {
        // Group membership may be the result of a query over labelled data, so a row can depend on
        // any part of the record.
        Protection::Record
    } else {
        Protection::Row
    }
}

/// Parses a FHIR `dateTime`. A date, month or year alone maps to its start in UTC.
pub(crate) fn instant(text: &str) -> Option<Timestamp> {
    let whole = match text.len() {
        4 => format!("{text}-01-01T00:00:00Z"),
        7 => format!("{text}-01T00:00:00Z"),
        10 => format!("{text}T00:00:00Z"),
        _ => text.to_owned(),
    };
    let time = chrono::DateTime::parse_from_rfc3339(&whole).ok()?;
    Some(Timestamp::from_unix_micros(time.timestamp_micros()))
}

/// Converts a value to a cell. Returns `None` if it cannot be converted to the type of the column.
fn cell(kind: ColumnKind, value: &Value) -> Option<Cell> {
    let text = || value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    if value.is_null() {
        return Some(Cell::Empty);
    }
    match kind {
        ColumnKind::Text => Some(Cell::Text(text())),
        ColumnKind::Whole => text().parse().ok().map(Cell::Whole),
        ColumnKind::Number => text().parse().ok().map(Cell::Number),
        ColumnKind::Instant => instant(&text()).map(Cell::Instant),
        ColumnKind::Flag => value.as_bool().map(Cell::Flag),
        ColumnKind::Date | ColumnKind::Bytes => None,
    }
}

impl ViewTable {
    /// Parses a view definition.
    ///
    /// # Errors
    /// Returns [`ViewError`], with the location of the error, if the definition is invalid.
    pub fn read(name: &str, definition: &Value) -> Result<Self, ViewError> {
        let view = View::read(definition)?;
        let own = |one: &view::Column| Column { name: one.name.to_string(), kind: kind(one) };
        let mut columns: Vec<Column> = view.columns().iter().map(own).collect();
        let is_taken = |name: &str| columns.iter().any(|one| one.name.eq_ignore_ascii_case(name));
        // If the view defines its own `committed_version` column, the built-in column is named
        // `_version` instead.
        let committed =
            if is_taken("committed_version") { "_version" } else { "committed_version" };
        columns.push(Column { name: committed.to_owned(), kind: ColumnKind::Whole });
        columns.push(Column { name: CONTEXT_KEYS.to_owned(), kind: ColumnKind::Text });
        let name = format!("view_{}", view.name().unwrap_or(name).to_lowercase());
        let area = if name == NON_PATIENT_VIEW { OPERATIONS } else { FINDINGS };
        let (area, protection) = (area.to_owned(), protection(view.resource()));
        let shape = Shape { name, area, columns, period: Period::Month, protection };
        Ok(Self { shape, view, digest: Sha256::digest(definition.to_string()).into() })
    }

    /// Returns the resource type of the view.
    #[must_use]
    pub fn resource(&self) -> &str {
        self.view.resource()
    }

    /// Returns the rows for one resource.
    ///
    /// # Errors
    /// Returns [`ViewError`] if the view cannot be evaluated. The resource then yields no rows.
    pub fn rows(&self, resource: &Value) -> Result<Vec<Vec<Cell>>, ViewError> {
        Ok(self.convert(resource)?.0)
    }

    /// Returns the rows for one resource, and the first column in which a value became NULL because
    /// it does not fit the column's type.
    pub(crate) fn convert(
        &self,
        resource: &Value,
    ) -> Result<(Vec<Vec<Cell>>, Option<&str>), ViewError> {
        let (mut rows, mut unconverted) = (Vec::new(), None);
        for row in self.view.rows(resource)? {
            let cells = row.iter().zip(&self.shape.columns).map(|(value, column)| {
                cell(column.kind, value).unwrap_or_else(|| {
                    unconverted.get_or_insert(column.name.as_str());
                    Cell::Empty
                })
            });
            rows.push(cells.collect());
        }
        Ok((rows, unconverted))
    }
}

/// Returns a digest of a set of definitions, independent of their order.
pub(crate) fn digest(views: &[ViewTable]) -> String {
    let mut digests: Vec<[u8; 32]> = views.iter().map(|view| view.digest).collect();
    digests.sort_unstable();
    hex::encode(Sha256::digest(digests.concat()))
}

/// Returns the built-in views and those in the site's folder, which has one file per view. Invalid
/// definitions are logged and skipped.
#[must_use]
pub fn all(of_site: Option<&Files>) -> Vec<ViewTable> {
    let mut texts: Vec<(String, Vec<u8>)> = view::built_in()
        .iter()
        .map(|(name, text)| ((*name).to_owned(), text.as_bytes().to_vec()))
        .collect();
    texts.extend(of_site.into_iter().flat_map(|files| files.read_all(".json")));
    let mut found: Vec<ViewTable> = Vec::new();
    for (name, text) in texts {
        let read = serde_json::from_slice(&text).map_err(|error| error.to_string());
        let read = read.and_then(|definition| {
            ViewTable::read(&name, &definition).map_err(|error| error.to_string())
        });
        match read {
            Ok(table) => {
                // A site's view replaces a built-in view of the same name.
                found.retain(|other| other.shape.name != table.shape.name);
                found.push(table);
            }
            Err(error) => tracing::warn!(view = %name, %error, "a view cannot be used"),
        }
    }
    found
}
