//! A FHIR client with its own connection that runs either the mixed workload or one kind of search.

use std::collections::VecDeque;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use schema_env::Clock;
use serde_json::Value;

use super::mix::Step;
use super::population::{self, Draws, Population};
use super::search_kind::{SearchKind, SearchValues};
use crate::http::{self, Connection, RawResponse};
use crate::load::Caller;
use crate::wire::exchange;

/// The media type of request bodies.
pub(super) const MEDIA_TYPE: &str = "application/fhir+json";

/// The workload of a caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// A mix of create, read, update, search and delete.
    Mix,
    /// One kind of search, repeated.
    Ask(SearchKind),
}

/// The context shared by all callers of one measurement.
#[derive(Clone)]
pub struct CallerContext {
    /// The generated patients.
    pub population: Population,
    /// The number of stored patients.
    pub patients: u64,
    /// An id that distinguishes this run's callers from those of other runs.
    pub run: u64,
    /// The clock.
    pub clock: Arc<dyn Clock>,
}

impl CallerContext {
    /// Returns the random number generator of the given caller.
    #[must_use]
    pub fn draws(&self, caller: u64) -> Draws {
        Draws::new(self.population.seed, u64::MAX - caller)
    }

    /// Generates an Observation for a patient at the current time.
    #[must_use]
    pub fn observation(&self, patient: u64, draws: &mut Draws) -> Value {
        let micros = self.clock.wall_unix_micros();
        let at: DateTime<Utc> = DateTime::from_timestamp_micros(micros).unwrap_or_default();
        population::observation(patient, draws.below(4), at, draws)
    }
}

/// A FHIR caller that uses HTTP.
pub struct FhirClient {
    address: String,
    connection: Option<Connection>,
    known: CallerContext,
    task: Task,
    draws: Draws,
    /// The observations that this caller has created and not deleted, with their patients.
    own: VecDeque<(String, u64)>,
}

impl FhirClient {
    /// Creates the given number of callers.
    #[must_use]
    pub fn crowd(address: &str, known: &CallerContext, task: Task, callers: usize) -> Vec<Self> {
        let callers = u64::try_from(callers).unwrap_or(u64::MAX);
        let one = |caller| Self {
            address: address.to_owned(),
            connection: None,
            known: known.clone(),
            task,
            draws: known.draws(caller),
            own: VecDeque::new(),
        };
        (0..callers).map(one).collect()
    }

    async fn exchange(&mut self, request: &[u8], wanted: &[u16]) -> Result<RawResponse, String> {
        let answer = exchange(&self.address, &mut self.connection, request).await?;
        if wanted.contains(&answer.status) { Ok(answer) } else { Err(answer.code()) }
    }

    /// Runs one search. An empty result is a failure, because the searched data exists.
    async fn run_search(&mut self, question: SearchKind) -> Result<(), String> {
        let wanted = SearchValues::draw(self.known.patients, &mut self.draws);
        let query = question.query(self.known.population, &wanted);
        let answer = self.exchange(&http::get(&format!("/fhir/{query}")), &[200]).await?;
        let mark = b"\"fullUrl\"";
        let is_found = answer.body.windows(mark.len()).any(|part| part == mark);
        if is_found { Ok(()) } else { Err("nothing-found".to_owned()) }
    }

    async fn create(&mut self) -> Result<(), String> {
        let patient = self.draws.below(self.known.patients);
        let body = self.known.observation(patient, &mut self.draws).to_string();
        let request = http::send("POST", "/fhir/Observation", MEDIA_TYPE, &body);
        let answer = self.exchange(&request, &[201]).await?;
        let place = answer.location.as_deref().and_then(id_in);
        self.own.push_back((place.ok_or("no-location")?.to_owned(), patient));
        Ok(())
    }

    async fn read(&mut self) -> Result<(), String> {
        let patient = self.draws.below(self.known.patients);
        let (of, id) = population::any_resource(patient, &mut self.draws);
        self.exchange(&http::get(&format!("/fhir/{of}/{id}")), &[200]).await.map(drop)
    }

    async fn update(&mut self) -> Result<(), String> {
        let Some((id, patient)) = self.own.pop_front() else { return Ok(()) };
        let mut body = self.known.observation(patient, &mut self.draws);
        body["id"] = Value::from(id.clone());
        let path = format!("/fhir/Observation/{id}");
        self.own.push_back((id, patient));
        let request = http::send("PUT", &path, MEDIA_TYPE, &body.to_string());
        self.exchange(&request, &[200]).await.map(drop)
    }

    async fn delete(&mut self) -> Result<(), String> {
        let Some((id, _)) = self.own.pop_front() else { return Ok(()) };
        let request = http::bare("DELETE", &format!("/fhir/Observation/{id}"), "");
        self.exchange(&request, &[200, 204]).await.map(drop)
    }
}

/// Extracts the id from a URL such as `http://host/fhir/Observation/ID/_history/1`.
fn id_in(location: &str) -> Option<&str> {
    let (_, rest) = location.split_once("Observation/")?;
    rest.split('/').next().filter(|id| !id.is_empty())
}

impl Caller for FhirClient {
    async fn call(&mut self) -> Result<u32, String> {
        match self.task {
            Task::Ask(question) => self.run_search(question).await?,
            Task::Mix => match Step::draw(&mut self.draws, self.own.len()) {
                Step::Create => self.create().await?,
                Step::Read => self.read().await?,
                Step::Update => self.update().await?,
                Step::Find => self.run_search(SearchKind::Identifier).await?,
                Step::Delete => self.delete().await?,
            },
        }
        Ok(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_is_extracted_from_the_location() {
        let cases = [
            ("http://n:1/fhir/Observation/a1/_history/1", Some("a1")),
            ("Observation/a1", Some("a1")),
            ("http://n:1/fhir/Patient/a1", None),
        ];
        for (location, id) in cases {
            assert_eq!(id_in(location), id, "{location}");
        }
    }
}
