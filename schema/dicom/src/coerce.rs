//! Attribute coercion in an encoded data set (PS3.4 B.4.1.3). The transfer syntax and all other
//! elements stay as they are; the previous values are added to the Original Attributes Sequence
//! (PS3.3 C.12.1.1.9).

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};

use dicom_core::{Tag, VR};
use dicom_dictionary_std::tags;
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;

use crate::attributes::{AttributeValue, Attributes};
use crate::charset::Charsets;
use crate::elements::{Element, Elements, Encoding, is_long};
use crate::encode::{IMPLEMENTATION_NAME, UTF_8, encode_value, is_ascii, put};
use crate::file::DicomFile;
use crate::identity::Coercion;
use crate::limits::DEPTH_MAX;
use crate::{recode, vr_of};

const ITEM: Tag = Tag(0xFFFE, 0xE000);

impl Coercion {
    /// Returns the complete file with the changes applied, in its transfer syntax. `file` is the
    /// parsed form of `bytes`, and `at` is the modification time, as a DICOM DT value. Returns
    /// `None` if the data set is nested too deeply or cannot be inflated.
    #[must_use]
    pub fn rewrite_file(&self, file: &DicomFile<'_>, bytes: &[u8], at: &str) -> Option<Vec<u8>> {
        let (head, stored) = bytes.split_at_checked(file.data_set_at)?;
        let mut written = Vec::with_capacity(bytes.len() + 1_024);
        written.extend_from_slice(head);
        if !file.is_inflated() {
            self.write(&mut written, file, at)?;
            return Some(written);
        }
        // Only the beginning of the inflated data set is in memory; the rest is streamed.
        let mut encoder = DeflateEncoder::new(written, Compression::fast());
        encoder.write_all(&self.rewrite(file, at)?).ok()?;
        let mut decoder = DeflateDecoder::new(stored);
        let rewritten = file.elements().rest().len() as u64;
        std::io::copy(&mut decoder.by_ref().take(rewritten), &mut std::io::sink()).ok()?;
        std::io::copy(&mut decoder, &mut encoder).ok()?;
        let mut written = encoder.finish().ok()?;
        written.extend((written.len() % 2 == 1).then_some(0));
        Some(written)
    }

    /// Returns the elements of a file with the changes applied, in the file's encoding and not
    /// deflated. The file may be truncated.
    #[must_use]
    pub fn rewrite(&self, file: &DicomFile<'_>, at: &str) -> Option<Vec<u8>> {
        let mut written = Vec::new();
        self.write(&mut written, file, at)?;
        Some(written)
    }

    fn write(&self, written: &mut Vec<u8>, file: &DicomFile<'_>, at: &str) -> Option<()> {
        let stated = file.elements().find(|one| one.tag == tags::SPECIFIC_CHARACTER_SET);
        let stated = stated.map(|one| crate::file::uid(one.value)).unwrap_or_default();
        let mut set = self.set.clone();
        set.set(tags::INSTANCE_COERCION_DATE_TIME, at);
        let transcodes = (!is_ascii(&set) && stated != UTF_8).then(|| Charsets::of(&stated));
        if transcodes.is_some() {
            set.set(tags::SPECIFIC_CHARACTER_SET, UTF_8);
        }
        let writer = Writer { encoding: file.encoding, transcodes };
        let is_changed = |tag: Tag| set.get(tag).is_some() || self.remove.contains(&tag);
        let mut pending = BTreeMap::new();
        for (tag, value) in set.iter() {
            writer.attribute(pending.entry(tag).or_default(), tag, value);
        }
        let original = tags::ORIGINAL_ATTRIBUTES_SEQUENCE;
        pending.insert(original, self.original_attributes(&writer, file, at)?);
        let mut elements = file.elements();
        while let Some((element, raw)) = next_raw(&mut elements) {
            let tag = element.tag;
            while let Some(next) = pending.first_entry().filter(|next| *next.key() <= tag) {
                written.append(&mut next.remove());
            }
            if element.is_cut {
                // Nothing can follow a truncated element, so write the pending elements before it.
                written.extend(std::mem::take(&mut pending).into_values().flatten());
            }
            // Group lengths are retired and would no longer be correct.
            let is_dropped = is_changed(tag) || tag == original || tag.1 == 0;
            if !is_dropped {
                writer.copy(written, &element, raw, 0)?;
            }
        }
        written.extend(pending.into_values().flatten());
        written.extend_from_slice(elements.rest());
        Some(())
    }

