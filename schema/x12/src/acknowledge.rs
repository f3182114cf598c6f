//! X12 acknowledgements: a TA1 for an interchange, a 999 for each version 5010 group and a 997 for
//! groups of older versions.

mod envelope;
mod fault;
mod rules;
mod write;

use chrono::{DateTime, NaiveDateTime, TimeDelta};
use fault::Fault;
use schema_conversion::{ConversionContext, PartList, Refusal};
use schema_types::phi::Phi;

use crate::envelope::{Group, Interchange, Set, interchanges};
use crate::limits::FILE_BYTES_MAX;
use crate::read::read_set;
use crate::segment::segments;
use crate::text::decode;

/// The acknowledgement of one interchange.
#[derive(Debug, Clone)]
pub struct X12Acknowledgement {
    /// The control number of the acknowledged interchange (ISA13).
    pub interchange: String,
    /// The overall outcome.
    pub verdict: Verdict,
    /// The response interchange for the sender. It quotes invalid values, so it is patient data.
    pub text: Phi<String>,
}

/// The acknowledgement status of a transaction, group or interchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Everything was accepted (A).
    Accepted,
    /// Accepted with errors; anything that was skipped is reported (E).
    AcceptedWithErrors,
    /// Some transactions were accepted and others rejected (P).
    PartlyAccepted,
    /// Rejected; it must be sent again (R).
    Rejected,
}

/// The control number and time of an acknowledgement.
#[derive(Debug, Clone, Copy)]
struct Stamp {
    at: NaiveDateTime,
    control: u32,
}

/// A transaction with its validation result.
struct ValidatedSet<'a> {
    set: &'a Set<'a>,
    verdict: Verdict,
    /// Transaction-level error codes (IK502 onwards).
    codes: Vec<&'static str>,
    faults: Vec<Fault>,
}

/// Builds the acknowledgements that the interchanges in a file require. Acknowledgements are not
/// themselves acknowledged. The first gets the control number `control` and the rest are numbered
/// consecutively; a sender must never receive the same number twice.
///
/// A transaction from which anything is stored is accepted, with errors if it has any. A
/// transaction whose trailer is missing or has the wrong segment count is rejected, because data
/// may have been lost; resending it does not change what is already stored.
///
/// # Errors
/// Fails if the file is not X12 or is too large. There is then no identifiable sender to
/// acknowledge.
pub fn acknowledge(
    bytes: &[u8],
    reading: &ConversionContext<'_>,
    control: u32,
) -> Result<Vec<X12Acknowledgement>, Refusal> {
    let text = decode(bytes)?;
    let segments = segments(&text)?;
    let at = DateTime::from_timestamp_micros(reading.received_at.unix_micros());
    let at = at.unwrap_or_default().naive_utc();
    let at = at + TimeDelta::seconds(i64::from((reading.east_seconds)(at)));
    let mut answers = Vec::new();
    for interchange in &interchanges(&segments) {
        let number = u32::try_from(answers.len()).unwrap_or(u32::MAX);
        let stamp = Stamp { at, control: control.saturating_add(number) % 1_000_000_000 };
        answers.extend(acknowledge_interchange(interchange, reading, stamp));
    }
    Ok(answers)
}

fn acknowledge_interchange(
    interchange: &Interchange<'_>,
    reading: &ConversionContext<'_>,
    stamp: Stamp,
) -> Option<X12Acknowledgement> {
    let faults = envelope::interchange(interchange);
    let owed = interchange.groups.iter().filter(|group| !is_acknowledgement(group));
    let groups: Vec<(&Group<'_>, Vec<ValidatedSet<'_>>)> =
        owed.map(|group| (group, validate_sets(group, reading))).collect();
    let has_ta1 = interchange.isa.at(14) == "1" || !faults.is_empty();
    if groups.is_empty() && !has_ta1 {
        return None;
    }
    let verdicts = groups.iter().map(|(group, sets)| envelope::group(group, sets).verdict);
    let worst = envelope::combine_verdicts(verdicts);
    let verdict = if faults.is_empty() { worst } else { worst.max(Verdict::AcceptedWithErrors) };
    let ta1 = has_ta1.then_some(faults.first().copied().unwrap_or("000"));
    let text = write::interchange(interchange, ta1, &groups, stamp);
    Some(X12Acknowledgement {
        interchange: interchange.isa.at(13).to_owned(),
        verdict,
        text: Phi::new(text),
    })
}

/// Returns whether a group is itself an acknowledgement. These are not acknowledged, to prevent an
/// endless exchange.
fn is_acknowledgement(group: &Group<'_>) -> bool {
    let is_one = |set: &Set<'_>| matches!(set.kind(), "997" | "999");
    group.gs.is_some_and(|gs| gs.at(1) == "FA") || group.sets.iter().any(is_one)
}

fn validate_sets<'a>(
    group: &'a Group<'a>,
    reading: &ConversionContext<'_>,
) -> Vec<ValidatedSet<'a>> {
    let mut numbers = std::collections::BTreeSet::new();
    let validated = group.sets.iter().map(|set| {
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
            fault::add_skipped_segments(&mut faults, std::slice::from_ref(&part), set);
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
        ValidatedSet { set, verdict, codes, faults }
    });
    validated.collect()
}
