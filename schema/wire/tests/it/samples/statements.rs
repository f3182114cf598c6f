//! Sample states with the sender's qualifiers on values and ADT events.

use std::collections::BTreeMap;

use schema_types::clinical::{Abnormality, Bound, EncounterClass, ObservationStatus};
use schema_types::history::{Measures, Series};
use schema_types::ids::EncounterId;
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, AlertCondition, AlertStatus, Demographics, Encounter, EncounterStatus, Link,
    PatientState, PersonName, RangeStanding, ReferenceStanding, Trend,
};
use schema_types::patient::{MeasuredValue, Statement};
use schema_types::phi::Phi;

use super::clinical::{later_movements, location};
use super::common::{at, decimal, device, patient, provenance};
use super::patient::{measured, name, potassium_alert, stated};

/// An alert for a result that only its sender flags as critical.
pub(super) fn flagged_alert() -> Alert {
    let condition = AlertCondition::FlaggedResult("89579-7".to_owned());
    Alert { condition, ..potassium_alert(AlertStatus::Active) }
}

/// A state with the fields that were added for reference ranges and the NEWS2 trend.
pub(super) fn state_of_ranges() -> PatientState {
    let usual = |low, high, standing| Some(Box::new(ReferenceStanding { low, high, standing }));
    let high = Some(decimal("5.1"));
    let values = [
        MeasuredValue {
            usual: usual(Some(decimal("3.5")), high, RangeStanding::Above),
            ..measured(1, "5.9")
        },
        MeasuredValue { usual: usual(None, high, RangeStanding::Unknown), ..measured(2, "6.0") },
    ];
    let mut trend = Trend::default();
    trend.note(at(0), decimal("0"));
    trend.note(at(7_200), decimal("9"));
    PatientState {
        measures: Measures::from_iter([(Measure::Potassium, Series::from(values))]),
        trend,
        ..PatientState::default()
    }
}

/// A state with the fields that were added for senders' qualifiers on results and encounters.
pub(super) fn state_of_statements() -> PatientState {
    let statement = Statement {
        at: at(40),
        bound: Bound::AtMost,
        status: ObservationStatus::Preliminary,
        abnormality: Abnormality::CriticalLow,
    };
    let value = MeasuredValue { statement, ..measured(1, "2.0") };
    let stay = Encounter {
        movements: later_movements(),
        status: EncounterStatus::Open,
        class: EncounterClass::Inpatient,
        location: Some(location("A")),
        started_at: Some(at(0)),
        ended_at: None,
        on_leave: true,
    };
    let link = Link {
        since: at(7),
        provenance: provenance("MRG-1"),
        contributions: BTreeMap::new(),
        stays: [(EncounterId::new("NGH.V9"), later_movements())].into(),
        devices: [(device("monitor-7"), at(5))].into(),
        plans: BTreeMap::new(),
    };
    let name = PersonName {
        prefix: "Dr.".to_owned(),
        suffix: "Jr.".to_owned(),
        ..name().expose().clone()
    };
    let flagged = flagged_alert();
    PatientState {
        demographics: Demographics {
            name: stated(Some(Phi::new(name)), 0),
            ..Demographics::default()
        },
        encounters: BTreeMap::from([(EncounterId::new("V5"), Box::new(stay))]),
        measures: Measures::from_iter([(Measure::Potassium, Series::from([value]))]),
        alerts: BTreeMap::from([(flagged.condition.clone(), flagged)]),
        links: BTreeMap::from([(patient("NGH.700002"), link)]),
        ..PatientState::default()
    }
}
