//! Iterates over an encoded data set (PS3.5 chapter 7) without building a tree. Lengths are clamped
//! to the available bytes and sequences are skipped without recursion, so the cost of a crafted
//! file is bounded by its length.

use dicom_core::dictionary::{DataDictionary, DataDictionaryEntry};
use dicom_core::{Tag, VR};
use dicom_dictionary_std::StandardDataDictionary;

use crate::limits::DEPTH_MAX;

const ITEM: Tag = Tag(0xFFFE, 0xE000);
const ITEM_END: Tag = Tag(0xFFFE, 0xE00D);
const SEQUENCE_END: Tag = Tag(0xFFFE, 0xE0DD);
const UNDEFINED: u32 = u32::MAX;

/// The encoding of the elements in a data set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encoding {
    /// Whether each element specifies its value representation (VR).
    pub is_explicit: bool,
    /// Whether numbers are big-endian.
    pub is_big_endian: bool,
}

impl Encoding {
    /// Implicit VR Little Endian, the encoding of commands and of sequences with an unknown VR.
    pub const IMPLICIT: Self = Self { is_explicit: false, is_big_endian: false };
    /// Explicit VR Little Endian.
    pub const EXPLICIT: Self = Self { is_explicit: true, is_big_endian: false };

    /// Reads a 16-bit number.
    #[must_use]
    pub fn short(self, bytes: &[u8]) -> Option<u16> {
        let bytes = bytes.first_chunk::<2>()?;
        Some(if self.is_big_endian {
            u16::from_be_bytes(*bytes)
        } else {
            u16::from_le_bytes(*bytes)
        })
    }

    /// Reads a 32-bit number.
    #[must_use]
    pub fn long(self, bytes: &[u8]) -> Option<u32> {
        let bytes = bytes.first_chunk::<4>()?;
        Some(if self.is_big_endian {
            u32::from_be_bytes(*bytes)
        } else {
            u32::from_le_bytes(*bytes)
        })
    }

    fn tag(self, bytes: &[u8]) -> Option<Tag> {
        Some(Tag(self.short(bytes)?, self.short(bytes.get(2..)?)?))
    }
}

/// One element of a data set.
#[derive(Clone, Copy)]
pub struct Element<'a> {
    /// The tag.
    pub tag: Tag,
    /// The VR from the encoding or, if it is implicit, from the dictionary.
    pub vr: VR,
    /// The value, without its delimitation item.
    pub value: &'a [u8],
    /// Whether the data set is truncated inside this element.
    pub is_cut: bool,
    encoding: Encoding,
}

impl std::fmt::Debug for Element<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { tag, vr, value, is_cut, .. } = self;
        write!(formatter, "Element {{ {tag} {vr:?}, {} bytes, cut: {is_cut} }}", value.len())
    }
}

impl<'a> Element<'a> {
    /// Returns the encoding of the value.
    #[must_use]
    pub const fn encoding(&self) -> Encoding {
        self.encoding
    }

    /// Returns the items of a sequence, each of which is a data set.
    pub fn items(&self) -> impl Iterator<Item = Elements<'a>> + use<'a> {
        let (mut rest, encoding) = (self.value, self.encoding);
        std::iter::from_fn(move || {
            if encoding.tag(rest)? != ITEM {
                return None;
            }
            let (length, after) = (encoding.long(rest.get(4..)?)?, rest.get(8..)?);
            let item;
            (item, rest) = if length == UNDEFINED {
                let (end, next) =
                    end_of(after, encoding, Level::Item).unwrap_or((after.len(), after.len()));
                (after.get(..end)?, after.get(next..)?)
            } else {
                after.split_at(after.len().min(usize::try_from(length).ok()?))
            };
            Some(Elements::new(item, encoding))
        })
    }
}

/// An iterator over the elements of a data set. It stops at the end, or at the first element that
/// cannot be parsed.
#[derive(Clone)]
pub struct Elements<'a> {
    rest: &'a [u8],
    encoding: Encoding,
}

impl std::fmt::Debug for Elements<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Elements {{ {} bytes left }}", self.rest.len())
    }
}

impl<'a> Elements<'a> {
    /// Creates an iterator over the elements in `bytes`.
    #[must_use]
    pub const fn new(bytes: &'a [u8], encoding: Encoding) -> Self {
        Self { rest: bytes, encoding }
    }

    /// Returns the unread bytes. After the last element, these are zero padding or invalid data.
    #[must_use]
    pub const fn rest(&self) -> &'a [u8] {
        self.rest
    }
}

