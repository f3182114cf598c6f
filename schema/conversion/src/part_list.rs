//! Buffers each `Part` of a file (the resources of one transaction, such as one claim) between
//! conversion and storage. As JSON values, the converted resources of a table or a claim batch are
//! 50 to 200 times larger than the file, so all but the latest parts are held in one compressed
//! stream and restored one at a time.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};

use flate2::Compression;
use flate2::bufread::DeflateDecoder;
use flate2::write::DeflateEncoder;
use schema_budget::{Budget, OverBudget};
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::Value;

use crate::draft::{Draft, DraftName, Part, Refusal, SkippedItem};

/// The number of drafts and skipped items up to which nothing is compressed.
const UNPACKED_ITEMS_MAX: usize = 500;
/// The number of trailing parts that are never compressed, because a converter may still change
/// them.
const OPEN_PARTS: usize = 2;
/// The estimated size of the response entry for each draft or skipped item, in bytes.
const RESULT_BYTES: usize = 224;

/// A list of parts within the memory budget of their file.
pub struct PartList {
    packed: Option<DeflateEncoder<Vec<u8>>>,
    packed_count: usize,
    unpacked: VecDeque<Part>,
    item_count: usize,
    budget: Budget,
    failure: Option<Refusal>,
}

impl PartList {
    /// Creates an empty list for a file of `length` bytes.
    #[must_use]
    pub fn for_input(length: usize) -> Self {
        Self {
            packed: None,
            packed_count: 0,
            unpacked: VecDeque::new(),
            item_count: 0,
            budget: Budget::for_input(length),
            failure: None,
        }
    }

    /// The number of parts.
    #[must_use]
    pub fn len(&self) -> usize {
        self.packed_count + self.unpacked.len()
    }

    /// Whether there is no part.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends a part. Once the budget is exceeded, [`PartList::check`] and [`PartList::finish`]
    /// fail.
    pub fn push(&mut self, part: Part) {
        if self.failure.is_none() {
            self.failure = self.try_push(part).err();
        }
    }

    /// Returns the last `count` parts, at most two.
    pub fn last_mut(&mut self, count: usize) -> impl Iterator<Item = &mut Part> {
        self.unpacked.iter_mut().rev().take(count.min(OPEN_PARTS))
    }

    /// Checks the budget, so that a converter can stop early.
    ///
    /// # Errors
    /// Fails if the parts exceed the budget.
    pub fn check(&self) -> Result<(), Refusal> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Returns the parts in order.
    ///
    /// # Errors
    /// Fails if the parts exceed the budget.
    pub fn finish(self) -> Result<Parts, Refusal> {
        self.check()?;
        let packed = self.packed.map(DeflateEncoder::finish).transpose().map_err(corrupt)?;
        let packed = packed.map(|bytes| BufReader::new(DeflateDecoder::new(Cursor::new(bytes))));
        Ok(Parts { packed, packed_count: self.packed_count, unpacked: self.unpacked })
    }

    fn try_push(&mut self, part: Part) -> Result<(), Refusal> {
        let items = part.drafts.len() + part.left.len();
        self.budget.charge(items * RESULT_BYTES)?;
        self.item_count += items;
        self.unpacked.push_back(part);
        while self.item_count > UNPACKED_ITEMS_MAX && self.unpacked.len() > OPEN_PARTS {
            let Some(part) = self.unpacked.pop_front() else { break };
            let encoder = || DeflateEncoder::new(Vec::new(), Compression::fast());
            let stream = self.packed.get_or_insert_with(encoder);
            pack(&part, stream).map_err(corrupt)?;
            self.packed_count += 1;
            if stream.get_ref().len() > self.budget.remaining() {
                return Err(OverBudget.into());
            }
        }
        Ok(())
    }
}

impl Extend<Part> for PartList {
    fn extend<I: IntoIterator<Item = Part>>(&mut self, parts: I) {
        parts.into_iter().for_each(|part| self.push(part));
    }
}

/// The parts of a file, in order.
pub struct Parts {
    packed: Option<BufReader<DeflateDecoder<Cursor<Vec<u8>>>>>,
    packed_count: usize,
    unpacked: VecDeque<Part>,
}

impl From<Vec<Part>> for Parts {
    fn from(parts: Vec<Part>) -> Self {
        Self { packed: None, packed_count: 0, unpacked: parts.into() }
    }
}

impl Iterator for Parts {
    type Item = Result<Part, Refusal>;

    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.packed {
            Some(stream) if self.packed_count > 0 => {
                self.packed_count -= 1;
                Some(unpack(stream).map_err(corrupt))
            }
            Some(_) | None => self.unpacked.pop_front().map(Ok),
        }
    }
}

