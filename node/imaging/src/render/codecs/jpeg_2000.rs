//! JPEG 2000 (ISO 15444-1).

use hayro_jpeg2000::{DecodeSettings, DecoderContext, Image};

use super::super::form::{Photometric, PixelLayout};
use super::super::{RenderError, RenderResult};
use super::CodecOutput;

const DAMAGED: RenderError = RenderError::Damaged("the JPEG 2000 cannot be decoded");
/// The start of a codestream: the SOC marker followed by the SIZ marker.
const CODESTREAM_START: &[u8; 4] = b"\xFF\x4F\xFF\x51";
/// Offset from the start of the codestream to the component count, which precedes the first
/// component.
const COMPONENTS_AT: usize = 40;
/// Number of bits that an `f32` represents exactly.
const PRECISION_MAX: u8 = 24;

/// Decodes a JPEG 2000 image.
pub(in super::super) fn jpeg_2000(form: &PixelLayout, packed: &[u8]) -> RenderResult<CodecOutput> {
    let start = packed
        .windows(CODESTREAM_START.len())
        .position(|bytes| bytes == CODESTREAM_START)
        .ok_or(DAMAGED)?;
    let stream = &packed[start..];
    let components = stream.get(COMPONENTS_AT..).ok_or(DAMAGED)?;
    let (count, components) = components.split_first_chunk::<2>().ok_or(DAMAGED)?;
    let count = usize::from(u16::from_be_bytes(*count));
    let components = components.as_chunks::<3>().0.get(..count).ok_or(DAMAGED)?;
    let depth = components.first().map(|[depth, ..]| *depth).ok_or(DAMAGED)?;
    if components.iter().any(|component| *component != [depth, 1, 1]) {
        return Err(RenderError::Unsupported(
            "JPEG 2000 components that are subsampled or differ in bit depth",
        ));
    }
    let (is_signed, precision) = (depth & 0x80 != 0, (depth & 0x7F) + 1);
    if precision > PRECISION_MAX || count != form.samples {
        return Err(RenderError::Unsupported("this kind of JPEG 2000"));
    }
    let settings = DecodeSettings { strict: true, ..DecodeSettings::default() };
    let channels = if count == 1 { 1 } else { 3 };
    let image = Image::from_codestream(stream, channels, &settings).map_err(|_| DAMAGED)?;
    if (image.height(), image.width()) != (form.rows, form.columns) {
        return Err(RenderError::Damaged("the image size differs from the DICOM attributes"));
    }
    let mut context = DecoderContext::default();
    let decoded = image.decode(&mut context).map_err(|_| DAMAGED)?;
    let planes: Vec<&[f32]> = decoded.components().iter().map(|plane| plane.samples()).collect();
    let pixels = form.frame_samples().unwrap_or(0) / form.samples;
    if planes.len() != count || planes.iter().any(|plane| plane.len() != pixels) {
        return Err(DAMAGED);
    }
    // The decoder level-shifts all samples to non-negative values, including signed samples.
    let (highest, moved) =
        ((1_i32 << precision) - 1, if is_signed { 1 << (precision - 1) } else { 0 });
    #[expect(clippy::cast_possible_truncation, reason = "the value is clamped to the sample range")]
    let value = |sample: f32| (sample.round() as i32).clamp(0, highest) - moved;
    let pixel = |at: usize| planes.iter().map(move |plane| value(plane[at]));
    let photometric = match form.photometric {
        Photometric::YbrRct | Photometric::YbrIct => Photometric::Rgb,
        Photometric::YbrFull422 => Photometric::YbrFull,
        Photometric::Monochrome1
        | Photometric::Monochrome2
        | Photometric::Palette
        | Photometric::Rgb
        | Photometric::YbrFull => form.photometric,
    };
    Ok(CodecOutput {
        rows: image.height(),
        columns: image.width(),
        samples: count,
        precision: u32::from(precision),
        is_signed,
        photometric,
        values: (0..pixels).flat_map(pixel).collect(),
    })
}
