//! Pure, versioned risk models: NEWS2, MEWS, qSOFA, SIRS, shock index and KDIGO AKI. Their scoring
//! tables are defined as data, each with its source.
//!
//! A model is a function of a history, a time and a person. It reads no clock, has no state and
//! uses no floating point (DET-1), except that the machine-learning models in [`trees`] use
//! floating point. A missing input is not treated as zero: an incomplete result has a range, and
//! the lower bound determines its band. The patient entity, not this crate, raises, suppresses and
//! resolves alerts, using [`alert_severity`] and [`critical_value`].

mod alert;
pub mod bedside;
mod combine;
mod criteria;
mod critical;
mod history;
mod input;
mod interval;
mod kdigo;
pub mod limits;
mod mews;
mod news2;
mod part;
mod qsofa;
pub mod questionnaire;
pub mod reference;
mod shock_index;
mod sirs;
mod table;
pub mod trees;

use schema_types::measure::Measure;
use schema_types::score::ScoreModel;
use schema_types::time::Timestamp;

pub use alert::alert_severity;
pub use critical::{
    CRITICAL_LIMITS, CriticalBound, CriticalLimit, critical_statement, critical_value,
    critical_value_for,
};
pub use history::{History, Observed, Reading};
pub use input::Input;
pub use interval::observation_interval_micros;
pub use part::Evaluation;

/// The patient attributes that a model needs in addition to the observations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Person {
    /// The age in completed years at the time of evaluation. An unknown age (`None`) is treated as
    /// adult, because most patients are adults and producing no score would be worse.
    pub age_years: Option<u32>,
}

impl Person {
    /// Returns whether the person is known to be younger than [`limits::ADULT_AGE_YEARS_MIN`].
    #[must_use]
    pub fn is_child(&self) -> bool {
        self.age_years.is_some_and(|age| age < limits::ADULT_AGE_YEARS_MIN)
    }
}

/// The definition of "altered mentation" used by qSOFA. Each definition has its own model version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum AlteredMentation {
    /// Glasgow coma scale below 15: the published bedside rule (Singer 2016).
    #[default]
    Below15,
    /// Glasgow coma scale 13 or lower: as in the derivation cohort (Seymour 2016).
    AtMost13,
}

/// Site-specific choices that the publications leave open. The default is the published bedside
/// rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Options {
    /// The definition of altered mentation for qSOFA.
    pub altered_mentation: AlteredMentation,
}

/// Evaluates a model on the values available at `as_of`, with the default [`Options`].
///
/// Returns `None` if no input of the model was ever observed (ignoring settings such as the SpO2
/// scale or the weight), or if the model does not apply to this person. All models except KDIGO AKI
/// were designed for adults, and NEWS2 explicitly excludes patients under 16.
#[must_use]
pub fn evaluate<'a>(
    model: ScoreModel,
    history: &'a dyn History,
    as_of: Timestamp,
    person: &Person,
) -> Option<Evaluation<'a>> {
    evaluate_with(model, history, as_of, person, Options::default())
}

/// Like [`evaluate`], with site-specific options.
#[must_use]
pub fn evaluate_with<'a>(
    model: ScoreModel,
    history: &'a dyn History,
    as_of: Timestamp,
    person: &Person,
    options: Options,
) -> Option<Evaluation<'a>> {
    if person.is_child() && is_for_adults_only(model) {
        return None;
    }
    let observed = Observed::new(history, as_of);
    match model {
        ScoreModel::News2 => news2::evaluate(&observed),
        ScoreModel::Mews => mews::evaluate(&observed),
        ScoreModel::Qsofa => qsofa::evaluate(&observed, options.altered_mentation),
        ScoreModel::Sirs => sirs::evaluate(&observed),
        ScoreModel::ShockIndex => shock_index::evaluate(&observed),
        ScoreModel::KdigoAki => kdigo::evaluate(&observed),
    }
}

/// The error returned when a result cannot be replayed because its model version is not built in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnknownVersion {
    /// The model.
    pub model: ScoreModel,
    /// The version that is not built in.
    pub version: u16,
}

/// Like [`evaluate`], using the model version recorded in a result, so that a replay produces the
/// same components.
///
/// # Errors
/// Returns [`UnknownVersion`] if the version is not built in.
pub fn evaluate_version<'a>(
    model: ScoreModel,
    version: u16,
    history: &'a dyn History,
    as_of: Timestamp,
    person: &Person,
) -> Result<Option<Evaluation<'a>>, UnknownVersion> {
    let readings = [AlteredMentation::Below15, AlteredMentation::AtMost13];
    let options = match model {
        ScoreModel::Qsofa => readings
            .into_iter()
            .find(|rule| reference::qsofa_version(*rule) == version)
            .map(|altered_mentation| Options { altered_mentation }),
        ScoreModel::News2
        | ScoreModel::Mews
        | ScoreModel::Sirs
        | ScoreModel::ShockIndex
        | ScoreModel::KdigoAki => (reference::version(model) == version).then(Options::default),
    };
    let options = options.ok_or(UnknownVersion { model, version })?;
    Ok(evaluate_with(model, history, as_of, person, options))
}

/// Returns whether the model applies only to adults. In these models, heart and respiratory rates
/// that are normal in a small child would raise alarms.
#[must_use]
pub const fn is_for_adults_only(model: ScoreModel) -> bool {
    match model {
        ScoreModel::News2
        | ScoreModel::Mews
        | ScoreModel::Qsofa
        | ScoreModel::Sirs
        | ScoreModel::ShockIndex => true,
        ScoreModel::KdigoAki => false,
    }
}

/// Returns the measures that a model reads. Other measures cannot affect its result.
#[must_use]
pub const fn depends_on(model: ScoreModel) -> &'static [Measure] {
    match model {
        ScoreModel::News2 => news2::DEPENDS_ON,
        ScoreModel::Mews => mews::DEPENDS_ON,
        ScoreModel::Qsofa => qsofa::DEPENDS_ON,
        ScoreModel::Sirs => sirs::DEPENDS_ON,
        ScoreModel::ShockIndex => shock_index::DEPENDS_ON,
        ScoreModel::KdigoAki => kdigo::DEPENDS_ON,
    }
}
