//! The inputs of on-demand scores. Any input may be missing.

use std::collections::BTreeMap;

use rust_decimal::Decimal;
use schema_types::measure::Measure;
use schema_types::patient::AdministrativeSex;
use schema_types::time::Timestamp;

use crate::history::History;

use super::codes::Comorbidities;
use super::limits::MONTHS_PER_YEAR;

/// A value with the time at which it was measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Measured {
    /// The value, in the unit of its measure ([`Measure::unit`]).
    pub value: Decimal,
    /// The time of measurement. `None` if the value was entered for this request, in which case it
    /// counts as current.
    pub measured_at: Option<Timestamp>,
}

/// The care setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setting {
    /// In hospital for at least one night, or about to be discharged.
    Inpatient,
    /// Any other setting, including an emergency department.
    Outpatient,
}

/// The level of respiratory support, lowest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RespiratorySupport {
    /// Room air.
    None,
    /// Oxygen by cannula or mask.
    Oxygen,
    /// High-flow nasal oxygen.
    HighFlow,
    /// Continuous or bilevel positive airway pressure by mask, or home ventilation.
    NonInvasive,
    /// Ventilation through a tracheal tube.
    Invasive,
}

/// Extracorporeal membrane oxygenation (ECMO).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExtracorporealOxygenation {
    /// No ECMO.
    None,
    /// ECMO for respiratory failure.
    ForLungs,
    /// ECMO for circulatory failure.
    ForCirculation,
}

/// The doses of vasoactive drugs given for at least an hour, in micrograms per kilogram per minute,
/// with noradrenaline expressed as base. Zero means that the drug is not given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Vasoactives {
    /// Dopamine.
    pub dopamine: Decimal,
    /// Dobutamine.
    pub dobutamine: Decimal,
    /// Adrenaline (epinephrine).
    pub adrenaline: Decimal,
    /// Noradrenaline (norepinephrine).
    pub noradrenaline: Decimal,
    /// The number of other vasoactive drugs, such as vasopressin, milrinone or phenylephrine.
    pub others: u32,
}

impl Vasoactives {
    /// Returns the number of drugs being given.
    #[must_use]
    pub fn count(&self) -> u32 {
        let doses = [self.dopamine, self.dobutamine, self.adrenaline, self.noradrenaline];
        doses.iter().fold(self.others, |count, dose| count + u32::from(!dose.is_zero()))
    }
}

/// A child's behaviour, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Behaviour {
    /// Playing, or behaving appropriately.
    Playing,
    /// Sleeping.
    Sleeping,
    /// Irritable.
    Irritable,
    /// Lethargic or confused, or with a reduced response to pain.
    Lethargic,
}

/// A child's skin colour, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SkinColour {
    /// Pink.
    Pink,
    /// Pale.
    Pale,
    /// Grey.
    Grey,
    /// Grey and mottled.
    Mottled,
}

/// A child's work of breathing, lowest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BreathingEffort {
    /// Normal breathing.
    Normal,
    /// Use of accessory muscles.
    AccessoryMuscles,
    /// Chest wall retractions.
    Retractions,
    /// Grunting.
    Grunting,
}

