//! Builds the patient view from one live or replayed patient state: demographics, location, latest
//! values, scores, alerts and a summary of the record.

use std::collections::BTreeMap;

use actors_core::encounter::fold_encounter;
use actors_patient::view::{Timeline, View, recompute_score, without_parts};
use node_gateway::json::{encounter_status, instant, registration};
use node_rest::limits::SUMMARY_ITEMS_MAX;
use schema_api::alert::Alert;
use schema_api::view::{
    Counts, Demographics, DeviceSince, Earlier, Encounter, Identifier, Link, Measured, MergedInto,
    PatientAlerts, PatientView, PersonName, Record, Records, Score,
};
use schema_fhir::render::gender_code;
use schema_types::clinical::ResourceMeta;
use schema_types::history::Series;
use schema_types::ids::EntityId;
use schema_types::measure::Measure;
use schema_types::patient::{self, DECEASED_AT_UNKNOWN, PatientState};
use schema_types::phi::Phi;
use schema_types::score;
use schema_types::time::Timestamp;

use super::conversions::{alert, location, measured_value_to_api, number, score, score_of, sign};

/// The inputs of a patient view.
pub(crate) struct PatientSummary<'a> {
    pub(crate) patient: &'a EntityId,
    pub(crate) state: &'a PatientState,
    /// The visible resources of the records that were merged into this one.
    pub(crate) merged: &'a [ResourceMeta],
    /// The scores at the requested time, or `None` to use the current scores of the state.
    pub(crate) scores: Option<Vec<score::Score>>,
    /// The time that the view describes, or `None` for now.
    pub(crate) as_of: Option<Timestamp>,
    /// The time up to which the journal was replayed, or `None` for the entire journal.
    pub(crate) known_at: Option<Timestamp>,
    pub(crate) now: Timestamp,
}

impl PatientSummary<'_> {
    /// Returns the reference time for calculating ages.
    fn instant(&self) -> Timestamp {
        self.as_of.or(self.known_at).unwrap_or(self.now)
    }
}

/// Builds the view of a patient.
pub(crate) fn summary(seen: &PatientSummary<'_>) -> PatientView {
    let state = seen.state;
    let merged = state.merged_into.as_ref();
    PatientView {
        patient: seen.patient.key().to_owned(),
        registration: registration(state.registration).to_owned(),
        as_of: seen.as_of.map(instant),
        known_at: seen.known_at.map(instant),
        demographics: demographics(&state.demographics),
        identifiers: identifiers(&state.demographics),
        encounters: encounters(seen),
        latest: latest(seen),
        scores: scores(seen),
        alerts: PatientAlerts {
            open: alerts(seen, state.alerts.values()),
            recent: alerts(seen, state.resolved_alerts.iter()),
        },
        records: records(seen),
        devices: devices(seen),
        links: links(seen),
        merged_into: merged.map(|(into, since)| MergedInto {
            patient: into.key().to_owned(),
            since: instant(*since),
        }),
        counts: Counts {
            observations: state.observations_total,
            alerts: state.alerts_total,
            encounters: state.encounters.len(),
            resources: state
                .resources
                .values()
                .chain(seen.merged)
                .filter(|meta| !meta.deleted)
                .count(),
        },
    }
}

fn demographics(person: &patient::Demographics) -> Demographics {
    let text = |value: &Option<Phi<String>>| value.as_ref().map(|text| text.expose().clone());
    let name = person.name.value.as_ref().map(|name| {
        let patient::PersonName { family, given, prefix, suffix } = name.expose().clone();
        PersonName { family, given, prefix, suffix }
    });
    let died = person.deceased_at.value.filter(|at| *at != DECEASED_AT_UNKNOWN);
    Demographics {
        name,
        birth_date: text(&person.birth_date.value),
        sex: person.sex.value.map(|sex| gender_code(sex).to_owned()),
        address: text(&person.address.value),
        phone: text(&person.phone.value),
        deceased: person.deceased_at.value.is_some(),
        deceased_at: died.map(instant),
    }
}

fn identifiers(person: &patient::Demographics) -> Vec<Identifier> {
    let rendered = |identifier: &patient::Identifier| Identifier {
        system: identifier.system.clone(),
        value: identifier.value.expose().clone(),
        type_code: identifier.type_code.clone(),
    };
    person.identifiers.iter().map(rendered).collect()
}

