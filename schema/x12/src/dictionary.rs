//! The segments and elements of the healthcare transactions, as defined in X12 5010. Those of 4010
//! are the same or shorter.

use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The data type of an element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Any text.
    Text,
    /// A code.
    Code,
    /// A number.
    Number,
    /// A date: `YYYYMMDD` or `YYMMDD`.
    Date,
    /// A time: `HHMM`, optionally with seconds.
    Time,
    /// A composite of several values.
    Composite,
}

/// An element of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Element {
    /// The element's number in the X12 data element dictionary. Empty for composites.
    pub(crate) number: &'static str,
    pub(crate) kind: Kind,
    pub(crate) shortest: usize,
    pub(crate) longest: usize,
    pub(crate) is_required: bool,
}

/// The definition of every segment's elements: number, type, minimum and maximum length, and `!` if
/// required.
const SEGMENTS: &str = include_str!("segments.txt");

/// Every transaction with its segments.
const TRANSACTIONS: &str = include_str!("transactions.txt");

/// The allowed qualifiers (first elements) of each transaction's segments, where the implementation
/// guides list them.
const QUALIFIERS: &str = include_str!("qualifiers.txt");

static SEGMENT_DEFINITIONS: LazyLock<BTreeMap<&str, Vec<Element>>> = LazyLock::new(|| {
    let lines = SEGMENTS.lines().filter_map(|line| line.split_once(' '));
    lines.map(|(name, rest)| (name, rest.split(' ').filter_map(element).collect())).collect()
});

/// Returns the elements of a segment, or `None` if no supported transaction has the segment.
pub(crate) fn elements(name: &str) -> Option<&'static [Element]> {
    SEGMENT_DEFINITIONS.get(name).map(Vec::as_slice)
}

/// Returns the dictionary number of an element, or an empty string if it has none.
pub(crate) fn number(segment: &str, position: usize) -> &'static str {
    let found = elements(segment).and_then(|known| known.get(position.checked_sub(1)?));
    found.map_or("", |element| element.number)
}

/// Parses an element definition such as `1028:AN1-38!`.
fn element(text: &'static str) -> Option<Element> {
    let (number, plain) = text.split_once(':').unwrap_or(("", text));
    let plain = plain.trim_end_matches('!');
    let digits = plain.find(|letter: char| letter.is_ascii_digit()).unwrap_or(plain.len());
    let (kind, lengths) = plain.split_at_checked(digits)?;
    let kind = match kind {
        "AN" => Kind::Text,
        "ID" => Kind::Code,
        "R" | "N" => Kind::Number,
        "DT" => Kind::Date,
        "TM" => Kind::Time,
        _ => Kind::Composite,
    };
    let (shortest, longest) = lengths.split_once('-').unwrap_or(("0", "1000"));
    let (shortest, longest) = (shortest.parse().ok()?, longest.parse().ok()?);
    Some(Element { number, kind, shortest, longest, is_required: text.ends_with('!') })
}

/// Returns whether a qualifier is allowed as the first element of a segment in a transaction.
pub(crate) fn has_qualifier(transaction: &str, segment: &str, qualifier: &str) -> bool {
    let listed = QUALIFIERS.lines().find_map(|line| {
        line.strip_prefix(transaction)?.trim_start().strip_prefix(segment)?.strip_prefix(' ')
    });
    listed.is_none_or(|listed| listed.split(' ').any(|one| one == qualifier))
}

/// Returns the segment names of a transaction, or `None` if the transaction is not supported.
pub(crate) fn segments_of(transaction: &str) -> Option<impl Iterator<Item = &'static str>> {
    let mut lines = TRANSACTIONS.lines().filter_map(|line| line.split_once(' '));
    let (_, names) = lines.find(|(name, _)| *name == transaction)?;
    Some(names.split(' '))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_segment_of_a_transaction_is_described() {
        for line in TRANSACTIONS.lines() {
            for name in line.split(' ').skip(1) {
                assert!(elements(name).is_some_and(|found| !found.is_empty()), "{name}");
            }
        }
        let clm = elements("CLM").unwrap();
        let number = Element {
            number: "1028",
            kind: Kind::Text,
            shortest: 1,
            longest: 38,
            is_required: true,
        };
        assert_eq!(
            (clm.first(), clm.get(4).map(|one| one.kind)),
            (Some(&number), Some(Kind::Composite))
        );
        assert!(has_qualifier("834", "DTP", "348") && has_qualifier("270", "DTP", "999"));
        assert!(!has_qualifier("834", "DTP", "358"));
        assert!(elements("XYZ").is_none() && segments_of("850").is_none());
    }
}
