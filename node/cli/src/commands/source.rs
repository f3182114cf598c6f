//! `medulla source`: source systems, their profiles, and dry runs of messages.

use std::path::PathBuf;

use bytes::Bytes;
use hyper::Method;
use schema_api::file::FileTaken;
use schema_api::source::{
    Arrivals, Authority, AuthoritySet, Finding, Profile, Reason, Rehearsal, Source, SourceList,
};
use schema_conversion::Format;
use serde_json::{Map, Value, json};

use super::formatting::time;
use super::typed::{format_optional_time, read};
use crate::client::http::{HttpRequest, percent_encode, with_query};
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::ingest::kind::HEAD_BYTES;
use crate::screen::{Colour, Screen, Table};

/// Source systems: their traffic, and how their messages are interpreted
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla source list\n  \
    medulla source set 'LAB|NGH' time_zone=Europe/Berlin units.2345-7=mg/dL\n  \
    medulla source try result.hl7")]
pub enum SourceCommand {
    /// List every source with its traffic statistics, and the names of assigning authorities
    #[command(after_help = "Example:\n  medulla source list")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Show one source's traffic statistics and profile
    #[command(after_help = "Example:\n  medulla source show 'LAB|NGH'")]
    Show {
        /// APPLICATION|FACILITY, as in MSH-3 and MSH-4
        name: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Change how a source's messages are interpreted
    #[command(
        after_help = "Settings:\n  time_zone=Europe/Berlin      time zone of timestamps without \
            an offset\n  character_set=8859/1         character set of messages that declare \
            none\n  authorities.KIS=NORTH        this source's assigning authority KIS means \
            NORTH\n  numbers.NORTH=MR             default identifier type of an assigning \
            authority\n  units.2345-7=mg/dL           default unit of results, by code\n  \
            reports_only=true            the source does not register or move patients\n  \
            is_test=true                 test system: none of its data reaches a chart\n  \
            silent_after_minutes=90      idle time after which it is reported as silent; 0: \
            never\n  table=@mapping.toml          column mapping for its tables; @ reads a file\n\
            \nAn empty value removes a setting.\n\nExample:\n  medulla source set 'LAB|NGH' \
            time_zone=Europe/Berlin units.2345-7=mg/dL"
    )]
    Set {
        /// APPLICATION|FACILITY, as in MSH-3 and MSH-4
        name: String,
        /// The settings to change
        #[arg(required = true, value_name = "SETTING=VALUE")]
        settings: Vec<String>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Dry run: show what a message would do and why; nothing is stored except the audit record of
    /// the access
    #[command(after_help = "Example:\n  \
        medulla source try result.hl7 --with time_zone=Europe/Berlin")]
    Try {
        /// One HL7 v2 message, a FHIR resource, or a file in any format that the node supports
        file: PathBuf,
        /// The source system of the file, for formats that do not identify it
        #[arg(long, value_name = "NAME")]
        source: Option<String>,
        /// Use this setting instead of the source's profile; may be repeated
        #[arg(long = "with", value_name = "SETTING=VALUE")]
        settings: Vec<String>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Declare that two names refer to the same assigning authority
    #[command(after_help = "Example:\n  medulla source authority NORTH urn:oid:1.2.276.0.76.3.1")]
    Authority {
        /// One name, for example the namespace in PID-3
        name: String,
        /// The other name, for example the URI that FHIR clients send
        same_as: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

const PURPOSE: &str = "HOPERAT";
/// The setting for the idle time after which a source is reported as silent. It is not part of the
/// source's profile (the settings for interpreting its messages).
const SILENCE: &str = "silent_after_minutes";
/// The setting for the column mapping of tabular files. It is not part of the profile.
const TABLE: &str = "table";

/// Runs the command.
///
/// # Errors
///
/// Fails if a setting is invalid, a file cannot be read or a request to the node fails.
pub async fn run(command: SourceCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        SourceCommand::List { remote } => {
            let answer = remote.api(PURPOSE)?.get("/api/v1/sources").await?;
            let known: SourceList = read(&answer)?;
            print(&screen, &known.sources);
            authorities(&screen, &known.authorities);
            screen.result(&answer);
        }
        SourceCommand::Show { name, remote } => {
            let source = remote.api(PURPOSE)?.get(path(&name)).await?;
            describe(&screen, &read(&source)?);
            screen.result(&source);
        }
        SourceCommand::Set { name, settings, remote } => {
            let mut body = json!({ "profile": profile(&settings)? });
            let of_profile = body["profile"].as_object_mut();
            if let Some(stated) = of_profile.and_then(|all| all.shift_remove(SILENCE)) {
                let number = stated.as_str().and_then(|text| text.parse::<u32>().ok());
                body[SILENCE] = number.map_or(stated, Value::from);
            }
            let of_profile = body["profile"].as_object_mut();
            if let Some(stated) = of_profile.and_then(|all| all.shift_remove(TABLE)) {
                body[TABLE] = Value::from(stated.as_str().unwrap_or_default());
            }
            let source = remote.api(PURPOSE)?.post(path(&name), &body).await?;
            describe(&screen, &read(&source)?);
            screen.result(&source);
        }
        SourceCommand::Try { file, source, settings, remote } => {
            let bytes = std::fs::read(&file)
                .map_err(|error| Failure::usage(format!("{}: {}", file.display(), error.kind())))?;
            let tried = (!settings.is_empty()).then(|| profile(&settings)).transpose()?;
            let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if let Some(format) = detect_file_format(&name, &bytes) {
                let table = tried.as_ref().and_then(|all| all[TABLE].as_str()).map(str::to_owned);
                let parameters = [
                    ("try", Some("true".to_owned())),
                    ("format", Some(format.as_str().to_owned())),
                    ("name", Some(name)),
                    ("source", source),
                    ("table", table),
                ];
                let path = with_query("/api/v1/files", &parameters);
                return try_file(remote, path, bytes, &screen).await;
            }
            let parameters = [("profile", tried.map(|profile| profile.to_string()))];
            let path = with_query("/api/v1/sources/try", &parameters);
            let mut question = HttpRequest::new(Method::POST, path, Bytes::from(bytes));
            question.content_type = "x-application/hl7-v2+er7";
            let answer = remote.api(PURPOSE)?.ask(question).await?;
            let outcome: Rehearsal = read(&answer)?;
            explain(&screen, &outcome);
            screen.result(&answer);
            if !outcome.would_be_taken {
                return Err(Failure::Checked);
            }
        }
        SourceCommand::Authority { name, same_as, remote } => {
            let body = json!({ "name": name, "same_as": same_as });
            let answer = remote.api(PURPOSE)?.post("/api/v1/authorities".to_owned(), &body).await?;
            let stated: AuthoritySet = read(&answer)?;
            screen.say(format!("{} is {}", stated.name, stated.same_as));
            screen.result(&answer);
        }
    }
    Ok(())
}

async fn try_file(
    remote: Remote,
    path: String,
    bytes: Vec<u8>,
    screen: &Screen,
) -> Result<(), Failure> {
    let question = HttpRequest::new(Method::POST, path, Bytes::from(bytes));
    let answer = remote.api(PURPOSE)?.ask(question).await?;
    let outcome: FileTaken = read(&answer)?;
    print_file_dry_run(screen, &outcome);
    screen.result(&answer);
    if outcome.left_out.is_empty() { Ok(()) } else { Err(Failure::Checked) }
}

/// Detects the format of a file that the node converts to FHIR. Returns `None` for HL7 v2, FHIR and
/// unknown formats.
fn detect_file_format(name: &str, bytes: &[u8]) -> Option<Format> {
    let head = bytes.get(..HEAD_BYTES).unwrap_or(bytes);
    Format::guess(name, head).filter(|format| !matches!(format, Format::Hl7 | Format::Fhir))
}

fn print_file_dry_run(screen: &Screen, outcome: &FileTaken) {
    screen.say(format!("{} from {}", outcome.format, outcome.source));
    for Finding { code, location, reason } in &outcome.left_out {
        screen.say(format!("  left out: {code} {location} {reason}"));
    }
    let mut table = Table::new(&["place", "resource", "change", "says"]);
    for one in &outcome.resources {
        let content = one.content.as_ref().map(Value::to_string).unwrap_or_default();
        table.row([one.place.clone(), one.resource.clone(), one.change.clone(), content]);
    }
    table.print(screen);
}

fn path(name: &str) -> String {
    format!("/api/v1/sources/{}", percent_encode(name))
}

/// Parses settings such as `units.2345-7=mg/dL` into a profile update.
fn profile(settings: &[String]) -> Result<Value, Failure> {
    let mut profile = Map::new();
    for setting in settings {
        let (name, value) = setting.split_once('=').ok_or_else(|| {
            Failure::usage(format!("{setting}: write SETTING=VALUE, as in time_zone=Europe/Berlin"))
        })?;
        let read;
        let value = match value.trim().strip_prefix('@') {
            Some(file) => {
                let text = std::fs::read_to_string(file);
                read = text.map_err(|error| Failure::usage(format!("{file}: {}", error.kind())))?;
                read.as_str()
            }
            None => value,
        };
        let value = match value.trim() {
            "" => Value::Null,
            "true" | "yes" => Value::Bool(true),
            "false" | "no" => Value::Bool(false),
            text => Value::from(text),
        };
        match name.trim().split_once('.') {
            None => profile.insert(name.trim().to_owned(), value),
            Some((list, entry)) => {
                let list = profile.entry(list).or_insert_with(|| Value::Object(Map::new()));
                let entries = list.as_object_mut().ok_or_else(|| {
                    Failure::usage(format!("{name} is specified twice in conflicting ways"))
                })?;
                entries.insert(entry.to_owned(), value)
            }
        };
    }
    Ok(Value::Object(profile))
}

/// Formats the settings that differ from the site's defaults as `SETTING=VALUE`.
fn settings(profile: &Profile) -> Vec<String> {
    let Profile { time_zone, character_set, authorities, numbers, units, .. } = profile;
    let texts = [("time_zone", time_zone), ("character_set", character_set)];
    let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
    let mut settings: Vec<String> = texts.map(|(name, text)| format!("{name}={text}")).collect();
    for (name, entries) in [("authorities", authorities), ("numbers", numbers), ("units", units)] {
        settings.extend(entries.iter().map(|(entry, value)| format!("{name}.{entry}={value}")));
    }
    let truths = [("reports_only", profile.reports_only), ("is_test", profile.is_test)];
    let truths = truths.into_iter().filter(|(_, is_so)| *is_so);
    settings.extend(truths.map(|(name, _)| format!("{name}=true")));
    settings
}

fn print(screen: &Screen, sources: &[Source]) {
    if sources.is_empty() {
        screen.say("no messages have been received and no source is configured");
        return;
    }
    let head =
        ["source", "state", "last message", "last minute", "today", "refused", "delay", "settings"];
    let mut table = Table::new(&head);
    for source in sources {
        let comes = &source.arrivals;
        table.row([
            source.name.clone(),
            state(screen, comes),
            format_optional_time(comes.last_at.as_ref()),
            comes.last_minute.to_string(),
            (comes.taken_today + comes.refused_today).to_string(),
            comes.refused_today.to_string(),
            comes.delay_ms.map(seconds).unwrap_or_default(),
            settings(&source.profile).join(" "),
        ]);
    }
    table.print(screen);
}

/// Returns the state of a source, coloured if it needs attention.
fn state(screen: &Screen, comes: &Arrivals) -> String {
    match comes.state.as_str() {
        state @ ("refused" | "silent") => screen.paint(Colour::Yellow, state),
        state => state.to_owned(),
    }
}

fn seconds(ms: i64) -> String {
    let sign = if ms < 0 { "-" } else { "" };
    let ms = ms.unsigned_abs();
    format!("{sign}{}.{} s", ms / 1_000, ms % 1_000 / 100)
}

/// Prints a short summary of a source's traffic.
fn print_traffic(screen: &Screen, comes: &Arrivals) {
    let since = comes.since.as_ref();
    let since = since.map(|since| format!(" since {}", time(since.as_str()))).unwrap_or_default();
    screen.say(format!("  {}{since}", state(screen, comes)));
    let Some(last_at) = &comes.last_at else { return };
    let hour: u64 = comes.last_hour.iter().sum();
    screen.say(format!(
        "  {} messages in the last minute, {hour} in the last hour, the latest at {}",
        comes.last_minute,
        time(last_at.as_str())
    ));
    screen.say(format!(
        "  today {} accepted, {} rejected; message types: {}",
        comes.taken_today,
        comes.refused_today,
        comes.kinds.join(", ")
    ));
    if let Some(pause) = comes.usual_pause_seconds {
        let delay = comes.delay_ms.map(|ms| format!(", delay {}", seconds(ms)));
        screen.say(format!("  typical interval {pause} s{}", delay.unwrap_or_default()));
    }
    if let Some(from) = comes.silent_from.as_ref().filter(|_| comes.state != "silent") {
        screen.say(format!(
            "  will be reported as silent from {} unless a message arrives",
            time(from.as_str())
        ));
    }
}

fn authorities(screen: &Screen, authorities: &[Authority]) {
    if authorities.is_empty() {
        return;
    }
    let mut table = Table::new(&["authority", "at facility", "is"]);
    for authority in authorities {
        let is = authority.system.as_ref().unwrap_or(&authority.same_as);
        table.row([authority.name.clone(), authority.facility.clone(), is.clone()]);
    }
    table.print(screen);
}

fn describe(screen: &Screen, source: &Source) {
    screen.say(format!("source {}, revision {}", source.name, source.revision));
    print_traffic(screen, &source.arrivals);
    if let Some(minutes) = source.silent_after_minutes {
        screen.say(format!("  {SILENCE}={minutes}"));
    }
    let settings = settings(&source.profile);
    if settings.is_empty() {
        screen.say("  no source-specific settings: the site's defaults apply");
    }
    settings.iter().for_each(|setting| screen.say(format!("  {setting}")));
    if !source.table.is_empty() {
        screen.say("  table:");
        source.table.lines().for_each(|line| screen.say(format!("    {line}")));
    }
    let has_zone = !source.profile.time_zone.is_empty();
    if let Some(minutes) = source.clock_ahead_minutes.filter(|_| !has_zone) {
        let (hours, side) = (minutes.abs() / 60, if minutes > 0 { "ahead" } else { "behind" });
        let rest = minutes.abs() % 60;
        screen.say(format!(
            "  its first message was {hours}:{rest:02} h {side}: it may need time_zone=..."
        ));
    }
}

pub(super) fn explain(screen: &Screen, outcome: &Rehearsal) {
    let message = outcome.message.as_ref();
    let (kind, control_id) = message
        .map(|message| (message.message_type.as_str(), message.control_id.as_str()))
        .unwrap_or_default();
    screen.say(format!("{kind} {control_id} from {}", outcome.source));
    let refused = outcome.refused.iter().map(|one| ("refused", one));
    let warnings = outcome.warnings.iter().map(|one| ("warning", one));
    for (what, Finding { code, location, reason }) in refused.chain(warnings) {
        screen.say(format!("  {what}: {code} {location} {reason}"));
    }
    for (one, other) in &outcome.perhaps_one_person {
        screen.say(format!("  identifiers match both {one} and {other}: manual review is needed"));
    }
    for patient in &outcome.patients {
        let known = if patient.known { "known" } else { "new" };
        screen.say(format!("patient {} ({known})", patient.patient));
        if let Some(Reason { code, reason }) = &patient.refused {
            screen.say(format!("  refused: {code}  {reason}"));
        }
        if patient.withheld {
            screen.say("  scores and alerts are not shown: you may not read this record");
        }
        let mut table = Table::new(&["at", "kind", "would be recorded"]);
        for item in &patient.would_record {
            table.row([time(item.at.as_str()), item.kind.clone(), item.text.clone()]);
        }
        table.print(screen);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_round_trip_through_parsing_and_display() {
        let words = ["time_zone=Europe/Berlin", "units.2345-7=mg/dL", "is_test=true"];
        let profile = profile(&words.map(str::to_owned)).unwrap();
        let expected = json!({
            "time_zone": "Europe/Berlin", "units": { "2345-7": "mg/dL" }, "is_test": true,
        });
        assert_eq!(profile, expected);
        assert_eq!(settings(&read(&profile).unwrap()), words);
        assert!(super::profile(&["time_zone".to_owned()]).is_err());
    }
}
