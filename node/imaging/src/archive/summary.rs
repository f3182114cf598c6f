//! Computes the attributes and counts of a study and its series from the instances that are not
//! hidden by a rejection or deletion.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use dicom_dictionary_std::tags;
use schema_dicom::{
    Attributes, Level, RejectionTitle, SeriesContent, StudyContent, attribute_level,
};
use schema_types::ids::{EntityId, TenantId};

use crate::index::{self, InstanceRow, StudyRecord};

/// A study summary derived from its instances.
pub(crate) struct StudySummary {
    /// The study, excluding series that have no instances left.
    pub(crate) study: StudyContent,
    /// The attributes of each series by UID, including its instance count, which may be zero.
    pub(crate) series: BTreeMap<String, Attributes>,
    /// The patients whose keys encrypt the rows.
    pub(crate) owners: BTreeSet<EntityId>,
    /// The instances that should supply their series' attributes, but whose rows do not contain
    /// them (`Context`).
    pub(crate) without_context: Vec<InstanceRow>,
}

/// Ranks an instance. The lowest rank supplies the attributes of its series or study: the latest
/// correction, or else the first instance received. Rejection notes rank last because they repeat
/// the attributes of what they reject.
fn rank(row: &InstanceRow) -> Result<(bool, i64), SubmitError> {
    let is_note = RejectionTitle::of(&row.record.attributes).is_some();
    let is_correction = row.context()?.is_some_and(|context| context.is_correction);
    let at = row.record.received_at;
    Ok((is_note, if is_correction { at.saturating_neg() } else { at }))
}

/// Summarises a study from its visible instances.
pub(crate) async fn summarize(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    uid: &str,
    record: &StudyRecord,
) -> Result<StudySummary, SubmitError> {
    let mut series: BTreeMap<String, SeriesContent> = BTreeMap::new();
    let (mut classes, mut owners) = (BTreeSet::new(), BTreeSet::new());
    for row in index::series(snapshot, tenant, uid, None).await? {
        let attributes = row.record.attributes;
        series.insert(row.uid, SeriesContent { attributes, ..SeriesContent::default() });
        owners.insert(row.owner);
    }
    let rejections = index::rejections(snapshot, tenant, uid, None).await?;
    let mut visible = Vec::new();
    for row in index::stored_instances(
        snapshot,
        tenant,
        index::Uids { study: uid, series: None, instance: None },
    )
    .await?
    {
        owners.insert(row.owner.clone());
        if !index::is_hidden(&rejections, &row.at.instance) {
            visible.push((rank(&row)?, row));
        }
    }
    visible.sort_by_key(|(rank, _)| *rank);
    let (mut attributes, mut without_context) = (record.attributes.clone(), Vec::new());
    for (position, (_, row)) in visible.into_iter().enumerate() {
        let content = series.entry(row.at.series.clone()).or_default();
        content.instance_count += 1;
        classes.insert(row.record.attributes.first(tags::SOP_CLASS_UID).to_owned());
        if content.instance_count > 1 {
            content.instances.push(row.record.attributes);
            continue;
        }
        content.instances.push(row.record.attributes.clone());
        let Some(context) = row.context()? else {
            without_context.push(row);
            continue;
        };
        content.attributes = context.series;
        if position == 0 {
            attributes = attributes.only(|tag| attribute_level(tag) != Some(Level::Study));
            attributes.add(&context.study);
        }
    }
    owners.extend(rejections.into_values().flatten().map(|(owner, _)| owner));
    let number = |attributes: &Attributes| {
        attributes.first(tags::INSTANCE_NUMBER).trim().parse::<i64>().unwrap_or(i64::MAX)
    };
    for content in series.values_mut() {
        content.instances.sort_by_key(number);
        let count = content.instance_count.to_string();
        content.attributes.set(tags::NUMBER_OF_SERIES_RELATED_INSTANCES, count);
    }
    let of_series =
        series.iter().map(|(uid, content)| (uid.clone(), content.attributes.clone())).collect();
    series.retain(|_, content| content.instance_count > 0);
    let total: usize = series.values().map(|series| series.instance_count).sum();
    let modalities: BTreeSet<&str> =
        series.values().map(|series| series.attributes.first(tags::MODALITY)).collect();
    let join = |values: Vec<&str>| {
        values.into_iter().filter(|value| !value.is_empty()).collect::<Vec<_>>().join("\\")
    };
    attributes.set(tags::MODALITIES_IN_STUDY, join(modalities.into_iter().collect()));
    attributes.set(tags::SOP_CLASSES_IN_STUDY, join(classes.iter().map(String::as_str).collect()));
    attributes.set(tags::NUMBER_OF_STUDY_RELATED_SERIES, series.len().to_string());
    attributes.set(tags::NUMBER_OF_STUDY_RELATED_INSTANCES, total.to_string());
    let study = StudyContent { attributes, series: series.into_values().collect() };
    Ok(StudySummary { study, series: of_series, owners, without_context })
}
