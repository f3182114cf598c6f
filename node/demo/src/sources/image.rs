//! Builds a small X-ray image (a grey ramp) as a DICOM file, element by element.

use chrono::{DateTime, Utc};

/// The width and height of the image, in pixels.
const SIDE: u16 = 16;
/// The transfer syntax: explicit VR, little endian.
const SYNTAX: &str = "1.2.840.10008.1.2.1";
/// The SOP class: computed radiography.
const CLASS: &str = "1.2.840.10008.5.1.4.1.1.1";
const INSTANCE: &str = "2.25.281530144812345678901234567890123457";
const STUDY: &str = "2.25.281530144812345678901234567890123455";
const SERIES: &str = "2.25.281530144812345678901234567890123456";

/// The WADO-URI path at which the image archive returns the file.
pub(super) fn wado_path() -> String {
    let object = format!("studyUID={STUDY}&seriesUID={SERIES}&objectUID={INSTANCE}");
    format!("/dicom-web/wado?requestType=WADO&{object}&contentType=application%2Fdicom")
}

/// Returns the DICOM file.
pub(super) fn image(now: DateTime<Utc>) -> Vec<u8> {
    let mut meta = Elements::default();
    meta.long(0x0002, 0x0001, b"OB", &[0, 1]);
    meta.text((0x0002, 0x0002), "UI", CLASS);
    meta.text((0x0002, 0x0003), "UI", INSTANCE);
    meta.text((0x0002, 0x0010), "UI", SYNTAX);
    meta.text((0x0002, 0x0012), "UI", "2.25.281530144812345678901234567890123400");
    let mut length = Elements::default();
    let bytes = u32::try_from(meta.0.len()).unwrap_or(0);
    length.short((0x0002, 0x0000), "UL", &bytes.to_le_bytes());

    let mut body = Elements::default();
    let (day, time) = (now.format("%Y%m%d").to_string(), now.format("%H%M%S").to_string());
    body.text((0x0008, 0x0016), "UI", CLASS);
    body.text((0x0008, 0x0018), "UI", INSTANCE);
    body.text((0x0008, 0x0020), "DA", &day);
    body.text((0x0008, 0x0030), "TM", &time);
    body.text((0x0008, 0x0050), "SH", "A-S1");
    body.text((0x0008, 0x0060), "CS", "CR");
    body.text((0x0008, 0x0090), "PN", "");
    body.text((0x0008, 0x1030), "LO", "Chest");
    body.text((0x0010, 0x0010), "PN", "Castellan^Ines");
    body.text((0x0010, 0x0020), "LO", "S000001");
    body.text((0x0010, 0x0021), "LO", "NORTHGATE");
    body.text((0x0010, 0x0030), "DA", "19580417");
    body.text((0x0010, 0x0040), "CS", "F");
    body.text((0x0020, 0x000D), "UI", STUDY);
    body.text((0x0020, 0x000E), "UI", SERIES);
    body.text((0x0020, 0x0010), "SH", "S1");
    body.text((0x0020, 0x0011), "IS", "1");
    body.text((0x0020, 0x0013), "IS", "1");
    body.number((0x0028, 0x0002), 1);
    body.text((0x0028, 0x0004), "CS", "MONOCHROME2");
    body.number((0x0028, 0x0010), SIDE);
    body.number((0x0028, 0x0011), SIDE);
    body.number((0x0028, 0x0100), 8);
    body.number((0x0028, 0x0101), 8);
    body.number((0x0028, 0x0102), 7);
    body.number((0x0028, 0x0103), 0);
    let pixels: Vec<u8> = (0..=u8::MAX).collect();
    body.long(0x7FE0, 0x0010, b"OB", &pixels);
    [vec![0; 128], b"DICM".to_vec(), length.0, meta.0, body.0].concat()
}

/// Elements with explicit VR, little endian.
#[derive(Default)]
struct Elements(Vec<u8>);

impl Elements {
    fn short(&mut self, (group, element): (u16, u16), kind: &str, value: &[u8]) {
        self.0.extend_from_slice(&group.to_le_bytes());
        self.0.extend_from_slice(&element.to_le_bytes());
        self.0.extend_from_slice(kind.as_bytes());
        self.0.extend_from_slice(&u16::try_from(value.len()).unwrap_or(0).to_le_bytes());
        self.0.extend_from_slice(value);
    }

    fn long(&mut self, group: u16, element: u16, kind: &[u8; 2], value: &[u8]) {
        self.0.extend_from_slice(&group.to_le_bytes());
        self.0.extend_from_slice(&element.to_le_bytes());
        self.0.extend_from_slice(kind);
        self.0.extend_from_slice(&[0, 0]);
        self.0.extend_from_slice(&u32::try_from(value.len()).unwrap_or(0).to_le_bytes());
        self.0.extend_from_slice(value);
    }

    /// Appends a text element, padded to an even length: UIDs with a zero byte, other values with a
    /// space.
    fn text(&mut self, tag: (u16, u16), kind: &str, text: &str) {
        let mut value = text.as_bytes().to_vec();
        if value.len() % 2 == 1 {
            value.push(if kind == "UI" { 0 } else { b' ' });
        }
        self.short(tag, kind, &value);
    }

    fn number(&mut self, tag: (u16, u16), value: u16) {
        self.short(tag, "US", &value.to_le_bytes());
    }
}
