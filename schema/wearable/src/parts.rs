//! Splits one person's converted resources into parts that each fit in a transaction.

use std::collections::BTreeMap;

use schema_conversion::{Draft, DraftName, Part, SkippedItem, link, strip_empty_json};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use crate::limits::PART_DRAFTS_MAX;
use crate::person::Owner;
use crate::skipped::SkippedItems;

/// The description of a device.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DeviceInfo {
    pub(crate) name: String,
    pub(crate) manufacturer: String,
    pub(crate) model: String,
    pub(crate) version: String,
}

/// Collects a file's resources for one person.
#[derive(Debug)]
pub(crate) struct PersonPartsBuilder {
    pub(crate) owner: Owner,
    place: String,
    stated_at: Option<Timestamp>,
    devices: BTreeMap<String, Draft>,
    facts: Vec<(Draft, Option<String>)>,
    pub(crate) left: SkippedItems,
    /// The bytes of the file that concern this person. Empty if the entire file does.
    pub(crate) bytes: Vec<u8>,
}

impl PersonPartsBuilder {
    pub(crate) fn new(owner: Owner, place: &str, stated_at: Option<Timestamp>) -> Self {
        Self {
            owner,
            place: place.to_owned(),
            stated_at,
            devices: BTreeMap::new(),
            facts: Vec::new(),
            left: SkippedItems::default(),
            bytes: Vec::new(),
        }
    }

    /// Returns the reference to one of the person's devices, or `None` if the device is not
    /// described.
    pub(crate) fn device(&mut self, maker: &DeviceInfo) -> Option<String> {
        let known = if maker.name.is_empty() { &maker.manufacturer } else { &maker.name };
        if known.is_empty() && maker.model.is_empty() {
            return None;
        }
        // The key excludes the software version, because an update does not make a new device.
        let key = format!("{}|{known}|{}", self.owner.scope, maker.model);
        let name = DraftName::Sender(key.clone());
        let reference = link("Device", &name);
        self.devices.entry(reference.clone()).or_insert_with(|| {
            let versions = Some(json!([{ "value": maker.version }]));
            let resource = json!({
                "resourceType": "Device",
                "manufacturer": maker.manufacturer,
                "deviceName": [{ "name": known, "type": "user-friendly-name" }],
                "modelNumber": maker.model,
                "version": versions.filter(|_| !maker.version.is_empty()),
                "patient": { "reference": self.owner.link },
            });
            Draft::new(name, "device", strip_empty_json(resource))
        });
        Some(reference)
    }

    /// Adds a resource about the person and records which device it references.
    pub(crate) fn push(&mut self, name: &str, place: String, resource: Value) {
        let device = resource.pointer("/device/reference").and_then(Value::as_str);
        let device = device.map(str::to_owned);
        let name = DraftName::Sender(format!("{}|{name}", self.owner.scope));
        self.facts.push((Draft::new(name, place, resource), device));
    }

    pub(crate) fn record_skipped(&mut self, left: SkippedItem) {
        self.left.push(left);
    }

    /// Returns the parts. Skipped items are reported with the first part.
    pub(crate) fn finish(self) -> Vec<Part> {
        let Self { owner, place, stated_at, devices, facts, left, bytes } = self;
        let mut left = left.finish();
        let mut parts = Vec::new();
        let mut facts = facts.into_iter().peekable();
        while facts.peek().is_some() || !left.is_empty() {
            let some: Vec<_> = facts.by_ref().take(PART_DRAFTS_MAX).collect();
            let used =
                |reference: &String| some.iter().any(|(_, of)| of.as_ref() == Some(reference));
            let mut drafts = Vec::with_capacity(some.len() + 2);
            if !some.is_empty() {
                drafts.push(owner.draft.clone());
            }
            let devices = devices.iter().filter(|(reference, _)| used(reference));
            drafts.extend(devices.map(|(_, device)| device.clone()));
            drafts.extend(some.into_iter().map(|(draft, _)| draft));
            let number = parts.len() + 1;
            parts.push(Part {
                place: if number == 1 { place.clone() } else { format!("{place}, part {number}") },
                stated_at,
                drafts,
                left: std::mem::take(&mut left),
                bytes: Phi::new(bytes.clone()),
            });
        }
        parts
    }
}
