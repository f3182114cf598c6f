//! Prints benchmark results as a table, or as one JSON object on the last line of standard output.

use std::io::Write;

use node_bench::goals::{All, Better, GoalResult};
use node_bench::{BenchError, Report};

/// The output mode.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Screen {
    /// Whether standard output is JSON. Human-readable output then goes to standard error.
    pub(crate) is_json: bool,
}

/// Prints a progress or diagnostic line to standard error.
pub(crate) fn note(line: impl AsRef<str>) {
    // If standard error fails, there is nowhere to report it.
    let _unheard = writeln!(std::io::stderr(), "{}", line.as_ref());
}

/// Formats the error message of a failed benchmark.
pub(crate) fn failure(error: &BenchError) -> String {
    match error {
        BenchError::Node(node) => {
            let code = node.code();
            format!("{}: {error} (`medulla explain {0}` says what to do)", code.as_str())
        }
        BenchError::Submit(_)
        | BenchError::Outside { .. }
        | BenchError::Unfinished(_)
        | BenchError::Usage(_) => format!("error: {error}"),
    }
}

fn output(line: &str) -> Result<(), BenchError> {
    writeln!(std::io::stdout(), "{line}")
        .map_err(|error| BenchError::Unfinished(format!("standard output: {}", error.kind())))
}

/// Prints the results of one run.
pub(crate) fn report(report: Report, screen: Screen) -> Result<(), BenchError> {
    let is_empty = report.number("operations").is_some_and(|operations| operations < 1.0);
    if screen.is_json {
        output(&report.into_value().to_string())?;
    } else {
        let rows = report.rows().into_iter().map(|(name, value)| [name, value]);
        let rows = std::iter::once(["figure", "value"].map(str::to_owned)).chain(rows);
        columns(&rows.collect::<Vec<_>>()).iter().try_for_each(|line| output(line))?;
    }
    match is_empty {
        true => Err(BenchError::Unfinished("no operation was completed".to_owned())),
        false => Ok(()),
    }
}

/// Prints every goal with its measured value.
pub(crate) fn all(all: All, screen: Screen) -> Result<(), BenchError> {
    let head = ["run", "figure", "goal", "measured", "ratio", "met"].map(str::to_owned);
    let rows: Vec<_> = std::iter::once(head).chain(all.results.iter().map(cells)).collect();
    for line in columns(&rows) {
        if screen.is_json { note(line) } else { output(&line)? }
    }
    let errors = all.runs.iter().filter_map(|(run, value)| Some((run, value.get("error")?)));
    let errors: Vec<String> = errors.map(|(run, error)| format!("{run}: {error}")).collect();
    errors.iter().for_each(note);
    let runs = all.runs.len();
    if screen.is_json {
        output(&all.into_value().to_string())?;
    }
    match errors.len() {
        0 if runs > 0 => Ok(()),
        failed => Err(BenchError::Unfinished(format!("{failed} of {runs} runs failed"))),
    }
}

fn cells(goal_result: &GoalResult) -> [String; 6] {
    let number =
        |number: Option<f64>| number.map_or_else(|| "-".to_owned(), |one| format!("{one:.2}"));
    let sign = match goal_result.goal.better {
        Better::More => "at least",
        Better::Less => "at most",
    };
    let met = match (goal_result.is_met(), goal_result.measured) {
        (true, _) => "yes",
        (false, Some(_)) => "no",
        (false, None) => "not measured",
    };
    [
        goal_result.goal.run.to_owned(),
        goal_result.goal.figure.to_owned(),
        format!("{sign} {}", goal_result.goal.wanted),
        number(goal_result.measured),
        number(goal_result.ratio),
        met.to_owned(),
    ]
}

/// Formats rows as aligned lines, with each column as wide as its widest cell.
fn columns<const N: usize>(rows: &[[String; N]]) -> Vec<String> {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let widths: [usize; N] = std::array::from_fn(|column| width(column).unwrap_or(0));
    let line = |row: &[String; N]| {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up() {
        let rows = [["figure", "value"], ["p50_us", "7"]].map(|row| row.map(str::to_owned));
        assert_eq!(columns(&rows), ["figure  value", "p50_us  7"]);
    }
}
