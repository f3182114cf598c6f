//! Curves as a strip, as monitors draw them: one below the other, the newest at the right.

use std::fmt::Write as _;

use schema_types::time::{MICROS_PER_SECOND, Timestamp};

use super::waveforms::{Curve, Stretch};

/// Width of the strip, and height of each curve, in units of the drawing.
const WIDTH: i64 = 1_000;
const HEIGHT: f32 = 100.0;
/// Room above and below a curve.
const MARGIN: f32 = 10.0;
/// Columns by which samples may be further apart than they say: clocks are not exact.
const COLUMNS_SPARE: usize = 2;

/// A curve as it is drawn.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct DrawnCurve {
    pub(crate) code: String,
    pub(crate) display: String,
    pub(crate) unit: String,
    pub(crate) lowest: f32,
    pub(crate) highest: f32,
    pub(crate) ends_at: Timestamp,
    /// What lies between its gaps.
    pub(crate) parts: Vec<DrawnPart>,
}

/// A part of a curve without a gap: columns with the lowest and highest value in each.
pub(crate) type DrawnPart = Vec<(usize, f32, f32)>;

/// Columns of a strip: its width in units of the drawing.
pub(crate) const COLUMNS: i64 = WIDTH;

/// Draws the last seconds of curves as SVG.
pub(crate) fn draw(curves: &[Curve], seconds: i64) -> (String, Vec<DrawnCurve>) {
    let ends = curves.iter().filter_map(|curve| curve.stretches.back().map(Stretch::ends_at));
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
        let path = path(&parts, (lowest, highest), top);
        // Writing to a text cannot fail.
        let _written = write!(
            paths,
            "<text x=\"4\" y=\"{}\">{} {}</text><path d=\"{path}\"/>",
            top + 14.0,
            escaped(name),
            escaped(&curve.unit),
        );
        let ends_at = curve.stretches.back().map_or(end, Stretch::ends_at);
        let (code, display, unit) = (curve.code.clone(), curve.display.clone(), curve.unit.clone());
        drawn.push(DrawnCurve { code, display, unit, lowest, highest, ends_at, parts });
    }
    (svg(drawn.len(), &paths, end_label(seconds)), drawn)
}

fn end_label(seconds: i64) -> String {
    format!("curves of the last {seconds} seconds")
}

fn svg(count: usize, paths: &str, label: String) -> String {
    let height = f32::from(u16::try_from(count).unwrap_or(u16::MAX)) * HEIGHT;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" \
         aria-label=\"{label}\" fill=\"none\" stroke=\"currentColor\" stroke-width=\"1.2\">\
         <style>text{{fill:currentColor;stroke:none;font:12px sans-serif}}</style>{paths}</svg>"
    )
}

/// The bounds of what was measured in each column: a spike stays visible however narrow it is. A
/// part ends where nothing was measured for longer than samples are apart.
fn parts(curve: &Curve, begin: Timestamp, span: i64) -> Vec<DrawnPart> {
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

/// A line for each part.
fn path(parts: &[DrawnPart], (lowest, highest): (f32, f32), top: f32) -> String {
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
        let stretch = Stretch { begins_at, period_micros: 2_000, patient: None, samples };
        let curve = Curve {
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
    fn few_samples_a_second_are_still_a_line() {
        let begins_at = Timestamp::from_unix_seconds(100);
        let stretch = Stretch {
            begins_at,
            period_micros: 500_000,
            patient: None,
            samples: vec![Some(1.0); 20],
        };
        let curve = Curve { stretches: [stretch].into(), ..Curve::default() };
        assert_eq!(draw(&[curve], 10).1[0].parts.len(), 1);
    }
}
