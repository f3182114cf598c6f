//! Locates the bytes of a frame: by calculation for native pixel data, or from the fragments and
//! the offset table for encapsulated pixel data (PS3.5 A.4).

use std::ops::Range;

use dicom_core::VR;
use dicom_dictionary_std::tags;
use schema_dicom::{Element, Elements, syntaxes};

use super::form::PixelLayout;
use super::{RenderError, RenderResult};

const ITEM: [u8; 4] = [0xFE, 0xFF, 0x00, 0xE0];
const END: [u8; 4] = [0xFE, 0xFF, 0xDD, 0xE0];
/// The transfer syntax for uncompressed pixel data that is encapsulated in fragments.
const ENCAPSULATED_UNCOMPRESSED: &str = "1.2.840.10008.1.2.1.98";

/// The frames of an instance, as stored.
#[derive(Clone)]
pub struct StoredFrames<'a> {
    pixels: Element<'a>,
    /// The fragments of each frame, or `None` if the pixel data is not encapsulated.
    packed: Option<Vec<Vec<&'a [u8]>>>,
}

impl std::fmt::Debug for StoredFrames<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "StoredFrames {{ packed: {:?} }}", self.packed.as_ref().map(Vec::len))
    }
}

/// Returns whether a transfer syntax encapsulates pixel data in fragments.
#[must_use]
pub fn is_packed(syntax: &str) -> bool {
    let plain = [
        syntaxes::IMPLICIT_LITTLE,
        syntaxes::EXPLICIT_LITTLE,
        syntaxes::EXPLICIT_BIG,
        syntaxes::DEFLATED,
    ];
    !plain.contains(&syntax)
}

impl<'a> StoredFrames<'a> {
    /// Finds the frames of a data set.
    ///
    /// # Errors
    /// Returns [`RenderError`] if there are no frames or their boundaries cannot be determined.
    pub fn find(elements: Elements<'a>, syntax: &str, frames: usize) -> RenderResult<Self> {
        let mut offsets: [&[u8]; 2] = [&[]; 2];
        let mut pixels = None;
        for element in elements {
            match element.tag {
                tags::EXTENDED_OFFSET_TABLE => offsets[0] = element.value,
                tags::EXTENDED_OFFSET_TABLE_LENGTHS => offsets[1] = element.value,
                tags::PIXEL_DATA => pixels = Some(element),
                _ => {}
            }
        }
        let pixels = pixels.ok_or(RenderError::NoPixels)?;
        if !is_packed(syntax) || (syntax == ENCAPSULATED_UNCOMPRESSED && pixels.vr != VR::OB) {
            return Ok(Self { pixels, packed: None });
        }
        if pixels.is_cut {
            return Err(RenderError::Damaged("the pixel data is truncated"));
        }
        let (table, fragments) = fragments(pixels.value)?;
        let packed = by_frame(table, offsets[0], &fragments, frames)?;
        Ok(Self { pixels, packed: Some(packed) })
    }

    /// Returns the number of frames, if the pixel data is encapsulated.
    #[must_use]
    pub fn packed(&self) -> Option<usize> {
        self.packed.as_ref().map(Vec::len)
    }

    /// Returns the bytes of an encapsulated frame, counted from 0, or `None` if the pixel data is
    /// not encapsulated.
    ///
    /// # Errors
    /// Returns [`RenderError::NoFrame`] if the frame does not exist.
    pub fn encapsulated_frame(&self, frame: usize) -> Option<RenderResult<Vec<u8>>> {
        let pieces = self.packed.as_ref()?.get(frame);
        Some(pieces.map(|pieces| pieces.concat()).ok_or(RenderError::NoFrame))
    }

