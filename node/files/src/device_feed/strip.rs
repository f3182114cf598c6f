//! Draws waveforms as a strip, as a patient monitor does: stacked vertically, with the latest
//! samples on the right.

use std::fmt::Write as _;

use node_gateway::waveforms::{BufferedWaveform, WaveformSegment};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};

/// Width of the strip and height of each waveform, in SVG units.
const WIDTH: i64 = 1_000;
const HEIGHT: f32 = 100.0;
/// Margin above and below a waveform.
const MARGIN: f32 = 10.0;
/// Extra columns that are tolerated between samples before a gap is drawn, because clocks are not
/// exact.
const COLUMNS_SPARE: usize = 2;

/// A drawn waveform.
#[derive(Debug, Clone, PartialEq)]
pub struct DrawnWaveform {
    pub code: String,
    pub display: String,
    pub unit: String,
    pub lowest: f32,
    pub highest: f32,
    pub ends_at: Timestamp,
    /// The continuous parts between gaps.
    pub parts: Vec<DrawnPart>,
}

/// A continuous part of a waveform: its columns, each with the lowest and highest value.
pub type DrawnPart = Vec<(usize, f32, f32)>;

/// Number of columns in a strip, which equals its width in SVG units.
pub const COLUMNS: i64 = WIDTH;

/// Draws the last `seconds` of the waveforms as SVG.
pub fn draw(curves: &[BufferedWaveform], seconds: i64) -> (String, Vec<DrawnWaveform>) {
    let ends =
        curves.iter().filter_map(|curve| curve.stretches.back().map(WaveformSegment::ends_at));
    let (Some(end), span) = (ends.max(), seconds * MICROS_PER_SECOND) else {
        return (svg(0, "", end_label(seconds)), Vec::new());
    };
    let (mut paths, mut drawn) = (String::new(), Vec::new());
    for curve in curves {
        let parts = parts(curve, end.plus_micros(-span), span);
        let bounds = parts
            .iter()
            .flatten()
            .map(|(_, low, high)| (*low, *high))
            .reduce(|(low, high), (one, other)| (low.min(one), high.max(other)));
        let Some((lowest, highest)) = bounds else { continue };
        let top = f32::from(u16::try_from(drawn.len()).unwrap_or(u16::MAX)) * HEIGHT;
        let name = if curve.display.is_empty() { &curve.code } else { &curve.display };
        let path = path(&parts, lowest, highest, top);
        // Writing to a `String` cannot fail.
        let _written = write!(
            paths,
            "<text x=\"4\" y=\"{}\">{} {}</text><path d=\"{path}\"/>",
            top + 14.0,
            escaped(name),
            escaped(&curve.unit),
        );
        let ends_at = curve.stretches.back().map_or(end, WaveformSegment::ends_at);
        let (code, display, unit) = (curve.code.clone(), curve.display.clone(), curve.unit.clone());
        drawn.push(DrawnWaveform { code, display, unit, lowest, highest, ends_at, parts });
    }
    (svg(drawn.len(), &paths, end_label(seconds)), drawn)
}

fn end_label(seconds: i64) -> String {
    format!("waveforms of the last {seconds} seconds")
}

fn svg(count: usize, paths: &str, label: String) -> String {
    let height = f32::from(u16::try_from(count).unwrap_or(u16::MAX)) * HEIGHT;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" \
         aria-label=\"{label}\" fill=\"none\" stroke=\"currentColor\" stroke-width=\"1.2\">\
         <style>text{{fill:currentColor;stroke:none;font:12px sans-serif}}</style>{paths}</svg>"
    )
}

