//! Waveform strips from a patient's devices, drawn to scale as on a monitor (mm/s and mm/mV). Gaps
//! are not interpolated, and a waveform that has stopped is labelled.

use maud::{Markup, html};
use schema_api::device::{Strip, StripCurve};
use schema_api::view::PatientView;

use crate::address::url_encode;
use crate::api::Api;
use crate::parts::{panel, tabs, tag};
use crate::visit::Visit;
use crate::words::{count, instant, span};

/// The maximum number of devices queried for waveforms.
const DEVICES_MAX: usize = 4;
/// The number of waveforms shown per device, unless the user requests all.
const DEFAULT_WAVEFORMS: usize = 3;
/// The maximum strip width in millimetres, chosen to fit a printed page.
const WIDTH_MM: u32 = 175;
/// The paper speeds in mm/s. The first is the default.
const SPEEDS: [u32; 2] = [25, 50];
/// The gains in mm/mV. The first is the default.
const GAINS: [u32; 3] = [10, 5, 20];
/// The height of a waveform that is not a voltage. `MILLIVOLT_HEIGHT_MM` is the minimum and maximum
/// height of voltage waveforms.
const HEIGHT_MM: f64 = 18.0;
const MILLIVOLT_HEIGHT_MM: (f64, f64) = (20.0, 50.0);
/// The margin above and below a waveform.
const MARGIN_MM: f64 = 4.0;
/// A waveform whose last sample is older than this is not live.
const LIVE_SECONDS: i64 = 10;

/// The paper speed and gain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Paper {
    speed: u32,
    gain: u32,
}

impl Paper {
    fn of(visit: &Visit) -> Self {
        let chosen = |name: &str, known: &[u32]| {
            let wanted = visit.parameter(name).and_then(|text| text.parse().ok());
            wanted.filter(|one| known.contains(one)).or(known.first().copied()).unwrap_or(1)
        };
        Self { speed: chosen("speed", &SPEEDS), gain: chosen("gain", &GAINS) }
    }

    const fn seconds(self) -> u32 {
        WIDTH_MM / self.speed
    }

    const fn width(self) -> u32 {
        self.seconds() * self.speed
    }
}

/// Renders the strips of a patient's devices. It is empty if no device sends waveforms.
pub(super) async fn waveform_panels(visit: &Visit, view: &PatientView) -> Markup {
    let paper = Paper::of(visit);
    let mut strips = Vec::new();
    for one in view.devices.iter().take(DEVICES_MAX) {
        let strip = load_latest_strip(&visit.api, &one.device, paper).await;
        strips.extend(strip.filter(|strip| !strip.curves.is_empty()));
    }
    html! { @for strip in &strips { (strip_panel(visit, strip, paper)) } }
}

async fn load_latest_strip(api: &Api, device: &str, paper: Paper) -> Option<Strip> {
    let path = format!("/api/v1/devices/{}/strip?seconds={}", url_encode(device), paper.seconds());
    api.get(&path).await.ok()
}

fn strip_panel(visit: &Visit, strip: &Strip, paper: Paper) -> Markup {
    let is_all = visit.parameter("curves") == Some("all");
    // Show ECG (voltage) waveforms first.
    let mut curves: Vec<&StripCurve> = strip.curves.iter().collect();
    curves.sort_by_key(|curve| per_millivolt(curve).is_none());
    let most = if is_all { curves.len() } else { DEFAULT_WAVEFORMS };
    let more = curves.len().saturating_sub(most);
    curves.truncate(most);
    let ended_at = strip.curves.iter().filter_map(|curve| instant(&curve.ends_at)).max();
    let age = ended_at.map_or(0, |at| (visit.now.at - at).num_seconds());
    let speeds = SPEEDS.map(|speed| (format!("{speed} mm/s"), "speed", speed, paper.speed));
    let gains = GAINS.map(|gain| (format!("{gain} mm/mV"), "gain", gain, paper.gain));
    let choice = |(words, name, value, chosen): &(String, &str, u32, u32)| {
        (words.clone(), visit.with(name, &value.to_string()), value == chosen)
    };
    let choices = |all: Vec<(String, String, bool)>| {
        let all: Vec<(&str, String, bool)> =
            all.iter().map(|(words, to, is)| (words.as_str(), to.clone(), *is)).collect();
        tabs(&all)
    };
    let header = html! {
        @if age > LIVE_SECONDS {
            (tag("full", "crit", &format!("Stopped {} ago", span(age))))
        } @else { (tag("calm", "ok", "Live")) }
    };
    let until = ended_at.map(|at| visit.now.clock_with_seconds(at)).unwrap_or_default();
    panel(
        &format!("Waveforms: {}", strip.device),
        header,
        html! {
            div."line pad no-print" {
                (choices(speeds.iter().map(choice).collect()))
                @if curves.iter().any(|curve| per_millivolt(curve).is_some()) {
                    (choices(gains.iter().map(choice).collect()))
                }
            }
            div.scroll.pad tabindex="0" role="region"
                aria-label={ "Waveforms: " (strip.device) } { (drawing(&curves, paper, &until)) }
            footer {
                (paper.seconds()) " seconds until " (until) ", " (paper.speed) " mm/s"
                @if more > 0 {
                    ". " a href=(visit.with("curves", "all")) {
                        (count(more, "more waveform", "more waveforms"))
                    }
                }
            }
        },
    )
}

