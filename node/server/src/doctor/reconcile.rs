//! `medulla doctor --reconcile`, on a running node or a stopped data directory.

use std::path::{Path, PathBuf};
use std::time::Duration;

use node_app::config::imaging::ImagingConfig;
use node_app::config::lake::LakeConfig;
use node_app::reconcile::{ReconcileError, offline};
use node_app::{DirectoryKind, NodeConfig, signing_key};
use node_cli::client::remote::Api;
use node_cli::commands::keys::RootKeyArguments;
use node_cli::commands::typed::read;
use node_cli::failure::{Failure, hint};
use node_cli::screen::{Colour, Screen, Table};
use node_cli::{environment, settings};
use node_lake::files::Files;
use node_lake::position::layout;
use schema_api::reconcile::{ComponentCheck, Reconciliation};
use schema_types::error_code::ErrorCode;
use serde_json::json;

use crate::serve;

const PATH: &str = "/api/v1/reconcile";
/// The interval at which the node is polled for progress.
const POLL: Duration = Duration::from_millis(250);

/// The options of `--reconcile`.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct ReconcileArguments {
    /// Compare search index, lake and image archive with the journal, and repair differences
    #[arg(long)]
    pub(super) reconcile: bool,
    /// Report differences without repairing them
    #[arg(long, requires = "reconcile")]
    dry_run: bool,
    /// Address of a running node; the default without --data or --config [env: MEDULLA_TO]
    #[arg(long, value_name = "URL", requires = "reconcile")]
    #[arg(conflicts_with_all = ["data", "config"])]
    to: Option<String>,
    /// Configuration file of a stopped node, needed if it sets a tenant, views or folders
    #[arg(long, value_name = "FILE", requires = "reconcile")]
    config: Option<PathBuf>,
    /// The caller, for the audit log [env: MEDULLA_PRINCIPAL]
    #[arg(long, value_name = "NAME")]
    principal: Option<String>,
}

/// Runs the command.
pub(super) async fn run(
    arguments: ReconcileArguments,
    data: Option<PathBuf>,
    root_key: RootKeyArguments,
    screen: Screen,
) -> Result<(), Failure> {
    let repair = !arguments.dry_run;
    let config = match (arguments.config, data) {
        (Some(file), data) => serve::stopped_node(file, data, root_key)?,
        (None, Some(data)) => default_config(&data, &root_key)?,
        (None, None) => {
            let url = arguments.to.unwrap_or_else(settings::node);
            let api = Api::new(&url, arguments.principal, "HSYSADMIN".to_owned())?;
            return print_report(&screen, &online(&api, repair, &screen).await?);
        }
    };
    check_standalone(&config)?;
    let principal = arguments.principal.as_deref().unwrap_or("doctor");
    match Box::pin(offline(&environment::real(), &config, principal, repair)).await {
        Ok(report) => print_report(&screen, &report),
        Err(ReconcileError::Open(error)) => {
            screen.note("to reconcile a running node, use --to URL instead of --data");
            Err(error.into())
        }
        Err(ReconcileError::Start(error)) => {
            Err(Failure::Failed { code: Some(error.code.to_string()), message: error.message })
        }
    }
}

async fn online(api: &Api, repair: bool, screen: &Screen) -> Result<Reconciliation, Failure> {
    let started = api.post(PATH.to_owned(), &json!({ "repair": repair })).await?;
    let mut report: Reconciliation = read(&started)?;
    let (id, mut announced) = (report.id.clone(), 0);
    while report.state == "running" {
        for component in report.components.iter().skip(announced) {
            screen.note(format!("checking {}", component.name));
        }
        announced = report.components.len();
        tokio::time::sleep(POLL).await;
        report = read(&api.get(PATH).await?)?;
        if report.id != id {
            let reason = "the node restarted, or the address is that of a load balancer";
            return Err(Failure::failed(format!("the result is no longer available: {reason}")));
        }
    }
    Ok(report)
}

/// Returns the configuration of a node that stores its lake and images in its data directory.
fn default_config(data: &Path, root_key: &RootKeyArguments) -> Result<NodeConfig, Failure> {
    let mut config = NodeConfig::new(data);
    config.root_key = Some(root_key.directory(data)?.root_key);
    config.imaging = Some(ImagingConfig::default());
    let lake = Files::new(environment::real().disk, LakeConfig::default().place(&config));
    let layout = layout(&lake).map_err(|error| Failure::failed(error.to_string()))?;
    if layout.is_some_and(|layout| layout.has_site_views) {
        return Err(Failure::usage("the lake has site-specific views: pass --config FILE"));
    }
    config.lake = layout.map(|of| LakeConfig { has_omop: of.has_omop, ..LakeConfig::default() });
    Ok(config)
}

/// Rejects anything but a standalone node's directory. Opening a shared store here would take its
/// shards from the nodes that serve them.
fn check_standalone(config: &NodeConfig) -> Result<(), Failure> {
    let disk = environment::real().disk;
    let kind = DirectoryKind::of(&*disk, &config.data)?;
    let has_node = signing_key::public_key(&*disk, &config.data)?.is_some();
    if kind.has_store() && has_node && config.cluster.is_none() {
        return Ok(());
    }
    Err(Failure::usage(format!(
        "{} is not the data directory of a standalone node: use --to URL of a running node",
        config.data.display()
    )))
}

/// Returns the problems of a component that remain after the run.
fn problems(component: &ComponentCheck) -> Vec<String> {
    let (code, name) = (ErrorCode::Inconsistent, &component.name);
    let remaining = component.differences.iter().filter(|one| one.repaired < one.count);
    let mut problems: Vec<String> = remaining
        .map(|one| {
            format!("{code}: {name}: {}: {} {}", one.object, one.count - one.repaired, one.kind)
        })
        .collect();
    if component.truncated && component.repaired < component.found {
        let total = component.found - component.repaired;
        problems
            .push(format!("{code}: {name}: {total} differences in total; the list is truncated"));
    }
    problems
        .extend(component.error.iter().map(|error| format!("{error} ({name} not fully checked)")));
    problems
}

fn print_report(screen: &Screen, report: &Reconciliation) -> Result<(), Failure> {
    let mut table = Table::new(&["component", "object", "difference", "found", "repaired"]);
    for component in &report.components {
        for one in &component.differences {
            let texts = [&component.name, &one.object, &one.kind].map(Clone::clone);
            table.row(texts.into_iter().chain([one.count, one.repaired].map(|n| n.to_string())));
        }
    }
    if report.components.iter().any(|component| component.found > 0) {
        table.print(screen);
    }
    for ComponentCheck { name, checked, found, repaired, .. } in &report.components {
        screen.say(format!("{name}: {checked} checked, {found} differences, {repaired} repaired"));
    }
    if report.components.iter().all(|component| component.name != "lake") {
        screen.say("lake: not checked, this node has none");
    }
    let problems: Vec<String> = report.components.iter().flat_map(problems).collect();
    problems.iter().for_each(|problem| screen.say(screen.paint(Colour::Red, problem)));
    let advice = Vec::from_iter((!report.ok).then(|| hint(ErrorCode::Inconsistent.as_str())));
    advice.iter().for_each(|line| screen.say(line));
    screen.result(&json!({
        "ok": report.ok,
        "problems": problems,
        "advice": advice,
        "repair": report.repair,
        "components": report.components,
    }));
    if report.ok { Ok(()) } else { Err(Failure::Checked) }
}
