//! Decodes the 8x8 blocks of discrete cosine transform (DCT) coefficients in a JPEG scan (ISO
//! 10918-1, annex A.3).

use std::f32::consts::{FRAC_1_SQRT_2, PI};

use super::super::RenderResult;
use super::jpeg::{DAMAGED, Frame, ScanComponent};
use super::jpeg_entropy::Entropy;

/// The order in which DCT coefficients are stored.
const ZIGZAG: [usize; 64] = [
    0, 1, 8, 16, 9, 2, 3, 10, 17, 24, 32, 25, 18, 11, 4, 5, 12, 19, 26, 33, 40, 48, 41, 34, 27, 20,
    13, 6, 7, 14, 21, 28, 35, 42, 49, 56, 57, 50, 43, 36, 29, 22, 15, 23, 30, 37, 44, 51, 58, 59,
    52, 45, 38, 31, 39, 46, 53, 60, 61, 54, 47, 55, 62, 63,
];

/// Returns the eight basis functions of the 8-point DCT.
fn dct_basis() -> [[f32; 8]; 8] {
    let mut waves = [[0.0; 8]; 8];
    for (frequency, wave) in (0_u8..).zip(&mut waves) {
        let height = if frequency == 0 { FRAC_1_SQRT_2 / 2.0 } else { 0.5 };
        for (at, value) in (0_u8..).zip(wave) {
            let angle = (2.0 * f32::from(at) + 1.0) * f32::from(frequency) * PI / 16.0;
            *value = height * angle.cos();
        }
    }
    waves
}

/// Decodes the blocks of a scan.
pub(super) fn decode_blocks(
    frame: &mut Frame,
    scanned: &[ScanComponent],
    entropy: &mut Entropy<'_>,
) -> RenderResult<()> {
    let most_across = frame.components.iter().map(|one| one.across).max().unwrap_or(1);
    let most_down = frame.components.iter().map(|one| one.down).max().unwrap_or(1);
    // A single-component scan has only as many blocks as it needs. An interleaved scan groups
    // blocks into minimum coded units.
    let alone = scanned.len() == 1;
    let (across, down) = match scanned {
        [one] => {
            let own = &frame.components[one.component];
            let samples = |pixels: usize, own: usize, most: usize| (pixels * own).div_ceil(most);
            let across = samples(frame.columns, own.across, most_across);
            (across.div_ceil(8), samples(frame.rows, own.down, most_down).div_ceil(8))
        }
        _ => (frame.columns.div_ceil(8 * most_across), frame.rows.div_ceil(8 * most_down)),
    };
    let waves = dct_basis();
    let mut last = vec![0; scanned.len()];
    let middle = 1 << (frame.precision - 1);
    for unit in 0..across * down {
        if frame.restart_interval > 0 && unit > 0 && unit % frame.restart_interval == 0 {
            entropy.restart()?;
            last.fill(0);
        }
        let (top, left) = (unit / across, unit % across);
        for (one, last) in scanned.iter().zip(&mut last) {
            let component = &mut frame.components[one.component];
            let group = if alone { (1, 1) } else { (component.down, component.across) };
            for block in 0..group.0 * group.1 {
                let frequencies = decode_coefficients(one, entropy, last)?;
                let row = (top * group.0 + block / group.1) * 8;
                let column = (left * group.1 + block % group.1) * 8;
                let samples = inverse_dct(&frequencies, &waves);
                for (at, line) in samples.chunks_exact(8).enumerate() {
                    let start = (row + at) * component.line + column;
                    let into = component.samples.get_mut(start..start + 8).ok_or(DAMAGED)?;
                    for (into, sample) in into.iter_mut().zip(line) {
                        #[expect(clippy::cast_possible_truncation, reason = "the value is clamped")]
                        let sample = (sample.round() as i32 + middle).clamp(0, 2 * middle - 1);
                        *into = u16::try_from(sample).unwrap_or(0);
                    }
                }
            }
        }
    }
    Ok(())
}

