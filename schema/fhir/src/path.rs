//! The path of the current value during the traversal of a resource. It is formatted only when a
//! problem is reported.

use std::fmt;

use crate::error::path_name;

/// A path step, linked to its parent.
#[derive(Clone, Copy)]
pub(crate) struct ElementPath<'a> {
    parent: Option<&'a ElementPath<'a>>,
    step: PathStep<'a>,
}

#[derive(Clone, Copy)]
enum PathStep<'a> {
    Name(&'a str),
    Index(usize),
}

impl<'a> ElementPath<'a> {
    pub(crate) const fn root(name: &'a str) -> Self {
        Self { parent: None, step: PathStep::Name(name) }
    }

    pub(crate) const fn child(&'a self, name: &'a str) -> Self {
        Self { parent: Some(self), step: PathStep::Name(name) }
    }

    pub(crate) const fn item(&'a self, index: usize) -> Self {
        Self { parent: Some(self), step: PathStep::Index(index) }
    }
}

impl fmt::Display for ElementPath<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(parent) = self.parent {
            parent.fmt(formatter)?;
        }
        match (self.step, self.parent) {
            (PathStep::Name(name), None) => formatter.write_str(path_name(name)),
            (PathStep::Name(name), Some(_)) => write!(formatter, ".{}", path_name(name)),
            (PathStep::Index(index), _) => write!(formatter, "[{index}]"),
        }
    }
}
