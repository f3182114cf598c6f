//! The shard grid. Cells show a letter and a number while there is space, then only the letter.
//! With even more shards it shows small squares and a list of exceptions.

use maud::{Markup, html};
use schema_api::cluster::Shard;

use super::{heat, is_moving};
use crate::limits::ROWS_MAX;
use crate::pages::owners::Owners;
use crate::visit::Visit;
use crate::words::count;

/// Up to this many shards, cells show the shard number next to the letter.
const NUMBERED_MAX: usize = 256;
/// Up to this many shards, cells show a letter.
const LETTERED_MAX: usize = 1_024;
/// The number of squares per row.
const SQUARES: usize = 64;
/// A shard is hot if its load exceeds this multiple of the mean load and is at least `HOT_MIN`
/// accesses per second.
const HOT_TIMES: f64 = 4.0;
const HOT_MIN: f64 = 20.0;

/// The value shown in each cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CellContent {
    /// The owner.
    Owner,
    /// The load.
    Load,
    /// The epoch, which counts the shard's owners so far.
    Epoch,
}

struct ShardGrid<'a> {
    owners: &'a Owners<'a>,
    shows: CellContent,
    highest: f64,
    mean: f64,
    epochs: (u64, u64),
}

impl ShardGrid<'_> {
    fn is_hot(&self, shard: &Shard) -> bool {
        let heat = heat(shard);
        heat >= HOT_MIN && heat > self.mean * HOT_TIMES
    }

    /// Returns a shard's load in tenths of the highest load.
    fn tenths(&self, shard: &Shard) -> u8 {
        let tenths = heat(shard) * 10.0 / self.highest.max(0.001);
        (0..=10).rev().find(|step| f64::from(*step) <= tenths.ceil()).unwrap_or(0)
    }

    fn tint(&self, shard: &Shard) -> String {
        match (self.shows, &shard.owner) {
            (_, None) => "o0".to_owned(),
            // A moving shard has the colour of its previous owner and the letter of its new owner.
            (CellContent::Owner, Some(owner)) => {
                self.owners.class(shard.from.as_ref().unwrap_or(owner))
            }
            (CellContent::Load, Some(_)) => format!("h{}", self.tenths(shard).div_ceil(2)),
            (CellContent::Epoch, Some(_)) => {
                let (lowest, highest) = self.epochs;
                let part = (shard.epoch - lowest) * 5;
                format!("h{}", part.div_ceil((highest - lowest).max(1)).min(5))
            }
        }
    }

    fn text(&self, shard: &Shard) -> String {
        match (self.shows, &shard.owner) {
            (_, None) => "–".to_owned(),
            (CellContent::Owner, Some(owner)) if is_moving(shard) => {
                format!("→{}", self.owners.letter(owner))
            }
            (CellContent::Owner, Some(owner)) => self.owners.letter(owner).to_string(),
            (CellContent::Load, Some(_)) if super::load(shard).is_none() => "?".to_owned(),
            (CellContent::Load, Some(_)) => match heat(shard) {
                heat if heat > 0.0 && heat < 10.0 => format!("{heat:.1}"),
                heat => format!("{heat:.0}"),
            },
            (CellContent::Epoch, Some(_)) => shard.epoch.to_string(),
        }
    }

    fn words(&self, shard: &Shard) -> String {
        let owner = shard.owner.as_deref().unwrap_or("no owner");
        let moving = if is_moving(shard) { ", moving" } else { "" };
        let hot = if self.is_hot(shard) { ", hot" } else { "" };
        let load = match super::load(shard) {
            Some(load) => format!("{} commits per second", load.accesses_per_second),
            None => "load unknown".to_owned(),
        };
        format!("{} {}, {owner}, {load}{moving}{hot}", self.text(shard), shard.shard)
    }

    fn class(&self, visit: &Visit, shard: &Shard) -> String {
        let mut class = self.tint(shard);
        let is_chosen = visit.parameter("shard") == Some(&shard.shard.to_string());
        let marks = [
            (is_moving(shard) && shard.owner.is_some(), " go"),
            (self.is_hot(shard), " hot"),
            (is_chosen, " sel"),
        ];
        marks.iter().filter(|(is_so, _)| *is_so).for_each(|(_, mark)| class.push_str(mark));
        class
    }
}

