//! What messages without a patient say: master files, and times at which a place or somebody of the
//! staff is not available. It belongs to the directories of the site.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use actors_runtime::SubmitError;
use schema_drafts::linked;
use schema_hl7::Hl7Error;
use schema_v2map::MappedResource;
use serde_json::{Map, Value};

use super::made::{Draft, Renamed, fill, overlay, references, rename};
use super::mapped::renamed_in;
use super::{ResourceMaker, stated};
use crate::fhir::derived::{derived_id, listed};
use crate::hl7::read::ReadableMessage;

impl ResourceMaker<'_> {
    /// Stores what a message without a patient makes, before it is acknowledged. The same again
    /// changes nothing.
    pub(super) async fn of_directory(&self, reading: &ReadableMessage) -> Result<(), SubmitError> {
        let header = &reading.header;
        let segments: Vec<_> = reading.message.segments().collect();
        let about = (&*header.message_type, &*header.trigger);
        let mapped = self.gateway.limits.hl7_maps.map(about, &segments, &self.mapping);
        self.leave(mapped.warnings);
        self.mark_all_read(mapped.read);
        let ids: Vec<String> = mapped.resources.iter().map(|one| self.listed_id(one)).collect();
        let renamed = self.listed_links(&mapped.resources, &ids);
        let stated_at = header.sent_at.unwrap_or(self.received_at);
        let mut bodies = Vec::new();
        for (resource, id) in mapped.resources.iter().zip(&ids) {
            let kind = resource.resource_type.as_str();
            let before = listed(self.gateway, self.snapshot, (kind, id)).await?;
            let mut fields = match before.clone().or_else(|| self.noted(kind, id)) {
                Some(Value::Object(fields)) => fields,
                Some(_) | None => Map::new(),
            };
            if stated::at(&fields).is_some_and(|known| known > stated_at) {
                continue;
            }
            fields.insert("resourceType".to_owned(), Value::from(kind));
            fields.insert("id".to_owned(), Value::from(id.as_str()));
            overlay(self, &mut fields, renamed_in(resource.stated.expose(), &renamed));
            fill(self, &mut fields, renamed_in(resource.defaults.expose(), &renamed));
            stated::set(&mut fields, stated_at);
            let draft = Draft::over(fields, (before, 0));
            if draft.is_changed() {
                bodies.push((resource, Value::Object(draft.body)));
            }
        }
        if self.is_rehearsal {
            return Ok(());
        }
        let mut wanted = BTreeSet::new();
        bodies.iter().for_each(|(_, body)| references(body, &mut wanted));
        let renamed = self.settle_directory(BTreeSet::new(), wanted).await?;
        for (resource, mut body) in bodies {
            rename(&mut body, &renamed);
            match self.maker.create(vec![body]).await {
                Ok(()) => {}
                Err(error) if error.concerns_content() => {
                    let reason = "what the segment says makes no valid resource; it is left out";
                    self.leave([Hl7Error::data_type(resource.position, reason)]);
                }
                Err(_) => return Err(SubmitError::Precondition),
            }
        }
        Ok(())
    }

    /// The id of who or what a segment names, or one by its number.
    fn listed_id(&self, resource: &MappedResource) -> String {
        let named = resource.is.as_deref().and_then(|reference| reference.split_once('/'));
        if let Some((_, id)) = named {
            return id.to_owned();
        }
        let (kind, facility) =
            (resource.resource_type.as_bytes(), self.mapping.facility.as_bytes());
        let name = resource.names.first().map(|name| name.as_text()).unwrap_or_default();
        derived_id(&[kind, facility, name.as_bytes()])
    }

    fn listed_links(&self, resources: &[MappedResource], ids: &[String]) -> Renamed {
        let mut texts = BTreeSet::new();
        for resource in resources {
            resource.stated.expose().values().for_each(|value| references(value, &mut texts));
        }
        let to = |text: &String| {
            let (kind, name) = linked(text)?;
            let is_this =
                |one: &MappedResource| one.resource_type == kind && one.names.contains(&name);
            let at = resources.iter().position(is_this)?;
            Some(format!("{kind}/{}", ids.get(at)?))
        };
        let links = texts.into_iter().filter(|text| linked(text).is_some());
        links.map(|text| (text.clone(), to(&text))).collect()
    }

    /// What the message itself says of somebody or something that it names.
    fn noted(&self, kind: &str, id: &str) -> Option<Value> {
        let directory = self.mapping.directory.lock().unwrap_or_else(PoisonError::into_inner);
        directory.get(&format!("{kind}/{id}")).cloned()
    }
}
