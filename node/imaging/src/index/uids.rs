//! The UIDs by which index rows are selected.

/// Selects a study, one of its series, or one instance.
#[derive(Clone, Copy)]
pub(crate) struct Uids<'a> {
    pub(crate) study: &'a str,
    pub(crate) series: Option<&'a str>,
    pub(crate) instance: Option<&'a str>,
}
