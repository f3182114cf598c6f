//! Checks that the headers, trailers and counts of an envelope are consistent.

use super::{ValidatedSet, Verdict};
use crate::dictionary::segments_of;
use crate::envelope::{Group, Interchange, Set};

/// Returns the TA1 note codes (TA105) for an interchange, the most severe first.
pub(super) fn interchange(interchange: &Interchange<'_>) -> Vec<&'static str> {
    let Interchange { isa, iea, groups, .. } = interchange;
    let mut found = Vec::new();
    let Some(iea) = iea else { return vec!["023"] };
    if isa.at(13) != iea.at(2) {
        found.push("001");
    }
    let named = groups.iter().filter(|group| group.gs.is_some()).count();
    if named != groups.len() {
        found.push("024");
    }
    if iea.at(1).parse() != Ok(named) {
        found.push("021");
    }
    let is_number = |text: &str| text.len() == 9 && text.bytes().all(|byte| byte.is_ascii_digit());
    for (is_wrong, code) in [
        (!is_number(isa.at(13)), "018"),
        (!matches!(isa.at(14), "0" | "1"), "019"),
        (!matches!(isa.at(15), "P" | "T" | "I"), "020"),
        (!is_date(isa.at(9)), "014"),
        (isa.at(12).len() != 5, "017"),
        // The component separator in use differs from the one that the header declares.
        (isa.at(16).chars().next().is_some_and(|mark| mark != isa.marks.component), "027"),
    ] {
        if is_wrong {
            found.push(code);
        }
    }
    found
}

/// Returns whether text is a `YYMMDD` date.
fn is_date(text: &str) -> bool {
    text.len() == 6 && chrono::NaiveDate::parse_from_str(&format!("20{text}"), "%Y%m%d").is_ok()
}

/// Returns the transaction-level error codes (IK502, AK502).
pub(super) fn set(set: &Set<'_>) -> Vec<&'static str> {
    let mut found = Vec::new();
    if segments_of(set.kind()).is_none() {
        found.push("1");
    }
    let control = set.segments.first().map_or("", |st| st.at(2));
    match set.se {
        None => found.push("2"),
        Some(se) => {
            if se.at(2) != control {
                found.push("3");
            }
            if se.at(1).parse() != Ok(set.segments.len() + 1) {
                found.push("4");
            }
        }
    }
    if !(4..=9).contains(&control.len()) {
        found.push("7");
    }
    found
}

/// The acknowledgement status of a group (AK9).
pub(super) struct GroupStatus {
    pub(super) verdict: Verdict,
    /// The transaction count in the group's trailer.
    pub(super) included: usize,
    pub(super) accepted: usize,
    pub(super) codes: Vec<&'static str>,
}

pub(super) fn group(group: &Group<'_>, sets: &[ValidatedSet<'_>]) -> GroupStatus {
    let mut codes = Vec::new();
    let mut included = sets.len();
    match (group.gs, group.ge) {
        (_, None) => codes.push("3"),
        (gs, Some(ge)) => {
            if gs.is_some_and(|gs| gs.at(6) != ge.at(2)) {
                codes.push("4");
            }
            included = ge.at(1).parse().unwrap_or_default();
            if included != sets.len() {
                codes.push("5");
            }
        }
    }
    let accepted = sets.iter().filter(|one| one.verdict != Verdict::Rejected).count();
    let verdict = combine_verdicts(sets.iter().map(|one| one.verdict));
    let verdict = if codes.is_empty() { verdict } else { verdict.max(Verdict::AcceptedWithErrors) };
    GroupStatus { verdict, included, accepted, codes }
}

/// Combines several verdicts into one.
pub(super) fn combine_verdicts(verdicts: impl Iterator<Item = Verdict>) -> Verdict {
    let verdicts: Vec<Verdict> = verdicts.collect();
    let worst = verdicts.iter().max().copied().unwrap_or(Verdict::Accepted);
    let is_any_taken = verdicts.iter().any(|one| *one != Verdict::Rejected);
    if worst == Verdict::Rejected && is_any_taken { Verdict::PartlyAccepted } else { worst }
}
