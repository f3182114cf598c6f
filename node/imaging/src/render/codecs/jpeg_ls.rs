//! JPEG-LS decoder (ISO 14495-1), lossless and near-lossless. This module parses the markers;
//! `jpeg_ls_scan` decodes the pixels.

use super::super::form::{Photometric, PixelLayout};
use super::super::{RenderError, RenderResult};
use super::CodecOutput;
use super::jpeg_ls_scan::{Interleave, Scan, Thresholds};

const DAMAGED: RenderError = RenderError::Damaged("the JPEG-LS cannot be decoded");

/// The frame parameters defined by the markers that precede the scans.
#[derive(Default)]
struct Frame {
    precision: u32,
    rows: u32,
    columns: u32,
    components: Vec<u8>,
    /// Preset coding parameters: the maximum sample value, three thresholds, and the count at which
    /// statistics are halved. Zero selects the default.
    preset: [i32; 5],
}

/// Decodes a JPEG-LS image.
pub(in super::super) fn jpeg_ls(form: &PixelLayout, packed: &[u8]) -> RenderResult<CodecOutput> {
    let mut rest = packed.strip_prefix(b"\xFF\xD8").ok_or(DAMAGED)?;
    let mut frame = Frame::default();
    let count = form.frame_samples().ok_or(RenderError::NoPixels)?;
    let (mut values, mut decoded) = (vec![0_i32; count], 0);
    while frame.components.is_empty() || decoded < frame.components.len() {
        let (&[mark, kind], after) = rest.split_first_chunk::<2>().ok_or(DAMAGED)?;
        if mark != 0xFF {
            return Err(DAMAGED);
        }
        // Skip 0xFF fill bytes, and the second start-of-image marker that ends a SPIFF header.
        if kind == 0xFF || kind == 0xD8 {
            rest = if kind == 0xFF { rest.get(1..).ok_or(DAMAGED)? } else { after };
            continue;
        }
        let length = after.first_chunk::<2>().ok_or(DAMAGED)?;
        let length = usize::from(u16::from_be_bytes(*length));
        let (segment, next) = after.split_at_checked(length).ok_or(DAMAGED)?;
        let segment = segment.get(2..).ok_or(DAMAGED)?;
        rest = next;
        match kind {
            0xF7 => frame.begin(segment, form)?,
            0xF8 => frame.preset(segment)?,
            0xDA => {
                let scan = frame.scan(segment, decoded)?;
                rest = rest.get(scan.decode(rest, &mut values, decoded)?..).ok_or(DAMAGED)?;
                decoded += scan.components;
            }
            0xDD => return Err(RenderError::Unsupported("JPEG-LS with restart markers")),
            // A vendor-specific colour transform.
            0xE8 if segment.starts_with(b"mrfx") && segment.get(4) != Some(&0) => {
                return Err(RenderError::Unsupported("this JPEG-LS colour transform"));
            }
            0xE0..=0xEF | 0xFE => {}
            _ => return Err(DAMAGED),
        }
    }
    let photometric = match form.photometric {
        Photometric::YbrFull422 => Photometric::YbrFull,
        Photometric::YbrRct | Photometric::YbrIct => Photometric::Rgb,
        Photometric::Monochrome1
        | Photometric::Monochrome2
        | Photometric::Palette
        | Photometric::Rgb
        | Photometric::YbrFull => form.photometric,
    };
    let Frame { precision, rows, columns, components, .. } = frame;
    let samples = components.len();
    Ok(CodecOutput { rows, columns, samples, precision, is_signed: false, photometric, values })
}

impl Frame {
    fn begin(&mut self, segment: &[u8], form: &PixelLayout) -> RenderResult<()> {
        let (head, components) = segment.split_first_chunk::<6>().ok_or(DAMAGED)?;
        let &[precision, high_row, low_row, high_column, low_column, count] = head;
        self.precision = u32::from(precision);
        self.rows = u32::from(u16::from_be_bytes([high_row, low_row]));
        self.columns = u32::from(u16::from_be_bytes([high_column, low_column]));
        let components = components.as_chunks::<3>().0;
        let is_even = components.iter().all(|[_, factors, _]| *factors == 0x11);
        let is_known = (2..=16).contains(&self.precision) && is_even;
        if !is_known || components.len() != usize::from(count) {
            return Err(RenderError::Unsupported("this kind of JPEG-LS"));
        }
        // The buffer was allocated for the dimensions that the DICOM attributes specify.
        if (self.rows, self.columns, components.len()) != (form.rows, form.columns, form.samples) {
            return Err(RenderError::Damaged("the image size differs from the DICOM attributes"));
        }
        self.components = components.iter().map(|[name, ..]| *name).collect();
        Ok(())
    }

    fn preset(&mut self, segment: &[u8]) -> RenderResult<()> {
        let (kind, words) = segment.split_first().ok_or(DAMAGED)?;
        if *kind != 1 {
            return Err(RenderError::Unsupported("JPEG-LS with mapping tables"));
        }
        for (preset, word) in self.preset.iter_mut().zip(words.as_chunks::<2>().0) {
            *preset = i32::from(u16::from_be_bytes(*word));
        }
        Ok(())
    }

    fn scan(&self, segment: &[u8], first: usize) -> RenderResult<Scan> {
        let (&components, rest) = segment.split_first().ok_or(DAMAGED)?;
        let components = usize::from(components);
        let (tables, rest) = rest.split_at_checked(components * 2).ok_or(DAMAGED)?;
        let &[near, interleave, transform] = rest.first_chunk::<3>().ok_or(DAMAGED)?;
        let tables = tables.as_chunks::<2>().0;
        let has_tables = tables.iter().any(|[_, table]| *table != 0);
        let wanted = self.components.iter().skip(first);
        if components == 0 || !tables.iter().map(|[name, _]| name).eq(wanted.take(components)) {
            return Err(RenderError::Unsupported("this JPEG-LS component order"));
        }
        let interleave = match (interleave, components) {
            (_, 1) | (1, 3) => Interleave::Line,
            (2, 3) => Interleave::Sample,
            _ => return Err(RenderError::Unsupported("this JPEG-LS interleave mode")),
        };
        if has_tables || transform != 0 {
            return Err(RenderError::Unsupported(
                "JPEG-LS with mapping tables or a point transform",
            ));
        }
        let [highest, first, second, third, reset] = self.preset;
        let highest = if highest > 0 { highest } else { (1 << self.precision) - 1 };
        let near = i32::from(near);
        let usual = Thresholds::default_for(highest, near);
        let or = |stated: i32, usual: i32| if stated > 0 { stated } else { usual };
        let thresholds = Thresholds {
            first: or(first, usual.first),
            second: or(second, usual.second),
            third: or(third, usual.third),
        };
        let side = |pixels: u32| usize::try_from(pixels).unwrap_or(0);
        Ok(Scan {
            rows: side(self.rows),
            columns: side(self.columns),
            all_components: self.components.len(),
            components,
            interleave,
            near,
            highest,
            thresholds,
            reset: or(reset, 64),
        })
    }
}
