//! Delivers the events of one subscription in order. Progress is stored after the receiver
//! confirms, so if a response is lost, the same events are resent with the same numbers.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue, Method};
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::webhook_target::WebhookTarget;
use node_repository::read::subscriber::subscriber;
use node_repository::subscription::limits::{
    ATTEMPTS_MAX, BACKOFF_MS_MAX, BACKOFF_MS_MIN, EVENTS_STORED_MAX,
};
use node_repository::subscription::rows::{self, Progress, Status};
use node_repository::subscription::terms::{Channel, Content};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};

use super::follow::ServedSubscription;
use super::notification::{Head, Kind, NotifiedEvent};
use super::payload::build_payloads;
use super::status;
use crate::post::{Dial, HookRequest, post};

/// The header that carries the event number, for receivers that get the resource alone instead of a
/// notification Bundle.
const EVENT_HEADER: HeaderName = HeaderName::from_static("x-medulla-event");

/// The delivery task for one subscription.
pub(super) struct Delivery {
    pub(super) gateway: Gateway,
    pub(super) dial: Arc<dyn Dial>,
    pub(super) served: ServedSubscription,
}

/// The next delivery action.
enum Step {
    /// Send a handshake to check that the receiver is reachable.
    Handshake,
    Heartbeat,
    /// Send the events in this range of numbers.
    Events(u64, u64),
    /// Change the status without contacting the receiver.
    Becomes(Status, String),
    /// Write the status to the Subscription resource.
    Show,
    Nothing,
}

impl Delivery {
    /// Delivers the pending notifications.
    ///
    /// # Errors
    /// Fails if the store or an entity does not respond. The next run resumes the delivery.
    pub(super) async fn run(&self) -> Result<(), ApiError> {
        let (tenant, id) = (&self.gateway.tenant, self.served.id.as_str());
        loop {
            let snapshot = self.gateway.runtime.snapshot().await?;
            let registration = rows::registration(&*snapshot, tenant, id).await?;
            let ours = &self.served.registration;
            if registration.is_none_or(|now| now.name != ours.name)
                || subscriber(&self.gateway, &*snapshot, ours).await?.is_none()
            {
                return Ok(());
            }
            let count = rows::count(&*snapshot, tenant, id).await?;
            let before = rows::progress(&*snapshot, tenant, id).await?;
            drop(snapshot);
            let progress = current(&before, &self.served.registration.name, count);
            let now = self.gateway.runtime.now();
            let after = match step(&self.served, &progress, count, now) {
                Step::Nothing => return Ok(()),
                Step::Becomes(status, error) => {
                    Progress { status, error, is_told: false, ..progress }
                }
                Step::Show => {
                    status::update_resource_status(&self.gateway, id, &progress).await?;
                    Progress { is_told: true, ..progress }
                }
                Step::Handshake => {
                    let sent = self.notify(&progress, Kind::Handshake, count, &[]).await;
                    let (status, error) = match sent {
                        Ok(()) => (Status::Active, String::new()),
                        Err(reason) => (Status::Error, format!("the handshake failed: {reason}")),
                    };
                    let told_at = self.now_micros();
                    Progress { status, error, is_told: false, told_at, ..progress }
                }
                Step::Heartbeat => {
                    let sent = self.notify(&progress, Kind::Heartbeat, count, &[]).await;
                    self.progress_after_send(progress, sent.map(|()| 0))
                }
                Step::Events(first, last) => {
                    let sent = self.events(&progress, first, last, count).await?;
                    self.progress_after_send(progress, sent)
                }
            };
            if !self.store_progress(&before, &after).await? {
                return Ok(());
            }
        }
    }

    fn now_micros(&self) -> i64 {
        self.gateway.runtime.now().unix_micros()
    }

    /// Stores the subscriber's progress, unless it was changed concurrently.
    async fn store_progress(&self, before: &Progress, after: &Progress) -> Result<bool, ApiError> {
        let (tenant, id) = (&self.gateway.tenant, self.served.id.as_str());
        let snapshot = self.gateway.runtime.snapshot().await?;
        let registration = rows::registration(&*snapshot, tenant, id).await?;
        let is_same = registration.is_some_and(|now| now.name == after.of)
            && rows::progress(&*snapshot, tenant, id).await? == *before;
        let runtime = &self.gateway.runtime;
        Ok(is_same && rows::commit_progress(runtime, &snapshot, tenant, id, after).await?)
    }

    /// Returns the progress after a send. `sent` is the number of the last delivered event, or the
    /// reason for the failure.
    fn progress_after_send(&self, progress: Progress, sent: Result<u64, String>) -> Progress {
        let now = self.now_micros();
        match sent {
            Ok(last) => {
                let sent = last.max(progress.sent);
                Progress { sent, failures: 0, again_at: 0, told_at: now, ..progress }
            }
            Err(reason) => {
                let failures = progress.failures + 1;
                tracing::debug!(failures, reason, "a notification could not be delivered");
                if failures >= ATTEMPTS_MAX {
                    let error = format!("notifications do not arrive: {reason}");
                    let (status, is_told) = (Status::Error, false);
                    return Progress { status, error, is_told, failures, ..progress };
                }
                let pause = (BACKOFF_MS_MIN << failures.min(16)).min(BACKOFF_MS_MAX);
                let again_at = now + i64::try_from(pause).unwrap_or_default() * 1_000;
                Progress { failures, again_at, ..progress }
            }
        }
    }

