//! Query parameters: QPD, the page size (RCP) and the continuation pointer (DSC).

use schema_hl7::Message;
use schema_hl7::message::{FieldPart, Segment};
use schema_types::error_code::ErrorCode;

use super::response::QueryRejection;

/// The default and maximum number of patients or vaccinations in one response.
pub(super) const RESPONSE_RECORDS_MAX: usize = 100;

/// An identifier with its assigning authority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct QueriedIdentifier {
    pub(super) value: String,
    /// The namespace and universal id of the assigning authority. Empty matches any authority.
    pub(super) authority: Vec<String>,
}

impl QueriedIdentifier {
    pub(super) fn of(cx: &FieldPart<'_>) -> Self {
        Self { value: cx.component(1).value(), authority: authority(&cx.component(4)) }
    }
}

/// Returns the non-empty names in an HD value.
pub(super) fn authority(part: &FieldPart<'_>) -> Vec<String> {
    let names = [2, 1].map(|number| part.subcomponent(number).value());
    names.into_iter().filter(|name| !name.is_empty()).collect()
}

/// A query by parameter.
pub(super) struct QueryParameters {
    /// QPD-1.1.
    pub(super) name: String,
    /// QPD-3 onwards: each repetition with its components, as text.
    fields: Vec<Vec<Vec<String>>>,
    /// The identifiers in QPD-3 onwards.
    numbers: Vec<Vec<QueriedIdentifier>>,
    /// RCP-2: the page size.
    pub(super) count: Option<usize>,
    /// DSC-1: the continuation pointer from the previous response.
    pub(super) after: String,
}

/// The QPD fields used by the supported queries.
const FIELDS: std::ops::RangeInclusive<usize> = 3..=12;

impl QueryParameters {
    /// Parses a query.
    ///
    /// # Errors
    /// Fails if the query has no QPD segment, or if RCP-2 is not a positive number of records.
    pub(super) fn read(message: &Message) -> Result<Self, QueryRejection> {
        let missing = || QueryRejection::at("QPD", 0, "the query has no QPD");
        let qpd = message.segment("QPD").ok_or_else(missing)?;
        let quantity = message.field("RCP", 2);
        let (stated, unit) = (quantity.component(1).value(), quantity.component(2).value());
        if !matches!(unit.as_str(), "" | "RD") {
            let reason = "the quantity unit must be RD (records)";
            return Err(QueryRejection::at("RCP", 2, reason));
        }
        let count = match stated.as_str() {
            "" => None,
            text => {
                let number = text.parse::<usize>().ok().filter(|number| *number > 0);
                let wrong =
                    || QueryRejection::at("RCP", 2, "the quantity must be a number greater than 0");
                Some(number.ok_or_else(wrong)?.min(RESPONSE_RECORDS_MAX))
            }
        };
        Ok(Self {
            name: qpd.field(1).component(1).value(),
            fields: FIELDS.map(|number| repetitions(&qpd, number)).collect(),
            numbers: FIELDS.map(|number| numbers(&qpd, number)).collect(),
            count,
            after: message.field("DSC", 1).value(),
        })
    }

    /// Returns the repetitions of a QPD field, each split into components.
    pub(super) fn field(&self, number: usize) -> &[Vec<String>] {
        let place = number.checked_sub(*FIELDS.start());
        place.and_then(|place| self.fields.get(place)).map_or(&[], Vec::as_slice)
    }

    /// Returns a component of the first repetition of a field.
    pub(super) fn text(&self, number: usize, component: usize) -> &str {
        let first = self.field(number).first();
        first.and_then(|parts| parts.get(component - 1)).map_or("", String::as_str)
    }

    /// Returns the identifiers in a QPD field. Their values are empty if the field lists only
    /// assigning authorities.
    pub(super) fn numbers(&self, number: usize) -> &[QueriedIdentifier] {
        let place = number.checked_sub(*FIELDS.start());
        place.and_then(|place| self.numbers.get(place)).map_or(&[], Vec::as_slice)
    }
}

fn repetitions(qpd: &Segment<'_>, number: usize) -> Vec<Vec<String>> {
    let field = qpd.field(number);
    if field.is_empty() {
        return Vec::new();
    }
    let parts = |one: FieldPart<'_>| one.components().map(|part| part.value()).collect();
    field.repetitions().map(parts).collect()
}

fn numbers(qpd: &Segment<'_>, number: usize) -> Vec<QueriedIdentifier> {
    let field = qpd.field(number);
    let all = field.repetitions().map(|one| QueriedIdentifier::of(&one));
    all.filter(|one| !(one.value.is_empty() && one.authority.is_empty())).collect()
}

impl QueryRejection {
    /// Creates a rejection for an invalid query field.
    pub(super) fn at(segment: &'static str, field: usize, reason: &str) -> Self {
        let place = Some((segment, field, 1, 0));
        let code = ErrorCode::Hl7DataType;
        Self { status: "AE", code, place, reason: reason.to_owned() }
    }
}
