//! Configuration validation. Reports all errors at once: unknown keys, wrong types, out-of-range
//! numbers and unreadable files. Validation starts nothing and writes nothing.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use node_cli::credentials;
use node_cli::failure::Failure;
use node_cli::nearest::nearest;
use schema_types::error_code::ErrorCode;
use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

use super::config::ServeConfig;
use super::{check_transport, outbound, security, variables};

/// The maximum of any configured duration, in seconds (100 years).
const SECONDS_MAX: u64 = 100 * 366 * 86_400;
const MILLISECONDS_MAX: u64 = SECONDS_MAX * 1_000;
const THREADS_MAX: u64 = 4_096;
const SHARDS_MAX: u64 = 16_384;
/// The minimum size of an entity in memory, in bytes.
const ENTITY_BYTES_MIN: u64 = 1_024;
/// The range of UTC offsets in use, in minutes.
pub(super) const OFFSET_MINUTES: RangeInclusive<i16> = -720..=840;

/// A configuration error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Problem {
    /// The line in the file. Errors without a line sort last.
    line: usize,
    code: Option<ErrorCode>,
    what: String,
}

impl From<String> for Problem {
    fn from(what: String) -> Self {
        Self { line: usize::MAX, code: None, what }
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Usage { code, message } => Self { code, ..message.into() },
            Failure::Failed { message, .. } => message.into(),
            Failure::Checked => String::new().into(),
        }
    }
}

impl std::fmt::Display for Problem {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(code) = self.code {
            write!(formatter, "{code}: ")?;
        }
        formatter.write_str(&self.what)
    }
}

/// A configuration being loaded, with the errors found so far.
#[derive(Debug, Default)]
pub(super) struct Draft {
    pub(super) config: ServeConfig,
    problems: Vec<Problem>,
    /// The file name and the line number of each key.
    name: String,
    lines: BTreeMap<String, usize>,
    /// The name of the environment variable for each key that a variable overrides.
    variables: BTreeMap<String, String>,
}

impl Draft {
    /// Reads a configuration file.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if the file cannot be read.
    pub(super) fn open(path: &Path) -> Result<Self, Failure> {
        let text = std::fs::read_to_string(path);
        let text =
            text.map_err(|error| Failure::usage(format!("{}: {}", path.display(), error.kind())))?;
        let text = credentials::expand_credentials_dir(&text)
            .map_err(|what| Failure::usage(format!("{}: {what}", path.display())))?;
        Ok(Self::read(&path.display().to_string(), &text))
    }

    /// Parses the text of a file. Invalid keys are recorded as errors and keep their defaults.
    fn read(name: &str, text: &str) -> Self {
        let mut draft = Self { name: name.to_owned(), ..Self::default() };
        let line = |at: usize| text.get(..at).unwrap_or(text).matches('\n').count() + 1;
        let (mut table, errors) = DeTable::parse_recoverable(text);
        for error in errors {
            let at = error.span().map_or(0, |span| span.start);
            draft.note_line(line(at), error.message());
        }
        visit_key_offsets(table.get_ref(), "", &mut |key, at| {
            draft.lines.insert(key, line(at));
        });
        // Each iteration removes the key that made the previous attempt fail.
        loop {
            match ServeConfig::deserialize(Deserializer::from(table.clone())) {
                Ok(config) => {
                    draft.config = config;
                    return draft;
                }
                Err(error) => {
                    let at = error.span().map_or(usize::MAX, |span| span.start);
                    let Some(key) = remove_key_at(table.get_mut(), at) else {
                        draft.note(error.message().to_owned());
                        return draft;
                    };
                    draft.note_line(line(at), &describe_serde_error(&key, error.message()));
                }
            }
        }
    }

    /// Applies overrides from environment variables. `None` is a value that is not UTF-8.
    pub(super) fn apply_variables(&mut self, named: Vec<(String, Option<String>)>) {
        for (name, text) in named {
            let text = text.ok_or_else(|| "is not UTF-8".to_owned());
            match text.and_then(|text| variables::apply_variable(&mut self.config, &name, &text)) {
                Ok(key) => drop(self.variables.insert(key, name)),
                Err(what) => self.note(format!("{name}: {what}")),
            }
        }
    }

    fn note(&mut self, what: impl Into<Problem>) {
        self.problems.push(what.into());
    }

    fn note_line(&mut self, line: usize, what: &str) {
        let what = format!("{}:{line}: {what}", self.name);
        self.problems.push(Problem { line, ..what.into() });
    }

