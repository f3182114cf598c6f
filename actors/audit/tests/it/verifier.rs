//! Runs the independent verifier, which shares no code with this crate, on logs written by this
//! crate. It must accept intact logs and detect tampering (AUD-2).

use actors_audit_verifier::{
    Finding, SavedHeads, Verdict, Verifier, encode_saved_heads, parse_saved_heads,
};

use crate::support::{Log, SHARD, record, signer};

const ROUNDS: u64 = 1_000;
const RECORDS: u64 = 40;

fn verify(log: &Log, known: SavedHeads) -> Verdict {
    let mut verifier = Verifier::new(&[signer().public()], known).unwrap();
    let shard = SHARD.0;
    for (size, head) in &log.heads {
        let head = hex::encode(head);
        verifier
            .line(&format!("{{\"shard\":{shard},\"size\":{size},\"head\":\"{head}\"}}"))
            .unwrap();
    }
    for (index, row) in &log.rows {
        let row = hex::encode(row);
        verifier
            .line(&format!("{{\"shard\":{shard},\"index\":{index},\"row\":\"{row}\"}}"))
            .unwrap();
    }
    verifier.finish().pop().unwrap()
}

fn memory(log: &Log) -> SavedHeads {
    parse_saved_heads(&encode_saved_heads(&[verify(log, SavedHeads::new())])).unwrap()
}

/// A deterministic pseudo-random number generator.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

fn first(log: &Log, known: SavedHeads) -> u64 {
    verify(log, known).finding.map(|finding: Finding| finding.first).expect("nothing was found")
}

#[test]
fn independent_verifier_accepts_our_logs() {
    for records in [1, 7, 8, 9, RECORDS] {
        let log = Log::new(records, 8);
        let verdict = verify(&log, SavedHeads::new());
        assert_eq!((verdict.finding, verdict.records, verdict.proven), (None, records, records));
        assert_eq!(verdict.root, log.root_of(log.rows.len()));
        // A log that has only grown since the last verification is not a fork.
        let grown = verify(&Log::new(records + 5, 8), memory(&log));
        assert_eq!(grown.finding, None);
    }
}

#[test]
fn independent_verifier_detects_a_thousand_alterations_aud_2() {
    let mut numbers = Numbers(11);
    let sound = Log::new(RECORDS, 4);
    for round in 0..ROUNDS {
        let mut log = sound.clone();
        let place = numbers.below(RECORDS);
        let at = usize::try_from(place).unwrap();
        let (found, wanted) = match round % 8 {
            // A flipped bit and a removed or duplicated row are detected at the exact index.
            0..=2 => {
                let bytes = u64::try_from(log.rows[at].1.len()).unwrap();
                log.flip(at, usize::try_from(numbers.below(bytes)).unwrap(), 1 << numbers.below(8));
                (first(&log, SavedHeads::new()), place..=place)
            }
            3 => {
                log.rows.remove(at);
                (first(&log, SavedHeads::new()), place..=place)
            }
            4 => {
                log.rows.insert(at, log.rows[at].clone());
                (first(&log, SavedHeads::new()), place..=place)
            }
            // Recomputing all digests is detected by the next head.
            5 => {
                log.alter(at);
                log.rechain_to_end(at);
                (first(&log, SavedHeads::new()), place / 4 * 4..=place)
            }
            // Truncating both records and heads is detected by a verifier with state from an
            // earlier run.
            6 => {
                let kept = place / 4 * 4;
                log.rows.truncate(usize::try_from(kept).unwrap());
                log.heads.retain(|(size, _)| *size <= kept);
                if kept == 0 {
                    continue;
                }
                (first(&log, memory(&sound)), kept..=kept)
            }
            // The heads saved by an earlier run also reveal a different history signed with the
            // real key.
            _ => {
                let other = |index| if index == place { b"forged".to_vec() } else { record(index) };
                log = Log::of_shard(SHARD, RECORDS, 4, other);
                assert_eq!(verify(&log, SavedHeads::new()).finding, None);
                (first(&log, memory(&sound)), 0..=place)
            }
        };
        assert!(wanted.contains(&found), "round {round}: {found} is not in {wanted:?}");
    }
}

#[test]
fn heads_need_a_valid_signature_and_records_need_a_head() {
    let sound = Log::new(RECORDS, 8);
    for byte in 0..sound.heads[2].1.len() {
        let mut log = sound.clone();
        log.heads[2].1[byte] ^= 1;
        assert_eq!(first(&log, SavedHeads::new()), 23, "byte {byte}");
    }
    let mut log = sound.clone();
    log.heads.pop();
    assert_eq!(first(&log, SavedHeads::new()), 32, "records that no head covers");
    let missing = Verifier::new(&[signer().public()], memory(&sound)).unwrap().finish();
    assert_eq!(missing[0].finding.as_ref().unwrap().first, 0, "a log that is gone");
}

#[test]
fn batch_signed_heads_are_valid_individually() {
    use actors_audit::Appender;
    use schema_types::ids::ShardId;
    let mut logs: Vec<Appender> = (0..5).map(|shard| Appender::new(ShardId(shard))).collect();
    let rows: Vec<_> =
        logs.iter_mut().map(|log| log.append(b"one".to_vec()).unwrap().1.encode()).collect();
    let at = schema_types::time::Timestamp::from_unix_seconds(1);
    let heads = logs.iter().map(|log| log.head(at, signer().key_id())).collect();
    for (signed, row) in signer().sign_batch(heads).iter().zip(&rows) {
        let mut verifier = Verifier::new(&[signer().public()], SavedHeads::new()).unwrap();
        let (shard, head, row) =
            (signed.head.shard.0, hex::encode(signed.encode()), hex::encode(row));
        verifier.line(&format!("{{\"shard\":{shard},\"size\":1,\"head\":\"{head}\"}}")).unwrap();
        verifier.line(&format!("{{\"shard\":{shard},\"index\":0,\"row\":\"{row}\"}}")).unwrap();
        assert_eq!(verifier.finish()[0].finding, None, "shard {shard}");
    }
}
