//! Decodes JPEG-LS scans (ISO 14495-1, annex A). Variables are named as in the standard: `a`, `b`,
//! `c` and `d` are the samples to the left, above, above-left and above-right.

use super::super::{RenderError, RenderResult};

const DAMAGED: RenderError = RenderError::Damaged("the JPEG-LS cannot be decoded");
/// Number of regular-mode contexts, which are selected by the local gradients.
const CONTEXTS: usize = 365;
/// Number of bits in a run length, indexed by the adaptive run index.
const RUN_BITS: [u32; 32] = [
    0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 4, 4, 5, 5, 6, 6, 7, 7, 8, 9, 10, 11, 12, 13,
    14, 15,
];

/// The interleave mode of the components in a scan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Interleave {
    /// Line-interleaved, or a single component.
    Line,
    /// Sample-interleaved: the components of each pixel are adjacent.
    Sample,
}

/// The gradient thresholds that select the context of a sample.
#[derive(Clone, Copy)]
pub(super) struct Thresholds {
    pub(super) first: i32,
    pub(super) second: i32,
    pub(super) third: i32,
}

impl Thresholds {
    /// Returns the default thresholds, for a scan that specifies none (C.2.4.1.1).
    pub(super) fn default_for(highest: i32, near: i32) -> Self {
        let within = |wanted: i32, least: i32| {
            if wanted > highest || wanted < least { least } else { wanted }
        };
        let (first, second, third) = if highest >= 128 {
            let factor = (highest.min(4_095) + 128) / 256;
            (factor + 2 + 3 * near, factor * 4 + 3 + 5 * near, factor * 17 + 4 + 7 * near)
        } else {
            let factor = 256 / (highest + 1);
            (
                (3 / factor + 3 * near).max(2),
                (7 / factor + 5 * near).max(3),
                (21 / factor + 7 * near).max(4),
            )
        };
        let first = within(first, near + 1);
        let second = within(second, first);
        Self { first, second, third: within(third, second) }
    }
}

/// The parameters of one scan.
pub(super) struct Scan {
    pub(super) rows: usize,
    pub(super) columns: usize,
    /// Number of components in the image.
    pub(super) all_components: usize,
    /// Number of components in this scan.
    pub(super) components: usize,
    pub(super) interleave: Interleave,
    /// Maximum error of a sample in near-lossless mode.
    pub(super) near: i32,
    pub(super) highest: i32,
    pub(super) thresholds: Thresholds,
    pub(super) reset: i32,
}

impl Scan {
    /// Decodes the scan into `values`, starting at component `first` of each pixel. Returns the
    /// number of bytes consumed.
    pub(super) fn decode(
        &self,
        bytes: &[u8],
        values: &mut [i32],
        first: usize,
    ) -> RenderResult<usize> {
        if first + self.components > self.all_components {
            return Err(DAMAGED);
        }
        let mut state = State::new(self, bytes);
        // Pad each line with one sample at each end, so that every sample has neighbours.
        let mut above = vec![vec![0_i32; self.columns + 2]; self.components];
        let mut line = above.clone();
        let mut runs = [0_usize; 4];
        for row in 0..self.rows {
            for (above, line) in above.iter_mut().zip(&mut line) {
                above[self.columns + 1] = above[self.columns];
                line[0] = above[1];
            }
            match self.interleave {
                Interleave::Line => {
                    for (kind, (above, line)) in above.iter().zip(&mut line).enumerate() {
                        state.run_index = runs[kind];
                        state.line(above, line)?;
                        runs[kind] = state.run_index;
                    }
                }
                Interleave::Sample => state.pixels(&above, &mut line)?,
            }
            let start = row * self.columns * self.all_components + first;
            for (kind, line) in line.iter().enumerate() {
                let places = values.iter_mut().skip(start + kind).step_by(self.all_components);
                places.zip(&line[1..=self.columns]).for_each(|(place, value)| *place = *value);
            }
            std::mem::swap(&mut above, &mut line);
        }
        Ok(state.bits.end())
    }
}

