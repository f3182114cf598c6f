//! The allowlist of FHIR element names. An element that is not listed is removed with all its
//! content. Some are listed only so that their children can be examined.

/// The de-identification action for an element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Field {
    /// Remove the element.
    Gone,
    /// Keep the element: a code, number or unit.
    Kept,
    /// A date: reduce it to the year or shift it.
    Date,
    /// Keep the data of a sampled signal. Elsewhere, an element with this name is an attachment and
    /// is removed.
    Samples,
    /// Addresses: keep only the state and part of the postal code.
    Address,
    /// A reference of the form `Type/id`.
    Reference,
    /// An embedded resource.
    Resource,
    /// An object or a list of objects: process its children.
    Nested,
}

/// The elements that are kept: codes from fixed sets, numbers and units.
const KEPT: [&str; 42] = [
    "abatementAge",
    "active",
    "category",
    "class",
    "clinicalStatus",
    "code",
    "comparator",
    "criticality",
    "currency",
    "deceasedBoolean",
    "denominator",
    "dimensions",
    "factor",
    "gender",
    "high",
    "intent",
    "interpretation",
    "kind",
    "low",
    "lowerLimit",
    "method",
    "mode",
    "numerator",
    "origin",
    "period",
    "priority",
    "rank",
    "sequence",
    "severity",
    "status",
    "system",
    "total",
    "type",
    "unit",
    "upperLimit",
    "use",
    "valueBoolean",
    "valueInteger",
    "verificationStatus",
    "version",
    "repeat",
    "interval",
];

/// The elements whose children are examined because they may contain codes. Text directly under
/// these names is removed.
const NESTED: [&str; 42] = [
    // A string with this name is an identifier, for example of a plan or a device.
    "value",
    "activity",
    "bodySite",
    "coding",
    "component",
    "diagnosis",
    "dosage",
    "dosageInstruction",
    "doseAndRate",
    "doseQuantity",
    "entry",
    "evidence",
    "hospitalization",
    "ingredient",
    "item",
    "itemCodeableConcept",
    "location",
    "maritalStatus",
    "medicationCodeableConcept",
    "participant",
    "reaction",
    "reasonCode",
    "referenceRange",
    "route",
    "serviceType",
    "subject",
    "encounter",
    "patient",
    "performer",
    "author",
    "device",
    "specimen",
    "hasMember",
    "derivedFrom",
    "timing",
    "valueCodeableConcept",
    "valueQuantity",
    "valueSampledData",
    "vaccineCode",
    "stage",
    "summary",
    "manifestation",
];

const DATES: [&str; 18] = [
    "birthDate",
    "abatementDateTime",
    "authoredOn",
    "created",
    "date",
    "deceasedDateTime",
    "effectiveDateTime",
    "end",
    "lastOccurrence",
    "occurrenceDateTime",
    "onset",
    "onsetDateTime",
    "performedDateTime",
    "recordedDate",
    "start",
    "timestamp",
    "valueDateTime",
    "assertedDate",
];

/// Returns the action for an element name.
pub(crate) fn field(name: &str) -> Field {
    match name {
        "data" => Field::Samples,
        "address" => Field::Address,
        "reference" => Field::Reference,
        "resource" | "contained" => Field::Resource,
        _ if DATES.contains(&name) => Field::Date,
        _ if NESTED.contains(&name) => Field::Nested,
        _ if KEPT.contains(&name) => Field::Kept,
        // Periods such as `effectivePeriod` contain dates.
        _ if name.ends_with("Period") => Field::Nested,
        _ => Field::Gone,
    }
}
