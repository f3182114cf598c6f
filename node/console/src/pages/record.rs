//! The rest of the chart beside the vital signs: risk scores, devices, documents, consent, stays,
//! and who accessed the record. What only resources contain is read from them, and omitted when
//! they contain nothing.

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
use crate::address::encoded;
use crate::api::{Api, ApiFailure};
use crate::parts::{failed, panel, score, tag};
use crate::visit::Visit;
use crate::words::{self, instant};

/// Devices of one patient that are asked how they are.
const DEVICES_MAX: usize = 8;
/// Resources of one kind that are read at once.
const READ_MAX: usize = 200;
/// Battery charge below which somebody should look, percent.
const BATTERY_LOW: u8 = 20;
/// Codes of pregnancy: SNOMED CT, and ICD-10 Z33 to Z35 as they are written most.
const PREGNANCY: &str = "77386006,Z33,Z33.1,Z34,Z34.0,Z34.8,Z34.9,Z34.90,Z35,Z35.9";
/// Records that are documents.
const DOCUMENTS: [&str; 3] = ["DocumentReference", "DiagnosticReport", "Composition"];

/// What resources say that the view does not.
pub(super) struct RecordExtras {
    /// The parts of the chart that could not be read in full.
    pub(super) unavailable: Vec<&'static str>,
    pub(super) allergies: Allergies,
    pub(super) is_pregnant: bool,
    /// Who is responsible for the open stay.
    pub(super) consultant: Option<String>,
    consents: Vec<String>,
    devices: Vec<Device>,
    pub(super) images: Vec<ImageStudy>,
}

/// Every match of a FHIR search, over all its pages; `path` has a query.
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
    /// Asks only for what the record has.
    pub(super) async fn of(visit: &Visit, view: &PatientView) -> Self {
        let (api, patient) = (&visit.api, encoded(&view.patient));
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
            is_pregnant: conditions.iter().any(is_going_on),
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
        let path = format!("/api/v1/devices/{}", encoded(&one.device));
        devices.extend(api.get::<Device>(&path).await.ok());
    }
    devices
}

/// Whether a condition is neither over nor wrong.
fn is_going_on(condition: &Value) -> bool {
    let status = text(condition, "/clinicalStatus/coding/0/code").unwrap_or_default();
    let doubt = text(condition, "/verificationStatus/coding/0/code").unwrap_or_default();
    let is_over = matches!(status.as_str(), "inactive" | "resolved" | "remission");
    let is_wrong = matches!(doubt.as_str(), "refuted" | "entered-in-error");
    !is_over && !is_wrong && condition.get("abatementDateTime").is_none()
}

/// The attending or responsible person of a stay that goes on.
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

/// `Refuses research since 02-Nov-2026`.
fn consent(consent: &Value) -> Option<String> {
    if text(consent, "/status").as_deref() != Some("active") {
        return None;
    }
    let verb = match text(consent, "/provision/type").as_deref() {
        Some("deny") => "Refuses",
        Some("permit") => "Permits",
        _ => "Decided about",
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
                                            (crate::parts::sign("warn")) "Silent " (now.age(since))
                                        }
                                    },
                                    (None, Some(..BATTERY_LOW)) => (tag("warn", "warn", "Charge")),
                                    (None, _) => (tag("calm", "ok", "Heard")),
                                }
                            }
                        }
                    }
                } }
                @if devices.is_empty() { div."pad dim" { "None measures this patient" } }
            },
        )
    }

    pub(super) fn trail(&self, trail: &Result<PatientTrail, ApiFailure>) -> Markup {
        let now = &self.visit.now;
        let title = "Who looked at this chart";
        let trail = match trail {
            Ok(trail) => trail,
            Err(trouble) => return panel(title, html! {}, failed("The trail", trouble)),
        };
        let address = format!("/console/audit?patient={}", encoded(&self.view.patient));
        let total = u64::try_from(trail.total).unwrap_or(u64::MAX);
        panel(
            title,
            html! { a href=(address) { "All " (words::grouped(total)) } },
            html! {
                ul.seen {
                    @for look in looks(&trail.records) {
                        li {
                            span {
                                b { bdi { (look.principal) } }
                                br;
                                small.dim { (words::count(look.times, "look", "looks")) }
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
                footer { "You are on this list, with your purpose." }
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
                    dt { "Stays" }
                    dd {
                        (view.counts.encounters)
                        @if let Some(first) = first { " since " (first.format("%Y")) }
                    }
                    @if number > 0 {
                        dt { "Documents" }
                        dd {
                            (number)
                            @if let Some(newest) = newest { ", newest " (now.time(newest)) }
                        }
                    }
                    @for said in &self.beside.consents { dt { "Consent" } dd { (said) } }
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
                    dt { "Values" } dd { (words::grouped(view.counts.observations)) }
                    dt { "Key" } dd.mono { (view.patient) }
                    @for link in &view.links {
                        dt { "Joined with" }
                        dd { bdi { (link.retired) } ", " (now.time(&link.since)) }
                    }
                }
            },
        )
    }
}

/// How often and when last somebody looked.
struct AccessCount<'a> {
    principal: &'a str,
    last: &'a Time,
    times: usize,
    is_emergency: bool,
}

/// Who looked, the last first.
fn looks(records: &[AuditRecord]) -> Vec<AccessCount<'_>> {
    let mut seen: BTreeMap<&str, AccessCount<'_>> = BTreeMap::new();
    for record in records.iter().filter(|record| record.action == "R") {
        let (principal, last) = (record.principal.as_str(), &record.at);
        let new = AccessCount { principal, last, times: 0, is_emergency: false };
        let look = seen.entry(principal).or_insert(new);
        look.last = look.last.max(&record.at);
        look.times += 1;
        look.is_emergency |= record.purpose == "ETREAT";
    }
    let mut looks: Vec<AccessCount<'_>> = seen.into_values().collect();
    looks.sort_by(|one, other| other.last.cmp(one.last));
    looks
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn consents_are_said_in_words() {
        let refusal = json!({
            "status": "active", "dateTime": "2026-11-02T10:00:00Z",
            "provision": { "type": "deny", "purpose": [{ "code": "HRESCH" }] },
        });
        assert_eq!(consent(&refusal).as_deref(), Some("Refuses research since 02-Nov-2026"));
        let over = json!({ "status": "inactive", "provision": { "type": "deny" } });
        assert_eq!(consent(&over), None);
    }

    #[test]
    fn a_pregnancy_ends() {
        let active = json!({ "clinicalStatus": { "coding": [{ "code": "active" }] } });
        assert!(is_going_on(&active) && is_going_on(&json!({})));
        let over = json!({ "clinicalStatus": { "coding": [{ "code": "resolved" }] } });
        assert!(!is_going_on(&over));
        assert!(!is_going_on(&json!({ "abatementDateTime": "2026-10-01" })));
    }

    #[test]
    fn who_treats_is_told_while_the_stay_goes_on() {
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
