//! A small patient history for tests, with values specified by their age.

use std::collections::BTreeMap;

use actors_risk::{Person, evaluate};
use rust_decimal::Decimal;
use schema_types::clinical::FactOrigin;
use schema_types::history::Series;
use schema_types::ids::{ObservationId, SourceId};
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::score::{Score, ScoreModel, ScorePart};
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};

/// The evaluation time for all tests.
pub(crate) const NOW: Timestamp = Timestamp::from_unix_seconds(1_700_000_000);

pub(crate) fn decimal(text: &str) -> Decimal {
    text.parse().unwrap()
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Chart {
    pub(crate) values: BTreeMap<Measure, Series>,
}

impl Chart {
    pub(crate) fn new(values: &[(Measure, &str)]) -> Self {
        values.iter().fold(Self::default(), |chart, (measure, text)| chart.with(*measure, text))
    }

    /// Returns a chart that has every NEWS2 input and scores zero.
    pub(crate) fn news2_baseline() -> Self {
        Self::new(&[
            (Measure::RespiratoryRate, "16"),
            (Measure::OxygenSaturation, "97"),
            (Measure::OxygenFlow, "0"),
            (Measure::SystolicPressure, "120"),
            (Measure::HeartRate, "70"),
            (Measure::Consciousness, "0"),
            (Measure::BodyTemperature, "37.0"),
        ])
    }

    /// Replaces all values of the measure with one current value.
    pub(crate) fn with(mut self, measure: Measure, text: &str) -> Self {
        self.values.remove(&measure);
        self.and(measure, text, 0)
    }

    /// Adds a value observed `minutes_ago` minutes ago.
    pub(crate) fn and(self, measure: Measure, text: &str, minutes_ago: i64) -> Self {
        self.and_value(measure, decimal(text), -minutes_ago * MICROS_PER_MINUTE)
    }

    pub(crate) fn and_value(mut self, measure: Measure, value: Decimal, micros: i64) -> Self {
        let effective_at = NOW.plus_micros(micros);
        let values = self.values.entry(measure).or_default();
        let place = values.partition_point(|other| other.effective_at <= effective_at);
        let name = format!("{}@{}", measure.label(), effective_at.unix_micros());
        let measured = MeasuredValue {
            value,
            effective_at,
            recorded_at: effective_at,
            observation: ObservationId::new(name),
            future_dated: false,
            provenance: FactOrigin { source: SourceId::new("test"), ..FactOrigin::default() },
            statement: Default::default(),
            usual: None,
        };
        values.insert(place, measured);
        self
    }

    pub(crate) fn without(mut self, measure: Measure) -> Self {
        self.values.remove(&measure);
        self
    }

    pub(crate) fn score(&self, model: ScoreModel) -> Option<Score> {
        evaluate(model, &self.values, NOW, &Person::default()).map(|found| found.to_score())
    }

    /// Returns the total, asserting that the result is complete.
    pub(crate) fn total(&self, model: ScoreModel) -> Decimal {
        let score = self.score(model).unwrap();
        assert!(score.is_complete(), "{score:?}");
        assert_eq!(score.minimum, score.maximum, "{score:?}");
        score.minimum
    }
}

pub(crate) fn part<'a>(score: &'a Score, parameter: &str) -> &'a ScorePart {
    score.parts.iter().find(|part| part.parameter == parameter).unwrap()
}

/// Returns the minimum and maximum as strings.
pub(crate) fn range(score: &Score) -> (String, String) {
    (score.minimum.to_string(), score.maximum.to_string())
}
