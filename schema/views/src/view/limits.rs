//! Limits (LIM-1).

/// The maximum nesting depth of selects.
pub(super) const NESTING_MAX: usize = 16;
/// The maximum number of columns in a view.
pub(super) const COLUMNS_MAX: usize = 1_000;
/// The maximum number of rows per resource, and of items that `repeat` finds in it. The longest
/// questionnaires and claims have a few thousand entries, and sibling selects multiply the row
/// count.
pub(super) const ROWS_MAX: usize = 100_000;
/// The maximum size of one resource's values, in bytes, including copies: a column can repeat an
/// embedded document in every row.
pub(super) const ROW_BYTES_MAX: usize = 64 << 20;
/// The maximum depth of operators and parentheses analysed to infer a column's type. Deeper
/// expressions are treated as text unless their type is declared.
pub(super) const SHAPE_NESTING_MAX: usize = 24;
