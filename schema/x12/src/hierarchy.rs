//! Parent-child relationships of HL (hierarchical level) loops.

use std::collections::BTreeMap;

use crate::find::split_loops;
use crate::segment::Segment;

/// One hierarchical level: a payer, provider, subscriber, patient, event or service.
pub(crate) struct Level<'a> {
    /// The hierarchical level code, such as `20` or `22`.
    pub(crate) code: &'a str,
    /// The segments from this HL up to the next HL.
    pub(crate) segments: &'a [Segment<'a>],
    parent: Option<usize>,
    /// Whether the level has child levels.
    pub(crate) has_children: bool,
}

/// The levels of a transaction.
pub(crate) struct Hierarchy<'a> {
    /// The segments before the first level, excluding ST.
    pub(crate) head: &'a [Segment<'a>],
    pub(crate) levels: Vec<Level<'a>>,
}

impl<'a> Hierarchy<'a> {
    /// Builds the hierarchy. A level's parent is the level named in HL02 or, if that is missing,
    /// the most recent level that can be its parent.
    pub(crate) fn new(segments: &'a [Segment<'a>]) -> Self {
        let (head, found) = split_loops(segments, |segment| segment.name() == "HL");
        let mut levels: Vec<Level<'a>> = Vec::with_capacity(found.len());
        let mut numbers: BTreeMap<&str, usize> = BTreeMap::new();
        let mut last: BTreeMap<u8, usize> = BTreeMap::new();
        for segments in found {
            let Some(hl) = segments.first() else { continue };
            let code = hl.at(3);
            let depth = depth(code);
            let declared_parent = numbers.get(hl.at(2)).copied();
            let is_above =
                |at: &usize| levels.get(*at).is_some_and(|level| self::depth(level.code) < depth);
            let parent = declared_parent.filter(is_above);
            let parent = parent.or_else(|| last.range(..depth).map(|(_, at)| *at).max());
            if let Some(above) = parent.and_then(|at| levels.get_mut(at)) {
                above.has_children = true;
            }
            numbers.insert(hl.at(1), levels.len());
            last.insert(depth, levels.len());
            levels.push(Level { code, segments, parent, has_children: false });
        }
        Self { head: head.get(1..).unwrap_or_default(), levels }
    }

    /// Returns the ancestors of a level, starting at the root.
    pub(crate) fn ancestors(&self, level: &Level<'a>) -> Vec<&Level<'a>> {
        let mut found = Vec::new();
        let mut parent = level.parent;
        // A parent always precedes its child, so the loop terminates.
        while let Some(above) = parent.and_then(|at| self.levels.get(at)) {
            found.push(above);
            parent = above.parent;
        }
        found.reverse();
        found
    }
}

/// Returns the nesting depth of a level code, in the order payer, receiver or provider, subscriber,
/// patient, event, service.
fn depth(code: &str) -> u8 {
    match code {
        "20" => 0,
        "21" => 1,
        "19" => 2,
        "22" => 3,
        "23" | "PT" => 4,
        "EV" => 5,
        _ => 6,
    }
}
