//! Queries for patients, studies, series and instances (C-FIND, QIDO-RS). The most recent studies
//! come first.

use std::borrow::Cow;
use std::collections::BTreeSet;

use actors_patient::Patient;
use actors_runtime::query::by_identifier_with_system;
use actors_store::Snapshot;
use dicom_dictionary_std::tags;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_repository::read::current;
use schema_dicom::{Attributes, Level, Query};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};

use super::access::{PatientAccess, hides_identity};
use super::filing::{IMAGING_STUDY, study_uid};
use super::summary::StudySummary;
use super::{Archive, summarize};
use crate::index::{self, LookupAttribute, day_number};
use crate::limits::{MATCHES_MAX, READS_PER_SNAPSHOT_MAX, STUDIES_SCANNED_MAX};

/// The page of matches to return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Page {
    /// The number of matches to skip.
    pub offset: usize,
    /// The maximum number of matches to return.
    pub limit: usize,
}

impl Default for Page {
    fn default() -> Self {
        Self { offset: 0, limit: MATCHES_MAX }
    }
}

/// The result of a query.
#[derive(Debug, Clone, Default)]
pub struct FindResult {
    /// The attributes of each match: all that are stored for its level and the levels above.
    pub matches: Vec<Attributes>,
    /// Whether there are more matches after this page.
    pub has_more: bool,
}

/// Collects matches into a page.
struct PageCollector {
    page: Page,
    passed: usize,
    found: FindResult,
}

impl PageCollector {
    fn is_full(&self) -> bool {
        self.found.has_more
    }

    /// Counts a match and returns whether it falls within the page.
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

/// A series or instance query within one study, and the page that collects its matches.
struct StudySearch<'a> {
    query: &'a Query,
    key: Option<&'a str>,
    collector: &'a mut PageCollector,
}

impl Archive {
    /// Returns the matches of a query that the caller may see. The access is audited for each
    /// patient in the result.
    ///
    /// # Errors
    /// Fails if the caller may not read images, or with `MED-QRY-002` if the query would scan too
    /// many studies.
    pub async fn find(
        &self,
        caller: &Caller,
        query: &Query,
        page: Page,
    ) -> Result<FindResult, ApiError> {
        Ok(self.find_with_patients(caller, query, page).await?.0)
    }

    /// Runs a query and also returns the surviving records of the patients in the result.
    pub(crate) async fn find_with_patients(
        &self,
        caller: &Caller,
        query: &Query,
        page: Page,
    ) -> Result<(FindResult, BTreeSet<EntityId>), ApiError> {
        const OPERATION: &str = "dicom-find";
        self.check(caller, AuditAction::Read, OPERATION).await?;
        let mut snapshot = self.gateway.runtime.snapshot().await?;
        let studies = self.candidates(&*snapshot, query).await?;
        let mut sight = PatientAccess::new(self, caller, OPERATION);
        let mut collector = PageCollector { page, passed: 0, found: FindResult::default() };
        let (mut survivors, is_anonymous) = (BTreeSet::new(), hides_identity(caller));
        let (tenant, mut persons) = (&self.gateway.tenant, BTreeSet::new());
        for (number, uid) in studies.iter().enumerate() {
            if collector.is_full() {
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
                let counted = summary.insert(summarize(&*snapshot, tenant, uid, &record).await?);
                record.attributes = counted.study.attributes.clone();
            }
            if record.attributes.first(tags::NUMBER_OF_STUDY_RELATED_INSTANCES) == "0"
                || (query.level > Level::Patient
                    && !query.matches(Level::Study, &record.attributes))
            {
                continue;
            }
            let study = self.resolve_filing(&*snapshot, uid, owner, record).await?;
            let current = sight.patient(&*snapshot, &study).await?;
            let Some(current) = current.filter(|_| !study.is_retracted) else { continue };
            let (stored, issuer) = (&study.record.attributes, &study.record.issuer);
            let key = is_anonymous.then_some(current.record.key.as_str());
            let attributes = current.record.present(stored, issuer, &query.keys);
            // Remove hidden attributes before matching, because a match would reveal them.
            let attributes = visible(&attributes, key).into_owned();
            let is_study = key.is_none() || query.matches(Level::Study, &attributes);
            if !is_study || !query.matches(Level::Patient, &attributes) {
                continue;
            }
            let is_shown = match query.level {
                Level::Patient => {
                    let id = attributes.text(tags::PATIENT_ID).to_owned();
                    persons.insert((current.entity.clone(), id))
                        && collector.add(|| attributes.only(is_patient_level))
                }
                Level::Study => collector.add(|| attributes),
                Level::Series | Level::Instance => {
                    self.find_within_study(
                        &*snapshot,
                        uid.as_str(),
                        &attributes,
                        summary.as_ref(),
                        StudySearch { query, key, collector: &mut collector },
                    )
                    .await?
                }
            };
            if is_shown {
                sight.mark_disclosed(&study);
                survivors.insert(current.entity.clone());
            }
        }
        Ok(sight.release((collector.found, survivors)).await?.into_inner())
    }

