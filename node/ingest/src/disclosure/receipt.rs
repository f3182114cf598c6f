//! The evidence that a request passed the access check and the audit log (ACC-1).
//!
//! Only `crate::disclosure` can write to a [`Receipt`], and only a sufficient receipt turns the
//! response of a handler into the [`Disclosed`] response that the router sends.

use std::sync::atomic::{AtomicBool, Ordering};

use super::Disclosed;

/// What the successful responses of a route contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Content {
    /// Data of patients. It needs the decision for each patient and the audit record of that.
    PatientData,
    /// The audit log, unfiled input or statistics. It needs the decision for the desk that keeps
    /// it and an audit record.
    Restricted,
    /// The outcome of the caller's own command or earlier request, which was authorised and audited
    /// when it ran.
    Outcome,
    /// Nothing about patients: configuration, sessions, the state of the cluster.
    Operational,
}

/// What has been decided and recorded for one request.
#[derive(Debug, Default)]
pub struct Receipt {
    is_allowed: AtomicBool,
    is_recorded: AtomicBool,
    is_disclosed: AtomicBool,
}

impl Receipt {
    /// Policies allow the caller at a desk.
    pub(super) fn note_allowed(&self) {
        self.is_allowed.store(true, Ordering::Relaxed);
    }

    /// An access to a desk is in the audit log.
    pub(super) fn note_recorded(&self) {
        self.is_recorded.store(true, Ordering::Relaxed);
    }

    /// The decisions for entities are in the audit log.
    pub(super) fn note_disclosed(&self) {
        self.is_disclosed.store(true, Ordering::Relaxed);
    }

    /// The value, if the request did what such content requires.
    pub(crate) fn release<T>(&self, content: Content, value: T) -> Option<Disclosed<T>> {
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
