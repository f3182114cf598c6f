//! The patient banner: identification and allergies. It stays visible on screen and is repeated on
//! every printed page.

use maud::{Markup, html};
use schema_api::view::Identifier;
use serde_json::Value;

use super::patient::PatientPage;
use super::record::search_all;
use crate::address::url_encode;
use crate::parts::{sign, tag};
use crate::visit::Visit;
use crate::words;

/// A patient's allergy status: known allergies, no known allergies, not recorded, or unavailable.
pub(super) enum Allergies {
    Known(Vec<String>),
    NoneKnown,
    NotRecorded,
    Unavailable,
}

pub(super) async fn allergies(visit: &Visit, patient: &str) -> Allergies {
    let path = format!("/fhir/AllergyIntolerance?patient={}", url_encode(patient));
    let Ok(resources) = search_all(&visit.api, &path).await else { return Allergies::Unavailable };
    let text = |resource: &Value, place: &str| {
        resource.pointer(place).and_then(Value::as_str).map(str::to_owned)
    };
    let mut known = Vec::new();
    let mut has_no_known_allergies = false;
    for resource in &resources {
        let status = text(resource, "/clinicalStatus/coding/0/code").unwrap_or_default();
        let verification = text(resource, "/verificationStatus/coding/0/code").unwrap_or_default();
        if matches!(status.as_str(), "inactive" | "resolved")
            || matches!(verification.as_str(), "refuted" | "entered-in-error")
        {
            continue;
        }
        let name =
            text(resource, "/code/text").or_else(|| text(resource, "/code/coding/0/display"));
        let name = name.unwrap_or_else(|| "unspecified".to_owned());
        let code = text(resource, "/code/coding/0/code").unwrap_or_default();
        // SNOMED CT "No known allergy" and its subtypes for drug, food and environmental allergies.
        if matches!(code.as_str(), "716186003" | "409137002" | "429625007" | "428607008") {
            has_no_known_allergies = true;
            continue;
        }
        let reaction = text(resource, "/reaction/0/manifestation/0/text")
            .or_else(|| text(resource, "/reaction/0/manifestation/0/coding/0/display"));
        known.push(match reaction {
            Some(reaction) => format!("{name} – {reaction}"),
            None => name,
        });
    }
    match (known.is_empty(), has_no_known_allergies) {
        (false, _) => Allergies::Known(known),
        (true, true) => Allergies::NoneKnown,
        (true, false) => Allergies::NotRecorded,
    }
}

pub(super) fn render_allergies(allergies: &Allergies) -> Markup {
    match allergies {
        Allergies::Known(known) => html! {
            span.allergy { (sign("crit")) "Known allergies: " bdi { (known.join("; ")) } }
        },
        Allergies::NoneKnown => html! { span { "No known allergies" } },
        Allergies::NotRecorded => tag("warn", "warn", "Allergies not recorded"),
        Allergies::Unavailable => tag("warn", "warn", "Allergies unavailable"),
    }
}

/// The maximum number of flags shown in the banner.
const FLAGS_MAX: usize = 4;

