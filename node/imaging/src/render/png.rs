//! PNG encoder (ISO 15948) for 8-bit grayscale and colour images.

use std::io::Write as _;

use flate2::write::ZlibEncoder;
use flate2::{Compression, Crc};

use super::scale::Pixels;

const SIGNATURE: &[u8; 8] = b"\x89PNG\r\n\x1A\n";
/// The PNG "Up" filter, which subtracts the byte above from each byte of a line.
const FILTER_UP: u8 = 2;

pub(super) fn png(pixels: &Pixels) -> Vec<u8> {
    let side = |pixels: usize| u32::try_from(pixels).unwrap_or(u32::MAX).to_be_bytes();
    let colours = if pixels.colours == 1 { 0 } else { 2 };
    let head = [&side(pixels.width)[..], &side(pixels.height), &[8, colours, 0, 0, 0]].concat();
    let mut packer = ZlibEncoder::new(Vec::new(), Compression::fast());
    let width = pixels.width * pixels.colours;
    let mut above = vec![0; width];
    for line in pixels.shades.chunks_exact(width) {
        let less = line.iter().zip(&above).map(|(one, above)| one.wrapping_sub(*above));
        let filtered: Vec<u8> = std::iter::once(FILTER_UP).chain(less).collect();
        // Writing to memory does not fail.
        drop(packer.write_all(&filtered));
        above.copy_from_slice(line);
    }
    let packed = packer.finish().unwrap_or_default();
    let mut written = SIGNATURE.to_vec();
    for (kind, content) in [(b"IHDR", &head[..]), (b"IDAT", &packed), (b"IEND", &[])] {
        let mut checksum = Crc::new();
        checksum.update(kind);
        checksum.update(content);
        written.extend_from_slice(&side(content.len()));
        written.extend_from_slice(kind);
        written.extend_from_slice(content);
        written.extend_from_slice(&checksum.sum().to_be_bytes());
    }
    written
}
