//! The model file format: text with one entry per line and space-separated fields. Blank lines are
//! skipped.
//!
//! ```text
//! medulla-trees 1                       the format and its version
//! name deterioration                    one word
//! status trial                          or `usable`
//! within_hours 12                       how far ahead it looks
//! outcome NEWS2 reaches 7               what it foretells
//! years_min 16                          the youngest it is for
//! data 3fa1...                          SHA-256 of what it learned from
//! observed 12000 350                    rows, and how many of them with the outcome
//! features 3                            then three lines for each feature
//! feature last 8867-4 /min 24           window, LOINC code, unit, hours; or `years`, or `news2`
//! bins 62.0 75.0 90.0                   limits between bins; each belongs to the bin below it
//! counts 120 300 310 290 305            rows without a value, then in each bin
//! ...
//! output                                the same two lines for the sum of the trees
//! platt 1.1 -0.3                        slope and intercept; or `isotonic 2` and 2 lines `point`
//! trees 1
//! tree 3                                nodes, each before its children, from the root, which is 0
//! split 0 88.5 left 1 2                 feature, largest value that goes left, side of missing
//!                                       values, left node, right node
//! leaf -0.25 9000                       log-odds, rows that ended here
//! leaf 0.75 3000
//! end
//! ```

use std::str::{FromStr, SplitWhitespace};

use schema_types::ids::MessageDigest;
use schema_types::measure::Measure;

use super::calibration::Calibration;
use super::drift::Distribution;
use super::error::{ModelFileError, Reason};
use super::features::{Feature, Window};
use super::limits::{
    EDGES_MAX, FEATURES_MAX, FILE_BYTES_MAX, POINTS_MAX, TREES_MAX, WINDOW_HOURS_MAX,
};
use super::model::{Model, Status};
use super::tree::read_tree;

const FORMAT: &str = "medulla-trees 1";

pub(super) fn read(bytes: &[u8]) -> Result<Model, ModelFileError> {
    let whole = |reason| ModelFileError { line: 0, reason };
    if bytes.len() > FILE_BYTES_MAX {
        return Err(whole(Reason::TooLarge));
    }
    let text = std::str::from_utf8(bytes).map_err(|_| whole(Reason::NotText))?;
    let mut lines = Lines::new(text.trim_start_matches('\u{feff}'));
    if lines.next()?.join(" ") != FORMAT {
        return Err(lines.error_at_line(Reason::NotThisFormat));
    }
    let name = lines.parse_single_value("name")?;
    let status = status(&mut lines)?;
    let within_hours = lines.parse_single_value("within_hours")?;
    let outcome = lines.rest("outcome")?;
    let years_min = lines.parse_single_value("years_min")?;
    lines.parse_single_value::<String>("data")?;
    let mut observed = lines.line("observed")?;
    let (rows, events) = (observed.number("rows")?, observed.number("outcomes")?);
    observed.end()?;
    let (features, expected) = features(&mut lines)?;
    lines.line("output")?.end()?;
    let output = distribution(&mut lines)?;
    let calibration = calibration(&mut lines)?;
    let trees = lines.count("trees", TREES_MAX)?;
    let trees = (0..trees).map(|_| read_tree(&mut lines, features.len())).collect::<Result<_, _>>();
    let trees = trees?;
    lines.line("end")?.end()?;
    if lines.next().is_ok() {
        return Err(lines.error_at_line(Reason::Surplus));
    }
    let fingerprint = MessageDigest::of(bytes);
    Ok(Model {
        fingerprint,
        name,
        status,
        within_hours,
        outcome,
        years_min,
        rows,
        events,
        features,
        expected,
        output,
        calibration,
        trees,
    })
}

fn status(lines: &mut Lines<'_>) -> Result<Status, ModelFileError> {
    match lines.parse_single_value::<String>("status")?.as_str() {
        "trial" => Ok(Status::Trial),
        "usable" => Ok(Status::Usable),
        _ => Err(lines.error_at_line(Reason::Expected("status trial, or status usable"))),
    }
}