    /// Builds the Original Attributes Sequence from its existing items and a new item for these
    /// changes.
    fn original_attributes(
        &self,
        writer: &Writer,
        file: &DicomFile<'_>,
        at: &str,
    ) -> Option<Vec<u8>> {
        let (mut previous, mut items) = (BTreeMap::<Tag, Vec<u8>>::new(), Vec::new());
        let has_new_id = self.set.get(tags::PATIENT_ID).is_some();
        let mut elements = file.elements();
        while let Some((element, raw)) = next_raw(&mut elements).filter(|(one, _)| !one.is_cut) {
            let tag = element.tag;
            // The issuer is needed to determine which patient the previous ID referred to.
            let is_context = has_new_id && tag == tags::ISSUER_OF_PATIENT_ID;
            if self.set.get(tag).is_some() || self.remove.contains(&tag) || is_context {
                writer.copy(previous.entry(tag).or_default(), &element, raw, 0)?;
            } else if tag == tags::ORIGINAL_ATTRIBUTES_SEQUENCE {
                writer.items(&mut items, &element, 0)?;
            }
        }
        for (tag, _) in self.set.iter() {
            let added = previous.entry(tag).or_default();
            if added.is_empty() {
                writer.element(added, tag, vr_of(tag), &[]);
            }
        }
        let (mut modified, mut item) = (Vec::new(), Vec::new());
        writer.item(&mut modified, &previous.into_values().flatten().collect::<Vec<_>>());
        writer.element(&mut item, tags::MODIFIED_ATTRIBUTES_SEQUENCE, VR::SQ, &modified);
        let texts = [
            (tags::ATTRIBUTE_MODIFICATION_DATE_TIME, at),
            (tags::MODIFYING_SYSTEM, IMPLEMENTATION_NAME),
            (tags::SOURCE_OF_PREVIOUS_VALUES, ""),
            (tags::REASON_FOR_THE_ATTRIBUTE_MODIFICATION, "COERCE"),
        ];
        for (tag, text) in texts {
            writer.attribute(&mut item, tag, &AttributeValue::Text(text.to_owned()));
        }
        writer.item(&mut items, &item);
        let mut sequence = Vec::new();
        writer.element(&mut sequence, tags::ORIGINAL_ATTRIBUTES_SEQUENCE, VR::SQ, &items);
        Some(sequence)
    }
}

/// Returns the next element together with its encoded bytes.
pub(crate) fn next_raw<'a>(elements: &mut Elements<'a>) -> Option<(Element<'a>, &'a [u8])> {
    let before = elements.rest();
    let element = elements.next()?;
    Some((element, before.get(..before.len() - elements.rest().len())?))
}

pub(crate) struct Writer {
    encoding: Encoding,
    /// The character sets of the source, if its texts are converted to UTF-8.
    transcodes: Option<Charsets>,
}

impl Writer {
    /// A writer that keeps the character set.
    pub(crate) const fn verbatim(encoding: Encoding) -> Self {
        Self { encoding, transcodes: None }
    }

    pub(crate) fn element(&self, written: &mut Vec<u8>, tag: Tag, vr: VR, value: &[u8]) {
        let start = written.len();
        let is_explicit = self.encoding.is_explicit && tag != ITEM;
        put(written, tag, vr, value, Encoding { is_explicit, is_big_endian: false });
        if self.encoding.is_big_endian {
            let end = written.len() - value.len();
            let is_short = is_explicit && !is_long(vr) && end - start == 8;
            let length = if is_short { end - 2..end } else { end - 4..end };
            for number in [start..start + 2, start + 2..start + 4, length] {
                written[number].reverse();
            }
        }
    }

    pub(crate) fn item(&self, written: &mut Vec<u8>, content: &[u8]) {
        self.element(written, ITEM, VR::UN, content);
    }

    /// Writes a new attribute. New attributes are always text or sequences, so the byte order does
    /// not affect their values.
    fn attribute(&self, written: &mut Vec<u8>, tag: Tag, value: &AttributeValue) {
        let vr = vr_of(tag);
        let content = match value {
            AttributeValue::Text(text) => encode_value(vr, text),
            AttributeValue::Items(items) => {
                let mut content = Vec::new();
                items.iter().for_each(|item| self.item(&mut content, &self.attributes(item)));
                content
            }
        };
        self.element(written, tag, vr, &content);
    }

    fn attributes(&self, attributes: &Attributes) -> Vec<u8> {
        let mut written = Vec::new();
        attributes.iter().for_each(|(tag, value)| self.attribute(&mut written, tag, value));
        written
    }

    /// Copies an element, converting its texts if necessary.
    fn copy(
        &self,
        written: &mut Vec<u8>,
        element: &Element<'_>,
        raw: &[u8],
        depth: usize,
    ) -> Option<()> {
        let (tag, vr) = (element.tag, element.vr);
        let is_text = matches!(vr, VR::LO | VR::LT | VR::PN | VR::SH | VR::ST | VR::UC | VR::UT);
        match self.transcodes.filter(|_| !element.is_cut) {
            Some(charsets) if is_text => {
                let text = charsets.decode(vr, element.value);
                self.element(written, tag, vr, &encode_value(vr, text.trim_end_matches(' ')));
            }
            Some(_) if vr == VR::SQ => {
                let mut items = Vec::new();
                self.items(&mut items, element, depth)?;
                self.element(written, tag, vr, &items);
            }
            Some(_) | None => written.extend_from_slice(raw),
        }
        Some(())
    }

    /// Copies the items of a sequence.
    fn items(&self, written: &mut Vec<u8>, sequence: &Element<'_>, depth: usize) -> Option<()> {
        if depth >= DEPTH_MAX / 2 {
            return None;
        }
        for mut item in sequence.items() {
            let mut content = Vec::new();
            if sequence.encoding() != self.encoding {
                // The items of a sequence with the VR UN are encoded in implicit VR.
                let to = Some(self.encoding).filter(|to| !to.is_big_endian)?;
                recode::items(&mut content, item, to, depth)?;
            } else if item.clone().any(|one| one.tag == tags::SPECIFIC_CHARACTER_SET) {
                content.extend_from_slice(item.rest());
            } else {
                while let Some((element, raw)) = next_raw(&mut item) {
                    self.copy(&mut content, &element, raw, depth + 1)?;
                }
            }
            self.item(written, &content);
        }
        Some(())
    }
}

#[cfg(test)]
#[path = "coerce_test.rs"]
mod tests;
