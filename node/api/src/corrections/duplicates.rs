//! Rejects the move of an item (a FHIR resource or observation) that its sender has already sent
//! for the target patient. The two copies have different IDs, because IDs are derived from the
//! patient.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::Event;
use actors_patient::corrections::observation_fingerprint;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::merged;
use schema_types::clinical::ResourceKey;
use serde_json::Value;

use super::changes::Changes;
use super::record::{Item, Record};
use super::{Selection, correction_error, key, reference};

/// The elements that are compared to recognise two copies of an item with a business identifier.
const IDENTITY: [&str; 9] = [
    "identifier",
    "masterIdentifier",
    "code",
    "medicationCodeableConcept",
    "vaccineCode",
    "effectiveDateTime",
    "effectivePeriod",
    "occurrenceDateTime",
    "performedDateTime",
];
/// The elements that depend on the record in which an item is filed. Comparisons ignore them.
const FILING: [&str; 5] = ["id", "meta", "encounter", "subject", "patient"];

/// Returns the error for an item of which the target record already has its own copy, `own`.
pub(super) fn rejection(own: &ResourceKey) -> ApiError {
    correction_error(format!("the target has its own {}: retract the item instead", reference(own)))
}

/// Fails if the target record, or a record merged with it, already has one of the moved items. The
/// entries of a document are exempt, because different documents often contain the same entries.
pub(super) async fn check(
    gateway: &Gateway,
    source: &Record,
    target: &Record,
    selection: &Selection,
    added: &Changes,
) -> Result<(), ApiError> {
    let (mut values, mut by_type) = (BTreeSet::new(), BTreeMap::<&str, Vec<&Value>>::new());
    for (item, _) in &added.written {
        match item.body() {
            None => values.extend([item.fingerprint()]),
            Some(body) if item.is_from_hl7() || selection.items.contains(&item.key) => {
                by_type.entry(&item.key.resource_type).or_default().push(body);
            }
            Some(_) => {}
        }
    }
    let records = merged::records(&*gateway.runtime.snapshot().await?, &target.entity).await?;
    for entity in records.iter().filter(|entity| **entity != source.entity) {
        let mut equal = BTreeSet::new();
        let record = Record::read(gateway, entity, &BTreeSet::new(), &mut |row| {
            for event in &row.events {
                if let Event::ObservationRecorded { observation, .. } = event
                    && values.contains(&observation_fingerprint(observation))
                {
                    equal.insert(key("Observation", observation.id.as_str()));
                }
            }
        })
        .await?;
        for (resource_type, moved) in &by_type {
            let is_moved = |own: &&Item| {
                own.body().is_some_and(|own| moved.iter().any(|body| is_same(body, own)))
            };
            let own = record.items_of_type(gateway, resource_type).await?;
            if let Some(own) = own.iter().find(is_moved) {
                return Err(rejection(&own.key));
            }
        }
        for key in equal {
            let current = record.item(gateway, &key, None).await?;
            if current.is_some_and(|own| values.contains(&own.fingerprint())) {
                return Err(rejection(&key));
            }
        }
    }
    Ok(())
}

/// Compares items that have a business identifier by their identifying elements, and other items by
/// their entire content.
fn is_same(moved: &Value, own: &Value) -> bool {
    let number = moved.get("masterIdentifier").or_else(|| moved.pointer("/identifier/0"));
    let Some(number) = number else {
        let mut names = moved.as_object().into_iter().flat_map(|members| members.keys());
        return names.all(|name| FILING.contains(&name.as_str()) || moved[name] == own[name]);
    };
    let has_same_assigner =
        number.get("system").is_some() || moved["meta"]["source"] == own["meta"]["source"];
    has_same_assigner && IDENTITY.iter().all(|name| moved[name] == own[name])
}
