//! `medulla quarantine`: inspecting, repairing, replaying and discarding rejected input.

use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hyper::Method;
use schema_api::quarantine::{Discarded, Mended, QuarantineItem, Repair, Replayed};
use schema_api::source::Rehearsal;
use serde_json::{Value, json};

use super::source::explain;
use super::typed::{format_optional_time, parse_for_display, read};
use crate::client::http::{HttpRequest, percent_encode};
use crate::client::remote::{Api, Remote};
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Inspect, repair and replay input that the node could not accept
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla quarantine list\n  \
    medulla quarantine replay last --repaired fixed.hl7")]
pub enum QuarantineCommand {
    /// List the items that await review
    #[command(after_help = "Example:\n  medulla quarantine list --all")]
    List {
        /// Include resolved items
        #[arg(long)]
        all: bool,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Show one item, or its bytes with --raw
    #[command(after_help = "Example:\n  medulla quarantine show last --raw > broken.hl7")]
    Show {
        /// The item id, or `last` for the latest pending item
        id: String,
        /// Write only the bytes as they were received (patient data; the access is audited)
        #[arg(long)]
        raw: bool,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Replay an item, unchanged or repaired
    #[command(after_help = "Example:\n  medulla quarantine replay last --repaired fixed.hl7")]
    Replay {
        /// The item id, or `last` for the latest pending item
        id: String,
        /// A file with the repaired content
        #[arg(long, value_name = "FILE")]
        repaired: Option<PathBuf>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Dry run of an item, unchanged or repaired; nothing is stored except the audit record of the
    /// access
    #[command(after_help = "Example:\n  medulla quarantine try last --repair decimal-point")]
    Try {
        /// The item id, or `last` for the latest pending item
        id: String,
        /// The repair to apply.
        #[command(flatten)]
        how: RepairArguments,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Repair and replay an item, or all similar items
    #[command(after_help = "Example:\n  \
        medulla quarantine repair last --repair decimal-point --alike\n  \
        medulla quarantine repair last --set 'OBX[2]-5=4.9'")]
    Repair {
        /// The item id, or `last` for the latest pending item
        id: String,
        /// The repair to apply.
        #[command(flatten)]
        how: RepairArguments,
        /// Apply to all items from the same source with the same error, up to a hundred at a time
        #[arg(long, conflicts_with = "edits")]
        alike: bool,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Discard an item without processing it; it is retained and shown by `list --all`
    #[command(after_help = "Example:\n  \
        medulla quarantine discard last --reason 'a test of the interface'")]
    Discard {
        /// The item id, or `last` for the latest pending item
        id: String,
        /// The reason, which is recorded
        #[arg(long)]
        reason: String,
        /// Apply to all items from the same source with the same error, up to a hundred at a time
        #[arg(long)]
        alike: bool,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// Repair options. Without any, the item is used unchanged.
#[derive(Debug, Clone, clap::Args)]
pub struct RepairArguments {
    /// The repair that `show` suggests
    #[arg(long, value_name = "NAME", conflicts_with = "edits")]
    repair: Option<String>,
    /// Set the value at a position in the message; may be repeated
    #[arg(long = "set", value_name = "PLACE=VALUE")]
    edits: Vec<String>,
}

impl RepairArguments {
    fn body(&self) -> Result<Value, Failure> {
        let edit = |text: &String| match text.split_once('=') {
            Some((place, value)) => Ok(json!({ "place": place, "value": value })),
            None => Err(Failure::usage(format!("{text}: write PLACE=VALUE, as in OBX[2]-5=4.9"))),
        };
        let edits: Vec<Value> = self.edits.iter().map(edit).collect::<Result<_, _>>()?;
        Ok(json!({ "repair": self.repair, "edits": edits }))
    }
}

const PURPOSE: &str = "HOPERAT";

/// Runs the command.
///
/// # Errors
///
/// Fails if the item is not found or a request to the node fails.
pub async fn run(command: QuarantineCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        QuarantineCommand::List { all, remote } => {
            let state = if all { "all" } else { "waiting" };
            let parameters = [("state", Some(state.to_owned()))];
            let api = remote.api(PURPOSE)?;
            let items = api.list("/api/v1/quarantine", &parameters, "items").await?;
            if items.is_empty() {
                screen.say("nothing is in quarantine");
            } else {
                print(&screen, &items);
            }
            screen.result(&json!({ "items": items }));
        }
        QuarantineCommand::Show { id, raw, remote } => {
            let api = remote.api(PURPOSE)?;
            let id = resolve_item_id(&api, id).await?;
            let mut item = api.get(path(&id, "")).await?;
            if raw {
                let missing = || {
                    Failure::failed(format!("the node's response lacks the raw bytes of item {id}"))
                };
                let item: QuarantineItem = read(&item)?;
                return write_raw(&item.raw_base64.ok_or_else(missing)?);
            }
            remove_message_content(&mut item);
            print(&screen, std::slice::from_ref(&item));
            suggest(&screen, &item);
            screen.result(&json!({ "items": [item] }));
        }
        QuarantineCommand::Replay { id, repaired, remote } => {
            let api = remote.api(PURPOSE)?;
            let id = resolve_item_id(&api, id).await?;
            replay(&api, &id, repaired, &screen).await?;
        }
        QuarantineCommand::Try { id, how, remote } => {
            let api = remote.api(PURPOSE)?;
            let id = resolve_item_id(&api, id).await?;
            let answer = api.post(path(&id, "/try"), &how.body()?).await?;
            let outcome: Rehearsal = read(&answer)?;
            explain(&screen, &outcome);
            screen.result(&answer);
            if !outcome.would_be_taken {
                return Err(Failure::Checked);
            }
        }
        QuarantineCommand::Repair { id, how, alike, remote } => {
            let api = remote.api(PURPOSE)?;
            let id = resolve_item_id(&api, id).await?;
            let step = if alike { "/alike" } else { "/repair" };
            let answer = api.post(path(&id, step), &how.body()?).await?;
            return if alike {
                print_bulk_repair(&screen, &answer)
            } else {
                print_replay_result(&screen, &answer)
            };
        }
        QuarantineCommand::Discard { id, reason, alike, remote } => {
            let api = remote.api(PURPOSE)?;
            let id = resolve_item_id(&api, id).await?;
            let body = json!({ "reason": reason, "alike": alike });
            let answer = api.post(path(&id, "/discard"), &body).await?;
            let Discarded { discarded, left } = read(&answer)?;
            screen.say(format!("{discarded} discarded, {left} similar items still pending"));
            screen.result(&answer);
        }
    }
    Ok(())
}

/// Removes the message content, which only `--raw` prints.
fn remove_message_content(item: &mut Value) {
    if let Some(members) = item.as_object_mut() {
        members.shift_remove("raw_base64");
    }
    let edits = item.pointer_mut("/repair/edits").and_then(Value::as_array_mut);
    for edit in edits.into_iter().flatten().filter_map(Value::as_object_mut) {
        edit.retain(|name, _| name == "place");
    }
}

/// Resolves `last` to the id of the latest pending item. Other ids are returned unchanged.
async fn resolve_item_id(api: &Api, id: String) -> Result<String, Failure> {
    if id != "last" {
        return Ok(id);
    }
    let waiting = [("state", Some("waiting".to_owned()))];
    let items = api.list("/api/v1/quarantine", &waiting, "items").await?;
    let items: Vec<QuarantineItem> = items.iter().map(read).collect::<Result<_, _>>()?;
    let newest = items.into_iter().max_by(|one, other| one.received_at.cmp(&other.received_at));
    newest.map(|item| item.id).ok_or_else(|| Failure::failed("nothing is in quarantine"))
}

fn path(id: &str, what: &str) -> String {
    format!("/api/v1/quarantine/{}{what}", percent_encode(id))
}

fn print(screen: &Screen, items: &[Value]) {
    let mut table =
        Table::new(&["item", "received", "channel", "source", "code", "where", "reason", "state"]);
    for item in items {
        let Some(item) = parse_for_display::<QuarantineItem>(screen, item) else { return };
        let received = format_optional_time(Some(&item.received_at));
        let QuarantineItem { id, channel, source, code, location, reason, resolution, .. } = item;
        let state = if resolution.is_empty() { "waiting".to_owned() } else { resolution };
        table.row([id, received, channel, source, code, location, reason, state]);
    }
    table.print(screen);
}

async fn replay(
    api: &Api,
    id: &str,
    repaired: Option<PathBuf>,
    screen: &Screen,
) -> Result<(), Failure> {
    let body = match repaired {
        None => Bytes::new(),
        Some(file) => {
            let read = std::fs::read(&file);
            let failed = |error: std::io::Error| {
                Failure::usage(format!("{}: {}", file.display(), error.kind()))
            };
            Bytes::from(read.map_err(failed)?)
        }
    };
    let mut question = HttpRequest::new(Method::POST, path(id, "/replay"), body);
    question.content_type = "application/octet-stream";
    print_replay_result(screen, &api.ask(question).await?)
}

/// Prints the suggested repair of an item, without any of the item's values.
fn suggest(screen: &Screen, item: &Value) {
    let Some(item) = parse_for_display::<QuarantineItem>(screen, item) else { return };
    if let Some(Repair { name, words, edits }) = item.repair {
        let places: Vec<String> = edits.into_iter().map(|edit| edit.place).collect();
        screen.say(format!("--repair {name}: {words} ({})", places.join(", ")));
    }
}

fn print_bulk_repair(screen: &Screen, answer: &Value) -> Result<(), Failure> {
    let Mended { taken, duplicates, left, stopped } = read(answer)?;
    screen.say(format!("{taken} accepted, {duplicates} duplicates, {left} still pending"));
    screen.result(answer);
    let Some(Replayed { id, code, message, .. }) = stopped else { return Ok(()) };
    let (code, message) = (code.unwrap_or_default(), message.unwrap_or_default());
    screen.say(format!("stopped at item {id}: {code}: {message}"));
    Err(Failure::Checked)
}

fn print_replay_result(screen: &Screen, answer: &Value) -> Result<(), Failure> {
    let Replayed { id, accepted, code, message, .. } = read(answer)?;
    if accepted {
        screen.say(format!("item {id} was accepted"));
    } else {
        let (code, message) = (code.unwrap_or_default(), message.unwrap_or_default());
        screen.say(format!("item {id} was not accepted: {code}: {message}"));
    }
    screen.result(&json!({ "items": [answer] }));
    if accepted { Ok(()) } else { Err(Failure::Checked) }
}

fn write_raw(text: &str) -> Result<(), Failure> {
    let malformed = |_| Failure::failed("the node's response is not valid Base64");
    crate::screen::output_bytes(&STANDARD.decode(text).map_err(malformed)?);
    Ok(())
}
