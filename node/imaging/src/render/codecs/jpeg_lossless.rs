//! Lossless JPEG (ISO 10918-1, annex H): each sample is a prediction from its neighbours plus a
//! coded difference.

use super::super::{RenderError, RenderResult};
use super::jpeg::{DAMAGED, Frame, ScanComponent};
use super::jpeg_entropy::Entropy;

/// Decodes a scan. As in the standard, `a`, `b` and `c` are the samples to the left, above and
/// above-left.
pub(super) fn decode_lossless(
    frame: &mut Frame,
    scanned: &[ScanComponent],
    entropy: &mut Entropy<'_>,
    predictor: u8,
    shift: u32,
) -> RenderResult<()> {
    let (columns, interval) = (frame.columns, frame.restart_interval);
    if !(1..=7).contains(&predictor) || shift >= frame.precision {
        return Err(RenderError::Unsupported("this kind of lossless JPEG"));
    }
    // Restarts must coincide with the start of a line; otherwise prediction from the line above is
    // undefined.
    if interval % columns != 0 {
        return Err(RenderError::Unsupported("lossless JPEG with a restart marker within a line"));
    }
    let middle = 1 << (frame.precision - shift - 1);
    let mut first_row = 0;
    for row in 0..frame.rows {
        if interval > 0 && row > 0 && (row * columns) % interval == 0 {
            entropy.restart()?;
            first_row = row;
        }
        for column in 0..columns {
            for one in scanned {
                let size = u32::from(entropy.value(&one.first)?);
                // The largest difference is encoded without additional bits.
                let difference = if size == 16 { 1 << 15 } else { entropy.number(size)? };
                let component = &mut frame.components[one.component];
                let place = row * component.line + column;
                let sample = |back: usize| i32::from(component.samples[place - back] >> shift);
                let above = component.line;
                let predicted = match (row == first_row, column == 0) {
                    (true, true) => middle,
                    (true, false) => sample(1),
                    (false, true) => sample(above),
                    (false, false) => {
                        let (a, b, c) = (sample(1), sample(above), sample(above + 1));
                        match predictor {
                            1 => a,
                            2 => b,
                            3 => c,
                            4 => a + b - c,
                            5 => a + ((b - c) >> 1),
                            6 => b + ((a - c) >> 1),
                            _ => (a + b) >> 1,
                        }
                    }
                };
                let value = (predicted + difference) & 0xFFFF;
                let value = u16::try_from(value).map_err(|_| DAMAGED)?;
                component.samples[place] = value << shift;
            }
        }
    }
    Ok(())
}