/// The adaptive statistics of one context.
#[derive(Clone, Copy)]
struct Context {
    /// Sum of the error magnitudes.
    a: i32,
    /// Sum of errors.
    b: i32,
    /// Bias correction applied to predictions.
    c: i32,
    /// Number of samples. In run interruption contexts, `b` counts the negative errors.
    n: i32,
}

struct State<'a> {
    scan: &'a Scan,
    bits: Bits<'a>,
    contexts: Vec<Context>,
    /// The two run interruption contexts: for differing neighbours and for equal neighbours.
    run_ends: [Context; 2],
    run_index: usize,
    range: i32,
    /// Number of bits in an escape-coded error.
    error_bits: u32,
    limit: u32,
}

impl<'a> State<'a> {
    fn new(scan: &'a Scan, bytes: &'a [u8]) -> Self {
        let bits_for = |values: i32| i32::BITS - (values - 1).max(0).leading_zeros();
        let range = (scan.highest + 2 * scan.near) / (2 * scan.near + 1) + 1;
        let sample_bits = bits_for(scan.highest + 1).max(2);
        let begin = Context { a: ((range + 32) / 64).max(2), b: 0, c: 0, n: 1 };
        Self {
            scan,
            bits: Bits::new(bytes),
            contexts: vec![begin; CONTEXTS],
            run_ends: [begin; 2],
            run_index: 0,
            range,
            error_bits: bits_for(range),
            limit: 2 * (sample_bits + sample_bits.max(8)),
        }
    }

    /// Decodes one line of one component.
    fn line(&mut self, above: &[i32], line: &mut [i32]) -> RenderResult<()> {
        let mut at = 1;
        while at <= self.scan.columns {
            let (a, b, c, d) = (line[at - 1], above[at], above[at - 1], above[at + 1]);
            let around = self.gradient_context(a, b, c, d);
            if around != 0 {
                line[at] = self.sample(around, a, b, c)?;
                at += 1;
                continue;
            }
            let run = self.run_length(self.scan.columns + 1 - at)?;
            line[at..at + run].fill(a);
            at += run;
            if at <= self.scan.columns {
                line[at] = self.run_end(a, above[at])?;
                self.run_index = self.run_index.saturating_sub(1);
                at += 1;
            }
        }
        Ok(())
    }

    /// Decodes one line of a sample-interleaved scan.
    fn pixels(&mut self, above: &[Vec<i32>], lines: &mut [Vec<i32>]) -> RenderResult<()> {
        let mut at = 1;
        while at <= self.scan.columns {
            let neighbours = |above: &[i32], line: &[i32]| {
                (line[at - 1], above[at], above[at - 1], above[at + 1])
            };
            let mut around = [0_i32; 4];
            for (around, (above, line)) in around.iter_mut().zip(above.iter().zip(&*lines)) {
                let (a, b, c, d) = neighbours(above, line);
                *around = self.gradient_context(a, b, c, d);
            }
            if around.iter().any(|around| *around != 0) {
                for (around, (above, line)) in around.into_iter().zip(above.iter().zip(&mut *lines))
                {
                    let (a, b, c, _) = neighbours(above, line);
                    line[at] = self.sample(around, a, b, c)?;
                }
                at += 1;
                continue;
            }
            let run = self.run_length(self.scan.columns + 1 - at)?;
            for line in &mut *lines {
                let a = line[at - 1];
                line[at..at + run].fill(a);
            }
            at += run;
            if at <= self.scan.columns {
                for (above, line) in above.iter().zip(&mut *lines) {
                    line[at] = self.differing_end(line[at - 1], above[at])?;
                }
                self.run_index = self.run_index.saturating_sub(1);
                at += 1;
            }
        }
        Ok(())
    }

    /// Returns the context selected by the local gradients. 0 means a flat region (A.3).
    fn gradient_context(&self, a: i32, b: i32, c: i32, d: i32) -> i32 {
        let Thresholds { first, second, third } = self.scan.thresholds;
        let step = |difference: i32| {
            let size = match difference.abs() {
                size if size >= third => 4,
                size if size >= second => 3,
                size if size >= first => 2,
                size if size > self.scan.near => 1,
                _ => 0,
            };
            size * difference.signum()
        };
        (step(d - b) * 9 + step(b - c)) * 9 + step(c - a)
    }

