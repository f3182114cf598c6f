//! The remaining chart panels: risk scores, devices, documents, consent, encounters and the access
//! log. Data that the patient view lacks is read from FHIR resources, and omitted if there is none.

use std::collections::BTreeMap;

use maud::{Markup, html};
use schema_api::Time;
use schema_api::audit::{AuditRecord, PatientTrail};
use schema_api::device::Device;
use schema_api::view::PatientView;
use serde_json::Value;

use super::banner::{Allergies, allergies};
use super::images::ImageStudy;
use super::patient::PatientPage;
use crate::address::url_encode;
use crate::api::{Api, ApiFailure};
use crate::parts::{error_state, panel, score, tag};
use crate::visit::Visit;
use crate::words::{self, instant};

/// The maximum number of devices whose status is fetched for one patient.
const DEVICES_MAX: usize = 8;
/// The page size of FHIR searches.
const READ_MAX: usize = 200;
/// The battery level below which a warning is shown, in percent.
const BATTERY_LOW: u8 = 20;
/// Pregnancy codes: SNOMED CT, and the most common forms of ICD-10 Z33 to Z35.
const PREGNANCY: &str = "77386006,Z33,Z33.1,Z34,Z34.0,Z34.8,Z34.9,Z34.90,Z35,Z35.9";
/// The resource types that count as documents.
const DOCUMENTS: [&str; 3] = ["DocumentReference", "DiagnosticReport", "Composition"];

/// Chart data that comes from FHIR resources and not from the patient view.
pub(super) struct RecordExtras {
    /// The parts of the chart that could not be read in full.
    pub(super) unavailable: Vec<&'static str>,
    pub(super) allergies: Allergies,
    pub(super) is_pregnant: bool,
    /// The clinician responsible for the open encounter.
    pub(super) consultant: Option<String>,
    consents: Vec<String>,
    devices: Vec<Device>,
    pub(super) images: Vec<ImageStudy>,
}

/// Returns all matches of a FHIR search, following its pages. `path` must already have a query
/// string.
pub(super) async fn search_all(api: &Api, path: &str) -> Result<Vec<Value>, ApiFailure> {
    let (mut all, mut after) = (Vec::new(), String::new());
    loop {
        let mut page: Value = api.get(&format!("{path}&_count={READ_MAX}{after}")).await?;
        let entries = page.get_mut("entry").and_then(Value::as_array_mut).into_iter().flatten();
        let entries = entries.filter(|entry| entry["search"]["mode"] != "outcome");
        all.extend(entries.filter_map(|entry| Some(entry.get_mut("resource")?.take())));
        let mut links = page["link"].as_array().into_iter().flatten();
        let next = links.find(|link| link["relation"] == "next");
        match next.and_then(|link| link["url"].as_str()?.rsplit_once("_after=")) {
            Some((_, token)) => after = format!("&_after={token}"),
            None => return Ok(all),
        }
    }
}

fn text(value: &Value, place: &str) -> Option<String> {
    value.pointer(place).and_then(Value::as_str).filter(|text| !text.is_empty()).map(str::to_owned)
}

impl RecordExtras {
    /// Loads the data, searching only for resource types that the record contains.
    pub(super) async fn of(visit: &Visit, view: &PatientView) -> Self {
        let (api, patient) = (&visit.api, url_encode(&view.patient));
        let has = |kind: &str| view.records.contains_key(kind);
        let wanted = async |kind: &str, rest: &str| match has(kind) {
            true => search_all(api, &format!("/fhir/{kind}?patient={patient}{rest}")).await,
            false => Ok(Vec::new()),
        };
        let pregnancy = format!("&code={PREGNANCY}");
        let (allergies, conditions, stays, consents, images, devices) = tokio::join!(
            allergies(visit, &view.patient),
            wanted("Condition", &pregnancy),
            wanted("Encounter", ""),
            wanted("Consent", ""),
            wanted("ImagingStudy", ""),
            devices(api, view),
        );
        let mut unavailable = Vec::new();
        let mut read = |what, found: Result<Vec<Value>, ApiFailure>| {
            unavailable
                .extend(found.as_ref().is_err_and(|error| !error.is_denied()).then_some(what));
            found.unwrap_or_default()
        };
        let (conditions, stays) = (read("pregnancy", conditions), read("consultant", stays));
        let (consents, images) = (read("consents", consents), read("images", images));
        unavailable.extend((devices.len() < view.devices.len()).then_some("some devices"));
        let consents = consents.iter().filter_map(consent);
        Self {
            unavailable,
            allergies,
            is_pregnant: conditions.iter().any(is_active_condition),
            consultant: stays.iter().find_map(consultant),
            consents: consents.collect(),
            devices,
            images: images.iter().filter_map(ImageStudy::of).collect(),
        }
    }
}

