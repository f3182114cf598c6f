//! The types of the columns of a view.

use schema_fhir_r4::definitions::{STRUCTURE_URL, TypeKind, type_definition};

/// The type of a column's values, and their JSON representation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnKind {
    /// `true` or `false`.
    Boolean,
    /// A whole number.
    Integer,
    /// A decimal number with its original digits.
    Decimal,
    /// Text. Also used if the type is neither declared nor inferable, in which case numbers are
    /// converted to text.
    Text,
    /// A complete or partial date as text: `1974-12`.
    Date,
    /// A date with or without time, as text.
    DateTime,
    /// An instant with its time zone, as text.
    Instant,
    /// A time of day, as text.
    Time,
    /// Bytes in base64.
    Binary,
    /// An object with elements, such as a `Period`.
    Elements,
}

/// The URL prefix of the `FHIRPath` system types.
const SYSTEM_URL: &str = "http://hl7.org/fhirpath/";

/// Returns the name of the FHIR type that a definition declares, either as a URL or as a bare name.
/// `FHIRPath` system types map to the equivalent FHIR type.
pub(super) fn parse_declared_type(text: &str) -> Option<&'static str> {
    let text = text.strip_prefix(STRUCTURE_URL).or(text.strip_prefix(SYSTEM_URL)).unwrap_or(text);
    if let Some(name) = text.strip_prefix("System.") {
        return system(name);
    }
    let text = text.strip_prefix("FHIR.").unwrap_or(text);
    match text {
        // `integer64` comes from later FHIR versions and has no R4 definition. It is accepted
        // because its values are ordinary integers.
        "integer64" => Some("integer64"),
        "xhtml" => Some("xhtml"),
        _ => type_definition(text).map(|definition| definition.name).or_else(|| system(text)),
    }
}

fn system(name: &str) -> Option<&'static str> {
    Some(match name {
        "Boolean" => "boolean",
        "Integer" | "Long" => "integer",
        "Decimal" => "decimal",
        "String" => "string",
        "Date" => "date",
        "DateTime" => "dateTime",
        "Time" => "time",
        "Quantity" => "Quantity",
        _ => return None,
    })
}

impl ColumnKind {
    /// Returns the column kind for a FHIR type.
    pub(super) fn of(name: &str) -> Self {
        match name {
            "boolean" => Self::Boolean,
            "integer" | "positiveInt" | "unsignedInt" | "integer64" => Self::Integer,
            "decimal" => Self::Decimal,
            "date" => Self::Date,
            "dateTime" => Self::DateTime,
            "instant" => Self::Instant,
            "time" => Self::Time,
            "base64Binary" => Self::Binary,
            "xhtml" => Self::Text,
            _ => match type_definition(name).map(|definition| definition.kind) {
                Some(TypeKind::Complex | TypeKind::Backbone | TypeKind::Resource) => Self::Elements,
                Some(TypeKind::Primitive) | None => Self::Text,
            },
        }
    }

    /// Returns whether a column of this kind accepts values of the other kind.
    pub(super) fn accepts_kind(self, other: Self) -> bool {
        match self {
            Self::Text => other != Self::Elements,
            Self::Decimal => matches!(other, Self::Decimal | Self::Integer),
            Self::Boolean | Self::Integer | Self::Elements => self == other,
            Self::Date | Self::DateTime | Self::Instant | Self::Time | Self::Binary => {
                !matches!(other, Self::Boolean | Self::Integer | Self::Decimal | Self::Elements)
            }
        }
    }
}
