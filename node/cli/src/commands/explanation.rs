//! Prints score explanations: each component with its points, the value used, its age and its
//! source.

use schema_api::explanation::{Explanation, Explanations, Input, Part};
use serde_json::Value;

use super::formatting::{age, time};
use super::typed::{parse_for_display, points, quantity};
use crate::screen::{Colour, Screen, Table};

/// Number of characters of a message digest to display.
const DIGEST_SHOWN: usize = 12;

/// Prints the explanations.
pub(crate) fn print(screen: &Screen, view: &Value) {
    let Some(view) = parse_for_display::<Explanations>(screen, view) else { return };
    screen.say(format!("scores of {}", view.patient));
    view.explanations.iter().for_each(|explanation| print_explanation(screen, explanation));
}

fn print_explanation(screen: &Screen, explanation: &Explanation) {
    let Explanation { model, minimum, maximum, band, as_of, model_version, .. } = explanation;
    screen.say("");
    let title = format!("{model} {}", points(minimum, maximum));
    screen.say(format!(
        "{}  {}  as of {}  model version {model_version}",
        screen.paint(Colour::Bold, &title),
        screen.paint_band(band),
        time(as_of.as_str()),
    ));
    let mut table = Table::new(&["part", "points", "value", "age", "source", "message"]);
    for part in &explanation.parts {
        let mut head = head(part);
        if part.inputs.is_empty() {
            table.row(head);
            continue;
        }
        for input in &part.inputs {
            table.row(head.into_iter().chain(cells(input)));
            // If a component has several inputs, only the first row shows its name and points.
            head = <[String; 2]>::default();
        }
    }
    table.print(screen);
    if let Some(alert) = &explanation.alert {
        screen.say(format!(
            "alert {}: {}, {} since {}",
            alert.id,
            screen.paint_band(&alert.severity),
            alert.status,
            time(alert.raised_at.as_str()),
        ));
    }
}

/// Returns the name of a component, and its points or the reason why it has none.
fn head(part: &Part) -> [String; 2] {
    let points = part.points.map(|points| points.to_string());
    [part.parameter.clone(), part.missing.clone().or(points).unwrap_or_default()]
}

fn cells(input: &Input) -> [String; 4] {
    let known = |text: &Option<String>| text.clone().unwrap_or_default();
    let digest: String = known(&input.message).chars().take(DIGEST_SHOWN).collect();
    let message = format!("{digest} {}", known(&input.position)).trim().to_owned();
    let value = format!("{} {}", input.measure, quantity(&input.value, &input.unit));
    [value, input.age_seconds.map(age).unwrap_or_default(), known(&input.source), message]
}