/// The score inputs for a patient at an instant. Measured values are keyed by [`Measure`], which
/// defines their units and plausible ranges. Inputs that no device or laboratory reports have their
/// own fields.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Inputs {
    /// The instant for which scores are computed. If `None`, no value counts as stale.
    pub as_of: Option<Timestamp>,
    /// Age in completed months.
    pub age_months: Option<u32>,
    /// Administrative sex.
    pub sex: Option<AdministrativeSex>,
    /// The care setting.
    pub setting: Option<Setting>,
    /// Measured values, each in the unit of its measure.
    pub values: BTreeMap<Measure, Measured>,

    /// The level of respiratory support.
    pub respiratory_support: Option<RespiratorySupport>,
    /// ECMO.
    pub extracorporeal_oxygenation: Option<ExtracorporealOxygenation>,
    /// Whether the patient has mechanical circulatory support: a balloon pump, microaxial pump or
    /// ventricular assist device.
    pub has_circulatory_device: Option<bool>,
    /// The doses of vasoactive drugs.
    pub vasoactives: Option<Vasoactives>,
    /// Whether vasoactive drugs are unavailable or withheld. SOFA-2 then uses blood pressure alone.
    pub are_vasoactives_unavailable: bool,
    /// Whether the patient receives, or meets the criteria for, renal replacement therapy (SOFA-2).
    pub has_renal_replacement: Option<bool>,
    /// Whether the patient had dialysis at least twice in the last week, or 24 hours of filtration
    /// (MELD).
    pub was_dialysed_twice_in_week: Option<bool>,
    /// Whether the patient receives a drug for delirium (SOFA-2).
    pub gets_delirium_drug: Option<bool>,
    /// The motor response of the Glasgow coma scale, 1 to 6. SOFA-2 uses it if the total cannot be
    /// assessed, for example under sedation.
    pub motor_response: Option<u32>,
    /// Whether both pupils are fixed (Phoenix).
    pub has_fixed_pupils: Option<bool>,
    /// D-dimer, in mg/L of fibrinogen equivalent units.
    pub d_dimer_mg_per_litre: Option<Decimal>,
    /// Fibrinogen, mg/dL.
    pub fibrinogen_mg_per_dl: Option<Decimal>,

    /// Urine output in the last 24 hours, in mL.
    pub urine_24_hours_ml: Option<Decimal>,
    /// Urine output over the last 6 hours, in mL per kilogram per hour.
    pub urine_rate_6_hours: Option<Decimal>,
    /// Urine output over the last 12 hours, in mL per kilogram per hour.
    pub urine_rate_12_hours: Option<Decimal>,
    /// Urine output over the last 24 hours, in mL per kilogram per hour.
    pub urine_rate_24_hours: Option<Decimal>,

    /// The comorbidities from coded diagnoses; see [`super::comorbidities`]. `None` if no diagnoses
    /// are coded.
    pub comorbidities: Option<Comorbidities>,
    /// The length of stay, in completed days.
    pub length_of_stay_days: Option<u32>,
    /// Whether the encounter started as an emergency.
    pub is_emergency_admission: Option<bool>,
    /// The number of emergency department visits in the six months before the encounter, excluding
    /// the visit that led to it.
    pub emergency_visits_in_6_months: Option<u32>,
    /// The number of hospital admissions in the year before this one.
    pub admissions_in_year: Option<u32>,
    /// Whether the patient is discharged from an oncology service.
    pub is_from_oncology: Option<bool>,
    /// Whether any procedure was coded during the encounter.
    pub had_procedure: Option<bool>,

    /// The child's behaviour.
    pub behaviour: Option<Behaviour>,
    /// The child's skin colour.
    pub skin_colour: Option<SkinColour>,
    /// Capillary refill time, in seconds.
    pub capillary_refill_seconds: Option<Decimal>,
    /// The child's work of breathing.
    pub breathing_effort: Option<BreathingEffort>,
    /// Whether nebulisers are given every 15 minutes.
    pub has_frequent_nebulisers: Option<bool>,
    /// Whether there is persistent vomiting after surgery.
    pub has_persistent_vomiting: Option<bool>,
}

impl Inputs {
    /// Adds a value that was entered for this request.
    #[must_use]
    pub fn with(mut self, measure: Measure, value: Decimal) -> Self {
        self.values.insert(measure, Measured { value, measured_at: None });
        self
    }

    /// Adds the latest value of every measure in a history at an instant, regardless of age. Each
    /// score applies its own age limit.
    #[must_use]
    pub fn with_history(mut self, history: &dyn History, as_of: Timestamp) -> Self {
        self.as_of = Some(as_of);
        let newest = Measure::ALL.iter().filter_map(|measure| {
            let value = history.newest(*measure, as_of)?;
            let measured_at = Some(value.effective_at);
            Some((*measure, Measured { value: value.value, measured_at }))
        });
        self.values.extend(newest);
        self
    }

    /// Sets the unspecified organ support inputs to "none", meaning no machine support and no
    /// vasoactive drugs. This is true on any ward that cannot provide them. Inputs that are already
    /// set are unchanged.
    #[must_use]
    pub fn without_organ_support(mut self) -> Self {
        self.extracorporeal_oxygenation.get_or_insert(ExtracorporealOxygenation::None);
        self.has_circulatory_device.get_or_insert(false);
        self.vasoactives.get_or_insert_default();
        self.has_renal_replacement.get_or_insert(false);
        self.was_dialysed_twice_in_week.get_or_insert(false);
        self
    }

    /// Returns the age in completed years.
    #[must_use]
    pub fn age_years(&self) -> Option<u32> {
        self.age_months.map(|months| months / MONTHS_PER_YEAR)
    }

    /// Returns whether the patient is younger than `years`. An unknown age counts as adult, as in
    /// the live models.
    pub(super) fn is_younger_than(&self, years: u32) -> bool {
        self.age_years().is_some_and(|age| age < years)
    }
}
