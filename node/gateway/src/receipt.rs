//! The evidence that a request passed the access check and the audit log (ACC-1).
//!
//! Only `crate::disclosure` can write to a [`Receipt`], and only a sufficient receipt turns the
//! response of a handler into the [`Disclosed`] response that the router sends.

use std::sync::atomic::{AtomicBool, Ordering};

/// The kind of data in the successful responses of a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Content {
    /// Patient data. Requires an access decision for each patient, and an audit record of it.
    PatientData,
    /// The audit log, input not filed under a patient, or statistics. Requires an access decision
    /// for the functional area that contains the data, and an audit record.
    Restricted,
    /// The outcome of the caller's own command or earlier request, which was authorised and audited
    /// when it ran.
    Outcome,
    /// No patient data: configuration, sessions or the state of the cluster.
    Operational,
}

/// The authorisation and audit steps that one request has completed.
#[derive(Debug, Default)]
pub struct Receipt {
    is_allowed: AtomicBool,
    is_recorded: AtomicBool,
    is_disclosed: AtomicBool,
}

impl Receipt {
    /// Records that the policies allow the caller to access a functional area.
    pub(crate) fn note_allowed(&self) {
        self.is_allowed.store(true, Ordering::Relaxed);
    }

    /// Records that an access to a functional area is in the audit log.
    pub(crate) fn note_recorded(&self) {
        self.is_recorded.store(true, Ordering::Relaxed);
    }

    /// Records that the per-entity access decisions are in the audit log.
    pub(crate) fn note_disclosed(&self) {
        self.is_disclosed.store(true, Ordering::Relaxed);
    }

    /// Returns the value if the request has completed the steps that this kind of content requires.
    pub fn release<T>(&self, content: Content, value: T) -> Option<Disclosed<T>> {
        let has = |flag: &AtomicBool| flag.load(Ordering::Relaxed);
        let is_sufficient = match content {
            Content::PatientData => has(&self.is_disclosed),
            Content::Restricted => {
                has(&self.is_disclosed) || (has(&self.is_allowed) && has(&self.is_recorded))
            }
            Content::Outcome | Content::Operational => true,
        };
        is_sufficient.then_some(Disclosed(value))
    }
}

/// A value whose disclosure is in the audit log.
#[derive(Debug)]
#[must_use]
pub struct Disclosed<T>(pub(crate) T);

impl<T> Disclosed<T> {
    /// Returns the value.
    pub fn into_inner(self) -> T {
        self.0
    }
}
