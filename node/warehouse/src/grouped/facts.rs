//! Tracks the privacy properties (`Facts`) of each column of a subplan, such as whether it
//! identifies a person, and propagates them through expressions.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "unrecognised expressions are treated as unsafe"
)]

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue};
use datafusion::logical_expr::{Expr, LogicalPlan, Operator};
use node_lake::shape::CONTEXT_KEYS;

/// The privacy facts of a column.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Facts {
    /// Whether the column is an identifier of a person or of a person's data, such as an encounter.
    pub(super) is_key: bool,
    /// Whether rows with the same value belong to the same person.
    pub(super) is_of_one: bool,
    /// Whether the column identifies the person that the row is about.
    pub(super) is_person: bool,
    /// Whether the column is a stored non-key value or a linear combination of such values. Other
    /// expressions, such as `CASE`, could isolate one person's value within an aggregate.
    pub(super) is_plain: bool,
}

impl Facts {
    /// The facts of a column that describes no individual.
    pub(super) const OF_GROUPS: Self =
        Self { is_key: false, is_of_one: false, is_person: false, is_plain: true };

    /// Returns the facts of a lake column, based on its name.
    pub(super) fn for_column_name(name: &str) -> Self {
        let is_key = name.ends_with("_key")
            || name == CONTEXT_KEYS
            || name == "id"
            || (name.ends_with("_id") && !name.ends_with("_concept_id"));
        Self {
            is_key,
            is_of_one: ["patient_key", "encounter_key", "person_id"].contains(&name),
            is_person: name == "patient_key",
            is_plain: !is_key,
        }
    }
}

/// A subplan with the facts of its columns.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) plan: LogicalPlan,
    /// The column that identifies the person of each row; `None` if rows are not about individuals.
    pub(super) person: Option<Column>,
    /// The facts of each column, in order.
    pub(super) facts: Vec<Facts>,
}

impl Part {
    pub(super) fn of_groups(plan: LogicalPlan) -> Self {
        let facts = vec![Facts::OF_GROUPS; plan.schema().fields().len()];
        Self { plan, person: None, facts }
    }

    /// Returns the facts of a column. A column outside this subplan is treated as a key.
    pub(super) fn fact(&self, column: &Column) -> Facts {
        let at = self.plan.schema().maybe_index_of_column(column);
        let unknown = Facts { is_key: true, ..Facts::default() };
        at.and_then(|at| self.facts.get(at)).copied().unwrap_or(unknown)
    }

    /// Returns the facts of an expression over this subplan.
    pub(super) fn of(&self, expression: &Expr) -> Facts {
        match as_column(expression) {
            Some(column) => self.fact(column),
            None => Facts { is_plain: self.is_plain(expression), ..Facts::default() },
        }
    }

    /// Returns whether the expression uses a key other than in a null check, an `IN` subquery or an
    /// equality with another key.
    pub(super) fn uses_key(&self, expression: &Expr) -> bool {
        let is_key = |one: &Expr| as_column(one).is_some_and(|column| self.fact(column).is_key);
        match expression {
            Expr::Column(column) => self.fact(column).is_key,
            Expr::OuterReferenceColumn(..) => true,
            Expr::IsNull(inner) | Expr::IsNotNull(inner) if is_key(inner) => false,
            Expr::InSubquery(within) if is_key(&within.expr) => false,
            Expr::BinaryExpr(both)
                if both.op == Operator::Eq && is_key(&both.left) && is_key(&both.right) =>
            {
                false
            }
            other => {
                let mut found = false;
                let visited = other.apply_children(|child| {
                    found |= self.uses_key(child);
                    Ok(if found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
                });
                found || visited.is_err()
            }
        }
    }

    /// Returns whether the expression is a stored non-key value or a linear combination of such
    /// values, so that it cannot isolate one person's contribution.
    pub(super) fn is_plain(&self, expression: &Expr) -> bool {
        match expression {
            Expr::Column(column) => self.fact(column).is_plain,
            Expr::Literal(..) => true,
            Expr::Alias(alias) => self.is_plain(&alias.expr),
            Expr::Negative(inner) => self.is_plain(inner),
            // Only casts that keep the value qualify, because rounding to an integer could be used
            // to select individuals.
            Expr::Cast(cast) if is_exact(cast.field.data_type()) => self.is_plain(&cast.expr),
            Expr::BinaryExpr(both) => match both.op {
                Operator::Plus | Operator::Minus => {
                    self.is_plain(&both.left) && self.is_plain(&both.right)
                }
                Operator::Multiply | Operator::Divide => {
                    self.is_plain(&both.left) && is_constant(&both.right)
                }
                _ => false,
            },
            Expr::ScalarFunction(call) if call.name() == "date_part" => {
                match call.args.as_slice() {
                    [part, time] => is_epoch(part) && self.is_plain(time),
                    _ => false,
                }
            }
            _ => false,
        }
    }
}

fn is_exact(kind: &DataType) -> bool {
    kind.is_floating() || matches!(kind, DataType::Timestamp(..) | DataType::Utf8View)
}

fn is_constant(expression: &Expr) -> bool {
    match expression {
        Expr::Literal(..) => true,
        Expr::Cast(cast) => is_constant(&cast.expr),
        _ => false,
    }
}

fn is_epoch(part: &Expr) -> bool {
    let Expr::Literal(value, _) = part else { return false };
    let (ScalarValue::Utf8(text) | ScalarValue::Utf8View(text) | ScalarValue::LargeUtf8(text)) =
        value
    else {
        return false;
    };
    text.as_deref().is_some_and(|text| text.eq_ignore_ascii_case("epoch"))
}

/// Returns the column that an expression refers to, ignoring aliases.
pub(super) fn as_column(expression: &Expr) -> Option<&Column> {
    match expression {
        Expr::Column(column) => Some(column),
        Expr::Alias(alias) => as_column(&alias.expr),
        _ => None,
    }
}
