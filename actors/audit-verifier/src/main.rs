//! `medulla-audit-verifier` reads an exported audit log and reports whether it is intact. The exit
//! code is 0 if it is, 1 if it is not, and 2 for a usage error.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use actors_audit_verifier::{
    SavedHeads, Verdict, Verifier, encode_saved_heads, parse_hex_key, parse_saved_heads,
};
use clap::Parser;

/// Verify an exported audit log independently of the code that wrote it
#[derive(Debug, Parser)]
#[command(name = "medulla-audit-verifier", version)]
#[command(
    after_help = "Example:\n  medulla audit export --format log --data ./medulla-data > log\n  \
    medulla-audit-verifier log --key 5f0c.. --memory heads"
)]
struct Arguments {
    /// The exported log; - for standard input
    log: PathBuf,
    /// Public key of a node (64 hexadecimal digits); repeat for each node of a cluster. Record the
    /// key when the node is set up instead of reading it from the machine being checked
    #[arg(long, value_name = "KEY", required = true)]
    key: Vec<String>,
    /// State file with the heads verified by earlier runs; it is read and updated. It reveals a log
    /// that was truncated, or rewritten using the private key. Keep it where the node's
    /// administrators cannot write
    #[arg(long, value_name = "FILE")]
    memory: Option<PathBuf>,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let result = verify(&arguments);
    let (text, code) = match &result {
        Ok(verdicts) if verdicts.iter().all(|verdict| verdict.finding.is_none()) => {
            let records: u64 = verdicts.iter().map(|verdict| verdict.records).sum();
            (format!("sound: {records} records in {} shards", verdicts.len()), 0)
        }
        Ok(verdicts) => {
            (verdicts.iter().filter_map(describe_finding).collect::<Vec<_>>().join("\n"), 1)
        }
        Err(reason) => (reason.clone(), 2),
    };
    let _reader_gone = writeln!(io::stdout(), "{text}");
    ExitCode::from(code)
}

fn describe_finding(verdict: &Verdict) -> Option<String> {
    let finding = verdict.finding.as_ref()?;
    let (shard, first, last) = (verdict.shard, finding.first, finding.at_most);
    let place = if first == last {
        format!("record {first}")
    } else {
        format!("records {first} to {last}")
    };
    let (what, proven) = (finding.what, verdict.proven);
    Some(format!("shard {shard}, {place}: {what}; records before {proven} are proven intact"))
}

fn verify(arguments: &Arguments) -> Result<Vec<Verdict>, String> {
    let memory = arguments.memory.as_deref();
    let known = memory.map_or_else(|| Ok(SavedHeads::new()), read_memory)?;
    let keys = arguments.key.iter().map(|key| parse_hex_key(key)).collect::<Option<Vec<_>>>();
    let keys = keys.ok_or("a key is not the 64 hexadecimal digits of an Ed25519 key")?;
    let mut verifier = Verifier::new(&keys, known)?;
    let failed = |error: io::Error| format!("{}: {}", arguments.log.display(), error.kind());
    let input: Box<dyn BufRead> = if arguments.log.as_os_str() == "-" {
        Box::new(io::stdin().lock())
    } else {
        Box::new(BufReader::new(File::open(&arguments.log).map_err(failed)?))
    };
    for line in input.lines() {
        verifier.line(&line.map_err(failed)?)?;
    }
    let verdicts = verifier.finish();
    let is_sound = verdicts.iter().all(|verdict| verdict.finding.is_none());
    if let Some(path) = memory.filter(|_| is_sound) {
        let failed = |error: io::Error| format!("{}: {}", path.display(), error.kind());
        let fresh = path.with_extension("new");
        fs::write(&fresh, encode_saved_heads(&verdicts)).map_err(failed)?;
        fs::rename(&fresh, path).map_err(failed)?;
    }
    Ok(verdicts)
}

fn read_memory(path: &Path) -> Result<SavedHeads, String> {
    match fs::read_to_string(path) {
        Ok(text) => parse_saved_heads(&text),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(SavedHeads::new()),
        Err(error) => Err(format!("{}: {}", path.display(), error.kind())),
    }
}