fn encounters(seen: &PatientSummary<'_>) -> Vec<Encounter> {
    let mut rendered = Vec::new();
    let own = seen.state.encounters.iter().map(|(id, stay)| (None, id, &stay.movements));
    let joined = seen.state.links.iter().flat_map(|(record, link)| {
        link.stays.iter().map(move |(id, movements)| (Some(record.key()), id, movements))
    });
    for (record, id, movements) in own.chain(joined) {
        let until = seen.as_of;
        let happened = movements.iter().filter(|one| until.is_none_or(|at| one.at <= at)).count();
        if happened == 0 {
            continue;
        }
        let folded = fold_encounter(movements, until);
        rendered.push(Encounter {
            id: id.as_str().to_owned(),
            status: encounter_status(folded.status).to_owned(),
            class: folded.class.label().to_owned(),
            location: folded.location.as_ref().map(location),
            started_at: folded.started_at.map(instant),
            ended_at: folded.ended_at.map(instant),
            on_leave: folded.on_leave,
            movements: happened,
            record: record.map(str::to_owned),
        });
    }
    rendered
}

fn latest(seen: &PatientSummary<'_>) -> Vec<Measured> {
    let present = View::of(seen.state, Timeline::Present);
    let future = View::of(seen.state, Timeline::Future);
    let until = seen.as_of.unwrap_or(Timestamp::MAX);
    let mut rendered = Vec::new();
    for measure in Measure::ALL {
        // A future-dated value is flagged and returned in addition to the effective value.
        for view in [&present, &future] {
            if let Some(value) = view.newest_value(*measure, until) {
                let before = view.newest_value(*measure, value.effective_at.plus_micros(-1));
                let before = before.map(|before| Earlier {
                    value: number(before.value),
                    comparator: sign(before),
                    observed_at: instant(before.effective_at),
                });
                rendered.push(Measured {
                    before,
                    ..measured_value_to_api(*measure, value, seen.instant())
                });
            }
        }
    }
    rendered
}

fn scores(seen: &PatientSummary<'_>) -> Vec<Score> {
    match &seen.scores {
        Some(scores) => scores.iter().map(score).collect(),
        None => {
            let replay = |result| {
                recompute_score(seen.state, result).unwrap_or_else(|| without_parts(result))
            };
            let current = seen.state.scores.values();
            current.map(|result| score_of(&replay(result), result.complete)).collect()
        }
    }
}

fn alerts<'a>(
    seen: &PatientSummary<'_>,
    list: impl Iterator<Item = &'a patient::Alert>,
) -> Vec<Alert> {
    list.filter(|one| seen.as_of.is_none_or(|at| one.raised_at <= at))
        .map(|one| alert(seen.patient, one))
        .collect()
}

/// Returns the latest stored resources of each type, such as conditions and medications.
fn records(seen: &PatientSummary<'_>) -> BTreeMap<String, Records> {
    let mut by_type: BTreeMap<&str, Vec<&ResourceMeta>> = BTreeMap::new();
    let begun = |meta: &&ResourceMeta| {
        !meta.deleted && seen.as_of.is_none_or(|at| meta.date.is_none_or(|date| date <= at))
    };
    for meta in seen.state.resources.values().chain(seen.merged).filter(begun) {
        by_type.entry(meta.key.resource_type.as_str()).or_default().push(meta);
    }
    let rendered = by_type.into_iter().map(|(resource_type, mut metas)| {
        let total = metas.len();
        metas.sort_by(|one, other| other.date.cmp(&one.date).then(one.key.cmp(&other.key)));
        let items = metas.into_iter().take(SUMMARY_ITEMS_MAX).map(record_item).collect();
        (resource_type.to_owned(), Records { total, items })
    });
    rendered.collect()
}

fn record_item(meta: &ResourceMeta) -> Record {
    let code = meta.codes.first();
    Record {
        resource_type: meta.key.resource_type.to_string(),
        id: meta.key.id.to_string(),
        code: code.map(|code| code.code.clone()),
        display: code.map(|code| code.display.clone()),
        status: meta.status.clone(),
        date: meta.date.map(instant),
        version: meta.version,
    }
}

fn devices(seen: &PatientSummary<'_>) -> Vec<DeviceSince> {
    let joined = seen.state.links.values().flat_map(|link| &link.devices);
    let devices = seen.state.devices.iter().chain(joined);
    let measures = devices.filter(|(_, since)| seen.as_of.is_none_or(|at| **since <= at));
    let rendered = measures.map(|(device, since)| DeviceSince {
        device: device.key().to_owned(),
        since: instant(*since),
    });
    rendered.collect()
}

fn links(seen: &PatientSummary<'_>) -> Vec<Link> {
    let rendered = seen.state.links.iter().map(|(retired, link)| Link {
        retired: retired.key().to_owned(),
        since: instant(link.since),
        contributed_values: link.contributions.values().map(Series::len).sum(),
        source: link.provenance.source.as_str().to_owned(),
    });
    rendered.collect()
}
