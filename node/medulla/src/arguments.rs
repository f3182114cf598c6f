//! The command line: what `medulla` can be asked, and the settings that stand behind its options.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::client::trust::TrustArguments;
use crate::commands::{
    account, alert, audit, backup, bench, cert, claim, cluster, cohort, correction, day,
    deidentify, device, doctor, emergency, erase, explain, export, facility, governance, keys,
    measure, omop, patient, policy, quarantine, query, receiver, registry, source, sql, store,
    trend, upgrade, view,
};
use crate::screen::Colours;
use crate::settings::{self, Settings, Sources};
use crate::{confirm, demo, ingest, serve};

/// The heading over options that every command has.
pub(crate) const EVERYWHERE: &str = "Options of every command";

/// A healthcare data platform as a cluster of supervised actors
#[derive(Debug, Parser)]
#[command(name = "medulla", version, arg_required_else_help = true)]
#[command(after_help = help())]
pub(crate) struct Arguments {
    /// One JSON object as the last line of standard output, for programs
    #[arg(long, global = true, help_heading = EVERYWHERE)]
    pub(crate) json: bool,
    /// What is logged to standard error, for example debug or node_ingest=debug
    #[arg(long, global = true, value_name = "FILTER", help_heading = EVERYWHERE)]
    pub(crate) log: Option<String>,
    /// Colours [default: auto: on a terminal, unless NO_COLOR is set]
    #[arg(long, global = true, value_name = "WHEN", help_heading = EVERYWHERE)]
    #[arg(value_enum, alias = "colour")]
    pub(crate) color: Option<Colours>,
    /// Show times in UTC instead of your own zone; with --json they always are
    #[arg(long, global = true, help_heading = EVERYWHERE)]
    pub(crate) utc: bool,
    /// Do not ask before what cannot be undone; only people at a terminal are asked
    #[arg(long, global = true, help_heading = EVERYWHERE)]
    pub(crate) yes: bool,
    /// Settings of this name, see `medulla --help` [env: MEDULLA_PROFILE]
    #[arg(long, global = true, value_name = "NAME", help_heading = EVERYWHERE)]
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
    Demo(demo::DemoArguments),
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
    Kafka(crate::kafka::KafkaCommand),
}

impl Command {
    /// What is logged when nothing else is asked for: a node tells what it does, others only what
    /// went wrong.
    pub(crate) const fn usual_log(&self) -> &'static str {
        match self {
            // What Raft says of peers that are away, and the client of an object store of each
            // repeat, is said better by the node itself.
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

/// A command line with the settings that go with it.
pub(crate) struct Asked {
    pub(crate) arguments: Arguments,
    pub(crate) matches: ArgMatches,
    pub(crate) settings: Settings,
}

impl Asked {
    /// Reads the command line; ends the process when that is wrong or asks for help.
    pub(crate) fn read(words: &[OsString], variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let settings = Sources { variable, profile: stated(words, "--profile") }.read();
        let mut command = settings.applied(Arguments::command());
        if stated(words, "--color").as_deref() == Some("never") {
            command = command.color(clap::ColorChoice::Never);
        }
        let matches = command.try_get_matches_from(words).unwrap_or_else(|error| {
            // What is missing may stand in the profile that cannot be read.
            let is_missing = error.kind() == ErrorKind::MissingRequiredArgument;
            match settings.problem().filter(|_| is_missing) {
                Some(problem) => Arguments::command().error(ErrorKind::Io, problem).exit(),
                None => error.exit(),
            }
        });
        let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
        Self { arguments, matches, settings }
    }

    /// The nodes that the command talks to as a client; none when it is a server, or has its own.
    pub(crate) fn nodes(&self) -> Vec<String> {
        let (names, last) = confirm::innermost(&self.matches);
        let named = last.try_get_many::<String>("to").ok().flatten().into_iter().flatten();
        let named: Vec<String> = named.filter(|to| to.contains("://")).cloned().collect();
        // Its `--to` is a time first of all, and has no default therefore.
        let has =
            |id: &str| last.try_get_one::<std::path::PathBuf>(id).is_ok_and(|it| it.is_some());
        let is_online_doctor = names == ["doctor"] && !has("data") && !has("config");
        let is_usual = named.is_empty() && (names == ["audit", "disclosures"] || is_online_doctor);
        if is_usual { vec![self.settings.node()] } else { named }
    }
}

/// An option that is needed before the others can be read.
fn stated(words: &[OsString], option: &str) -> Option<String> {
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
