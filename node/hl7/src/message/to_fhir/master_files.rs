//! Converts messages that have no patient: master files, and periods in which a location or staff
//! member is unavailable. The resources are stored in the directory entities, which hold resources
//! that belong to no patient.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use actors_runtime::SubmitError;
use node_gateway::ids::derived_id;
use node_repository::write::derived::load_directory_resource;
use schema_conversion::parse_draft_link;
use schema_hl7::Hl7Error;
use schema_hl7_to_fhir::MappedResource;
use serde_json::{Map, Value};

use super::json_merge::{fill, overlay};
use super::mapped::with_rewritten_references;
use super::resource_set::{Draft, ReferenceRewrites, references, rename};
use super::{ResourceBuilder, source_timestamp};
use crate::message::read::ReadableMessage;

impl ResourceBuilder<'_> {
    /// Stores the resources of a message without a patient, before it is acknowledged. A duplicate
    /// changes nothing.
    pub(super) async fn store_directory_resources(
        &self,
        reading: &ReadableMessage,
    ) -> Result<(), SubmitError> {
        let header = &reading.header;
        let segments: Vec<_> = reading.message.segments().collect();
        let mapped = self.gateway.limits.hl7_maps.map(
            &header.message_type,
            &header.trigger,
            &segments,
            &self.mapping,
        );
        self.record_skipped(mapped.warnings);
        self.mark_all_read(mapped.read);
        let ids: Vec<String> =
            mapped.resources.iter().map(|one| self.directory_resource_id(one)).collect();
        let renamed = self.directory_links(&mapped.resources, &ids);
        let stated_at = header.sent_at.unwrap_or(self.received_at);
        let mut bodies = Vec::new();
        for (resource, id) in mapped.resources.iter().zip(&ids) {
            let kind = resource.resource_type.as_str();
            let before = load_directory_resource(self.gateway, self.snapshot, kind, id).await?;
            let mut fields = match before.clone().or_else(|| self.registered_resource(kind, id)) {
                Some(Value::Object(fields)) => fields,
                Some(_) | None => Map::new(),
            };
            if source_timestamp::at(&fields).is_some_and(|known| known > stated_at) {
                continue;
            }
            fields.insert("resourceType".to_owned(), Value::from(kind));
            fields.insert("id".to_owned(), Value::from(id.as_str()));
            overlay(
                self,
                &mut fields,
                with_rewritten_references(resource.stated.expose(), &renamed),
            );
            fill(
                self,
                &mut fields,
                with_rewritten_references(resource.defaults.expose(), &renamed),
            );
            source_timestamp::set(&mut fields, stated_at);
            let draft = Draft::over(fields, before, 0);
            if draft.is_changed() {
                bodies.push((resource, Value::Object(draft.body)));
            }
        }
        if self.is_dry_run {
            return Ok(());
        }
        let mut wanted = BTreeSet::new();
        bodies.iter().for_each(|(_, body)| references(body, &mut wanted));
        let renamed = self.ensure_directory_entries(BTreeSet::new(), wanted).await?;
        for (resource, mut body) in bodies {
            rename(&mut body, &renamed);
            match self.writer.create(vec![body]).await {
                Ok(()) => {}
                Err(error) if error.concerns_content() => {
                    let reason = "the segment does not convert to a valid resource and is skipped";
                    self.record_skipped([Hl7Error::data_type(resource.position, reason)]);
                }
                Err(_) => return Err(SubmitError::Precondition),
            }
        }
        Ok(())
    }

    /// Returns the id of the directory resource that a segment refers to, or derives an id from its
    /// number.
    fn directory_resource_id(&self, resource: &MappedResource) -> String {
        let named = resource.is.as_deref().and_then(|reference| reference.split_once('/'));
        if let Some((_, id)) = named {
            return id.to_owned();
        }
        let (kind, facility) =
            (resource.resource_type.as_bytes(), self.mapping.facility.as_bytes());
        let name = resource.names.first().map(|name| name.as_text()).unwrap_or_default();
        derived_id(&[kind, facility, name.as_bytes()])
    }

    fn directory_links(&self, resources: &[MappedResource], ids: &[String]) -> ReferenceRewrites {
        let mut texts = BTreeSet::new();
        for resource in resources {
            resource.stated.expose().values().for_each(|value| references(value, &mut texts));
        }
        let to = |text: &String| {
            let (kind, name) = parse_draft_link(text)?;
            let is_this =
                |one: &MappedResource| one.resource_type == kind && one.names.contains(&name);
            let at = resources.iter().position(is_this)?;
            Some(format!("{kind}/{}", ids.get(at)?))
        };
        let links = texts.into_iter().filter(|text| parse_draft_link(text).is_some());
        links.map(|text| (text.clone(), to(&text))).collect()
    }

    /// Returns the directory resource that was registered from this message's own fields.
    fn registered_resource(&self, kind: &str, id: &str) -> Option<Value> {
        let directory = self.mapping.directory.lock().unwrap_or_else(PoisonError::into_inner);
        directory.get(&format!("{kind}/{id}")).cloned()
    }
}
