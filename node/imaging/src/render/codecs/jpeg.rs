//! JPEG decoder (ISO 10918-1) for the processes that DICOM uses: baseline, extended with up to 12
//! bits, and lossless. This module parses the markers. `jpeg_entropy` decodes the Huffman codes,
//! and `jpeg_blocks` and `jpeg_lossless` convert them to samples.
//!
//! Third-party Rust decoders support neither 12-bit samples nor lossless images with restart
//! markers.

use super::super::form::{Photometric, PixelLayout};
use super::super::{RenderError, RenderResult};
use super::CodecOutput;
use super::jpeg_blocks::{decode_blocks, interleaved_samples};
use super::jpeg_entropy::{Entropy, HuffmanTable};
use super::jpeg_lossless::decode_lossless;

pub(super) const DAMAGED: RenderError = RenderError::Damaged("the JPEG cannot be decoded");

/// A colour component of an image.
pub(super) struct Component {
    name: u8,
    /// Horizontal sampling factor, relative to the other components.
    pub(super) across: usize,
    pub(super) down: usize,
    quantization: usize,
    /// Samples per line, including padding beyond the image width.
    pub(super) line: usize,
    pub(super) samples: Vec<u16>,
    is_decoded: bool,
}

/// The frame parameters and tables defined by the markers.
#[derive(Default)]
pub(super) struct Frame {
    pub(super) precision: u32,
    pub(super) rows: usize,
    pub(super) columns: usize,
    is_lossless: bool,
    pub(super) components: Vec<Component>,
    pub(super) steps: [Option<[u16; 64]>; 4],
    /// Huffman tables for the DC and AC coefficients.
    codes: [[Option<HuffmanTable>; 4]; 2],
    /// Number of minimum coded units between restart markers, or 0 for no restarts.
    pub(super) restart_interval: usize,
    is_jfif: bool,
    /// The colour transform specified by the Adobe marker.
    adobe: Option<u8>,
}

/// A component of a scan, with its Huffman and quantisation tables.
pub(super) struct ScanComponent {
    /// Index of the component in the frame.
    pub(super) component: usize,
    pub(super) first: HuffmanTable,
    pub(super) others: Option<HuffmanTable>,
    pub(super) steps: [u16; 64],
}

/// Decodes a JPEG image.
pub(in super::super) fn jpeg(form: &PixelLayout, packed: &[u8]) -> RenderResult<CodecOutput> {
    let mut rest = packed.strip_prefix(b"\xFF\xD8").ok_or(DAMAGED)?;
    let mut frame = Frame::default();
    while frame.components.is_empty() || frame.components.iter().any(|one| !one.is_decoded) {
        let (&[mark, kind], after) = rest.split_first_chunk::<2>().ok_or(DAMAGED)?;
        if mark != 0xFF {
            return Err(DAMAGED);
        }
        if kind == 0xFF {
            rest = rest.get(1..).ok_or(DAMAGED)?;
            continue;
        }
        let length = usize::from(u16::from_be_bytes(*after.first_chunk::<2>().ok_or(DAMAGED)?));
        let (segment, next) = after.split_at_checked(length).ok_or(DAMAGED)?;
        let segment = segment.get(2..).ok_or(DAMAGED)?;
        rest = next;
        match kind {
            0xC0 | 0xC1 | 0xC3 => frame.begin(segment, form, kind == 0xC3)?,
            0xC4 => frame.read_huffman_tables(segment)?,
            0xDB => frame.read_quantization_tables(segment)?,
            0xDD => {
                let interval = segment.first_chunk::<2>().ok_or(DAMAGED)?;
                frame.restart_interval = usize::from(u16::from_be_bytes(*interval));
            }
            0xDA => rest = rest.get(frame.scan(segment, rest)?..).ok_or(DAMAGED)?,
            0xE0 => frame.is_jfif |= segment.starts_with(b"JFIF"),
            0xEE if segment.starts_with(b"Adobe") => frame.adobe = segment.get(11).copied(),
            0xE1..=0xEF | 0xFE => {}
            0xC2 | 0xC5..=0xCF => return Err(RenderError::Unsupported("this JPEG process")),
            _ => return Err(DAMAGED),
        }
    }
    let side = |pixels: usize| u32::try_from(pixels).unwrap_or(u32::MAX);
    Ok(CodecOutput {
        rows: side(frame.rows),
        columns: side(frame.columns),
        samples: frame.components.len(),
        precision: frame.precision,
        is_signed: false,
        photometric: frame.photometric(form.photometric),
        values: interleaved_samples(&frame),
    })
}

