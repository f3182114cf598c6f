//! Simulated staff who open charts after the simulated day, to populate the audit trail. One user
//! opens an excessive number of charts, and another makes requests that are denied.

use node_cli::client::remote::Api;
use node_cli::commands::typed::read;
use node_cli::failure::Failure;
use schema_api::patient::PatientList;

/// Each user's name, purpose of use and number of charts opened.
const PEOPLE: [(&str, &str, usize); 4] = [
    ("sister.thimble", "TREAT", 9),
    ("dr.windrose", "TREAT", 17),
    ("clerk.penn", "HOPERAT", 61),
    // Access to patients is always denied for this purpose of use.
    ("i.brackenbury", "HMARKT", 22),
];

/// Opens the charts as each of the users.
pub(super) async fn open_charts(url: &str) -> Result<(), Failure> {
    for (place, (name, purpose, charts)) in PEOPLE.into_iter().enumerate() {
        let api = |purpose: &str| Api::new(url, Some(name.to_owned()), purpose.to_owned());
        let patients = api("TREAT")?.get("/api/v1/patients?limit=100").await?;
        let PatientList { patients, .. } = read(&patients)?;
        let api = api(purpose)?;
        for patient in patients.iter().cycle().skip(place * 5).take(charts) {
            // Errors are ignored, because one user's requests are meant to be denied.
            let _looked = api.get(format!("/api/v1/patients/{patient}")).await;
        }
    }
    Ok(())
}
