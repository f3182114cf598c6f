//! Serialises acknowledgements. They use the conventional delimiters, regardless of the sender's.

use super::fault::{ElementFault, Fault};
use super::{Stamp, ValidatedSet, Verdict};
use crate::dictionary;
use crate::envelope::{Group, Interchange, Set};
use crate::segment::Segment;

/// The delimiters, which must be removed from any quoted value.
const OUTPUT_DELIMITERS: [char; 4] = ['*', ':', '~', '^'];
/// The maximum number of error codes that an acknowledgement can list for a transaction or group.
const CODES_MAX: usize = 5;
/// The maximum length of the copy of an invalid value.
const VALUE_MAX: usize = 99;

/// The text of the segments written so far, and their count.
#[derive(Default)]
struct Text {
    text: String,
    count: usize,
}

impl Text {
    /// Writes a segment, omitting trailing empty elements.
    fn add(&mut self, elements: &[&str]) {
        let length =
            elements.iter().rposition(|element| !element.is_empty()).map_or(0, |at| at + 1);
        self.text.push_str(&elements.get(..length).unwrap_or_default().join("*"));
        self.text.push_str("~\n");
        self.count += 1;
    }
}

/// Writes an interchange with a TA1, if `ta1` has a code, and an acknowledgement for each group.
pub(super) fn interchange(
    interchange: &Interchange<'_>,
    ta1: Option<&str>,
    groups: &[(&Group<'_>, Vec<ValidatedSet<'_>>)],
    stamp: Stamp,
) -> String {
    let isa = interchange.isa;
    let mut text = Text::default();
    let control = format!("{:09}", stamp.control);
    let (day, time) = (stamp.at.format("%y%m%d").to_string(), stamp.at.format("%H%M").to_string());
    let blank = " ".repeat(10);
    let (to, from) = (format!("{:<15.15}", isa.at(6)), format!("{:<15.15}", isa.at(8)));
    let is_old = !groups.is_empty() && groups.iter().all(|(group, _)| is_before_5010(group));
    let version = match isa.at(12) {
        _ if is_old => "00401",
        version if version.len() == 5 => version,
        _ => "00501",
    };
    let repetition = if version < "00402" { "U" } else { "^" };
    let usage = if isa.at(15).is_empty() { "P" } else { isa.at(15) };
    text.add(&[
        "ISA",
        "00",
        &blank,
        "00",
        &blank,
        isa.at(7),
        &from,
        isa.at(5),
        &to,
        &day,
        &time,
        repetition,
        version,
        &control,
        "0",
        usage,
        ":",
    ]);
    if let Some(code) = ta1 {
        let verdict = match code {
            "000" => "A",
            // The trailer is missing, so data may have been lost and the interchange must be
            // resent.
            "023" => "R",
            _ => "E",
        };
        text.add(&["TA1", isa.at(13), isa.at(9), isa.at(10), verdict, code]);
    }
    for (at, (group, sets)) in groups.iter().enumerate() {
        write_group_ack(&mut text, group, sets, stamp, at + 1);
    }
    text.add(&["IEA", &groups.len().to_string(), &control]);
    text.text
}

/// Returns whether a group's version is older than 5010, which introduced the 999.
fn is_before_5010(group: &Group<'_>) -> bool {
    group.gs.is_some_and(|gs| !gs.at(8).is_empty() && gs.at(8) < "005010")
}

