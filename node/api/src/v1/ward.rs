//! `GET /api/v1/facilities/{id}/wards/{ward}`: the patients of a ward, ordered by urgency, with
//! their NEWS2 over the last day. The data comes from one query over a consistent snapshot of the
//! current patient states, which writes one audit record and loads no patient actor or journal.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use actors_risk::limits::ADULT_AGE_YEARS_MIN;
use actors_risk::{Person, evaluate, observation_interval_micros};
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_query::Value;
use node_rest::access::page_of;
use node_rest::app::App;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::ward::{HourScore, Scoring, Ward, WardPatient, WardScore};
use schema_types::Decimal;
use schema_types::clinical::FactOrigin;
use schema_types::ids::ObservationId;
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::score::{Band, ScoreModel};
use schema_types::time::{MICROS_PER_HOUR, Timestamp};

use super::conversions::number;
use super::query::run;

/// Maximum number of patients in one ward. No real ward reaches it.
const WARD_PATIENTS_MAX: usize = 5_000;
/// The columns that are queried in addition to the NEWS2 input measures.
const COLUMNS: &str = "key, room, bed, age, admitted_at, last_observed_at, news2, news2_maximum, \
                       news2_band, news2_as_of, news2_hours, open_alerts, oldest_alert_at, \
                       unanswered_alerts, unanswered_since";

/// Handles the request for a ward overview.
pub(crate) async fn get_ward(
    State(app): State<Arc<App>>,
    Path((facility, ward)): Path<(String, String)>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(show(&app, &head, &facility, &ward)).await)
}

async fn show(app: &App, head: &RequestHead, facility: &str, ward: &str) -> ApiResult<Ward> {
    head.only(&["order", "late", "after", "limit"])?;
    let order = PatientOrder::of(head.parameter("order"))?;
    let is_only_late = match head.parameter("late") {
        None | Some("false") => false,
        Some("true") => true,
        Some(_) => return Err(ApiError::bad_request("late must be true or false")),
    };
    let answer = run(app, head, &ward_query(facility, ward)).await?;
    let now = app.gateway.runtime.now();
    let places = answer.columns.iter().enumerate().map(|(place, column)| (&*column.name, place));
    let places: BTreeMap<&str, usize> = places.collect();
    let rows = answer.rows.iter().map(|values| ResultRow { places: &places, values });
    let mut beds: Vec<RankedPatient<'_>> = rows.map(|row| RankedPatient::of(row, now)).collect();
    let (total, high) =
        (beds.len(), beds.iter().filter(|one| one.band == Some(Band::High)).count());
    let late = beds.iter().filter(|one| one.is_late).count();
    beds.retain(|one| one.is_late || !is_only_late);
    beds.sort_by_cached_key(|one| one.place(order));
    let (rendered, next) = page_of(app, head, beds, |one| one.place(order)).await?;
    Ok(Ward {
        facility: facility.to_owned(),
        ward: ward.to_owned(),
        at: instant(now),
        total,
        high,
        late,
        patients: rendered.iter().map(RankedPatient::to_ward_patient).collect(),
        next,
    })
}

fn ward_query(facility: &str, ward: &str) -> String {
    let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let mut columns = COLUMNS.to_owned();
    for measure in actors_risk::depends_on(ScoreModel::News2) {
        let name = column(*measure);
        columns.push_str(&format!(", {name}, {name}_at"));
    }
    format!(
        "select {columns} from patients where in_hospital and facility = {} and unit = {} \
         limit {WARD_PATIENTS_MAX}",
        quoted(facility),
        quoted(ward)
    )
}

fn column(measure: Measure) -> String {
    measure.label().replace('-', "_")
}

/// The order in which patients are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PatientOrder {
    Risk,
    Bed,
}

impl PatientOrder {
    fn of(word: Option<&str>) -> Result<Self, ApiError> {
        match word {
            None | Some("risk") => Ok(Self::Risk),
            Some("bed") => Ok(Self::Bed),
            Some(_) => Err(ApiError::bad_request("order must be risk or bed")),
        }
    }
}

/// A row of the query result, with access by column name.
#[derive(Clone, Copy)]
struct ResultRow<'a> {
    places: &'a BTreeMap<&'a str, usize>,
    values: &'a [Value],
}

