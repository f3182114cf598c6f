//! Receiver status, and operator actions on rejected messages.

use actors_runtime::SubmitError;
use actors_store::Mutation;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::receiver::Receiver;
use node_repository::read::read_origin;
use node_repository::subscription::rows as events;
use node_repository::subscription::rows::{MessageKind, ReceiverRejection};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::time::Timestamp;

use super::deliver::current;
use super::rows::{self, AsideRow, SetAside, id_of};

/// The delivery status of a receiver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceiverStatus {
    /// The receiver's configured name.
    pub name: String,
    /// The receiver's address, or `None` if it is not in this node's configuration.
    pub address: Option<String>,
    /// One of `sound`, `unreachable`, `refusing` or `unconfigured`.
    pub state: &'static str,
    /// The number of queued messages.
    pub waiting: u64,
    /// The number of rejected messages awaiting manual review.
    pub aside: usize,
    /// The number of messages lost to queue overflow.
    pub lost: u64,
    /// The number of messages withheld because the receiver may not access them.
    pub withheld: u64,
    /// When the receiver last acknowledged a message.
    pub accepted_at: Option<Timestamp>,
    /// The receiver's most recent rejection.
    pub refused: Option<ReceiverRejection>,
    /// The reason the message at the head of the queue was not acknowledged.
    pub error: String,
    /// When that message will be retried.
    pub again_at: Option<Timestamp>,
}

/// A rejected message that was set aside.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetAsideMessage {
    /// The kind of message.
    pub kind: MessageKind,
    /// The time of the event that the message reports.
    pub happened_at: Timestamp,
    /// The receiver's rejection.
    pub refused: ReceiverRejection,
    /// Whether the message has been released for resending.
    pub is_released: bool,
}

/// An operator action on a rejected message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AsideAction {
    /// Send the message again.
    Send,
    /// Discard the message.
    Discard,
}

fn optional_timestamp(micros: i64) -> Option<Timestamp> {
    (micros > 0).then(|| Timestamp::from_unix_micros(micros))
}

/// Returns the status of every receiver, sorted by name.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn states(gateway: &Gateway) -> Result<Vec<ReceiverStatus>, SubmitError> {
    let (snapshot, tenant) = (gateway.runtime.snapshot().await?, &gateway.tenant);
    let configured = |name: &str| gateway.limits.receivers.iter().find(|one| one.name == name);
    let mut names: Vec<String> =
        rows::load_enrolments(&*snapshot, tenant).await?.into_keys().collect();
    names.extend(gateway.limits.receivers.iter().map(|one| one.name.clone()));
    names.sort();
    names.dedup();
    let mut states = Vec::with_capacity(names.len());
    for name in names {
        let id = id_of(&name);
        let count = events::count(&*snapshot, tenant, &id).await?;
        let progress = current(events::progress(&*snapshot, tenant, &id).await?, count);
        let receiver: Option<&Receiver> = configured(&name);
        let next = progress.sent + 1;
        let is_refusing = progress.refused.as_ref().is_some_and(|one| one.number == next);
        let state = match (receiver.is_some(), progress.failures > 0, is_refusing) {
            (false, ..) => "unconfigured",
            (true, true, _) => "unreachable",
            (true, false, true) => "refusing",
            (true, false, false) => "sound",
        };
        states.push(ReceiverStatus {
            address: receiver.map(|receiver| receiver.address.clone()),
            state,
            waiting: count.saturating_sub(progress.sent),
            aside: rows::all_aside(&*snapshot, tenant, &name).await?.len(),
            lost: progress.lost,
            withheld: progress.withheld,
            accepted_at: optional_timestamp(progress.told_at),
            refused: progress.refused,
            error: progress.error,
            again_at: optional_timestamp(progress.again_at),
            name,
        });
    }
    Ok(states)
}

/// Returns the rejected messages of a receiver.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn aside(gateway: &Gateway, name: &str) -> Result<Vec<SetAsideMessage>, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let rows = rows::all_aside(&*snapshot, &gateway.tenant, name).await?;
    let items = rows.into_iter().map(|AsideRow { aside, .. }| SetAsideMessage {
        kind: aside.what.outgoing.map_or(MessageKind::Relay, |one| one.kind),
        happened_at: Timestamp::from_unix_micros(aside.what.at),
        refused: aside.refused,
        is_released: aside.is_released,
    });
    Ok(items.collect())
}

/// Releases a rejected message for resending or discards it, and audits the action in the same
/// commit. Returns `None` if there is no such message.
///
/// # Errors
/// Fails if the store cannot be read or written.
pub async fn act(
    gateway: &Gateway,
    caller: &Caller,
    name: &str,
    number: u64,
    action: AsideAction,
) -> Result<Option<()>, ApiError> {
    let tenant = &gateway.tenant;
    let snapshot = gateway.runtime.snapshot().await?;
    let rows = rows::all_aside(&*snapshot, tenant, name).await?;
    let Some(row) = rows.into_iter().find(|row| row.number == number) else { return Ok(None) };
    let (operation, change) = match action {
        AsideAction::Send => {
            let aside = SetAside { is_released: true, ..row.aside.clone() };
            let again = AsideRow { aside, ..row.clone() };
            ("hl7-send-again", rows::set_aside(tenant, name, &again))
        }
        AsideAction::Discard => {
            let key = rows::aside_key(tenant, name, number, &row.owner);
            ("hl7-discard", Mutation::clear(key))
        }
    };
    let operation = format!("{operation} {} {number}", id_of(name));
    let draft = gateway.draft(
        caller,
        &read_origin(gateway),
        row.owner,
        AuditAction::Execute,
        operation.as_str(),
        AuditOutcome::Done,
    );
    gateway.runtime.record(draft, vec![change]).await?;
    Ok(Some(()))
}

/// Removes a receiver that is no longer configured, with its queued messages. Returns `None` if the
/// receiver does not exist or is still configured on this node.
///
/// # Errors
/// Fails if the store cannot be read or written.
pub async fn remove(
    gateway: &Gateway,
    caller: &Caller,
    name: &str,
) -> Result<Option<()>, ApiError> {
    let tenant = &gateway.tenant;
    let snapshot = gateway.runtime.snapshot().await?;
    let is_enrolled = rows::load_enrolments(&*snapshot, tenant).await?.contains_key(name);
    if !is_enrolled || gateway.limits.receivers.iter().any(|one| one.name == name) {
        return Ok(None);
    }
    let id = id_of(name);
    let count = events::count(&*snapshot, tenant, &id).await?;
    let mut changes = rows::removal_mutations(tenant, name);
    changes.extend(events::discard_pending_events(tenant, &id, count));
    let operation = format!("hl7-remove {id}");
    let draft = gateway.draft(
        caller,
        &read_origin(gateway),
        gateway.facility("sources"),
        AuditAction::Execute,
        operation.as_str(),
        AuditOutcome::Done,
    );
    gateway.runtime.record(draft, changes).await?;
    Ok(Some(()))
}
