//! Ward data shared by the ward list, the bed board, the wall display and the overview.

use std::collections::BTreeMap;

use schema_api::facility::{Bed, BedBoard};
use schema_api::query::QueryAnswer;
use schema_api::ward::{Scoring, Ward, WardPatient};
use serde_json::{Map, Value};

use crate::address::url_encode;
use crate::api::{Api, ApiFailure};
use crate::limits::ROWS_MAX;

/// Quotes text as a string literal of the query language.
pub(crate) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Runs a live query.
pub(crate) async fn run_live_query(api: &Api, question: &str) -> Result<QueryAnswer, ApiFailure> {
    api.get(&format!("/api/v1/query?q={}", url_encode(question))).await
}

pub(crate) fn text(row: &Map<String, Value>, name: &str) -> String {
    match row.get(name) {
        Some(Value::String(text)) => text.clone(),
        Some(Value::Number(number)) => number.to_string(),
        Some(_) | None => String::new(),
    }
}

/// Formats a room and bed, omitting whichever is empty.
pub(crate) fn bed_name(room: &str, bed: &str) -> String {
    format!("{room} {bed}").trim().to_owned()
}

/// Loads a page of a ward's patients. `wanted` contains additional API query parameters.
pub(crate) async fn patients(
    api: &Api,
    facility: &str,
    ward: &str,
    wanted: &str,
) -> Result<Ward, ApiFailure> {
    let (facility, ward) = (url_encode(facility), url_encode(ward));
    let path = format!("/api/v1/facilities/{facility}/wards/{ward}?limit={ROWS_MAX}&{wanted}");
    api.get(&path).await
}

/// Returns the NEWS2 band, or an empty string if there is no score.
pub(crate) fn band(one: &WardPatient) -> &str {
    one.news2.as_ref().map_or("", |news2| news2.band.as_str())
}

/// Returns the NEWS2 score, or its range if parameters are missing.
pub(crate) fn points(one: &WardPatient) -> Option<String> {
    let news2 = one.news2.as_ref()?;
    Some(crate::parts::range(&news2.minimum.to_string(), &news2.maximum.to_string()))
}

/// Summarises the parameters that score points, for example `Pulse 112, oxygen 2 L/min`.
pub(crate) fn scoring(parts: &[Scoring]) -> String {
    let summary = parts.iter().map(|part| {
        let value = crate::words::value(&part.measure, &part.value.to_string(), &part.unit);
        match part.measure.as_str() {
            "consciousness" => value.to_lowercase(),
            "respiratory-rate" => format!("respiratory rate {}", part.value),
            "heart-rate" => format!("pulse {}", part.value),
            "systolic-pressure" => format!("systolic BP {}", part.value),
            "oxygen-saturation" => format!("SpO₂ {value}"),
            "oxygen-flow" | "inspired-oxygen" => format!("oxygen {value}"),
            _ => value,
        }
    });
    crate::words::capitalised(&summary.collect::<Vec<_>>().join(", "))
}

/// The patient and bed counts of a ward.
#[derive(Default, Clone)]
pub(crate) struct WardSummary {
    pub(crate) patients: u64,
    pub(crate) high: u64,
    pub(crate) beds: u64,
    pub(crate) taken: u64,
    pub(crate) ready: u64,
}

/// Loads the counts for every ward of a facility, and the facility's bed board.
pub(crate) async fn wards(
    api: &Api,
    facility: &str,
) -> Result<(BTreeMap<String, WardSummary>, BedBoard), ApiFailure> {
    let question = format!(
        "select unit, news2_band, count(*) from patients where in_hospital and facility = {} \
         group by unit, news2_band limit 1000",
        quoted(facility)
    );
    let path = format!("/api/v1/facilities/{}/beds", url_encode(facility));
    let (answer, board) = tokio::join!(run_live_query(api, &question), api.get::<BedBoard>(&path));
    let (answer, board) = (answer?, board?);
    let mut wards: BTreeMap<String, WardSummary> = BTreeMap::new();
    for row in &answer.rows {
        let ward = wards.entry(text(row, "unit")).or_default();
        let number = row.get("count(*)").and_then(Value::as_u64).unwrap_or(0);
        ward.patients += number;
        if text(row, "news2_band") == "high" {
            ward.high += number;
        }
    }
    for bed in &board.beds {
        let ward = wards.entry(bed.ward.clone()).or_default();
        ward.beds += 1;
        ward.taken += u64::from(is_occupied(bed));
        ward.ready += u64::from(bed.state == "ready");
    }
    wards.remove("");
    Ok((wards, board))
}

pub(crate) fn is_occupied(bed: &Bed) -> bool {
    matches!(bed.state.as_str(), "occupied" | "conflict")
}

/// Returns the patients recorded in a bed. There is more than one in case of a conflict.
pub(crate) fn occupants<'a>(board: &'a BedBoard, bed: &'a Bed) -> Vec<&'a str> {
    let is_it = |other: &&schema_api::facility::BedConflict| {
        (&other.ward, &other.room, &other.bed) == (&bed.ward, &bed.room, &bed.bed)
    };
    match board.conflicts.iter().find(is_it) {
        Some(conflict) => {
            conflict.patients.iter().filter_map(|one| one.patient.as_deref()).collect()
        }
        None => bed.patient.as_deref().into_iter().collect(),
    }
}

/// Lists the facilities by name, with the selected one moved to the front.
pub(crate) async fn list_facilities(
    api: &Api,
    chosen: Option<&str>,
) -> Result<Vec<String>, ApiFailure> {
    let list: schema_api::facility::FacilityList = api.get("/api/v1/facilities").await?;
    let mut names = list.facilities;
    if let Some(place) = names.iter().position(|name| Some(name.as_str()) == chosen) {
        let name = names.remove(place);
        names.insert(0, name);
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn scoring_parameters_are_summarised() {
        let part = |parameter: &str, measure: &str, value: Value, unit: &str| {
            let part = json!({
                "parameter": parameter, "points": 2, "measure": measure, "value": value,
                "unit": unit,
            });
            serde_json::from_value::<Scoring>(part).unwrap()
        };
        let summary = scoring(&[
            part("heart-rate", "heart-rate", json!(112), "/min"),
            part("supplemental-oxygen", "oxygen-flow", json!(2), "L/min"),
            part("consciousness", "consciousness", json!(1), "{code}"),
        ]);
        assert_eq!(summary, "Pulse 112, oxygen 2\u{a0}L/min, new confusion");
        assert_eq!(scoring(&[]), "");
        assert_eq!(quoted("St Mary's"), "'St Mary''s'");
    }
}