type Features = (Vec<Feature>, Vec<Distribution>);

fn features(lines: &mut Lines<'_>) -> Result<Features, ModelFileError> {
    let count = lines.count("features", FEATURES_MAX)?;
    let (mut features, mut expected) = (Vec::with_capacity(count), Vec::with_capacity(count));
    for _ in 0..count {
        features.push(feature(lines.line("feature")?)?);
        expected.push(distribution(lines)?);
    }
    Ok((features, expected))
}

fn feature(mut line: Line<'_>) -> Result<Feature, ModelFileError> {
    let word = line.word()?;
    let found = match word {
        "years" => Feature::Years,
        "news2" => Feature::News2,
        _ => {
            let unknown = line.error_at_line(Reason::UnknownFeature);
            let window = Window::ALL.into_iter().find(|window| window.label() == word);
            let window = window.ok_or(unknown)?;
            let code = line.word()?;
            let setting = || Measure::ALL.iter().copied().find(|one| one.label() == code);
            let measure = Measure::from_loinc(code).or_else(setting).ok_or(unknown)?;
            if line.word()? != measure.unit() {
                return Err(line.error_at_line(Reason::Unit(measure.unit())));
            }
            let hours = line.number("hours")?;
            if !(1..=WINDOW_HOURS_MAX).contains(&hours) {
                return Err(line.error_at_line(Reason::Number("hours")));
            }
            Feature::Of { window, measure, hours }
        }
    };
    line.end()?;
    Ok(found)
}

fn distribution(lines: &mut Lines<'_>) -> Result<Distribution, ModelFileError> {
    let mut line = lines.line("bins")?;
    let edges: Vec<f64> = line.parse_finite_list("a bin edge", EDGES_MAX)?;
    if !edges.is_sorted_by(|one, next| one < next) {
        return Err(line.error_at_line(Reason::Order("bin edges")));
    }
    let mut line = lines.line("counts")?;
    // There is one more bin than there are edges, plus one count for missing values.
    let counts = (0..edges.len() + 2).map(|_| line.number("a count")).collect::<Result<_, _>>()?;
    line.end()?;
    Ok(Distribution { edges, counts })
}

fn calibration(lines: &mut Lines<'_>) -> Result<Calibration, ModelFileError> {
    let mut line = lines.next_line()?;
    let kind = line.word()?;
    if kind == "platt" {
        let (slope, intercept) = (line.parse_finite("slope")?, line.parse_finite("intercept")?);
        line.end()?;
        // A decreasing curve would invert the model's ranking.
        if slope <= 0.0 {
            return Err(line.error_at_line(Reason::Number("slope")));
        }
        return Ok(Calibration::Platt { slope, intercept });
    }
    if kind != "isotonic" {
        return Err(line.error_at_line(Reason::Expected("platt or isotonic")));
    }
    let count: usize = line.number("points")?;
    line.end()?;
    if !(1..=POINTS_MAX).contains(&count) {
        return Err(line.error_at_line(Reason::Number("points")));
    }
    let mut points: Vec<(f64, f64)> = Vec::with_capacity(count);
    for _ in 0..count {
        let mut line = lines.line("point")?;
        let (margin, share) = (line.parse_finite("margin")?, line.parse_finite("probability")?);
        line.end()?;
        if !(0.0..=1.0).contains(&share) {
            return Err(line.error_at_line(Reason::Number("probability")));
        }
        if points.last().is_some_and(|(before, lower)| *before >= margin || *lower > share) {
            return Err(line.error_at_line(Reason::Order("points")));
        }
        points.push((margin, share));
    }
    Ok(Calibration::Isotonic(points))
}

/// The remaining lines of a model file, and the number of the last line read.
pub(super) struct Lines<'a> {
    lines: std::iter::Enumerate<std::str::Lines<'a>>,
    number: usize,
}

impl<'a> Lines<'a> {
    fn new(text: &'a str) -> Self {
        Self { lines: text.lines().enumerate(), number: 0 }
    }

