//! `medulla audit report|review|reviewed|principal`: reports and reviews of the audit log.

use schema_api::audit::AuditReport;
use schema_api::register::{Inventory, Processing};
use schema_api::review::{Review, Touched};
use serde_json::{Value, json};

use super::typed::{format_optional_time, read};
use crate::client::http::{percent_encode, with_query};
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::local_time;
use crate::screen::{Screen, Table};

const PURPOSE: &str = "HOPERAT";

/// Commands for reviewing the audit log.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum ReviewCommand {
    /// List unreviewed break-glass accesses, and users who accessed many patients, colleagues or
    /// specially protected patients, or accessed records outside working hours
    #[command(after_help = "Example:\n  medulla audit review --patients 100 --offset 60")]
    Review {
        /// Start of the period [default: a day before its end]
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        from: Option<String>,
        /// End of the period [default: now]
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        until: Option<String>,
        /// The number of patients that counts as many
        #[arg(long, value_name = "N", default_value_t = 50)]
        patients: u64,
        /// The site's offset from UTC, in minutes east
        #[arg(long, value_name = "MINUTES", default_value_t = 0, allow_negative_numbers = true)]
        offset: i64,
        #[command(flatten)]
        remote: Remote,
    },
    /// Record the result of reviewing a break-glass access, which removes it from the list
    #[command(after_help = "Example:\n  medulla audit reviewed 3.17 'justified, seen in the ER'")]
    Reviewed {
        /// The id of the access, as shown by `review`
        id: String,
        /// The result of the review
        finding: String,
        #[command(flatten)]
        remote: Remote,
    },
    /// List the patients whose data a principal accessed, for example for a breach notification
    #[command(after_help = "Example:\n  medulla audit principal ada --from 2026-01-01")]
    Principal {
        /// The principal's name, as in the audit log
        name: String,
        #[command(flatten)]
        span: Span,
    },
    /// Show a paged report of the audit log, filtered by patient, user or action, and sorted by any
    /// field
    #[command(after_help = "Example:\n  medulla audit report --from 2026-01-01 --sort patient\n  \
        medulla audit report --patient N000012 --action R --sort time --descending")]
    Report(ReportArguments),
    /// Show everything with access to patient data: nodes, listeners, keys, and each person and
    /// system that used it; covers the last 30 days by default
    #[command(after_help = "Example:\n  medulla audit inventory --from 2026-01-01 --json")]
    Inventory(Span),
    /// Show the record of processing activities (GDPR Article 30): purposes, recipients and numbers
    /// of patients; covers the last 30 days by default
    #[command(after_help = "Example:\n  medulla audit processing --from 2026-01-01 --json")]
    Processing(Span),
}

/// The filters and sort order of an audit report.
#[derive(Debug, Clone, clap::Args)]
pub struct ReportArguments {
    /// Only records about this patient, by record key or any identifier
    #[arg(long, value_name = "ID")]
    patient: Option<String>,
    /// Only records by this person or system, as named in the audit log
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only this action: C create, R read, U update, D delete, E execute
    #[arg(long, value_name = "LETTER")]
    action: Option<String>,
    /// Only records with this purpose of use, for example HRESCH; independent of your own --purpose
    #[arg(long, value_name = "P")]
    for_purpose: Option<String>,
    /// Only this outcome: done, repeated, denied or rejected
    #[arg(long, value_name = "OUTCOME")]
    outcome: Option<String>,
    /// Sort by time, patient, user, action, operation, purpose or outcome
    #[arg(long, value_name = "ELEMENT", default_value = "time")]
    sort: String,
    /// Sort in descending order
    #[arg(long)]
    descending: bool,
    /// Number of records per page
    #[arg(long, value_name = "N", default_value_t = 100)]
    limit: u64,
    /// The page token that was printed with the previous page
    #[arg(long, value_name = "TOKEN")]
    after: Option<String>,
    #[command(flatten)]
    span: Span,
}

impl ReportArguments {
    async fn run(self, screen: &Screen) -> Result<(), Failure> {
        let order = if self.descending { "descending" } else { "ascending" };
        let parameters = [
            ("from", self.span.from),
            ("to", self.span.until),
            ("patient", self.patient),
            ("user", self.user),
            ("action", self.action),
            ("purpose", self.for_purpose),
            ("outcome", self.outcome),
            ("sort", Some(self.sort)),
            ("order", Some(order.to_owned())),
            ("limit", Some(self.limit.to_string())),
            ("after", self.after),
        ];
        let path = with_query("/api/v1/audit/records", &parameters);
        let answer = self.span.remote.api(PURPOSE)?.get(path).await?;
        let report: AuditReport = read(&answer)?;
        if let Some(next) = &report.next {
            screen.note(format!("more with --after {next}"));
        }
        let columns =
            ["at", "principal", "purpose", "action", "entity", "operation", "outcome", "code"];
        let mut table = Table::new(&columns);
        for one in report.records {
            let (at, code) = (format_optional_time(Some(&one.at)), one.code.unwrap_or_default());
            let (who, what) = ([one.principal, one.purpose], [one.action, one.entity]);
            let how = [one.operation, one.outcome, code];
            table.row([at].into_iter().chain(who).chain(what).chain(how));
        }
        print_report(screen, &table, &answer, report.complete);
        Ok(())
    }
}