async fn devices(api: &Api, view: &PatientView) -> Vec<Device> {
    let mut devices = Vec::new();
    for one in view.devices.iter().take(DEVICES_MAX) {
        let path = format!("/api/v1/devices/{}", url_encode(&one.device));
        devices.extend(api.get::<Device>(&path).await.ok());
    }
    devices
}

/// Whether a condition is neither resolved nor refuted.
fn is_active_condition(condition: &Value) -> bool {
    let status = text(condition, "/clinicalStatus/coding/0/code").unwrap_or_default();
    let verification = text(condition, "/verificationStatus/coding/0/code").unwrap_or_default();
    let is_over = matches!(status.as_str(), "inactive" | "resolved" | "remission");
    let is_wrong = matches!(verification.as_str(), "refuted" | "entered-in-error");
    !is_over && !is_wrong && condition.get("abatementDateTime").is_none()
}

/// Returns the attending or responsible clinician of an encounter in progress.
fn consultant(stay: &Value) -> Option<String> {
    let status = text(stay, "/status")?;
    let people = stay.get("participant").and_then(Value::as_array)?;
    let is_it = |person: &&Value| {
        let role = text(person, "/type/0/coding/0/code").unwrap_or_default();
        matches!(role.as_str(), "ATND" | "SPRF" | "PPRF")
    };
    let person = people.iter().find(is_it)?;
    text(person, "/individual/display").filter(|_| matches!(&*status, "in-progress" | "arrived"))
}

/// Describes an active consent, for example `Refuses research since 02-Nov-2026`.
fn consent(consent: &Value) -> Option<String> {
    if text(consent, "/status").as_deref() != Some("active") {
        return None;
    }
    let verb = match text(consent, "/provision/type").as_deref() {
        Some("deny") => "Refuses",
        Some("permit") => "Permits",
        _ => "Consent on file:",
    };
    let purpose = text(consent, "/provision/purpose/0/code");
    let what = match purpose.as_deref() {
        Some("HRESCH" | "CLINTRCH") => "research".to_owned(),
        Some("TREAT") => "treatment".to_owned(),
        Some("HMARKT") => "marketing".to_owned(),
        Some("HPAYMT") => "payment".to_owned(),
        Some("HOPERAT") => "hospital operations".to_owned(),
        Some(code) => text(consent, "/provision/purpose/0/display").unwrap_or(code.to_owned()),
        None => text(consent, "/category/0/text")
            .or_else(|| text(consent, "/category/0/coding/0/display"))
            .unwrap_or_else(|| "access to the record".to_owned()),
    };
    let since = text(consent, "/dateTime").and_then(|at| at.get(..10).map(words::date));
    let since = since.map_or_else(String::new, |since| format!(" since {since}"));
    Some(format!("{verb} {what}{since}"))
}

