//! JPEG Huffman decoding (ISO 10918-1, annex F.2).

use std::sync::Arc;

use super::super::RenderResult;
use super::jpeg::DAMAGED;

/// Maximum length of a code, in bits.
const LONGEST: u32 = 16;

/// A Huffman lookup table that maps each 16-bit prefix to a value and its code length. A length of
/// 0 marks an invalid code.
#[derive(Clone)]
pub(super) struct HuffmanTable(Arc<Vec<(u8, u8)>>);

impl HuffmanTable {
    /// Builds the table from the number of codes of each length and the values that they encode.
    pub(super) fn new(lengths: &[u8; 16], values: &[u8]) -> Option<Self> {
        let mut meanings = Vec::with_capacity(1 << LONGEST);
        let mut values = values.iter();
        for (length, count) in (1_u8..).zip(lengths) {
            let share = 1_usize << (LONGEST - u32::from(length));
            for value in values.by_ref().take(usize::from(*count)) {
                meanings.extend(std::iter::repeat_n((*value, length), share));
                if meanings.len() > 1 << LONGEST {
                    return None;
                }
            }
        }
        meanings.resize(1 << LONGEST, (0, 0));
        Some(Self(Arc::new(meanings)))
    }
}

/// A reader of entropy-coded data. A 0xFF byte is either followed by a stuffed zero byte or starts
/// a marker.
pub(super) struct Entropy<'a> {
    bytes: &'a [u8],
    at: usize,
    held: u64,
    count: u32,
    /// Number of padding bits added after the end of the data.
    missing: u32,
}

impl<'a> Entropy<'a> {
    pub(super) const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0, held: 0, count: 0, missing: 0 }
    }

    fn fill(&mut self) {
        while self.count <= 48 {
            let next = match (self.bytes.get(self.at), self.bytes.get(self.at + 1)) {
                (Some(0xFF), Some(0)) => Some((0xFF, 2)),
                (Some(0xFF), _) | (None, _) => None,
                (Some(byte), _) => Some((*byte, 1)),
            };
            self.missing += if next.is_none() { 8 } else { 0 };
            let (byte, taken) = next.unwrap_or((0, 0));
            self.held = (self.held << 8) | u64::from(byte);
            self.at += taken;
            self.count += 8;
        }
    }

    fn drop_bits(&mut self, bits: u32) -> RenderResult<()> {
        self.count -= bits;
        if self.count < self.missing { Err(DAMAGED) } else { Ok(()) }
    }

    /// Decodes the next Huffman code and returns its value.
    pub(super) fn value(&mut self, codes: &HuffmanTable) -> RenderResult<u8> {
        self.fill();
        let ahead = (self.held >> (self.count - LONGEST)) & 0xFFFF;
        let (value, length) = codes.0[usize::try_from(ahead).unwrap_or(0)];
        if length == 0 {
            return Err(DAMAGED);
        }
        self.drop_bits(u32::from(length))?;
        Ok(value)
    }

    /// Reads a signed number of `size` bits. A leading zero bit means that it is negative.
    pub(super) fn number(&mut self, size: u32) -> RenderResult<i32> {
        if size == 0 {
            return Ok(0);
        }
        if size > LONGEST {
            return Err(DAMAGED);
        }
        self.fill();
        let bits = (self.held >> (self.count - size)) & ((1 << size) - 1);
        self.drop_bits(size)?;
        let number = i32::try_from(bits).unwrap_or(0);
        Ok(if number >> (size - 1) == 0 { number + 1 - (1 << size) } else { number })
    }

    /// Continues decoding after the next restart marker.
    pub(super) fn restart(&mut self) -> RenderResult<()> {
        let end = self.end();
        let marker = self.bytes.get(end..end + 2).ok_or(DAMAGED)?;
        if !(0xD0..=0xD7).contains(&marker[1]) {
            return Err(DAMAGED);
        }
        *self = Self { at: end + 2, ..Self::new(self.bytes) };
        Ok(())
    }

    /// Returns the offset of the next marker.
    pub(super) fn end(&self) -> usize {
        let rest = self.bytes.get(self.at..).unwrap_or_default();
        let is_marker = |pair: &[u8]| pair[0] == 0xFF && pair[1] != 0 && pair[1] != 0xFF;
        self.at + rest.windows(2).position(is_marker).unwrap_or(rest.len())
    }
}
