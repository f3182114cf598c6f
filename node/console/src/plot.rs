//! Trend charts as SVG. Text and dots are positioned in percent and lines are drawn in a
//! stretchable box, so charts fit any width without JavaScript.

use maud::{Markup, html};

/// The width of the stretchable box.
const WIDTH: f64 = 1_000.0;
/// A chart with more points than this is drawn as a line without dots.
const DOTS_MAX: usize = 120;

/// A value at a horizontal position between 0 (left) and 1 (right).
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Point {
    pub(crate) x: f64,
    pub(crate) value: f64,
}

/// A shaded band with a CSS class, from `low` (inclusive) to `high` (exclusive).
pub(crate) struct ValueBand {
    pub(crate) low: f64,
    pub(crate) high: f64,
    pub(crate) class: &'static str,
}

/// A trend line drawn over its shaded bands.
pub(crate) struct TrendLane<'a> {
    pub(crate) low: f64,
    pub(crate) high: f64,
    pub(crate) height: u32,
    pub(crate) fields: &'a [ValueBand],
    pub(crate) points: &'a [Point],
    /// The description for screen readers.
    pub(crate) label: String,
    /// The largest distance between two values that is still joined by a line, as a fraction of the
    /// width.
    pub(crate) gap: f64,
    /// The intervals without device data, as fractions of the width.
    pub(crate) silent: &'a [(f64, f64)],
    /// The interval after the as-of time, as fractions of the width.
    pub(crate) unknown: Option<(f64, f64)>,
    /// The values received after the as-of time.
    pub(crate) later: &'a [Point],
}

/// The minimum width of a no-data interval that has space for a label.
const GAP_LABEL_WIDTH_MIN: f64 = 0.08;

impl TrendLane<'_> {
    fn y(&self, value: f64) -> f64 {
        let height = f64::from(self.height);
        let part = (value.clamp(self.low, self.high) - self.low) / (self.high - self.low);
        height - part * height
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut line = String::new();
        let mut last: Option<f64> = None;
        for point in self.points {
            if last.is_some_and(|last| point.x - last > self.gap) && !line.is_empty() {
                lines.push(std::mem::take(&mut line));
            }
            line.push_str(&format!("{:.0},{:.1} ", point.x * WIDTH, self.y(point.value)));
            last = Some(point.x);
        }
        lines.push(line);
        lines
    }

    pub(crate) fn render_lane(&self) -> Markup {
        let (height, box_size) = (self.height, format!("0 0 {WIDTH} {}", self.height));
        html! {
            svg.c height=(height) role="img" aria-label=(self.label) {
                @for field in self.fields {
                    @let top = self.y(field.high);
                    @let tall = self.y(field.low) - top;
                    @if tall > 0.0 {
                        rect width="100%" y=(format!("{top:.1}")) height=(format!("{tall:.1}"))
                            class=(field.class) {}
                    }
                }
                @if let Some((from, to)) = self.unknown {
                    rect x=(format!("{:.2}%", from * 100.0)) height=(height)
                        width=(format!("{:.2}%", (to - from) * 100.0)) class="f0" {}
                }
                @for (from, to) in self.silent {
                    rect x=(format!("{:.2}%", from * 100.0)) height=(height)
                        width=(format!("{:.2}%", (to - from) * 100.0)) class="f0" {}
                    @if to - from > GAP_LABEL_WIDTH_MIN && self.height >= 40 {
                        text.m x=(format!("{:.2}%", (from + to) * 50.0)) y=(self.height / 2 + 4) {
                            "no data"
                        }
                    }
                }
                svg viewBox=(box_size) preserveAspectRatio="none" width="100%" height=(height) {
                    @for line in self.lines() { polyline."ln k" points=(line.trim_end()) {} }
                }
                @if self.points.len() <= DOTS_MAX {
                    @for point in self.points {
                        circle.dot cx=(format!("{:.2}%", point.x * 100.0))
                            cy=(format!("{:.1}", self.y(point.value))) r="3.5" {}
                    }
                }
                @for point in self.later.iter().take(DOTS_MAX) {
                    circle."dot later" cx=(format!("{:.2}%", point.x * 100.0))
                        cy=(format!("{:.1}", self.y(point.value))) r="4" {}
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_breaks_the_line_and_values_are_clamped() {
        let points = [(0.0, 10.0), (0.1, 20.0), (0.9, 99.0)].map(|(x, value)| Point { x, value });
        let lane = TrendLane {
            low: 0.0,
            high: 40.0,
            height: 40,
            fields: &[ValueBand { low: 30.0, high: 40.0, class: "f3" }],
            points: &points,
            label: "Pulse".to_owned(),
            gap: 0.3,
            silent: &[(0.2, 0.5)],
            unknown: None,
            later: &[Point { x: 0.5, value: 20.0 }],
        };
        assert_eq!(lane.lines(), ["0,30.0 100,20.0 ", "900,0.0 "]);
        let rendered = lane.render_lane().into_string();
        assert!(rendered.contains(r#"y="0.0" height="10.0" class="f3""#), "{rendered}");
        assert!(rendered.contains("no data") && rendered.contains("dot later"), "{rendered}");
    }
}