    fn note_key(&mut self, key: &str, what: &str) {
        let what = format!("{key} {what}");
        match (self.variables.get(key), self.lines.get(key)) {
            (Some(name), _) => self.note(format!("{name}: {what}")),
            (None, Some(line)) => self.note_line(*line, &what),
            (None, None) => self.note(what),
        }
    }

    /// Validates the values and the files that they reference.
    pub(super) fn check(&mut self) {
        let config = self.config.clone();
        for (key, value, range) in numbers(&config, memory_bytes().unwrap_or(u64::MAX)) {
            if !range.contains(&value) {
                let (least, most) = (range.start(), range.end());
                self.note_key(key, &format!("is {value}; expected {least} to {most}"));
            }
        }
        let offset = config.ingest.default_offset_minutes;
        if !OFFSET_MINUTES.contains(&offset) {
            let key = "ingest.default_offset_minutes";
            self.note_key(key, &format!("is {offset}; no time zone has this UTC offset"));
        }
        if config.ingest.duplicates_review > config.ingest.duplicates_same {
            self.note_key("ingest.duplicates_review", "is above duplicates_same");
        }
        let before = self.problems.len();
        self.check_addresses(&config);
        let are_addresses = self.problems.len() == before;
        let found = [
            check_transport(&config).err().filter(|_| are_addresses),
            config.sections().err(),
            config.cluster.audit_keys().err(),
            config.audit_feed.config(config.insecure_dev).err(),
            config.object_store.config(config.insecure_dev).err(),
            config.check_buckets().err(),
            config.paging.config(config.insecure_dev).err(),
            config.subscriptions.config().err(),
            outbound::config(&config.outbound).err(),
            config.web.config().err(),
            config.brokers().err(),
            config.telemetry.check().err(),
            config.ingest.zone().err(),
            config.ingest.charset().err(),
        ];
        found.into_iter().flatten().for_each(|failure| self.note(failure));
        if !config.insecure_dev {
            let files = security::unusable_files(&config.tls, &config.identity);
            files.into_iter().for_each(|problem| self.note(problem));
        }
        self.problems.sort_by_key(|problem| problem.line);
    }

    fn check_addresses(&mut self, config: &ServeConfig) {
        let addresses = [
            ("mllp", &config.mllp),
            ("http", &config.http),
            ("rpc", &config.rpc),
            ("cluster.peer", &config.cluster.peer),
            ("cluster.raft", &config.cluster.raft),
        ];
        let mut taken = BTreeMap::new();
        for (key, address) in addresses {
            let is_needed = matches!(key, "mllp" | "http");
            match address.rsplit_once(':') {
                None if address.is_empty() && !is_needed => {}
                Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => {
                    let other = taken.insert(address, key).filter(|_| port != "0");
                    if let Some(other) = other {
                        self.note_key(key, &format!("has the same address as {other}: {address}"));
                    }
                }
                Some(_) | None => {
                    let form = "host:port with a port up to 65535, for example 127.0.0.1:8080";
                    self.note_key(key, &format!("is {address:?}; expected {form}"));
                }
            }
        }
    }

    /// Returns all errors, one per line.
    pub(super) fn problems(&self) -> Vec<String> {
        self.problems.iter().map(ToString::to_string).collect()
    }

    /// Returns the configuration if it has no errors.
    pub(super) fn finish(self) -> Result<ServeConfig, Failure> {
        let lines = self.problems();
        let mut problems = self.problems;
        match problems.len() {
            0 => Ok(self.config),
            1 => {
                let Problem { code, what, .. } = problems.swap_remove(0);
                Err(Failure::Usage { code, message: what })
            }
            count => {
                let lines = lines.join("\n  ");
                Err(Failure::usage(format!("{count} settings are wrong:\n  {lines}")))
            }
        }
    }
}

