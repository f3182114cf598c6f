//! Segment lookup for rules. A value comes from the resource's own group first, then from the
//! segments that precede all groups and therefore apply to each of them.

use std::collections::BTreeMap;
use std::ops::Range;

use schema_hl7::SegmentName;
use schema_hl7::message::{FieldPart, Segment};

use crate::rule::{Condition, Path, SegmentFilter};

/// Segments by name, in message order within each name.
pub(crate) type Index<'m> = BTreeMap<SegmentName, Vec<Segment<'m>>>;

/// The notes that follow each segment, keyed by that segment's name and sequence number.
pub(crate) type Notes<'m> = BTreeMap<(SegmentName, usize), Vec<Segment<'m>>>;

/// Segments that belong to the preceding segment.
const TRAILING_SEGMENTS: [&str; 2] = ["NTE", "PRT"];

/// The segments in which values are looked up.
#[derive(Clone)]
pub(crate) struct Scope<'s, 'm> {
    pub(crate) group: &'s Index<'m>,
    /// Fallbacks for segments that the group lacks, the nearest first.
    pub(crate) around: Vec<&'s Index<'m>>,
    pub(crate) notes: &'s Notes<'m>,
    /// The segments or repetitions selected by the enclosing list items, the innermost last.
    pub(crate) narrowed: Vec<Narrowed<'m>>,
    /// The index range of the group within the segments.
    pub(crate) range: Range<usize>,
}

/// The segments or field repetition from which the current FHIR list item is built. The item's
/// rules see only these, and not other segments of the same name or other repetitions.
#[derive(Clone)]
pub(crate) enum Narrowed<'m> {
    Segments(SegmentName, Vec<Segment<'m>>),
    Repetition(Segment<'m>, usize, FieldPart<'m>),
}

/// A field, component or subcomponent that a rule's path selected, with its position.
#[derive(Clone, Copy)]
pub(crate) struct FieldMatch<'m> {
    pub(crate) segment: Segment<'m>,
    pub(crate) field: usize,
    pub(crate) part: FieldPart<'m>,
    /// Whether the part is a component, so that its children are subcomponents.
    pub(crate) is_component: bool,
}

impl<'m> FieldMatch<'m> {
    /// Returns a child: a component of a field, or a subcomponent of a component.
    pub(crate) fn piece(&self, number: usize) -> FieldPart<'m> {
        match self.is_component {
            true => self.part.subcomponent(number),
            false => self.part.component(number),
        }
    }

    /// Returns the text of the first component's first subcomponent.
    pub(crate) fn plain(&self) -> String {
        self.piece(1).subcomponent(1).value()
    }
}

/// Collects the notes that follow each segment.
pub(crate) fn notes_of<'m>(segments: &[Segment<'m>]) -> Notes<'m> {
    let (mut notes, mut owner) = (Notes::new(), None);
    for segment in segments {
        let name = segment.name();
        if !TRAILING_SEGMENTS.contains(&name.as_str()) {
            owner = Some((name, segment.sequence()));
        } else if let Some(owner) = owner {
            notes.entry(owner).or_default().push(*segment);
        }
    }
    notes
}

/// Indexes segments by name.
pub(crate) fn index_of<'m>(segments: &[Segment<'m>]) -> Index<'m> {
    let mut index = Index::new();
    for segment in segments {
        index.entry(segment.name()).or_default().push(*segment);
    }
    index
}

