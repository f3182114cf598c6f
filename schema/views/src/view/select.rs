//! The compiled form of a select.

use super::{Expression, Row};

/// A compiled select. Its rows contain its own columns followed by those of its nested selects and
/// unions, in order.
#[derive(Debug, Clone)]
pub(super) struct Select {
    pub(super) origin: Origin,
    pub(super) cells: Vec<Cell>,
    pub(super) parts: Vec<Part>,
}

/// The items over which a select iterates.
#[derive(Debug, Clone)]
pub(super) enum Origin {
    /// The current item of the enclosing select.
    Same,
    Each(Expression),
    /// Each item, or the given row if there are no items.
    EachOr(Expression, Row),
    /// The items found by applying the paths recursively.
    Repeat(Vec<Expression>),
}

/// A nested select or union, which is joined with the columns of a select.
#[derive(Debug, Clone)]
pub(super) enum Part {
    Select(Select),
    /// The concatenated rows of several selects with the same columns.
    Union(Vec<Select>),
}

/// One value of a row.
#[derive(Debug, Clone)]
pub(super) struct Cell {
    /// The index of its column in the view.
    pub(super) column: usize,
    pub(super) source: Source,
}

/// Where a value comes from.
#[derive(Debug, Clone)]
pub(super) enum Source {
    /// `%rowIndex`
    Index,
    Path(Expression),
    /// A path that yields a resource key (`Type/id`). The column contains only the id.
    Key(Expression),
    /// A path that ends in `join()`. For empty input, SQL on FHIR returns an empty string, whereas
    /// `FHIRPath` returns an empty collection.
    Join(Expression),
}
