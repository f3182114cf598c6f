//! Baseline JPEG encoder (ISO 10918-1): grayscale, or colour without subsampling, with the standard
//! tables (annex K).

use super::codecs::{ZIGZAG, dct_basis};
use super::scale::Pixels;

/// The luminance quantisation table for a quality of 50.
const LUMINANCE_QUANTIZATION: [u16; 64] = [
    16, 11, 10, 16, 24, 40, 51, 61, 12, 12, 14, 19, 26, 58, 60, 55, 14, 13, 16, 24, 40, 57, 69, 56,
    14, 17, 22, 29, 51, 87, 80, 62, 18, 22, 37, 56, 68, 109, 103, 77, 24, 35, 55, 64, 81, 104, 113,
    92, 49, 64, 78, 87, 103, 121, 120, 101, 72, 92, 95, 98, 112, 100, 103, 99,
];
/// The Huffman table for DC coefficients: the number of codes of each length, and their values.
const DC_HUFFMAN_TABLE: ([u8; 16], &[u8]) =
    ([0, 1, 5, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 0, 0, 0], &[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
/// The Huffman table for AC coefficients.
const AC_HUFFMAN_TABLE: ([u8; 16], &[u8]) = (
    [0, 2, 1, 3, 3, 2, 4, 3, 5, 5, 4, 4, 0, 0, 1, 0x7D],
    b"\x01\x02\x03\x00\x04\x11\x05\x12\x21\x31\x41\x06\x13\x51\x61\x07\x22\x71\x14\x32\x81\x91\
      \xA1\x08\x23\x42\xB1\xC1\x15\x52\xD1\xF0\x24\x33\x62\x72\x82\x09\x0A\x16\x17\x18\x19\x1A\x25\
      \x26\x27\x28\x29\x2A\x34\x35\x36\x37\x38\x39\x3A\x43\x44\x45\x46\x47\x48\x49\x4A\x53\x54\x55\
      \x56\x57\x58\x59\x5A\x63\x64\x65\x66\x67\x68\x69\x6A\x73\x74\x75\x76\x77\x78\x79\x7A\x83\x84\
      \x85\x86\x87\x88\x89\x8A\x92\x93\x94\x95\x96\x97\x98\x99\x9A\xA2\xA3\xA4\xA5\xA6\xA7\xA8\xA9\
      \xAA\xB2\xB3\xB4\xB5\xB6\xB7\xB8\xB9\xBA\xC2\xC3\xC4\xC5\xC6\xC7\xC8\xC9\xCA\xD2\xD3\xD4\xD5\
      \xD6\xD7\xD8\xD9\xDA\xE1\xE2\xE3\xE4\xE5\xE6\xE7\xE8\xE9\xEA\xF1\xF2\xF3\xF4\xF5\xF6\xF7\xF8\
      \xF9\xFA",
);

/// Encodes an image. `quality` is from 1 to 100.
pub(super) fn jpeg(pixels: &Pixels, quality: u8) -> Vec<u8> {
    let steps = quantization_table(quality);
    let mut written = b"\xFF\xD8".to_vec();
    let mut segment = |kind: u8, content: &[u8]| {
        let length = u16::try_from(content.len() + 2).unwrap_or(u16::MAX);
        written.extend_from_slice(&[0xFF, kind]);
        written.extend_from_slice(&length.to_be_bytes());
        written.extend_from_slice(content);
    };
    segment(0xE0, b"JFIF\0\x01\x01\0\0\x01\0\x01\0\0");
    let in_order = ZIGZAG.iter().map(|place| u8::try_from(steps[*place]).unwrap_or(u8::MAX));
    segment(0xDB, &std::iter::once(0).chain(in_order).collect::<Vec<u8>>());
    let side = |pixels: usize| u16::try_from(pixels).unwrap_or(u16::MAX).to_be_bytes();
    let names = || (1_u8..).take(pixels.colours);
    let count = u8::try_from(pixels.colours).unwrap_or(1);
    let components = names().flat_map(|name| [name, 0x11, 0]).collect::<Vec<u8>>();
    let head =
        [&[8][..], &side(pixels.height), &side(pixels.width), &[count], &components].concat();
    segment(0xC0, &head);
    for (table, (lengths, values)) in [(0x00, DC_HUFFMAN_TABLE), (0x10, AC_HUFFMAN_TABLE)] {
        segment(0xC4, &[&[table][..], &lengths, values].concat());
    }
    let tables = names().flat_map(|name| [name, 0]).collect::<Vec<u8>>();
    segment(0xDA, &[&[count][..], &tables, &[0, 63, 0]].concat());
    let mut writer = Writer::new(written);
    let waves = dct_basis();
    let mut last = [0; 3];
    for top in (0..pixels.height).step_by(8) {
        for left in (0..pixels.width).step_by(8) {
            for (colour, last) in last.iter_mut().enumerate().take(pixels.colours) {
                let block = block(pixels, top, left, colour);
                writer.block(&quantized_dct(&block, &waves, &steps), last);
            }
        }
    }
    writer.finish()
}

fn quantization_table(quality: u8) -> [u16; 64] {
    let quality = u16::from(quality.clamp(1, 100));
    let percent = if quality < 50 { 5_000 / quality } else { 200 - 2 * quality };
    LUMINANCE_QUANTIZATION.map(|step| ((step * percent + 50) / 100).clamp(1, 255))
}

/// Extracts an 8x8 block of one component, centred on zero. The last pixels are repeated at the
/// edges.
fn block(pixels: &Pixels, top: usize, left: usize, colour: usize) -> [f32; 64] {
    let mut block = [0.0; 64];
    for (at, value) in block.iter_mut().enumerate() {
        let row = (top + at / 8).min(pixels.height - 1);
        let column = (left + at % 8).min(pixels.width - 1);
        let place = (row * pixels.width + column) * pixels.colours;
        let Some([red, green, blue]) =
            pixels.shades.get(place..place + 3).filter(|_| pixels.colours == 3)
        else {
            *value = f32::from(pixels.shades[place]) - 128.0;
            continue;
        };
        let [red, green, blue] = [red, green, blue].map(|shade| f32::from(*shade));
        *value = match colour {
            0 => 0.299 * red + 0.587 * green + 0.114 * blue - 128.0,
            1 => -0.168_736 * red - 0.331_264 * green + 0.5 * blue,
            _ => 0.5 * red - 0.418_688 * green - 0.081_312 * blue,
        };
    }
    block
}

fn quantized_dct(block: &[f32; 64], waves: &[[f32; 8]; 8], steps: &[u16; 64]) -> [i32; 64] {
    let sum = |wave: &[f32; 8], value: &dyn Fn(usize) -> f32| -> f32 {
        wave.iter().enumerate().map(|(at, wave)| wave * value(at)).sum()
    };
    let mut across = [0.0; 64];
    for (place, value) in across.iter_mut().enumerate() {
        *value = sum(&waves[place % 8], &|at| block[place / 8 * 8 + at]);
    }
    let mut found = [0; 64];
    for (place, value) in found.iter_mut().enumerate() {
        let whole = sum(&waves[place / 8], &|at| across[at * 8 + place % 8]);
        #[expect(clippy::cast_possible_truncation, reason = "sums of 64 byte values are small")]
        let rounded = (whole / f32::from(steps[place])).round() as i32;
        *value = rounded;
    }
    found
}

/// A bit writer for Huffman codes.
struct Writer {
    written: Vec<u8>,
    first: Codes,
    others: Codes,
    held: u32,
    count: u32,
}

/// The Huffman code and its length for each value.
type Codes = Vec<(u32, u32)>;

fn codes((lengths, values): ([u8; 16], &[u8])) -> Codes {
    let (mut codes, mut code, mut values) = (vec![(0, 0); 256], 0, values.iter());
    for (length, count) in (1..).zip(lengths) {
        for value in values.by_ref().take(usize::from(count)) {
            codes[usize::from(*value)] = (code, length);
            code += 1;
        }
        code <<= 1;
    }
    codes
}

impl Writer {
    fn new(written: Vec<u8>) -> Self {
        Self {
            written,
            first: codes(DC_HUFFMAN_TABLE),
            others: codes(AC_HUFFMAN_TABLE),
            held: 0,
            count: 0,
        }
    }

    fn bits(&mut self, (bits, count): (u32, u32)) {
        self.held = (self.held << count) | bits;
        self.count += count;
        while self.count >= 8 {
            self.count -= 8;
            let [byte, ..] = (self.held >> self.count).to_le_bytes();
            self.written.push(byte);
            // Stuff a zero after 0xFF, which would otherwise be read as a marker.
            self.written.extend((byte == 0xFF).then_some(0));
            self.held &= (1 << self.count) - 1;
        }
    }

    /// Writes the low `size` bits of a number. A negative number is decremented first.
    fn number(&mut self, number: i32, size: u32) {
        let bits = if number < 0 { number - 1 } else { number };
        self.bits((bits.cast_unsigned() & ((1 << size) - 1), size));
    }

    fn block(&mut self, frequencies: &[i32; 64], last: &mut i32) {
        let size = |number: i32| i32::BITS - number.unsigned_abs().leading_zeros();
        let place = |value: u32| usize::try_from(value).unwrap_or(0);
        let difference = frequencies[0] - *last;
        *last = frequencies[0];
        self.bits(self.first[place(size(difference))]);
        self.number(difference, size(difference));
        let mut zeros = 0;
        for at in &ZIGZAG[1..] {
            let number = frequencies[*at];
            if number == 0 {
                zeros += 1;
                continue;
            }
            while zeros > 15 {
                self.bits(self.others[0xF0]);
                zeros -= 16;
            }
            self.bits(self.others[place(zeros * 16 + size(number))]);
            self.number(number, size(number));
            zeros = 0;
        }
        if zeros > 0 {
            self.bits(self.others[0]);
        }
    }

    fn finish(mut self) -> Vec<u8> {
        self.bits((0x7F, 7));
        self.written.extend_from_slice(b"\xFF\xD9");
        self.written
    }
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
            let read = codecs::jpeg(&form, &jpeg(&pixels, 100)).unwrap();
            let bright = read.values.iter().step_by(colours);
            let apart = bright.zip(pixels.shades.iter().step_by(colours));
            let apart = apart.map(|(one, other)| one.abs_diff(i32::from(*other)));
            assert!(apart.max().unwrap() <= 2, "{width} {height} {colours}");
        }
    }
}
