//! Finds persons, studies, series and objects (C-FIND, QIDO-RS), the newest studies first.

use std::borrow::Cow;
use std::collections::BTreeSet;

use actors_patient::Patient;
use actors_runtime::query::identified;
use actors_store::Snapshot;
use dicom_dictionary_std::tags;
use node_ingest::error::ApiError;
use node_ingest::gateway::Caller;
use node_ingest::resources;
use schema_dicom::{Attributes, Level, Query};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};

use super::access::{Sight, hides_identity};
use super::filing::{IMAGING_STUDY, study_uid};
use super::summary::StudySummary;
use super::{Archive, summarize};
use crate::index::{self, FoundBy, day_number};
use crate::limits::{MATCHES_MAX, READS_PER_SNAPSHOT_MAX, STUDIES_LOOKED_AT_MAX};

/// A part of all matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Page {
    /// Matches that are passed over.
    pub offset: usize,
    /// Matches that are given at most.
    pub limit: usize,
}

impl Default for Page {
    fn default() -> Self {
        Self { offset: 0, limit: MATCHES_MAX }
    }
}

/// What was found.
#[derive(Debug, Clone, Default)]
pub struct Found {
    /// The attributes of each match: all that are known of its level and of those above.
    pub matches: Vec<Attributes>,
    /// Whether there are more.
    pub has_more: bool,
}

/// Matches on their way into a page.
struct Gathering {
    page: Page,
    passed: usize,
    found: Found,
}

impl Gathering {
    fn is_full(&self) -> bool {
        self.found.has_more
    }

    /// Whether it is part of the page.
    fn add(&mut self, attributes: impl FnOnce() -> Attributes) -> bool {
        if self.passed < self.page.offset {
            self.passed += 1;
            return false;
        }
        if self.found.matches.len() >= self.page.limit {
            self.found.has_more = true;
            return false;
        }
        self.found.matches.push(attributes());
        true
    }
}

impl Archive {
    /// Finds what a query asks for among what the caller may see. The access is audited at the
    /// patients who are in the answer.
    ///
    /// # Errors
    /// Why the caller may look at no images; `MED-QRY-002` when the question would look at too many
    /// studies.
    pub async fn find(
        &self,
        caller: &Caller,
        query: &Query,
        page: Page,
    ) -> Result<Found, ApiError> {
        Ok(self.find_with_patients(caller, query, page).await?.0)
    }

