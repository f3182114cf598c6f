//! Checks that malformed documents are processed quickly and without a panic.

const EXAMPLE: &[u8] = include_bytes!("../example.xml");
const ITERATIONS: usize = 300;

/// A seeded pseudo-random number generator.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.0 >> 33).unwrap() % end.max(1)
    }
}

#[test]
fn fuzz_smoke() {
    let mut random = Random(20_261_224);
    for _ in 0..ITERATIONS {
        let mut bytes = EXAMPLE.to_vec();
        for _ in 0..=random.below(4) {
            let at = random.below(bytes.len());
            match random.below(3) {
                0 => bytes[at] = b"\0<>\"&/'0 9-"[random.below(11)],
                1 => {
                    // Delete or duplicate a tag.
                    let is_end = |byte: &u8| *byte == b'>';
                    let from = bytes[..at].iter().rposition(is_end).map_or(0, |end| end + 1);
                    let to = bytes[at..].iter().position(is_end).map_or(at, |end| at + end + 1);
                    let piece: Vec<u8> = bytes.drain(from..to).collect();
                    if piece.ends_with(b"/>") {
                        let again = [piece.clone(), piece].concat();
                        bytes.splice(from..from, again);
                    }
                }
                _ => {
                    let digit = bytes[at..].iter().position(u8::is_ascii_digit);
                    bytes[at + digit.unwrap_or(0)] = b'9';
                }
            }
        }
        schema_ccda::fuzz_entry(&bytes);
    }
}

#[test]
fn a_truncated_document_is_rejected() {
    for end in (0..EXAMPLE.len() - 30).step_by(500) {
        let refusal = crate::read(&EXAMPLE[..end]).unwrap_err();
        let code = refusal.code.as_str();
        assert!(matches!(code, "MED-FILE-002" | "MED-FILE-003"), "{end}: {code}");
    }
}

#[test]
fn narrative_copied_by_reference_is_limited() {
    let entry = "<entry><observation><code><originalText><reference value='#a'/></originalText>\
                 </code></observation></entry>";
    let text = String::from_utf8(EXAMPLE.to_vec()).unwrap();
    let section = format!(
        "<section><text><content ID='a'>{}</content></text>{}</section>",
        "long ".repeat(100_000),
        entry.repeat(400),
    );
    let text = text.replacen(
        "<c:component><c:section>",
        &format!("<component>{section}</component><c:component><c:section>"),
        1,
    );
    let part = crate::read(text.as_bytes()).unwrap();
    assert!(part.left.iter().any(|left| left.code.as_str() == "MED-FILE-004"));
}

#[test]
fn statement_nesting_is_limited() {
    let deep = |levels: usize| {
        let open = "<observation><code code='1'/><entryRelationship>";
        let close = "</entryRelationship></observation>";
        let entry = format!("{}{}", open.repeat(levels), close.repeat(levels));
        let section = format!("<component><section><entry>{entry}</entry></section></component>");
        let text = String::from_utf8(EXAMPLE.to_vec()).unwrap();
        text.replacen("<c:component><c:section>", &format!("{section}<c:component><c:section>"), 1)
    };
    let part = crate::read(deep(40).as_bytes()).unwrap();
    assert!(part.left.iter().any(|left| left.code.as_str() == "MED-FILE-004"));
    let refusal = crate::read(deep(10_000).as_bytes()).unwrap_err();
    assert_eq!(refusal.code.as_str(), "MED-FILE-004");
}
