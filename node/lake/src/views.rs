//! Tables that a definition makes of FHIR resources: those of every lake, and those of the site.

use actors_core::purpose::Needless;
use actors_patient::{State, Withheld};
use schema_types::clinical::ResourceKey;
use schema_types::time::Timestamp;
use schema_views::view::{self, View, ViewError};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::files::Files;
use crate::privacy::Protection;
use crate::rows::Cell;
use crate::shape::{CONTEXT_KEYS, Column, ColumnKind, Period, Shape};
use crate::tables::{FINDINGS, OPERATIONS};

/// The one table of a view that is about nobody: what medicines are.
const ABOUT_NOBODY: &str = "view_medication_coding";

/// A definition with its table.
#[derive(Debug)]
pub struct ViewTable {
    /// The table.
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

/// The protection of a view of a resource type. It does not depend on the view's name, because a
/// site can replace any view.
fn protection(resource_type: &str) -> Protection {
    let key = ResourceKey { resource_type: resource_type.to_owned(), id: String::new() };
    if Withheld::of(&State::default(), &[Needless::Identity.label()]).hides(&key) {
        Protection::Identifying
    } else if resource_type == "Group" {
        // Membership may be the result of a query over labelled data.
        Protection::Record
    } else {
        Protection::Row
    }
}

/// A time as FHIR writes it. What says only a day, a month or a year is its beginning, in UTC.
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

/// `None` if the value cannot be converted to the type of the column.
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
    /// Reads a definition.
    ///
    /// # Errors
    /// [`ViewError`] with the place where it is wrong.
    pub fn read(name: &str, definition: &Value) -> Result<Self, ViewError> {
        let view = View::read(definition)?;
        let own = |one: &view::Column| Column { name: one.name.to_string(), kind: kind(one) };
        let mut columns: Vec<Column> = view.columns().iter().map(own).collect();
        let is_taken = |name: &str| columns.iter().any(|one| one.name.eq_ignore_ascii_case(name));
        // Names that every table has are its own.
        let committed =
            if is_taken("committed_version") { "_version" } else { "committed_version" };
        columns.push(Column { name: committed.to_owned(), kind: ColumnKind::Whole });
        columns.push(Column { name: CONTEXT_KEYS.to_owned(), kind: ColumnKind::Text });
        let name = format!("view_{}", view.name().unwrap_or(name).to_lowercase());
        let area = if name == ABOUT_NOBODY { OPERATIONS } else { FINDINGS };
        let (area, protection) = (area.to_owned(), protection(view.resource()));
        let shape = Shape { name, area, columns, period: Period::Month, protection };
        Ok(Self { shape, view, digest: Sha256::digest(definition.to_string()).into() })
    }

    /// The type of resources that it is made of.
    #[must_use]
    pub fn resource(&self) -> &str {
        self.view.resource()
    }

    /// The rows of one resource.
    ///
    /// # Errors
    /// [`ViewError`]; the resource gives no rows then.
    pub fn rows(&self, resource: &Value) -> Result<Vec<Vec<Cell>>, ViewError> {
        Ok(self.convert(resource)?.0)
    }

    /// The rows of one resource, and the first column in which a value became NULL because it does
    /// not fit the column's type.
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

/// A digest of a set of definitions, independent of their order.
pub(crate) fn digest(views: &[ViewTable]) -> String {
    let mut digests: Vec<[u8; 32]> = views.iter().map(|view| view.digest).collect();
    digests.sort_unstable();
    hex::encode(Sha256::digest(digests.concat()))
}

/// Definitions of every lake, and those in a folder of the site: one file for each. What cannot be
/// used is told in the log and left out.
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
                // A site's own takes the place of one of every lake.
                found.retain(|other| other.shape.name != table.shape.name);
                found.push(table);
            }
            Err(error) => tracing::warn!(view = %name, %error, "a view cannot be used"),
        }
    }
    found
}
