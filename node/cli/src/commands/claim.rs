//! `medulla claim`: unpaid claims, with their age and the reason.

use schema_api::claim::{OpenSum, UnpaidList};

use super::typed::read;
use crate::client::http::percent_encode;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Claims that payers and patients have not paid
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla claim list")]
pub enum ClaimCommand {
    /// List open amounts, oldest first, with the reasons that payers gave
    #[command(after_help = "Examples:\n  medulla claim list\n  \
        medulla claim list --why denied --age older")]
    List(ListArguments),
}

/// The arguments of `medulla claim list`.
#[derive(Debug, Clone, clap::Args)]
pub struct ListArguments {
    /// Only claims submitted to this payer
    #[arg(long, value_name = "NAME")]
    insurer: Option<String>,
    /// Only amounts that are open for this reason
    #[arg(long, value_name = "REASON")]
    #[arg(value_parser = ["never-answered", "returned", "in-process", "denied", "partly-paid",
        "patient-owes"])]
    why: Option<String>,
    /// Only amounts in this age range
    #[arg(long, value_name = "AGE")]
    #[arg(value_parser = ["to-30-days", "to-60-days", "to-90-days", "older"])]
    age: Option<String>,
    /// Only claims since this date [default: a year ago]
    #[arg(long, value_name = "DATE")]
    from: Option<String>,
    /// Maximum number of amounts to show
    #[arg(long, value_name = "N", default_value = "100")]
    limit: u32,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: ClaimCommand, screen: Screen) -> Result<(), Failure> {
    let ClaimCommand::List(arguments) = command;
    let ListArguments { insurer, why, age, from, limit, remote } = arguments;
    let mut path = format!("/api/v1/claims/unpaid?limit={limit}");
    for (name, value) in [("insurer", insurer), ("why", why), ("age", age), ("from", from)] {
        if let Some(value) = value {
            path.push_str(&format!("&{name}={}", percent_encode(&value)));
        }
    }
    let answer = remote.api("HPAYMT")?.get(&path).await?;
    let known: UnpaidList = read(&answer)?;
    if !screen.is_json {
        show(&screen, &known);
    }
    screen.result(&answer);
    Ok(())
}

fn show(screen: &Screen, known: &UnpaidList) {
    if known.unpaid.is_empty() {
        screen.say("nothing is unpaid");
        return;
    }
    let mut table =
        Table::new(&["since", "amount", "why", "insurer", "claim", "patient", "reasons"]);
    for one in &known.unpaid {
        table.row([
            one.since.clone(),
            format!("{} {}", one.amount, one.currency).trim_end().to_owned(),
            one.why.replace('-', " "),
            one.insurer.clone(),
            one.number.clone(),
            one.patient.clone(),
            one.reasons.join("; "),
        ]);
    }
    table.print(screen);
    if known.next.is_some() {
        screen.note(format!("only the first {} are shown: see --limit", known.unpaid.len()));
    }
    let sum = |sum: &OpenSum| {
        let OpenSum { name, currency, count, amount } = sum;
        format!("{}: {count} with {amount} {currency}", name.replace('-', " ")).trim().to_owned()
    };
    let sums: Vec<String> = known.by_why.iter().map(sum).collect();
    screen.say(format!("in total, {}", sums.join(", ")));
}
