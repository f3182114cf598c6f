//! Segment lookup by name and qualifier, and splitting of segments into loops.

use crate::segment::Segment;

/// Returns the first segment with the given name.
pub(crate) fn find_by_name<'a>(segments: &'a [Segment<'a>], name: &str) -> Option<&'a Segment<'a>> {
    segments.iter().find(|segment| segment.name() == name)
}

/// Returns the first segment with the given name and qualifier (first element).
pub(crate) fn find<'a>(
    segments: &'a [Segment<'a>],
    name: &str,
    qualifier: &str,
) -> Option<&'a Segment<'a>> {
    segments.iter().find(|segment| segment.is(name, qualifier))
}

/// Returns the value of the REF segment with the given qualifier, or an empty string if there is
/// none.
pub(crate) fn reference<'a>(segments: &'a [Segment<'a>], qualifier: &str) -> &'a str {
    find(segments, "REF", qualifier).map_or("", |segment| segment.at(2))
}

/// Splits segments into loops. Returns the segments before the first loop, and the loops.
pub(crate) fn split_loops<'a>(
    segments: &'a [Segment<'a>],
    begins: impl Fn(&Segment<'a>) -> bool,
) -> (&'a [Segment<'a>], Vec<&'a [Segment<'a>]>) {
    let starts = segments.iter().enumerate().filter(|(_, segment)| begins(segment));
    let mut starts: Vec<usize> = starts.map(|(at, _)| at).collect();
    starts.push(segments.len());
    let slice = |from: usize, to: usize| segments.get(from..to).unwrap_or_default();
    let head = slice(0, starts.first().copied().unwrap_or_default());
    let found = starts.windows(2).map(|pair| match pair {
        [from, to] => slice(*from, *to),
        _ => &[],
    });
    (head, found.collect())
}
