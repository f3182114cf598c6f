//! Reusable page components: icons, tags, scores, notices and bars. Every state has an icon and a
//! label, so colour is never the only cue.

use maud::{Markup, PreEscaped, html};
use schema_api::view::Score;

use crate::api::ApiFailure;
use crate::visit::Visit;
use crate::words;

/// The SVG sprite with all icons, referenced by `use` elements.
pub(crate) const ICON_SPRITE: PreEscaped<&str> = PreEscaped(include_str!("assets/signs.svg"));

/// Renders a decorative icon. The caller supplies the label next to it.
pub(crate) fn sign(name: &str) -> Markup {
    html! { svg.i aria-hidden="true" { use href={ "#sign-" (name) } {} } }
}

/// Renders a smaller icon, for use within a line of text.
pub(crate) fn small_icon(name: &str) -> Markup {
    html! { svg.i.s aria-hidden="true" { use href={ "#sign-" (name) } {} } }
}

/// How soon action is needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// Action is needed now.
    Urgent,
    /// Action is needed today.
    Soon,
}

impl Urgency {
    /// Renders an octagon or a triangle, with a label for screen readers.
    pub(crate) fn sign(self) -> Markup {
        let (class, name, word) = match self {
            Self::Urgent => ("crit", "crit", "Urgent"),
            Self::Soon => ("warn", "warn", "Soon"),
        };
        html! { span class=(class) { (sign(name)) span.vh { (word) } } }
    }
}

/// Renders a label with an icon.
pub(crate) fn tag(class: &str, name: &str, word: &str) -> Markup {
    html! { span class={ "tag " (class) } { (sign(name)) (word) } }
}

/// Formats a score: 9, or 9–12 if parameters are missing.
pub(crate) fn range(minimum: &str, maximum: &str) -> String {
    if minimum == maximum { minimum.to_owned() } else { format!("{minimum}–{maximum}") }
}

/// Returns the CSS class and the label of a NEWS2 band.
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

/// Renders a score badge. Its fill increases with the risk, so it is readable without colour.
pub(crate) fn score(score: Option<&Score>) -> Markup {
    match score {
        Some(score) => {
            let points = range(&score.minimum.to_string(), &score.maximum.to_string());
            score_badge(&points, &score.band)
        }
        None => score_badge("–", ""),
    }
}

pub(crate) fn score_badge(points: &str, name: &str) -> Markup {
    let (class, words) = band(name);
    html! { span class={ "sc " (class) } { (points) span.vh { " " (words) } } }
}

/// Renders a sparkline of NEWS2 over the last 24 hours, from pairs of minutes ago and score.
pub(crate) fn spark(hours: &[(i64, u32)]) -> Markup {
    const DAY_MINUTES: i64 = 24 * 60;
    /// The score at the top of the scale.
    const TOP: u32 = 14;
    let x = |back: i64| 84 - back.clamp(0, DAY_MINUTES) * 84 / DAY_MINUTES;
    let y = |points: u32| 20 - points.min(TOP) * 18 / TOP;
    let place = |(back, points): &(i64, u32)| format!("{},{}", x(*back), y(*points));
    let mut places: Vec<String> = hours.iter().map(place).collect();
    // Extend the last score to the present.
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

/// Renders a utilisation bar, which turns amber when almost full.
pub(crate) fn bar(part: u64, whole: u64, words: &str) -> Markup {
    render_bar(part, whole, words, 95)
}

/// Renders a proportion as a bar.
pub(crate) fn share(part: u64, whole: u64, words: &str) -> Markup {
    render_bar(part, whole, words, u64::MAX)
}

fn render_bar(part: u64, whole: u64, words: &str, full_percent: u64) -> Markup {
    let percent = (part.min(whole) * 100).checked_div(whole).unwrap_or(0);
    let class = if percent >= full_percent { "fw" } else { "fa" };
    html! {
        svg.bar role="img" aria-label=(words) {
            rect x="0%" width={ (percent) "%" } height="8" class=(class) {}
        }
    }
}

/// Renders an empty state, which shows that the data was loaded and there is none.
pub(crate) fn empty_state(name: &str, title: &str, more: &str) -> Markup {
    html! { div.blank { (sign(name)) b { (title) } span { (more) } } }
}

/// Renders an error in place of a section, with the section's name, the reason and the error code.
pub(crate) fn error_state(what: &str, error: &ApiFailure) -> Markup {
    if error.is_denied() {
        return empty_state(
            "lock",
            &format!("{what}: access restricted"),
            "Your role or purpose of use does not allow access.",
        );
    }
    html! {
        div.blank {
            span.warn { (sign("warn")) }
            b { (what) " cannot be shown" }
            span { (words::capitalised(&error.message)) }
            @if !error.code.is_empty() { span.dim.mono { (error.code) } }
        }
    }
}

/// Renders the note under a list of which only the first `shown` items are displayed.
pub(crate) fn truncation_note(shown: usize, total: usize) -> Markup {
    html! { @if total > shown { footer { "Showing " (shown) " of " (total) "." } } }
}

/// Renders a section with a title. `more` is placed to the right of the title.
pub(crate) fn panel(title: &str, more: Markup, body: Markup) -> Markup {
    html! { section.panel { header { h2 { (title) } (more) } (body) } }
}

/// Wraps a table so that it scrolls horizontally if it is too wide.
pub(crate) fn scroll(label: &str, table: Markup) -> Markup {
    html! { div.scroll tabindex="0" role="region" aria-label=(label) { (table) } }
}

/// Renders links as tabs, one of which is selected.
pub(crate) fn tabs(items: &[(&str, String, bool)]) -> Markup {
    html! {
        span.tabs.no-print {
            @for (word, address, is_chosen) in items {
                a href=(address) aria-current=[is_chosen.then_some("true")] { (word) }
            }
        }
    }
}

/// Wraps content in a fragment that live updates replace when it changes.
pub(crate) fn part(id: &str, content: Markup) -> Markup {
    html! { div.part id=(id) { (content) } (PreEscaped("<!--part-->")) }
}

/// Renders the outcome of the user's last action.
pub(crate) fn outcome(visit: &Visit) -> Markup {
    html! {
        @match &visit.notice {
            Some(notice) if notice.is_done => {
                div.note role="status" { span.calm { (sign("ok")) } div { (notice.words) } }
            },
            Some(notice) => {
                div."note crit" role="alert" {
                    (sign("warn")) div { b { "Action failed. " } (notice.words) }
                }
            },
            None => {},
        }
    }
}
