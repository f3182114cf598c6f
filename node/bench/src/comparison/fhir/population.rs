//! The generated patients of the `fhir` benchmark. Each has an encounter and eight observations,
//! ten resources in all. A patient is fully determined by its number and the seed, so callers know
//! the data without querying.

use std::ops::Range;

use chrono::{DateTime, Days, Duration, SecondsFormat, Utc};
use serde_json::{Value, json};

/// The number of resources per patient: the Patient, an Encounter and the Observations.
pub const RESOURCES_OF_PATIENT: u64 = 10;
/// The number of Observations per patient.
const OBSERVATIONS_OF_PATIENT: u64 = 8;
/// The system of the patients' identifiers.
pub const IDENTIFIER_SYSTEM: &str = "urn:oid:2.16.840.1.113883.19.5.99";
/// The number of consecutive patients that share a family name, so that matches per name do not
/// depend on the store size.
const FAMILY_PATIENTS: u64 = 8;
/// The syllables of family names. Each encodes four bits.
const SYLLABLES: [&str; 16] = [
    "ba", "de", "fi", "go", "hu", "ka", "le", "mi", "no", "pu", "ra", "se", "ti", "vo", "wu", "ze",
];
/// The number of syllables per name. Twenty bits give a million names of equal length.
const NAME_SYLLABLES: u32 = 5;
/// The number of days over which encounter start dates are spread.
const ENCOUNTER_DAYS: u64 = 365;
/// The earliest encounter date, 1 January 2025, in seconds since the Unix epoch.
const FIRST_ENCOUNTER_SECONDS: i64 = 1_735_689_600;
/// The observed vital signs, as (LOINC code, name, unit, typical value).
const MEASURES: [(&str, &str, &str, u64); 4] = [
    ("8867-4", "Heart rate", "/min", 72),
    ("9279-1", "Respiratory rate", "/min", 15),
    ("2708-6", "Oxygen saturation in Arterial blood", "%", 96),
    ("8480-6", "Systolic blood pressure", "mm[Hg]", 120),
];

/// A deterministic pseudo-random number generator (SplitMix64).
#[derive(Debug, Clone)]
pub struct Draws(u64);

impl Draws {
    /// Creates the generator for a seed. `part` selects an independent sequence, such as that of
    /// one patient or caller.
    #[must_use]
    pub const fn new(seed: u64, part: u64) -> Self {
        Self(seed ^ part.wrapping_mul(0xd1b5_4a32_d192_ed03))
    }

    /// Returns the next number below `limit`, or 0 if `limit` is 0.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit.max(1)
    }
}

/// A generated resource.
#[derive(Debug, Clone, PartialEq)]
pub struct Resource {
    /// The resource type.
    pub of: &'static str,
    /// The resource id.
    pub id: String,
    /// The complete JSON resource.
    pub body: Value,
}

/// The patients generated from a seed.
#[derive(Debug, Clone, Copy)]
pub struct Population {
    /// The seed. The same seed generates the same patients.
    pub seed: u64,
}

/// Returns the resource id of a patient.
#[must_use]
pub fn patient_id(patient: u64) -> String {
    format!("bench-{patient:08}")
}

/// Returns the medical record number of a patient.
#[must_use]
pub fn identifier(patient: u64) -> String {
    format!("{patient:08}")
}

/// Picks one of the codes for which every patient has observations.
#[must_use]
pub fn code(draws: &mut Draws) -> &'static str {
    let place = usize::try_from(draws.below(4)).unwrap_or(0);
    MEASURES[place % MEASURES.len()].0
}

/// Picks a day in the first half of the range of encounter start dates.
#[must_use]
pub fn day(draws: &mut Draws) -> String {
    day_after(draws.below(ENCOUNTER_DAYS / 2)).format("%Y-%m-%d").to_string()
}

fn day_after(days: u64) -> DateTime<Utc> {
    let first = DateTime::from_timestamp(FIRST_ENCOUNTER_SECONDS, 0).unwrap_or_default();
    first.checked_add_days(Days::new(days)).unwrap_or(first)
}

fn text(time: DateTime<Utc>) -> String {
    time.to_rfc3339_opts(SecondsFormat::Secs, true)
}

impl Population {
    const fn draws(self, patient: u64) -> Draws {
        Draws::new(self.seed, patient.wrapping_add(1))
    }

    /// Returns the family name of a patient.
    #[must_use]
    pub fn family(self, patient: u64) -> String {
        // Multiplying by an odd factor is a bijection on twenty-bit numbers, so different families
        // get different names.
        let mut rest = (patient / FAMILY_PATIENTS).wrapping_mul(0x9_e375) ^ self.seed;
        let mut name = String::new();
        for _ in 0..NAME_SYLLABLES {
            name.push_str(SYLLABLES[usize::try_from(rest % 16).unwrap_or(0)]);
            rest /= 16;
        }
        name.get(..1).map(str::to_uppercase).unwrap_or_default() + name.get(1..).unwrap_or_default()
    }

    /// Returns the resources of a patient.
    #[must_use]
    pub fn resources(self, patient: u64) -> Vec<Resource> {
        let mut draws = self.draws(patient);
        let begin = day_after(draws.below(ENCOUNTER_DAYS)) + Duration::minutes(60 * 8);
        let mut resources = vec![self.patient(patient, &mut draws)];
        resources.push(encounter_resource(patient, begin, &mut draws));
        for number in 0..OBSERVATIONS_OF_PATIENT {
            let id = observation_id(patient, number);
            let hours = i64::try_from(number).unwrap_or(0);
            let mut body = observation(patient, number, begin + Duration::hours(hours), &mut draws);
            body["id"] = Value::from(id.clone());
            resources.push(Resource { of: "Observation", id, body });
        }
        resources
    }