/// Returns the number of the waveform's units per millivolt, or `None` if it is not a voltage.
fn per_millivolt(curve: &StripCurve) -> Option<f64> {
    match curve.unit.as_str() {
        "mV" => Some(1.0),
        "uV" | "µV" => Some(1_000.0),
        "V" => Some(0.001),
        _ => None,
    }
}

/// The position of a waveform on the strip, in millimetres.
struct Lane<'a> {
    curve: &'a StripCurve,
    top: f64,
    height: f64,
    /// The value at the vertical centre. `scale` is in millimetres per unit.
    middle: f64,
    scale: f64,
}

fn lanes<'a>(curves: &[&'a StripCurve], paper: Paper) -> Vec<Lane<'a>> {
    let mut top = 0.0;
    let lane = |curve: &'a StripCurve| {
        let (low, high) = (f64::from(curve.lowest), f64::from(curve.highest));
        let (height, scale) = match per_millivolt(curve) {
            Some(units) => {
                let scale = f64::from(paper.gain) / units;
                let (least, most) = MILLIVOLT_HEIGHT_MM;
                (((high - low) * scale + 2.0 * MARGIN_MM).clamp(least, most).ceil(), scale)
            }
            None => (HEIGHT_MM, (HEIGHT_MM - 2.0 * MARGIN_MM) / (high - low).max(f64::EPSILON)),
        };
        let lane = Lane { curve, top, height, middle: f64::midpoint(low, high), scale };
        top += height;
        lane
    };
    curves.iter().copied().map(lane).collect()
}

impl Lane<'_> {
    fn y(&self, value: f32) -> f64 {
        let middle = self.top + self.height / 2.0;
        let y = middle - (f64::from(value) - self.middle) * self.scale;
        y.clamp(self.top, self.top + self.height)
    }

    /// Builds an SVG path with one line for each run of samples between gaps.
    fn path(&self, paper: Paper) -> String {
        let mut path = String::new();
        for part in &self.curve.parts {
            for (place, (at, low, high)) in part.iter().enumerate() {
                let letter = if place == 0 { 'M' } else { 'L' };
                let (low, high) = (self.y(*low), self.y(*high));
                path.push_str(&format!("{letter}{:.1} {low:.2}", x(*at, paper)));
                if (high - low).abs() > 0.05 {
                    path.push_str(&format!("V{high:.2}"));
                }
            }
        }
        path
    }

    /// Returns the start and end of each gap, in millimetres.
    fn gaps(&self, paper: Paper) -> Vec<(f64, f64)> {
        let parts = self.curve.parts.iter();
        let bounds = parts.filter_map(|part| Some((part.first()?.0, part.last()?.0)));
        let bounds: Vec<(i64, i64)> = bounds.collect();
        let between = bounds.iter().zip(bounds.iter().skip(1));
        let mut gaps: Vec<(f64, f64)> =
            between.map(|((_, from), (to, _))| (x(*from, paper), x(*to, paper))).collect();
        let (first, last) = (bounds.first(), bounds.last());
        gaps.extend(first.map(|(from, _)| (0.0, x(*from, paper))));
        gaps.extend(last.map(|(_, to)| (x(*to, paper), f64::from(paper.width()))));
        gaps.retain(|(from, to)| to - from > 1.0);
        gaps
    }

    fn name(&self) -> String {
        let StripCurve { code, display, unit, lowest, highest, .. } = self.curve;
        let name = if display.is_empty() { code } else { display };
        match per_millivolt(self.curve) {
            Some(_) => name.clone(),
            None => format!("{name}, {lowest:.0} to {highest:.0} {unit}").trim_end().to_owned(),
        }
    }
}

