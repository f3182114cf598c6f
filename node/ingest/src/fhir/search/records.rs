//! Ways that lead to one thing at once: ids, record numbers, and the records of people. Whoever
//! keeps a record is asked for it, and has the look audited (AUD-1).

use actors_core::found::{CLASS_MAX, class_micros_max, tie};
use actors_core::found_by;
use actors_runtime::SubmitError;
use actors_runtime::found::{FoundRows, Sought};
use actors_runtime::moments::Direction;
use schema_r4::search::{Criterion, Modifier, Wanted};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::Timestamp;

use super::Searcher;
use super::access::ask_patient;
use super::library::Library;
use super::lookup::{all_times, lookups};
use super::stream::{Candidate, ObservationStream, Proof, Stream, list, observed};
use super::ways::Going;
use crate::error::ApiError;
use crate::fhir::found::{has_rows, main_date};
use crate::fhir::{identified, index};
use crate::history::{self, History, HistoryQuery};
use crate::hl7::complete_stays;

/// What lasts longer than this class of periods is looked for by its period.
const CLASS_OF_A_MONTH: u8 = 5;
/// Items of a record that are read at once.
const ITEMS_AT_ONCE: usize = 100;

impl Library<'_> {
    /// Where a criterion leads that names something; `None` for any other.
    pub(super) async fn special_way(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let is_plain = matches!(criterion.modifier, Modifier::None);
        match criterion.parameter.code {
            "_id" if is_plain => self.by_id(resource_type, criterion, going).await.map(Some),
            "identifier" if resource_type == "Patient" => {
                let is_number = is_plain || criterion.modifier == Modifier::OfType;
                if is_number { self.by_number(criterion, going).await } else { Ok(None) }
            }
            "_lastUpdated" if is_plain && resource_type != "Patient" => {
                Ok(self.by_change(resource_type, criterion, going))
            }
            _ if is_plain => self.in_records(resource_type, criterion, going).await,
            _ => Ok(None),
        }
    }

    async fn by_id(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: Going,
    ) -> Result<Vec<Stream>, ApiError> {
        let gateway = self.searcher.gateway;
        let mut found = Vec::new();
        for wanted in &criterion.values {
            let Wanted::Token { code: Some(id), .. } = wanted else { continue };
            let sharing = index::sharing(&self.snapshot, &gateway.tenant, (resource_type, id));
            let sharing = sharing.await?;
            if !sharing.is_empty() {
                found.extend(sharing.into_iter().map(|owner| named(resource_type, id, owner)));
                continue;
            }
            let owner = index::owner(&self.snapshot, &gateway.tenant, resource_type, id).await?;
            let owner = match owner {
                Some(owner) => owner.entity,
                None if resource_type == "Patient" => gateway.patient(id),
                None => continue,
            };
            found.push(named(resource_type, id, owner));
        }
        Ok(vec![list(found, going)])
    }

    /// People by record number, whatever its authority is called.
    async fn by_number(
        &self,
        criterion: &Criterion,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let mut found = Vec::new();
        for wanted in &criterion.values {
            let Wanted::Token { system, code: Some(number) } = wanted else { return Ok(None) };
            // A type of identifier stands where the system does otherwise.
            let system = system.as_deref().filter(|_| criterion.modifier == Modifier::None);
            let gateway = self.searcher.gateway;
            let people = identified::patients(gateway, &self.snapshot, (system, number)).await?;
            found.extend(people.into_iter().map(|who| {
                let id = who.key().to_owned();
                named("Patient", &id, who)
            }));
        }
        Ok(Some(vec![list(found, going)]))
    }

    fn by_change(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: Going,
    ) -> Option<Vec<Stream>> {
        let (from, to) = all_times(&criterion.values)?;
        let tenant = &self.searcher.gateway.tenant;
        let changed = (found_by(resource_type, ""), Sought::Changed);
        let rows = FoundRows::new(tenant, changed, (from, to), going);
        Some(vec![Stream::Rows { rows, resource_type, proof: Proof::Nothing, is_dated: false }])
    }

    /// Where a reference leads to a person, or to what a person's record keeps, it is in that
    /// record; what others keep of the person has rows.
    async fn in_records(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let (gateway, code) = (self.searcher.gateway, criterion.parameter.code);
        let (mut people, mut has_others) = (Vec::new(), false);
        for wanted in &criterion.values {
            let Wanted::Reference(to) = wanted else { return Ok(None) };
            let is_here = to.url.is_empty() && !to.id.is_empty();
            let owner = match to.resource_type.as_str() {
                "Patient" if is_here => Some(gateway.patient(&to.id)),
                "Encounter" if is_here && (resource_type, code) == ("Observation", "encounter") => {
                    let owner = index::owner(&self.snapshot, &gateway.tenant, "Encounter", &to.id);
                    owner.await?.map(|owner| owner.entity)
                }
                _ => None,
            };
            match owner.filter(|owner| owner.kind() == EntityKind::Patient) {
                Some(person) => people.push(person),
                None => has_others = true,
            }
        }
        // Rows omit the references to a resource's own patient, and records have only those.
        let elsewhere = lookups(resource_type, criterion);
        let needs_rows = has_others || has_rows(resource_type, code);
        if people.is_empty() || elsewhere.is_none() && needs_rows {
            return Ok(None);
        }
        people.sort();
        people.dedup();
        let mut streams = self.of_people(resource_type, people, going).await?;
        streams.extend(self.rows(resource_type, elsewhere.unwrap_or_default(), going));
        Ok(Some(streams))
    }

    /// What the records of some people keep of a type.
    async fn of_people(
        &self,
        resource_type: &'static str,
        people: Vec<EntityId>,
        going: Going,
    ) -> Result<Vec<Stream>, ApiError> {
        let (mut listed, mut records) = (Vec::new(), Vec::new());
        for person in people {
            if !self.scopes.allows_record(&person, resource_type, self.to_see()) {
                continue;
            }
            if resource_type == "Encounter" {
                complete_stays(self.searcher.gateway, &person).await?;
                self.snapshot.renew().await.map_err(SubmitError::from)?;
            }
            let Some(metas) = ask_patient(self.searcher, &person, resource_type).await? else {
                continue;
            };
            if resource_type == "Observation" {
                let Searcher { gateway, caller, .. } = self.searcher;
                records.push(history::record(gateway, caller, person).await?.0);
                continue;
            }
            listed.extend(metas.into_iter().map(|meta| Candidate {
                resource_type,
                place: (meta.date.map_or(0, Timestamp::unix_micros), tie(&meta.key.id)),
                id: meta.key.id,
                owner: person.clone(),
                proof: Proof::Nothing,
            }));
        }
        if records.is_empty() {
            return Ok(vec![list(listed, going)]);
        }
        let history = History::open(self.searcher.gateway, records, self.wanted(going)).await?;
        let mut streams =
            vec![Stream::Observations(Box::new(ObservationStream::new(history, going)))];
        streams.extend(self.lasting(resource_type, going));
        Ok(streams)
    }

    /// The part of a record in which everything of the time asked for begins that lasts no longer
    /// than a month.
    fn wanted(&self, (direction, after): Going) -> HistoryQuery {
        let (from, to) = self.dates;
        let (mut from, mut to) = (from.saturating_sub(class_micros_max(CLASS_OF_A_MONTH)), to);
        match (direction, after) {
            (Direction::Back, Some((order, _))) => to = to.min(order.saturating_add(1)),
            (Direction::Forth, Some((order, _))) => from = from.max(order),
            (Direction::Back | Direction::Forth, None) => {}
        }
        HistoryQuery {
            direction,
            from: Timestamp::from_unix_micros(from),
            to: Timestamp::from_unix_micros(to),
            known_at: Timestamp::MAX,
            after: None,
            limit: ITEMS_AT_ONCE,
            shows: |event| observed(event).is_some(),
            shows_part: |_, _| true,
        }
    }

    /// What began earlier and lasts into the time asked for.
    fn lasting(&self, resource_type: &'static str, going: Going) -> Vec<Stream> {
        let (from, to) = self.dates;
        let Some(date) = main_date(resource_type).filter(|_| from != i64::MIN) else {
            return Vec::new();
        };
        let all = super::lookup::periods(found_by(resource_type, date), (from, to));
        let is_long = |sought: &Sought| match sought {
            Sought::Period(class) => *class > CLASS_OF_A_MONTH.min(CLASS_MAX),
            Sought::Whole(_) | Sought::Begins(_) | Sought::Number | Sought::Changed => false,
        };
        self.rows(resource_type, all.filter(|one| is_long(&one.sought)).collect(), going)
    }
}

/// A resource that its id names. Ids have no other order than one that stays.
fn named(resource_type: &'static str, id: &str, owner: EntityId) -> Candidate {
    let (place, id) = ((0, tie(id)), id.to_owned());
    Candidate { resource_type, id, owner, place, proof: Proof::Nothing }
}
