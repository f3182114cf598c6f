//! The image index. Each row key ends with the ID of the patient, so the row is encrypted with that
//! patient's key and becomes unreadable when the key is destroyed (KEY-1). The encryption keys of
//! the stored objects are lost with the rows.
//!
//! | index | key after the tenant | value |
//! |---|---|---|
//! | `image-study` | study | [`StudyRecord`] |
//! | `image-series` | study, series | [`SeriesRecord`] |
//! | `image` | study, series, instance | [`InstanceRecord`], [`Context`] |
//! | `image-former` | instance, digest | a replaced version of the instance |
//! | `image-uid` | instance, study | study and series |
//! | `image-found` | attribute, attribute value, study | empty |
//! | `image-day` | study date, study | empty |
//! | `image-rejected` | study, instance, note | [`Rejection`] |
//! | `image-barred` | instance, study | the study, if it rejected the instance as misfiled |
//! | `image-refused` | instance, digest (no patient ID) | [`RefusedFile`] |
//! | `image-news` | study | time of a change that the study record does not reflect yet |

mod context;
mod refile;
mod refusals;
mod rejections;
mod scan;
mod uids;

use std::collections::BTreeSet;

use actors_runtime::SubmitError;
use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use chrono::{Datelike as _, NaiveDate};
use dicom_dictionary_std::tags;
use schema_dicom::Attributes;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::limits::INDEX_ROWS_MAX;
use crate::objects::{ObjectKey, ObjectName};

pub(crate) use context::Context;
pub(crate) use refile::refile;
pub(crate) use refusals::{RefusedFile, refusal_row, refusals};
pub(crate) use rejections::{
    Reason, Rejection, barred_row, barring_studies, clear_rejection, is_hidden, rejection_row,
    rejections,
};
pub(crate) use scan::{IndexedFile, Scan};
pub(crate) use uids::Uids;

const STUDY: &str = "image-study";
const SERIES: &str = "image-series";
const INSTANCE: &str = "image";
const FORMER: &str = "image-former";
const UID: &str = "image-uid";
const BY_ATTRIBUTE: &str = "image-found";
const DAY: &str = "image-day";
const REJECTION: &str = "image-rejected";
const BARRED: &str = "image-barred";
const REFUSED: &str = "image-refused";
const OUTDATED_STUDY: &str = "image-news";

/// Attributes by which studies can be looked up with an exact match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LookupAttribute {
    /// PatientID.
    Patient,
    /// AccessionNumber.
    Accession,
}

impl LookupAttribute {
    const fn number(self) -> u64 {
        match self {
            Self::Patient => 1,
            Self::Accession => 2,
        }
    }
}

/// A study.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StudyRecord {
    /// Patient and study attributes. The counts are as of the last refresh.
    pub(crate) attributes: Attributes,
    /// The ID of the study's ImagingStudy resource.
    pub(crate) resource: String,
    /// The source system that sent the first instance.
    pub(crate) source: String,
    /// The issuer of the patient ID.
    pub(crate) issuer: String,
}

/// A series.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct SeriesRecord {
    pub(crate) attributes: Attributes,
}

/// An instance.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct InstanceRecord {
    pub(crate) attributes: Attributes,
    /// SHA-256 of the file.
    pub(crate) digest: [u8; 32],
    /// Length of the file in bytes.
    pub(crate) length: u64,
    /// Offset of the data set in the file.
    pub(crate) data_set_at: u64,
    /// The transfer syntax of the data set.
    pub(crate) syntax: String,
    /// Decrypts the stored object. The object name is derived from this key and the digest.
    pub(crate) key: ObjectKey,
    /// Time of receipt, in microseconds since 1970.
    pub(crate) received_at: i64,
}

impl InstanceRecord {
    /// Logs that the instance's file is missing or corrupt.
    pub(crate) fn report_lost(&self) {
        let (code, file) = (ErrorCode::DicomFileLost, self.object());
        tracing::error!(%code, ?file, "the file of an image is missing or corrupt");
    }

    /// Returns the object name of the instance's file.
    pub(crate) fn object(&self) -> ObjectName {
        self.key.name(&self.digest)
    }
}

/// The row of a series.
pub(crate) struct SeriesRow {
    pub(crate) owner: EntityId,
    pub(crate) uid: String,
    pub(crate) record: SeriesRecord,
}

/// The row of an instance.
pub(crate) struct InstanceRow {
    pub(crate) owner: EntityId,
    pub(crate) at: Address,
    pub(crate) record: InstanceRecord,
    /// The instance's study and series attributes. They are left encoded because few readers need
    /// them; see [`InstanceRow::context`].
    context: Bytes,
}

