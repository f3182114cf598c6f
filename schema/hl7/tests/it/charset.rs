//! Tests decoding of patient names when the character set is declared, undeclared or wrongly
//! declared.

use schema_hl7::Message;
use schema_hl7::charset::Charset;
use schema_types::error_code::ErrorCode;

use crate::fixture::{msh, replaced};

/// Builds a result message with `name` encoded in `written` and MSH-18 set to `declared`.
fn bytes(name: &str, written: &str, declared: &str) -> Vec<u8> {
    let head = replaced(msh("ORU^R01").as_bytes(), "UNICODE UTF-8", declared);
    let charset = Charset::named(written).unwrap();
    let name = charset.encode(name).unwrap_or_else(|| panic!("{name} in {written}"));
    let rest = b"||19580304|F\rOBX|1|NM|2823-3^Potassium^LN||4.1|mmol/L|||||F\r";
    [&head[..], b"\rPID|1||4711^^^OWN^MR||", &name, rest].concat()
}

/// Parses the message and returns PID-5 and the number of warnings.
fn read(bytes: &[u8], default: Option<&str>) -> (String, usize) {
    let default = default.map(|name| Charset::named(name).unwrap());
    let message = Message::parse_from(bytes, default).unwrap();
    for warning in message.warnings() {
        assert_eq!(warning.code, ErrorCode::Hl7Encoding);
        assert_eq!(warning.position.to_string(), "MSH-18");
    }
    assert_eq!(message.field("PID", 8).value(), "F", "field positions are unchanged");
    (message.field("PID", 5).raw().to_owned(), message.warnings().len())
}

#[test]
fn declared_sets_are_read() {
    let cases = [
        ("Müller^Jörg", "8859/1"),
        ("Œuvre^€", "8859/15"),
        ("Wałęsa^Łukasz", "8859/2"),
        ("RÓŻA^SPÓŁKA", "8859/2"),
        ("Şahin^Işık", "8859/9"),
        ("Иванов^ЯН", "8859/5"),
        ("ЯН", "8859/5"),
        ("Παπαδόπουλος", "8859/7"),
        ("Łukasz^Åse", "UNICODE UTF-8"),
        ("山田^太郎", "ISO IR14"),
        ("李^小龙", "GB 18030-2000"),
        ("陳^大文", "BIG-5"),
        ("김^철수", "KS X 1001"),
        ("O型Rh^胸部X線^A型", "ISO IR14"),
    ];
    for (name, charset) in cases {
        assert_eq!(read(&bytes(name, charset, charset), None), (name.to_owned(), 0), "{charset}");
    }
}

/// The second byte of these characters is `|`, `^`, `\` or `~`.
#[test]
fn a_trail_byte_is_not_treated_as_a_delimiter() {
    let cases = [("ポール^ソ予構表", "ISO IR14"), ("許^功蓋", "BIG-5"), ("愙^亅亊", "GB 18030")];
    for (name, charset) in cases {
        let bytes = bytes(name, charset, charset);
        let has_delimiter = |pair: &[u8]| pair[0] > 0x80 && b"|^\\~&".contains(&pair[1]);
        assert!(bytes.windows(2).any(has_delimiter), "{name} shows nothing");
        assert_eq!(read(&bytes, None), (name.to_owned(), 0), "{charset}");
    }
}

/// Each name uses one alphabet. The character set must be detected from that name alone.
#[test]
fn undeclared_sets_are_guessed_from_single_names() {
    let western = [
        "Müller",
        "Jörg",
        "Åse",
        "Weiß",
        "Bjørn",
        "François",
        "José",
        "Muñoz",
        "MÜLLER^JÖRG",
        "Zoë",
        "João^Conceição",
        "Ærø",
        "Þór",
        "Nicolò",
        "Österreich",
        "Åsa^Öberg",
        "Größe",
        "Söderström",
        "Håkan",
        "Günther^Grüß",
        "Lübeck",
        "Jürgen",
        "Käthe",
        "Bäcker",
        "Sørensen",
        "Gonçalves",
        "Peña",
        "Chloé",
        "Noël",
        "Maïté",
        "Ó Súilleabháin",
        "Kjær",
        "Strauß",
        "Øyvind",
        "Ångström",
        "Göran",
        "Mäkinen",
        "Hämäläinen",
        "Yrjö",
        "Béatrice",
        "Agnès",
        "Lefèvre",
    ];
    for name in western {
        assert_eq!(read(&bytes(name, "8859/1", ""), None), (name.to_owned(), 1));
    }
    let others = [
        ("Łukasz", "windows-1250"),
        ("Dvořák^Jiří", "windows-1250"),
        ("Nagy^Győző", "windows-1250"),
        ("Şahin^Işık", "windows-1254"),
        ("Иванов^Иван", "windows-1251"),
        ("Παπαδόπουλος", "windows-1253"),
        ("山田^太郎", "ISO IR14"),
        ("李^小龙", "GB 18030"),
        ("김^철수", "KS X 1001"),
    ];
    for (name, charset) in others {
        assert_eq!(read(&bytes(name, charset, ""), None), (name.to_owned(), 1), "{charset}");
    }
}

