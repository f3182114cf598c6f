//! The counts and modalities of a study, from its instances that are not rejected.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use dicom_dictionary_std::tags;
use schema_dicom::{Attributes, SeriesContent, StudyContent};
use schema_types::ids::{EntityId, TenantId};

use crate::index::{self, StudyRecord};

/// A study as its instances describe it.
pub(crate) struct StudySummary {
    /// Without the series that have no instance left.
    pub(crate) study: StudyContent,
    /// Attributes of each series with its count, which may be zero, by UID.
    pub(crate) series: BTreeMap<String, Attributes>,
    /// The patients whose keys encrypt the rows.
    pub(crate) owners: BTreeSet<EntityId>,
}

/// Counts the instances of a study.
pub(crate) async fn summarize(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    (uid, record): (&str, &StudyRecord),
) -> Result<StudySummary, SubmitError> {
    let mut series: BTreeMap<String, SeriesContent> = BTreeMap::new();
    let (mut classes, mut owners) = (BTreeSet::new(), BTreeSet::new());
    for row in index::series(snapshot, tenant, (uid, None)).await? {
        let attributes = row.record.attributes;
        series.insert(row.uid, SeriesContent { attributes, ..SeriesContent::default() });
        owners.insert(row.owner);
    }
    let rejections = index::rejections(snapshot, tenant, (uid, None)).await?;
    for row in index::stored_instances(snapshot, tenant, (uid, None, None)).await? {
        owners.insert(row.owner);
        if rejections.get(&row.at.instance).is_some_and(|(_, one)| one.reason.hides()) {
            continue;
        }
        let content = series.entry(row.at.series).or_default();
        content.instance_count += 1;
        classes.insert(row.record.attributes.first(tags::SOP_CLASS_UID).to_owned());
        content.instances.push(row.record.attributes);
    }
    owners.extend(rejections.into_values().map(|(owner, _)| owner));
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
    let mut attributes = record.attributes.clone();
    attributes.set(tags::MODALITIES_IN_STUDY, join(modalities.into_iter().collect()));
    attributes.set(tags::SOP_CLASSES_IN_STUDY, join(classes.iter().map(String::as_str).collect()));
    attributes.set(tags::NUMBER_OF_STUDY_RELATED_SERIES, series.len().to_string());
    attributes.set(tags::NUMBER_OF_STUDY_RELATED_INSTANCES, total.to_string());
    let study = StudyContent { attributes, series: series.into_values().collect() };
    Ok(StudySummary { study, series: of_series, owners })
}
