//! Order-preserving tuple encoding. For the supported types it is byte-compatible with
//! FoundationDB's tuple layer, so FoundationDB tools can read our keys. Nested tuples and floats
//! are not supported.

use bytes::Bytes;

/// The type code of a byte string.
pub const CODE_BYTES: u8 = 0x01;
/// The type code of a UTF-8 string.
pub const CODE_TEXT: u8 = 0x02;
const CODE_ZERO: u8 = 0x14;
const CODE_FALSE: u8 = 0x26;
const CODE_TRUE: u8 = 0x27;
const ESCAPE: u8 = 0xFF;
const INTEGER_BYTES_MAX: u8 = 8;

/// An error from decoding a tuple.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TupleError {
    /// The bytes end inside an element.
    #[error("tuple ends inside an element")]
    Truncated,
    /// The next element does not have the requested type, or its value is out of range.
    #[error("tuple element is not {expected}")]
    Unexpected {
        /// The requested type.
        expected: &'static str,
    },
    /// Unread elements remain.
    #[error("tuple has unexpected trailing elements")]
    Trailing,
}

/// Builds a tuple element by element.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TupleWriter {
    bytes: Vec<u8>,
}

impl TupleWriter {
    /// Creates an empty tuple with a capacity of `capacity` bytes.
    #[must_use]
    pub fn with_capacity(capacity: usize) -> Self {
        Self { bytes: Vec::with_capacity(capacity) }
    }

    /// Appends a string.
    #[must_use]
    pub fn text(mut self, text: &str) -> Self {
        self.write_escaped(CODE_TEXT, text.as_bytes());
        self
    }

    /// Appends a byte string.
    #[must_use]
    pub fn bytes(mut self, bytes: &[u8]) -> Self {
        self.write_escaped(CODE_BYTES, bytes);
        self
    }

    /// Appends an unsigned integer.
    #[must_use]
    pub fn unsigned(mut self, number: u64) -> Self {
        let (count, skipped) = significant_bytes(number);
        self.bytes.push(CODE_ZERO + count);
        self.bytes.extend_from_slice(&number.to_be_bytes()[skipped..]);
        self
    }

    /// Appends a signed integer. Non-negative values have the same encoding as unsigned integers.
    #[must_use]
    pub fn signed(mut self, number: i64) -> Self {
        if number >= 0 {
            return self.unsigned(number.unsigned_abs());
        }
        let magnitude = number.unsigned_abs();
        let (count, skipped) = significant_bytes(magnitude);
        self.bytes.push(CODE_ZERO - count);
        self.bytes.extend_from_slice(&(!magnitude).to_be_bytes()[skipped..]);
        self
    }

    /// Appends a boolean. False sorts before true.
    #[must_use]
    pub fn boolean(mut self, truth: bool) -> Self {
        self.bytes.push(if truth { CODE_TRUE } else { CODE_FALSE });
        self
    }

    /// Returns the encoded tuple.
    #[must_use]
    pub fn finish(self) -> Bytes {
        Bytes::from(self.bytes)
    }

    fn write_escaped(&mut self, code: u8, bytes: &[u8]) {
        self.bytes.push(code);
        // The fold does not short-circuit, so the compiler can vectorise it.
        if bytes.iter().fold(true, |is_plain, byte| is_plain & (*byte != 0)) {
            self.bytes.extend_from_slice(bytes);
            self.bytes.push(0);
            return;
        }
        let mut parts = bytes.split(|byte| *byte == 0);
        self.bytes.extend_from_slice(parts.next().unwrap_or_default());
        for part in parts {
            self.bytes.extend_from_slice(&[0, ESCAPE]);
            self.bytes.extend_from_slice(part);
        }
        self.bytes.push(0);
    }
}

/// Returns the number of significant bytes and the number of leading zero bytes.
fn significant_bytes(number: u64) -> (u8, usize) {
    let skipped = number.leading_zeros() / 8;
    let count = u8::try_from(8 - skipped).unwrap_or(INTEGER_BYTES_MAX);
    (count, usize::from(INTEGER_BYTES_MAX - count))
}

/// Reads a tuple element by element.
#[derive(Debug, Clone, Copy)]
pub struct TupleReader<'a> {
    rest: &'a [u8],
}

