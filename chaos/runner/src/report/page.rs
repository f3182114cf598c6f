//! The report as a page of the docs: what was done, on what machine, and what came of it.

use std::path::Path;

use clap::ValueEnum;

use super::{CLIENTS, Fault, PATIENCE, REST, Setup, Trial};
use crate::arguments::Report;
use crate::process::wall_time;

/// An alert that takes longer is late, milliseconds.
const LATE_MS: u64 = 1_000;

const HEAD: &str = "\
| fault | acknowledged | lost | doubled | failed calls | without service, s | alerts | missed | \
late | median, s | p99.9, s | audit |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|---|";

fn seconds(ms: u128) -> String {
    format!("{}.{:02}", ms / 1_000, ms % 1_000 / 10)
}

/// The number that so many in a thousand do not exceed.
fn quantile(sorted: &[u64], per_thousand: usize) -> Option<u64> {
    sorted.get((sorted.len() * per_thousand).div_ceil(1_000).checked_sub(1)?).copied()
}

/// A row of the table.
pub(super) fn row(trial: &Trial) -> String {
    let name = trial.fault.words().0;
    let (outcome, alerts) = match &trial.found {
        Ok(found) => found,
        Err(error) => {
            let said = format!("{error:#}").replace(['|', '\n'], " ");
            return format!("| {name} | **no result**: {said} |");
        }
    };
    let delays = &alerts.delays_ms;
    let at = |share| quantile(delays, share).map(|ms| seconds(ms.into())).unwrap_or_default();
    let cells = [
        outcome.acknowledged.to_string(),
        outcome.lost.to_string(),
        outcome.duplicated.to_string(),
        outcome.failed_calls.to_string(),
        seconds(outcome.rto_ms),
        (delays.len() as u64 + alerts.missed).to_string(),
        alerts.missed.to_string(),
        delays.iter().filter(|ms| **ms > LATE_MS).count().to_string(),
        at(500),
        at(999),
        if outcome.audit_ok { "verifies" } else { "**broken**" }.to_owned(),
    ];
    format!("| {name} | {} |", cells.join(" | "))
}

fn machine() -> String {
    let field = |file: &str, name: &str| {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with(name));
        line.and_then(|line| line.split_once(':')).map(|(_, it)| it.trim().to_owned())
    };
    let processor = field("/proc/cpuinfo", "model name").unwrap_or("an unknown processor".into());
    let memory = field("/proc/meminfo", "MemTotal");
    let kib: Option<u64> = memory.and_then(|text| text.split(' ').next()?.parse().ok());
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    format!("{cores} cores of {processor}, {} GiB", kib.unwrap_or(0).div_ceil(1 << 20))
}

/// The page.
pub(super) fn text(trials: &[Trial], wanted: &Report, binary: &Path) -> String {
    let folder = binary.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
    let (date, machine) = (wall_time().format("%Y-%m-%d"), machine());
    let (rest_ms, patience_seconds) = (REST.as_millis(), PATIENCE.as_secs());
    let Report { seconds, alerts, .. } = wanted;
    let mut lines = vec![format!(
        "# What faults do\n\n\
         Written by `medulla-chaos report --seconds {seconds} --alerts {alerts}` on {date}, with \
         the `medulla` of `{folder}`. Machine: {machine}, shared by nodes, store and clients.\n\n\
         Each row is a new site, and a fault lasts {seconds} s. {CLIENTS} clients send vital signs \
         over MLLP, {rest_ms} ms after each acknowledgement. They repeat a message until it is \
         acknowledged, at the next node after a refusal or {patience_seconds} s of silence. Beside \
         them come {alerts} critical results a second, and a screen follows \
         `/api/v1/alerts/watch`. Of three nodes the leader is hurt, and the screen is at another."
    )];
    for &setup in Setup::value_variants() {
        let rows: Vec<_> = trials.iter().filter(|it| it.setup == setup).map(row).collect();
        let body = match (rows.is_empty(), setup.is_at_hand()) {
            (false, _) => format!("{HEAD}\n{}", rows.join("\n")),
            (true, false) => "Not tried: this machine has no `fdbserver`.".to_owned(),
            (true, true) => continue,
        };
        lines.push(format!("## {}\n\n{body}", setup.title()));
    }
    let faults = Fault::value_variants().iter().map(|fault| fault.words());
    let faults: Vec<_> = faults.map(|(name, what)| format!("| {name} | {what} |")).collect();
    lines.push(format!("## Faults\n\n| fault | what is done |\n|---|---|\n{}", faults.join("\n")));
    lines.push(COLUMNS.to_owned());
    lines.join("\n\n")
}

const COLUMNS: &str = "\
## Columns

| column | meaning |
|---|---|
| acknowledged, lost, doubled | vital signs with an `AA`; of these, those that are not in their \
patient's timeline afterwards, or twice |
| failed calls | tries that were refused, or got no answer on an open connection; each \
was repeated |
| without service | the longest time from a vital sign's first try to its acknowledgement |
| alerts, missed, late | critical results; those that the screen was never told of; those \
that took more than 1 s |
| median, p99.9 | from when a result was due to its alert at the screen. Of fewer than \
1,000 alerts, p99.9 is the slowest |
";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bedside::Alerts;
    use crate::scenario::Outcome;

    #[test]
    fn a_row_tells_the_tail_and_a_missed_alert_fails_it() {
        let outcome =
            Outcome { acknowledged: 7, rto_ms: 1_509, audit_ok: true, ..Outcome::default() };
        let alerts = Alerts { delays_ms: (1..=2_000).collect(), missed: 1 };
        let trial = Trial { setup: Setup::One, fault: Fault::Kill, found: Ok((outcome, alerts)) };
        let expected = "| kill | 7 | 0 | 0 | 0 | 1.50 | 2001 | 1 | 1000 | 1.00 | 1.99 | verifies |";
        assert_eq!(row(&trial), expected);
        assert!(!trial.is_ok());
        assert_eq!((quantile(&[], 999), quantile(&[3, 9], 999)), (None, Some(9)));
    }
}