impl PatientPage<'_> {
    pub(super) fn scores(&self) -> Markup {
        let now = &self.visit.now;
        panel(
            "Risk scores",
            html! {},
            html! {
                table { tbody {
                    @for one in &self.view.scores {
                        tr {
                            th scope="row" { (words::measure(&one.model)) }
                            td { (score(Some(one))) }
                            td."num dim" { (now.age_at(self.moment, &one.as_of)) }
                        }
                    }
                } }
                @if self.view.scores.is_empty() { div."pad dim" { "None yet" } }
            },
        )
    }

    pub(super) fn devices(&self) -> Markup {
        let now = &self.visit.now;
        let devices = &self.beside.devices;
        panel(
            "Devices",
            html! {},
            html! {
                table { tbody {
                    @for one in devices {
                        tr {
                            th scope="row" { bdi { (one.device) } }
                            td {
                                @if one.interval_seconds > 0 {
                                    "Every " (words::span(one.interval_seconds))
                                }
                                @if let Some(charge) = one.battery_percent {
                                    " battery " (charge) "\u{a0}%"
                                }
                            }
                            td.num {
                                @match (&one.silent_since, one.battery_percent) {
                                    (Some(since), _) => {
                                        span."tag crit" {
                                            (crate::parts::sign("warn"))
                                                "No signal " (now.age(since))
                                        }
                                    },
                                    (None, Some(..BATTERY_LOW)) =>
                                        (tag("warn", "warn", "Low battery")),
                                    (None, _) => (tag("calm", "ok", "Online")),
                                }
                            }
                        }
                    }
                } }
                @if devices.is_empty() { div."pad dim" { "No devices assigned" } }
            },
        )
    }

    pub(super) fn access_log_panel(&self, trail: &Result<PatientTrail, ApiFailure>) -> Markup {
        let now = &self.visit.now;
        let title = "Access log";
        let trail = match trail {
            Ok(trail) => trail,
            Err(failure) => return panel(title, html! {}, error_state("The access log", failure)),
        };
        let address = format!("/console/audit?patient={}", url_encode(&self.view.patient));
        let total = u64::try_from(trail.total).unwrap_or(u64::MAX);
        panel(
            title,
            html! { a href=(address) { "All " (words::grouped(total)) } },
            html! {
                ul.seen {
                    @for look in accesses_by_user(&trail.records) {
                        li {
                            span {
                                b { bdi { (look.principal) } }
                                br;
                                small.dim { (words::count(look.times, "access", "accesses")) }
                            }
                            span.num {
                                (now.time(look.last))
                                @if look.is_emergency {
                                    br; (tag("warn", "key", "Emergency access"))
                                }
                            }
                        }
                    }
                }
                footer { "Your access has been logged." }
            },
        )
    }

    pub(super) fn record(&self) -> Markup {
        let (view, now) = (self.view, &self.visit.now);
        let stays = view.encounters.iter().filter_map(|stay| stay.started_at.as_ref());
        let first = stays.filter_map(instant).min().map(|at| at.with_timezone(&now.zone));
        let documents = DOCUMENTS.iter().filter_map(|kind| view.records.get(*kind));
        let (number, newest) = documents.fold((0, None::<&Time>), |(number, newest), records| {
            let date = records.items.first().and_then(|item| item.date.as_ref());
            (number + records.total, newest.max(date))
        });
        let others = view.records.iter().filter(|(kind, _)| {
            !DOCUMENTS.contains(&kind.as_str())
                && !matches!(kind.as_str(), "Consent" | "Observation")
        });
        panel(
            "Record",
            html! {},
            html! {
                dl."facts pad" {
                    dt { "Admissions" }
                    dd {
                        (view.counts.encounters)
                        @if let Some(first) = first { " since " (first.format("%Y")) }
                    }
                    @if number > 0 {
                        dt { "Documents" }
                        dd {
                            (number)
                            @if let Some(newest) = newest { ", latest " (now.time(newest)) }
                        }
                    }
                    @for text in &self.beside.consents { dt { "Consent" } dd { (text) } }
                    @for (name, records) in others {
                        dt { (name) }
                        dd {
                            (records.total)
                            @let names =
                                records.items.iter().filter_map(|one| one.display.as_ref());
                            @for name in names.filter(|name| !name.is_empty()).take(2) {
                                ", " bdi { (name) }
                            }
                        }
                    }
                    dt { "Observations" } dd { (words::grouped(view.counts.observations)) }
                    dt { "Key" } dd.mono { (view.patient) }
                    @for link in &view.links {
                        dt { "Merged with" }
                        dd { bdi { (link.retired) } ", " (now.time(&link.since)) }
                    }
                }
            },
        )
    }
}

/// The number of accesses by one user and the time of the latest.
struct AccessCount<'a> {
    principal: &'a str,
    last: &'a Time,
    times: usize,
    is_emergency: bool,
}

/// Groups read accesses by user, most recent first.
fn accesses_by_user(records: &[AuditRecord]) -> Vec<AccessCount<'_>> {
    let mut seen: BTreeMap<&str, AccessCount<'_>> = BTreeMap::new();
    for record in records.iter().filter(|record| record.action == "R") {
        let (principal, last) = (record.principal.as_str(), &record.at);
        let new = AccessCount { principal, last, times: 0, is_emergency: false };
        let look = seen.entry(principal).or_insert(new);
        look.last = look.last.max(&record.at);
        look.times += 1;
        look.is_emergency |= record.purpose == "ETREAT";
    }
    let mut accesses: Vec<AccessCount<'_>> = seen.into_values().collect();
    accesses.sort_by(|one, other| other.last.cmp(one.last));
    accesses
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn consents_are_described() {
        let refusal = json!({
            "status": "active", "dateTime": "2026-11-02T10:00:00Z",
            "provision": { "type": "deny", "purpose": [{ "code": "HRESCH" }] },
        });
        assert_eq!(consent(&refusal).as_deref(), Some("Refuses research since 02-Nov-2026"));
        let over = json!({ "status": "inactive", "provision": { "type": "deny" } });
        assert_eq!(consent(&over), None);
    }

    #[test]
    fn a_resolved_pregnancy_is_not_active() {
        let active = json!({ "clinicalStatus": { "coding": [{ "code": "active" }] } });
        assert!(is_active_condition(&active) && is_active_condition(&json!({})));
        let over = json!({ "clinicalStatus": { "coding": [{ "code": "resolved" }] } });
        assert!(!is_active_condition(&over));
        assert!(!is_active_condition(&json!({ "abatementDateTime": "2026-10-01" })));
    }

    #[test]
    fn the_consultant_is_shown_only_for_an_open_encounter() {
        let stay = |status: &str| {
            json!({ "status": status, "participant": [{
                "type": [{ "coding": [{ "code": "ATND" }] }],
                "individual": { "display": "Dr P. Elderflower" },
            }] })
        };
        assert_eq!(consultant(&stay("in-progress")).as_deref(), Some("Dr P. Elderflower"));
        assert_eq!(consultant(&stay("finished")), None);
    }
}
