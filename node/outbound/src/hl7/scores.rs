//! Converts risk scores and alerts to OBR and OBX segments: the total with its abnormal flag, then
//! each component with its points and input values.

use node_hl7::message::from_fhir::{ResultsWriter, timestamp_to_hl7};
use schema_hl7::write::Field;
use schema_types::Decimal;
use schema_types::measure::Measure;
use schema_types::patient::{Alert, AlertCondition, Severity};
use schema_types::score::{Band, Missing, Score, ScoreModel, ScorePart};
use schema_types::time::Timestamp;

/// The code system for Medulla-specific codes.
const OWN: &str = "99MEDULLA";
/// SNOMED CT has codes for NEWS2 and its parts.
const NEWS2: &str = "1104051000000101";
const NEWS2_PARTS: [(&str, &str); 7] = [
    ("respiratory-rate", "1104301000000104"),
    ("oxygen-saturation", "1104311000000102"),
    ("supplemental-oxygen", "1104331000000105"),
    ("systolic-pressure", "1104341000000101"),
    ("heart-rate", "1104351000000103"),
    ("consciousness", "1104361000000100"),
    ("temperature", "1104371000000107"),
];
/// The code for oxygen saturation on SpO2 scale 2.
const NEWS2_SECOND_SCALE: &str = "1104321000000108";

const fn name_of(model: ScoreModel) -> &'static str {
    match model {
        ScoreModel::News2 => "National Early Warning Score 2",
        ScoreModel::Mews => "Modified Early Warning Score",
        ScoreModel::Qsofa => "Quick SOFA",
        ScoreModel::Sirs => "SIRS criteria",
        ScoreModel::ShockIndex => "Shock index",
        ScoreModel::KdigoAki => "KDIGO stage of acute kidney injury",
    }
}

/// Returns OBX-8 from the alert severity or, without an alert, from the score band.
const fn flag(severity: Option<Severity>, band: Band) -> &'static str {
    match (severity, band) {
        (Some(Severity::Critical), _) | (None, Band::High) => "AA",
        (Some(Severity::Warning), _) | (None, Band::Medium | Band::LowMedium) => "A",
        (None, Band::Low | Band::Normal) => "N",
    }
}

/// Returns the value type and total, which is a range if components are missing.
fn total(to: &ResultsWriter<'_>, score: &Score) -> (&'static str, String) {
    let [least, most] = [score.minimum, score.maximum].map(|one| one.normalize().to_string());
    match least == most {
        true => ("NM", least),
        false => ("SN", to.writer.components(&["", &least, "-", &most])),
    }
}

/// Writes one score. `severity` is that of the alert that the score raised, if any.
pub(super) fn score(to: &mut ResultsWriter<'_>, score: &Score, severity: Option<Severity>) {
    let (model, at) = (score.model, timestamp_to_hl7(score.as_of));
    let (code, system) = match model == ScoreModel::News2 {
        true => (NEWS2, "SCT"),
        false => (model.label(), OWN),
    };
    let code = to.writer.components(&[code, name_of(model), system]);
    let state = if score.is_complete() { "F" } else { "P" };
    let number = format!("{}-{}", model.label(), score.as_of.unix_micros());
    to.order(vec![
        (3, to.writer.escaped(&number)),
        (4, code.clone()),
        (7, at.clone()),
        (25, state.to_owned()),
    ]);
    let (kind, value) = total(to, score);
    to.obx(vec![
        (2, kind.to_owned()),
        (3, code),
        (5, value),
        (6, to.writer.components(&["{score}", "score", "UCUM"])),
        (8, flag(severity, score.band).to_owned()),
        (11, state.to_owned()),
        (14, at.clone()),
    ]);
    for (index, part) in score.parts.iter().enumerate() {
        write_part(to, model, part, &(index + 1).to_string(), &at);
    }
}

