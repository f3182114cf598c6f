//! Decodes a frame to one integer per sample, with the colour components of each pixel interleaved.

use schema_dicom::syntaxes;

use super::codecs::{self, CodecOutput};
use super::form::{Photometric, PixelLayout};
use super::frames::StoredFrames;
use super::{RenderError, RenderResult};

const RLE: &str = "1.2.840.10008.1.2.5";
const ENCAPSULATED_UNCOMPRESSED: &str = "1.2.840.10008.1.2.1.98";
/// The JPEG transfer syntaxes: baseline, extended, and the two lossless ones.
const JPEG: [&str; 4] = [
    "1.2.840.10008.1.2.4.50",
    "1.2.840.10008.1.2.4.51",
    "1.2.840.10008.1.2.4.57",
    "1.2.840.10008.1.2.4.70",
];
const JPEG_LS: [&str; 2] = ["1.2.840.10008.1.2.4.80", "1.2.840.10008.1.2.4.81"];
const JPEG_2000: [&str; 2] = ["1.2.840.10008.1.2.4.90", "1.2.840.10008.1.2.4.91"];

/// The samples of one frame.
#[derive(Clone, PartialEq)]
pub struct Samples {
    /// One value per sample. Unsigned 32-bit samples are stored with their bit pattern unchanged.
    pub values: Vec<i32>,
    /// The colour space after decoding: monochrome, palette colour, RGB or full YBR.
    pub photometric: Photometric,
    /// Whether the samples are unsigned and use all 32 bits.
    is_wide: bool,
}

impl std::fmt::Debug for Samples {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Samples {{ {}, {:?} }}", self.values.len(), self.photometric)
    }
}

impl Samples {
    /// Returns the numeric value of a sample.
    #[must_use]
    pub fn number(&self, value: i32) -> f64 {
        if self.is_wide { f64::from(value.cast_unsigned()) } else { f64::from(value) }
    }

    /// Returns the samples as little-endian bytes, as in an uncompressed data set.
    #[must_use]
    pub fn to_little_endian(&self, bits_allocated: u32) -> Vec<u8> {
        let bytes = match bits_allocated {
            0..=8 => 1,
            9..=16 => 2,
            _ => 4,
        };
        let mut written = Vec::with_capacity(self.values.len().saturating_mul(bytes));
        for value in &self.values {
            written.extend(value.to_le_bytes().into_iter().take(bytes));
        }
        written
    }
}

/// Decodes a frame, counted from 0.
///
/// # Errors
/// Returns [`RenderError`] unless every sample can be decoded exactly, apart from any loss caused
/// by compression.
pub fn decode(
    frames: &StoredFrames<'_>,
    form: &PixelLayout,
    syntax: &str,
    frame: usize,
) -> RenderResult<Samples> {
    let is_wide = form.bits_stored == 32 && !form.is_signed;
    let Some(packed) = frames.encapsulated_frame(frame) else {
        let bytes = frames.native_frame(form, frame)?;
        return decode_uncompressed(form, &bytes).map(|samples| Samples { is_wide, ..samples });
    };
    let packed = packed?;
    if syntax == ENCAPSULATED_UNCOMPRESSED || syntax == syntaxes::EXPLICIT_LITTLE {
        return decode_uncompressed(form, &packed).map(|samples| Samples { is_wide, ..samples });
    }
    if syntax == RLE {
        let bytes = codecs::rle(form, &packed)?;
        // The RLE decoder has already interleaved the planes.
        let form = PixelLayout { is_planar: false, ..*form };
        return decode_uncompressed(&form, &bytes).map(|samples| Samples { is_wide, ..samples });
    }
    let coded = match syntax {
        _ if JPEG.contains(&syntax) => codecs::jpeg(form, &packed)?,
        _ if JPEG_LS.contains(&syntax) => codecs::jpeg_ls(form, &packed)?,
        _ if JPEG_2000.contains(&syntax) => codecs::jpeg_2000(form, &packed)?,
        _ => return Err(RenderError::Unsupported("this compression")),
    };
    to_checked_samples(form, coded)
}

