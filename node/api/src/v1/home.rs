//! `GET /api/v1/patients/{id}/home`: remote patient monitoring status, with the results that the
//! patient's monitoring plans expect and those that are missing. This module only reports the
//! status; the patient entity raises the alerts (PAT-12).

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_core::encounter::fold_encounter;
use actors_patient::Patient;
use actors_patient::calendar::{self, HomeZone, Schedule};
use actors_patient::command::{Command, Read, Reply};
use actors_patient::view::{Timeline, View};
use actors_risk::History;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::json::instant;
use node_rest::access::unexpected;
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::home::{HomeLimit, HomeMonitoring, HomeResult};
use schema_types::clinical::{EncounterClass, ResourceKey};
use schema_types::patient::{
    AlertCondition, EncounterStatus, ExpectedResult, KeptPlan, LimitSign, PatientState,
    PersonalLimit, ResultKind,
};
use schema_types::time::Timestamp;

use super::conversions::number;

/// Handles the request for the home monitoring status.
pub(crate) async fn get_home(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(home(&app, &head, &id)).await)
}

async fn home(app: &App, head: &RequestHead, id: &str) -> ApiResult<HomeMonitoring> {
    head.only(&[])?;
    let patient = patient_lookup::patient(app, head, id, "home-monitoring").await?;
    let gateway = &app.gateway;
    let read = Command::Read(Read::State);
    let reply = gateway.ask::<Patient>(&head.caller, patient.clone(), read).await?;
    let Reply::State(state) = reply else { return unexpected() };
    Ok(home_monitoring_to_api(patient.key(), &state, gateway.runtime.now()))
}

fn home_monitoring_to_api(patient: &str, state: &PatientState, now: Timestamp) -> HomeMonitoring {
    let joined = state.links.values().flat_map(|link| &link.plans);
    let plans: Vec<(&ResourceKey, &KeptPlan)> = state.plans.iter().chain(joined).collect();
    let of_person = plans.iter().find(|(key, _)| key.resource_type == "Patient");
    let of_person = of_person.map(|(_, kept)| kept.plan.zone.as_str());
    let view = View::of(state, Timeline::Present);
    let (mut expected, mut limits) = (Vec::new(), Vec::new());
    for (key, kept) in plans {
        let stated = of_person.filter(|_| kept.plan.is_zone_assumed).unwrap_or(&kept.plan.zone);
        let Some(zone) = [stated, "UTC"].into_iter().find_map(HomeZone::from_name) else {
            continue;
        };
        let plan = PlanView { state, view: &view, name: name(key), kept, zone };
        expected.extend(kept.plan.expected.iter().map(|one| plan.result(one, now)));
        limits.extend(kept.plan.limits.iter().map(|one| plan.limit(one)));
    }
    // Sort missing results first, then by the next due time.
    expected.sort_by_cached_key(|one: &HomeResult| {
        (one.missing_since.is_none(), one.until.is_none(), one.until.clone(), one.result.clone())
    });
    let has_died = state.demographics.deceased_at.value.is_some();
    let paused = has_died || state.merged_into.is_some() || is_in_hospital(state);
    HomeMonitoring { patient: patient.to_owned(), paused, expected, limits }
}

fn name(key: &ResourceKey) -> String {
    format!("{}/{}", key.resource_type, key.id)
}

/// Returns whether the patient has an open inpatient or emergency encounter.
fn is_in_hospital(state: &PatientState) -> bool {
    let own = state.encounters.values().map(|stay| &stay.movements);
    let joined = state.links.values().flat_map(|link| link.stays.values());
    own.chain(joined).any(|movements| {
        let stay = fold_encounter(movements, None);
        let is_in_bed = match stay.class {
            EncounterClass::Inpatient | EncounterClass::Emergency => true,
            EncounterClass::Unknown
            | EncounterClass::Outpatient
            | EncounterClass::PreAdmission
            | EncounterClass::Virtual => false,
        };
        is_in_bed && stay.status == EncounterStatus::Open
    })
}

/// A monitoring plan and the patient data against which it is evaluated.
struct PlanView<'a> {
    state: &'a PatientState,
    view: &'a View<'a>,
    name: String,
    kept: &'a KeptPlan,
    zone: HomeZone,
}

impl PlanView<'_> {
    fn result(&self, expected: &ExpectedResult, now: Timestamp) -> HomeResult {
        let schedule = Schedule { expected, zone: self.zone, since: self.kept.since };
        let window = schedule.windows_around(now).1;
        let condition = AlertCondition::OverdueResult(expected.what.label().to_owned());
        let missing = self.state.alerts.get(&condition);
        HomeResult {
            result: expected.what.label().to_owned(),
            plan: self.name.clone(),
            count: calendar::count(expected),
            came: window.map_or(0, |window| self.count_received(&expected.what, window.from)),
            from: window.map(|window| instant(window.from)),
            until: window.map(|window| instant(window.until)),
            told_at: window.map(|window| instant(window.told_at)),
            last_at: self.last(&expected.what).map(instant),
            missing_since: missing.map(|alert| instant(alert.raised_at)),
        }
    }

    fn last(&self, what: &ResultKind) -> Option<Timestamp> {
        match what {
            ResultKind::Measure(measure) => {
                let newest = self.view.newest_value(*measure, Timestamp::MAX);
                newest.map(|value| value.effective_at)
            }
            ResultKind::Code(code) => self.kept.seen.get(code).copied(),
        }
    }

    /// Counts the results that are effective at or after `since`. For a result kind without a
    /// history, only the latest result is available.
    fn count_received(&self, what: &ResultKind, since: Timestamp) -> usize {
        match what {
            ResultKind::Measure(measure) => {
                let values = self.view.between(*measure, since.plus_micros(-1), Timestamp::MAX);
                values.map(|value| value.effective_at).collect::<BTreeSet<_>>().len()
            }
            ResultKind::Code(_) => usize::from(self.last(what).is_some_and(|at| at >= since)),
        }
    }

    fn limit(&self, limit: &PersonalLimit) -> HomeLimit {
        let sign = match limit.sign {
            LimitSign::Above => "above",
            LimitSign::AtLeast => "at-least",
            LimitSign::Below => "below",
            LimitSign::AtMost => "at-most",
        };
        HomeLimit {
            measure: limit.measure.label().to_owned(),
            plan: self.name.clone(),
            sign: sign.to_owned(),
            value: number(limit.value),
            unit: limit.measure.unit().to_owned(),
            times: limit.times,
            crossed: self.state.alerts.contains_key(&AlertCondition::PersonalLimit(limit.measure)),
        }
    }
}
