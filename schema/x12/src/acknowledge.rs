//! The answers that a receiver owes: TA1 for an interchange, 999 for each group of 5010 and 997 for
//! older ones.

mod envelope;
mod fault;
mod rules;
mod write;

use chrono::{DateTime, NaiveDateTime, TimeDelta};
use fault::Fault;
use schema_drafts::{PartList, Reading, Refusal};
use schema_types::phi::Phi;

use crate::envelope::{Group, Interchange, Set, interchanges};
use crate::limits::FILE_BYTES_MAX;
use crate::read::read_set;
use crate::segment::segments;
use crate::text::decode;

/// The answer to one interchange.
#[derive(Debug, Clone)]
pub struct Answer {
    /// The control number of the interchange that is answered (ISA13).
    pub interchange: String,
    /// What became of it.
    pub verdict: Verdict,
    /// An interchange for its sender. It repeats wrong values, so it is patient data.
    pub text: Phi<String>,
}

/// What a receiver says of a transaction, group or interchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// All of it was taken (A).
    Accepted,
    /// It was taken, but has faults; whatever was left out is named (E).
    AcceptedWithErrors,
    /// Some transactions were taken, others not (P).
    PartlyAccepted,
    /// It has to be sent again (R).
    Rejected,
}

/// The control numbers and time of an answer.
#[derive(Debug, Clone, Copy)]
struct Stamp {
    at: NaiveDateTime,
    control: u32,
}

/// A transaction with what is wrong with it.
struct Judged<'a> {
    set: &'a Set<'a>,
    verdict: Verdict,
    /// Codes of the transaction as a whole (IK502 and on).
    codes: Vec<&'static str>,
    faults: Vec<Fault>,
}

/// Writes the answers that the interchanges of a file ask for: none to what is an answer itself.
/// The first has `control` as its number, each further one the next; a sender must not see a number
/// twice.
///
/// A transaction of which something is stored is accepted, with errors where it has any. One whose
/// trailer is missing or counts other segments is rejected, as something may have been lost; sent
/// again, it changes nothing of what is stored.
///
/// # Errors
/// When the file is no X12 or too large: then nobody is known to whom an answer could go.
pub fn acknowledge(
    bytes: &[u8],
    reading: &Reading<'_>,
    control: u32,
) -> Result<Vec<Answer>, Refusal> {
    let text = decode(bytes)?;
    let segments = segments(&text)?;
    let at = DateTime::from_timestamp_micros(reading.received_at.unix_micros());
    let at = at.unwrap_or_default().naive_utc();
    let at = at + TimeDelta::seconds(i64::from((reading.east_seconds)(at)));
    let mut answers = Vec::new();
    for interchange in &interchanges(&segments) {
        let number = u32::try_from(answers.len()).unwrap_or(u32::MAX);
        let stamp = Stamp { at, control: control.saturating_add(number) % 1_000_000_000 };
        answers.extend(answer(interchange, reading, stamp));
    }
    Ok(answers)
}

fn answer(interchange: &Interchange<'_>, reading: &Reading<'_>, stamp: Stamp) -> Option<Answer> {
    let faults = envelope::interchange(interchange);
    let owed = interchange.groups.iter().filter(|group| !is_answer(group));
    let groups: Vec<(&Group<'_>, Vec<Judged<'_>>)> =
        owed.map(|group| (group, judge(group, reading))).collect();
    let has_ta1 = interchange.isa.at(14) == "1" || !faults.is_empty();
    if groups.is_empty() && !has_ta1 {
        return None;
    }
    let verdicts = groups.iter().map(|(group, sets)| envelope::group(group, sets).verdict);
    let worst = envelope::joined(verdicts);
    let verdict = if faults.is_empty() { worst } else { worst.max(Verdict::AcceptedWithErrors) };
    let ta1 = has_ta1.then_some(faults.first().copied().unwrap_or("000"));
    let text = write::interchange(interchange, ta1, &groups, stamp);
    Some(Answer { interchange: interchange.isa.at(13).to_owned(), verdict, text: Phi::new(text) })
}

/// Answers are not answered: two systems would go on for ever.
fn is_answer(group: &Group<'_>) -> bool {
    let is_one = |set: &Set<'_>| matches!(set.kind(), "997" | "999");
    group.gs.is_some_and(|gs| gs.at(1) == "FA") || group.sets.iter().any(is_one)
}

fn judge<'a>(group: &'a Group<'a>, reading: &Reading<'_>) -> Vec<Judged<'a>> {
    let mut numbers = std::collections::BTreeSet::new();
    let judged = group.sets.iter().map(|set| {
        let mut codes = envelope::set(set);
        let control = set.segments.first().map_or("", |st| st.at(2));
        if !numbers.insert(control) {
            codes.push("23");
        }
        let mut parts = PartList::for_input(FILE_BYTES_MAX);
        read_set(reading, set, &mut parts);
        let (mut faults, mut is_taken) = (rules::faults(set), false);
        for part in parts.finish().into_iter().flatten() {
            let Ok(part) = part else {
                is_taken = false;
                break;
            };
            fault::add_left_out(&mut faults, std::slice::from_ref(&part), set);
            is_taken |= !part.drafts.is_empty();
        }
        let verdict = match () {
            () if !codes.is_empty() || !is_taken => Verdict::Rejected,
            () if faults.is_empty() => Verdict::Accepted,
            () => Verdict::AcceptedWithErrors,
        };
        if !faults.is_empty() {
            codes.push("5");
        }
        Judged { set, verdict, codes, faults }
    });
    judged.collect()
}
