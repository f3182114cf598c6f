//! Evaluates a view to produce the rows of one resource.

use std::slice;

use schema_fhir_r4::fhirpath::{Environment, Item, Node};
use serde_json::Value;

use super::cell::{estimated_size, of_column};
use super::constant::borrow_constant;
use super::keys::original;
use super::limits::{ROW_BYTES_MAX, ROWS_MAX};
use super::select::{Cell, Origin, Part, Select, Source};
use super::{Expression, Row, View, ViewError, ViewFault};

pub(super) fn rows(view: &View, resource: &Value) -> Result<Vec<Row>, ViewError> {
    if resource.get("resourceType").and_then(Value::as_str) != Some(view.resource) {
        return Ok(Vec::new());
    }
    let mut environment = Environment::new(resource);
    for (name, value) in &view.constants {
        environment = environment.with_variable(name, vec![borrow_constant(value)]);
    }
    let run = Run { view, environment, bytes: Default::default() };
    let focus = Item::from(Node::resource(resource));
    for filter in &view.filters {
        if !run.matches_filter(filter, &focus)? {
            return Ok(Vec::new());
        }
    }
    run.select(&view.root, &focus, 0)
}

struct Run<'a> {
    view: &'a View,
    environment: Environment<'a>,
    /// The total size, in bytes, of the values produced so far.
    bytes: std::cell::Cell<usize>,
}

impl<'a> Run<'a> {
    fn items(
        &self,
        expression: &Expression,
        focus: &Item<'a>,
        index: usize,
    ) -> Result<Vec<Item<'a>>, ViewError> {
        let focus = slice::from_ref(focus);
        let items = if expression.has_index {
            let index = Item::Integer(i64::try_from(index).unwrap_or(i64::MAX));
            let environment = self.environment.clone().with_variable("rowIndex", vec![index]);
            expression.path.evaluate_from(&environment, focus)
        } else {
            expression.path.evaluate_from(&self.environment, focus)
        };
        items.map_err(|mut fault| {
            fault.position = original(fault.position, &expression.added);
            ViewFault::from(fault).at(&expression.place)
        })
    }

    /// Returns whether a condition is true. An empty result is false.
    fn matches_filter(&self, filter: &Expression, focus: &Item<'a>) -> Result<bool, ViewError> {
        let items = self.items(filter, focus, 0)?;
        match &items[..] {
            [] => Ok(false),
            [item] => match item.value() {
                Some(Item::Boolean(holds)) => Ok(holds),
                _ => Err(ViewFault::NoCondition.at(&filter.place)),
            },
            _ => Err(ViewFault::NoCondition.at(&filter.place)),
        }
    }

    fn select(
        &self,
        select: &Select,
        focus: &Item<'a>,
        index: usize,
    ) -> Result<Vec<Row>, ViewError> {
        let items = match &select.origin {
            Origin::Same => return self.rows_for_item(select, focus, index),
            Origin::Each(path) => self.items(path, focus, index)?,
            Origin::EachOr(path, blank) => {
                let items = self.items(path, focus, index)?;
                if items.is_empty() {
                    return Ok(vec![blank.clone()]);
                }
                items
            }
            Origin::Repeat(paths) => self.traverse_repeat(paths, focus, index)?,
        };
        let mut rows = Vec::new();
        for (index, item) in items.iter().enumerate() {
            rows.extend(self.rows_for_item(select, item, index)?);
            self.check_count(rows.len())?;
        }
        Ok(rows)
    }

    /// Returns all items reachable by applying the paths recursively, in pre-order.
    fn traverse_repeat(
        &self,
        paths: &[Expression],
        focus: &Item<'a>,
        index: usize,
    ) -> Result<Vec<Item<'a>>, ViewError> {
        let (mut found, mut waiting) = (Vec::new(), Vec::new());
        let mut from = focus.clone();
        loop {
            let begin = waiting.len();
            for path in paths {
                waiting.extend(self.items(path, &from, index)?);
            }
            waiting[begin..].reverse();
            self.check_count(found.len() + waiting.len())?;
            let Some(next) = waiting.pop() else { return Ok(found) };
            found.push(next.clone());
            from = next;
        }
    }

    fn value(&self, cell: &Cell, focus: &Item<'a>, index: usize) -> Result<Value, ViewError> {
        let (Source::Path(path) | Source::Key(path) | Source::Join(path)) = &cell.source else {
            return Ok(Value::from(index));
        };
        let mut items = self.items(path, focus, index)?;
        if items.is_empty() && matches!(cell.source, Source::Join(_)) {
            items.push(Item::String("".into()));
        }
        let is_key = matches!(cell.source, Source::Key(_));
        let value = of_column(&items, &self.view.columns[cell.column], is_key);
        value.map_err(|fault| fault.at(&path.place))
    }

    /// Returns the cross join of one item's own columns with the rows of the nested selects and
    /// unions.
    fn rows_for_item(
        &self,
        select: &Select,
        focus: &Item<'a>,
        index: usize,
    ) -> Result<Vec<Row>, ViewError> {
        let mut own = Row::new();
        for cell in &select.cells {
            let value = self.value(cell, focus, index)?;
            self.spend(estimated_size(&value))?;
            own.push(value);
        }
        let mut rows = vec![own];
        for part in &select.parts {
            let found = match part {
                Part::Select(select) => self.select(select, focus, index)?,
                Part::Union(branches) => {
                    let mut found = Vec::new();
                    for branch in branches {
                        found.extend(self.select(branch, focus, index)?);
                        self.check_count(found.len())?;
                    }
                    found
                }
            };
            rows = self.cross_join(rows, found)?;
        }
        Ok(rows)
    }

    fn cross_join(&self, mut rows: Vec<Row>, mut found: Vec<Row>) -> Result<Vec<Row>, ViewError> {
        if let ([row], [other]) = (&mut rows[..], &mut found[..]) {
            row.append(other);
            return Ok(rows);
        }
        self.check_count(rows.len().saturating_mul(found.len()))?;
        let bytes = |rows: &[Row]| rows.iter().flatten().map(estimated_size).sum::<usize>();
        self.spend(bytes(&rows).saturating_mul(found.len()))?;
        self.spend(bytes(&found).saturating_mul(rows.len()))?;
        let pairs = rows.iter().flat_map(|row| found.iter().map(move |other| (row, other)));
        Ok(pairs.map(|(row, other)| row.iter().chain(other).cloned().collect()).collect())
    }

    fn check_count(&self, rows: usize) -> Result<(), ViewError> {
        if rows > ROWS_MAX { Err(ViewFault::TooManyRows(ROWS_MAX).at("")) } else { Ok(()) }
    }

    fn spend(&self, bytes: usize) -> Result<(), ViewError> {
        self.bytes.set(self.bytes.get().saturating_add(bytes));
        if self.bytes.get() > ROW_BYTES_MAX {
            return Err(ViewFault::TooLarge(ROW_BYTES_MAX).at(""));
        }
        Ok(())
    }
}