impl<'a> Iterator for Elements<'a> {
    type Item = Element<'a>;

    fn next(&mut self) -> Option<Element<'a>> {
        let head = ElementHeader::read(self.rest, self.encoding)?;
        // Some files are padded with zeros.
        if head.tag.0 == ITEM.0 || (head.tag == Tag(0, 0) && head.length == Some(0)) {
            return None;
        }
        let after = self.rest.get(head.bytes..)?;
        let encoding = head.inner(self.encoding);
        let (length, next, is_cut) = match head.length {
            Some(length) if length > after.len() => (after.len(), after.len(), true),
            Some(length) => (length, length, false),
            None => match end_of(after, encoding, Level::Sequence) {
                Some((end, next)) => (end, next, false),
                None => (after.len(), after.len(), true),
            },
        };
        self.rest = after.get(next..).unwrap_or_default();
        let value = after.get(..length).unwrap_or_default();
        Some(Element { tag: head.tag, vr: head.vr, value, is_cut, encoding })
    }
}

/// The header of an element.
struct ElementHeader {
    tag: Tag,
    vr: VR,
    /// The value length; `None` if it is undefined and the value ends at a delimiter.
    length: Option<usize>,
    /// The length of the header itself.
    bytes: usize,
}

impl ElementHeader {
    fn read(bytes: &[u8], encoding: Encoding) -> Option<Self> {
        let tag = encoding.tag(bytes)?;
        let (first, second) = (bytes.get(4).copied()?, bytes.get(5).copied()?);
        let states_vr = encoding.is_explicit
            && tag.0 != ITEM.0
            && first.is_ascii_uppercase()
            && second.is_ascii_uppercase();
        let (vr, length, head_bytes) = if !states_vr {
            // Some writers fall back to implicit VR for individual elements.
            (vr_of(tag), encoding.long(bytes.get(4..)?)?, 8)
        } else {
            let vr = VR::from_binary([first, second]).unwrap_or(VR::UN);
            if is_long(vr) {
                (vr, encoding.long(bytes.get(8..)?)?, 12)
            } else {
                (vr, u32::from(encoding.short(bytes.get(6..)?)?), 8)
            }
        };
        let length = if length == UNDEFINED { None } else { Some(usize::try_from(length).ok()?) };
        Some(Self { tag, vr, length, bytes: head_bytes })
    }

    /// Returns the encoding of the items in the value. Values with the VR UN use implicit VR.
    fn inner(&self, encoding: Encoding) -> Encoding {
        if self.vr == VR::UN { Encoding::IMPLICIT } else { encoding }
    }
}

/// Returns whether an explicit VR has a 32-bit length field.
pub(crate) const fn is_long(vr: VR) -> bool {
    matches!(
        vr,
        VR::OB
            | VR::OD
            | VR::OF
            | VR::OL
            | VR::OV
            | VR::OW
            | VR::SQ
            | VR::SV
            | VR::UC
            | VR::UN
            | VR::UR
            | VR::UT
            | VR::UV
    )
}

/// Looks up the VR of an attribute in the dictionary.
pub(crate) fn vr_of(tag: Tag) -> VR {
    if tag.1 == 0 {
        return VR::UL;
    }
    let entry = StandardDataDictionary.by_tag(tag);
    entry.map_or(VR::UN, |entry| entry.vr().relaxed())
}

/// A nesting level inside a value of undefined length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Level {
    Sequence,
    Item,
}