    /// Sends events, and returns the number of the last one delivered.
    async fn events(
        &self,
        progress: &Progress,
        first: u64,
        last: u64,
        count: u64,
    ) -> Result<Result<u64, String>, ApiError> {
        let (gateway, served) = (&self.gateway, &self.served);
        let snapshot = gateway.runtime.snapshot().await?;
        let events =
            rows::events(&*snapshot, &gateway.tenant, served.id.as_str(), first, last).await?;
        drop(snapshot);
        let payloads =
            build_payloads(gateway, &served.caller, served.terms.content, events).await?;
        let last = payloads.last().map_or(last, |one| one.number);
        Ok(match (&served.terms.topic, payloads.as_slice()) {
            (None, [only]) => self.send_r4_notification(only).await.map(|()| last),
            (_, payloads) => {
                self.notify(progress, Kind::Events, count, payloads).await.map(|()| last)
            }
        })
    }

    /// Sends an R4 notification for a criteria-based subscription: a PUT of the resource under the
    /// endpoint URL, or an empty POST to the endpoint.
    async fn send_r4_notification(&self, event: &NotifiedEvent) -> Result<(), String> {
        let (Channel::Hook(target) | Channel::Message(target)) = &self.served.terms.channel else {
            return Ok(());
        };
        let number = HeaderValue::from(event.number);
        let headers = self.served.terms.headers.iter().cloned().chain([(EVENT_HEADER, number)]);
        let (method, target, body) = match (&event.resource, &event.focus) {
            (Some(resource), Some(focus)) => {
                (Method::PUT, target.join_path(focus), resource.to_string().into_bytes())
            }
            _ => (Method::POST, target.clone(), Vec::new()),
        };
        let letter = HookRequest { method, target, headers: headers.collect(), body };
        post(&self.dial, letter, self.receiver_timeout()).await
    }

    fn receiver_timeout(&self) -> Duration {
        Duration::from_secs(u64::from(self.served.terms.timeout_seconds))
    }

    /// Sends a notification as defined by the Subscriptions Backport guide.
    async fn notify(
        &self,
        progress: &Progress,
        kind: Kind,
        count: u64,
        events: &[NotifiedEvent],
    ) -> Result<(), String> {
        let (head, now) = (head(&self.served, progress, count), self.gateway.runtime.now());
        let notification = head.bundle(kind, events, now);
        let (target, body): (WebhookTarget, _) = match &self.served.terms.channel {
            Channel::Hook(target) => (target.clone(), notification),
            Channel::Message(target) => {
                (target.join_path("$process-message"), head.message(&notification, now))
            }
            Channel::Socket => return Ok(()),
        };
        let headers = self.served.terms.headers.clone();
        let body = body.to_string().into_bytes();
        post(
            &self.dial,
            HookRequest { method: Method::POST, target, headers, body },
            self.receiver_timeout(),
        )
        .await
    }
}

/// Returns the progress for the current registration. Every write of the Subscription creates a new
/// registration, which restarts with a handshake. Events that are no longer stored are skipped,
/// which the subscriber can detect from the event numbers.
pub fn current(stored: &Progress, name: &str, count: u64) -> Progress {
    if stored.of == name {
        return stored.clone();
    }
    let sent = stored.sent.max(count.saturating_sub(EVENTS_STORED_MAX));
    Progress { of: name.to_owned(), sent, ..Progress::default() }
}

/// Returns the fields common to all notifications of a subscription.
pub fn head<'a>(served: &'a ServedSubscription, progress: &'a Progress, count: u64) -> Head<'a> {
    let is_bare = served.terms.content == Content::Empty;
    Head {
        base_url: &served.registration.base_url,
        id: &served.id,
        topic: served
            .terms
            .topic
            .filter(|_| !is_bare)
            .map(node_repository::subscription::topic::Topic::url),
        status: progress.status,
        error: &progress.error,
        count,
    }
}

/// Returns whether a delivery action is due.
pub(super) fn is_due(
    served: &ServedSubscription,
    progress: &Progress,
    count: u64,
    now: Timestamp,
) -> bool {
    !matches!(step(served, progress, count, now), Step::Nothing)
}

fn step(served: &ServedSubscription, progress: &Progress, count: u64, now: Timestamp) -> Step {
    let terms = &served.terms;
    let is_served = matches!(progress.status, Status::Requested | Status::Active);
    if is_served && terms.ends_at.is_some_and(|end| end <= now) {
        return Step::Becomes(Status::Off, String::new());
    }
    let (is_plain, is_socket) = (terms.topic.is_none(), terms.channel == Channel::Socket);
    match progress.status {
        // R4 has no handshake, and a WebSocket client needs none because it opens the connection.
        Status::Requested if is_plain || is_socket => {
            return Step::Becomes(Status::Active, String::new());
        }
        Status::Requested => return Step::Handshake,
        Status::Active | Status::Error | Status::Off if !progress.is_told => return Step::Show,
        Status::Error | Status::Off => return Step::Nothing,
        Status::Active => {}
    }
    let waiting = count.saturating_sub(progress.sent);
    if waiting > EVENTS_STORED_MAX && !is_socket {
        let reason = format!("more than {EVENTS_STORED_MAX} events wait, and the oldest are gone");
        return Step::Becomes(Status::Error, reason);
    }
    let now = now.unix_micros();
    if is_socket || progress.again_at > now {
        return Step::Nothing;
    }
    if waiting > 0 {
        let most = if is_plain { 1 } else { terms.events_max };
        return Step::Events(progress.sent + 1, progress.sent + waiting.min(most));
    }
    let quiet = now.saturating_sub(progress.told_at) / MICROS_PER_SECOND;
    match terms.heartbeat_seconds {
        Some(period) if !is_plain && quiet >= i64::from(period) => Step::Heartbeat,
        Some(_) | None => Step::Nothing,
    }
}