    pub(super) const fn error_at_line(&self, reason: Reason) -> ModelFileError {
        ModelFileError { line: self.number, reason }
    }

    fn next(&mut self) -> Result<Vec<&'a str>, ModelFileError> {
        Ok(self.next_line()?.words.collect())
    }

    /// Returns the next non-blank line.
    pub(super) fn next_line(&mut self) -> Result<Line<'a>, ModelFileError> {
        let found = self.lines.find(|(_, text)| !text.trim().is_empty());
        let Some((index, text)) = found else {
            self.number += 1;
            return Err(self.error_at_line(Reason::CutOff));
        };
        self.number = index + 1;
        Ok(Line { keyword: "", words: text.split_whitespace(), number: self.number })
    }

    /// Returns the next line, which must start with `keyword`.
    pub(super) fn line(&mut self, keyword: &'static str) -> Result<Line<'a>, ModelFileError> {
        let mut line = self.next_line()?;
        line.keyword = keyword;
        match line.words.next() {
            Some(word) if word == keyword => Ok(line),
            Some(_) | None => Err(line.error_at_line(Reason::Expected(keyword))),
        }
    }

    /// Parses the next line as `keyword` followed by a single value.
    fn parse_single_value<T: FromStr>(
        &mut self,
        keyword: &'static str,
    ) -> Result<T, ModelFileError> {
        let mut line = self.line(keyword)?;
        let value = line.number(keyword)?;
        line.end()?;
        Ok(value)
    }

    /// Returns the fields after `keyword` on the next line, joined into one string.
    fn rest(&mut self, keyword: &'static str) -> Result<String, ModelFileError> {
        Ok(self.line(keyword)?.words.collect::<Vec<_>>().join(" "))
    }

    /// Parses a line that gives the number of items that follow, which must not exceed `max`.
    pub(super) fn count(
        &mut self,
        what: &'static str,
        max: usize,
    ) -> Result<usize, ModelFileError> {
        let count = self.parse_single_value(what)?;
        if count > max { Err(self.error_at_line(Reason::TooMany(what))) } else { Ok(count) }
    }
}

/// The remaining fields of one line.
pub(super) struct Line<'a> {
    keyword: &'static str,
    words: SplitWhitespace<'a>,
    number: usize,
}

impl<'a> Line<'a> {
    pub(super) const fn error_at_line(&self, reason: Reason) -> ModelFileError {
        ModelFileError { line: self.number, reason }
    }

    pub(super) fn word(&mut self) -> Result<&'a str, ModelFileError> {
        self.words.next().ok_or(self.error_at_line(Reason::Words(self.keyword)))
    }

    pub(super) fn number<T: FromStr>(&mut self, what: &'static str) -> Result<T, ModelFileError> {
        self.word()?.parse().map_err(|_| self.error_at_line(Reason::Number(what)))
    }

    /// Parses the next field as a finite number. Infinity and NaN parse as `f64` but are rejected.
    pub(super) fn parse_finite(&mut self, what: &'static str) -> Result<f64, ModelFileError> {
        let value: f64 = self.number(what)?;
        if value.is_finite() { Ok(value) } else { Err(self.error_at_line(Reason::Number(what))) }
    }

    fn parse_finite_list(
        &mut self,
        what: &'static str,
        max: usize,
    ) -> Result<Vec<f64>, ModelFileError> {
        let mut found = Vec::new();
        while self.words.clone().next().is_some() {
            found.push(self.parse_finite(what)?);
        }
        if found.len() > max { Err(self.error_at_line(Reason::TooMany(what))) } else { Ok(found) }
    }

    /// Returns the line number in the file.
    pub(super) const fn line_number(&self) -> usize {
        self.number
    }

    pub(super) fn end(&mut self) -> Result<(), ModelFileError> {
        match self.words.next() {
            None => Ok(()),
            Some(_) => Err(self.error_at_line(Reason::Words(self.keyword))),
        }
    }
}