    /// The same, with the surviving records of the patients in the result.
    pub(crate) async fn find_with_patients(
        &self,
        caller: &Caller,
        query: &Query,
        page: Page,
    ) -> Result<(Found, BTreeSet<EntityId>), ApiError> {
        const OPERATION: &str = "dicom-find";
        self.check(caller, (AuditAction::Read, OPERATION)).await?;
        let mut snapshot = self.gateway.runtime.snapshot().await?;
        let studies = self.candidates(&*snapshot, query).await?;
        let mut sight = Sight::new(self, caller, OPERATION);
        let mut gathering = Gathering { page, passed: 0, found: Found::default() };
        let (mut survivors, is_anonymous) = (BTreeSet::new(), hides_identity(caller));
        let (tenant, mut persons) = (&self.gateway.tenant, BTreeSet::new());
        for (number, uid) in studies.iter().enumerate() {
            if gathering.is_full() {
                break;
            }
            if (number + 1) % READS_PER_SNAPSHOT_MAX == 0 {
                snapshot = self.gateway.runtime.snapshot().await?;
            }
            let Some((owner, mut record)) = index::study(&*snapshot, tenant, uid).await? else {
                continue;
            };
            let mut summary = None;
            if index::changed_at(&*snapshot, tenant, uid).await?.is_some() {
                let counted = summary.insert(summarize(&*snapshot, tenant, (uid, &record)).await?);
                record.attributes = counted.study.attributes.clone();
            }
            if record.attributes.first(tags::NUMBER_OF_STUDY_RELATED_INSTANCES) == "0"
                || (query.level > Level::Patient
                    && !query.matches(Level::Study, &record.attributes))
            {
                continue;
            }
            let study = self.filed(&*snapshot, uid, (owner, record)).await?;
            let current = sight.patient(&*snapshot, &study).await?;
            let Some(current) = current.filter(|_| !study.is_retracted) else { continue };
            let (stored, issuer) = (&study.record.attributes, &study.record.issuer);
            let key = is_anonymous.then_some(current.record.key.as_str());
            let attributes = current.record.present(stored, issuer, &query.keys);
            // What is hidden is removed before matching: a match would reveal it.
            let attributes = visible(&attributes, key).into_owned();
            let is_study = key.is_none() || query.matches(Level::Study, &attributes);
            if !is_study || !query.matches(Level::Patient, &attributes) {
                continue;
            }
            let is_shown = match query.level {
                Level::Patient => {
                    let id = attributes.text(tags::PATIENT_ID).to_owned();
                    persons.insert((current.entity.clone(), id))
                        && gathering.add(|| attributes.only(of_person))
                }
                Level::Study => gathering.add(|| attributes),
                Level::Series | Level::Instance => {
                    let study = (uid.as_str(), &attributes, summary.as_ref());
                    self.within(&*snapshot, study, (query, key, &mut gathering)).await?
                }
            };
            if is_shown {
                sight.show(&study);
                survivors.insert(current.entity.clone());
            }
        }
        Ok(sight.release((gathering.found, survivors)).await?.into_inner())
    }

    /// Series or objects of a study; whether any is shown.
    async fn within(
        &self,
        snapshot: &dyn Snapshot,
        (uid, study, summary): (&str, &Attributes, Option<&StudySummary>),
        (query, key, gathering): (&Query, Option<&str>, &mut Gathering),
    ) -> Result<bool, ApiError> {
        let (tenant, mut is_any) = (&self.gateway.tenant, false);
        let wanted = query.values(tags::SERIES_INSTANCE_UID);
        let one = match &wanted[..] {
            [one] => Some(*one),
            _ => None,
        };
        for row in index::series(snapshot, tenant, (uid, one)).await? {
            let counted = summary.and_then(|summary| summary.series.get(&row.uid));
            let attributes = visible(counted.unwrap_or(&row.record.attributes), key);
            let attributes: &Attributes = &attributes;
            let is_empty = attributes.first(tags::NUMBER_OF_SERIES_RELATED_INSTANCES) == "0";
            if is_empty || !query.matches(Level::Series, attributes) {
                continue;
            }
            let with_study = |mut all: Attributes| {
                all.add(attributes);
                all.add(study);
                all
            };
            if query.level == Level::Series {
                is_any |= gathering.add(|| with_study(Attributes::default()));
                continue;
            }
            let wanted = query.values(tags::SOP_INSTANCE_UID);
            let one = if let [one] = &wanted[..] { Some(*one) } else { None };
            let instances = index::instances(snapshot, tenant, (uid, Some(&row.uid), one)).await?;
            for instance in instances.into_iter().map(|row| row.record) {
                let own = visible(&instance.attributes, key);
                if query.matches(Level::Instance, &own) {
                    is_any |= gathering.add(|| {
                        let mut all = own.into_owned();
                        all.set(tags::AVAILABLE_TRANSFER_SYNTAX_UID, instance.syntax.as_str());
                        with_study(all)
                    });
                }
            }
        }
        Ok(is_any)
    }

