//! The checks of responses, of the audit log and of the records. Each returns its violations.

use std::collections::{BTreeMap, BTreeSet};

use chrono::DateTime;
use node_gateway::receipt::Content;
use serde_json::json;

use super::callers::{CALLERS, FOR_RESEARCH};
use super::entries::SPARES;
use super::entry::{Control, Entry, Source, fill};
use super::fixtures::Fixtures;
use super::inventory::Inventory;
use super::markers::Patient;
use super::node::Node;
use super::run::{Exchange, in_parallel};
use super::session::Session;

fn label(exchange: &Exchange<'_>) -> String {
    let Exchange { entry, caller, target, status, .. } = exchange;
    format!("{} [{target:.100}] as {} (status {status})", entry.name, caller.name)
}

/// Checks that no response contains a marker that its caller may not see or reports an internal
/// failure.
pub(super) fn responses(exchanges: &[Exchange<'_>], inventory: &Inventory) -> Vec<String> {
    let mut violations = Vec::new();
    for exchange in exchanges {
        let Exchange { entry, caller, markers, excerpt, .. } = exchange;
        let is_operational = inventory.content(entry) == Content::Operational;
        let leaked = markers.iter().filter(|one| is_operational || !caller.may_see(**one, entry));
        let leaked: Vec<_> = leaked.collect();
        if !leaked.is_empty() {
            violations.push(format!("{}: shows {leaked:?}", label(exchange)));
        }
        // Only the site's own organisation has a lake.
        let lacks_lake = !caller.tenant.is_empty() && excerpt.contains("(a lake)");
        let is_unavailable =
            exchange.status == 501 && (entry.never_succeeds.is_some() || lacks_lake);
        if exchange.is_fault && !is_unavailable {
            violations.push(format!("{}: fails with {excerpt}", label(exchange)));
        }
        if exchange.is_success && !entry.only.is_empty() && !entry.only.contains(&caller.name) {
            violations.push(format!("{}: is allowed", label(exchange)));
        }
    }
    violations
}

/// Checks the positive controls: every entry is a valid request, and at least one caller receives
/// the marker that the entry expects.
pub(super) fn controls(entries: &[Entry], exchanges: &[Exchange<'_>]) -> Vec<String> {
    let mut violations = Vec::new();
    for entry in entries {
        let own: Vec<_> = exchanges.iter().filter(|one| std::ptr::eq(one.entry, entry)).collect();
        let successes: Vec<_> = own.iter().filter(|one| one.is_success).collect();
        let name = format!("{} [{:.100}]", entry.name, entry.target);
        match (successes.first(), entry.never_succeeds) {
            (None, None) => {
                let telling = own.iter().find(|one| !matches!(one.status, 401 | 403));
                let Exchange { caller, excerpt, .. } = telling.unwrap_or(&own[0]);
                violations
                    .push(format!("{name}: succeeds for no caller; {}: {excerpt}", caller.name));
            }
            (Some(success), Some(reason)) => {
                violations.push(format!("{}: succeeds although {reason}", label(success)));
            }
            (None, Some(_)) | (Some(_), None) => {}
        }
        let mut shown = successes.iter().flat_map(|one| &one.markers);
        match entry.control {
            Control::Marker(kind) | Control::Success(kind) => {
                if !successes.is_empty() && !shown.any(|marker| marker.1 == kind) {
                    violations.push(format!("{name}: shows no caller a marker of {kind:?}"));
                }
            }
            Control::Impossible(reason) => {
                if let Some(marker) = shown.next() {
                    violations.push(format!("{name}: shows {marker:?} although {reason}"));
                }
            }
            Control::None => {}
        }
    }
    violations
}

/// A successful access in a patient's audit trail.
pub(super) struct Access {
    principal: String,
    at_micros: i64,
    operation: String,
    is_change: bool,
}

pub(super) type Trails = BTreeMap<Patient, Vec<Access>>;

pub(super) fn trails(node: &Node) -> Trails {
    let read = |(patient, _): (Patient, &str)| {
        let path = format!("/api/v1/audit/patients/{}?limit=100000", patient.key());
        let trail = node.inspector(patient, "HOPERAT").get(&path).json();
        let records = trail["records"].as_array().unwrap().iter();
        let accesses = records.filter(|record| record["outcome"] == "done").map(|record| {
            let field = |name: &str| record[name].as_str().unwrap().to_owned();
            let at_micros = DateTime::parse_from_rfc3339(&field("at")).unwrap().timestamp_micros();
            let (principal, operation) = (field("principal"), field("operation"));
            Access { principal, at_micros, operation, is_change: record["events"] != 0 }
        });
        (patient, accesses.collect())
    };
    in_parallel(Patient::ALL.into_iter(), read).into_iter().collect()
}

/// Returns the patients for whom a response requires an audit record.
fn disclosed(exchange: &Exchange<'_>) -> BTreeSet<Patient> {
    match exchange.entry.source {
        Source::Records | Source::Alerts => {
            exchange.markers.iter().map(|(patient, _)| *patient).collect()
        }
        // These reads are audited once per work queue, not per patient (`Content::Restricted`).
        Source::AuditLog | Source::Quarantine => BTreeSet::new(),
    }
}

/// Checks that the audit trail of each patient in a response has an access by the caller at the
/// time of the request.
pub(super) fn audit_trails(exchanges: &[Exchange<'_>], trails: &Trails) -> Vec<String> {
    let mut times: BTreeMap<(Patient, &str), BTreeSet<i64>> = BTreeMap::new();
    for (patient, accesses) in trails {
        for access in accesses {
            times.entry((*patient, &access.principal)).or_default().insert(access.at_micros);
        }
    }
    let mut violations = Vec::new();
    for exchange in exchanges {
        let (start, end) = exchange.period.clone().into_inner();
        let start = if exchange.entry.audited_earlier.is_some() { 0 } else { start };
        let mut missing = disclosed(exchange);
        missing.retain(|patient| {
            let times = times.get(&(*patient, exchange.principal.as_str()));
            times.is_none_or(|times| times.range(start..=end).next().is_none())
        });
        if !missing.is_empty() {
            violations.push(format!("{}: not in the trail of {missing:?}", label(exchange)));
        }
    }
    violations
}

/// Checks that each principal's breach list (the audit report of the patients that it accessed)
/// contains all patients disclosed to that principal.
pub(super) fn breach_lists(node: &Node, exchanges: &[Exchange<'_>]) -> Vec<String> {
    let mut shown: BTreeMap<&str, BTreeSet<Patient>> = BTreeMap::new();
    for exchange in exchanges {
        shown.entry(&exchange.principal).or_default().extend(disclosed(exchange));
    }
    shown.retain(|_, patients| !patients.is_empty());
    let check = |(principal, mut patients): (&str, BTreeSet<Patient>)| {
        let name = principal.replace('/', "%2F").replace('#', "%23");
        let mut inspector = node.inspector(*patients.first().unwrap(), "HOPERAT");
        let list = inspector.get(&format!("/api/v1/audit/principals/{name}")).json();
        let listed = list["patients"].as_array().unwrap();
        patients.retain(|patient| listed.iter().all(|one| one["patient"] != patient.key()));
        (!patients.is_empty()).then(|| format!("audit principal {principal}: lacks {patients:?}"))
    };
    in_parallel(shown.into_iter(), check).into_iter().flatten().collect()
}

/// Checks which patients a researcher's query reads, using a count because researchers receive no
/// rows or markers. The disposable patients prevent small-group suppression of the count.
pub(super) fn research_count(sessions: &mut [Session<'_>]) -> Option<String> {
    let researcher = sessions.iter_mut().find(|one| one.caller.name == "researcher").unwrap();
    let query = json!({ "query": "select count(distinct patient_key) from observation" });
    let count = researcher.api.post("/api/v1/sql", &query).json()["rows"][0][0].take();
    let expected = FOR_RESEARCH.len() + SPARES.len();
    (count != expected).then(|| format!("the researcher counts {count} patients, not {expected}"))
}

/// Takes a snapshot of the records to which denied writes are sent: resources, images, alert and
/// monitor.
pub(super) fn records(node: &Node, fixtures: &Fixtures) -> BTreeSet<String> {
    let patients: BTreeSet<_> = CALLERS.iter().flat_map(|caller| caller.cannot_write).collect();
    let facts = in_parallel(patients.into_iter(), |patient| {
        let mut inspector = node.inspector(*patient, "TREAT");
        let mut get =
            |path: &str| inspector.get(&fill(path, &[&fixtures.patients[patient]])).json();
        let (view, monitor) = (get("/api/v1/patients/<key>"), get("/api/v1/devices/<monitor>"));
        let alert = &view["alerts"]["open"][0];
        let mut facts = vec![
            json!(["alert", alert["id"], alert["acknowledged_by"], alert["muted"]]),
            json!(["monitor", monitor["association"]]),
        ];
        let images = get("/dicom-web/studies/<study>/instances");
        let images = images.as_array().into_iter().flatten();
        facts.extend(images.map(|image| json!(["image", image["00080018"]["Value"]])));
        let everything = get("/fhir/Patient/<key>/$everything?_count=500");
        facts.extend(everything["entry"].as_array().unwrap().iter().map(|entry| {
            let resource = &entry["resource"];
            json!([resource["resourceType"], resource["id"], resource["meta"]["versionId"]])
        }));
        facts.iter().map(|fact| format!("{patient:?}: {fact}")).collect::<Vec<_>>()
    });
    facts.into_iter().flatten().collect()
}

/// Checks that denied writes changed no record, using both its content and its audit trail.
pub(super) fn refused_writes(
    exchanges: &[Exchange<'_>],
    trails: &Trails,
    before: &BTreeSet<String>,
    after: &BTreeSet<String>,
) -> Vec<String> {
    let mut violations = Vec::new();
    for exchange in exchanges.iter().filter(|one| one.entry.spare.is_some()) {
        let Some(patient) = exchange.patient else { continue };
        let changes = trails[&patient].iter().filter(|access| {
            access.is_change
                && access.principal == exchange.principal
                && exchange.period.contains(&access.at_micros)
        });
        violations.extend(changes.map(|change| {
            format!("{}: changed {patient:?} by {}", label(exchange), change.operation)
        }));
    }
    violations.extend(
        before.difference(after).map(|fact| format!("{fact} is gone after refused writes")),
    );
    violations
        .extend(after.difference(before).map(|fact| format!("{fact} is new after refused writes")));
    violations
}