    fn patient(self, patient: u64, draws: &mut Draws) -> Resource {
        let id = patient_id(patient);
        let is_female = draws.below(2) == 0;
        let born =
            format!("{}-{:02}-{:02}", 1930 + draws.below(90), 1 + patient % 12, 1 + patient % 28);
        let body = json!({
            "resourceType": "Patient",
            "id": id,
            "active": true,
            "identifier": [{ "system": IDENTIFIER_SYSTEM, "value": identifier(patient) }],
            "name": [{
                "use": "official",
                "family": self.family(patient),
                "given": [if is_female { "Ada" } else { "Otto" }],
            }],
            "telecom": [{ "system": "phone", "value": format!("+1 555 {patient:07}") }],
            "gender": if is_female { "female" } else { "male" },
            "birthDate": born,
            "address": [{ "city": format!("Town {}", draws.below(500)), "country": "US" }],
        });
        Resource { of: "Patient", id, body }
    }

    /// Returns a transaction that stores patients under fixed ids, so that resending it does not
    /// change search results.
    #[must_use]
    pub fn bundle(self, patients: Range<u64>) -> Value {
        let entry = |resource: Resource| {
            let url = format!("{}/{}", resource.of, resource.id);
            json!({ "resource": resource.body, "request": { "method": "PUT", "url": url } })
        };
        let entries = patients.flat_map(|patient| self.resources(patient)).map(entry);
        let entries: Vec<Value> = entries.collect();
        json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries })
    }
}

/// Returns the id of a preloaded observation.
#[must_use]
pub fn observation_id(patient: u64, number: u64) -> String {
    format!("{}-{}", patient_id(patient), number % OBSERVATIONS_OF_PATIENT)
}

/// Picks one of a patient's resources and returns its type and id.
#[must_use]
pub fn any_resource(patient: u64, draws: &mut Draws) -> (&'static str, String) {
    match draws.below(RESOURCES_OF_PATIENT) {
        0 => ("Patient", patient_id(patient)),
        1 => ("Encounter", encounter_id(patient)),
        number => ("Observation", observation_id(patient, number)),
    }
}

fn encounter_id(patient: u64) -> String {
    format!("{}-stay", patient_id(patient))
}

fn encounter_resource(patient: u64, begin: DateTime<Utc>, draws: &mut Draws) -> Resource {
    let id = encounter_id(patient);
    let end = begin + Duration::hours(24 + i64::try_from(draws.below(240)).unwrap_or(0));
    let body = json!({
        "resourceType": "Encounter",
        "id": id,
        // One encounter in ten is cancelled, to support selective searches.
        "status": if patient.is_multiple_of(10) { "cancelled" } else { "finished" },
        "class": {
            "system": "http://terminology.hl7.org/CodeSystem/v3-ActCode",
            "code": "IMP",
        },
        "subject": { "reference": format!("Patient/{}", patient_id(patient)) },
        "period": { "start": text(begin), "end": text(end) },
    });
    Resource { of: "Encounter", id, body }
}

/// Generates an observation for a patient, without an id.
#[must_use]
pub fn observation(patient: u64, number: u64, at: DateTime<Utc>, draws: &mut Draws) -> Value {
    let place = usize::try_from(number).unwrap_or(0) % MEASURES.len();
    let (code, name, unit, usual) = MEASURES[place];
    json!({
        "resourceType": "Observation",
        "status": "final",
        "category": [{ "coding": [{
            "system": "http://terminology.hl7.org/CodeSystem/observation-category",
            "code": "vital-signs",
        }] }],
        "code": {
            "coding": [{ "system": "http://loinc.org", "code": code, "display": name }],
        },
        "subject": { "reference": format!("Patient/{}", patient_id(patient)) },
        "encounter": { "reference": format!("Encounter/{}", encounter_id(patient)) },
        "effectiveDateTime": text(at),
        "valueQuantity": {
            "value": usual - 4 + draws.below(8),
            "unit": unit,
            "system": "http://unitsofmeasure.org",
            "code": unit,
        },
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn same_seed_generates_the_same_patients_and_another_seed_does_not() {
        let (one, other) = (Population { seed: 1 }, Population { seed: 2 });
        assert_eq!(one.bundle(3..5), one.bundle(3..5));
        assert_ne!(one.resources(3), other.resources(3));
        let count = u64::try_from(one.resources(3).len()).unwrap();
        assert_eq!(count, RESOURCES_OF_PATIENT);
    }

    #[test]
    fn patients_per_name_do_not_depend_on_population_size() {
        let population = Population { seed: 7 };
        let names: BTreeSet<String> = (0..80_000).map(|one| population.family(one)).collect();
        assert_eq!(names.len(), 10_000);
        assert!(names.iter().all(|name| name.len() == 10));
    }

    #[test]
    fn searched_data_exists_in_the_population() {
        let (population, mut draws) = (Population { seed: 1 }, Draws::new(1, 1));
        for patient in 0..50 {
            let made = population.resources(patient);
            let (of, id) = any_resource(patient, &mut draws);
            assert!(made.iter().any(|one| (one.of, &one.id) == (of, &id)), "{of}/{id}");
            let code = code(&mut draws);
            let measured = made.iter().filter(|one| one.body["code"]["coding"][0]["code"] == code);
            assert_eq!(measured.count(), 2);
        }
    }
}
