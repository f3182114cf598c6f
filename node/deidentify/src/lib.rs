//! De-identification of FHIR resources and DICOM files. Implements the HIPAA Safe Harbor method, 45
//! CFR 164.514(b)(2), and a date-shifting mode. Date shifting is *not* Safe Harbor, and each
//! resource and file is labelled accordingly.
//!
//! The crate uses an allowlist. Everything else is removed, including free text, names, identifiers
//! and any element that a later FHIR release adds. The crate has no access to a store, so it cannot
//! leak patient data that it was not given.

mod allowlist;
mod dates;
mod dicom;
mod postal_address;

use std::collections::BTreeMap;
use std::sync::Arc;

use allowlist::{Field, field};
use chrono::NaiveDate;
use dates::Dates;
use schema_env::Rng;
use serde_json::{Map, Value, json};

pub use dicom::{BurnedIn, Image, Refusal};

/// The maximum nesting depth processed. Deeper content is removed.
const DEPTH_MAX: usize = 32;

/// How dates are de-identified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Keep only the year, and remove the birth year of anyone older than 89.
    SafeHarbor,
    /// Keep full dates, shifted by a number of days chosen per patient. This is **not** Safe Harbor
    /// and requires an expert determination, 164.514(b)(1).
    ShiftedDates,
}

/// One de-identified export. Replacement IDs are random, not derived from the originals. They are
/// consistent within the export, so references between resources remain valid. The ID mapping is
/// discarded with the export.
pub struct Export {
    mode: Mode,
    today: NaiveDate,
    rng: Arc<dyn Rng>,
    ids: BTreeMap<String, String>,
    /// Maps each `fullUrl` in a bundle to its `Type/id`.
    addresses: BTreeMap<String, String>,
    /// The date shift of each patient, in days.
    shifts: BTreeMap<String, i64>,
}

impl Export {
    /// Creates an export. Ages are calculated as of `today`.
    #[must_use]
    pub fn new(mode: Mode, today: NaiveDate, rng: Arc<dyn Rng>) -> Self {
        Self {
            mode,
            today,
            rng,
            ids: BTreeMap::new(),
            addresses: BTreeMap::new(),
            shifts: BTreeMap::new(),
        }
    }

    /// De-identifies a resource or bundle. Returns `None` if the value is not a resource.
    #[must_use]
    pub fn resource(&mut self, resource: &Value) -> Option<Value> {
        let fields = resource.as_object()?;
        let kind = fields.get("resourceType")?.as_str()?;
        self.record_full_urls(fields);
        let shift_days = self.shift_of(kind, fields);
        let dates = Dates { mode: self.mode, today: self.today, shift_days };
        let mut kept = self.object(fields, &dates, 0);
        kept.insert("resourceType".to_owned(), json!(kind));
        if let Some(id) = fields.get("id").and_then(Value::as_str) {
            kept.insert("id".to_owned(), json!(self.id(kind, id)));
        }
        let code = match self.mode {
            Mode::SafeHarbor => "ANONYED",
            Mode::ShiftedDates => "PSEUDED",
        };
        let system = "http://terminology.hl7.org/CodeSystem/v3-ObservationValue";
        let security = json!({ "security": [{ "system": system, "code": code }] });
        kept.insert("meta".to_owned(), security);
        Some(Value::Object(kept))
    }

    /// Records the `fullUrl` of each entry. Resources in a bundle use it to refer to each other
    /// before they have a permanent URL.
    fn record_full_urls(&mut self, bundle: &Map<String, Value>) {
        for entry in bundle.get("entry").and_then(Value::as_array).into_iter().flatten() {
            let text = |path: &str| entry.pointer(path).and_then(Value::as_str);
            let parts = (text("/fullUrl"), text("/resource/resourceType"), text("/resource/id"));
            if let (Some(address), Some(kind), Some(id)) = parts {
                self.addresses.insert(address.to_owned(), format!("{kind}/{id}"));
            }
        }
    }

    /// Returns the replacement ID of a resource in this export.
    fn id(&mut self, kind: &str, id: &str) -> String {
        let rng = &self.rng;
        let drawn = || format!("{:016x}{:016x}", rng.next_u64(), rng.next_u64());
        self.ids.entry(format!("{kind}/{id}")).or_insert_with(drawn).clone()
    }

    /// Returns the date shift of the patient whom a resource is about.
    fn shift_of(&mut self, kind: &str, fields: &Map<String, Value>) -> i64 {
        let of = |name: &str| {
            let named = fields.get(name)?.get("reference")?.as_str()?;
            Some(self.addresses.get(named).map_or(named, String::as_str).to_owned())
        };
        let own = fields.get("id").and_then(Value::as_str).map(|id| format!("{kind}/{id}"));
        let patient = if kind == "Patient" { own } else { of("subject").or_else(|| of("patient")) };
        patient.map_or(0, |patient| self.shift(patient))
    }

    fn shift(&mut self, patient: String) -> i64 {
        let drawn = i64::try_from(1 + self.rng.next_u64() % 364).unwrap_or(1);
        *self.shifts.entry(patient).or_insert(-drawn)
    }

    fn object(
        &mut self,
        fields: &Map<String, Value>,
        dates: &Dates,
        depth: usize,
    ) -> Map<String, Value> {
        let mut kept = Map::new();
        if depth >= DEPTH_MAX || dates::is_age_over_limit(fields) {
            return kept;
        }
        for (name, value) in fields {
            let value = match field(name) {
                Field::Gone => None,
                Field::Kept => self.nested(value, dates, depth + 1, true),
                Field::Date => dates.value(value),
                Field::Samples => fields.get("dimensions").map(|_| value.clone()),
                Field::Address => Some(postal_address::addresses(value)),
                Field::Reference => self.reference(value),
                Field::Resource => self.resource(value),
                Field::Nested => self.nested(value, dates, depth + 1, false),
            };
            if let Some(value) = value.filter(|value| !is_empty(value)) {
                kept.insert(name.clone(), value);
            }
        }
        kept
    }

    /// De-identifies the content of an element. A string is kept where a code is expected. Where an
    /// object is expected, it is free text and is removed.
    fn nested(
        &mut self,
        value: &Value,
        dates: &Dates,
        depth: usize,
        keeps_text: bool,
    ) -> Option<Value> {
        match value {
            Value::Null => None,
            Value::String(_) => keeps_text.then(|| value.clone()),
            Value::Bool(_) | Value::Number(_) => Some(value.clone()),
            Value::Array(items) if depth < DEPTH_MAX => {
                let kept = |item| self.nested(item, dates, depth + 1, keeps_text);
                let items = items.iter().filter_map(kept);
                Some(Value::Array(items.filter(|item| !is_empty(item)).collect()))
            }
            Value::Array(_) => None,
            Value::Object(fields) if fields.contains_key("resourceType") => self.resource(value),
            Value::Object(fields) => Some(Value::Object(self.object(fields, dates, depth))),
        }
    }

    /// Rewrites a `Type/id` reference for this export. Other references are removed.
    fn reference(&mut self, value: &Value) -> Option<Value> {
        let named = value.as_str()?;
        let named = self.addresses.get(named).map_or(named, String::as_str).to_owned();
        let (kind, id) = named.split_once('/')?;
        let is_plain = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if !is_plain(kind) || id.is_empty() || id.contains('/') {
            return None;
        }
        let id = self.id(kind, id);
        Some(json!(format!("{kind}/{id}")))
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

#[cfg(test)]
#[path = "lib_test.rs"]
mod tests;
