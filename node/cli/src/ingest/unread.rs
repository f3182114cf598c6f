//! Reports the skipped entries of a watched folder or bucket, such as subfolders, symbolic links
//! and temporary files (LOSS-1).

use std::collections::{BTreeMap, BTreeSet};

use super::watch::{FILES_MAX, Stall};
use crate::screen::Screen;

/// The reason why an entry is not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unread {
    Temporary,
    Open,
    Folder,
    Special,
    Key,
}

impl Unread {
    const fn reason(self) -> &'static str {
        match self {
            Self::Temporary => "hidden and temporary files are not read until they are renamed",
            Self::Open => "a file is not read while a process has it open for writing",
            Self::Folder => "subfolders are not read; move their files, or watch them too",
            Self::Special => "symbolic links and special files are not read; copy their content",
            Self::Key => {
                "objects whose key has an empty, `.` or `..` segment or a control character are \
                 not read; rename them"
            }
        }
    }
}

/// The skipped entries of one feed, that is, one watched folder or bucket prefix.
#[derive(Debug, Default)]
pub(super) struct UnreadEntries {
    /// All watched folders and prefixes. A subfolder in this set is read by its own feed.
    watched: BTreeSet<String>,
    /// The entries of the previous poll, and whether each was printed.
    previous: BTreeMap<String, bool>,
}

impl UnreadEntries {
    pub(super) fn new(watched: &BTreeSet<String>) -> Self {
        Self { watched: watched.clone(), previous: BTreeMap::new() }
    }

    /// Prints each entry once, when it is found in a second consecutive poll.
    ///
    /// # Errors
    /// Fails as long as such an entry remains, unless it has a temporary name.
    pub(super) fn report(
        &mut self,
        found: Vec<(String, Unread)>,
        screen: Screen,
    ) -> Result<(), Stall> {
        let (previous, mut result) = (std::mem::take(&mut self.previous), Ok(()));
        for (path, unread) in found.into_iter().take(FILES_MAX) {
            if unread == Unread::Folder && self.watched.contains(&path) {
                continue;
            }
            let was_printed = previous.get(&path);
            if was_printed == Some(&false) {
                screen.note(format!("{path}: skipped: {}", unread.reason()));
            }
            if was_printed.is_some() && unread != Unread::Temporary {
                result = result.and(Err(unread.reason().to_owned()));
            }
            self.previous.insert(path, was_printed.is_some());
        }
        result
    }
}
