//! Command-line parsing: the commands of `medulla`, and the settings that supply defaults for their
//! options.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};
use node_cli::client::trust::TrustArguments;
use node_cli::commands::{
    account, alert, audit, cert, claim, cohort, correction, day, deidentify, device, emergency,
    erase, explain, export, facility, governance, keys, measure, omop, patient, policy, quarantine,
    query, receiver, registry, source, sql, trend, view,
};
use node_cli::ingest;
use node_cli::screen::Colours;
use node_cli::settings::{self, GLOBAL_OPTIONS_HEADING, Settings, Sources};
use node_server::{backup, cluster, doctor, serve, store, upgrade};

use crate::{bench, confirm, help_groups};

/// A healthcare data platform as a cluster of supervised actors
#[derive(Debug, Parser)]
#[command(name = "medulla", version, arg_required_else_help = true)]
#[command(after_help = help())]
pub(crate) struct Arguments {
    /// Print one JSON object as the last line of standard output, for scripts
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS_HEADING)]
    pub(crate) json: bool,
    /// Log filter for standard error, for example debug or node_hl7=debug
    #[arg(long, global = true, value_name = "FILTER", help_heading = GLOBAL_OPTIONS_HEADING)]
    pub(crate) log: Option<String>,
    /// When to use colours [default: auto: on a terminal, unless NO_COLOR is set]
    #[arg(long, global = true, value_name = "WHEN", help_heading = GLOBAL_OPTIONS_HEADING)]
    #[arg(value_enum, alias = "colour")]
    pub(crate) color: Option<Colours>,
    /// Show times in UTC instead of the local time zone; --json always uses UTC
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS_HEADING)]
    pub(crate) utc: bool,
    /// Skip the confirmation of irreversible actions; it is only shown on a terminal
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS_HEADING)]
    pub(crate) yes: bool,
    /// The settings profile to use, see `medulla --help` [env: MEDULLA_PROFILE]
    #[arg(long, global = true, value_name = "NAME", help_heading = GLOBAL_OPTIONS_HEADING)]
    profile: Option<String>,
    #[command(flatten)]
    pub(crate) trust: TrustArguments,
    #[command(subcommand)]
    pub(crate) command: Command,
}

fn help() -> String {
    let examples = "Examples:\n  medulla demo\n  medulla serve --insecure-dev";
    format!("{examples}\n\n{}", settings::HELP)
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Demo(node_demo::DemoArguments),
    Serve(Box<serve::ServeArguments>),
    Store(store::StoreArguments),
    Ingest(ingest::IngestArguments),
    Export(export::ExportArguments),
    #[command(subcommand)]
    Patient(patient::PatientCommand),
    #[command(subcommand)]
    Correction(correction::CorrectionCommand),
    #[command(subcommand)]
    Alert(alert::AlertCommand),
    #[command(subcommand)]
    Quarantine(quarantine::QuarantineCommand),
    #[command(subcommand)]
    Source(source::SourceCommand),
    #[command(subcommand)]
    Receiver(receiver::ReceiverCommand),
    #[command(subcommand)]
    Claim(claim::ClaimCommand),
    Query(query::QueryArguments),
    Sql(sql::SqlArguments),
    #[command(subcommand)]
    Measure(measure::MeasureCommand),
    #[command(subcommand)]
    Registry(registry::RegistryCommand),
    #[command(subcommand)]
    Cohort(cohort::CohortCommand),
    #[command(subcommand)]
    Facility(facility::FacilityCommand),
    #[command(subcommand)]
    Device(device::DeviceCommand),
    #[command(subcommand)]
    Shard(cluster::ShardCommand),
    #[command(subcommand)]
    Node(cluster::NodeCommand),
    #[command(subcommand)]
    Upgrade(upgrade::UpgradeCommand),
    #[command(subcommand)]
    Audit(audit::AuditCommand),
    #[command(subcommand)]
    Cert(cert::CertCommand),
    #[command(subcommand)]
    Account(account::AccountCommand),
    Login(account::LoginArguments),
    Emergency(emergency::EmergencyArguments),
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    #[command(subcommand)]
    Tenant(governance::TenantCommand),
    #[command(subcommand)]
    Keys(keys::KeysCommand),
    Erase(erase::EraseArguments),
    Deidentify(deidentify::DeidentifyArguments),
    Day(day::DayArguments),
    #[command(subcommand)]
    Trend(trend::TrendCommand),
    View(view::ViewArguments),
    Omop(omop::OmopArguments),
    Explain(explain::ExplainArguments),
    Doctor(doctor::DoctorArguments),
    Backup(backup::BackupArguments),
    Restore(backup::RestoreArguments),
    Bench(bench::BenchArguments),
    #[cfg(feature = "kafka")]
    #[command(subcommand)]
    Kafka(node_cli::kafka::KafkaCommand),
}

