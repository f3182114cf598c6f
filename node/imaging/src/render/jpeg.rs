//! Encodes 8-bit grayscale and colour images as baseline JPEG (ISO 10918-1).

use jpeg_encoder::{ColorType, Encoder, SamplingFactor};

use super::scale::Pixels;
use super::{RenderError, RenderResult};

const NOT_ENCODABLE: RenderError = RenderError::Unsupported("the image cannot be encoded as JPEG");

/// Encodes an image. `quality` is from 1 to 100.
pub(super) fn encode(pixels: &Pixels, quality: u8) -> RenderResult<Vec<u8>> {
    let side = |length: usize| u16::try_from(length).map_err(|_| NOT_ENCODABLE);
    let (width, height) = (side(pixels.width)?, side(pixels.height)?);
    let colour_type = if pixels.colours == 1 { ColorType::Luma } else { ColorType::Rgb };
    let mut bytes = Vec::new();
    let mut encoder = Encoder::new(&mut bytes, quality.clamp(1, 100));
    // By default the encoder subsamples colour below quality 90, which blurs fine detail.
    encoder.set_sampling_factor(SamplingFactor::F_1_1);
    encoder.encode(&pixels.shades, width, height, colour_type).map_err(|_| NOT_ENCODABLE)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::super::codecs;
    use super::super::form::{Photometric, PixelLayout};
    use super::*;

    #[test]
    fn encoded_image_can_be_decoded() {
        for (width, height, colours) in [(20, 13, 1), (20, 13, 3), (8, 8, 3), (1, 1, 1)] {
            let shade = |at: usize| u8::try_from(at / colours / width * 7 % 256).unwrap();
            let shades: Vec<u8> = (0..width * height * colours).map(shade).collect();
            let pixels = Pixels { width, height, colours, shades };
            let form = PixelLayout {
                rows: u32::try_from(height).unwrap(),
                columns: u32::try_from(width).unwrap(),
                samples: colours,
                is_planar: false,
                bits_allocated: 8,
                bits_stored: 8,
                high_bit: 7,
                is_signed: false,
                photometric: if colours == 1 { Photometric::Monochrome2 } else { Photometric::Rgb },
                frames: 1,
                aspect: 1.0,
            };
            let read = codecs::jpeg(&form, &encode(&pixels, 100).unwrap()).unwrap();
            let bright = read.values.iter().step_by(colours);
            let apart = bright.zip(pixels.shades.iter().step_by(colours));
            let apart = apart.map(|(one, other)| one.abs_diff(i32::from(*other)));
            assert!(apart.max().unwrap() <= 2, "{width} {height} {colours}");
        }
    }
}
