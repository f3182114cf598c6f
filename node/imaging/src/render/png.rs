//! Encodes 8-bit grayscale and colour images as PNG (ISO 15948).

use png::{BitDepth, ColorType, Compression, Encoder};

use super::scale::Pixels;
use super::{RenderError, RenderResult};

const NOT_ENCODABLE: RenderError = RenderError::Unsupported("the image cannot be encoded as PNG");

pub(super) fn encode(pixels: &Pixels) -> RenderResult<Vec<u8>> {
    let side = |length: usize| u32::try_from(length).map_err(|_| NOT_ENCODABLE);
    let mut bytes = Vec::new();
    let mut encoder = Encoder::new(&mut bytes, side(pixels.width)?, side(pixels.height)?);
    encoder.set_color(if pixels.colours == 1 { ColorType::Grayscale } else { ColorType::Rgb });
    encoder.set_depth(BitDepth::Eight);
    encoder.set_compression(Compression::Fast);
    let mut writer = encoder.write_header().map_err(|_| NOT_ENCODABLE)?;
    writer.write_image_data(&pixels.shades).map_err(|_| NOT_ENCODABLE)?;
    writer.finish().map_err(|_| NOT_ENCODABLE)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoding_is_lossless() {
        for colours in [1, 3] {
            let shades = (0..=u8::MAX).take(5 * 3 * colours).collect();
            let pixels = Pixels { width: 5, height: 3, colours, shades };
            let file = std::io::Cursor::new(encode(&pixels).unwrap());
            let mut reader = png::Decoder::new(file).read_info().unwrap();
            let mut decoded = vec![0; pixels.shades.len()];
            let frame = reader.next_frame(&mut decoded).unwrap();
            assert_eq!((frame.width, frame.height, decoded), (5, 3, pixels.shades));
        }
    }
}