/// Returns each numeric setting with its valid range on a machine with `memory` bytes of memory.
pub(super) fn numbers(
    config: &ServeConfig,
    memory: u64,
) -> Vec<(&'static str, u64, RangeInclusive<u64>)> {
    let (seconds, milliseconds) = (1..=SECONDS_MAX, 1..=MILLISECONDS_MAX);
    let size = |size: usize| u64::try_from(size).unwrap_or(u64::MAX);
    let (runtime, ingest, cluster) = (&config.runtime, &config.ingest, &config.cluster);
    let some = || 1..=u64::from(u32::MAX);
    vec![
        ("anchor_interval_seconds", config.anchor_interval_seconds, seconds.clone()),
        ("grace_ms", config.grace_ms, 0..=MILLISECONDS_MAX),
        ("rpc_threads", size(config.rpc_threads), 0..=THREADS_MAX),
        ("runtime.shards", u64::from(runtime.shards), 1..=SHARDS_MAX),
        (
            "runtime.resident_entities_max",
            runtime.resident_entities_max,
            1..=memory / ENTITY_BYTES_MIN,
        ),
        ("runtime.idle_seconds_max", runtime.idle_seconds_max, seconds.clone()),
        ("runtime.in_flight_max", size(runtime.in_flight_max), some()),
        ("runtime.entity_in_flight_max", u64::from(runtime.entity_in_flight_max), some()),
        ("runtime.snapshot_interval_events", u64::from(runtime.snapshot_interval_events), some()),
        ("runtime.deadline_ms", runtime.deadline_ms, milliseconds.clone()),
        ("runtime.timer_interval_ms", runtime.timer_interval_ms, milliseconds.clone()),
        ("ingest.message_bytes_max", size(ingest.message_bytes_max), 1..=memory),
        ("ingest.body_bytes_max", size(ingest.body_bytes_max), 1..=memory),
        (
            "ingest.device_messages_per_minute_max",
            u64::from(ingest.device_messages_per_minute_max),
            some(),
        ),
        ("ingest.mllp_connections_max", size(ingest.mllp_connections_max), some()),
        ("ingest.mllp_idle_seconds_max", ingest.mllp_idle_seconds_max, seconds),
        ("cluster.drain_ms", cluster.drain_ms, 0..=MILLISECONDS_MAX),
        ("cluster.lease_ms", cluster.lease_ms, milliseconds.clone()),
        ("cluster.step_patience_ms", cluster.step_patience_ms, milliseconds),
    ]
}

/// Returns this machine's total memory, if it can be determined.
fn memory_bytes() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    line.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1_024)
}

/// Calls `note` with the name and byte offset of every key.
fn visit_key_offsets(table: &DeTable<'_>, above: &str, note: &mut dyn FnMut(String, usize)) {
    for (key, value) in table {
        let name = format!("{above}{}", key.get_ref());
        if let DeValue::Table(inner) = value.get_ref() {
            visit_key_offsets(inner, &format!("{name}."), note);
        }
        note(name, key.span().start);
    }
}

/// Removes the key whose name or value is at byte offset `at`, and returns its name.
fn remove_key_at(table: &mut DeTable<'_>, at: usize) -> Option<String> {
    for (key, value) in &mut *table {
        let place = value.get_mut();
        let found = if let DeValue::Table(inner) = place {
            remove_key_at(inner, at)
        } else if let DeValue::Array(items) = place {
            items.iter_mut().find_map(|item| {
                let DeValue::Table(inner) = item.get_mut() else { return None };
                remove_key_at(inner, at)
            })
        } else {
            None
        };
        if let Some(found) = found {
            return Some(format!("{}.{found}", key.get_ref()));
        }
    }
    let is_there = |span: std::ops::Range<usize>| span.contains(&at) || span.start == at;
    let holds =
        |(key, value): &(&Spanned<_>, &Spanned<_>)| is_there(key.span()) || is_there(value.span());
    let found = table.iter().find(holds).map(|(key, _)| key.get_ref().to_string())?;
    table.remove(found.as_str());
    Some(found)
}

/// Rewrites a serde error message for the author of the configuration file.
fn describe_serde_error(key: &str, message: &str) -> String {
    let Some(names) = message.strip_prefix("unknown field ") else {
        let numbers = [
            ("expected usize", "expected a number"),
            ("expected u64", "expected a number"),
            ("expected u32", "expected a number up to 4294967295"),
            ("expected u16", "expected a number up to 65535"),
            ("expected i16", "expected a number up to 32767"),
            ("expected i32", "expected a number up to 2147483647"),
        ];
        let plain = numbers.iter().fold(message.to_owned(), |text, (of_rust, of_people)| {
            text.replace(of_rust, of_people)
        });
        return format!("{key}: {plain}");
    };
    // The remaining text has the form: `wrong`, expected one of `known`, `known`
    let mut names = names.split('`').skip(1).step_by(2);
    let wrong = names.next().unwrap_or_default();
    let known: Vec<&str> = names.collect();
    match nearest(wrong, known.iter().copied()) {
        Some(near) => format!("unknown key {key}; did you mean {near}?"),
        None => format!("unknown key {key}; valid keys are {}", known.join(", ")),
    }
}

#[cfg(test)]
#[path = "check_test.rs"]
mod tests;
