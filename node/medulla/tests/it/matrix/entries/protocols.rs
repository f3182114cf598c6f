//! Entries for SQL tables, RPC methods and HL7 messages.

use crate::matrix::entry::{Entry, Interface, Source, entry};
use crate::matrix::fixtures::{PID, hl7};
use crate::matrix::markers::Kind::{self, Alert, Finding, Key, Mrn, Name, Secret, Stay};

/// Tables with rows for the fixtures, and the most specific marker in each.
const TABLES: [(&str, Kind); 35] = [
    ("patient", Name),
    ("person", Key),
    ("encounter", Key),
    ("stay", Key),
    ("observation", Secret),
    ("fact_score", Key),
    ("fact_alert", Key),
    ("raw_message", Key),
    ("view_allergy", Kind::Care),
    ("view_appointment", Kind::Care),
    ("view_care_plan", Kind::Care),
    ("view_claim", Kind::Claim),
    ("view_condition", Kind::Diagnosis),
    ("view_condition_coding", Kind::Diagnosis),
    ("view_coverage", Kind::Claim),
    ("view_diagnostic_report", Finding),
    ("view_document_reference", Kind::Document),
    ("view_encounter_coding", Stay),
    ("view_explanation_of_benefit", Kind::Claim),
    ("view_group_member", Key),
    ("view_imaging_study", Kind::Image),
    ("view_immunization", Kind::Care),
    ("view_immunization_coding", Kind::Care),
    ("view_medication_administration", Kind::Care),
    ("view_medication_request", Kind::Care),
    ("view_medication_request_coding", Kind::Care),
    ("view_procedure", Kind::Diagnosis),
    ("view_procedure_coding", Kind::Diagnosis),
    ("view_service_request", Kind::Care),
    ("omop_person", Key),
    ("omop_location", Key),
    ("omop_condition_occurrence", Key),
    ("omop_drug_exposure", Key),
    ("omop_measurement", Key),
    ("omop_procedure_occurrence", Key),
];

pub(super) fn entries() -> Vec<Entry> {
    [tables(), methods(), messages()].concat()
}

fn tables() -> Vec<Entry> {
    let from = |name: &str, source: &str| {
        entry(Interface::Sql, &format!("SQL {name}")).at(&format!("select * from {source}"))
    };
    let table = |name: &str| from(name, name);
    let internal = "the table is not available in SQL";
    let public = "the table has no patients";
    let mut entries = Vec::from(TABLES.map(|(name, kind)| table(name).shows(kind)));
    entries.extend([
        table("omop_observation").shows(Key),
        table("omop_visit_occurrence").shows(Key),
        table("omop_visit_detail").shows(Key),
        table("omop_device_exposure").shows(Key),
        table("omop_death").shows_nothing("no fixture has died"),
        table("omop_care_site").shows_nothing(public),
        table("omop_provider").shows_nothing(public),
        table("view_medication_coding").shows_nothing(public),
        table("device_observation").shows_nothing(public),
        table("fact_census_hour").shows_nothing(public),
        table("model_result").shows_nothing("learned models run once an hour"),
        table("lake_error").shows_nothing("no fixture is rejected"),
        table("patient_access").never_succeeds(internal),
        table("lake_snapshot").never_succeeds(internal),
        from("access", "access where patient_key is not null limit 200")
            .reads(Source::AuditLog)
            .shows(Key),
        // All measures and registries are queries over the tables above, so one of each is run.
        from("measure", "measure_hba1c_poorly_controlled('<year>')").shows(Key),
        from("registry", "registry_diabetes('<year>')").shows(Key),
    ]);
    entries
}

fn methods() -> Vec<Entry> {
    let method =
        |name: &str, argument: &str| entry(Interface::Rpc, &format!("RPC {name}")).at(argument);
    let alert = "<key>/critical-potassium-1";
    let without_data = "Gateway.info Gateway.login Session.alerts Session.admin Session.restrict \
        Session.renew Session.close Revoker.revoke Admin.nodes Admin.shards Admin.health \
        Admin.metrics";
    let mut entries = without_data.split(' ').map(|name| method(name, "")).collect::<Vec<_>>();
    entries.extend([
        method("Session.patient", "<key>"),
        method("Session.device", "<monitor>"),
        method("Session.facility", "NORTH"),
        method("Session.cohort", "in_hospital"),
        method("Session.readMany", "<key>").shows(Name),
        method("Patient.state", "<key>").shows(Name),
        method("Patient.restrict", "<key>").shows(Name),
        method("Patient.timeline", "<key>").shows(Secret),
        method("Patient.explain", "<key>").shows(Finding),
        method("Patient.subscribe", "<key>").reads(Source::Alerts).shows(Secret),
        method("Alerts.list", "").reads(Source::Alerts).shows(Alert),
        method("Alerts.subscribe", "").reads(Source::Alerts).shows(Alert),
        method("Device.state", "<monitor>").shows(Key),
        method("Device.restrict", "<monitor>").shows(Key),
        method("Facility.census", "NORTH"),
        method("Facility.beds", "NORTH").shows(Key),
        method("Facility.restrict", "NORTH").shows(Key),
        method("Cohort.run", "in_hospital").shows(Key),
        method("Cohort.cancel", "in_hospital"),
        method("Patient.observe", "<key>").writes(),
        method("Session.observeMany", "<key>").writes(),
        method("Session.observeStream", "<key>").writes(),
        method("Alerts.acknowledge", alert).writes_to("misfiled"),
        method("Alerts.resolve", alert).writes_to("misfiled"),
    ]);
    entries
}

fn messages() -> Vec<Entry> {
    let message = |name: &str, message_type: &str, segments: &str| {
        let control_id = format!("<caller>-<number>-{name}");
        entry(Interface::Hl7, &format!("HL7 {name}")).body(&hl7(
            message_type,
            &control_id,
            segments,
        ))
    };
    let query =
        |name: &str, parameters: &str| message(name, name, &format!("QPD|{parameters}\rRCP|I"));
    let mrn = "<mrn>^^^&urn:example:mrn&URI";
    let result = format!("{PID}\rOBR|1|||X^Note^L|||<clock>\rOBX|1|TX|X^Note^L||text||||||F");
    let unsupported = "the node rejects this query";
    vec![
        query("QBP^Q21", &format!("Q21|T|{mrn}")).shows(Name),
        query("QBP^Q22", "IHE PDQ Query|T|@PID.8^F").shows(Name),
        query("QBP^Q23", "IHE PIX Query|T|R<number>^^^&urn:example:region&URI").shows(Mrn),
        query("QBP^ZV1", "IHE PDVQ Query|T|@PV1.3.1^W1").shows(Mrn),
        query("QBP^Q11", &format!("Z34^History^CDCPHINVS|T|{mrn}")).shows(Kind::Care),
        message("QCN", "QCN^J01", "QID|T|Q22"),
        message("QSB", "QSB^Q16", &format!("QPD|Q21|T|{mrn}")).never_succeeds(unsupported),
        message("QVR", "QVR^Q17", &format!("QPD|Q21|T|{mrn}")).never_succeeds(unsupported),
        message("ADT", "ADT^A08", &format!("EVN|A08|<clock>\r{PID}|||Elm Road 2")).writes(),
        message("ORU", "ORU^R01", &result).writes(),
    ]
}
