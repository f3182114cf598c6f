//! Direct access paths for a search: by id, by record number, and through patient records. Reading
//! a patient record is authorised and audited by that record (AUD-1).

use actors_core::search_index::{CLASS_MAX, class_micros_max, tie_breaker};
use actors_core::search_parameter_id;
use actors_runtime::SubmitError;
use actors_runtime::resource_index::{IndexLookup, SearchIndexCursor};
use actors_runtime::time_index::Direction;
use node_gateway::error::ApiError;
use node_gateway::history::{self, History, HistoryQuery};
use node_gateway::resource_index;
use schema_fhir_r4::search::{Criterion, Modifier, QueryValue};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::Timestamp;

use super::Searcher;
use super::access::list_patient_resources;
use super::access_paths::ScanStart;
use super::loader::SearchLoader;
use super::lookup::{combined_time_range, lookups};
use super::stream::{
    Candidate, CandidateCheck, ObservationStream, Stream, list, observation_id_of,
};
use crate::backfill::ensure_encounters;
use crate::identifier;
use crate::search_index::{is_parameter_indexed, main_date};

/// The index groups periods into classes by length (see `period_class`). This class covers up to
/// about a month. Longer periods are found through the period index.
const CLASS_OF_A_MONTH: u8 = 5;
/// Number of items read from a record at a time.
const ITEMS_AT_ONCE: usize = 100;

