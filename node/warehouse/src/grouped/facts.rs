//! What is known of the columns of a part of a plan, and what expressions do with them.

#![expect(clippy::wildcard_enum_match_arm, reason = "what is not known to be harmless is not")]

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue};
use datafusion::logical_expr::{Expr, LogicalPlan, Operator};
use node_lake::shape::CONTEXT_KEYS;

/// What is known of a column.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Facts {
    /// It names somebody or something of somebody.
    pub(super) is_key: bool,
    /// Rows that agree in it are about one person.
    pub(super) is_of_one: bool,
    /// It names the person that a row is about.
    pub(super) is_person: bool,
    /// It is a value as it was measured, or a sum of such values: not one that is chosen so that
    /// only one person counts.
    pub(super) is_plain: bool,
}

impl Facts {
    /// Of a column that tells of no single person.
    pub(super) const OF_GROUPS: Self =
        Self { is_key: false, is_of_one: false, is_person: false, is_plain: true };

    /// Of a column of the lake.
    pub(super) fn named(name: &str) -> Self {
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

/// A part of a plan.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) plan: LogicalPlan,
    /// The column that names whom each row is about; `None`: rows are about nobody alone.
    pub(super) person: Option<Column>,
    /// Of each column, in order.
    pub(super) facts: Vec<Facts>,
}

impl Part {
    pub(super) fn of_groups(plan: LogicalPlan) -> Self {
        let facts = vec![Facts::OF_GROUPS; plan.schema().fields().len()];
        Self { plan, person: None, facts }
    }

    /// What is known of a column; one that is not of this part is taken for a key.
    pub(super) fn fact(&self, column: &Column) -> Facts {
        let at = self.plan.schema().maybe_index_of_column(column);
        let unknown = Facts { is_key: true, ..Facts::default() };
        at.and_then(|at| self.facts.get(at)).copied().unwrap_or(unknown)
    }

    /// What is known of an expression over this part.
    pub(super) fn of(&self, expression: &Expr) -> Facts {
        match bare(expression) {
            Some(column) => self.fact(column),
            None => Facts { is_plain: self.is_plain(expression), ..Facts::default() },
        }
    }

    /// Whether a key does anything but stand for itself or equal another one.
    pub(super) fn uses_key(&self, expression: &Expr) -> bool {
        let is_key = |one: &Expr| bare(one).is_some_and(|column| self.fact(column).is_key);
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
                let looked = other.apply_children(|child| {
                    found |= self.uses_key(child);
                    Ok(if found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
                });
                found || looked.is_err()
            }
        }
    }

    /// Whether a value is one that was measured, or a sum of such: nothing in it can make all but
    /// one person count for nothing.
    pub(super) fn is_plain(&self, expression: &Expr) -> bool {
        match expression {
            Expr::Column(column) => self.fact(column).is_plain,
            Expr::Literal(..) => true,
            Expr::Alias(alias) => self.is_plain(&alias.expr),
            Expr::Negative(inner) => self.is_plain(inner),
            // Rounding to whole numbers would choose.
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

/// The column that an expression is, by whatever name.
pub(super) fn bare(expression: &Expr) -> Option<&Column> {
    match expression {
        Expr::Column(column) => Some(column),
        Expr::Alias(alias) => bare(&alias.expr),
        _ => None,
    }
}
