//! The built-in views.

/// Returns the built-in definitions by name, each a `ViewDefinition` in JSON. Views have one row
/// per resource and use the first value where FHIR allows several. Views named `..._coding` have
/// one row per code, and those named `..._member` one per member. Times are as recorded, including
/// partial dates.
#[must_use]
pub fn built_in() -> &'static [(&'static str, &'static str)] {
    &[
        ("condition", include_str!("../../views/condition.json")),
        ("procedure", include_str!("../../views/procedure.json")),
        ("medication_request", include_str!("../../views/medication_request.json")),
        ("medication_administration", include_str!("../../views/medication_administration.json")),
        ("immunization", include_str!("../../views/immunization.json")),
        ("allergy", include_str!("../../views/allergy.json")),
        ("diagnostic_report", include_str!("../../views/diagnostic_report.json")),
        ("service_request", include_str!("../../views/service_request.json")),
        ("claim", include_str!("../../views/claim.json")),
        ("explanation_of_benefit", include_str!("../../views/explanation_of_benefit.json")),
        ("coverage", include_str!("../../views/coverage.json")),
        ("appointment", include_str!("../../views/appointment.json")),
        ("care_plan", include_str!("../../views/care_plan.json")),
        ("document_reference", include_str!("../../views/document_reference.json")),
        ("imaging_study", include_str!("../../views/imaging_study.json")),
        ("encounter_coding", include_str!("../../views/encounter_coding.json")),
        ("condition_coding", include_str!("../../views/condition_coding.json")),
        ("procedure_coding", include_str!("../../views/procedure_coding.json")),
        ("medication_coding", include_str!("../../views/medication_coding.json")),
        ("immunization_coding", include_str!("../../views/immunization_coding.json")),
        ("group_member", include_str!("../../views/group_member.json")),
        ("medication_request_coding", include_str!("../../views/medication_request_coding.json")),
    ]
}