/// Writes a functional group (GS) containing one acknowledgement.
fn write_group_ack(
    text: &mut Text,
    group: &Group<'_>,
    sets: &[ValidatedSet<'_>],
    stamp: Stamp,
    index: usize,
) {
    let at = |position| group.gs.map_or("", |gs: &Segment<'_>| gs.at(position));
    let guide = if at(8).is_empty() { "005010" } else { at(8) };
    let is_old = is_before_5010(group);
    let (kind, version) = if is_old { ("997", "004010") } else { ("999", "005010X231A1") };
    let (day, time) = (stamp.at.format("%Y%m%d").to_string(), stamp.at.format("%H%M").to_string());
    let control = usize::try_from(stamp.control).unwrap_or_default();
    let number = (control % 100_000 * 1_000 + index % 1_000).to_string();
    let set_number = format!("{index:04}");
    text.add(&["GS", "FA", at(3), at(2), &day, &time, &number, "X", version]);
    let begin = text.count;
    text.add(&["ST", kind, &set_number, if is_old { "" } else { version }]);
    let functional = if at(1).is_empty() { functional_code(sets) } else { at(1) };
    let answered = if at(6).is_empty() { "0" } else { at(6) };
    text.add(&["AK1", functional, answered, if is_old { "" } else { guide }]);
    for validated in sets {
        write_set_ack(text, validated, is_old);
    }
    let group_result = super::envelope::group(group, sets);
    let mut ak9 = vec!["AK9".to_owned(), code(group_result.verdict).to_owned()];
    ak9.extend(
        [group_result.included, sets.len(), group_result.accepted].map(|count| count.to_string()),
    );
    ak9.extend(group_result.codes.iter().take(CODES_MAX).map(|code| (*code).to_owned()));
    text.add(&ak9.iter().map(String::as_str).collect::<Vec<_>>());
    let count = text.count - begin + 1;
    text.add(&["SE", &count.to_string(), &set_number]);
    text.add(&["GE", "1", &number]);
}

fn write_set_ack(text: &mut Text, validated: &ValidatedSet<'_>, is_old: bool) {
    let ValidatedSet { set, verdict, codes, faults } = validated;
    let control = set.segments.first().map_or("", |st| st.at(2));
    text.add(&["AK2", set.kind(), control, if is_old { "" } else { set.guide() }]);
    let names = if is_old { ["AK3", "AK4", "AK5"] } else { ["IK3", "IK4", "IK5"] };
    for fault in faults {
        // A 997 has no codes for implementation guide rules, so `I6` is reported as a missing
        // segment (`3`).
        let code = if is_old && fault.code == "I6" { "3" } else { fault.code };
        text.add(&[names[0], &fault.segment, &fault.number.to_string(), "", code]);
        if !is_old {
            context(text, set, fault);
        }
        for element in &fault.elements {
            write_element_fault(text, names[1], fault, element);
        }
    }
    let mut last = vec![names[2], code(*verdict)];
    last.extend(codes.iter().take(CODES_MAX));
    text.add(&last);
}

/// Writes a CTX segment with the number of the claim that contains the error, so that the sender
/// can locate it.
fn context(text: &mut Text, set: &Set<'_>, fault: &Fault) {
    if set.kind() != "837" {
        return;
    }
    // For a missing segment, search backwards from just before its expected position.
    let last = fault.number.saturating_sub(usize::from(fault.code == "3")).max(1);
    let before = set.segments.iter().take(last);
    let claim = before.rev().take_while(|segment| segment.name() != "HL");
    let Some(claim) = claim.into_iter().find(|segment| segment.name() == "CLM") else { return };
    let number: String =
        claim.at(1).chars().filter(|letter| !OUTPUT_DELIMITERS.contains(letter)).collect();
    if !number.is_empty() {
        text.add(&["CTX", &format!("CLM01:{number}")]);
    }
}

fn write_element_fault(text: &mut Text, name: &str, fault: &Fault, element: &ElementFault) {
    let ElementFault { position, code, value } = element;
    let number = dictionary::number(&fault.segment, *position);
    let copy: String = value
        .trim()
        .chars()
        .filter(|letter| !OUTPUT_DELIMITERS.contains(letter))
        .take(VALUE_MAX)
        .collect();
    text.add(&[name, &position.to_string(), number, code, &copy]);
}

fn code(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Accepted => "A",
        Verdict::AcceptedWithErrors => "E",
        Verdict::PartlyAccepted => "P",
        Verdict::Rejected => "R",
    }
}

/// Infers the functional identifier code of a group that has no GS.
fn functional_code(sets: &[ValidatedSet<'_>]) -> &'static str {
    match sets.first().map_or("", |one| one.set.kind()) {
        "270" => "HS",
        "271" => "HB",
        "276" => "HR",
        "277" => "HN",
        "278" => "HI",
        "820" => "RA",
        "834" => "BE",
        "835" => "HP",
        _ => "HC",
    }
}
