//! Verifies an exported audit log (`medulla audit export --format log`) without using any of the
//! code that wrote it (AUD-2). Run it on another machine, with the public key and the heads saved
//! by earlier runs, so that an attacker with root access to the log's host can change neither.
//!
//! The export is text with one JSON object per line and byte strings in hexadecimal. `{"shard": 3,
//! "size": 17, "head": ".."}` is a signed head for the first 17 records of shard 3, and `{"shard":
//! 3, "index": 0, "row": ".."}` is a record. A shard's heads precede its records.

mod head;
mod shard;
mod tree;

use std::collections::BTreeMap;

use ed25519_dalek::VerifyingKey;
use serde_json::{Value, json};
use shard::ShardLog;
use tree::Hash;

pub use shard::{Finding, Verdict};

/// The size and root of each shard's log at its last successful verification.
pub type SavedHeads = BTreeMap<u16, (u64, Hash)>;

/// A streaming verifier for an exported log.
pub struct Verifier {
    keys: Vec<VerifyingKey>,
    remembered: SavedHeads,
    shards: BTreeMap<u16, ShardLog>,
}

impl Verifier {
    /// Creates a verifier that trusts the given public keys (one per node) and the heads saved by
    /// an earlier run.
    ///
    /// # Errors
    /// Returns an error message if a key is not a valid Ed25519 public key.
    pub fn new(public_keys: &[[u8; 32]], remembered: SavedHeads) -> Result<Self, String> {
        let keys = public_keys.iter().map(VerifyingKey::from_bytes);
        let keys = keys
            .collect::<Result<_, _>>()
            .map_err(|_| "a key is not a valid Ed25519 public key")?;
        Ok(Self { keys, remembered, shards: BTreeMap::new() })
    }

    fn log(&mut self, shard: u16) -> &mut ShardLog {
        let known = self.remembered.get(&shard).copied();
        self.shards.entry(shard).or_insert_with(|| ShardLog::new(shard, known))
    }

    /// Adds a signed head for the first `size` records of a shard. Heads must be added before the
    /// shard's first record.
    pub fn head(&mut self, shard: u16, size: u64, head: &[u8]) {
        let head = head::Head::read(head, &self.keys);
        self.log(shard).head(size, head);
    }

    /// Adds the next record of a shard. Records must be added in order.
    pub fn row(&mut self, shard: u16, index: u64, row: &[u8]) {
        self.log(shard).row(index, row);
    }

    /// Processes one line of the export.
    ///
    /// # Errors
    /// Returns an error message if the line is not in the export format. Nothing after that line
    /// can be trusted.
    pub fn line(&mut self, line: &str) -> Result<(), String> {
        let value: Value = serde_json::from_str(line).map_err(|_| "a line is not JSON")?;
        let number = |name: &str| value.get(name).and_then(Value::as_u64);
        let bytes = |name: &str| hex::decode(value.get(name)?.as_str()?).ok();
        let shard = number("shard").and_then(|shard| u16::try_from(shard).ok());
        let shard = shard.ok_or("a line has no valid shard number")?;
        match (number("size"), bytes("head"), number("index"), bytes("row")) {
            (Some(size), Some(head), None, None) => self.head(shard, size, &head),
            (None, None, Some(index), Some(row)) => self.row(shard, index, &row),
            _ => return Err("a line is neither a head nor a record".to_owned()),
        }
        Ok(())
    }

    /// Returns the result for each shard, including previously verified shards that are missing
    /// from the export.
    #[must_use]
    pub fn finish(mut self) -> Vec<Verdict> {
        for (shard, known) in self.remembered {
            self.shards.entry(shard).or_insert_with(|| ShardLog::new(shard, Some(known)));
        }
        self.shards.into_values().map(ShardLog::finish).collect()
    }
}

/// Serialises the size and root of verified logs for the next run, one line per shard.
#[must_use]
pub fn encode_saved_heads(verdicts: &[Verdict]) -> String {
    let line = |verdict: &Verdict| {
        let root = hex::encode(verdict.root);
        json!({ "shard": verdict.shard, "size": verdict.records, "root": root }).to_string() + "\n"
    };
    verdicts.iter().map(line).collect()
}

/// Parses the output of [`encode_saved_heads`].
///
/// # Errors
/// Returns an error message if the text is malformed. Ignoring malformed text would silently
/// discard the heads of earlier runs.
pub fn parse_saved_heads(text: &str) -> Result<SavedHeads, String> {
    let line = |line: &str| {
        let value: Value = serde_json::from_str(line).ok()?;
        let number = |name: &str| value.get(name)?.as_u64();
        let root = parse_hex_key(value.get("root")?.as_str()?)?;
        Some((u16::try_from(number("shard")?).ok()?, (number("size")?, root)))
    };
    let lines = text.lines().map(line).collect::<Option<_>>();
    lines.ok_or_else(|| "the heads saved by an earlier run cannot be read".to_owned())
}

/// Parses a public key from hexadecimal digits.
#[must_use]
pub fn parse_hex_key(text: &str) -> Option<[u8; 32]> {
    hex::decode(text).ok()?.try_into().ok()
}