/// Splits segments into groups, each of which extends to the start of the next. If a group starts
/// with a segment that is not the first in `begins`, it inherits the earlier `begins` segments from
/// the previous group. This lets several OBR segments share an ORC.
pub(crate) fn groups_of<'m>(
    segments: &[Segment<'m>],
    begins: &[SegmentName],
) -> Vec<(Range<usize>, Vec<Segment<'m>>)> {
    let mut groups: Vec<(Range<usize>, Vec<Segment<'m>>)> = Vec::new();
    let mut seen: Vec<(usize, Segment<'m>)> = Vec::new();
    for (at, segment) in segments.iter().enumerate() {
        let Some(rank) = begins.iter().position(|name| *name == segment.name()) else { continue };
        let is_next = seen.last().is_none_or(|(last, _)| rank <= *last);
        if is_next {
            seen.retain(|(earlier, _)| *earlier < rank);
            if let Some((before, _)) = groups.last_mut() {
                before.end = at;
            }
            groups.push((at..segments.len(), seen.iter().map(|(_, one)| *one).collect()));
        }
        seen.push((rank, *segment));
    }
    groups
}

impl<'m> Scope<'_, 'm> {
    /// Returns the segments that a path selects.
    pub(crate) fn segments(&self, path: &Path) -> Vec<Segment<'m>> {
        let of_name = |name: SegmentName| {
            let narrowed = self.narrowed.iter().rev().find_map(|one| match one {
                Narrowed::Segments(only, segments) if *only == name => Some(segments.as_slice()),
                Narrowed::Repetition(segment, ..) if segment.name() == name => {
                    Some(std::slice::from_ref(segment))
                }
                Narrowed::Segments(..) | Narrowed::Repetition(..) => None,
            });
            let own = narrowed.or_else(|| self.group.get(&name).map(Vec::as_slice));
            let around = || self.around.iter().find_map(|index| index.get(&name));
            own.or_else(|| around().map(Vec::as_slice)).unwrap_or_default()
        };
        let all: Vec<Segment<'m>> = match path.behind {
            Some(owner) => {
                let notes = |owner: &Segment<'m>| {
                    self.notes.get(&(owner.name(), owner.sequence())).into_iter().flatten().copied()
                };
                let behind = of_name(owner).iter().flat_map(notes);
                behind.filter(|segment| segment.name() == path.segment).collect()
            }
            None => of_name(path.segment).to_vec(),
        };
        let Some(pick) = &path.pick else { return all };
        all.into_iter().filter(|segment| pick.matches_segment(segment)).collect()
    }

    /// Returns all non-empty values that a path selects.
    pub(crate) fn find(&self, path: &Path) -> Vec<FieldMatch<'m>> {
        let segments = self.segments(path);
        let mut found = Vec::new();
        for segment in segments {
            let field = path.field;
            if field == 0 {
                let part = segment.field(0);
                found.push(FieldMatch { segment, field, part, is_component: false });
                continue;
            }
            let only = self.narrowed.iter().rev().find_map(|one| match one {
                Narrowed::Repetition(of, number, part) if of.name() == segment.name() => {
                    (*number == field).then_some(*part)
                }
                Narrowed::Repetition(..) | Narrowed::Segments(..) => None,
            });
            let repetitions: Vec<FieldPart<'m>> = match only {
                Some(part) => vec![part],
                None => segment.field(field).repetitions().collect(),
            };
            for part in repetitions {
                let part = if path.component > 0 { part.component(path.component) } else { part };
                let is_component = path.component > 0;
                let part = match path.subcomponent {
                    0 => part,
                    number => part.subcomponent(number),
                };
                if !part.is_empty() && !part.is_null() {
                    found.push(FieldMatch { segment, field, part, is_component });
                }
            }
        }
        found
    }

    /// Returns whether all conditions are met.
    pub(crate) fn satisfies(&self, conditions: &[Condition]) -> bool {
        conditions.iter().all(|condition| {
            let is_met = match condition.path.field {
                0 => !self.segments(&condition.path).is_empty(),
                _ => {
                    let found = self.find(&condition.path);
                    let has = |value: &String| {
                        found.iter().any(|one| one.plain().eq_ignore_ascii_case(value))
                    };
                    match condition.values.is_empty() {
                        true => !found.is_empty(),
                        false => condition.values.iter().any(has),
                    }
                }
            };
            is_met != condition.is_negated
        })
    }

    /// Returns a copy of this scope restricted to the given selection.
    pub(crate) fn narrowed_to(&self, to: Narrowed<'m>) -> Self {
        let mut narrowed = self.clone();
        narrowed.narrowed.push(to);
        narrowed
    }
}

impl SegmentFilter {
    fn matches_segment(&self, segment: &Segment<'_>) -> bool {
        let takes = |part: FieldPart<'_>| {
            let actual = part.component(self.component).value();
            self.values.iter().any(|value| actual.eq_ignore_ascii_case(value))
        };
        segment.field(self.field).repetitions().any(takes)
    }
}
