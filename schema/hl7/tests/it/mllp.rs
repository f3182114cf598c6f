//! Tests of MLLP framing: input split at any byte, several frames per read, and every framing
//! error.

use schema_hl7::mllp::{FrameDecoder, FrameProblem, encode_frame, is_confirmation};
use schema_types::error_code::ErrorCode;

type Piece = Result<Vec<u8>, (FrameProblem, Vec<u8>)>;

fn read(bytes: &[u8], chunk: usize, limit: usize) -> Vec<Piece> {
    let mut decoder = FrameDecoder::new(limit);
    let mut found = Vec::new();
    for piece in bytes.chunks(chunk) {
        decoder.push(piece);
        found.extend(decoder.by_ref());
    }
    found.extend(decoder.finish());
    found
        .into_iter()
        .map(|piece| match piece {
            Ok(frame) => Ok(frame.bytes.into_exposed()),
            Err(error) => Err((error.problem, error.bytes.into_exposed())),
        })
        .collect()
}

#[test]
fn decoding_is_independent_of_read_boundaries() {
    let ok = |text: &str| -> Piece { Ok(text.as_bytes().to_vec()) };
    let bad = |problem, text: &str| -> Piece { Err((problem, text.as_bytes().to_vec())) };
    let cases: [(&str, Vec<Piece>); 21] = [
        ("\x0BMSH|a\r\x1C\r", vec![ok("MSH|a\r")]),
        ("\x0BA\x1C\r\x0BB\x1C\r", vec![ok("A"), ok("B")]),
        ("\r\n\x0BA\x1C\r\r\n\n\x0BB\x1C\r", vec![ok("A"), ok("B")]),
        ("\x0BA\x1C\x0BB\x1C\r", vec![ok("A"), ok("B")]),
        ("\x0BA\x1C\n\x0BB\x1C\r", vec![ok("A"), ok("B")]),
        ("\x0BA\x1C", vec![ok("A")]),
        ("\x0B\x1C\r", vec![ok("")]),
        ("MSH|x\r\x1C\r\x0BB\x1C\r", vec![bad(FrameProblem::StartMissing, "MSH|x\r"), ok("B")]),
        ("noise\x0BB\x1C\r", vec![bad(FrameProblem::StartMissing, "noise"), ok("B")]),
        ("\x0BA\x0BB\x1C\r", vec![bad(FrameProblem::Truncated, "A"), ok("B")]),
        ("\x0BA", vec![bad(FrameProblem::Truncated, "A")]),
        ("tail", vec![bad(FrameProblem::StartMissing, "tail")]),
        ("\x0BA\x1CB\x1C\r\x0BC\x1C\r", vec![bad(FrameProblem::EndInside, "A\x1CB"), ok("C")]),
        ("\x0B0123456789\x1C\r\x0BC\x1C\r", vec![bad(FrameProblem::TooLarge, "01234567"), ok("C")]),
        ("\x1C\r\x1C\r", vec![]),
        ("\0\0\x0BA\x1C\r\0 \t\x05\0\x0BB\x1C\r\0", vec![ok("A"), ok("B")]),
        ("\x0BA\x1C\r\x1C\r\x0BB\x1C\r", vec![ok("A"), ok("B")]),
        ("\x0BA\x1C\x1C\r\x0BB\x1C\r", vec![ok("A"), ok("B")]),
        ("\x0BA\r\x1C\0\x0BB\r\x1C \r", vec![ok("A\r"), ok("B\r")]),
        ("\x0BA\x1C B\x1C\r", vec![bad(FrameProblem::EndInside, "A\x1C B")]),
        ("\x16\x16\x11\x13\x7F", vec![]),
    ];
    for (stream, expected) in cases {
        for chunk in 1..=stream.len() {
            assert_eq!(read(stream.as_bytes(), chunk, 8), expected, "{stream:?} by {chunk}");
        }
    }
}

#[test]
fn errors_carry_their_codes() {
    for (stream, code) in [
        (&b"\x0BA"[..], ErrorCode::Hl7Frame),
        (b"garbage\x1C\r", ErrorCode::Hl7Frame),
        (b"\x0B0123456789", ErrorCode::Hl7TooLarge),
    ] {
        let mut decoder = FrameDecoder::new(8);
        decoder.push(stream);
        let piece = decoder.next().or_else(|| decoder.finish()).unwrap();
        assert_eq!(piece.unwrap_err().error().code, code);
    }
}

#[test]
fn a_frame_without_the_final_cr_completes_after_an_idle_period() {
    let mut decoder = FrameDecoder::new(100);
    decoder.push(b"\x0BA\x1C");
    assert!(decoder.next().is_none());
    assert!(decoder.is_waiting_for_carriage_return());
    assert!(matches!(decoder.end_of_burst(), Some(Ok(frame)) if frame.bytes.expose() == b"A"));
    assert!(decoder.end_of_burst().is_none());
    decoder.push(b"\r\x0BB\x1C\r");
    assert!(matches!(decoder.next(), Some(Ok(frame)) if frame.bytes.expose() == b"B"));
}

/// LIM-1: a 100 MB message is rejected while it is being received and is never buffered in full.
#[test]
fn a_huge_message_is_rejected_and_the_next_one_is_read_lim_1() {
    let mut decoder = FrameDecoder::new(1 << 20);
    decoder.push(b"\x0BMSH|^~\\&|");
    let chunk = vec![b'x'; 1 << 16];
    let mut errors = Vec::new();
    for _ in 0..1_600 {
        decoder.push(&chunk);
        errors.extend(decoder.by_ref());
    }
    decoder.push(&encode_frame(b"next"));
    let rest: Vec<_> = decoder.by_ref().collect();
    assert_eq!(errors.len(), 1);
    let error = errors.remove(0).unwrap_err();
    assert_eq!(error.problem, FrameProblem::TooLarge);
    assert_eq!(error.bytes.expose().len(), schema_hl7::limits::OVERSIZE_KEPT_BYTES_MAX);
    assert!(error.bytes.expose().starts_with(b"MSH"));
    assert!(matches!(&rest[..], [Ok(frame)] if frame.bytes.expose() == b"next"));
}

#[test]
fn mllp_commit_acknowledgements_are_recognised() {
    assert!(is_confirmation(b"\x06") && is_confirmation(b"\x15\r"));
    assert!(!is_confirmation(b"") && !is_confirmation(b"MSH|") && !is_confirmation(b"\x06\x06"));
}