/// Reduces a waveform to the minimum and maximum of each column, so that even a narrow spike
/// remains visible. A part ends at a gap that is longer than the sampling period.
fn parts(curve: &BufferedWaveform, begin: Timestamp, span: i64) -> Vec<DrawnPart> {
    let mut columns: Vec<Option<(f32, f32)>> =
        vec![None; usize::try_from(WIDTH).unwrap_or_default()];
    let mut period_micros = 0;
    for stretch in &curve.stretches {
        period_micros = period_micros.max(stretch.period_micros);
        for (at, sample) in (0..).zip(&stretch.samples) {
            let Some(sample) = sample else { continue };
            let since = stretch.begins_at.micros_since(begin) + stretch.period_micros * at;
            let column = since.checked_mul(WIDTH).map(|scaled| scaled.div_euclid(span));
            let column = column.and_then(|column| usize::try_from(column).ok());
            let Some(place) = column.and_then(|column| columns.get_mut(column)) else { continue };
            let (low, high) = place.unwrap_or((*sample, *sample));
            *place = Some((low.min(*sample), high.max(*sample)));
        }
    }
    let apart = period_micros.saturating_mul(WIDTH).div_euclid(span.max(1));
    let apart = usize::try_from(apart).unwrap_or(usize::MAX).saturating_add(COLUMNS_SPARE);
    let mut parts: Vec<DrawnPart> = Vec::new();
    for (column, bounds) in columns.iter().enumerate() {
        let Some((low, high)) = bounds else { continue };
        let point = (column, *low, *high);
        let open = parts.last_mut().filter(|part| {
            part.last().is_some_and(|(last, ..)| column.saturating_sub(*last) <= apart)
        });
        match open {
            Some(part) => part.push(point),
            None => parts.push(vec![point]),
        }
    }
    parts
}

/// Returns SVG path data with one line for each part.
fn path(parts: &[DrawnPart], lowest: f32, highest: f32, top: f32) -> String {
    let range = (highest - lowest).max(f32::EPSILON);
    let height =
        |value: f32| top + HEIGHT - MARGIN - (value - lowest) / range * (HEIGHT - 2.0 * MARGIN);
    let mut path = String::new();
    for part in parts {
        for (place, (column, low, high)) in part.iter().enumerate() {
            let letter = if place == 0 { 'M' } else { 'L' };
            let (low, high) = (height(*low), height(*high));
            let _written = write!(path, "{letter}{column} {low:.1}");
            if (high - low).abs() > 0.1 {
                let _written = write!(path, "V{high:.1}");
            }
        }
    }
    path
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_strip_shows_spikes_and_gaps() {
        let mut samples = vec![Some(0.0); 5_000];
        samples[2_500] = Some(2.0);
        samples[3_000..3_500].fill(None);
        let begins_at = Timestamp::from_unix_seconds(100);
        let stretch = WaveformSegment { begins_at, period_micros: 2_000, patient: None, samples };
        let curve = BufferedWaveform {
            code: "131329".to_owned(),
            display: "Lead <I>".to_owned(),
            unit: "mV".to_owned(),
            stretches: [stretch].into(),
        };
        let (svg, drawn) = draw(&[curve], 10);
        assert_eq!((drawn[0].lowest, drawn[0].highest), (0.0, 2.0));
        assert_eq!(drawn[0].ends_at, Timestamp::from_unix_seconds(110));
        let parts: Vec<usize> = drawn[0].parts.iter().map(Vec::len).collect();
        assert_eq!(parts, [600, 300], "a second is missing");
        assert_eq!(svg.matches('M').count(), 2, "one gap: {svg}");
        assert!(svg.contains("L500 90.0V10.0") && svg.contains("Lead &lt;I&gt; mV"), "{svg}");
        assert_eq!(draw(&[], 10).1, []);
    }

    #[test]
    fn low_sample_rate_is_drawn_as_a_continuous_line() {
        let begins_at = Timestamp::from_unix_seconds(100);
        let stretch = WaveformSegment {
            begins_at,
            period_micros: 500_000,
            patient: None,
            samples: vec![Some(1.0); 20],
        };
        let curve = BufferedWaveform { stretches: [stretch].into(), ..BufferedWaveform::default() };
        assert_eq!(draw(&[curve], 10).1[0].parts.len(), 1);
    }
}
