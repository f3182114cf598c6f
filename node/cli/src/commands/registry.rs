//! `medulla registry`: disease registries and prevalence.

use clap::Subcommand;
use node_lake::measures::Kind;

use super::measure::{list, show};
use super::population::{CountArguments, GroupArguments, PopulationQuery, definition};
use crate::failure::Failure;
use crate::screen::Screen;

/// Disease registries: prevalence among patients seen
#[derive(Debug, Clone, Subcommand)]
#[command(
    after_help = "Examples:\n  medulla registry list\n  medulla registry run diabetes --by age"
)]
pub enum RegistryCommand {
    /// List the registries
    #[command(after_help = "Example:\n  medulla registry list")]
    List,
    /// Show a registry's inclusion criteria and codes
    #[command(after_help = "Example:\n  medulla registry show heart-failure")]
    Show {
        /// The registry's name, or a definition file
        #[arg(value_name = "REGISTRY")]
        registry: String,
    },
    /// Count the people in a registry
    #[command(
        after_help = "Examples:\n  medulla registry run diabetes --by sex\n  medulla registry run \
            copd --by area --csv > areas.csv\n\nTo get the individual patients, see `medulla \
            cohort keep`."
    )]
    Run(Box<RunArguments>),
}

/// Options for evaluating a registry.
#[derive(Debug, Clone, clap::Args)]
pub struct RunArguments {
    /// The registry's name, or a definition file
    #[arg(value_name = "REGISTRY")]
    registry: String,
    #[command(flatten)]
    by: GroupArguments,
    #[command(flatten)]
    count: CountArguments,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the registry cannot be loaded or its query fails.
pub async fn run(command: RegistryCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        RegistryCommand::List => list(Kind::Registry, &screen),
        RegistryCommand::Show { registry } => {
            show(&definition(Kind::Registry, &registry)?, &screen);
        }
        RegistryCommand::Run(request) => {
            let RunArguments { registry, by, count } = *request;
            let registry = definition(Kind::Registry, &registry)?;
            return PopulationQuery::new(registry, count, &screen)?.count(by, &screen).await;
        }
    }
    Ok(())
}
