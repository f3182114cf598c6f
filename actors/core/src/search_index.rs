//! Search index entries, which find resources by their content. All entries have the same layout,
//! whichever interface the resource arrived through: resource type and parameter, value, sort key
//! and resource id.

use schema_types::phi::Phi;

/// The number of leading characters by which texts are grouped for prefix search.
pub const PREFIX_CHARS: usize = 3;

/// The maximum length of a period in the shortest length class, in microseconds: one day.
const DAY_MICROS: i64 = 86_400_000_000;
/// The length class of the longest bounded periods: about three thousand years.
pub const CLASS_MAX: u8 = 20;
/// The length class of open-ended periods.
pub const CLASS_OPEN_ENDED: u8 = 63;

/// The value of a search index entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchEntryValue {
    /// A code, identifier or reference, matched exactly.
    Whole(Phi<String>),
    /// Normalised text, matched by prefix.
    Word(Phi<String>),
    /// A period that starts at the entry's sort key. Periods of similar length are stored together,
    /// so that those overlapping a given time can be found without reading all earlier periods.
    Period {
        /// The length class; see [`period_class`].
        class: u8,
    },
    /// A number, stored as the entry's sort key.
    Number,
}

/// A search index entry for a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchIndexEntry {
    /// The resource type and search parameter; see [`search_parameter_id`].
    pub by: u32,
    /// The value.
    pub value: SearchEntryValue,
    /// The sort key among entries with this value: usually the resource's start time, in
    /// microseconds since 1970.
    pub order: i64,
    /// The id of the resource.
    pub id: String,
}

/// Returns the number that identifies a resource type's search parameter in index entries (an
/// FNV-1a hash).
#[must_use]
pub const fn search_parameter_id(resource_type: &str, parameter: &str) -> u32 {
    const fn add(mut hash: u32, text: &[u8]) -> u32 {
        let mut at = 0;
        while at < text.len() {
            hash = (hash ^ text[at] as u32).wrapping_mul(16_777_619);
            at += 1;
        }
        hash
    }
    add(add(add(2_166_136_261, resource_type.as_bytes()), b"."), parameter.as_bytes())
}

/// Returns the index bucket ("length class") for a period of this length. Each class covers periods
/// up to twice as long as the previous class.
#[must_use]
pub fn period_class(begin: i64, end: i64) -> u8 {
    if end == i64::MAX {
        return CLASS_OPEN_ENDED;
    }
    let days = end.saturating_sub(begin).saturating_sub(1) / DAY_MICROS;
    let class = u8::try_from(i64::BITS - days.max(0).leading_zeros()).unwrap_or(CLASS_OPEN_ENDED);
    if class > CLASS_MAX { CLASS_OPEN_ENDED } else { class }
}

/// Returns the maximum length of a period in the given class, in microseconds.
#[must_use]
pub fn class_micros_max(class: u8) -> i64 {
    match class {
        0..=CLASS_MAX => DAY_MICROS << class,
        _ => i64::MAX,
    }
}

/// Returns a stable tie-breaker for ordering entries with equal sort keys.
#[must_use]
pub fn tie_breaker(id: &str) -> u64 {
    // FNV-1a hash of the id.
    id.bytes().fold(0xCBF2_9CE4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01B3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_is_no_longer_than_its_class() {
        let begin = 1_000;
        for (days, class) in [(0, 0), (1, 1), (2, 2), (3, 2), (4, 3), (365, 9)] {
            let end = begin + days * DAY_MICROS + 1;
            assert_eq!(period_class(begin, end), class, "{days} days and something");
            assert!(end - begin <= class_micros_max(class));
        }
        assert_eq!(period_class(begin, begin + DAY_MICROS), 0);
        assert_eq!(period_class(begin, i64::MAX), CLASS_OPEN_ENDED);
        assert_eq!(period_class(i64::MIN, begin), CLASS_OPEN_ENDED);
    }

    #[test]
    fn parameter_id_depends_on_type_and_parameter() {
        assert_ne!(
            search_parameter_id("Observation", "code"),
            search_parameter_id("Condition", "code")
        );
        assert_ne!(search_parameter_id("A", "bc"), search_parameter_id("Ab", "c"));
    }
}
