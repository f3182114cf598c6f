//! The roles of a table's columns.

use chrono::TimeDelta;
use schema_conversion::coding;
use serde_json::{Value, json};

use crate::day::Amount;
use crate::observation::LOINC;

/// The code system of Fitbit's metric names.
pub(super) const FITBIT: &str = "urn:medulla:fitbit";

/// A metric that is measured more than once a day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Steps,
    Calories,
    Intensity,
    MeanIntensity,
    Mets,
    HeartRate,
    SleepStage,
    Weight,
    Fat,
    BodyMassIndex,
}

impl Kind {
    /// Returns Fitbit's name, the unit, the category, and the LOINC code and display text.
    const fn facts(
        self,
    ) -> (&'static str, &'static str, &'static str, (&'static str, &'static str)) {
        match self {
            Self::Steps => (
                "steps",
                "{steps}",
                "activity",
                ("55423-8", "Number of steps in unspecified time Pedometer"),
            ),
            Self::Calories => ("calories", "kcal", "activity", ("41981-2", "Calories burned")),
            Self::Intensity => ("intensity", "{score}", "activity", ("", "")),
            Self::MeanIntensity => ("average-intensity", "{score}", "activity", ("", "")),
            Self::Mets => ("mets-x10", "{score}", "activity", ("", "")),
            Self::HeartRate => ("heart-rate", "/min", "vital-signs", ("8867-4", "Heart rate")),
            Self::SleepStage => ("sleep-stage", "{code}", "activity", ("", "")),
            Self::Weight => ("weight", "kg", "vital-signs", ("29463-7", "Body weight")),
            Self::Fat => ("fat", "%", "exam", ("41982-0", "Percentage of body fat Measured")),
            Self::BodyMassIndex => {
                ("bmi", "kg/m2", "vital-signs", ("39156-5", "Body mass index (BMI) [Ratio]"))
            }
        }
    }

    pub(super) const fn name(self) -> &'static str {
        self.facts().0
    }

    pub(super) const fn unit(self) -> &'static str {
        self.facts().1
    }

    pub(super) const fn category(self) -> &'static str {
        self.facts().2
    }

    pub(super) fn code(self) -> Value {
        let (name, _, _, (loinc, display)) = self.facts();
        let own = coding(FITBIT, name, "");
        if loinc.is_empty() {
            return json!({ "coding": [own] });
        }
        json!({ "coding": [coding(LOINC, loinc, display), own] })
    }

    pub(super) const fn amount(self) -> Amount {
        match self {
            Self::Steps | Self::Calories | Self::Intensity => Amount::Sum,
            Self::MeanIntensity
            | Self::Mets
            | Self::HeartRate
            | Self::SleepStage
            | Self::Weight
            | Self::Fat
            | Self::BodyMassIndex => Amount::Level,
        }
    }
}

/// The time span that a row covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Span {
    Day,
    Hour,
    Minute,
    Instant,
}

/// A column with values.
#[derive(Debug)]
pub(super) struct ValueColumn {
    pub(super) column: usize,
    pub(super) name: String,
    pub(super) kind: Kind,
    /// The minute within the hour, for tables with one column per minute.
    pub(super) minute: i64,
}

/// The columns of a table.
#[derive(Debug)]
pub(super) struct Columns {
    pub(super) user: usize,
    /// The index of the date column, and of the time column if it is separate.
    when: (usize, Option<usize>),
    pub(super) span: Span,
    pub(super) values: Vec<ValueColumn>,
    /// All column names, normalised for comparison.
    pub(super) names: Vec<String>,
}

impl Columns {
    /// Identifies the columns. Returns `None` if this is not a Fitbit table.
    pub(super) fn of(names: &csv::StringRecord) -> Option<Self> {
        let plain = |name: &str| name.to_ascii_lowercase().replace([' ', '_', '"', '\u{feff}'], "");
        let names: Vec<String> = names.iter().map(plain).collect();
        let at = |requested: &str| names.iter().position(|name| name == requested);
        let day = at("activitydate").or(at("activityday")).or(at("sleepday"));
        let hour = at("activityhour");
        let (when, span) = match (day, hour, at("activityminute")) {
            (Some(day), Some(hour), _) => ((day, Some(hour)), Span::Hour),
            (None, Some(hour), _) => ((hour, None), Span::Hour),
            (_, _, Some(minute)) => ((minute, None), Span::Minute),
            (Some(day), None, None) => ((day, None), Span::Day),
            // Sleep stages last one minute; heart rates and weights are instantaneous.
            (None, None, None) => match (at("date"), at("time")) {
                (Some(date), _) if at("value").is_some() => ((date, None), Span::Minute),
                (Some(date), _) => ((date, None), Span::Instant),
                (None, time) => ((time?, None), Span::Instant),
            },
        };
        let has_date = at("date").is_some();
        let values = names.iter().enumerate().filter_map(|(column, name)| {
            let (kind, minute) = kind(name, has_date)?;
            Some(ValueColumn { column, name: name.clone(), kind, minute })
        });
        let values: Vec<ValueColumn> = values.collect();
        let is_known = span == Span::Day || !values.is_empty();
        let user = at("id").filter(|_| is_known)?;
        Some(Self { user, when, span, values, names })
    }

    /// The time of a row as text.
    pub(super) fn time(&self, row: &csv::StringRecord) -> String {
        let at = |column| row.get(column).unwrap_or_default();
        match self.when {
            (date, None) => at(date).to_owned(),
            // Some tables repeat the date in the time column.
            (_, Some(time)) if at(time).contains(['/', '-', '.']) => at(time).to_owned(),
            (date, Some(time)) => format!("{} {}", at(date), at(time)),
        }
    }

    pub(super) fn time_name(&self) -> &str {
        self.names.get(self.when.0).map(String::as_str).unwrap_or_default()
    }

    /// Returns the duration that a value covers.
    pub(super) fn span_of(&self, value: &ValueColumn) -> TimeDelta {
        let is_minute = value.name.ends_with(|letter: char| letter.is_ascii_digit());
        match self.span {
            Span::Minute => TimeDelta::minutes(1),
            Span::Hour if is_minute => TimeDelta::minutes(1),
            Span::Hour => TimeDelta::hours(1),
            Span::Day | Span::Instant => TimeDelta::zero(),
        }
    }
}

fn kind(name: &str, has_date: bool) -> Option<(Kind, i64)> {
    let kind = match name {
        "steptotal" | "steps" => Kind::Steps,
        "calories" => Kind::Calories,
        "totalintensity" | "intensity" => Kind::Intensity,
        "averageintensity" => Kind::MeanIntensity,
        "mets" => Kind::Mets,
        "value" if has_date => Kind::SleepStage,
        "value" => Kind::HeartRate,
        "weightkg" => Kind::Weight,
        "fat" => Kind::Fat,
        "bmi" => Kind::BodyMassIndex,
        _ => {
            let (word, minute) = name.split_at_checked(name.len().checked_sub(2)?)?;
            let minute = minute.parse().ok().filter(|minute| *minute < 60)?;
            let kind = match word {
                "steps" => Kind::Steps,
                "calories" => Kind::Calories,
                "intensity" => Kind::Intensity,
                _ => return None,
            };
            return Some((kind, minute));
        }
    };
    Some((kind, 0))
}