impl PatientPage<'_> {
    /// Returns the active patient flags, such as a risk of falls.
    fn flags(&self) -> impl Iterator<Item = &str> {
        let flags = self.view.records.get("Flag").into_iter().flat_map(|records| &records.items);
        let active = flags.filter(|flag| flag.status == "active");
        active.filter_map(|flag| flag.display.as_deref())
    }

    /// Renders the flags, and lists the sections of the chart that are unavailable.
    fn notices(&self) -> Markup {
        html! {
            @for flag in self.flags().take(FLAGS_MAX) { span.tag { bdi { (flag) } } }
            @let more: Vec<&str> = self.flags().skip(FLAGS_MAX).collect();
            @if !more.is_empty() {
                span."tag warn" title=(more.join("; ")) {
                    (words::count(more.len(), "more flag", "more flags"))
                }
            }
            @if !self.beside.unavailable.is_empty() {
                span."tag warn" {
                    (sign("warn")) "Unavailable: " (self.beside.unavailable.join(", "))
                }
            }
        }
    }

    pub(super) fn banner(&self, allergies: &Allergies) -> Markup {
        let (person, now) = (&self.view.demographics, &self.visit.now);
        let born = person.birth_date.as_deref();
        let years = born.and_then(|born| now.years(born));
        let stay = self.view.encounters.iter().find(|stay| stay.status == "open");
        let place = stay.and_then(|stay| stay.location.as_ref());
        html! {
            section.banner aria-label="Patient" {
                div.line {
                    span.name { (words::name(person.name.as_ref())) }
                    dl {
                        div { dt { "Born" } dd {
                            @match born {
                                Some(born) => {
                                    (words::date(born))
                                    @if let Some(years) = &years { " (" (years) ")" }
                                },
                                None => "Unknown",
                            }
                        } }
                        div { dt { "Sex" } dd { (words::sex(person.sex.as_deref())) } }
                        @for number in self.view.identifiers.iter().take(3) {
                            div {
                                dt { (identifier_label(number)) }
                                dd { bdi { (format_identifier(number)) } }
                            }
                        }
                    }
                }
                div.line {
                    (render_allergies(allergies))
                    dl {
                        @match place {
                            Some(place) => div { dt { "Bed" } dd {
                                bdi { (place.ward) " " (place.room) " " (place.bed) }
                            } },
                            None => div { dt { "Bed" } dd { "Not assigned" } },
                        }
                        @if let Some(name) = &self.beside.consultant {
                            div { dt { "Consultant" } dd { bdi { (name) } } }
                        }
                    }
                    (self.notices())
                    @if person.deceased {
                        span."tag full" {
                            "Died"
                            @if let Some(at) = &person.deceased_at { " " (now.time(at)) }
                        }
                    }
                    @if self.view.registration != "registered" {
                        span."tag warn" {
                            (sign("warn")) (words::capitalised(&self.view.registration)) " record"
                        }
                    }
                    @if let Some(into) = &self.view.merged_into {
                        a."tag warn" href=(super::people::chart_url(&into.patient)) {
                            (sign("warn")) "Merged into " (into.patient)
                        }
                    }
                }
            }
        }
    }
}

/// Whether an identifier is an NHS number (England).
fn is_nhs(number: &Identifier) -> bool {
    let system = number.system.to_ascii_lowercase();
    system == "nhs" || system.contains("nhs-number") || number.type_code == "NHS"
}

/// Formats an identifier for display. NHS numbers are grouped 3-3-4: 999 266 4738.
fn format_identifier(number: &Identifier) -> String {
    let digits: String = number.value.chars().filter(char::is_ascii_digit).collect();
    match (digits.get(..3), digits.get(3..6), digits.get(6..10)) {
        (Some(one), Some(two), Some(three)) if is_nhs(number) && digits.len() == 10 => {
            format!("{one}\u{a0}{two}\u{a0}{three}")
        }
        _ => number.value.clone(),
    }
}

/// Returns the label for an identifier's type (HL7 table 0203).
fn identifier_label(number: &Identifier) -> &str {
    match number.type_code.as_str() {
        _ if is_nhs(number) => "NHS No.",
        "MR" | "" => "Hospital No.",
        "NH" => "National health No.",
        "SS" => "Social security No.",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_nhs_number_is_formatted_in_three_groups() {
        let of = |system: &str, value: &str| Identifier {
            system: system.to_owned(),
            value: value.to_owned(),
            type_code: String::new(),
        };
        let nhs = of("https://fhir.nhs.uk/Id/nhs-number", "9992664738");
        assert_eq!(format_identifier(&nhs), "999\u{a0}266\u{a0}4738");
        assert_eq!(identifier_label(&nhs), "NHS No.");
        assert_eq!(format_identifier(&of("NORTH", "9992664738")), "9992664738");
        assert_eq!(format_identifier(&of("NHS", "99926")), "99926");
    }
}
