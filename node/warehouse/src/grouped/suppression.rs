//! Suppresses groups with too few people, and counts them.

use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use datafusion::arrow::array::{Array, AsArray, BooleanArray};
use datafusion::arrow::datatypes::{DataType, Int64Type};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDFImpl, Signature, Volatility,
};

use super::differences::{History, Input, Sketch};

/// A predicate that decides whether a group may be returned. The first argument is the number of
/// people in the group, which must reach the minimum. Other counts must reach the minimum or be 0,
/// and the sketches (hashed summaries of each statistic's input) must pass the differencing check
/// in `History::admit`.
#[derive(Debug)]
pub(super) struct EnoughPeople {
    people_min: i64,
    left_out: Arc<AtomicU64>,
    history: Arc<Mutex<History>>,
    /// For each sketch, the sum over the groups shown so far.
    totals: Mutex<Vec<Sketch>>,
    signature: Signature,
}

impl EnoughPeople {
    pub(super) fn new(
        people_min: i64,
        left_out: Arc<AtomicU64>,
        history: Arc<Mutex<History>>,
    ) -> Self {
        // The function has side effects, so it must not be evaluated twice or in advance.
        let signature = Signature::variadic_any(Volatility::Volatile);
        Self { people_min, left_out, history, totals: Mutex::default(), signature }
    }
}

impl PartialEq for EnoughPeople {
    fn eq(&self, other: &Self) -> bool {
        self.people_min == other.people_min && Arc::ptr_eq(&self.left_out, &other.left_out)
    }
}

impl Eq for EnoughPeople {}

impl Hash for EnoughPeople {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.people_min.hash(state);
    }
}

impl ScalarUDFImpl for EnoughPeople {
    fn name(&self) -> &'static str {
        "enough_people"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Boolean)
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let arguments = ColumnarValue::values_to_arrays(&call.args)?;
        let (sketches, counts): (Vec<_>, Vec<_>) =
            arguments.iter().partition(|one| *one.data_type() == DataType::Utf8View);
        let counts: Option<Vec<_>> =
            counts.iter().map(|one| one.as_primitive_opt::<Int64Type>()).collect();
        let no_counts = || DataFusionError::Plan("counts of people must be integers".into());
        let counts = counts.ok_or_else(no_counts)?;
        let rows = counts.first().map_or(0, |first| first.len());
        let is_enough = |at: usize| {
            let mut people = counts.iter().map(|one| one.value(at));
            people.next().is_some_and(|all| all >= self.people_min)
                && people.all(|of_value| of_value == 0 || of_value >= self.people_min)
        };
        let mut history = self.history.lock().unwrap_or_else(PoisonError::into_inner);
        let mut totals = self.totals.lock().unwrap_or_else(PoisonError::into_inner);
        let people_min = usize::try_from(self.people_min).unwrap_or(usize::MAX);
        let mut is_admitted = |at: usize| {
            let texts = sketches.iter().map(|one| one.as_string_view().value(at));
            let group = texts.flat_map(|text| Input::sketches(text, people_min));
            history.admit(&group.collect::<Vec<_>>(), &mut totals, people_min)
        };
        let kept: BooleanArray =
            (0..rows).map(|at| Some(is_enough(at) && is_admitted(at))).collect();
        for total in &*totals {
            history.remember(total);
        }
        let left_out = u64::try_from(rows - kept.true_count()).unwrap_or_default();
        self.left_out.fetch_add(left_out, Ordering::Relaxed);
        Ok(ColumnarValue::Array(Arc::new(kept)))
    }
}
