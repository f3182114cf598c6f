//! Human-readable descriptions of SMART scopes, for the consent screen.

use crate::words::capitalised;

/// Describes what a scope allows an app to do.
pub(super) fn describe(scope: &str, offline_days: u64) -> String {
    match scope {
        "openid" => "Know your user name".to_owned(),
        "fhirUser" | "profile" => "Read your user profile".to_owned(),
        "online_access" => "Keep access until you sign out".to_owned(),
        "offline_access" => {
            let days = if offline_days == 1 { "day" } else { "days" };
            format!("Keep access after you sign out, for up to {offline_days} {days}")
        }
        _ => access(scope).unwrap_or_else(|| scope.to_owned()),
    }
}

fn access(scope: &str) -> Option<String> {
    let (head, filter) = scope.split_once('?').unwrap_or((scope, ""));
    let (context, rest) = head.split_once('/')?;
    let (resource_type, actions) = rest.split_once('.')?;
    let letters = match actions {
        "*" => "cruds",
        "read" => "rs",
        "write" => "cud",
        letters => letters,
    };
    let verbs = [('r', "read"), ('s', "search"), ('c', "add"), ('u', "change"), ('d', "delete")];
    let verbs = verbs.iter().filter(|(letter, _)| letters.contains(*letter));
    let verbs: Vec<&str> = verbs.map(|(_, verb)| *verb).collect();
    let verbs = match verbs.split_last()? {
        (only, []) => (*only).to_owned(),
        (last, others) => format!("{} and {last}", others.join(", ")),
    };
    let whose = if context == "patient" { "this patient" } else { "all patients you may access" };
    let only = if filter.is_empty() { String::new() } else { format!(", only where {filter}") };
    Some(format!("{} {} of {whose}{only}", capitalised(&verbs), data(resource_type)))
}

fn data(resource_type: &str) -> String {
    let known = match resource_type {
        "*" => "all data",
        "Patient" => "name, birth date and contact details",
        "Observation" => "test results and measurements",
        "Condition" => "diagnoses",
        "AllergyIntolerance" => "allergies",
        "MedicationRequest" => "prescriptions",
        "Immunization" => "vaccinations",
        "Encounter" => "visits",
        "DiagnosticReport" => "diagnostic reports",
        "DocumentReference" => "documents",
        other => return format!("{other} records"),
    };
    known.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scopes_are_described_in_words() {
        for (scope, words) in [
            ("patient/Condition.read", "Read and search diagnoses of this patient"),
            ("user/*.cud", "Add, change and delete all data of all patients you may access"),
            ("patient/Goal.r?a=b", "Read Goal records of this patient, only where a=b"),
        ] {
            assert_eq!(describe(scope, 1), words);
        }
    }
}