    /// UIDs of the studies that may match, by the key that leads to the fewest.
    async fn candidates(
        &self,
        snapshot: &dyn Snapshot,
        query: &Query,
    ) -> Result<Vec<String>, ApiError> {
        let tenant = &self.gateway.tenant;
        let studies = query.values(tags::STUDY_INSTANCE_UID);
        if !studies.is_empty() {
            return Ok(studies.into_iter().map(str::to_owned).collect());
        }
        let mut of_instances = BTreeSet::new();
        let instances = query.values(tags::SOP_INSTANCE_UID);
        for instance in &instances {
            let addresses = index::addresses(snapshot, tenant, instance).await?;
            of_instances.extend(addresses.into_iter().map(|at| at.study));
        }
        if !instances.is_empty() {
            return Ok(of_instances.into_iter().collect());
        }
        let by_value =
            [(FoundBy::Accession, tags::ACCESSION_NUMBER), (FoundBy::Patient, tags::PATIENT_ID)];
        for (by, tag) in by_value {
            let values = query.values(tag);
            if values.is_empty() {
                continue;
            }
            let mut found = BTreeSet::new();
            for value in values {
                let most = STUDIES_LOOKED_AT_MAX + 1;
                found.extend(index::found(snapshot, tenant, (by, value), most).await?);
                if by == FoundBy::Patient {
                    self.add_studies_of_patients(snapshot, value, &mut found).await?;
                }
            }
            return within_limit(found.into_iter().collect());
        }
        let days = query.days(tags::STUDY_DATE).map(|(first, last)| {
            let day = |text: &str, other| if text.len() == 8 { day_number(text) } else { other };
            (day(&first, i64::from(i32::MIN)), day(&last, i64::from(i32::MAX)))
        });
        let days = days.unwrap_or((i64::from(i32::MIN), i64::from(i32::MAX)));
        within_limit(index::of_days(snapshot, tenant, days, STUDIES_LOOKED_AT_MAX + 1).await?)
    }

    /// Adds the studies of the patients who have an ID now. The index has the IDs as they were
    /// received, which a merge or a move leaves unchanged.
    async fn add_studies_of_patients(
        &self,
        snapshot: &dyn Snapshot,
        patient_id: &str,
        studies: &mut BTreeSet<String>,
    ) -> Result<(), ApiError> {
        let (gateway, mut indexed) = (&self.gateway, BTreeSet::new());
        for uid in studies.iter() {
            let row = index::study(snapshot, &gateway.tenant, uid).await?;
            indexed.extend(row.map(|(_, record)| record.resource));
        }
        let carriers = identified(snapshot, &gateway.tenant, patient_id).await?.into_iter();
        let carriers = carriers.map(|(_, entity)| entity).chain([gateway.patient(patient_id)]);
        let mut records = BTreeSet::new();
        for carrier in carriers.filter(|one| one.kind() == EntityKind::Patient).collect::<Vec<_>>()
        {
            records.extend(self.merged_records(snapshot, &carrier).await?);
        }
        for record in &records {
            let loaded = gateway.runtime.known_state::<Patient>(snapshot, record).await?;
            for (key, meta) in &loaded.state.resources {
                if key.resource_type == IMAGING_STUDY && !meta.deleted && !indexed.contains(&key.id)
                {
                    let name = (IMAGING_STUDY, key.id.as_str());
                    let resource = resources::current(gateway, snapshot, record, name).await?;
                    studies.extend(resource.as_ref().and_then(study_uid).map(str::to_owned));
                }
            }
        }
        Ok(())
    }
}

/// Attributes as the caller may see them: without identity if there is a `key` to replace it.
fn visible<'a>(attributes: &'a Attributes, key: Option<&str>) -> Cow<'a, Attributes> {
    key.map_or(Cow::Borrowed(attributes), |key| Cow::Owned(attributes.without_identity(key)))
}

fn within_limit(studies: Vec<String>) -> Result<Vec<String>, ApiError> {
    if studies.len() <= STUDIES_LOOKED_AT_MAX {
        return Ok(studies);
    }
    let reason = format!("the question would look at more than {STUDIES_LOOKED_AT_MAX} studies");
    Err(ApiError::new(ErrorCode::QueryLimit, reason))
}

fn of_person(tag: dicom_core::Tag) -> bool {
    schema_dicom::attribute_level(tag) == Some(Level::Patient)
}