/// Returns the end offset of a sequence or item of undefined length, and the offset of the next
/// element.
fn end_of(bytes: &[u8], encoding: Encoding, outermost: Level) -> Option<(usize, usize)> {
    let mut open = vec![(outermost, encoding)];
    let mut at = 0;
    while let Some(&(level, encoding)) = open.last() {
        let rest = bytes.get(at..)?;
        let head = ElementHeader::read(rest, encoding)?;
        let is_end = head.tag == SEQUENCE_END || head.tag == ITEM_END;
        match level {
            _ if is_end => {
                open.pop();
                // A sequence may end without a delimiter for its last item.
                if head.tag == SEQUENCE_END && level == Level::Item {
                    open.pop();
                }
                if open.is_empty() {
                    return Some((at, at + head.bytes));
                }
                at += head.bytes;
                continue;
            }
            Level::Sequence if head.tag != ITEM => return None,
            Level::Sequence | Level::Item => {}
        }
        at = at.checked_add(head.bytes)?;
        match head.length {
            Some(length) => at = at.checked_add(length)?,
            None if open.len() >= DEPTH_MAX => return None,
            None if level == Level::Sequence => open.push((Level::Item, encoding)),
            None => open.push((Level::Sequence, head.inner(encoding))),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags(bytes: &[u8], encoding: Encoding) -> Vec<(Tag, VR, usize, bool)> {
        let elements = Elements::new(bytes, encoding);
        elements.map(|one| (one.tag, one.vr, one.value.len(), one.is_cut)).collect()
    }

    #[test]
    fn elements_are_parsed_in_all_encodings() {
        let study = Tag(0x0020, 0x000D);
        let implicit = b"\x20\0\x0D\0\x04\0\0\x001.2\0";
        assert_eq!(tags(implicit, Encoding::IMPLICIT), [(study, VR::UI, 4, false)]);
        let explicit = b"\x20\0\x0D\0UI\x04\x001.2\0";
        assert_eq!(tags(explicit, Encoding::EXPLICIT), [(study, VR::UI, 4, false)]);
        let big = b"\0\x20\0\x0DUI\0\x041.2\0";
        let encoding = Encoding { is_explicit: true, is_big_endian: true };
        assert_eq!(tags(big, encoding), [(study, VR::UI, 4, false)]);
        assert_eq!(tags(&explicit[..10], Encoding::EXPLICIT), [(study, VR::UI, 2, true)]);
        assert_eq!(tags(&explicit[..7], Encoding::EXPLICIT), []);
    }

    #[test]
    fn a_sequence_of_undefined_length_is_skipped_and_read() {
        let bytes: Vec<u8> = [
            &b"\x08\0\x10\x11SQ\0\0\xFF\xFF\xFF\xFF"[..],
            b"\xFE\xFF\0\xE0\xFF\xFF\xFF\xFF",
            b"\x08\0\x55\x11UI\x02\x001\0",
            // A nested sequence with an unknown VR, in implicit encoding.
            b"\x09\0\x01\x10UN\0\0\xFF\xFF\xFF\xFF",
            b"\xFE\xFF\0\xE0\x0A\0\0\0\x08\0\x60\0\x02\0\0\0CT",
            b"\xFE\xFF\xDD\xE0\0\0\0\0",
            b"\xFE\xFF\x0D\xE0\0\0\0\0",
            b"\xFE\xFF\0\xE0\x0A\0\0\0\x08\0\x55\x11UI\x02\x002\0",
            b"\xFE\xFF\xDD\xE0\0\0\0\0",
            b"\x20\0\x0D\0UI\x02\x003\0",
        ]
        .concat();
        let elements: Vec<_> = Elements::new(&bytes, Encoding::EXPLICIT).collect();
        assert_eq!(elements.len(), 2, "{elements:?}");
        assert_eq!(elements[1].value, b"3\0");
        let items: Vec<Vec<_>> = elements[0].items().map(Iterator::collect).collect();
        assert_eq!(items.len(), 2);
        assert_eq!((items[0][0].value, items[1][0].value), (&b"1\0"[..], &b"2\0"[..]));
        let unknown = items[0][1].items().next().unwrap().next().unwrap();
        assert_eq!((unknown.tag, unknown.vr, unknown.value), (Tag(8, 0x60), VR::CS, &b"CT"[..]));
    }

    #[test]
    fn unterminated_nesting_is_reported_as_truncated() {
        let level = b"\x08\0\x10\x11SQ\0\0\xFF\xFF\xFF\xFF\xFE\xFF\0\xE0\xFF\xFF\xFF\xFF";
        let bytes = level.repeat(100_000);
        let elements: Vec<_> = Elements::new(&bytes, Encoding::EXPLICIT).collect();
        assert_eq!(elements.len(), 1);
        assert!(elements[0].is_cut);
    }

    #[test]
    fn every_prefix_of_a_data_set_can_be_read() {
        let bytes = b"\x08\0\x10\x11SQ\0\0\xFF\xFF\xFF\xFF\xFE\xFF\0\xE0\xFF\xFF\xFF\xFF\x08\0\x55\
            \x11UI\x02\x001\0\xFE\xFF\x0D\xE0\0\0\0\0\xFE\xFF\xDD\xE0\0\0\0\0";
        for length in 0..bytes.len() {
            for element in Elements::new(&bytes[..length], Encoding::EXPLICIT) {
                assert!(element.is_cut, "{length}");
                assert!(element.items().flatten().count() <= 1);
            }
        }
    }
}
