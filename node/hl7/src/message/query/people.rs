//! Patient queries: by demographics, by identifier, and for a patient's other identifiers.

use std::sync::Arc;

use actors_patient::{Patient, Withheld};
use actors_runtime::load;
use node_gateway::identity;
use node_repository::identifier;
use node_repository::read::search::{self, FoundMatch, Searcher};
use node_repository::read::{audit_read_access, check_purpose};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::letters::plain;
use schema_types::patient::PatientState;
use serde_json::Value;

use super::request::{QueriedIdentifier, RESPONSE_RECORDS_MAX};
use super::response::{PatientDetail, QueryRejection, QueryResponse, ResponsePatient};
use super::{QueryHandler, QueryResult};

/// The maximum number of matches for a query. More are reported as too many.
const CANDIDATES_MAX: usize = 1_000;

/// The searchable PID fields and the corresponding FHIR search parameters.
const PID_SEARCH_PARAMETERS: [(&str, &str); 18] = [
    ("PID.3", "identifier"),
    ("PID.3.1", "identifier"),
    ("PID.5", "family"),
    ("PID.5.1", "family"),
    ("PID.5.1.1", "family"),
    ("PID.5.2", "given"),
    ("PID.7", "birthdate"),
    ("PID.7.1", "birthdate"),
    ("PID.8", "gender"),
    ("PID.11.1", "address"),
    ("PID.11.1.1", "address"),
    ("PID.11.3", "address-city"),
    ("PID.11.4", "address-state"),
    ("PID.11.5", "address-postalcode"),
    ("PID.11.6", "address-country"),
    ("PID.13", "phone"),
    ("PID.13.1", "phone"),
    ("PID.18.1", "identifier"),
];
/// The fields that specify the assigning authority of a queried identifier.
const AUTHORITY_FIELDS: [&str; 6] =
    ["PID.3.4", "PID.3.4.1", "PID.3.4.2", "PID.3.4.3", "PID.18.4.1", "PID.18.4.2"];

/// The criteria that a patient must match.
#[derive(Default)]
pub(super) struct PatientCriteria {
    /// The search parameters and their values.
    pub(super) pairs: Vec<(String, String)>,
    /// The names as given in the query. The search treats them as prefixes, so they are checked
    /// again afterwards.
    pub(super) names: Vec<(&'static str, String)>,
    /// The assigning authority of the identifier.
    authority: Vec<String>,
    /// The ward, room or bed, and the visit number.
    stay: Vec<(usize, String)>,
}

impl PatientCriteria {
    /// Adds a condition on a field.
    pub(super) fn add(&mut self, by: &'static str, value: &str) {
        let text = match by {
            "birthdate" => iso_date(value),
            "gender" => gender(value).to_owned(),
            _ => escape_search_value(value.trim_matches('*')),
        };
        if matches!(by, "family" | "given") {
            self.names.push((by, value.to_owned()));
        }
        self.pairs.push((by.to_owned(), text));
    }

    /// Returns whether the patient's names match those in the query. A trailing `*` matches any
    /// characters.
    pub(super) fn is_met_by(&self, patient: &Value) -> bool {
        let names = || patient.get("name").and_then(Value::as_array).into_iter().flatten();
        self.names.iter().all(|(by, wanted)| {
            let (is_open, wanted) = (wanted.ends_with('*'), plain(wanted));
            let fits = |name: &str| {
                let name = plain(name);
                name == wanted
                    || is_open && name.starts_with(&wanted)
                    || name.split(' ').any(|word| word == wanted)
            };
            names().any(|name| match name.get(*by) {
                Some(Value::String(one)) => fits(one),
                Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).any(fits),
                _ => false,
            })
        })
    }
}

/// Escapes the characters that have special meaning in a FHIR search value.
fn escape_search_value(value: &str) -> String {
    let mut text = String::with_capacity(value.len());
    for letter in value.chars() {
        if matches!(letter, '\\' | ',' | '|' | '$') {
            text.push('\\');
        }
        text.push(letter);
    }
    text
}

fn iso_date(value: &str) -> String {
    let digits: String = value.chars().take_while(char::is_ascii_digit).take(8).collect();
    let part = |range: std::ops::Range<usize>| digits.get(range).unwrap_or_default();
    match digits.len() {
        8 => format!("{}-{}-{}", part(0..4), part(4..6), part(6..8)),
        6 | 7 => format!("{}-{}", part(0..4), part(4..6)),
        _ => digits,
    }
}

fn gender(value: &str) -> &'static str {
    match value.to_ascii_uppercase().as_str() {
        "F" => "female",
        "M" => "male",
        "U" => "unknown",
        _ => "other",
    }
}