impl Command {
    /// Returns the default log filter: servers log their activity, and other commands only warnings
    /// and errors.
    pub(crate) const fn default_log_filter(&self) -> &'static str {
        match self {
            // Silence Raft's messages about unreachable peers and the object store client's
            // messages about each retry. The node reports both more clearly.
            Self::Serve(_) => "info,openraft=off,object_store=warn",
            Self::Store(_) => "info",
            Self::Demo(_)
            | Self::Ingest(_)
            | Self::Export(_)
            | Self::Patient(_)
            | Self::Correction(_)
            | Self::Alert(_)
            | Self::Quarantine(_)
            | Self::Source(_)
            | Self::Receiver(_)
            | Self::Claim(_)
            | Self::Query(_)
            | Self::Sql(_)
            | Self::Measure(_)
            | Self::Registry(_)
            | Self::Cohort(_)
            | Self::Facility(_)
            | Self::Device(_)
            | Self::Shard(_)
            | Self::Node(_)
            | Self::Upgrade(_)
            | Self::Audit(_)
            | Self::Cert(_)
            | Self::Account(_)
            | Self::Login(_)
            | Self::Emergency(_)
            | Self::Policy(_)
            | Self::Tenant(_)
            | Self::Keys(_)
            | Self::Erase(_)
            | Self::Deidentify(_)
            | Self::Day(_)
            | Self::Trend(_)
            | Self::View(_)
            | Self::Omop(_)
            | Self::Explain(_)
            | Self::Doctor(_)
            | Self::Backup(_)
            | Self::Restore(_)
            | Self::Bench(_) => "warn",
            #[cfg(feature = "kafka")]
            Self::Kafka(_) => "warn",
        }
    }
}

/// A parsed command line and its settings.
pub(crate) struct Invocation {
    pub(crate) arguments: Arguments,
    pub(crate) matches: ArgMatches,
    pub(crate) settings: Settings,
}

impl Invocation {
    /// Parses the command line. Exits the process if it is invalid or requests help.
    pub(crate) fn read(words: &[OsString], variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let settings = Sources { variable, profile: find_early_option(words, "--profile") }.read();
        let mut command = settings.apply_as_defaults(help_groups::apply(Arguments::command()));
        if find_early_option(words, "--color").as_deref() == Some("never") {
            command = command.color(clap::ColorChoice::Never);
        }
        let matches = command.try_get_matches_from(words).unwrap_or_else(|error| {
            // The missing argument may be defined in the unreadable profile, so report that problem
            // instead.
            let is_missing = error.kind() == ErrorKind::MissingRequiredArgument;
            match settings.problem().filter(|_| is_missing) {
                Some(problem) => Arguments::command().error(ErrorKind::Io, problem).exit(),
                None => error.exit(),
            }
        });
        let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
        Self { arguments, matches, settings }
    }

    /// Returns the nodes that the command connects to as a client. The list is empty for servers
    /// and for commands that start their own node.
    pub(crate) fn nodes(&self) -> Vec<String> {
        let (names, last) = confirm::innermost(&self.matches);
        let named = last.try_get_many::<String>("to").ok().flatten().into_iter().flatten();
        let named: Vec<String> = named.filter(|to| to.contains("://")).cloned().collect();
        // In `audit disclosures`, `--to` is primarily a time, so it has no default node address.
        let has =
            |id: &str| last.try_get_one::<std::path::PathBuf>(id).is_ok_and(|it| it.is_some());
        let is_online_doctor = names == ["doctor"] && !has("data") && !has("config");
        let is_usual = named.is_empty() && (names == ["audit", "disclosures"] || is_online_doctor);
        if is_usual { vec![self.settings.node()] } else { named }
    }
}

/// Returns the value of an option that is needed before the command line can be parsed.
fn find_early_option(words: &[OsString], option: &str) -> Option<String> {
    let mut words = words.iter().map_while(|word| word.to_str()).take_while(|word| *word != "--");
    while let Some(word) = words.next() {
        match word.strip_prefix(option) {
            Some("") => return words.next().map(str::to_owned),
            Some(rest) if rest.starts_with('=') => return rest.get(1..).map(str::to_owned),
            Some(_) | None => {}
        }
    }
    None
}

#[cfg(test)]
#[path = "arguments_test.rs"]
mod tests;