    /// Returns the little-endian bytes of a native (not encapsulated) frame, counted from 0. A
    /// frame of 1-bit samples may start within a byte, and is then shifted to a byte boundary.
    ///
    /// # Errors
    /// Returns [`RenderError`] if the frame does not exist or the pixel data is too short.
    pub fn native_frame(&self, form: &PixelLayout, frame: usize) -> RenderResult<Vec<u8>> {
        if frame >= form.frames {
            return Err(RenderError::NoFrame);
        }
        let samples = form.frame_samples().ok_or(RenderError::NoFrame)?;
        let is_halved = form.photometric == super::Photometric::YbrFull422;
        let samples = if is_halved { samples / 3 * 2 } else { samples };
        let too_short =
            RenderError::Damaged("the pixel data is shorter than the attributes specify");
        let bits = u64::try_from(samples).unwrap_or(u64::MAX) * u64::from(form.bits_allocated);
        let before = bits.checked_mul(u64::try_from(frame).unwrap_or(u64::MAX)).ok_or(too_short)?;
        let byte = |bits: u64| usize::try_from(bits / 8).unwrap_or(usize::MAX);
        let (from, to) = (byte(before), byte((before + bits).next_multiple_of(8)));
        let bytes = self.little_endian(form.bits_allocated, from..to).ok_or(too_short)?;
        let shift = u32::try_from(before % 8).unwrap_or(0);
        if shift > 0 {
            let wanted = usize::try_from(bits.div_ceil(8)).unwrap_or(0);
            let next = bytes.iter().skip(1).chain([&0]);
            let moved = bytes.iter().zip(next);
            let moved = moved.map(|(one, next)| (one >> shift) | next.wrapping_shl(8 - shift));
            return Ok(moved.take(wanted).collect());
        }
        Ok(bytes)
    }

    /// Returns a byte range in little-endian order. Two-byte words are swapped as words regardless
    /// of the sample size (PS3.5, 8.1.1), and a frame may start or end within a word.
    fn little_endian(&self, bits_allocated: u32, range: Range<usize>) -> Option<Vec<u8>> {
        let width = match (self.pixels.vr, bits_allocated) {
            _ if !self.pixels.encoding().is_big_endian => 1,
            (VR::OB, _) | (_, 1) => 1,
            (_, 32) => 4,
            _ => 2,
        };
        let value = self.pixels.value;
        let start = range.start / width * width;
        let end = range.end.checked_next_multiple_of(width)?.min(value.len());
        let mut bytes = value.get(start..end)?.to_vec();
        bytes.chunks_exact_mut(width).for_each(<[u8]>::reverse);
        bytes.get(range.start - start..range.end - start).map(<[u8]>::to_vec)
    }
}

/// Splits encapsulated pixel data into the offset table and the fragments.
fn fragments(value: &[u8]) -> RenderResult<(&[u8], Vec<&[u8]>)> {
    let damaged = RenderError::Damaged("a fragment is truncated");
    let (mut rest, mut found) = (value, Vec::new());
    while let Some((head, after)) = rest.split_first_chunk::<8>() {
        let (mark, length) = (head.first_chunk::<4>(), head.last_chunk::<4>());
        if mark == Some(&END) {
            break;
        }
        if mark != Some(&ITEM) {
            return Err(damaged);
        }
        let length = length.map_or(0, |length| u32::from_le_bytes(*length));
        let length = usize::try_from(length).map_err(|_| damaged)?;
        let (fragment, after) = after.split_at_checked(length).ok_or(damaged)?;
        found.push(fragment);
        rest = after;
    }
    let (table, fragments) = found.split_first().ok_or(RenderError::NoPixels)?;
    Ok((table, fragments.to_vec()))
}

/// Groups fragments into frames.
fn by_frame<'a>(
    table: &[u8],
    extended: &[u8],
    fragments: &[&'a [u8]],
    frames: usize,
) -> RenderResult<Vec<Vec<&'a [u8]>>> {
    if frames == 1 {
        return Ok(vec![fragments.to_vec()]);
    }
    if fragments.len() == frames {
        return Ok(fragments.iter().map(|fragment| vec![*fragment]).collect());
    }
    let short =
        table.as_chunks::<4>().0.iter().map(|offset| u64::from(u32::from_le_bytes(*offset)));
    let long = extended.as_chunks::<8>().0.iter().map(|offset| u64::from_le_bytes(*offset));
    let starts: Vec<u64> = if extended.is_empty() { short.collect() } else { long.collect() };
    if starts.len() != frames {
        return group_by_image_signature(fragments, frames);
    }
    let (mut sorted, mut at) = (Vec::<Vec<&[u8]>>::with_capacity(frames), 0_u64);
    for fragment in fragments {
        if starts.get(sorted.len()) == Some(&at) {
            sorted.push(Vec::new());
        }
        sorted.last_mut().ok_or(RenderError::Damaged("invalid offset table"))?.push(fragment);
        at += u64::try_from(fragment.len()).unwrap_or(u64::MAX).saturating_add(8);
    }
    if sorted.len() == frames {
        Ok(sorted)
    } else {
        Err(RenderError::Damaged("invalid offset table"))
    }
}