/// Returns a patient's sort key, which also serves as the paging cursor and is stable when patients
/// are registered between pages.
fn paging_key(key: &str) -> String {
    let digest = MessageDigest::of(key.as_bytes()).to_hex();
    digest.get(..16).unwrap_or_default().to_owned()
}

impl QueryHandler<'_> {
    pub(super) fn operation(&self) -> String {
        format!("hl7-query {:.3}", self.header.trigger)
    }

    /// Denies a caller whose purpose of use permits no patient queries, and audits the denial.
    pub(super) async fn admit(&self) -> Result<(), QueryRejection> {
        let place = (self.gateway.directory("Patient"), self.operation());
        Ok(check_purpose(self.gateway, self.caller, place.0, &place.1).await?)
    }

    /// Audits a query without matches, since that also discloses information, and returns an empty
    /// response.
    pub(super) async fn audit_no_matches(&self) -> QueryResult {
        let operation = self.operation();
        let place = self.gateway.directory("Patient");
        audit_read_access(self.gateway, self.caller, place, operation.as_str()).await?;
        Ok(QueryResponse::no_matches())
    }

    /// Returns the matching patients in paging order, or `None` if there are too many.
    pub(super) async fn find_matching(
        &self,
        searcher: &Searcher<'_>,
        likeness: &PatientCriteria,
    ) -> Result<Option<Vec<Arc<FoundMatch>>>, QueryRejection> {
        let found =
            search::find_matching(searcher, "Patient", &likeness.pairs, CANDIDATES_MAX).await;
        let mut found = match found {
            Err(error) if error.code == ErrorCode::EntityLimit => return Ok(None),
            found => found?,
        };
        found.retain(|one| likeness.is_met_by(&one.resource));
        if !likeness.authority.is_empty() {
            let known = identity::knowledge(self.gateway).await?;
            let numbers = likeness.pairs.iter().filter(|(by, _)| by == "identifier");
            let numbers: Vec<&str> = numbers.map(|(_, value)| value.as_str()).collect();
            let is_its = |stated: &Value| {
                let text = |name| stated.get(name).and_then(Value::as_str).unwrap_or_default();
                let is_number = numbers.is_empty() || numbers.contains(&text("value"));
                let system = text("system");
                let names = &likeness.authority;
                is_number && names.iter().any(|name| known.authorities.are_same(name, system))
            };
            found.retain(|one| {
                let numbers = one.resource.get("identifier").and_then(Value::as_array);
                numbers.into_iter().flatten().any(is_its)
            });
        }
        found.sort_by_cached_key(|one| paging_key(&one.indexed.id));
        Ok(Some(found))
    }

    /// Q22 and ZV1: finds patients by demographics.
    pub(super) async fn candidates(&self) -> QueryResult {
        self.admit().await?;
        let likeness = self.parse_criteria()?;
        let searcher = Searcher::new(self.gateway, self.caller, "");
        let Some(mut found) = self.find_matching(&searcher, &likeness).await? else {
            return Ok(QueryResponse { status: "TM", ..self.audit_no_matches().await? });
        };
        let has_stays = self.header.trigger == "ZV1";
        if !likeness.stay.is_empty() {
            found = self.filter_by_encounter(found, &likeness.stay).await?;
        }
        let authorities = self.requested_authorities(8);
        self.retain_by_authority(&mut found, &authorities).await?;
        let total = found.len();
        let after = &self.question.after;
        found.retain(|one| after.is_empty() || paging_key(&one.indexed.id) > *after);
        let count = self.question.count.unwrap_or(RESPONSE_RECORDS_MAX);
        let has_more = found.len() > count;
        found.truncate(count);
        let next = found.last().filter(|_| has_more).map(|one| paging_key(&one.indexed.id));
        let authorised = search::authorise_matches(&searcher, found).await?;
        if authorised.is_empty() && next.is_none() {
            return self.audit_no_matches().await;
        }
        let mut people = Vec::with_capacity(authorised.len());
        for one in authorised {
            let stay = if has_stays { Some(self.state(&one.owner).await?) } else { None };
            people.push(ResponsePatient { patient: one.resource.clone(), stay });
        }
        Ok(QueryResponse {
            status: "OK",
            people,
            authorities,
            total: after.is_empty().then_some(total),
            next,
            ..QueryResponse::no_matches()
        })
    }

    /// Retains the patients at the requested location or with the requested visit number.
    async fn filter_by_encounter(
        &self,
        found: Vec<Arc<FoundMatch>>,
        stay: &[(usize, String)],
    ) -> Result<Vec<Arc<FoundMatch>>, QueryRejection> {
        let mut there = Vec::with_capacity(found.len());
        for one in found {
            if has_matching_encounter(&self.state(&one.owner).await?, stay) {
                there.push(one);
            }
        }
        Ok(there)
    }

    /// Removes patients who have no identifier from the requested assigning authorities.
    async fn retain_by_authority(
        &self,
        found: &mut Vec<Arc<FoundMatch>>,
        authorities: &[Vec<String>],
    ) -> Result<(), QueryRejection> {
        if authorities.is_empty() {
            return Ok(());
        }
        let known = identity::knowledge(self.gateway).await?;
        let is_wanted = |stated: &Value| {
            let system = stated.get("system").and_then(Value::as_str).unwrap_or_default();
            authorities.iter().flatten().any(|name| known.authorities.are_same(name, system))
        };
        found.retain(|one| {
            let numbers = one.resource.get("identifier").and_then(Value::as_array);
            numbers.into_iter().flatten().any(is_wanted)
        });
        Ok(())
    }

    /// Parses the criteria of a demographics query.
    fn parse_criteria(&self) -> Result<PatientCriteria, QueryRejection> {
        let mut likeness = PatientCriteria::default();
        for (index, parts) in self.question.field(3).iter().enumerate() {
            let [name, value] = [0, 1].map(|at| parts.get(at).map_or("", String::as_str));
            let name = name.trim_start_matches('@').replace('-', ".");
            if value.is_empty() {
                continue;
            }
            let by =
                PID_SEARCH_PARAMETERS.iter().find(|(field, _)| *field == name).map(|(_, by)| *by);
            let stay = match name.as_str() {
                "PV1.3" | "PV1.3.1" => Some(1),
                "PV1.3.2" => Some(2),
                "PV1.3.3" => Some(3),
                "PV1.19" | "PV1.19.1" => Some(19),
                _ => None,
            };
            match (by, stay.filter(|_| self.header.trigger == "ZV1")) {
                (Some(by), _) => likeness.add(by, value),
                (None, Some(part)) => likeness.stay.push((part, value.to_owned())),
                (None, None) if AUTHORITY_FIELDS.contains(&name.as_str()) => {
                    // The universal id type does not identify an authority, so it is ignored.
                    let is_name = !name.ends_with(".4.3");
                    likeness.authority.extend(is_name.then(|| value.to_owned()));
                }
                (None, None) => {
                    let place = Some(("QPD", 3, index + 1, 1));
                    let reason =
                        "this field is not supported as a patient search criterion".to_owned();
                    let code = ErrorCode::Hl7DataType;
                    return Err(QueryRejection { status: "AE", code, place, reason });
                }
            }
        }
        if likeness.pairs.is_empty() && likeness.stay.is_empty() {
            return Err(QueryRejection::at("QPD", 3, "the query has no patient search criteria"));
        }
        Ok(likeness)
    }

    /// Loads a patient's state without the data that is withheld from the caller.
    async fn state(&self, patient: &EntityId) -> Result<PatientState, QueryRejection> {
        let (gateway, request) = (self.gateway, self.caller.access_request());
        let snapshot = gateway.runtime.snapshot().await?;
        let state = load::load::<Patient>(&*snapshot, patient).await?.state;
        let labels = gateway.runtime.withheld_labels::<Patient>(request, patient, &state);
        Ok(Withheld::of(&state, &labels).without(&state))
    }

    /// Returns the assigning authorities whose identifiers were requested.
    fn requested_authorities(&self, field: usize) -> Vec<Vec<String>> {
        let stated = self.question.numbers(field).iter();
        stated.map(|one| one.authority.clone()).filter(|names| !names.is_empty()).collect()
    }

    /// Returns the patients with an identifier that the caller may access, and audits the access.
    pub(super) async fn find_by_identifier(
        &self,
        searcher: &Searcher<'_>,
        number: &QueriedIdentifier,
    ) -> Result<Vec<Value>, QueryRejection> {
        let gateway = self.gateway;
        let snapshot = gateway.runtime.snapshot().await?;
        let mut found = Vec::new();
        let systems: Vec<Option<&str>> = match number.authority.is_empty() {
            true => vec![None],
            false => number.authority.iter().map(|name| Some(name.as_str())).collect(),
        };
        for system in systems {
            let patients = identifier::patients(gateway, &*snapshot, system, &number.value);
            for mut patient in patients.await? {
                let state = load::load::<Patient>(&*snapshot, &patient).await?.state;
                if let Some((into, _)) = state.merged_into {
                    patient = into;
                }
                if !found.contains(&patient) {
                    found.push(patient);
                }
            }
        }
        drop(snapshot);
        let mut authorised = Vec::new();
        for patient in found {
            match search::read_visible_patient(searcher, patient.key()).await {
                Ok(person) => authorised.extend(person),
                // A caller without access must not learn that the patient exists.
                Err(error) if error.code == ErrorCode::AccessDenied => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(authorised)
    }

    /// Returns the single patient identified by QPD-3.
    async fn identified_patient(&self) -> Result<Option<Value>, QueryRejection> {
        self.admit().await?;
        let number = self.question.numbers(3).first().filter(|one| !one.value.is_empty());
        let missing = || QueryRejection::at("QPD", 3, "the query has no patient identifier");
        let searcher = Searcher::new(self.gateway, self.caller, "");
        let mut found = self.find_by_identifier(&searcher, number.ok_or_else(missing)?).await?;
        if found.len() > 1 {
            let place = Some(("QPD", 3, 1, 1));
            let reason = "the identifier matches more than one patient".to_owned();
            return Err(QueryRejection {
                status: "AE",
                code: ErrorCode::PatientAmbiguous,
                place,
                reason,
            });
        }
        Ok(found.pop())
    }

    /// Q21: finds a patient by identifier.
    pub(super) async fn person(&self) -> QueryResult {
        let Some(patient) = self.identified_patient().await? else {
            return self.audit_no_matches().await;
        };
        let people = vec![ResponsePatient { patient, stay: None }];
        let authorities = self.requested_authorities(4);
        Ok(QueryResponse {
            status: "OK",
            people,
            authorities,
            total: Some(1),
            ..QueryResponse::no_matches()
        })
    }

    /// Q23: returns a patient's other identifiers.
    pub(super) async fn numbers(&self) -> QueryResult {
        let Some(mut patient) = self.identified_patient().await? else {
            self.audit_no_matches().await?;
            let place = Some(("QPD", 3, 1, 1));
            let reason = "no patient has this identifier".to_owned();
            return Err(QueryRejection {
                status: "AE",
                code: ErrorCode::PatientUnknown,
                place,
                reason,
            });
        };
        let authorities = self.requested_authorities(4);
        let known = identity::knowledge(self.gateway).await?;
        let requested = self.question.numbers(3).first();
        let is_other = |stated: &Value| {
            let text = |name| stated.get(name).and_then(Value::as_str).unwrap_or_default();
            let is_of = |names: &[String]| {
                names.iter().any(|name| known.authorities.are_same(name, text("system")))
            };
            let is_requested =
                requested.is_some_and(|one| one.value == text("value") && is_of(&one.authority));
            // If the query lists the queried identifier's own authority, that identifier is
            // returned too.
            if authorities.is_empty() {
                !is_requested
            } else {
                authorities.iter().any(|by| is_of(by))
            }
        };
        let mut has_some = false;
        if let Some(numbers) = patient.get_mut("identifier").and_then(Value::as_array_mut) {
            numbers.retain(is_other);
            has_some = !numbers.is_empty();
        }
        if !has_some {
            return Ok(QueryResponse::no_matches());
        }
        let people = vec![ResponsePatient { patient, stay: None }];
        Ok(QueryResponse {
            status: "OK",
            people,
            telling: PatientDetail::Numbers,
            ..QueryResponse::no_matches()
        })
    }
}

/// Returns whether the patient has an open encounter with the requested location and visit number.
fn has_matching_encounter(state: &PatientState, wanted: &[(usize, String)]) -> bool {
    use schema_types::patient::EncounterStatus;
    let open = state.encounters.iter().filter(|(_, stay)| stay.status == EncounterStatus::Open);
    open.into_iter().any(|(id, stay)| {
        wanted.iter().all(|(part, value)| {
            let place = stay.location.as_ref();
            let stated = match part {
                1 => place.map(|place| place.ward.as_str()),
                2 => place.map(|place| place.room.as_str()),
                3 => place.map(|place| place.bed.as_str()),
                _ => id.as_str().rsplit('.').next(),
            };
            stated.is_some_and(|stated| stated.eq_ignore_ascii_case(value))
        })
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn name_must_match_fully_unless_it_ends_with_a_star() {
        let person =
            json!({ "name": [{ "family": "Müller-Smithson", "given": ["Ann Marie", "B."] }] });
        for (by, wanted, is_met) in [
            ("family", "MULLER-SMITHSON", true),
            ("family", "Smithson", true),
            ("family", "Smith", false),
            ("family", "MULL*", true),
            ("given", "ann", true),
            ("given", "an", false),
        ] {
            let mut likeness = PatientCriteria::default();
            likeness.add(by, wanted);
            assert_eq!(likeness.is_met_by(&person), is_met, "{wanted}");
        }
    }

    #[test]
    fn queried_dates_keep_their_precision() {
        for (hl7, fhir) in [
            ("19610504", "1961-05-04"),
            ("196105", "1961-05"),
            ("1961", "1961"),
            ("1961050412", "1961-05-04"),
        ] {
            assert_eq!(iso_date(hl7), fhir);
        }
    }
}
