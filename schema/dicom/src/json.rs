//! The DICOM JSON model (PS3.18, annex F), with long values as separate bulk data.

mod read;
mod write;

use dicom_core::Tag;

use crate::elements::{Element, Elements};

pub use read::{BulkData, JsonProblem, from_json};
pub use write::{BulkDataLocation, to_json, to_json_text};

/// Returns the element at a path of tags and item indexes, for example `00081140/0/00081155`.
#[must_use]
pub fn at_path<'a>(mut elements: Elements<'a>, path: &str) -> Option<Element<'a>> {
    let mut steps = path.split('/');
    loop {
        let tag = tag_of(steps.next()?)?;
        let element = elements.find(|element| element.tag == tag)?;
        let Some(item) = steps.next() else { return Some(element) };
        elements = element.items().nth(item.parse().ok()?)?;
    }
}

/// Parses a tag from eight hexadecimal digits.
#[must_use]
pub fn tag_of(text: &str) -> Option<Tag> {
    let is_tag = text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let half = |text: &str| u16::from_str_radix(text, 16).ok();
    let (group, element) = text.split_at_checked(4).filter(|_| is_tag)?;
    Some(Tag(half(group)?, half(element)?))
}

/// Formats a tag as eight hexadecimal digits.
#[must_use]
pub fn tag_text(tag: Tag) -> String {
    format!("{:04X}{:04X}", tag.0, tag.1)
}

#[cfg(test)]
#[path = "json_test.rs"]
mod tests;
