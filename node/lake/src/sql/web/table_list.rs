//! `GET /api/v1/sql/tables`: the tables and their columns. The response contains no patient data
//! and is not audited.

use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_rest::RequestHead;
use schema_api::sql::{SqlColumn, SqlTable, SqlTables};

use super::authorisation::{LakeApiState, finish, needs_no_identity};
use crate::shape::{ColumnKind, PATIENT_KEY, ROW_KEY, Shape};
use crate::{omop, tables, views};

/// For each table that is not a view, a description of what one row represents.
const ROWS: [(&str, &str); 13] = [
    ("patient", "A person, with identifiers, name and birth date"),
    ("encounter", "An encounter: an inpatient stay or a visit"),
    ("stay", "A period of an encounter spent in one location"),
    ("person", "A person without a name, for population queries"),
    ("observation", "An observed value, both as received and in the standard unit of its measure"),
    ("device_observation", "A value from a device that was never associated with a patient"),
    ("fact_score", "A calculated risk score"),
    ("fact_alert", "An alert in its current state"),
    ("fact_census_hour", "The occupancy of a ward at a full hour"),
    ("access", "A record of the audit log"),
    ("raw_message", "A raw message as received, encrypted"),
    ("model_result", "An hourly prediction of a model in shadow mode for a patient in a bed"),
    ("lake_error", "A record or resource whose rows are missing from a table, with the reason"),
];

/// Handles `GET /api/v1/sql/tables`.
pub(super) async fn get_tables(State(state): State<LakeApiState>, head: RequestHead) -> Response {
    finish(list_tables(&state, &head).await)
}

async fn list_tables(state: &LakeApiState, head: &RequestHead) -> Result<SqlTables, ApiError> {
    head.only(&[])?;
    let mut hidden = state.hidden_areas(&head.caller);
    // Under a purpose of use that hides identities, measures can read the population tables but a
    // query cannot name them, so do not list them.
    hidden.extend(needs_no_identity(&head.caller).then(|| tables::POPULATION.to_owned()));
    let of_site = state.places.views.clone();
    // The site's view definitions are files, so read them on a blocking thread.
    let read = move || views::all(of_site.as_ref());
    let views = state.gateway.offload.run(read).await;
    let views = views.map_err(|_| ApiError::overloaded("tables", 1_000))?;
    let own = tables::all().into_iter().map(|shape| {
        let about = ROWS.iter().find(|(name, _)| *name == shape.name);
        (about.map_or_else(String::new, |(_, about)| (*about).to_owned()), shape)
    });
    let made = views.into_iter().map(|view| {
        let about = format!("A resource of the type {}, or a part of one", view.resource());
        (about, view.shape)
    });
    let omop = state.places.has_omop.then(omop::shapes).into_iter().flatten();
    let omop = omop.map(|shape| ("A table of the OMOP common data model".to_owned(), shape));
    let all = own.chain(made).chain(omop).filter(|(_, shape)| {
        !hidden.contains(&shape.area)
            && shape.protection.is_available(needs_no_identity(&head.caller))
    });
    let mut tables: Vec<SqlTable> = all.map(|(about, shape)| to_api_table(about, &shape)).collect();
    tables.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(SqlTables { tables })
}

fn to_api_table(about: String, shape: &Shape) -> SqlTable {
    let column = |name: &str, kind| SqlColumn { name: name.to_owned(), holds: api_type_name(kind) };
    let first = [(ROW_KEY, ColumnKind::Whole), (PATIENT_KEY, ColumnKind::Text)];
    let first = first.into_iter().map(|(name, kind)| column(name, kind));
    let own = shape.columns.iter().map(|one| column(&one.name, one.kind));
    SqlTable { name: shape.name.clone(), about, columns: first.chain(own).collect() }
}

/// Returns the name of a column type as used in query results.
fn api_type_name(kind: ColumnKind) -> String {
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
    fn every_table_has_a_row_description() {
        let mut shapes = tables::all();
        shapes.retain(|shape| shape.protection.is_available(false));
        for shape in &shapes {
            assert!(ROWS.iter().any(|(name, _)| *name == shape.name), "{}", shape.name);
        }
        assert_eq!(ROWS.len(), shapes.len());
    }
}
