//! Sends the messages of one receiver in order, retrying each until it is acknowledged. Progress is
//! stored after the acknowledgement, so a message whose acknowledgement was lost is resent with the
//! same control id.
//!
//! An unreachable receiver is retried indefinitely. A message that the receiver rejects is set
//! aside after several attempts, and the next message is sent.

use std::sync::Arc;
use std::time::Duration;

use actors_runtime::SubmitError;
use actors_store::{KeyRange, Mutation};
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::receiver::Receiver;
use node_repository::read::{audit_failed_read, audit_read_access};
use node_repository::stored::SUBSCRIPTION;
use node_repository::subscription::limits::POLL_MS;
use node_repository::subscription::rows as events;
use node_repository::subscription::rows::{
    Event, Progress, ReceiverRejection, Status, StoredEvent,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::time::Timestamp;

use super::compose::{Composed, Composer, OutboundMessage};
use super::limits::{ASIDE_MAX, BACKOFF_MS_MAX, BACKOFF_MS_MIN, IDLE_SECONDS, WAITING_MAX};
use super::link::{Link, ReceiverAck};
use super::rows::{self, AsideRow, SetAside, id_of};
use crate::post::Dial;

/// The delivery task for one receiver.
pub(super) struct Delivery {
    pub(super) gateway: Gateway,
    pub(super) dial: Arc<dyn Dial>,
    pub(super) receiver: Receiver,
    pub(super) caller: Caller,
}

/// The next message to send.
enum Next {
    /// The next event in the queue.
    Event(Event),
    /// A message that was set aside and has been released for resending.
    Released(AsideRow),
}

/// The outcome of sending a message.
enum Outcome {
    Accepted,
    /// There is nothing to send, or the data no longer exists.
    PassedOver,
    /// The receiver may not access the message.
    Withheld,
    Refused {
        code: String,
        reason: String,
    },
    /// The receiver did not respond, for the given reason.
    Unanswered(String),
}

/// Returns MSH-10 for an event. It is the same for every resend. After a backup is restored, a new
/// event can reuse an event number, but it gets a different MSH-10.
fn control_id(receiver: &str, number: u64, what: &StoredEvent) -> String {
    let (shard, index) = what.outgoing.map(|one| (one.shard, one.index)).unwrap_or_default();
    let text = format!("{receiver}\n{shard}\n{index}\n{}", what.at);
    let digest = MessageDigest::of(text.as_bytes()).to_hex();
    format!("{number}-{}", digest.get(..8).unwrap_or_default())
}

/// Returns a receiver's progress after skipping the events that were lost to queue overflow.
pub(super) fn current(stored: Progress, count: u64) -> Progress {
    let sent = stored.sent.max(count.saturating_sub(WAITING_MAX));
    let lost = stored.lost + (sent - stored.sent);
    Progress { sent, lost, status: Status::Active, ..stored }
}

impl Delivery {
    /// Sends the queued messages, and any that arrive while the connection is open.
    ///
    /// # Errors
    /// Fails if the store or an entity does not respond. The next run resumes the delivery.
    pub(super) async fn run(&self) -> Result<(), ApiError> {
        let (tenant, name) = (&self.gateway.tenant, self.receiver.name.as_str());
        let id = id_of(name);
        let (mut link, mut idle_since) = (None, self.gateway.runtime.now());
        while self.gateway.runtime.serves(&self.gateway.directory(SUBSCRIPTION)) {
            let snapshot = self.gateway.runtime.snapshot().await?;
            let count = events::count(&*snapshot, tenant, &id).await?;
            let before = events::progress(&*snapshot, tenant, &id).await?;
            let progress = current(before.clone(), count);
            let now = self.gateway.runtime.now();
            if progress.again_at > now.unix_micros() {
                return Ok(());
            }
            let aside = rows::all_aside(&*snapshot, tenant, name).await?;
            let room = ASIDE_MAX.saturating_sub(aside.len());
            let released = aside.into_iter().find(|row| row.aside.is_released);
            let next = match released {
                Some(row) => Some(Next::Released(row)),
                None if count > progress.sent => {
                    let next = progress.sent + 1;
                    let found = events::events(&*snapshot, tenant, &id, next, next).await?;
                    found.into_iter().next().map(Next::Event)
                }
                None => None,
            };
            drop(snapshot);
            let Some(next) = next else {
                let idle = i64::try_from(IDLE_SECONDS).unwrap_or_default() * 1_000_000;
                if link.is_none() || now.micros_since(idle_since) > idle {
                    return Ok(());
                }
                tokio::time::sleep(Duration::from_millis(POLL_MS)).await;
                continue;
            };
            idle_since = now;
            let outcome = self.send(&next, &mut link).await?;
            if !self.record_outcome(&before, progress, next, outcome, room).await? {
                return Ok(());
            }
        }
        Ok(())
    }

    async fn send(&self, next: &Next, link: &mut Option<Link>) -> Result<Outcome, ApiError> {
        let (number, owner, what): (u64, &EntityId, &StoredEvent) = match next {
            Next::Event(Event { number, what: Some((owner, what)) }) => (*number, owner, what),
            // The event's patient was erased.
            Next::Event(Event { what: None, .. }) => return Ok(Outcome::PassedOver),
            Next::Released(row) => (row.number, &row.owner, &row.aside.what),
        };
        let control_id = control_id(&self.receiver.name, number, what);
        let composer =
            Composer { gateway: &self.gateway, receiver: &self.receiver, caller: &self.caller };
        let letter = match Box::pin(composer.compose(owner, what, &control_id)).await? {
            Composed::Letter(letter) => letter,
            Composed::Nothing => return Ok(Outcome::PassedOver),
            Composed::Withheld => {
                let reason =
                    "policies or the patient's consent withhold this message from the receiver";
                let error = ApiError::new(ErrorCode::AccessDenied, reason);
                audit_failed_read(&self.gateway, &self.caller, owner.clone(), "hl7-send", error)
                    .await;
                return Ok(Outcome::Withheld);
            }
        };
        let time_limit = Duration::from_secs(u64::from(self.receiver.timeout_seconds));
        let mut open = match link.take() {
            Some(open) => open,
            None => match tokio::time::timeout(time_limit, self.dial.dial_receiver(&self.receiver))
                .await
            {
                Ok(Ok(stream)) => Link::new(stream),
                Ok(Err(error)) => {
                    let reason = format!("there is no connection: {}", error.kind());
                    return Ok(Outcome::Unanswered(reason));
                }
                Err(_) => {
                    return Ok(Outcome::Unanswered("there is no connection: timed out".to_owned()));
                }
            },
        };
        let OutboundMessage { bytes, people, operation } = letter;
        for person in people {
            // Audit the disclosure before sending (AUD-1).
            audit_read_access(&self.gateway, &self.caller, person, &operation).await?;
        }
        match tokio::time::timeout(time_limit, open.exchange(&bytes, &control_id)).await {
            Ok(Ok(answer)) => {
                *link = Some(open);
                Ok(match answer {
                    ReceiverAck::Accepted => Outcome::Accepted,
                    ReceiverAck::Refused { code, reason } => Outcome::Refused { code, reason },
                })
            }
            // Drop the connection: a late response on it could be mistaken for the response to a
            // retry.
            Ok(Err(error)) => {
                let reason = format!("the connection broke before an answer: {}", error.kind());
                Ok(Outcome::Unanswered(reason))
            }
            Err(_) => {
                let reason = format!("no acknowledgement within {} seconds", time_limit.as_secs());
                Ok(Outcome::Unanswered(reason))
            }
        }
    }

    fn next_retry_at(&self, now: Timestamp, failures: u32) -> i64 {
        let pause = (BACKOFF_MS_MIN << failures.saturating_sub(1).min(16)).min(BACKOFF_MS_MAX);
        now.unix_micros() + i64::try_from(pause).unwrap_or_default() * 1_000
    }

    /// Stores the outcome of a message, unless the progress was changed concurrently.
    async fn record_outcome(
        &self,
        before: &Progress,
        progress: Progress,
        next: Next,
        outcome: Outcome,
        room: usize,
    ) -> Result<bool, ApiError> {
        let (tenant, name) = (&self.gateway.tenant, self.receiver.name.as_str());
        let now = self.gateway.runtime.now();
        let at = now.unix_micros();
        let well = Progress { failures: 0, again_at: 0, error: String::new(), ..progress.clone() };
        let (mut after, mut rows) = match outcome {
            Outcome::Accepted => (Progress { told_at: at, ..well }, Vec::new()),
            Outcome::PassedOver => (well, Vec::new()),
            Outcome::Withheld => (Progress { withheld: progress.withheld + 1, ..well }, Vec::new()),
            Outcome::Unanswered(error) => {
                let failures = progress.failures.saturating_add(1);
                tracing::debug!(failures, error, "an HL7 v2 message was not acknowledged");
                let again_at = self.next_retry_at(now, failures);
                let after = Progress { failures, again_at, error, ..progress };
                return self.write(before, &after, Vec::new(), None).await;
            }
            Outcome::Refused { code, reason } => {
                let number = match &next {
                    Next::Event(event) => event.number,
                    Next::Released(row) => row.number,
                };
                let known = progress.refused.as_ref().filter(|known| known.number == number);
                let times = known.map_or(0, |known| known.times) + 1;
                let refused = ReceiverRejection { number, times, at, code, reason };
                let after = Progress { refused: Some(refused.clone()), ..well };
                match next {
                    Next::Event(Event { what: Some((owner, what)), .. }) => {
                        if times < self.receiver.attempts_max || room == 0 {
                            let again_at = self.next_retry_at(now, times);
                            let after = Progress { again_at, ..after };
                            return self.write(before, &after, Vec::new(), None).await;
                        }
                        let aside = SetAside { what, refused, is_released: false };
                        let row = AsideRow { number, owner, aside };
                        let row = rows::set_aside(tenant, name, &row);
                        let after = Progress { sent: number, ..after };
                        return self.write(before, &after, vec![row], None).await;
                    }
                    Next::Event(Event { what: None, .. }) => (after, Vec::new()),
                    Next::Released(row) => {
                        let times = row.aside.refused.times + 1;
                        let key = rows::aside_key(tenant, name, row.number, &row.owner);
                        let refused = ReceiverRejection { times, ..refused };
                        let aside = SetAside { refused, is_released: false, ..row.aside };
                        let row = rows::set_aside(tenant, name, &AsideRow { aside, ..row });
                        return self.write(before, &after, vec![row], Some(&key)).await;
                    }
                }
            }
        };
        match next {
            Next::Event(event) => after.sent = event.number,
            Next::Released(row) => {
                let key = rows::aside_key(tenant, name, row.number, &row.owner);
                rows.push(Mutation::clear(key));
            }
        }
        self.write(before, &after, rows, None).await
    }

    /// Commits the receiver's progress together with `rows`. `kept` is the store key of a rejected
    /// message that was set aside. If an operator has discarded that message in the meantime, only
    /// the progress is written.
    async fn write(
        &self,
        before: &Progress,
        after: &Progress,
        mut rows: Vec<Mutation>,
        kept: Option<&Bytes>,
    ) -> Result<bool, ApiError> {
        let id = id_of(&self.receiver.name);
        let (tenant, id) = (&self.gateway.tenant, id.as_str());
        let snapshot = self.gateway.runtime.snapshot().await?;
        if events::progress(&*snapshot, tenant, id).await? != *before {
            return Ok(false);
        }
        if let Some(kept) = kept
            && snapshot.get(kept).await.map_err(SubmitError::from)?.is_none()
        {
            rows.clear();
        }
        let read: Vec<KeyRange> = kept.map(|kept| KeyRange::single(kept)).into_iter().collect();
        let runtime = &self.gateway.runtime;
        Ok(events::commit_progress_with(runtime, &snapshot, tenant, id, after, &read, rows).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_events_are_counted_once() {
        let stored = Progress { sent: 10, ..Progress::default() };
        let after = current(stored, WAITING_MAX + 15);
        assert_eq!((after.sent, after.lost), (15, 5));
        assert_eq!(current(after.clone(), WAITING_MAX + 15), after);
    }

    #[test]
    fn control_id_fits_every_hl7_version() {
        let what = StoredEvent { at: 7, ..StoredEvent::default() };
        let number = control_id("lab", 12_345_678_901, &what);
        assert!(number.len() <= 20 && number.starts_with("12345678901-"));
        assert_eq!(number, control_id("lab", 12_345_678_901, &what));
        assert_ne!(number, control_id("ris", 12_345_678_901, &what));
    }
}