fn x(milliseconds: i64, paper: Paper) -> f64 {
    let milliseconds = i32::try_from(milliseconds).map_or(0.0, f64::from);
    milliseconds / 1_000.0 * f64::from(paper.speed)
}

/// Builds the grid lines, `apart` millimetres from each other.
fn grid(width: u32, height: u32, apart: usize) -> String {
    let across = (0..=height).step_by(apart).map(|y| format!("M0 {y}H{width}"));
    let down = (0..=width).step_by(apart).map(|x| format!("M{x} 0V{height}"));
    across.chain(down).collect()
}

fn drawing(curves: &[&StripCurve], paper: Paper, until: &str) -> Markup {
    let lanes = lanes(curves, paper);
    let tall: f64 = lanes.iter().map(|lane| lane.height).sum();
    let height = format!("{tall:.0}").parse::<u32>().unwrap_or(0);
    let width = paper.width();
    let names: Vec<String> = lanes.iter().map(Lane::name).collect();
    let gaps: usize = lanes.iter().map(|lane| lane.gaps(paper).len()).sum();
    let gaps = if gaps == 0 { "no gaps".to_owned() } else { count(gaps, "gap", "gaps") };
    let label = format!("{} until {until}, {gaps}", names.join("; "));
    html! {
        svg.strip width={ (width) "mm" } height={ (height) "mm" } role="img" aria-label=(label) {
            svg viewBox={ "0 0 " (width) " " (height) } width="100%" height="100%" {
                @for lane in &lanes {
                    @for (from, to) in lane.gaps(paper) {
                        rect.f0 x=(format!("{from:.1}")) y=(format!("{:.1}", lane.top))
                            width=(format!("{:.1}", to - from))
                            height=(format!("{:.1}", lane.height)) {}
                    }
                }
                path.fine d=(grid(width, height, 1)) {}
                path.coarse d=(grid(width, height, 5)) {}
                @for lane in &lanes { path."ln k" d=(lane.path(paper)) {} }
            }
            @for (lane, name) in lanes.iter().zip(&names) {
                text x="1mm" y=(format!("{:.1}mm", lane.top + 4.0)) { (name) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn curve(unit: &str, (low, high): (f32, f32)) -> StripCurve {
        serde_json::from_value(json!({
            "code": "131330", "display": "Lead II", "unit": unit, "lowest": low, "highest": high,
            "ends_at": "2026-12-22T13:00:00Z",
            "parts": [[[0, low, low], [1000, low, high]], [[4000, low, low], [6990, low, low]]],
        }))
        .unwrap()
    }

    #[test]
    fn waveforms_are_scaled_by_paper_speed_and_gain() {
        let paper = Paper { speed: 25, gain: 10 };
        assert_eq!((paper.seconds(), paper.width()), (7, 175));
        assert_eq!(Paper { speed: 50, gain: 10 }.width(), 150);
        for (unit, range) in [("mV", (-0.5, 1.5)), ("uV", (-500.0, 1_500.0))] {
            let lead = curve(unit, range);
            let lanes = lanes(&[&lead], paper);
            let tall = lanes[0].y(range.0) - lanes[0].y(range.1);
            assert!((tall - 20.0).abs() < 0.01, "two millivolts: {tall} mm");
            assert!((x(1_000, paper) - 25.0).abs() < 0.01);
        }
    }

    #[test]
    fn gaps_are_not_interpolated() {
        let (lead, paper) = (curve("mV", (0.0, 1.0)), Paper { speed: 25, gain: 10 });
        let lanes = lanes(&[&lead], paper);
        assert_eq!(lanes[0].gaps(paper), [(25.0, 100.0)]);
        assert_eq!(lanes[0].path(paper).matches('M').count(), 2);
        let rendered = drawing(&[&lead], paper, "13:00:00").into_string();
        assert!(rendered.contains("Lead II until 13:00:00, 1\u{a0}gap"), "{rendered}");
    }
}