/// Groups fragments without an offset table: a frame starts at each JPEG or JPEG 2000 signature.
fn group_by_image_signature<'a>(
    fragments: &[&'a [u8]],
    frames: usize,
) -> RenderResult<Vec<Vec<&'a [u8]>>> {
    let begins = |fragment: &[u8]| {
        [&b"\xFF\xD8\xFF"[..], b"\xFF\x4F\xFF\x51", b"\0\0\0\x0CjP  "]
            .iter()
            .any(|mark| fragment.starts_with(mark))
    };
    let mut sorted: Vec<Vec<&[u8]>> = Vec::new();
    for fragment in fragments {
        match sorted.last_mut() {
            Some(last) if !begins(fragment) => last.push(fragment),
            Some(_) | None => sorted.push(vec![*fragment]),
        }
    }
    let unclear = RenderError::Damaged("the frame boundaries cannot be determined");
    if sorted.len() == frames { Ok(sorted) } else { Err(unclear) }
}

#[cfg(test)]
mod tests {
    use schema_dicom::Encoding;

    use super::super::Photometric;
    use super::*;

    fn form(columns: u32, bits_allocated: u32, frames: usize) -> PixelLayout {
        PixelLayout {
            rows: 1,
            columns,
            samples: 1,
            is_planar: false,
            bits_allocated,
            bits_stored: bits_allocated,
            high_bit: bits_allocated - 1,
            is_signed: false,
            photometric: Photometric::Monochrome2,
            frames,
            aspect: 1.0,
        }
    }

    #[test]
    fn frames_may_begin_within_a_word_or_a_byte() {
        let big = Encoding { is_explicit: true, is_big_endian: true };
        let words = b"\x7F\xE0\0\x10OW\0\0\0\0\0\x06\x02\x01\x04\x03\x06\x05";
        let frames =
            StoredFrames::find(Elements::new(words, big), syntaxes::EXPLICIT_BIG, 2).unwrap();
        let form_of_bytes = form(3, 8, 2);
        assert_eq!(frames.native_frame(&form_of_bytes, 0).unwrap(), [1, 2, 3]);
        assert_eq!(frames.native_frame(&form_of_bytes, 1).unwrap(), [4, 5, 6]);
        assert_eq!(frames.native_frame(&form_of_bytes, 2), Err(RenderError::NoFrame));
        let bits = b"\xE0\x7F\x10\0OB\0\0\x02\0\0\0\xE5\x01";
        let bits = Elements::new(bits, Encoding::EXPLICIT);
        let frames = StoredFrames::find(bits, syntaxes::EXPLICIT_LITTLE, 2).unwrap();
        assert_eq!(frames.native_frame(&form(5, 1, 2), 1).unwrap()[0] & 0x1F, 0b1111);
        let missing = frames.native_frame(&form(5, 1, 4), 3);
        assert!(matches!(missing, Err(RenderError::Damaged(_))));
    }

    #[test]
    fn fragments_are_sorted_into_frames() {
        let packed = |fragments: &[&[u8]]| {
            let mut value = Vec::new();
            for fragment in fragments {
                value.extend_from_slice(&ITEM);
                value.extend_from_slice(&u32::try_from(fragment.len()).unwrap().to_le_bytes());
                value.extend_from_slice(fragment);
            }
            value.extend_from_slice(&END);
            value.extend_from_slice(&[0; 4]);
            [&b"\xE0\x7F\x10\0OB\0\0\xFF\xFF\xFF\xFF"[..], &value].concat()
        };
        let frame = |bytes: &[u8], count, frame| {
            let elements = Elements::new(bytes, Encoding::EXPLICIT);
            StoredFrames::find(elements, "1.2.840.10008.1.2.4.50", count)?
                .encapsulated_frame(frame)
                .unwrap()
        };
        let two = packed(&[b"", b"ab", b"cd"]);
        assert_eq!(frame(&two, 1, 0).unwrap(), b"abcd");
        assert_eq!(frame(&two, 2, 1).unwrap(), b"cd");
        let table = packed(&[b"\0\0\0\0\x14\0\0\0", b"ab", b"cd", b"ef"]);
        assert_eq!(frame(&table, 2, 0).unwrap(), b"abcd");
        assert_eq!(frame(&table, 2, 1).unwrap(), b"ef");
        let begins = packed(&[b"", b"\xFF\xD8\xFFa", b"bc", b"\xFF\xD8\xFFd"]);
        assert_eq!(frame(&begins, 2, 0).unwrap(), b"\xFF\xD8\xFFabc");
        assert!(matches!(
            frame(&packed(&[b"", b"ab", b"cd", b"ef"]), 2, 0),
            Err(RenderError::Damaged(_))
        ));
        assert_eq!(frame(&two, 2, 2), Err(RenderError::NoFrame));
    }
}