impl<'a> ResultRow<'a> {
    fn value(&self, name: &str) -> &'a Value {
        self.places.get(name).and_then(|place| self.values.get(*place)).unwrap_or(&Value::Missing)
    }

    fn text(&self, name: &str) -> &'a str {
        match self.value(name) {
            Value::Text(text) => text,
            Value::Word(word) => word,
            Value::Missing | Value::Number(_) | Value::Truth(_) | Value::Time(_) => "",
        }
    }

    fn time(&self, name: &str) -> Option<Timestamp> {
        match self.value(name) {
            Value::Time(at) => Some(*at),
            Value::Missing
            | Value::Number(_)
            | Value::Text(_)
            | Value::Truth(_)
            | Value::Word(_) => None,
        }
    }

    /// Returns a numeric column as the shortest decimal that round-trips.
    fn number(&self, name: &str) -> Option<Decimal> {
        match self.value(name) {
            Value::Number(number) => number.to_string().parse().ok(),
            Value::Missing | Value::Text(_) | Value::Truth(_) | Value::Time(_) | Value::Word(_) => {
                None
            }
        }
    }

    fn count(&self, name: &str) -> u64 {
        self.number(name).and_then(|number| number.try_into().ok()).unwrap_or_default()
    }
}

/// A patient in the ward, with the data needed for sorting.
struct RankedPatient<'a> {
    row: ResultRow<'a>,
    band: Option<Band>,
    is_child: bool,
    /// When the next observations are due.
    due_at: Option<Timestamp>,
    is_late: bool,
}

impl<'a> RankedPatient<'a> {
    fn of(row: ResultRow<'a>, now: Timestamp) -> Self {
        let word = row.text("news2_band");
        let band = (0..).map_while(Band::from_number).find(|band| band.label() == word);
        let youngest = Decimal::from(ADULT_AGE_YEARS_MIN);
        let is_child = row.number("age").is_some_and(|age| age < youngest);
        let since = row.time("last_observed_at").or_else(|| row.time("admitted_at"));
        let interval = observation_interval_micros(band);
        let due_at = since.filter(|_| !is_child).map(|since| since.plus_micros(interval));
        Self { row, band, is_child, due_at, is_late: due_at.is_some_and(|due| due < now) }
    }

    /// Returns the sort key for paging. Patients without observations have an unknown risk, so they
    /// are ranked between the medium and low bands.
    fn place(&self, order: PatientOrder) -> String {
        let (room, bed) = (self.row.text("room"), self.row.text("bed"));
        let bed = format!(
            "{} {} {}",
            natural_sort_key(room),
            natural_sort_key(bed),
            self.row.text("key")
        );
        let group = match self.band {
            Some(Band::High) => 0,
            Some(Band::Medium) => 1,
            None if !self.is_child => 2,
            Some(Band::LowMedium) => 3,
            Some(Band::Low | Band::Normal) | None => 4,
        };
        let points = 999_u64.saturating_sub(self.row.count("news2"));
        match order {
            PatientOrder::Risk => format!("{group} {points:03} {bed}"),
            PatientOrder::Bed => bed,
        }
    }

    fn to_ward_patient(&self) -> WardPatient {
        let row = self.row;
        // Rows written by an earlier release do not distinguish acknowledged alerts from other open
        // alerts.
        let unanswered = match row.number("unanswered_alerts") {
            Some(_) => ("unanswered_alerts", "unanswered_since"),
            None => ("open_alerts", "oldest_alert_at"),
        };
        WardPatient {
            patient: row.text("key").to_owned(),
            room: row.text("room").to_owned(),
            bed: row.text("bed").to_owned(),
            admitted_at: row.time("admitted_at").map(instant),
            observed_at: row.time("last_observed_at").map(instant),
            due_at: self.due_at.map(instant),
            late: self.is_late,
            news2: self.score(),
            child: self.is_child,
            open_alerts: row.count("open_alerts"),
            unanswered_alerts: row.count(unanswered.0),
            unanswered_since: row.time(unanswered.1).map(instant),
        }
    }

    fn score(&self) -> Option<WardScore> {
        let (row, band) = (self.row, self.band?);
        let (minimum, as_of) = (row.number("news2")?, row.time("news2_as_of")?);
        let hours = hours(row.text("news2_hours"), as_of);
        let (before, same_since) = before(&hours);
        let (scoring, missing) = parts(row, minimum, as_of);
        Some(WardScore {
            minimum: number(minimum),
            maximum: number(row.number("news2_maximum").unwrap_or(minimum)),
            band: band.label().to_owned(),
            as_of: instant(as_of),
            before,
            same_since: same_since.map(instant),
            hours: hours
                .into_iter()
                .map(|(at, minimum)| HourScore { at: instant(at), minimum })
                .collect(),
            scoring,
            missing,
        })
    }
}