/// Decodes and dequantises the coefficients of a block. `last` is the DC coefficient of the
/// previous block.
fn decode_coefficients(
    one: &ScanComponent,
    entropy: &mut Entropy<'_>,
    last: &mut i32,
) -> RenderResult<[f32; 64]> {
    let others = one.others.as_ref().ok_or(DAMAGED)?;
    let mut frequencies = [0.0; 64];
    #[expect(clippy::cast_precision_loss, reason = "coefficients have at most 16 bits")]
    let scaled = |number: i32, place: usize| number as f32 * f32::from(one.steps[place]);
    let size = u32::from(entropy.value(&one.first)?);
    *last = last.saturating_add(entropy.number(size)?);
    frequencies[0] = scaled(*last, 0);
    let mut place = 1;
    while place < 64 {
        let code = entropy.value(others)?;
        let (zeros, size) = (usize::from(code >> 4), u32::from(code & 15));
        if size == 0 && zeros < 15 {
            break;
        }
        place += zeros;
        let at = *ZIGZAG.get(place).ok_or(DAMAGED)?;
        frequencies[at] = scaled(entropy.number(size)?, place);
        place += 1;
    }
    Ok(frequencies)
}

fn inverse_dct(frequencies: &[f32; 64], waves: &[[f32; 8]; 8]) -> [f32; 64] {
    let mut lines = [0.0_f32; 64];
    for (line, frequencies) in lines.chunks_exact_mut(8).zip(frequencies.chunks_exact(8)) {
        for (frequency, wave) in frequencies.iter().zip(waves).filter(|(one, _)| **one != 0.0) {
            line.iter_mut().zip(wave).for_each(|(sample, wave)| *sample += frequency * wave);
        }
    }
    let mut samples = [0.0_f32; 64];
    for (line, wave) in lines.chunks_exact(8).zip(waves) {
        for (row, height) in samples.chunks_exact_mut(8).zip(wave) {
            row.iter_mut().zip(line).for_each(|(sample, part)| *sample += part * height);
        }
    }
    samples
}

/// Returns all samples, upsampled and interleaved by pixel.
pub(super) fn interleaved_samples(frame: &Frame) -> Vec<i32> {
    let most_across = frame.components.iter().map(|one| one.across).max().unwrap_or(1);
    let most_down = frame.components.iter().map(|one| one.down).max().unwrap_or(1);
    let count = frame.components.len();
    let mut values = vec![0; frame.rows * frame.columns * count];
    for (kind, component) in frame.components.iter().enumerate() {
        let (across, down) = (most_across / component.across, most_down / component.down);
        let own = |pixels: usize, factor: usize| pixels.div_ceil(factor);
        let (width, height) = (own(frame.columns, across), own(frame.rows, down));
        for (row, line) in values.chunks_exact_mut(frame.columns * count).enumerate() {
            let (near, far) = neighbours(row, down, height);
            for (column, pixel) in line.chunks_exact_mut(count).enumerate() {
                let sample = |row: usize, column: usize| {
                    i32::from(component.samples[row * component.line + column])
                };
                if across == 1 && down == 1 {
                    pixel[kind] = sample(row, column);
                    continue;
                }
                // Subsampled components are interpolated with weights of 3:1 in favour of the
                // nearer sample.
                let (left, right) = neighbours(column, across, width);
                let at = |row: usize| 3 * sample(row, left) + sample(row, right);
                pixel[kind] = (3 * at(near) + at(far) + 8) >> 4;
            }
        }
    }
    values
}

/// Returns the indexes of the two samples between which a pixel lies, the nearer one first.
fn neighbours(pixel: usize, factor: usize, count: usize) -> (usize, usize) {
    let near = pixel / factor;
    if factor != 2 {
        return (near, near);
    }
    let far =
        if pixel.is_multiple_of(2) { near.saturating_sub(1) } else { (near + 1).min(count - 1) };
    (near, far)
}