    /// Collects the matching series or instances of a study. Returns whether any is in the page.
    async fn find_within_study(
        &self,
        snapshot: &dyn Snapshot,
        uid: &str,
        study: &Attributes,
        summary: Option<&StudySummary>,
        StudySearch { query, key, collector }: StudySearch<'_>,
    ) -> Result<bool, ApiError> {
        let (tenant, mut is_any) = (&self.gateway.tenant, false);
        let wanted = query.values(tags::SERIES_INSTANCE_UID);
        let one = match &wanted[..] {
            [one] => Some(*one),
            _ => None,
        };
        for row in index::series(snapshot, tenant, uid, one).await? {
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
                is_any |= collector.add(|| with_study(Attributes::default()));
                continue;
            }
            let wanted = query.values(tags::SOP_INSTANCE_UID);
            let one = if let [one] = &wanted[..] { Some(*one) } else { None };
            let instances = index::instances(
                snapshot,
                tenant,
                index::Uids { study: uid, series: Some(&row.uid), instance: one },
            )
            .await?;
            for instance in instances.into_iter().map(|row| row.record) {
                let own = visible(&instance.attributes, key);
                if query.matches(Level::Instance, &own) {
                    is_any |= collector.add(|| {
                        let mut all = own.into_owned();
                        all.set(tags::AVAILABLE_TRANSFER_SYNTAX_UID, instance.syntax.as_str());
                        with_study(all)
                    });
                }
            }
        }
        Ok(is_any)
    }

    /// Returns the UIDs of candidate studies, using the most selective key in the query.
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
        let by_value = [
            (LookupAttribute::Accession, tags::ACCESSION_NUMBER),
            (LookupAttribute::Patient, tags::PATIENT_ID),
        ];
        for (by, tag) in by_value {
            let values = query.values(tag);
            if values.is_empty() {
                continue;
            }
            let mut found = BTreeSet::new();
            for value in values {
                let most = STUDIES_SCANNED_MAX + 1;
                found.extend(index::studies_by_attribute(snapshot, tenant, by, value, most).await?);
                if by == LookupAttribute::Patient {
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
        within_limit(
            index::studies_in_date_range(snapshot, tenant, days, STUDIES_SCANNED_MAX + 1).await?,
        )
    }

    /// Adds the studies of the patients who currently have this ID. The index contains the IDs as
    /// they were received, which a merge or a move does not change.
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
        let carriers =
            by_identifier_with_system(snapshot, &gateway.tenant, patient_id).await?.into_iter();
        let carriers = carriers.map(|(_, entity)| entity).chain([gateway.patient(patient_id)]);
        let mut records = BTreeSet::new();
        for carrier in carriers.filter(|one| one.kind() == EntityKind::Patient).collect::<Vec<_>>()
        {
            records.extend(self.merged_records(snapshot, &carrier).await?);
        }
        for record in &records {
            let loaded = gateway.runtime.cached_state::<Patient>(snapshot, record).await?;
            for (key, meta) in &loaded.state.resources {
                if key.resource_type == IMAGING_STUDY && !meta.deleted && !indexed.contains(&key.id)
                {
                    let name = (IMAGING_STUDY, key.id.as_str());
                    let resource = current::current(gateway, snapshot, record, name).await?;
                    studies.extend(resource.as_ref().and_then(study_uid).map(str::to_owned));
                }
            }
        }
        Ok(())
    }
}

/// Returns the attributes as the caller may see them. If `key`, the patient's record key, is given,
/// it replaces the patient's identity.
fn visible<'a>(attributes: &'a Attributes, key: Option<&str>) -> Cow<'a, Attributes> {
    key.map_or(Cow::Borrowed(attributes), |key| Cow::Owned(attributes.without_identity(key)))
}

fn within_limit(studies: Vec<String>) -> Result<Vec<String>, ApiError> {
    if studies.len() <= STUDIES_SCANNED_MAX {
        return Ok(studies);
    }
    let reason = format!("the query would scan more than {STUDIES_SCANNED_MAX} studies");
    Err(ApiError::new(ErrorCode::QueryLimit, reason))
}

fn is_patient_level(tag: dicom_core::Tag) -> bool {
    schema_dicom::attribute_level(tag) == Some(Level::Patient)
}
