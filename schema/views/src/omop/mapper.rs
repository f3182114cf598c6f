//! Maps a resource to rows: dispatch by resource type, and the context that all mappings share.

use std::borrow::Cow;

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime};
use serde_json::Value;

use super::dates::When;
use super::fhir::{identity, identity_of};
use super::keys::Keys;
use super::row::{OmopRow, OmopRowBuilder, Reason, SkippedRow};
use super::vocabulary::{NoVocabulary, Vocabulary};
use super::{allergy, drugs, findings, observations, people, places, visits};

/// Maps resources to rows. It is stateless, so equal resources produce equal rows.
#[derive(Clone)]
pub struct Mapper {
    keys: Keys,
}

/// Additional inputs for mapping a resource. [`Context::default`] is empty, which is enough to
/// produce rows; each field that is set improves them.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The site's vocabularies.
    pub vocabulary: &'a dyn Vocabulary,
    /// Resolves other resources, such as the drug of a prescription or the encounter of an undated
    /// diagnosis.
    pub resources: &'a dyn Resources,
    /// The extraction date, used as the end date of ongoing encounters.
    pub extracted_on: Option<NaiveDate>,
    /// Converts a time to the site's local time. OMOP has no time zones, so all rows must use the
    /// same one. If unset, times are used as written, which is correct if all sources write local
    /// time.
    pub local: Option<&'a dyn Fn(DateTime<FixedOffset>) -> NaiveDateTime>,
}

/// Finds resources by reference.
pub trait Resources {
    /// Resolves a reference as written: `Encounter/1`, `urn:uuid:…` or `Practitioner?identifier=…`.
    fn find(&self, reference: &str) -> Option<Cow<'_, Value>>;
}

struct NoResources;

impl Resources for NoResources {
    fn find(&self, _reference: &str) -> Option<Cow<'_, Value>> {
        None
    }
}

impl Default for Context<'_> {
    fn default() -> Self {
        Self { vocabulary: &NoVocabulary, resources: &NoResources, extracted_on: None, local: None }
    }
}

/// The result of mapping a resource.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Mapped {
    /// The generated rows.
    pub rows: Vec<OmopRow>,
    /// The rows that were skipped, with the reasons.
    pub left: Vec<SkippedRow>,
}

impl Mapped {
    pub(super) fn add(&mut self, draft: OmopRowBuilder) {
        match draft.finish() {
            Ok(row) => self.rows.push(row),
            Err(left) => self.left.push(left),
        }
    }

    pub(super) fn record_skipped(&mut self, table: &'static str, reason: Reason) {
        self.left.push(SkippedRow { table, reason });
    }
}

impl Mapper {
    /// Creates a mapper that derives ids with the given keys.
    #[must_use]
    pub fn new(keys: Keys) -> Self {
        Self { keys }
    }

    /// Maps a resource to rows. Their ids fit in `bigint`; [`super::Numbers`] renumbers them to fit
    /// in `integer`.
    #[must_use]
    pub fn rows(&self, resource: &Value, context: &Context<'_>) -> Mapped {
        let mut mapped = Mapped::default();
        let work = MappingInput { mapper: self, context, resource };
        let out = &mut mapped;
        match resource["resourceType"].as_str().unwrap_or_default() {
            "Patient" => people::patient(&work, out),
            "Practitioner" => people::practitioner(&work, out),
            "Organization" => places::organization(&work, out),
            "Location" => places::location(&work, out),
            "Encounter" => visits::encounter(&work, out),
            "Condition" => findings::condition(&work, out),
            "Procedure" => findings::procedure(&work, out),
            "DeviceUseStatement" => findings::device_use(&work, out),
            "Device" => findings::device(&work, out),
            "DiagnosticReport" => findings::report(&work, out),
            "AllergyIntolerance" => allergy::allergy(&work, out),
            "Observation" => observations::observation(&work, out),
            "MedicationRequest" => drugs::request(&work, out),
            "MedicationAdministration" => drugs::administration(&work, out),
            "MedicationDispense" => drugs::dispense(&work, out),
            "MedicationStatement" => drugs::statement(&work, out),
            "Immunization" => drugs::immunization(&work, out),
            _ => out.record_skipped("", Reason::NoTable),
        }
        mapped
    }

    /// Returns the table id for a resource's `Type/id`, for example the `person_id` for
    /// `Patient/1`.
    #[must_use]
    pub fn id(&self, identity: &str) -> i64 {
        self.keys.id(identity)
    }
}

/// The resource being mapped, with its mapper and context.
pub(super) struct MappingInput<'a> {
    pub(super) mapper: &'a Mapper,
    pub(super) context: &'a Context<'a>,
    pub(super) resource: &'a Value,
}

impl MappingInput<'_> {
    /// The id of the resource.
    pub(super) fn id(&self) -> Option<i64> {
        identity_of(self.resource).map(|identity| self.mapper.id(&identity))
    }

    /// Returns the id of a reference's target, if it has the given type.
    pub(super) fn id_of(&self, reference: &Value, kind: &str) -> Option<i64> {
        identity(reference, kind, self.context).map(|identity| self.mapper.id(&identity))
    }

    pub(super) fn when(&self, value: &Value) -> Option<When> {
        When::read(value.as_str()?, self.context.local)
    }
}