/// The UIDs that identify an instance.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Address {
    pub(crate) study: String,
    pub(crate) series: String,
    pub(crate) instance: String,
}

impl Address {
    pub(crate) fn uids(&self) -> Uids<'_> {
        Uids { study: &self.study, series: Some(&self.series), instance: Some(&self.instance) }
    }
}

fn index(name: &str, tenant: &TenantId) -> TupleWriter {
    keys::index(name, tenant.as_str())
}

fn of(writer: TupleWriter, owner: &EntityId) -> Bytes {
    writer.unsigned(u64::from(owner.kind().number())).text(owner.key()).finish()
}

fn corrupt_error(place: &str) -> SubmitError {
    SubmitError::Damaged { place: place.to_owned() }
}

fn decode<T: DeserializeOwned>(value: &[u8]) -> Result<T, SubmitError> {
    postcard::from_bytes(value).map_err(|_| corrupt_error("image index row"))
}

fn set(key: Bytes, value: &impl Serialize) -> Result<Mutation, SubmitError> {
    let value = postcard::to_stdvec(value).map_err(|_| corrupt_error("image index row"))?;
    Ok(Mutation::set(key, value))
}

/// Parses the rest of a key: `texts` strings, followed by the ID of the owning patient.
fn parse(
    tenant: &TenantId,
    rest: &[u8],
    texts: usize,
) -> Result<(Vec<String>, EntityId), SubmitError> {
    let wrong = |_| corrupt_error("image index key");
    let mut reader = TupleReader::new(rest);
    let found: Result<Vec<_>, _> = (0..texts).map(|_| reader.text()).collect();
    let found = found.map_err(wrong)?;
    let kind = u8::try_from(reader.unsigned().map_err(wrong)?).unwrap_or(0);
    let kind = EntityKind::from_number(kind).ok_or_else(|| corrupt_error("image index key"))?;
    let key = reader.text().map_err(wrong)?;
    Ok((found, EntityId::new(tenant.clone(), kind, &key)))
}

/// Reads all rows with a prefix. Exceeding the limit is an error; the result is never truncated
/// (LOSS-1).
async fn all_rows(
    snapshot: &dyn Snapshot,
    prefix: &[u8],
) -> Result<Vec<(Bytes, Bytes)>, SubmitError> {
    let all = RangeQuery::forward(KeyRange::prefix(prefix), INDEX_ROWS_MAX + 1);
    let rows = all.read(snapshot).await?;
    if rows.len() > INDEX_ROWS_MAX {
        return Err(corrupt_error("a study has more index rows than its limit allows"));
    }
    Ok(rows)
}

/// Returns the day number under which a study date is indexed, or 0 if the date is missing or
/// invalid.
pub(crate) fn day_number(date: &str) -> i64 {
    let day = NaiveDate::parse_from_str(&date.trim().replace('.', ""), "%Y%m%d").ok();
    day.map_or(0, |day| i64::from(day.num_days_from_ce()))
}

/// Returns the lookup keys of a study: its date, and the Patient ID and Accession Number as
/// received.
pub(crate) fn lookup_keys(owner: &EntityId, uid: &str, record: &StudyRecord) -> Vec<Bytes> {
    let (tenant, day) = (owner.tenant(), day_number(record.attributes.first(tags::STUDY_DATE)));
    let mut keys = vec![of(index(DAY, tenant).signed(day).text(uid), owner)];
    let found = [
        (LookupAttribute::Patient, record.attributes.first(tags::PATIENT_ID)),
        (LookupAttribute::Accession, record.attributes.first(tags::ACCESSION_NUMBER)),
    ];
    for (by, value) in found.into_iter().filter(|(_, value)| !value.is_empty()) {
        keys.push(of(
            index(BY_ATTRIBUTE, tenant).unsigned(by.number()).text(value).text(uid),
            owner,
        ));
    }
    keys
}

/// Builds the rows of a study.
pub(crate) fn study_rows(
    owner: &EntityId,
    uid: &str,
    record: &StudyRecord,
) -> Result<Vec<Mutation>, SubmitError> {
    let keys = lookup_keys(owner, uid, record).into_iter();
    let lookups = keys.map(|key| Mutation::set(key, Bytes::new()));
    let row = set(of(index(STUDY, owner.tenant()).text(uid), owner), record)?;
    Ok(lookups.chain([row]).collect())
}

/// Returns the key range that contains a study's own row, regardless of the patient.
pub(crate) fn study_range(tenant: &TenantId, uid: &str) -> KeyRange {
    KeyRange::prefix(&index(STUDY, tenant).text(uid).finish())
}

