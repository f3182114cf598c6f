//! Comma-separated lists of patient keys, as carried in the hidden columns of a plan.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError};

use datafusion::arrow::array::{ArrayRef, AsArray as _};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDFImpl, Signature, Volatility,
};

use crate::fold::Fold;
use crate::limits::PEOPLE_PER_GROUP_MIN;

/// A placeholder for a group so large that a statistic identifies none of its patients.
const MANY: &str = "*";

/// The patients that contribute to a group.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Keys {
    /// Whether the query returns only statistics for the group. If so, the list is replaced by
    /// `MANY` once the group has `PEOPLE_PER_GROUP_MIN` patients.
    is_statistic: bool,
    count: u64,
    list: String,
}

impl Keys {
    pub(super) const fn new(is_statistic: bool) -> Self {
        Self { is_statistic, count: 0, list: String::new() }
    }
}

impl Fold for Keys {
    const NAME: &'static str = "patient_keys";

    fn add(&mut self, text: &str, _: f64) {
        self.merge(text);
    }

    fn merge(&mut self, text: &str) {
        for key in text.split(',').filter(|key| !key.is_empty()) {
            // Only the latest keys are checked for duplicates, because the rows of one patient are
            // mostly adjacent. A long list may therefore have duplicates.
            let mut recent = self.list.rsplit(',').zip(0..PEOPLE_PER_GROUP_MIN);
            if self.is_statistic && self.list == MANY || recent.any(|(known, _)| known == key) {
                continue;
            }
            self.count += 1;
            if self.is_statistic && (key == MANY || self.count >= PEOPLE_PER_GROUP_MIN) {
                MANY.clone_into(&mut self.list);
            } else {
                self.list.extend([if self.list.is_empty() { "" } else { "," }, key]);
            }
        }
    }

    fn text(&self) -> String {
        self.list.clone()
    }

    fn bytes(&self) -> usize {
        self.list.capacity()
    }
}

/// The patients that one query discloses.
#[derive(Debug, Clone, Default)]
pub(crate) struct Patients(Arc<Mutex<BTreeSet<String>>>);

impl Patients {
    /// Adds the keys in hidden columns.
    pub(crate) fn add(&self, columns: &[ArrayRef]) -> Result<()> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for column in columns {
            let lists = cast(column, &DataType::Utf8View)?;
            for key in lists.as_string_view().iter().flatten().flat_map(|list| list.split(',')) {
                if !key.is_empty() && key != MANY && !known.contains(key) {
                    known.insert(key.to_owned());
                }
            }
        }
        Ok(())
    }

    /// Removes and returns all keys.
    pub(crate) fn take(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// A predicate that is always true, and adds the keys of every row to the disclosed patients.
#[derive(Debug)]
pub(super) struct Record {
    patients: Patients,
    signature: Signature,
}

impl Record {
    pub(super) fn new(patients: Patients) -> Self {
        Self { patients, signature: Signature::variadic_any(Volatility::Volatile) }
    }
}

impl PartialEq for Record {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.patients.0, &other.patients.0)
    }
}

impl Eq for Record {}

impl Hash for Record {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.signature.hash(state);
    }
}

impl ScalarUDFImpl for Record {
    fn name(&self) -> &'static str {
        "record_disclosure"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Boolean)
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        self.patients.add(&ColumnarValue::values_to_arrays(&call.args)?)?;
        let all = ScalarValue::Boolean(Some(true)).to_array_of_size(call.number_rows)?;
        Ok(ColumnarValue::Array(all))
    }
}
