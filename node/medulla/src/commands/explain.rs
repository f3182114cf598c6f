//! `medulla explain`: what an error code means and what to do. The pages are in the program.

use serde_json::json;

use crate::failure::Failure;
use crate::nearest::nearest;
use crate::screen::{Colour, Screen, Table, output};

/// Every code with its page, made by the build script.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/error_pages.rs"));

/// What an error code means, and what to do
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:\n  medulla explain MED-FHIR-006\n  medulla explain hl7-9\n  \
    medulla explain")]
pub(crate) struct ExplainArguments {
    /// The code in any spelling; all codes when there is none
    code: Option<String>,
}

/// Runs the command.
pub(crate) fn run(arguments: &ExplainArguments, screen: Screen) -> Result<(), Failure> {
    let Some(wanted) = &arguments.code else {
        let mut table = Table::new(&["code", "what happened"]);
        PAGES.iter().for_each(|(code, page)| table.row([(*code).to_owned(), gist(page)]));
        table.print(&screen);
        let codes = PAGES.iter().map(|(code, page)| json!({ "code": code, "what": gist(page) }));
        screen.result(&json!({ "codes": codes.collect::<Vec<_>>() }));
        return Ok(());
    };
    let (code, page) = find(wanted)?;
    if screen.is_json {
        screen.result(&json!({ "code": code, "page": page }));
        return Ok(());
    }
    for line in page.trim_end().lines() {
        match line.trim_start_matches('#') {
            title if title.len() < line.len() => {
                screen.say(screen.paint(Colour::Bold, title.trim()))
            }
            _ => output(line),
        }
    }
    Ok(())
}

/// The first sentence that says what happened.
fn gist(page: &str) -> String {
    let text = page.lines().find(|line| !line.is_empty() && !line.starts_with('#'));
    let text = text.unwrap_or_default();
    text.split_once(". ").map_or(text, |(first, _)| first).trim_end_matches('.').to_owned()
}

fn find(wanted: &str) -> Result<(&'static str, &'static str), Failure> {
    let spelt = spelling(wanted);
    if let Some(page) = PAGES.iter().find(|(code, _)| *code == spelt) {
        return Ok(*page);
    }
    let near = nearest(&spelt, PAGES.iter().map(|(code, _)| *code));
    let near = near.map_or_else(
        || "`medulla explain` lists all".to_owned(),
        |near| format!("did you mean {near}? `medulla explain` lists all"),
    );
    Err(Failure::usage(format!("there is no error code {wanted}; {near}")))
}

/// `hl7 9`, `med_hl7_009` and `MED-HL7-009:` are one code.
fn spelling(wanted: &str) -> String {
    let upper = wanted.to_ascii_uppercase();
    let parts = upper.split(|letter: char| !letter.is_ascii_alphanumeric());
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty() && *part != "MED").collect();
    let number = |text: &str| text.parse::<u16>().map(|number| format!("{number:03}"));
    match parts.as_slice() {
        [area, last] => {
            format!("MED-{area}-{}", number(last).unwrap_or_else(|_| (*last).to_owned()))
        }
        // `FHIR006`; the area of HL7 ends with a digit itself.
        [whole] => {
            let whole = whole.strip_prefix("MED").unwrap_or(whole);
            let at = whole.len().saturating_sub(3);
            match whole.split_at_checked(at) {
                Some((area, last)) if number(last).is_ok() => format!("MED-{area}-{last}"),
                Some(_) | None => format!("MED-{whole}"),
            }
        }
        others => format!("MED-{}", others.join("-")),
    }
}

#[cfg(test)]
mod tests {
    use schema_types::error_code::ErrorCode;

    use super::*;

    #[test]
    fn every_code_has_its_page_in_the_program() {
        for code in ErrorCode::ALL {
            let (found, page) = find(code.as_str()).unwrap();
            assert_eq!(found, code.as_str());
            assert!(page.contains("## What to do") && !gist(page).is_empty(), "{code}");
        }
        assert_eq!(PAGES.len(), ErrorCode::ALL.len(), "and nothing else is in the folder");
    }

    #[test]
    fn a_code_is_found_in_any_spelling() {
        for spelt in ["med-fhir-006", "FHIR-006", "fhir-6", "fhir006", "MED_FHIR_006:", " fhir 6"] {
            assert_eq!(find(spelt).unwrap().0, "MED-FHIR-006", "{spelt}");
        }
        for spelt in ["HL7-009", "medhl7009", "hl7 9"] {
            assert_eq!(find(spelt).unwrap().0, "MED-HL7-009", "{spelt}");
        }
    }

    #[test]
    fn an_unknown_code_gets_the_nearest() {
        let said = |wanted| find(wanted).unwrap_err().line().unwrap();
        assert!(said("MED-FIHR-006").contains("did you mean MED-FHIR-006?"));
        assert!(said("").contains("lists all") && said("é").contains("lists all"));
    }
}
