//! RLE decoder (PS3.5, annex G). There is one segment for each byte of each sample, most
//! significant byte first.
//!
//! The decoder in `dicom-transfer-syntax-registry` 0.10 is not used. It rejects 32-bit samples (RT
//! Dose), panics on a truncated header or a short segment, and allocates up to 16 GiB for an
//! unchecked segment count.

use super::super::form::PixelLayout;
use super::super::{RenderError, RenderResult};

const SEGMENTS_MAX: usize = 15;
const DAMAGED: RenderError = RenderError::Damaged("invalid RLE segment");

/// Decodes a frame to uncompressed little-endian samples, interleaved by pixel.
pub(in super::super) fn rle(form: &PixelLayout, packed: &[u8]) -> RenderResult<Vec<u8>> {
    let (head, _) = packed.as_chunks::<4>();
    let word = |at: usize| {
        let word = head.get(at).map(|word| u32::from_le_bytes(*word)).ok_or(DAMAGED)?;
        usize::try_from(word).map_err(|_| DAMAGED)
    };
    let width = usize::try_from(form.bits_allocated / 8).unwrap_or(0);
    let samples = form.frame_samples().ok_or(RenderError::NoPixels)?;
    let segments = word(0)?;
    if width == 0 || segments != form.samples * width || segments > SEGMENTS_MAX {
        return Err(RenderError::Damaged("invalid number of RLE segments"));
    }
    let mut unpacked = vec![0; samples * width];
    for segment in 0..segments {
        let from = word(segment + 1)?;
        let to = if segment + 1 < segments { word(segment + 2)? } else { packed.len() };
        let bytes = packed.get(from..to).ok_or(DAMAGED)?;
        let (sample, byte) = (segment / width, width - 1 - segment % width);
        let places = unpacked.iter_mut().skip(sample * width + byte).step_by(form.samples * width);
        unpack(bytes, places)?;
    }
    Ok(unpacked)
}

fn unpack<'a>(
    mut bytes: &[u8],
    mut places: impl ExactSizeIterator<Item = &'a mut u8>,
) -> RenderResult<()> {
    while places.len() > 0 {
        let (head, rest) = bytes.split_first().ok_or(DAMAGED)?;
        let (head, taken) = (i8::from_le_bytes([*head]), rest);
        let length = usize::from(head.unsigned_abs()) + 1;
        bytes = match head {
            // The standard defines -128 as a no-op.
            i8::MIN => taken,
            0.. => {
                let (literal, rest) = taken.split_at_checked(length).ok_or(DAMAGED)?;
                // `literal` is first so that `zip` does not consume an extra output byte.
                literal.iter().zip(places.by_ref()).for_each(|(byte, place)| *place = *byte);
                rest
            }
            _ => {
                let (byte, rest) = taken.split_first().ok_or(DAMAGED)?;
                places.by_ref().take(length).for_each(|place| *place = *byte);
                rest
            }
        };
    }
    Ok(())
}
