//! Z34 immunisation history queries, by identifier or by name and birth date. The response is a
//! complete history (Z32), a list of candidate patients (Z31), or neither (Z33).

use node_repository::read::search::{self, Searcher};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::people::PatientCriteria;
use super::request::RESPONSE_RECORDS_MAX;
use super::response::{QueryRejection, QueryResponse, ResponsePatient};
use super::{QueryHandler, QueryResult};

/// The default maximum number of patients in a candidate list.
const CANDIDATES_DEFAULT: usize = 10;
/// The maximum number of vaccinations returned for one patient.
const HISTORY_MAX: usize = 1_000;
const PROFILE_HISTORY: &str = "Z32^CDCPHINVS";
const PROFILE_CANDIDATES: &str = "Z31^CDCPHINVS";
const PROFILE_NO_MATCH: &str = "Z33^CDCPHINVS";

impl QueryHandler<'_> {
    /// Q11: returns a patient's vaccinations.
    pub(super) async fn vaccinations(&self) -> QueryResult {
        let question = self.question;
        if question.name != "Z34" {
            let place = Some(("QPD", 1, 1, 1));
            let reason = "the only supported immunisation query is Z34 (history)".to_owned();
            let code = ErrorCode::Hl7UnsupportedEvent;
            return Err(QueryRejection { status: "AR", code, place, reason });
        }
        self.admit().await?;
        let searcher = Searcher::new(self.gateway, self.caller, "");
        let mut found = Vec::new();
        for number in question.numbers(3).iter().filter(|number| !number.value.is_empty()) {
            for person in self.find_by_identifier(&searcher, number).await? {
                if !found.contains(&person) && self.birth_date_matches(&person) {
                    found.push(person);
                }
            }
        }
        let is_by_name = found.is_empty() && !question.text(4, 1).is_empty();
        let limit = question.count.unwrap_or(CANDIDATES_DEFAULT).min(RESPONSE_RECORDS_MAX);
        if is_by_name {
            let mut likeness = PatientCriteria::default();
            let criteria = [
                ("family", question.text(4, 1)),
                ("given", question.text(4, 2)),
                ("birthdate", question.text(6, 1)),
                ("gender", question.text(7, 1)),
            ];
            let stated = criteria.into_iter().filter(|(_, value)| !value.is_empty());
            stated.for_each(|(by, value)| likeness.add(by, value));
            let like = self.find_matching(&searcher, &likeness).await?;
            let Some(like) = like.filter(|like| like.len() <= limit) else {
                return Ok(QueryResponse {
                    status: "TM",
                    profile: PROFILE_NO_MATCH,
                    ..self.audit_no_matches().await?
                });
            };
            let authorised = search::authorise_matches(&searcher, like).await?;
            found.extend(authorised.into_iter().map(|one| one.resource.clone()));
        }
        if found.is_empty() {
            return Ok(QueryResponse {
                profile: PROFILE_NO_MATCH,
                ..self.audit_no_matches().await?
            });
        }
        let vaccinations = match &found[..] {
            [only] => self.history(&searcher, only).await?,
            _ => Vec::new(),
        };
        let profile = if found.len() == 1 { PROFILE_HISTORY } else { PROFILE_CANDIDATES };
        let people = found.into_iter().map(|patient| ResponsePatient { patient, stay: None });
        let people = people.collect();
        Ok(QueryResponse {
            status: "OK",
            people,
            vaccinations,
            profile,
            ..QueryResponse::no_matches()
        })
    }

    /// Returns whether the queried birth date is compatible with the patient's.
    fn birth_date_matches(&self, person: &Value) -> bool {
        let stated: String = self.question.text(6, 1).chars().take(8).collect();
        let known = person.get("birthDate").and_then(Value::as_str).unwrap_or_default();
        let known = known.replace('-', "");
        known.starts_with(&stated) || stated.starts_with(&known)
    }

    /// Returns a patient's vaccinations, oldest first.
    async fn history(
        &self,
        searcher: &Searcher<'_>,
        person: &Value,
    ) -> Result<Vec<Value>, QueryRejection> {
        let id = person.get("id").and_then(Value::as_str).unwrap_or_default();
        let pairs = [("patient".to_owned(), id.to_owned())];
        let found = search::find_matching(searcher, "Immunization", &pairs, HISTORY_MAX).await?;
        let authorised = search::authorise_matches(searcher, found).await?;
        let mut given: Vec<Value> =
            authorised.into_iter().map(|one| one.resource.clone()).collect();
        given.retain(|one| one.get("status").is_none_or(|status| status != "entered-in-error"));
        given.sort_by_key(|one| {
            one.get("occurrenceDateTime").and_then(Value::as_str).unwrap_or_default().to_owned()
        });
        Ok(given)
    }
}