impl<'a> TupleReader<'a> {
    /// Creates a reader positioned at the first element.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Returns whether all elements have been read.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Reads the next element as a string.
    ///
    /// # Errors
    /// Returns [`TupleError`] if the element is truncated or is not a UTF-8 string.
    pub fn text(&mut self) -> Result<String, TupleError> {
        let bytes = self.read_escaped(CODE_TEXT, "a string")?;
        String::from_utf8(bytes).map_err(|_| TupleError::Unexpected { expected: "a string" })
    }

    /// Reads the next element as a byte string.
    ///
    /// # Errors
    /// Returns [`TupleError`] if the element is truncated or has another type.
    pub fn bytes(&mut self) -> Result<Vec<u8>, TupleError> {
        self.read_escaped(CODE_BYTES, "a byte string")
    }

    /// Reads the next element as an unsigned integer.
    ///
    /// # Errors
    /// Returns [`TupleError`] if the element is truncated, has another type or is out of range.
    pub fn unsigned(&mut self) -> Result<u64, TupleError> {
        let number = self.integer()?;
        u64::try_from(number)
            .map_err(|_| TupleError::Unexpected { expected: "an unsigned integer" })
    }

    /// Reads the next element as a signed integer.
    ///
    /// # Errors
    /// Returns [`TupleError`] if the element is truncated, has another type or is out of range.
    pub fn signed(&mut self) -> Result<i64, TupleError> {
        let number = self.integer()?;
        i64::try_from(number).map_err(|_| TupleError::Unexpected { expected: "a signed integer" })
    }

    /// Reads the next element as a boolean.
    ///
    /// # Errors
    /// Returns [`TupleError`] if the element is missing or has another type.
    pub fn boolean(&mut self) -> Result<bool, TupleError> {
        match self.code()? {
            CODE_FALSE => Ok(false),
            CODE_TRUE => Ok(true),
            _other => Err(TupleError::Unexpected { expected: "a boolean" }),
        }
    }

    /// Checks that all elements have been read.
    ///
    /// # Errors
    /// Returns [`TupleError::Trailing`] if unread elements remain.
    pub fn finish(self) -> Result<(), TupleError> {
        if self.rest.is_empty() { Ok(()) } else { Err(TupleError::Trailing) }
    }

    fn code(&mut self) -> Result<u8, TupleError> {
        let (&code, rest) = self.rest.split_first().ok_or(TupleError::Truncated)?;
        self.rest = rest;
        Ok(code)
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], TupleError> {
        if self.rest.len() < count {
            return Err(TupleError::Truncated);
        }
        let (taken, rest) = self.rest.split_at(count);
        self.rest = rest;
        Ok(taken)
    }

    fn integer(&mut self) -> Result<i128, TupleError> {
        let code = self.code()?;
        let count = code.abs_diff(CODE_ZERO);
        if count > INTEGER_BYTES_MAX {
            return Err(TupleError::Unexpected { expected: "an integer" });
        }
        let taken = self.take(usize::from(count))?;
        let magnitude = taken.iter().fold(0_i128, |sum, &byte| (sum << 8) | i128::from(byte));
        if code >= CODE_ZERO {
            return Ok(magnitude);
        }
        Ok(magnitude - ((1_i128 << (8 * u32::from(count))) - 1))
    }

    fn read_escaped(&mut self, code: u8, expected: &'static str) -> Result<Vec<u8>, TupleError> {
        let found = self.code()?;
        if found != code {
            return Err(TupleError::Unexpected { expected });
        }
        let mut bytes = Vec::new();
        loop {
            let byte = self.code()?;
            if byte != 0 {
                bytes.push(byte);
            } else if self.rest.first() == Some(&ESCAPE) {
                self.rest = &self.rest[1..];
                bytes.push(0);
            } else {
                return Ok(bytes);
            }
        }
    }
}

/// The type and extent of an element in an encoded tuple, for inspecting a tuple without decoding
/// it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Element {
    /// A string or byte string.
    Chars {
        /// The offset of the next element.
        end: usize,
    },
    /// An integer.
    Number {
        /// The offset of the next element.
        end: usize,
        /// The value or, for a negative number, the one's complement of its magnitude.
        value: u64,
    },
    /// An incomplete or unrecognised element, as found at the end of a key that is a range bound.
    Part,
}