impl SearchLoader<'_> {
    /// Returns the streams for a criterion that has a direct access path, or `None` for any other
    /// criterion.
    pub(super) async fn direct_access_path(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: ScanStart,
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
        going: ScanStart,
    ) -> Result<Vec<Stream>, ApiError> {
        let gateway = self.searcher.gateway;
        let mut found = Vec::new();
        for wanted in &criterion.values {
            let QueryValue::Token { code: Some(id), .. } = wanted else { continue };
            let sharing = resource_index::records_sharing_id(
                &self.snapshot,
                &gateway.tenant,
                (resource_type, id),
            );
            let sharing = sharing.await?;
            if !sharing.is_empty() {
                found.extend(sharing.into_iter().map(|owner| named(resource_type, id, owner)));
                continue;
            }
            let owner =
                resource_index::owner(&self.snapshot, &gateway.tenant, resource_type, id).await?;
            let owner = match owner {
                Some(owner) => owner.entity,
                None if resource_type == "Patient" => gateway.patient(id),
                None => continue,
            };
            found.push(named(resource_type, id, owner));
        }
        Ok(vec![list(found, going)])
    }

    /// Looks up patients by identifier, under any name of the assigning authority.
    async fn by_number(
        &self,
        criterion: &Criterion,
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let mut found = Vec::new();
        for wanted in &criterion.values {
            let QueryValue::Token { system, code: Some(number) } = wanted else { return Ok(None) };
            // With `:of-type`, the system field contains the identifier type instead.
            let system = system.as_deref().filter(|_| criterion.modifier == Modifier::None);
            let gateway = self.searcher.gateway;
            let people = identifier::patients(gateway, &self.snapshot, system, number).await?;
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
        going: ScanStart,
    ) -> Option<Vec<Stream>> {
        let (from, to) = combined_time_range(&criterion.values)?;
        let tenant = &self.searcher.gateway.tenant;
        let by = search_parameter_id(resource_type, "");
        let rows =
            SearchIndexCursor::new(tenant, by, IndexLookup::Changed, (from, to), going.0, going.1);
        Some(vec![Stream::Rows {
            rows,
            resource_type,
            proof: CandidateCheck::Nothing,
            is_dated: false,
        }])
    }

    /// Serves a reference to a patient, or to a resource in a patient's record, from that record.
    /// Resources about the patient that other entities store are found through the index.
    async fn in_records(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let (gateway, code) = (self.searcher.gateway, criterion.parameter.code);
        let (mut people, mut has_others) = (Vec::new(), false);
        for wanted in &criterion.values {
            let QueryValue::Reference(to) = wanted else { return Ok(None) };
            let is_here = to.url.is_empty() && !to.id.is_empty();
            let owner = match to.resource_type.as_str() {
                "Patient" if is_here => Some(gateway.patient(&to.id)),
                "Encounter" if is_here && (resource_type, code) == ("Observation", "encounter") => {
                    let owner =
                        resource_index::owner(&self.snapshot, &gateway.tenant, "Encounter", &to.id);
                    owner.await?.map(|owner| owner.entity)
                }
                _ => None,
            };
            match owner.filter(|owner| owner.kind() == EntityKind::Patient) {
                Some(person) => people.push(person),
                None => has_others = true,
            }
        }
        // The index omits references to a resource's own patient, and patient records cover only
        // those references, so both sources must be combined.
        let elsewhere = lookups(resource_type, criterion);
        let needs_rows = has_others || is_parameter_indexed(resource_type, code);
        if people.is_empty() || elsewhere.is_none() && needs_rows {
            return Ok(None);
        }
        people.sort();
        people.dedup();
        let mut streams = self.patient_record_streams(resource_type, people, going).await?;
        streams.extend(self.rows(resource_type, elsewhere.unwrap_or_default(), going));
        Ok(Some(streams))
    }

    /// Returns streams over the resources of a type in the given patients' records.
    async fn patient_record_streams(
        &self,
        resource_type: &'static str,
        people: Vec<EntityId>,
        going: ScanStart,
    ) -> Result<Vec<Stream>, ApiError> {
        let (mut listed, mut records) = (Vec::new(), Vec::new());
        for person in people {
            if !self.scopes.allows_record(&person, resource_type, self.reference_permissions()) {
                continue;
            }
            if resource_type == "Encounter" {
                ensure_encounters(self.searcher.gateway, &person).await?;
                self.snapshot.renew().await.map_err(SubmitError::from)?;
            }
            let Some(metas) = list_patient_resources(self.searcher, &person, resource_type).await?
            else {
                continue;
            };
            if resource_type == "Observation" {
                let Searcher { gateway, caller, .. } = self.searcher;
                records.push(history::record(gateway, caller, person).await?.0);
                continue;
            }
            listed.extend(metas.into_iter().map(|meta| Candidate {
                resource_type,
                place: (meta.date.map_or(0, Timestamp::unix_micros), tie_breaker(&meta.key.id)),
                id: meta.key.id,
                owner: person.clone(),
                proof: CandidateCheck::Nothing,
            }));
        }
        if records.is_empty() {
            return Ok(vec![list(listed, going)]);
        }
        let history = History::open(self.searcher.gateway, records, self.wanted(going)).await?;
        let mut streams =
            vec![Stream::Observations(Box::new(ObservationStream::new(history, going)))];
        streams.extend(self.long_period_streams(resource_type, going));
        Ok(streams)
    }

    /// Builds the history query for the requested dates. The range is extended backwards by a
    /// month, so that it includes the start of every match that lasts at most that long.
    fn wanted(&self, (direction, after): ScanStart) -> HistoryQuery {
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
            shows: |event| observation_id_of(event).is_some(),
            shows_part: |_, _| true,
        }
    }

    /// Returns streams over resources with longer periods, which started earlier and extend into
    /// the requested range.
    fn long_period_streams(&self, resource_type: &'static str, going: ScanStart) -> Vec<Stream> {
        let (from, to) = self.dates;
        let Some(date) = main_date(resource_type).filter(|_| from != i64::MIN) else {
            return Vec::new();
        };
        let all = super::lookup::periods(search_parameter_id(resource_type, date), (from, to));
        let is_long = |sought: &IndexLookup| match sought {
            IndexLookup::Period(class) => *class > CLASS_OF_A_MONTH.min(CLASS_MAX),
            IndexLookup::Whole(_)
            | IndexLookup::Begins(_)
            | IndexLookup::Number
            | IndexLookup::Changed => false,
        };
        self.rows(resource_type, all.filter(|one| is_long(&one.sought)).collect(), going)
    }
}

/// Returns the candidate for a resource id. Such candidates have an arbitrary but stable order.
fn named(resource_type: &'static str, id: &str, owner: EntityId) -> Candidate {
    let (place, id) = ((0, tie_breaker(id)), id.to_owned());
    Candidate { resource_type, id, owner, place, proof: CandidateCheck::Nothing }
}