/// A period of time, and the node to query.
#[derive(Debug, Clone, clap::Args)]
pub struct Span {
    /// Start of the period
    #[arg(long, value_name = "T", value_parser = local_time::argument)]
    from: Option<String>,
    /// End of the period [default: now]
    #[arg(long, value_name = "T", value_parser = local_time::argument)]
    until: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

impl Span {
    async fn ask(self, path: &str) -> Result<Value, Failure> {
        let path = with_query(path, &[("from", self.from), ("to", self.until)]);
        self.remote.api(PURPOSE)?.get(path).await
    }
}

/// Runs the command.
pub(super) async fn run(command: ReviewCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        ReviewCommand::Review { from, until, patients, offset, remote } => {
            let parameters = [
                ("from", from),
                ("to", until),
                ("patients", Some(patients.to_string())),
                ("offset", Some(offset.to_string())),
            ];
            let path = with_query("/api/v1/audit/review", &parameters);
            let answer = remote.api(PURPOSE)?.get(path).await?;
            let review: Review = read(&answer)?;
            let mut table = Table::new(&["kind", "principal", "patients", "id", "at", "reason"]);
            for one in review.findings {
                let (patients, at) =
                    (one.patients.to_string(), format_optional_time(one.at.as_ref()));
                let [id, reason] = [one.id, one.reason].map(Option::unwrap_or_default);
                table.row([one.kind, one.principal, patients, id, at, reason]);
            }
            print_report(&screen, &table, &answer, review.complete);
            Ok(())
        }
        ReviewCommand::Reviewed { id, finding, remote } => {
            let path = format!("/api/v1/audit/review/{}", percent_encode(&id));
            let answer = remote.api(PURPOSE)?.post(path, &json!({ "finding": finding })).await?;
            screen.say(format!("{id}: noted"));
            screen.result(&answer);
            Ok(())
        }
        ReviewCommand::Report(report) => report.run(&screen).await,
        ReviewCommand::Inventory(span) => {
            inventory(&screen, &span.ask("/api/v1/audit/inventory").await?)
        }
        ReviewCommand::Processing(span) => {
            processing(&screen, &span.ask("/api/v1/audit/processing").await?)
        }
        ReviewCommand::Principal { name, span } => {
            let path = format!("/api/v1/audit/principals/{}", percent_encode(&name));
            let answer = span.ask(&path).await?;
            let touched: Touched = read(&answer)?;
            let mut table = Table::new(&["patient", "times", "first", "last"]);
            for one in touched.patients {
                let (first, last) =
                    (format_optional_time(Some(&one.first)), format_optional_time(Some(&one.last)));
                table.row([one.patient, one.times.to_string(), first, last]);
            }
            print_report(&screen, &table, &answer, touched.complete);
            Ok(())
        }
    }
}

fn inventory(screen: &Screen, answer: &Value) -> Result<(), Failure> {
    // Parse the inventory's per-node details as plain JSON, because they are not printed.
    let known: Inventory<Value> = read(answer)?;
    let mut table = Table::new(&["protocol", "address", "tls"]);
    for listener in known.listeners {
        table.row([listener.protocol, listener.address, listener.tls.to_string()]);
    }
    table.print(screen);
    let columns = ["principal", "purposes", "patients", "devices", "records", "last"];
    let mut table = Table::new(&columns);
    for one in known.systems {
        let (patients, devices) = (one.patients.to_string(), one.devices.to_string());
        let (records, last) = (one.records.to_string(), format_optional_time(Some(&one.last)));
        table.row([one.principal, one.purposes.join(", "), patients, devices, records, last]);
    }
    print_report(screen, &table, answer, known.complete);
    Ok(())
}

fn processing(screen: &Screen, answer: &Value) -> Result<(), Failure> {
    let known: Processing = read(answer)?;
    let mut table = Table::new(&["purpose", "recipients", "data", "patients", "first", "last"]);
    for one in known.processing {
        let (recipients, data) = (one.recipients.join(", "), one.data.join(", "));
        let (first, last) =
            (format_optional_time(Some(&one.first)), format_optional_time(Some(&one.last)));
        table.row([one.purpose, recipients, data, one.patients.to_string(), first, last]);
    }
    print_report(screen, &table, answer, known.complete);
    Ok(())
}

fn print_report(screen: &Screen, table: &Table, answer: &Value, is_complete: bool) {
    table.print(screen);
    if !is_complete {
        screen.say(
            "the result is incomplete because there are too many records: request a shorter period",
        );
    }
    screen.result(answer);
}
