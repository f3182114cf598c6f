//! `medulla measure`: clinical quality measures and care gaps.

use clap::Subcommand;
use node_lake::measures::{self, Definition, Goal, Kind, code_sets};
use serde_json::{Value, json};

use super::population::{
    CountArguments, GroupArguments, PopulationQuery, ResultNotices, definition,
};
use super::spreadsheet;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Run clinical quality measures and list care gaps
#[derive(Debug, Clone, Subcommand)]
#[command(after_help = "Examples:\n  medulla measure list\n  medulla measure run \
        hba1c-poorly-controlled\n  medulla measure gaps blood-pressure-controlled\n\nInstead of a \
        name, each command accepts your own definition file, such as my-measure.sql.\n\
        deploy/docs/guides/quality-measures.md describes the format.")]
pub enum MeasureCommand {
    /// List the measures
    #[command(after_help = "Example:\n  medulla measure list")]
    List,
    /// Show a measure's populations, its codes, and how it is simplified from the specification
    /// that it is based on
    #[command(after_help = "Example:\n  medulla measure show statin-at-discharge")]
    Show {
        /// The measure's name, or a definition file
        #[arg(value_name = "MEASURE")]
        measure: String,
    },
    /// Evaluate a measure
    #[command(
        after_help = "Examples:\n  medulla measure run statin-at-discharge --by unit,sex\n  \
        medulla measure run hba1c-poorly-controlled --period 2026 --by area --csv > areas.csv"
    )]
    Run(Box<RunArguments>),
    /// List care gaps: the people who do not meet a measure's goal
    #[command(after_help = "Example:\n  medulla measure gaps hba1c-poorly-controlled\n\nThe list \
            contains names, so it requires a purpose of use that permits them.")]
    Gaps(Box<GapsArguments>),
}

/// Options for evaluating a measure.
#[derive(Debug, Clone, clap::Args)]
pub struct RunArguments {
    /// The measure's name, or a definition file
    #[arg(value_name = "MEASURE")]
    measure: String,
    #[command(flatten)]
    by: GroupArguments,
    #[command(flatten)]
    count: CountArguments,
}

/// Options for listing care gaps.
#[derive(Debug, Clone, clap::Args)]
pub struct GapsArguments {
    /// The measure's name, or a definition file
    #[arg(value_name = "MEASURE")]
    measure: String,
    #[command(flatten)]
    count: CountArguments,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the measure cannot be loaded or its query fails.
pub async fn run(command: MeasureCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        MeasureCommand::List => list(Kind::Measure, &screen),
        MeasureCommand::Show { measure } => show(&definition(Kind::Measure, &measure)?, &screen),
        MeasureCommand::Run(request) => {
            let RunArguments { measure, by, count } = *request;
            let measure = definition(Kind::Measure, &measure)?;
            return PopulationQuery::new(measure, count, &screen)?.count(by, &screen).await;
        }
        MeasureCommand::Gaps(request) => return gaps(*request, &screen).await,
    }
    Ok(())
}

/// Prints all built-in definitions of a kind.
pub(super) fn list(kind: Kind, screen: &Screen) {
    let known = || measures::built_in().iter().filter(|one| one.kind == kind);
    let mut table = Table::new(&["name", "what it counts", "from"]);
    for one in known() {
        table.row([one.name.clone(), one.title.clone(), one.source.clone()]);
    }
    table.print(screen);
    let all: Vec<Value> = known()
        .map(|one| json!({ "name": one.name, "title": one.title, "source": one.source }))
        .collect();
    screen.result(&Value::Array(all));
}

/// Prints the description of one definition, with its codes.
pub(super) fn show(definition: &Definition, screen: &Screen) {
    let Definition { title, source, version, simplified, populations, .. } = definition;
    screen.say(format!("{title}\n\nFrom: {source}\nVersion here: {version}"));
    if definition.kind == Kind::Measure {
        let goal = match definition.goal {
            Goal::High => "high",
            Goal::Low => "low",
        };
        screen.say(format!("A good rate is {goal}."));
    }
    screen.say("");
    for (population, section) in populations {
        screen.say(format!("{}: {}", population.label(), section.words));
    }
    if !simplified.is_empty() {
        screen.say("\nSimpler than its source:");
        simplified.iter().for_each(|one| screen.say(format!("  {one}")));
    }
    let names = definition.code_set_names();
    let sets: Vec<_> = names.iter().filter_map(|name| code_sets().get_key_value(*name)).collect();
    if !sets.is_empty() {
        screen.say("\nCodes (a trailing * matches by prefix):");
    }
    for (name, set) in &sets {
        screen.say(format!("  {name}: {}", set.title));
        for (system, codes) in &set.codes {
            screen.say(format!("    {system}: {}", codes.join(" ")));
        }
    }
    let sets: serde_json::Map<String, Value> =
        sets.iter().map(|(name, set)| ((*name).clone(), json!(set))).collect();
    let mut result = json!(definition);
    result["codes"] = Value::Object(sets);
    screen.result(&result);
}

const GAP_COLUMNS: [&str; 8] =
    ["patient", "family", "given", "birth_date", "phone", "unit", "facility", "until"];

async fn gaps(request: GapsArguments, screen: &Screen) -> Result<(), Failure> {
    let measure = definition(Kind::Measure, &request.measure)?;
    let request = PopulationQuery::new(measure, request.count, screen)?;
    let query = format!(
        "{} SELECT p.patient_id, p.family, p.given, p.birth_date, p.phone, m.unit, m.facility, \
         substr(CAST(m.counted_at AS VARCHAR), 1, 10) \
         FROM m JOIN patient p ON p.patient_key = m.patient_key \
         WHERE m.is_gap ORDER BY 2, 3, 1, 8",
        request.source(request.period)?
    );
    let answer = request.ask(&query).await.map_err(explain_hidden_identities)?;
    let rows = answer["rows"].as_array().into_iter().flatten();
    let rows: Vec<Vec<Value>> = rows.filter_map(|row| row.as_array().cloned()).collect();
    if request.has_csv {
        spreadsheet::write(&GAP_COLUMNS, &rows);
    } else if !screen.is_json {
        screen.say(request.head());
        spreadsheet::table(&GAP_COLUMNS, &rows).print(screen);
        screen.say(format!("care gaps: {}", rows.len()));
    }
    let mut notices = ResultNotices::default();
    notices.collect_from(&answer);
    notices.print_notices(screen);
    screen.result(&json!({
        "rows": spreadsheet::objects(&GAP_COLUMNS, &rows), "version": answer["version"],
    }));
    Ok(())
}

/// Rephrases the error for a purpose of use that may not see patient identities.
pub(super) fn explain_hidden_identities(failure: Failure) -> Failure {
    match failure {
        Failure::Failed { code, message }
            if ["no table patient", "only through measures"]
                .iter()
                .any(|words| message.contains(words)) =>
        {
            let message = "this purpose of use sees only aggregates and no names: choose another \
                with --purpose, or get counts with `medulla measure run NAME`";
            Failure::Failed { code, message: message.to_owned() }
        }
        other @ (Failure::Usage { .. } | Failure::Failed { .. } | Failure::Checked) => other,
    }
}