#[test]
fn unit_symbols_do_not_affect_detection() {
    for unit in ["5 µg/l", "µmol/L", "37 °C", "1.8 m²", "Müller^5 µg/l", "Åse^µg"] {
        assert_eq!(read(&bytes(unit, "8859/1", ""), None).0, unit);
    }
    assert_eq!(read(&bytes("Łukasz^5 µg/l", "windows-1250", ""), None).0, "Łukasz^5 µg/l");
}

#[test]
fn the_site_default_applies_when_msh_18_is_empty() {
    let cases = [("Şahin", "8859/9"), ("Łukasz", "8859/2"), ("Müller", "8859/1"), ("李^明", "GBK")];
    for (name, charset) in cases {
        assert_eq!(read(&bytes(name, charset, ""), Some(charset)), (name.to_owned(), 0));
        let modern = bytes(name, "UTF-8", "");
        assert_eq!(read(&modern, Some(charset)), (name.to_owned(), 0), "UTF-8 at {charset}");
        let declared = bytes("Müller", "8859/1", "8859/1");
        assert_eq!(read(&declared, Some(charset)), ("Müller".to_owned(), 0), "MSH-18 wins");
    }
}

#[test]
fn a_wrong_declaration_is_noticed() {
    let cases = [
        ("Müller", "UTF-8", "8859/1"),
        ("Weiß", "UTF-8", "8859/1"),
        ("Łukasz", "UTF-8", "8859/1"),
        ("Åse", "UTF-8", "8859/15"),
        ("Józef", "UTF-8", "8859/2"),
        ("Şahin", "UTF-8", "8859/9"),
        ("Иван", "UTF-8", "8859/5"),
        ("Müller", "UTF-8", "ASCII"),
        ("Müller", "UTF-8", "GB 18030-2000"),
        ("山田", "UTF-8", "ISO IR14"),
        ("Müller", "8859/1", "UNICODE UTF-8"),
        ("Müller", "8859/1", "ASCII"),
        ("Müller", "8859/1", "GB 18030-2000"),
        ("Müller", "8859/1", "KLINGON"),
        ("Müller", "UTF-8", "KLINGON"),
        ("山田^太郎", "ISO IR14", "UNICODE UTF-8"),
    ];
    for (name, written, declared) in cases {
        let found = read(&bytes(name, written, declared), None);
        assert_eq!(found, (name.to_owned(), 1), "{written} under {declared}");
    }
}

#[test]
fn mixed_encodings_and_truncated_characters_are_tolerated() {
    let mut mixed = bytes("Müller^Jörg", "UTF-8", "UNICODE UTF-8");
    let place = mixed.windows(2).position(|pair| pair == "ö".as_bytes()).unwrap();
    mixed.splice(place..place + 2, [0xF6]);
    assert_eq!(read(&mixed, None), ("Müller^Jörg".to_owned(), 1));
    let mut cut = bytes("Müller^Zoë", "UTF-8", "UNICODE UTF-8");
    let place = cut.windows(2).position(|pair| pair == "ë".as_bytes()).unwrap();
    cut.remove(place + 1);
    assert_eq!(read(&cut, None), ("Müller^Zo\u{FFFD}".to_owned(), 1));
}

#[test]
fn utf_16_is_detected_by_its_bom_or_zero_bytes() {
    let text = "MSH|^~\\&|Å\r";
    let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let marked = [&[0xFF, 0xFE], little.as_slice()].concat();
    for bytes in [little, big, marked] {
        assert_eq!(Message::parse(&bytes).unwrap().to_text(), text);
    }
}
