//! Prints on-demand bedside scores, with the points of each component and the missing inputs.

use schema_api::bedside::{BedsideScore, BedsideScores};
use serde_json::Value;

use super::formatting::time;
use super::typed::parse_for_display;
use crate::screen::{Colour, Screen, Table};

/// Prints the scores. A score that does not apply to the patient gets a single line.
pub(crate) fn print(screen: &Screen, view: &Value) {
    let Some(view) = parse_for_display::<BedsideScores>(screen, view) else { return };
    screen.say(format!("scores of {} as of {}", view.patient, time(view.as_of.as_str())));
    let (meant, others): (Vec<_>, Vec<_>) =
        view.scores.iter().partition(|score| score.not_applicable.is_none());
    meant.into_iter().for_each(|score| print_score(screen, score));
    screen.say("");
    for score in others {
        let reason = score.not_applicable.as_deref().unwrap_or_default();
        screen.say(format!("{}: {reason}", score.title));
    }
}

fn range(minimum: Option<i32>, maximum: Option<i32>) -> String {
    match (minimum, maximum) {
        (Some(low), Some(high)) if low != high => format!("{low} to {high}"),
        (Some(points), _) | (None, Some(points)) => points.to_string(),
        (None, None) => String::new(),
    }
}

fn print_score(screen: &Screen, score: &BedsideScore) {
    screen.say("");
    let title = format!("{} {}", score.title, range(score.minimum, score.maximum));
    let band = score.band.as_deref().unwrap_or_default();
    let meaning = score.meaning.as_deref().unwrap_or_default();
    let words = [screen.paint(Colour::Bold, &title), band.to_owned(), meaning.to_owned()];
    let words: Vec<_> = words.into_iter().filter(|word| !word.is_empty()).collect();
    screen.say(words.join("  "));
    let mut table = Table::new(&["part", "points", "value"]);
    for part in &score.parts {
        table.row([part.name.clone(), range(part.minimum, part.maximum), part.shown.clone()]);
    }
    table.print(screen);
    if !score.missing.is_empty() {
        let missing = score.missing.iter().map(|one| format!("{} ({})", one.input, one.why));
        screen.say(format!("missing: {}", missing.collect::<Vec<_>>().join(", ")));
    }
}
