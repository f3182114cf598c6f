//! `medulla audit`: verifying the audit log, proving that a record is in it, listing accesses, and
//! exporting it.

use std::path::PathBuf;

use actors_audit::{KeyId, SignedTreeHead, verify_inclusion};
use node_app::offline::{self, OfflineDirectory, OfflineReport};
use schema_api::audit::{AuditRecord, LogReport, PatientTrail, ProvenRecord, Verification};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::access_anomalies::{self, UnusualCommand};
use super::disclosures::{self, DisclosureCommand};
use super::formatting::{at, list};
use super::keys::RootKeyArguments;
use super::review::{self, ReviewCommand};
use super::typed::{format_optional_time, read};
use crate::client::http::percent_encode;
use crate::client::remote::{Api, Remote};
use crate::failure::{Failure, hint};
use crate::screen::{Colour, Screen, Table};

/// Verify, inspect and export the audit log
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla audit verify --data ./medulla-data\n  \
    medulla audit patient N000012")]
pub enum AuditCommand {
    /// Verify every record of every shard, and report the first invalid one
    #[command(after_help = "Example:\n  medulla audit verify --data ./medulla-data\n  \
        medulla audit verify --to http://127.0.0.1:8080")]
    Verify {
        /// Verify offline, in the data directory of a node that is not running
        #[arg(long, value_name = "DIR", conflicts_with = "to")]
        data: Option<PathBuf>,
        /// The root key of the data directory.
        #[command(flatten)]
        root_key: RootKeyArguments,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Show one record, and verify the proof that it is in the signed log
    #[command(after_help = "Example:\n  medulla audit prove 17 --shard 3")]
    Prove {
        /// The record's index in its shard
        index: u64,
        /// The shard
        #[arg(long, default_value_t = 0)]
        shard: u16,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// List all accesses to a patient's record
    #[command(after_help = "Example:\n  medulla audit patient N000012")]
    Patient {
        /// The patient's record key or any identifier
        id: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// The commands for the accounting of disclosures.
    #[command(flatten)]
    Disclosures(DisclosureCommand),
    /// The commands for access reviews.
    #[command(flatten)]
    Review(ReviewCommand),
    /// The commands for access anomalies.
    #[command(flatten)]
    Unusual(UnusualCommand),
    /// Export all records, one per line, as FHIR AuditEvents or as the signed log itself
    #[command(after_help = "Example:\n  medulla audit export --format fhir > events.ndjson\n  \
        medulla audit export --format log --data ./medulla-data > log\n\n\
        medulla-audit-verifier checks a log on another machine.")]
    Export {
        /// The output format
        #[arg(long, value_enum, default_value = "fhir")]
        format: ExportFormat,
        /// The data directory of a node that is not running; required for --format log
        #[arg(long, value_name = "DIR", required_if_eq("format", "log"))]
        data: Option<PathBuf>,
        /// The root key of the data directory.
        #[command(flatten)]
        root_key: RootKeyArguments,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// The output format of an audit export.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ExportFormat {
    /// FHIR AuditEvent, from a running node
    Fhir,
    /// Records and signed heads as they are stored, from a data directory
    Log,
}

const PURPOSE: &str = "HOPERAT";

/// Runs the command.
///
/// # Errors
///
/// Fails if the options conflict, the audit log cannot be read or verification fails.
pub async fn run(command: AuditCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        AuditCommand::Verify { data: Some(data), root_key, .. } => {
            let report = check(&root_key.directory(&data)?).await?;
            print_verification(&screen, &offline_json(&report), Some(&report))
        }
        AuditCommand::Verify { data: None, remote, .. } => {
            let answer = remote.api(PURPOSE)?.get("/api/v1/audit/verify").await?;
            print_verification(&screen, &answer, None)
        }
        AuditCommand::Prove { index, shard, remote } => {
            prove(&remote.api(PURPOSE)?, shard, index, &screen).await
        }
        AuditCommand::Patient { id, remote } => {
            let path = format!("/api/v1/audit/patients/{}", percent_encode(&id));
            let answer = remote.api(PURPOSE)?.get(path).await?;
            let trail: PatientTrail = read(&answer)?;
            records(&screen, trail.records);
            screen.result(&answer);
            Ok(())
        }
        AuditCommand::Review(command) => review::run(command, screen).await,
        AuditCommand::Unusual(command) => access_anomalies::run(command, screen).await,
        AuditCommand::Disclosures(command) => disclosures::run(command, screen).await,
        AuditCommand::Export { format: ExportFormat::Log, data: Some(data), root_key, .. } => {
            export_log(&root_key.directory(&data)?, &screen).await
        }
        AuditCommand::Export { data: Some(_), .. } => {
            Err(Failure::usage("--data requires --format log"))
        }
        AuditCommand::Export { data: None, remote, .. } => {
            export(&remote.api(PURPOSE)?, &screen).await
        }
    }
}

/// Verifies a data directory that no node is using.
///
/// # Errors
///
/// Fails if the data directory cannot be opened or read.
pub async fn check(directory: &OfflineDirectory) -> Result<OfflineReport, Failure> {
    Ok(offline::check(directory).await?)
}

/// Converts an offline report to the JSON that a running node would return.
pub fn offline_json(report: &OfflineReport) -> Value {
    let first_bad = report.first_bad();
    let reports: Vec<Value> = report
        .shards
        .iter()
        .map(|shard| {
            let finding = |finding: &actors_audit::Finding| {
                json!({
                    "kind": format!("{:?}", finding.kind),
                    "index": finding.index,
                    "detail": finding.detail,
                })
            };
            json!({
                "shard": shard.shard.0,
                "ok": shard.ok,
                "records": shard.records,
                "first_bad": shard.first_bad,
                "proven_below": shard.proven_below,
                "anchored_below": shard.anchored_below,
                "heads_checked": shard.heads_checked,
                "findings": shard.findings.iter().map(finding).collect::<Vec<_>>(),
                "findings_dropped": shard.findings_dropped,
            })
        })
        .collect();
    json!({
        "ok": report.is_ok(),
        "records": report.records(),
        "shards": report.shards.len(),
        "first_bad": first_bad.map(|(shard, index)| json!({ "shard": shard, "index": index })),
        "problems": report.problems,
        "folder": report.folder.to_string(),
        "unchecked": report.without_logs(),
        "reports": reports,
    })
}

/// Prints the verification result. `offline` is the report for a data directory, which has more
/// detail than a node's response.
fn print_verification(
    screen: &Screen,
    answer: &Value,
    offline: Option<&OfflineReport>,
) -> Result<(), Failure> {
    let Verification { ok, records, shards, first_bad, reports } = read(answer)?;
    logs(screen, &reports);
    let problems = offline.into_iter().flat_map(|report| &report.problems);
    problems.for_each(|problem| screen.say(problem));
    if let (true, Some(reason)) = (ok, offline.and_then(OfflineReport::without_logs)) {
        screen.say(format!("no audit log to check: {reason}"));
    } else if ok {
        let words = screen.paint(Colour::Green, "audit verified");
        screen.say(format!("{words}: {records} records in {shards} shards"));
    } else {
        let words = screen.paint(Colour::Red, "audit log does not verify");
        let code = ErrorCode::AuditBroken;
        let bad = first_bad
            .map(|bad| format!(", first bad record: shard {} index {}", bad.shard, bad.index));
        let bad = bad.unwrap_or_default();
        screen.say(format!("{code}: {words}{bad} ({})", hint(code.as_str())));
    }
    screen.result(answer);
    if ok { Ok(()) } else { Err(Failure::Checked) }
}

fn logs(screen: &Screen, reports: &[LogReport]) {
    if reports.is_empty() {
        return;
    }
    let mut table = Table::new(&["shard", "records", "proven", "heads", "result"]);
    for LogReport { shard, ok, records, proven_below, heads_checked, .. } in reports {
        let result = if *ok { "ok".to_owned() } else { screen.paint(Colour::Red, "bad") };
        let [records, proven, heads] =
            [records, proven_below, heads_checked].map(ToString::to_string);
        table.row([shard.to_string(), records, proven, heads, result]);
    }
    table.print(screen);
    for LogReport { shard, findings, .. } in reports {
        for finding in findings {
            let place = format!("shard {shard} index {}", finding.index);
            screen.say(format!("{place}: {}: {}", finding.kind, finding.detail));
        }
    }
}

fn records(screen: &Screen, records: Vec<AuditRecord>) {
    if records.is_empty() {
        screen.say("no records");
        return;
    }
    let mut table =
        Table::new(&["at", "who", "purpose", "action", "operation", "outcome", "shard", "index"]);
    for record in records {
        let outcome = format!("{} {}", record.outcome, record.code.unwrap_or_default());
        table.row([
            format_optional_time(Some(&record.at)),
            record.principal,
            record.purpose,
            record.action,
            record.operation,
            outcome.trim().to_owned(),
            record.shard.to_string(),
            record.index.to_string(),
        ]);
    }
    table.print(screen);
}

async fn prove(api: &Api, shard: u16, index: u64, screen: &Screen) -> Result<(), Failure> {
    let mut answer = api.get(format!("/api/v1/audit/records/{shard}/{index}")).await?;
    let proof: ProvenRecord = read(&answer)?;
    if is_signed_by_another(&proof) {
        let reason = format!(
            "the responding node does not know the key that signed shard {shard}: query the \
             shard's owner (`medulla shard list`)"
        );
        let code = Some(ErrorCode::ShardMoved.as_str().to_owned());
        return Err(Failure::Failed { code, message: reason });
    }
    let proven = is_proven(&proof, shard, index);
    records(screen, vec![proof.record]);
    let (size, key) = (proof.head.size, proof.head.key_id);
    screen.say(if proven {
        format!("proven: the record is in the log of {size} records that key {key} signed")
    } else {
        format!("{}: the proof is invalid", ErrorCode::AuditBroken)
    });
    if let Some(map) = answer.as_object_mut() {
        map.insert("ok".to_owned(), Value::Bool(proven));
    }
    screen.result(&answer);
    if proven { Ok(()) } else { Err(Failure::Checked) }
}

/// Returns whether the proof's tree head was signed with a different key than the public key in the
/// proof, which means that another node signed it. Such a proof can be neither confirmed nor
/// refuted.
fn is_signed_by_another(proof: &ProvenRecord) -> bool {
    let signed = hex::decode(&proof.head.signed).ok();
    let signed = signed.and_then(|signed| SignedTreeHead::decode(&signed).ok());
    let key = hex::decode(&proof.public_key).ok().and_then(|key| <[u8; 32]>::try_from(key).ok());
    signed.zip(key).is_some_and(|(signed, key)| signed.head.key_id != KeyId::of(&key))
}

/// Verifies the signature and the Merkle path locally, without trusting the node.
fn is_proven(proof: &ProvenRecord, shard: u16, index: u64) -> bool {
    let hash = |text: &str| <[u8; 32]>::try_from(hex::decode(text).ok()?).ok();
    let path: Option<Vec<[u8; 32]>> = proof.path.iter().map(|step| hash(step)).collect();
    let parts = || {
        let signed = hex::decode(&proof.head.signed).ok()?;
        let head = SignedTreeHead::decode(&signed).ok()?;
        let (leaf, key) = (hash(&proof.leaf_hash)?, hash(&proof.public_key)?);
        Some((head, leaf, key, path?))
    };
    let Some((signed, leaf, key, path)) = parts() else { return false };
    let head = signed.head;
    let is_this_shard = head.shard.0 == shard;
    let is_signed = signed.verify(&key).is_ok();
    let is_inside = verify_inclusion(&leaf, index, head.size, &path, &head.root).is_ok();
    is_this_shard && is_signed && is_inside
}

async fn export(api: &Api, screen: &Screen) -> Result<(), Failure> {
    let mut path = "/api/v1/audit/export?format=fhir&limit=1000".to_owned();
    let mut count = 0_u64;
    loop {
        let bundle = api.get(path).await?;
        for entry in list(&bundle, "/entry") {
            count += 1;
            let line = entry.get("resource").unwrap_or(entry).to_string();
            crate::screen::output(&line);
        }
        let links = list(&bundle, "/link");
        let next = links.iter().find(|link| at(link, "/relation") == "next");
        let Some(next) = next.map(|link| at(link, "/url")) else { break };
        if crate::screen::is_stdout_closed() {
            break;
        }
        path = next;
    }
    screen.note(format!("{count} records"));
    screen.result(&json!({ "records": count }));
    Ok(())
}

async fn export_log(directory: &OfflineDirectory, screen: &Screen) -> Result<(), Failure> {
    let mut lines = 0_u64;
    let count = |line: &str| {
        lines += 1;
        crate::screen::output(line);
    };
    offline::export_log(directory, count).await?;
    // A cluster node stores its key in the data directory, but a directory that was moved may lack
    // it.
    let key = offline::public_key(&*directory.disk, &directory.data)
        .unwrap_or_else(|_| "not available".to_owned());
    screen.note(format!("{lines} lines; public key of the node: {key}"));
    screen.result(&json!({ "lines": lines, "public_key": key }));
    Ok(())
}

#[cfg(test)]
mod tests {
    use actors_audit::{Appender, HeadSigner};
    use schema_api::Time;
    use schema_api::audit::TreeHead;
    use schema_types::ids::ShardId;
    use schema_types::time::Timestamp;

    use super::*;

    fn record() -> AuditRecord {
        let record = json!({
            "shard": 2, "index": 1, "at": "2026-01-31T08:00:00Z", "principal": "ada",
            "purpose": "TREAT", "action": "R", "entity": "patient N.1", "operation": "show",
            "outcome": "done", "code": null, "source": "api", "command_id": "1", "message": null,
            "sequence": 1, "events": 0, "client": null,
        });
        read(&record).unwrap()
    }

    /// Returns a tree head with only the signed bytes set. Verification must ignore the other
    /// fields.
    fn head(signed: String) -> TreeHead {
        let at = Time("2026-01-31T08:00:00Z".to_owned());
        let [root, key_id, signature] = <[String; 3]>::default();
        TreeHead { shard: 0, size: 0, root, at, key_id, signature, signed }
    }

    #[test]
    fn proof_is_verified_locally() {
        let signer = HeadSigner::new(&[7; 32]);
        let mut log = Appender::new(ShardId(2));
        let (_, first) = log.append(b"one".to_vec()).unwrap();
        let (_, second) = log.append(b"two".to_vec()).unwrap();
        let signed = signer.sign(log.head(Timestamp::from_unix_seconds(1), signer.key_id()));
        let answer = ProvenRecord {
            patients: Vec::new(),
            record: record(),
            leaf_hash: hex::encode(actors_audit::leaf_hash(b"two")),
            path: vec![hex::encode(actors_audit::leaf_hash(b"one"))],
            head: head(hex::encode(signed.encode())),
            public_key: hex::encode(signer.public()),
        };
        assert!(is_proven(&answer, 2, 1));
        assert!(!is_proven(&answer, 2, 0), "another place");
        assert!(!is_proven(&answer, 1, 1), "another shard");
        let mut forged = answer.clone();
        forged.leaf_hash = hex::encode(actors_audit::leaf_hash(b"too"));
        assert!(!is_proven(&forged, 2, 1));
        assert!(!is_signed_by_another(&forged), "verification must fail on any node");
        let mut other_key = answer;
        other_key.public_key = hex::encode(HeadSigner::new(&[8; 32]).public());
        assert!(!is_proven(&other_key, 2, 1));
        assert!(is_signed_by_another(&other_key));
        drop((first, second));
    }

    #[test]
    fn offline_and_live_reports_have_the_documented_keys() {
        let problems = vec!["x".to_owned()];
        let report = OfflineReport { problems, ..OfflineReport::default() };
        let rendered = offline_json(&report);
        for key in ["records", "shards", "ok", "first_bad"] {
            assert!(rendered.get(key).is_some(), "{key}");
        }
        assert_eq!(rendered["ok"], json!(false));
        let known: Verification = read(&rendered).unwrap();
        assert!(!known.ok && known.reports.is_empty());
    }
}