impl Frame {
    fn begin(&mut self, segment: &[u8], form: &PixelLayout, is_lossless: bool) -> RenderResult<()> {
        let (head, components) = segment.split_first_chunk::<6>().ok_or(DAMAGED)?;
        let &[precision, high_row, low_row, high_column, low_column, count] = head;
        let (rows, columns) = ([high_row, low_row], [high_column, low_column]);
        let (rows, columns) = (u16::from_be_bytes(rows), u16::from_be_bytes(columns));
        self.precision = u32::from(precision);
        self.is_lossless = is_lossless;
        let is_known =
            if is_lossless { (2..=16).contains(&precision) } else { [8, 12].contains(&precision) };
        if !is_known || !self.components.is_empty() {
            return Err(RenderError::Unsupported("this JPEG process"));
        }
        // Buffers are allocated only for the dimensions that the DICOM attributes specify.
        let declared = (u32::from(rows), u32::from(columns), usize::from(count));
        if declared != (form.rows, form.columns, form.samples) {
            return Err(RenderError::Damaged("the image size differs from the DICOM attributes"));
        }
        (self.rows, self.columns) = (usize::from(rows), usize::from(columns));
        let components = components.as_chunks::<3>().0.get(..form.samples).ok_or(DAMAGED)?;
        let factors = |factors: u8| (usize::from(factors >> 4), usize::from(factors & 15));
        let all = components.iter().map(|[_, one, _]| factors(*one));
        let most = all.clone().fold((1, 1), |most, one| (most.0.max(one.0), most.1.max(one.1)));
        let is_even = |one: (usize, usize)| {
            [1, 2, 4].contains(&one.0)
                && [1, 2, 4].contains(&one.1)
                && (!is_lossless || one == most)
        };
        if !all.clone().all(is_even) {
            return Err(RenderError::Unsupported("these JPEG sampling factors"));
        }
        for [name, one, quantization] in components {
            let (across, down) = if is_lossless { (1, 1) } else { factors(*one) };
            let unit = if is_lossless { 1 } else { 8 };
            let units = |pixels: usize, most: usize| pixels.div_ceil(most * unit) * unit;
            let most = if is_lossless { (1, 1) } else { most };
            let line = units(self.columns, most.0) * across;
            let samples = vec![0; line * units(self.rows, most.1) * down];
            let quantization = usize::from(*quantization & 3);
            let (name, is_decoded) = (*name, false);
            self.components.push(Component {
                name,
                across,
                down,
                quantization,
                line,
                samples,
                is_decoded,
            });
        }
        Ok(())
    }

    fn read_huffman_tables(&mut self, mut segment: &[u8]) -> RenderResult<()> {
        while let Some((place, rest)) = segment.split_first() {
            let (lengths, rest) = rest.split_first_chunk::<16>().ok_or(DAMAGED)?;
            let count = lengths.iter().map(|count| usize::from(*count)).sum();
            let (values, rest) = rest.split_at_checked(count).ok_or(DAMAGED)?;
            let (kind, table) = (usize::from(place >> 4), usize::from(place & 15));
            let kept = self.codes.get_mut(kind).and_then(|tables| tables.get_mut(table));
            *kept.ok_or(DAMAGED)? = Some(HuffmanTable::new(lengths, values).ok_or(DAMAGED)?);
            segment = rest;
        }
        Ok(())
    }

    fn read_quantization_tables(&mut self, mut segment: &[u8]) -> RenderResult<()> {
        while let Some((place, rest)) = segment.split_first() {
            let width = if place >> 4 == 0 { 1 } else { 2 };
            let (steps, rest) = rest.split_at_checked(64 * width).ok_or(DAMAGED)?;
            let mut kept = [0_u16; 64];
            for (kept, step) in kept.iter_mut().zip(steps.chunks_exact(width)) {
                *kept = step.iter().fold(0, |step, byte| (step << 8) | u16::from(*byte));
            }
            *self.steps.get_mut(usize::from(place & 15)).ok_or(DAMAGED)? = Some(kept);
            segment = rest;
        }
        Ok(())
    }

    /// Decodes a scan and returns the number of bytes consumed.
    fn scan(&mut self, segment: &[u8], bytes: &[u8]) -> RenderResult<usize> {
        let (count, rest) = segment.split_first().ok_or(DAMAGED)?;
        let (listed, rest) = rest.split_at_checked(usize::from(*count) * 2).ok_or(DAMAGED)?;
        let &[predictor, _, shift] = rest.first_chunk::<3>().ok_or(DAMAGED)?;
        let mut scanned = Vec::new();
        for [name, tables] in listed.as_chunks::<2>().0 {
            let place = self.components.iter().position(|one| one.name == *name && !one.is_decoded);
            let component = place.ok_or(DAMAGED)?;
            let codes = |kind: usize, table: u8| self.codes[kind].get(usize::from(table))?.clone();
            let steps = self.steps[self.components[component].quantization];
            scanned.push(ScanComponent {
                component,
                first: codes(0, tables >> 4).ok_or(DAMAGED)?,
                others: codes(1, tables & 15),
                steps: steps.filter(|_| !self.is_lossless).unwrap_or([1; 64]),
            });
            self.components[component].is_decoded = true;
        }
        if scanned.is_empty() {
            return Err(DAMAGED);
        }
        let mut entropy = Entropy::new(bytes);
        if self.is_lossless {
            decode_lossless(self, &scanned, &mut entropy, predictor, u32::from(shift & 15))?;
        } else {
            decode_blocks(self, &scanned, &mut entropy)?;
        }
        Ok(entropy.end())
    }

    /// Determines the colour space of a three-component image. The DICOM attribute often disagrees
    /// with the JPEG markers, in which case the markers take precedence.
    fn photometric(&self, stated: Photometric) -> Photometric {
        let names: Vec<u8> = self.components.iter().map(|component| component.name).collect();
        if names.len() != 3 {
            return stated;
        }
        let is_rgb = matches!(names.as_slice(), b"RGB" | b"rgb");
        let stated_rgb = stated == Photometric::Rgb;
        match self.adobe {
            Some(0) => Photometric::Rgb,
            // Lossless compression leaves the colour space unchanged.
            _ if self.is_lossless && stated_rgb => Photometric::Rgb,
            None if !self.is_lossless && (is_rgb || (stated_rgb && !self.is_jfif)) => {
                Photometric::Rgb
            }
            Some(_) | None => Photometric::YbrFull,
        }
    }
}