fn corrupt(_: io::Error) -> Refusal {
    Refusal::new(ErrorCode::FileUnreadable, "", "a part of the file cannot be buffered")
}

/// The header of a compressed part: position, time, number of drafts, skipped items and length of
/// the source bytes.
type PartHead = (String, Option<i64>, usize, Vec<(String, String, String)>, usize);

/// Serialises a part: one JSON line with its `PartHead`, two for each draft (name and position,
/// then the resource), and finally the source bytes.
fn pack(part: &Part, stream: &mut impl Write) -> io::Result<()> {
    let Part { place, stated_at, drafts, left, bytes } = part;
    let left: Vec<_> =
        left.iter().map(|one| (one.code.as_str(), &one.place, &one.reason)).collect();
    let (stated_at, bytes) = (stated_at.map(Timestamp::unix_micros), bytes.expose());
    let mut text = serde_json::to_vec(&(place, stated_at, drafts.len(), left, bytes.len()))?;
    for Draft { name, place, resource } in drafts {
        let (is_world, name) = match name {
            DraftName::World(name) => (true, name),
            DraftName::Sender(name) => (false, name),
        };
        text.push(b'\n');
        serde_json::to_writer(&mut text, &(is_world, name, place))?;
        text.push(b'\n');
        serde_json::to_writer(&mut text, resource.expose())?;
    }
    text.push(b'\n');
    stream.write_all(&text)?;
    stream.write_all(bytes)
}

fn unpack(stream: &mut impl BufRead) -> io::Result<Part> {
    let mut line = || {
        let mut line = Vec::new();
        stream.read_until(b'\n', &mut line).map(|_| line)
    };
    let (place, stated_at, count, left, length): PartHead = serde_json::from_slice(&line()?)?;
    let mut drafts = Vec::with_capacity(count);
    for _ in 0..count {
        let (is_world, name, place): (bool, String, String) = serde_json::from_slice(&line()?)?;
        let name = if is_world { DraftName::World(name) } else { DraftName::Sender(name) };
        let resource: Value = schema_budget::json::parse_unchecked(&line()?)?;
        drafts.push(Draft::new(name, place, resource));
    }
    let left = left.into_iter().map(|(code, place, reason)| {
        let code = ErrorCode::from_text(&code).ok_or(io::ErrorKind::InvalidData)?;
        Ok(SkippedItem { place, code, reason })
    });
    let left = left.collect::<io::Result<_>>()?;
    let mut bytes = vec![0; length];
    Read::read_exact(stream, &mut bytes)?;
    let stated_at = stated_at.map(Timestamp::from_unix_micros);
    Ok(Part { place, stated_at, drafts, left, bytes: Phi::new(bytes) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(number: usize) -> Part {
        let resource = serde_json::from_str(&format!(r#"{{"b":"x\ny","a":{number}.50}}"#));
        let draft = Draft::new(DraftName::World(number.to_string()), "a\nb", resource.unwrap());
        Part {
            place: format!("row {number}"),
            stated_at: Some(Timestamp::from_unix_micros(7)),
            drafts: vec![draft],
            left: vec![SkippedItem::new(ErrorCode::FileValue, "c", "d")],
            bytes: Phi::new(vec![b'\n', 0xFF]),
        }
    }

    #[test]
    fn compressed_parts_are_restored_in_order() {
        let mut list = PartList::for_input(0);
        list.extend((0..400).map(part));
        assert_eq!((list.len(), list.unpacked.len()), (400, OPEN_PARTS));
        let restored: Vec<Part> = list.finish().unwrap().map(Result::unwrap).collect();
        assert_eq!(restored.len(), 400);
        for (number, one) in restored.iter().enumerate() {
            let sent = part(number);
            assert_eq!(format!("{one:?}"), format!("{sent:?}"));
            assert_eq!(one.bytes.expose(), sent.bytes.expose());
            let text = |part: &Part| part.drafts[0].resource.expose().to_string();
            assert_eq!(text(one), text(&sent));
        }
    }

    #[test]
    fn too_many_items_fail_the_whole_file() {
        let mut list = PartList::for_input(0);
        let left = vec![SkippedItem::new(ErrorCode::FileValue, "", ""); 100_000];
        list.extend([part(1), Part { left, ..Part::default() }, part(2)]);
        assert_eq!(list.finish().err().unwrap().code, ErrorCode::FileTooLarge);
    }
}