/// Builds the row of a series.
pub(crate) fn series_row(
    owner: &EntityId,
    study: &str,
    series: &str,
    record: &SeriesRecord,
) -> Result<Mutation, SubmitError> {
    set(of(index(SERIES, owner.tenant()).text(study).text(series), owner), record)
}

/// Builds the rows of an instance.
pub(crate) fn instance_rows(
    owner: &EntityId,
    at: &Address,
    record: (&InstanceRecord, &Context),
) -> Result<Vec<Mutation>, SubmitError> {
    let [key, by_uid] = instance_keys(owner, at);
    Ok(vec![set(key, &record)?, set(by_uid, &(&at.study, &at.series))?])
}

/// Clears the rows of an instance that is replaced under another series or patient.
pub(crate) fn clear_instance(owner: &EntityId, at: &Address) -> [Mutation; 2] {
    instance_keys(owner, at).map(Mutation::clear)
}

fn instance_keys(owner: &EntityId, Address { study, series, instance }: &Address) -> [Bytes; 2] {
    let key = index(INSTANCE, owner.tenant()).text(study).text(series).text(instance);
    [of(key, owner), of(index(UID, owner.tenant()).text(instance).text(study), owner)]
}

/// Builds the row that retains the previous version of an instance after a new file with the same
/// UID has replaced it.
pub(crate) fn replaced_version_row(
    owner: &EntityId,
    at: &Address,
    record: &InstanceRecord,
) -> Result<Mutation, SubmitError> {
    let key = index(FORMER, owner.tenant()).text(&at.instance).bytes(&record.digest);
    set(of(key, owner), &(at, record))
}

/// Builds the row that marks a study's counts and ImagingStudy as outdated since `at`.
pub(crate) fn outdated_marker_row(
    owner: &EntityId,
    study: &str,
    at: i64,
) -> Result<Mutation, SubmitError> {
    set(of(index(OUTDATED_STUDY, owner.tenant()).text(study), owner), &at)
}

/// Returns the key range of a study's outdated markers and the mutations that clear them. The range
/// is used for conflict detection, so that a marker written concurrently is not missed.
pub(crate) async fn clear_outdated_markers(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    study: &str,
) -> Result<(Vec<KeyRange>, Vec<Mutation>), SubmitError> {
    let prefix = index(OUTDATED_STUDY, tenant).text(study).finish();
    let marks = all_rows(snapshot, &prefix).await?.into_iter();
    Ok((vec![KeyRange::prefix(&prefix)], marks.map(|(key, _)| Mutation::clear(key)).collect()))
}

/// Returns the time at which a study last changed, if its counts are outdated.
pub(crate) async fn changed_at(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    study: &str,
) -> Result<Option<i64>, SubmitError> {
    let marks = all_rows(snapshot, &index(OUTDATED_STUDY, tenant).text(study).finish()).await?;
    marks.first().map(|(_, value)| decode(value)).transpose()
}

/// Returns the studies of all tenants that are marked as outdated, with the time of each marker.
pub(crate) async fn outdated_studies(
    snapshot: &dyn Snapshot,
    studies_max: usize,
) -> Result<Vec<(EntityId, String, i64)>, SubmitError> {
    let rows =
        RangeQuery::forward(keys::index_range(OUTDATED_STUDY), studies_max).read(snapshot).await?;
    let mut found = Vec::with_capacity(rows.len());
    for (key, value) in rows {
        let (tenant, [study]) = scan::texts(&key)?;
        let start = index(OUTDATED_STUDY, &tenant).finish().len();
        let (_, owner) = parse(&tenant, key.get(start..).unwrap_or_default(), 1)?;
        found.push((owner, study, decode(&value)?));
    }
    Ok(found)
}

/// Reads a study and the ID of its patient.
pub(crate) async fn study(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    uid: &str,
) -> Result<Option<(EntityId, StudyRecord)>, SubmitError> {
    let prefix = index(STUDY, tenant).text(uid).finish();
    let rows = RangeQuery::forward(KeyRange::prefix(&prefix), 1).read(snapshot).await?;
    let Some((key, value)) = rows.first() else { return Ok(None) };
    let (_, owner) = parse(tenant, key.get(prefix.len()..).unwrap_or_default(), 0)?;
    Ok(Some((owner, decode(value)?)))
}

/// Reads all series of a study, or the one with the given UID.
pub(crate) async fn series(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    study: &str,
    series: Option<&str>,
) -> Result<Vec<SeriesRow>, SubmitError> {
    let start = index(SERIES, tenant).text(study).finish();
    let prefix = match series {
        Some(series) => index(SERIES, tenant).text(study).text(series).finish(),
        None => start.clone(),
    };
    let mut found = Vec::new();
    for (key, value) in all_rows(snapshot, &prefix).await? {
        let (texts, owner) = parse(tenant, key.get(start.len()..).unwrap_or_default(), 1)?;
        let uid = texts.into_iter().next().unwrap_or_default();
        found.push(SeriesRow { owner, uid, record: decode(&value)? });
    }
    Ok(found)
}