    /// Decodes a regular-mode sample from its prediction and the coded error (A.4 to A.6).
    fn sample(&mut self, around: i32, a: i32, b: i32, c: i32) -> RenderResult<i32> {
        let (sign, near) = (if around < 0 { -1 } else { 1 }, self.scan.near);
        let place = usize::try_from(around.unsigned_abs()).unwrap_or(0);
        let Some(&(mut context)) = self.contexts.get(place) else { return Err(DAMAGED) };
        let predicted = if c >= a.max(b) {
            a.min(b)
        } else if c <= a.min(b) {
            a.max(b)
        } else {
            a + b - c
        };
        let predicted = (predicted + sign * context.c).clamp(0, self.scan.highest);
        let k = golomb(context.n, context.a);
        let mapped = self.read_mapped_error(k, self.limit)?;
        let half = mapped >> 1;
        let is_turned = k == 0 && near == 0 && 2 * context.b <= -context.n;
        let error = if (mapped & 1 == 1) == is_turned { half } else { -half - 1 };
        context.b += error * (2 * near + 1);
        context.a = context.a.saturating_add(error.abs());
        if context.n == self.scan.reset {
            context.a >>= 1;
            context.b >>= 1;
            context.n >>= 1;
        }
        context.n += 1;
        if context.b <= -context.n {
            context.b = (context.b + context.n).max(1 - context.n);
            context.c = (context.c - 1).max(-128);
        } else if context.b > 0 {
            context.b = (context.b - context.n).min(0);
            context.c = (context.c + 1).min(127);
        }
        self.contexts[place] = context;
        Ok(self.reconstruct_sample(predicted, sign * error))
    }

    /// Adds the error to a prediction and brings the result into the sample range.
    fn reconstruct_sample(&self, predicted: i32, error: i32) -> i32 {
        let (near, highest) = (self.scan.near, self.scan.highest);
        let step = 2 * near + 1;
        let mut value = predicted + error * step;
        if value < -near {
            value += self.range * step;
        } else if value > highest + near {
            value -= self.range * step;
        }
        value.clamp(0, highest)
    }

    /// Reads a Golomb-coded error: a run of zeros, followed by the low-order bits (A.5.3).
    fn read_mapped_error(&mut self, k: u32, limit: u32) -> RenderResult<i32> {
        let longest = limit.checked_sub(self.error_bits + 1).ok_or(DAMAGED)?;
        let zeros = self.bits.zeros(longest)?;
        let mapped = if zeros < longest {
            (zeros.cast_signed() << k) + self.bits.take(k)?
        } else {
            self.bits.take(self.error_bits)? + 1
        };
        // A valid error cannot exceed the range, so a larger one means corrupt input.
        if mapped <= 2 * self.range { Ok(mapped) } else { Err(DAMAGED) }
    }

    /// Reads the number of samples that equal the previous sample (A.7.1).
    fn run_length(&mut self, longest: usize) -> RenderResult<usize> {
        let mut run = 0;
        while self.bits.take(1)? == 1 {
            let whole = 1_usize << RUN_BITS[self.run_index];
            if run + whole <= longest {
                self.run_index = (self.run_index + 1).min(RUN_BITS.len() - 1);
            }
            run = (run + whole).min(longest);
            if run == longest {
                return Ok(run);
            }
        }
        let rest = self.bits.take(RUN_BITS[self.run_index])?;
        run += usize::try_from(rest).unwrap_or(usize::MAX);
        // A run that is coded as interrupted must end before the end of the line.
        if run < longest { Ok(run) } else { Err(DAMAGED) }
    }