pub(super) fn ring(
    visit: &Visit,
    shards: &[Shard],
    owners: &Owners<'_>,
    shows: CellContent,
) -> Markup {
    let all = f64::from(u32::try_from(shards.len().max(1)).unwrap_or(u32::MAX));
    let epochs = shards.iter().map(|shard| shard.epoch);
    let ring = ShardGrid {
        owners,
        shows,
        highest: shards.iter().map(heat).fold(0.0, f64::max),
        mean: shards.iter().map(heat).sum::<f64>() / all,
        epochs: (epochs.clone().min().unwrap_or(0), epochs.max().unwrap_or(0)),
    };
    let are_squares = shards.len() > LETTERED_MAX;
    let first = match shows {
        CellContent::Owner if are_squares => "Colour: owner.",
        CellContent::Load | CellContent::Epoch if are_squares => "Darker means higher.",
        CellContent::Owner => "Letter: owner.",
        CellContent::Load => "Number: commits per second in the last minute.",
        CellContent::Epoch => "Number: owners so far.",
    };
    html! {
        div.pad {
            @match shards.len() {
                0..=NUMBERED_MAX => (numbered(visit, shards, &ring)),
                0..=LETTERED_MAX => (lettered(visit, shards, &ring)),
                _ => (squares(shards, &ring)),
            }
        }
        @if are_squares { (exceptions(visit, shards, &ring)) }
        footer.line {
            span { (first) }
            @if shards.len() <= NUMBERED_MAX { span { "Bar: load." } }
            @if are_squares {
                span { "Black: moving." } span { "Red: no owner." }
            } @else {
                span { "Dashes: moving." } span { "Amber frame: hot." }
                span { "Red dashes: no owner." }
                span.grow {}
                span.wide { "Arrow keys move, Enter opens" }
            }
        }
    }
}

fn numbered(visit: &Visit, shards: &[Shard], ring: &ShardGrid<'_>) -> Markup {
    html! {
        ol.ring data-grid { @for shard in shards { li {
            a class=(ring.class(visit, shard)) aria-label=(ring.words(shard))
                href=(visit.with("shard", &shard.shard.to_string())) {
                span { (ring.text(shard)) " " small { (shard.shard) } }
                svg viewBox="0 0 10 1" preserveAspectRatio="none" aria-hidden="true" {
                    rect width=(ring.tenths(shard)) height="1"
                        class=(if ring.is_hot(shard) { "fw" } else { "fe" }) {}
                }
            }
        } } }
    }
}

fn lettered(visit: &Visit, shards: &[Shard], ring: &ShardGrid<'_>) -> Markup {
    html! {
        div."ring many" data-grid role="group" aria-label="Shards" { @for shard in shards {
            a class=(ring.class(visit, shard)) aria-label=(ring.words(shard))
                href={ "?shard=" (shard.shard) } { (ring.text(shard)) }
        } }
    }
}

/// Draws one SVG path per colour, so that thousands of squares need only a few elements.
fn squares(shards: &[Shard], ring: &ShardGrid<'_>) -> Markup {
    let mut paths: std::collections::BTreeMap<String, String> = std::collections::BTreeMap::new();
    for (place, shard) in shards.iter().enumerate() {
        let mark = if is_moving(shard) { " go" } else { "" };
        let path = paths.entry(format!("{}{mark}", ring.tint(shard))).or_default();
        path.push_str(&format!("M{} {}h7", place % SQUARES * 8, place / SQUARES * 8 + 4));
    }
    let height = shards.len().div_ceil(SQUARES) * 8;
    let label =
        format!("{} shards by owner; those that need attention are listed below", shards.len());
    html! {
        svg.squares viewBox={ "0 0 " (SQUARES * 8) " " (height) } role="img" aria-label=(label) {
            @for (class, path) in &paths { path class=(class) d=(path) {} }
        }
    }
}

fn exceptions(visit: &Visit, shards: &[Shard], ring: &ShardGrid<'_>) -> Markup {
    let is_one = |shard: &&Shard| shard.owner.is_none() || is_moving(shard) || ring.is_hot(shard);
    let found: Vec<&Shard> = shards.iter().filter(is_one).collect();
    html! {
        div."pad stack" {
            h3 { (count(found.len(), "exception", "exceptions")) }
            @if found.is_empty() { span.soft { "Every shard is served, and none is hot." } }
            ul."line exceptions" { @for shard in found.iter().take(ROWS_MAX) { li {
                a href=(visit.with("shard", &shard.shard.to_string())) { (ring.words(shard)) }
            } } }
            form.line action="/console/shards" {
                label.line { "Shard" input name="shard" inputmode="numeric" size="6"; }
                button.btn { "Open" }
            }
        }
    }
}
