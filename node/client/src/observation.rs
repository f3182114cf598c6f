//! Observations as submitted by an application. The server resolves the measure and validates the
//! value.

use schema_types::Decimal;

/// An observation to record for a patient.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NewObservation {
    /// The observation ID, unique within the patient. Defaults to the command ID.
    pub id: Option<String>,
    /// The idempotency key. Each pair of principal and command ID takes effect once (ONCE-1). If
    /// `None`, an ID is generated when the call is made and reused for its retries.
    pub command_id: Option<String>,
    /// A LOINC code such as `8867-4`, or a code from [`NewObservation::code_system`] if that is
    /// set.
    pub code: String,
    /// The URI or HL7 name of the code system. Defaults to LOINC.
    pub code_system: Option<String>,
    /// The number, with the precision in which it was measured.
    pub value: Decimal,
    /// UCUM unit, for example `/min`.
    pub unit: String,
    /// The clinically effective time, in microseconds since the Unix epoch. The server rejects 0
    /// and values that are clearly in another time unit.
    pub effective_at_unix_micros: i64,
    /// Key of the device that measured it.
    pub device: Option<String>,
    /// The ID or visit number of the encounter that the observation belongs to.
    pub encounter: Option<String>,
    /// The FHIR category code, for example `vital-signs`, or empty for none.
    pub category: String,
}

impl NewObservation {
    /// Creates a numeric observation from a LOINC code, value, UCUM unit and effective time.
    #[must_use]
    pub fn quantity(code: &str, value: Decimal, unit: &str, effective_at_unix_micros: i64) -> Self {
        Self {
            code: code.to_owned(),
            value,
            unit: unit.to_owned(),
            effective_at_unix_micros,
            ..Self::default()
        }
    }

    /// Sets a command ID chosen by the caller.
    #[must_use]
    pub fn with_command_id(mut self, command_id: impl Into<String>) -> Self {
        self.command_id = Some(command_id.into());
        self
    }
}