/// Returns a key for natural sort order, so that bed 2 sorts before bed 14.
fn natural_sort_key(name: &str) -> String {
    let mut rendered = String::new();
    let mut digits = String::new();
    for letter in name.chars().chain(['\0']) {
        if letter.is_ascii_digit() {
            digits.push(letter);
            continue;
        }
        if !digits.is_empty() {
            rendered.push_str(&format!("{:0>6}", std::mem::take(&mut digits)));
        }
        if letter != '\0' {
            rendered.push(letter);
        }
    }
    rendered
}

/// Parses the `news2_hours` column into the start time and score of each hour.
fn hours(text: &str, as_of: Timestamp) -> Vec<(Timestamp, u64)> {
    let begin = as_of.plus_micros(-as_of.unix_micros().rem_euclid(MICROS_PER_HOUR));
    let back = text.rsplit(',').zip(0_i64..);
    let known = back.filter_map(|(points, hour)| {
        Some((begin.plus_micros(-hour * MICROS_PER_HOUR), points.parse().ok()?))
    });
    let mut known: Vec<(Timestamp, u64)> = known.collect();
    known.reverse();
    known
}

/// Returns the most recent different score, and the time since which the score has been unchanged.
fn before(hours: &[(Timestamp, u64)]) -> (Option<u64>, Option<Timestamp>) {
    let Some((_, now)) = hours.last() else { return (None, None) };
    let other = hours.iter().rposition(|(_, points)| points != now);
    let first = other.map_or(0, |other| other + 1);
    let is_known_before = other.is_some() || hours.len() > 1;
    let since = hours.get(first).filter(|_| is_known_before).map(|(at, _)| *at);
    (other.map(|other| hours[other].1), since)
}

/// Recomputes from the row's values which parameters score points and which are missing. Returns
/// empty lists if the result differs from the row's score, because that score was calculated from
/// other values.
fn parts(row: ResultRow<'_>, minimum: Decimal, as_of: Timestamp) -> (Vec<Scoring>, Vec<String>) {
    let mut values: BTreeMap<Measure, VecDeque<MeasuredValue>> = BTreeMap::new();
    for measure in actors_risk::depends_on(ScoreModel::News2) {
        let name = column(*measure);
        let at = row.time(&format!("{name}_at"));
        if let (Some(value), Some(effective_at)) = (row.number(&name), at) {
            values.insert(*measure, [measured(value, effective_at)].into());
        }
    }
    // The default `Person` suffices: age only decides whether NEWS2 applies (adults only), and this
    // patient already has a score.
    let found = evaluate(ScoreModel::News2, &values, as_of, &Person::default());
    let Some(score) = found.map(|found| found.to_score()).filter(|one| one.minimum == minimum)
    else {
        return (Vec::new(), Vec::new());
    };
    let missing = score.parts.iter().filter(|part| part.points.is_err());
    let missing = missing.map(|part| part.parameter.to_owned()).collect();
    let points = score.parts.iter().filter_map(|part| {
        let (points, input) =
            (part.points.ok().filter(|points| *points > 0)?, part.inputs.first()?);
        Some(Scoring {
            parameter: part.parameter.to_owned(),
            points,
            measure: input.measure.label().to_owned(),
            value: number(input.value),
            unit: input.measure.unit().to_owned(),
        })
    });
    let mut points: Vec<Scoring> = points.collect();
    points.sort_by_key(|part| std::cmp::Reverse(part.points));
    (points, missing)
}

fn measured(value: Decimal, effective_at: Timestamp) -> MeasuredValue {
    MeasuredValue {
        value,
        effective_at,
        recorded_at: effective_at,
        observation: ObservationId::new(""),
        future_dated: false,
        provenance: FactOrigin::default(),
        statement: Default::default(),
        usual: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(hours: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_795_435_200 + hours * 3_600)
    }

    #[test]
    fn hourly_scores_end_with_the_hour_of_the_result() {
        let as_of = at(7).plus_micros(5);
        assert_eq!(hours("2,,3", as_of), [(at(5), 2), (at(7), 3)]);
        assert_eq!(hours("", as_of), []);
    }

    #[test]
    fn previous_score_is_the_last_different_result() {
        let previous = |text| before(&hours(text, at(7)));
        assert_eq!(previous("6,,9,9"), (Some(6), Some(at(6))));
        assert_eq!(previous("9,,,9"), (None, Some(at(4))));
        assert_eq!(previous("9"), (None, None));
        assert_eq!(previous(""), (None, None));
    }

    #[test]
    fn beds_are_sorted_in_natural_order() {
        let mut beds = ["14", "2", "B 10", "B 9", ""].map(natural_sort_key);
        beds.sort();
        assert_eq!(beds, ["", "2", "14", "B 9", "B 10"].map(natural_sort_key));
    }
}