    /// Decodes the sample that interrupts a run (A.7.2).
    fn run_end(&mut self, a: i32, b: i32) -> RenderResult<i32> {
        if (a - b).abs() <= self.scan.near {
            let error = self.end_error(1)?;
            return Ok(self.reconstruct_sample(a, error));
        }
        self.differing_end(a, b)
    }

    fn differing_end(&mut self, a: i32, b: i32) -> RenderResult<i32> {
        let error = self.end_error(0)?;
        let sign = if b < a { -1 } else { 1 };
        Ok(self.reconstruct_sample(b, sign * error))
    }

    fn end_error(&mut self, alike: usize) -> RenderResult<i32> {
        let mut context = self.run_ends[alike];
        let alike_bit = i32::from(alike == 1);
        let k = golomb(context.n, context.a.saturating_add((context.n >> 1) * alike_bit));
        let limit = self.limit.checked_sub(RUN_BITS[self.run_index] + 1).ok_or(DAMAGED)?;
        let mapped = self.read_mapped_error(k, limit)?;
        let both = mapped + alike_bit;
        let (is_odd, size) = (both & 1 == 1, (both + 1) >> 1);
        let is_negative = (k != 0 || 2 * context.b >= context.n) == is_odd;
        let error = if is_negative { -size } else { size };
        context.b += i32::from(error < 0);
        context.a = context.a.saturating_add((mapped + 1 - alike_bit) >> 1);
        if context.n == self.scan.reset {
            context.a >>= 1;
            context.b >>= 1;
            context.n >>= 1;
        }
        context.n += 1;
        self.run_ends[alike] = context;
        Ok(error)
    }
}

/// Returns the Golomb parameter of a context: the number of low-order bits in an error (A.5.1).
fn golomb(n: i32, a: i32) -> u32 {
    (0..24).find(|k| (n << k) >= a).unwrap_or(24)
}

/// A bit reader. Each 0xFF byte is followed by one stuffed bit, which is skipped.
struct Bits<'a> {
    bytes: &'a [u8],
    at: usize,
    held: u64,
    count: u32,
    /// Number of padding bits added after the end of the data.
    missing: u32,
}

impl<'a> Bits<'a> {
    const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0, held: 0, count: 0, missing: 0 }
    }

    fn fill(&mut self) {
        while self.count <= 48 {
            let was_full = self.at.checked_sub(1).is_some_and(|last| self.bytes[last] == 0xFF);
            let next = self.bytes.get(self.at).filter(|next| !was_full || **next < 0x80);
            let bits = if was_full { 7 } else { 8 };
            // A 0xFF byte that starts a marker is not data.
            let is_marker = next == Some(&0xFF)
                && self.bytes.get(self.at + 1).is_none_or(|second| *second >= 0x80);
            match next.filter(|_| !is_marker) {
                Some(next) => {
                    self.held = (self.held << bits) | u64::from(*next);
                    self.at += 1;
                    self.count += bits;
                }
                None => {
                    self.held <<= 8;
                    self.count += 8;
                    self.missing += 8;
                }
            }
        }
    }

    fn take(&mut self, bits: u32) -> RenderResult<i32> {
        if bits == 0 {
            return Ok(0);
        }
        self.fill();
        self.count -= bits;
        if self.count < self.missing {
            return Err(RenderError::Damaged("the JPEG-LS data is truncated"));
        }
        let taken = (self.held >> self.count) & ((1 << bits) - 1);
        i32::try_from(taken).map_err(|_| DAMAGED)
    }

    /// Counts up to `most` zero bits, and consumes the one bit that ends them.
    fn zeros(&mut self, most: u32) -> RenderResult<u32> {
        let mut zeros = 0;
        while self.take(1)? == 0 {
            zeros += 1;
            if zeros > most {
                return Err(DAMAGED);
            }
        }
        Ok(zeros)
    }

    /// Returns the offset of the next marker.
    fn end(&self) -> usize {
        let rest = self.bytes.get(self.at..).unwrap_or_default();
        let marker = rest.windows(2).position(|pair| pair[0] == 0xFF && pair[1] >= 0x80);
        self.at + marker.unwrap_or(rest.len())
    }
}