fn write_part(
    to: &mut ResultsWriter<'_>,
    model: ScoreModel,
    part: &ScorePart,
    sub_id: &str,
    at: &str,
) {
    let is_second_scale = part
        .inputs
        .iter()
        .any(|input| input.measure == Measure::OxygenScale && input.value == Decimal::TWO);
    let known = NEWS2_PARTS.iter().find(|(name, _)| *name == part.parameter);
    let known = known.filter(|_| model == ScoreModel::News2).map(|(_, code)| *code);
    let known = match (known, is_second_scale) {
        (Some(_), true) => Some(NEWS2_SECOND_SCALE),
        (known, _) => known,
    };
    let words = format!("{} points", part.parameter.replace('-', " "));
    let code = match known {
        Some(code) => to.writer.components(&[code, &words, "SCT"]),
        None => {
            let own = format!("{}-{}", model.label(), part.parameter);
            to.writer.components(&[&own, &words, OWN])
        }
    };
    let (value, state) = match part.points {
        Ok(points) => (points.to_string(), "F"),
        Err(Missing::Absent | Missing::Stale) => (String::new(), "X"),
    };
    to.obx(vec![
        (2, "NM".to_owned()),
        (3, code),
        (4, sub_id.to_owned()),
        (5, value),
        (11, state.to_owned()),
        (14, at.to_owned()),
    ]);
    for input in &part.inputs {
        let mut fields = measurement_fields(to, input.measure, input.value, input.observed_at);
        fields.push((4, sub_id.to_owned()));
        fields.sort_by_key(|(number, _)| *number);
        to.obx(fields);
    }
}

/// Returns the OBX fields for a measured value.
fn measurement_fields(
    to: &ResultsWriter<'_>,
    measure: Measure,
    value: Decimal,
    at: Timestamp,
) -> Vec<Field> {
    let (code, system) = measure.loinc().map_or((measure.label(), OWN), |code| (code, "LN"));
    let unit = measure.unit();
    vec![
        (2, "NM".to_owned()),
        (3, to.writer.components(&[code, &measure.label().replace('-', " "), system])),
        (5, value.to_string()),
        (6, to.writer.components(&[unit, unit, "UCUM"])),
        (11, "F".to_owned()),
        (14, timestamp_to_hl7(at)),
    ]
}

/// Writes an alert that was not raised by a score, with the triggering value or a description of
/// the event.
pub(super) fn alert(to: &mut ResultsWriter<'_>, alert: &Alert) {
    let at = timestamp_to_hl7(alert.observed_at);
    let words = match &alert.condition {
        AlertCondition::Score(model) => name_of(*model).to_owned(),
        AlertCondition::CriticalValue(measure) => {
            format!("Critical {}", measure.label().replace('-', " "))
        }
        AlertCondition::DeviceSilent(_) => "Device is silent".to_owned(),
        AlertCondition::FlaggedResult(_) => "Result that its laboratory calls critical".to_owned(),
        AlertCondition::OverdueResult(what) => format!("Expected and not there: {what}"),
        AlertCondition::PersonalLimit(measure) => {
            format!("Beyond the limit of this patient: {}", measure.label().replace('-', " "))
        }
    };
    let code = to.writer.components(&["alert", &words, OWN]);
    to.order(vec![
        (3, to.writer.escaped(alert.id.as_str())),
        (4, code.clone()),
        (7, at.clone()),
        (25, "F".to_owned()),
    ]);
    let flag = flag(Some(alert.severity), Band::Normal).to_owned();
    let mut fields = match &alert.condition {
        AlertCondition::CriticalValue(measure) | AlertCondition::PersonalLimit(measure) => {
            measurement_fields(to, *measure, alert.trigger, alert.observed_at)
        }
        AlertCondition::FlaggedResult(result) => vec![
            (2, "NM".to_owned()),
            (3, to.writer.components(&[result])),
            (5, alert.trigger.to_string()),
            (11, "F".to_owned()),
            (14, at),
        ],
        AlertCondition::Score(_)
        | AlertCondition::DeviceSilent(_)
        | AlertCondition::OverdueResult(_) => vec![
            (2, "ST".to_owned()),
            (3, code),
            (5, to.writer.escaped(&words)),
            (11, "F".to_owned()),
            (14, at),
        ],
    };
    fields.push((8, flag));
    fields.sort_by_key(|(number, _)| *number);
    to.obx(fields);
}
