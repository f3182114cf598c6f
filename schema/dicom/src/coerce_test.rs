//! Tests attribute coercion in every encoding.

use super::*;
use crate::{encode_file_head, syntaxes};

const AT: &str = "20261123000000+0000";
const LATIN_1: &[u8] = b"\x08\0\x05\0CS\x0A\0ISO_IR 100\x08\0\x80\0LO\x06\0Gen\xE8ve\
    \x10\0\0\0UL\x04\0\x1C\0\0\0\x10\0\x10\0PN\x08\0Ren\xE9^Al \x10\0\x20\0LO\x04\x004711\
    \x10\0\0\x40LT\x04\0note\xE0\x7F\x10\0OB\0\0\x04\0\0\0\x01\x02\x03\x04";
const BIG: &[u8] = b"\0\x08\0\x60CS\0\x02CT\0\x10\0\x10PN\0\x08Ren\xE9^Al \0\x10\0\x20LO\0\x044711\
    \x7F\xE0\0\x10OB\0\0\0\0\0\x04\x01\x02\x03\x04";

fn coerced(bytes: &[u8], name: &str) -> Vec<u8> {
    let mut set = Attributes::default();
    set.set(tags::PATIENT_NAME, name);
    set.set(tags::PATIENT_SEX, "F");
    let coercion = Coercion { set, remove: vec![tags::PATIENT_COMMENTS] };
    coercion.rewrite_file(&DicomFile::open(bytes).unwrap(), bytes, AT).unwrap()
}

fn file(syntax: &str, data_set: &[u8]) -> Vec<u8> {
    [&encode_file_head("1.2", "1.2.3", syntax)[..], data_set].concat()
}

fn previous_names(header: &Attributes) -> Vec<&str> {
    let items = header.items(tags::ORIGINAL_ATTRIBUTES_SEQUENCE).iter();
    let modified = items.flat_map(|item| item.items(tags::MODIFIED_ATTRIBUTES_SEQUENCE));
    modified.map(|item| item.text(tags::PATIENT_NAME)).collect()
}

#[test]
fn every_transfer_syntax_keeps_its_pixels_and_records_the_previous_values() {
    let explicit = DicomFile::of_data_set(LATIN_1, syntaxes::EXPLICIT_LITTLE);
    let mut deflater = DeflateEncoder::new(Vec::new(), Compression::fast());
    deflater.write_all(LATIN_1).unwrap();
    let data_sets = [
        (syntaxes::EXPLICIT_LITTLE, LATIN_1.to_vec()),
        (syntaxes::IMPLICIT_LITTLE, recode(&explicit, syntaxes::IMPLICIT_LITTLE).unwrap()),
        (syntaxes::EXPLICIT_BIG, BIG.to_vec()),
        (syntaxes::DEFLATED, deflater.finish().unwrap()),
    ];
    for (syntax, data_set) in data_sets {
        let bytes = coerced(&coerced(&file(syntax, &data_set), "Wren^Al"), "Żuraw^Al");
        let opened = DicomFile::open(&bytes).unwrap();
        assert_eq!(opened.syntax, syntax);
        let header = Attributes::read(opened.elements(), |_| true);
        assert_eq!(header.text(tags::PATIENT_NAME), "Żuraw^Al", "{syntax}");
        assert_eq!(header.text(tags::PATIENT_ID), "4711");
        assert_eq!(header.text(tags::SPECIFIC_CHARACTER_SET), UTF_8);
        assert!(header.get(tags::PATIENT_COMMENTS).is_none());
        assert_eq!(previous_names(&header), ["René^Al", "Wren^Al"], "{syntax}");
        if syntax != syntaxes::EXPLICIT_BIG {
            assert_eq!(header.text(tags::INSTITUTION_NAME), "Genève");
        }
        assert!(opened.elements().map(|one| one.tag).is_sorted_by(|one, next| one < next));
        assert_eq!(opened.elements().last().unwrap().value, [1, 2, 3, 4]);
    }
}

#[test]
fn the_beginning_of_a_file_can_be_coerced() {
    let whole = file(syntaxes::EXPLICIT_LITTLE, LATIN_1);
    let expected = coerced(&whole, "Wren^Al");
    assert_eq!(coerced(&whole[..whole.len() - 2], "Wren^Al"), expected[..expected.len() - 2]);
}