/// Decodes uncompressed samples.
fn decode_uncompressed(form: &PixelLayout, bytes: &[u8]) -> RenderResult<Samples> {
    let count = form.frame_samples().ok_or(RenderError::NoPixels)?;
    let too_short = RenderError::Damaged("the pixel data is shorter than the attributes specify");
    if form.photometric == Photometric::YbrFull422 {
        return expand_ybr_422(form, bytes).ok_or(too_short);
    }
    let stored = |raw: u32| stored_value(form, raw);
    let mut values: Vec<i32> = match form.bits_allocated {
        1 => {
            let bits = bytes.iter().flat_map(|byte| (0..8).map(move |bit| (byte >> bit) & 1));
            bits.take(count).map(i32::from).collect()
        }
        8 => bytes.iter().take(count).map(|byte| stored(u32::from(*byte))).collect(),
        16 => {
            let words = bytes.as_chunks::<2>().0.iter().take(count);
            words.map(|word| stored(u32::from(u16::from_le_bytes(*word)))).collect()
        }
        _ => {
            let words = bytes.as_chunks::<4>().0.iter().take(count);
            words.map(|word| stored(u32::from_le_bytes(*word))).collect()
        }
    };
    if values.len() != count {
        return Err(too_short);
    }
    if form.is_planar && form.samples > 1 {
        let plane = count / form.samples;
        let pixel = |at: usize| (0..form.samples).map(move |kind| at + kind * plane);
        values = (0..plane).flat_map(pixel).map(|at| values[at]).collect();
    }
    Ok(Samples { values, photometric: form.photometric, is_wide: false })
}

/// Extracts the stored bits of a sample, with sign extension.
fn stored_value(form: &PixelLayout, raw: u32) -> i32 {
    let below = form.high_bit + 1 - form.bits_stored;
    let unused = 32 - form.bits_stored;
    let upper = (raw >> below) << unused;
    if form.is_signed { upper.cast_signed() >> unused } else { (upper >> unused).cast_signed() }
}

/// Expands 4:2:2 data, in which two pixels share one chrominance pair: `Y Y B R`.
fn expand_ybr_422(form: &PixelLayout, bytes: &[u8]) -> Option<Samples> {
    let pixels = form.frame_samples()? / 3;
    if form.bits_allocated != 8 || form.columns % 2 == 1 || bytes.len() < pixels * 2 {
        return None;
    }
    let pairs = bytes.as_chunks::<4>().0.iter().take(pixels / 2);
    let pixels = pairs.flat_map(|[first, second, blue, red]| {
        [*first, *blue, *red, *second, *blue, *red].map(i32::from)
    });
    let photometric = Photometric::YbrFull;
    Some(Samples { values: pixels.collect(), photometric, is_wide: false })
}

/// Checks that a decoded image matches the DICOM attributes, and converts it to samples.
fn to_checked_samples(form: &PixelLayout, coded: CodecOutput) -> RenderResult<Samples> {
    let is_same = (coded.rows, coded.columns, coded.samples)
        == (form.rows, form.columns, form.samples)
        && Some(coded.values.len()) == form.frame_samples();
    if !is_same {
        return Err(RenderError::Damaged("the image size differs from the DICOM attributes"));
    }
    if coded.precision > form.bits_allocated {
        return Err(RenderError::Damaged("the samples have more bits than Bits Allocated"));
    }
    let mut values = coded.values;
    if form.is_signed && !coded.is_signed {
        // Unsigned codecs preserve the bit pattern, so sign-extend it here.
        let unused = 32 - form.bits_stored.max(coded.precision);
        values.iter_mut().for_each(|value| *value = (*value << unused) >> unused);
    }
    Ok(Samples { values, photometric: coded.photometric, is_wide: false })
}
