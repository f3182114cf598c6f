//! Tracks which patients contribute to a statistic, as long as there are so few that the statistic
//! discloses them (AUD-1).

use std::cell::OnceCell;
use std::sync::Arc;

use crate::limits::GROUP_PATIENTS_MIN;

/// The key of a patient.
pub(crate) type PatientKey = Arc<[u8]>;

/// The patient to whom a row belongs. The key is copied at most once, and only if it is retained.
pub(crate) struct Subject<'a> {
    key: Option<&'a [u8]>,
    shared: OnceCell<PatientKey>,
}

impl<'a> Subject<'a> {
    pub(crate) const fn new(key: Option<&'a [u8]>) -> Self {
        Self { key, shared: OnceCell::new() }
    }

    pub(crate) fn key(&self) -> Option<PatientKey> {
        self.key.map(|key| Arc::clone(self.shared.get_or_init(|| key.into())))
    }
}

/// A set of distinct patients.
#[derive(Debug, Clone)]
pub(crate) enum Members {
    Few(Vec<PatientKey>),
    /// At least [`GROUP_PATIENTS_MIN`] patients.
    Many,
}

impl Members {
    pub(crate) const fn new() -> Self {
        Self::Few(Vec::new())
    }

    pub(crate) fn add(&mut self, subject: &Subject<'_>) {
        if matches!(self, Self::Few(_))
            && let Some(key) = subject.key()
        {
            self.insert(key);
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        match other {
            Self::Few(keys) => keys.into_iter().for_each(|key| self.insert(key)),
            Self::Many => *self = Self::Many,
        }
    }

    /// Returns the patients that the statistic discloses.
    pub(crate) fn disclosed(&self) -> &[PatientKey] {
        match self {
            Self::Few(keys) => keys,
            Self::Many => &[],
        }
    }

    fn insert(&mut self, key: PatientKey) {
        let Self::Few(keys) = self else { return };
        if !keys.contains(&key) {
            keys.push(key);
        }
        if keys.len() >= GROUP_PATIENTS_MIN {
            *self = Self::Many;
        }
    }
}