/// Returns the element that starts at offset `at`, which must be within the tuple.
#[must_use]
pub fn element(tuple: &[u8], at: usize) -> Element {
    let code = tuple[at];
    if code == CODE_BYTES || code == CODE_TEXT {
        let mut from = at + 1;
        while let Some(zero) = tuple[from..].iter().position(|byte| *byte == 0) {
            let end = from + zero + 1;
            if tuple.get(end) != Some(&ESCAPE) {
                return Element::Chars { end };
            }
            from = end + 1;
        }
        return Element::Part;
    }
    let count = code.abs_diff(CODE_ZERO);
    let end = at + 1 + usize::from(count);
    match tuple.get(at + 1..end) {
        Some(digits) if count <= INTEGER_BYTES_MAX => {
            let value = digits.iter().fold(0, |sum, byte| (sum << 8) | u64::from(*byte));
            Element::Number { end, value }
        }
        Some(_) | None => Element::Part,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unsigned(number: u64) -> Bytes {
        TupleWriter::default().unsigned(number).finish()
    }

    fn signed(number: i64) -> Bytes {
        TupleWriter::default().signed(number).finish()
    }

    fn text(text: &str) -> Bytes {
        TupleWriter::default().text(text).finish()
    }

    #[test]
    fn encoding_matches_published_tuple_layer_examples() {
        assert_eq!(signed(-5_551_212).as_ref(), b"\x11\xab\x4b\x93");
        assert_eq!(unsigned(0).as_ref(), b"\x14");
        assert_eq!(unsigned(42).as_ref(), b"\x15\x2a");
        assert_eq!(
            TupleWriter::default().bytes(b"foo\x00bar").finish().as_ref(),
            b"\x01foo\x00\xffbar\x00"
        );
        assert_eq!(text("F\u{d4}O\u{0}bar").as_ref(), b"\x02F\xc3\x94O\x00\xffbar\x00");
    }

    #[test]
    fn integers_preserve_order_and_round_trip() {
        let numbers =
            [i64::MIN, i64::MIN + 1, -65_536, -65_535, -256, -255, -1, 0, 1, 255, 256, i64::MAX];
        for pair in numbers.windows(2) {
            assert!(signed(pair[0]) < signed(pair[1]), "{pair:?}");
        }
        for number in numbers {
            assert_eq!(TupleReader::new(&signed(number)).signed(), Ok(number));
        }
        for number in [0, 1, u64::MAX - 1, u64::MAX] {
            assert_eq!(TupleReader::new(&unsigned(number)).unsigned(), Ok(number));
        }
        assert!(unsigned(u64::MAX - 1) < unsigned(u64::MAX));
    }

    #[test]
    fn strings_preserve_order_and_round_trip() {
        let texts = ["", "\0", "\0\0", "\0a", "a", "a\0", "a\0b", "aa", "b"];
        for pair in texts.windows(2) {
            assert!(text(pair[0]) < text(pair[1]), "{pair:?}");
        }
        for value in texts {
            assert_eq!(TupleReader::new(&text(value)).text().as_deref(), Ok(value));
        }
    }

    #[test]
    fn malformed_bytes_are_rejected() {
        let mut reader = TupleReader::new(b"\x02ab");
        assert_eq!(reader.text(), Err(TupleError::Truncated));
        let mut reader = TupleReader::new(b"\x1c\x01");
        assert_eq!(reader.unsigned(), Err(TupleError::Truncated));
        let mut reader = TupleReader::new(b"\x99");
        assert!(reader.signed().is_err());
        assert_eq!(TupleReader::new(b"\x14").finish(), Err(TupleError::Trailing));
        let negative = signed(-1);
        assert!(TupleReader::new(&negative).unsigned().is_err());
    }

    #[test]
    fn booleans_round_trip() {
        let bytes = TupleWriter::default().boolean(true).boolean(false).finish();
        let mut reader = TupleReader::new(&bytes);
        assert_eq!((reader.boolean(), reader.boolean()), (Ok(true), Ok(false)));
        assert_eq!(reader.finish(), Ok(()));
    }
}
