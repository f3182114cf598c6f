//! `GET /api/v1/sql/tables`: the tables with their columns. It tells nothing of anybody, and leaves
//! no record.

use axum::extract::State;
use axum::response::Response;
use node_ingest::error::ApiError;
use node_ingest::http::RequestHead;
use schema_api::sql::{SqlColumn, SqlTable, SqlTables};

use super::desk::{LakeDesk, finish, is_nameless};
use crate::omop;
use crate::shape::{ColumnKind, PATIENT_KEY, ROW_KEY, Shape};
use crate::tables;
use crate::views;

/// What a row is in tables that no view makes.
const ROWS: [(&str, &str); 13] = [
    ("patient", "A person, with identifiers, name and birth date"),
    ("encounter", "A stay or visit"),
    ("stay", "The time in one place of a stay"),
    ("person", "Each person for questions about populations, without a name"),
    ("observation", "A value, as sent and in the unit of its measure"),
    ("device_observation", "A value from a device that was never associated with a patient"),
    ("fact_score", "A result of a score"),
    ("fact_alert", "An alert as it stands"),
    ("fact_census_hour", "A ward at a full hour"),
    ("access", "A record of the audit log"),
    ("raw_message", "A message as it came, sealed"),
    ("model_result", "An hour of a patient in a bed, by learned models on trial"),
    ("lake_error", "A record or resource whose rows are missing from a table, with the reason"),
];

/// The handler.
pub(super) async fn get_tables(State(desk): State<LakeDesk>, asked: RequestHead) -> Response {
    finish(known(&desk, &asked).await)
}

async fn known(desk: &LakeDesk, asked: &RequestHead) -> Result<SqlTables, ApiError> {
    asked.only(&[])?;
    let mut hidden = desk.hidden_areas(&asked.caller);
    // Measures read these tables for research, but a query cannot name them.
    hidden.extend(is_nameless(&asked.caller).then(|| tables::POPULATION.to_owned()));
    let of_site = desk.places.views.clone();
    // Definitions of the site are files.
    let read = move || views::all(of_site.as_ref());
    let views = desk.gateway.offload.run(read).await;
    let views = views.map_err(|_| ApiError::overloaded("tables", 1_000))?;
    let own = tables::all().into_iter().map(|shape| {
        let about = ROWS.iter().find(|(name, _)| *name == shape.name);
        (about.map_or_else(String::new, |(_, about)| (*about).to_owned()), shape)
    });
    let made = views.into_iter().map(|view| {
        let about = format!("A resource of the type {}, or a part of one", view.resource());
        (about, view.shape)
    });
    let omop = desk.places.has_omop.then(omop::shapes).into_iter().flatten();
    let omop = omop.map(|shape| ("A table of the OMOP common data model".to_owned(), shape));
    let all = own.chain(made).chain(omop).filter(|(_, shape)| {
        !hidden.contains(&shape.area) && shape.protection.is_available(is_nameless(&asked.caller))
    });
    let mut tables: Vec<SqlTable> = all.map(|(about, shape)| shown(about, &shape)).collect();
    tables.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(SqlTables { tables })
}

fn shown(about: String, shape: &Shape) -> SqlTable {
    let column = |name: &str, kind| SqlColumn { name: name.to_owned(), holds: holds(kind) };
    let first = [(ROW_KEY, ColumnKind::Whole), (PATIENT_KEY, ColumnKind::Text)];
    let first = first.into_iter().map(|(name, kind)| column(name, kind));
    let own = shape.columns.iter().map(|one| column(&one.name, one.kind));
    SqlTable { name: shape.name.clone(), about, columns: first.chain(own).collect() }
}

/// As answers say it.
fn holds(kind: ColumnKind) -> String {
    let word = match kind {
        ColumnKind::Text | ColumnKind::Bytes => "text",
        ColumnKind::Whole => "whole",
        ColumnKind::Number => "number",
        ColumnKind::Instant => "time",
        ColumnKind::Date => "date",
        ColumnKind::Flag => "truth",
    };
    word.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_table_says_what_its_rows_are() {
        let mut shapes = tables::all();
        shapes.retain(|shape| shape.protection.is_available(false));
        for shape in &shapes {
            assert!(ROWS.iter().any(|(name, _)| *name == shape.name), "{}", shape.name);
        }
        assert_eq!(ROWS.len(), shapes.len());
    }
}