/// Reads the instances of a study or a series, or a single instance, excluding rejected instances.
pub(crate) async fn instances(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    uids @ Uids { study, instance, .. }: Uids<'_>,
) -> Result<Vec<InstanceRow>, SubmitError> {
    let mut found = stored_instances(snapshot, tenant, uids).await?;
    if !found.is_empty() {
        let rejected = rejections(snapshot, tenant, study, instance).await?;
        found.retain(|row| !is_hidden(&rejected, &row.at.instance));
    }
    Ok(found)
}

/// Like `instances`, but includes rejected instances.
pub(crate) async fn stored_instances(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    Uids { study, series, instance }: Uids<'_>,
) -> Result<Vec<InstanceRow>, SubmitError> {
    let mut prefix = index(INSTANCE, tenant).text(study);
    let start = index(INSTANCE, tenant).finish();
    if let Some(series) = series {
        prefix = prefix.text(series);
        if let Some(instance) = instance {
            prefix = prefix.text(instance);
        }
    }
    let mut found = Vec::new();
    for (key, value) in all_rows(snapshot, &prefix.finish()).await? {
        let (texts, owner) = parse(tenant, key.get(start.len()..).unwrap_or_default(), 3)?;
        let mut texts = texts.into_iter();
        let mut next = || texts.next().unwrap_or_default();
        let at = Address { study: next(), series: next(), instance: next() };
        if instance.is_none_or(|instance| instance == at.instance) {
            found.push(InstanceRow::decode(owner, at, &value)?);
        }
    }
    Ok(found)
}

/// Finds the instance with the UID of `at` in any series of its study, even if it is rejected.
pub(crate) async fn instance_in_study(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    at: &Address,
) -> Result<Option<InstanceRow>, SubmitError> {
    if let Some(row) = stored_instances(snapshot, tenant, at.uids()).await?.pop() {
        return Ok(Some(row));
    }
    for other in addresses(snapshot, tenant, &at.instance).await? {
        if other.study == at.study
            && let Some(row) = stored_instances(snapshot, tenant, other.uids()).await?.pop()
        {
            return Ok(Some(row));
        }
    }
    Ok(None)
}

/// Returns the addresses of the instances with a UID. Keys written by earlier releases contain no
/// study and are never cleared, so an address may be outdated.
pub(crate) async fn addresses(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    instance: &str,
) -> Result<BTreeSet<Address>, SubmitError> {
    let rows = all_rows(snapshot, &index(UID, tenant).text(instance).finish()).await?;
    let addresses = rows.iter().map(|(_, value)| {
        let (study, series) = decode(value)?;
        Ok(Address { study, series, instance: instance.to_owned() })
    });
    addresses.collect()
}

/// Returns the studies that have the given attribute value.
pub(crate) async fn studies_by_attribute(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    by: LookupAttribute,
    value: &str,
    studies_max: usize,
) -> Result<Vec<String>, SubmitError> {
    let prefix = index(BY_ATTRIBUTE, tenant).unsigned(by.number()).text(value).finish();
    texts(snapshot, tenant, &prefix, KeyRange::prefix(&prefix), studies_max).await
}

/// Returns the studies in a date range, latest first.
pub(crate) async fn studies_in_date_range(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    (first, last): (i64, i64),
    studies_max: usize,
) -> Result<Vec<String>, SubmitError> {
    let begin = index(DAY, tenant).signed(first).finish();
    let end = KeyRange::prefix(&index(DAY, tenant).signed(last).finish()).end;
    let rows = RangeQuery::backward(KeyRange { begin, end }, studies_max).read(snapshot).await?;
    let start = index(DAY, tenant).finish();
    let mut found = Vec::with_capacity(rows.len());
    for (key, _) in rows {
        let mut reader = TupleReader::new(key.get(start.len()..).unwrap_or_default());
        let uid = reader.signed().and_then(|_| reader.text());
        found.push(uid.map_err(|_| corrupt_error("image index key"))?);
    }
    Ok(found)
}

async fn texts(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    prefix: &Bytes,
    range: KeyRange,
    rows_max: usize,
) -> Result<Vec<String>, SubmitError> {
    let rows = RangeQuery::forward(range, rows_max).read(snapshot).await?;
    let texts = rows.iter().map(|(key, _)| {
        let (texts, _) = parse(tenant, key.get(prefix.len()..).unwrap_or_default(), 1)?;
        Ok(texts.into_iter().next().unwrap_or_default())
    });
    texts.collect()
}
