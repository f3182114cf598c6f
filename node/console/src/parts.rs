//! Building blocks of pages: icons, tags, scores, notes, bars. Each state has a shape and a word;
//! colour only helps.

use maud::{Markup, PreEscaped, html};
use schema_api::view::Score;

use crate::api::ApiFailure;
use crate::visit::Visit;
use crate::words;

/// All signs once, for `use` to point at.
pub(crate) const SIGNS: PreEscaped<&str> = PreEscaped(include_str!("assets/signs.svg"));

/// A sign; the word for it stands beside it.
pub(crate) fn sign(name: &str) -> Markup {
    html! { svg.i aria-hidden="true" { use href={ "#sign-" (name) } {} } }
}

/// A smaller one, within a line of text.
pub(crate) fn small_sign(name: &str) -> Markup {
    html! { svg.i.s aria-hidden="true" { use href={ "#sign-" (name) } {} } }
}

/// How soon a person should act.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// Now.
    Urgent,
    /// Today.
    Soon,
}

impl Urgency {
    /// Octagon or triangle, with its word for those who do not see it.
    pub(crate) fn sign(self) -> Markup {
        let (class, name, word) = match self {
            Self::Urgent => ("crit", "crit", "Urgent"),
            Self::Soon => ("warn", "warn", "Soon"),
        };
        html! { span class=(class) { (sign(name)) span.vh { (word) } } }
    }
}

/// A word with a shape.
pub(crate) fn tag(class: &str, name: &str, word: &str) -> Markup {
    html! { span class={ "tag " (class) } { (sign(name)) (word) } }
}

/// A range of points: 9, or 9–12 when something is missing.
pub(crate) fn range(minimum: &str, maximum: &str) -> String {
    if minimum == maximum { minimum.to_owned() } else { format!("{minimum}–{maximum}") }
}

/// The class and the words of a band of NEWS2.
pub(crate) fn band(band: &str) -> (&'static str, &'static str) {
    match band {
        "high" => ("high", "high risk"),
        "medium" => ("medium", "medium risk"),
        "low-medium" => ("lowmed", "low–medium risk"),
        "low" => ("low", "low risk"),
        "normal" => ("normal", "normal"),
        _ => ("none", "no score"),
    }
}

/// The sign of a score. Its fill grows with the risk, so that it reads without colour too.
pub(crate) fn score(score: Option<&Score>) -> Markup {
    match score {
        Some(score) => {
            let points = range(&score.minimum.to_string(), &score.maximum.to_string());
            score_sign(&points, &score.band)
        }
        None => score_sign("–", ""),
    }
}

pub(crate) fn score_sign(points: &str, name: &str) -> Markup {
    let (class, words) = band(name);
    html! { span class={ "sc " (class) } { (points) span.vh { " " (words) } } }
}

/// NEWS2 of the last day, small: how many minutes ago, and the points.
pub(crate) fn spark(hours: &[(i64, u32)]) -> Markup {
    const DAY_MINUTES: i64 = 24 * 60;
    /// Points that reach the top.
    const TOP: u32 = 14;
    let x = |back: i64| 84 - back.clamp(0, DAY_MINUTES) * 84 / DAY_MINUTES;
    let y = |points: u32| 20 - points.min(TOP) * 18 / TOP;
    let place = |(back, points): &(i64, u32)| format!("{},{}", x(*back), y(*points));
    let mut places: Vec<String> = hours.iter().map(place).collect();
    // The last result holds until now.
    places.extend(hours.last().map(|(_, points)| place(&(0, *points))));
    let least = hours.iter().map(|(_, points)| *points).min();
    let most = hours.iter().map(|(_, points)| *points).max();
    html! {
        @if let Some((least, most)) = least.zip(most) {
            svg.spark viewBox="0 0 84 22" role="img"
                aria-label={
                    "NEWS2 over 24 hours: " (range(&least.to_string(), &most.to_string()))
                } {
                polyline.ln points=(places.join(" ")) {}
            }
        }
    }
}

/// How much of something is taken; amber when hardly any is left.
pub(crate) fn bar(part: u64, whole: u64, words: &str) -> Markup {
    filled(part, whole, (words, 95))
}

/// How large a part of something is.
pub(crate) fn share(part: u64, whole: u64, words: &str) -> Markup {
    filled(part, whole, (words, u64::MAX))
}

fn filled(part: u64, whole: u64, (words, full_percent): (&str, u64)) -> Markup {
    let percent = (part.min(whole) * 100).checked_div(whole).unwrap_or(0);
    let class = if percent >= full_percent { "fw" } else { "fa" };
    html! {
        svg.bar role="img" aria-label=(words) {
            rect x="0%" width={ (percent) "%" } height="8" class=(class) {}
        }
    }
}

/// Nothing is there: says that it looked.
pub(crate) fn blank(name: &str, title: &str, more: &str) -> Markup {
    html! { div.blank { (sign(name)) b { (title) } span { (more) } } }
}

/// A part that could not be shown: what, why, and the page of the code.
pub(crate) fn failed(what: &str, trouble: &ApiFailure) -> Markup {
    if trouble.is_denied() {
        return blank(
            "lock",
            &format!("{what}: not for you"),
            "Your role or purpose does not cover it.",
        );
    }
    html! {
        div.blank {
            span.warn { (sign("warn")) }
            b { (what) " cannot be shown" }
            span { (words::capitalised(&trouble.message)) }
            @if !trouble.code.is_empty() { span.dim.mono { (trouble.code) } }
        }
    }
}

/// The note under a list of which only the first `shown` items are displayed.
pub(crate) fn shortened(shown: usize, total: usize) -> Markup {
    html! { @if total > shown { footer { "Showing " (shown) " of " (total) "." } } }
}

/// A section with a title; `more` stands at its right.
pub(crate) fn panel(title: &str, more: Markup, body: Markup) -> Markup {
    html! { section.panel { header { h2 { (title) } (more) } (body) } }
}

/// A table that scrolls by itself where it is too wide.
pub(crate) fn scroll(label: &str, table: Markup) -> Markup {
    html! { div.scroll tabindex="0" role="region" aria-label=(label) { (table) } }
}

/// Links of which one is chosen.
pub(crate) fn tabs(items: &[(&str, String, bool)]) -> Markup {
    html! {
        span.tabs.no-print {
            @for (word, address, is_chosen) in items {
                a href=(address) aria-current=[is_chosen.then_some("true")] { (word) }
            }
        }
    }
}

/// An element that is replaced when what it shows has changed.
pub(crate) fn part(id: &str, content: Markup) -> Markup {
    html! { div.part id=(id) { (content) } (PreEscaped("<!--part-->")) }
}

/// What became of the last step.
pub(crate) fn outcome(visit: &Visit) -> Markup {
    html! {
        @match &visit.said {
            Some(said) if said.is_done => {
                div.note role="status" { span.calm { (sign("ok")) } div { (said.words) } }
            },
            Some(said) => {
                div."note crit" role="alert" {
                    (sign("warn")) div { b { "Not done. " } (said.words) }
                }
            },
            None => {},
        }
    }
}
