//! Tests conversion to and from the DICOM JSON model.

use dicom_core::Tag;
use serde_json::json;

use super::*;
use crate::elements::Encoding;

fn json_of(bytes: &[u8]) -> serde_json::Value {
    to_json(Elements::new(bytes, Encoding::EXPLICIT), None)
}

#[test]
fn values_have_the_expected_json_representation() {
    let bytes = [
        &b"\x08\0\x05\0CS\x0A\0ISO_IR 100"[..],
        b"\x08\0\x08\0CS\x10\0ORIGINAL\\PRIMARY",
        b"\x08\0\x90\0PN\0\0",
        b"\x10\0\x10\0PN\x0C\0Buc^J\xE9r\xF4me=X",
        b"\x10\0\x30\x10DS\x0E\x0087.090\\+.5\\ten",
        b"\x11\0\x10\0LO\x04\0ACME\x11\0\x01\x10UN\0\0\x02\0\0\0\x01\x02",
        b"\x18\0\x50\0FL\x04\0\xCD\xCC\xCC\x3D",
        b"\x20\0\x13\0IS\x04\x00007 \x28\0\x09\0AT\x04\0\x18\0\x63\x10",
        b"\x40\0\x75\x02SQ\0\0\x1A\0\0\0\xFE\xFF\0\xE0\x0A\0\0\0\x40\0\x09\0SH\x02\x00P1\
          \xFE\xFF\0\xE0\0\0\0\0",
        b"\xE0\x7F\x10\0OW\0\0\x02\0\0\0\0\0",
    ]
    .concat();
    let expected = json!({
        "00080005": { "vr": "CS", "Value": ["ISO_IR 192"] },
        "00080008": { "vr": "CS", "Value": ["ORIGINAL", "PRIMARY"] },
        "00080090": { "vr": "PN" },
        "00100010": { "vr": "PN", "Value": [{ "Alphabetic": "Buc^Jérôme", "Ideographic": "X" }] },
        "00101030": { "vr": "DS", "Value": [87.090, 0.5, "ten"] },
        "00110010": { "vr": "LO", "Value": ["ACME"] },
        "00111001": { "vr": "UN", "InlineBinary": "AQI=" },
        "00180050": { "vr": "FL", "Value": [0.1] },
        "00200013": { "vr": "IS", "Value": [7] },
        "00280009": { "vr": "AT", "Value": ["00181063"] },
        "00400275": {
            "vr": "SQ",
            "Value": [{ "00400009": { "vr": "SH", "Value": ["P1"] } }, {}],
        },
        "7FE00010": { "vr": "OW" },
    });
    let written = json_of(&bytes);
    // Numbers preserve their digits, which a literal in `json!` cannot express.
    let expected = expected.to_string().replace("87.09,", "87.090,");
    assert_eq!(written.to_string(), expected);
    let again = from_json(&written, &|_| None).unwrap();
    assert_eq!(json_of(&again), written);
}

#[test]
fn long_values_become_bulk_data() {
    let text = "x".repeat(200);
    let item = [b"\x08\0\x15\x01UT\0\0\xC8\0\0\0", text.as_bytes()].concat();
    let length = u8::try_from(item.len()).unwrap();
    let head = [b"\x08\0\x15\x11SQ\0\0", &[length + 8, 0, 0, 0][..], b"\xFE\xFF\0\xE0"].concat();
    let bytes =
        [&head[..], &[length, 0, 0, 0], &item, b"\xE0\x7F\x10\0OB\0\0\x02\0\0\0\x05\x06"].concat();
    let elements = Elements::new(&bytes, Encoding::EXPLICIT);
    let bulk = BulkDataLocation { url: "http://a/bulkdata", inline_bytes_max: 100 };
    let written = to_json(elements.clone(), Some(bulk));
    let url = &written["00081115"]["Value"][0]["00080115"]["BulkDataURI"];
    assert_eq!(url, "http://a/bulkdata/00081115/0/00080115");
    assert_eq!(written["7FE00010"]["BulkDataURI"], "http://a/bulkdata/7FE00010");
    let found = at_path(elements.clone(), "00081115/0/00080115").unwrap();
    assert_eq!(found.value, text.as_bytes());
    for path in ["00081115/1/00080115", "00081115/0", "7FE00011", "x", ""] {
        assert!(at_path(elements.clone(), path).is_none(), "{path}");
    }
    let pixels = |_: &str| Some(BulkData::Packed(vec![b"abc", b"de"]));
    let packed = from_json(&json!({ "7FE00010": { "vr": "OB", "BulkDataURI": "a" } }), &pixels);
    let packed = packed.unwrap();
    let pixels = Elements::new(&packed, Encoding::EXPLICIT).last().unwrap();
    assert_eq!(pixels.tag, Tag(0x7FE0, 0x0010));
    assert_eq!(pixels.items().count(), 3);
    assert!(pixels.value.ends_with(b"abc\0\xFE\xFF\0\xE0\x02\0\0\0de"));
}

#[test]
fn an_invalid_data_set_is_reported_with_its_path() {
    let item = json!({ "00400009": { "vr": "SH", "Value": [1] } });
    let cases = [
        (json!([]), ""),
        (json!({ "00100010": 1 }), "00100010"),
        (json!({ "00100010": { "vr": "PN", "Value": 1 } }), "00100010"),
        (json!({ "00280010": { "vr": "US", "Value": ["many"] } }), "00280010"),
        (json!({ "00280010": { "vr": "US", "Value": [70_000] } }), "00280010"),
        (json!({ "7FE00010": { "vr": "OW", "BulkDataURI": "gone" } }), "7FE00010"),
        (json!({ "7FE00010": { "vr": "OW", "InlineBinary": "?" } }), "7FE00010"),
        (json!({ "00400275": { "vr": "SQ", "Value": [item] } }), "00400275/0/00400009"),
    ];
    for (json, place) in cases {
        assert_eq!(from_json(&json, &|_| None).unwrap_err().place, place, "{json}");
    }
}
