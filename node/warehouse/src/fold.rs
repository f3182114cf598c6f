//! Internal aggregate functions whose result is a string that describes a group: its patient keys,
//! or a sketch of its values. They are added to plans and cannot be called from a query.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use datafusion::arrow::array::{Array as _, ArrayRef, AsArray as _, BooleanArray, StringViewArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Float64Type};
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, Expr, GroupsAccumulator, Signature,
    Volatility,
};

/// The summary of one group.
pub(crate) trait Fold: Clone + Debug + Eq + Hash + Send + Sync + 'static {
    /// The name of the function in plans.
    const NAME: &'static str;

    /// Adds a row, given its first argument and its second argument (0 if absent).
    fn add(&mut self, text: &str, number: f64);

    /// Merges in a partial summary of other rows, as serialised by [`Fold::text`].
    fn merge(&mut self, text: &str);

    /// The summary as text.
    fn text(&self) -> String;

    /// Returns the number of bytes allocated.
    fn bytes(&self) -> usize;
}

/// Builds a call of the aggregate function, with `empty` as its initial summary. Rows whose first
/// argument is NULL are ignored.
pub(crate) fn call<F: Fold>(empty: F, arguments: Vec<Expr>) -> Expr {
    let signature = Signature::variadic_any(Volatility::Immutable);
    AggregateUDF::from(Function { empty, signature }).call(arguments)
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Function<F> {
    empty: F,
    signature: Signature,
}

impl<F: Fold> AggregateUDFImpl for Function<F> {
    fn name(&self) -> &'static str {
        F::NAME
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Utf8View)
    }

    fn accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(SingleAccumulator(self.empty.clone())))
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(
        &self,
        _: AccumulatorArgs<'_>,
    ) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(Box::new(GroupedAccumulator { empty: self.empty.clone(), groups: Vec::new(), bytes: 0 }))
    }
}

/// Calls `visit` with the row index and the aggregate's two arguments, for each row that passes the
/// filter and whose first argument is not NULL.
fn for_each(
    values: &[ArrayRef],
    filter: Option<&BooleanArray>,
    mut visit: impl FnMut(usize, &str, f64),
) -> Result<()> {
    let missing = || DataFusionError::Internal("a summary has no argument".to_owned());
    let texts = cast(values.first().ok_or_else(missing)?, &DataType::Utf8View)?;
    let number = |column: &ArrayRef| {
        cast(column, &DataType::Float64)
            .or_else(|_| cast(&cast(column, &DataType::Int64)?, &DataType::Float64))
    };
    let numbers = values.get(1).map(number).transpose()?;
    let numbers = numbers.as_ref().map(|column| column.as_primitive::<Float64Type>());
    for (at, text) in texts.as_string_view().iter().enumerate() {
        let is_kept = filter.is_none_or(|filter| filter.is_valid(at) && filter.value(at));
        if let Some(text) = text.filter(|_| is_kept) {
            let number = numbers.filter(|column| column.is_valid(at));
            visit(at, text, number.map_or(0.0, |column| column.value(at)));
        }
    }
    Ok(())
}

fn texts<F: Fold>(groups: &[F]) -> ArrayRef {
    Arc::new(StringViewArray::from_iter_values(groups.iter().map(F::text)))
}

#[derive(Debug)]
struct SingleAccumulator<F>(F);

impl<F: Fold> Accumulator for SingleAccumulator<F> {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for_each(values, None, |_, text, number| self.0.add(text, number))
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        for_each(states, None, |_, text, _| self.0.merge(text))
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Utf8View(Some(self.0.text())))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.0.bytes()
    }
}

struct GroupedAccumulator<F> {
    empty: F,
    groups: Vec<F>,
    /// The sum of [`Fold::bytes`].
    bytes: usize,
}

impl<F: Fold> GroupedAccumulator<F> {
    fn change(&mut self, group: usize, change: impl FnOnce(&mut F)) {
        let fold = &mut self.groups[group];
        self.bytes -= fold.bytes();
        change(fold);
        self.bytes += fold.bytes();
    }
}

impl<F: Fold> GroupsAccumulator for GroupedAccumulator<F> {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        group_count: usize,
    ) -> Result<()> {
        self.groups.resize(group_count, self.empty.clone());
        for_each(values, filter, |at, text, number| {
            self.change(groups[at], |fold| fold.add(text, number));
        })
    }

    fn merge_batch(
        &mut self,
        states: &[ArrayRef],
        groups: &[usize],
        group_count: usize,
    ) -> Result<()> {
        self.groups.resize(group_count, self.empty.clone());
        for_each(states, None, |at, text, _| self.change(groups[at], |fold| fold.merge(text)))
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let groups = emit_to.take_needed(&mut self.groups);
        self.bytes -= groups.iter().map(F::bytes).sum::<usize>();
        Ok(texts(&groups))
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.evaluate(emit_to)?])
    }

    fn convert_to_state(
        &self,
        values: &[ArrayRef],
        filter: Option<&BooleanArray>,
    ) -> Result<Vec<ArrayRef>> {
        let mut rows = vec![self.empty.clone(); values.first().map_or(0, |column| column.len())];
        for_each(values, filter, |at, text, number| rows[at].add(text, number))?;
        Ok(vec![texts(&rows)])
    }

    fn size(&self) -> usize {
        self.groups.capacity() * size_of::<F>() + self.bytes
    }
}
