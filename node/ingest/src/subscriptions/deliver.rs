//! Delivers the events of one subscription in their order. What arrived is noted after the
//! receiver said so: an answer that was lost means that the same events are sent again, with the
//! same numbers.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue, Method};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};

use super::follow::Served;
use super::limits::{ATTEMPTS_MAX, EVENTS_KEPT_MAX, PAUSE_MS_MAX, PAUSE_MS_MIN};
use super::notice::{Head, Kind, Told};
use super::owner::subscriber;
use super::post::{Dial, Letter, post};
use super::rows::{self, Progress, Status};
use super::status;
use super::target::HookTarget;
use super::terms::{Channel, Content};
use super::told::tell;
use crate::error::ApiError;
use crate::gateway::Gateway;

/// The number of the event, for receivers of plain resources.
const EVENT_HEADER: HeaderName = HeaderName::from_static("x-medulla-event");

/// The service for one subscription.
pub(super) struct Delivery {
    pub(super) gateway: Gateway,
    pub(super) dial: Arc<dyn Dial>,
    pub(super) served: Served,
}

/// What comes next.
enum Step {
    /// The receiver is asked whether it is there.
    Handshake,
    Heartbeat,
    /// Events with these numbers.
    Events(u64, u64),
    /// The state changes without the receiver.
    Becomes(Status, String),
    /// The resource is told of the state.
    Show,
    Nothing,
}

impl Delivery {
    /// Delivers what waits.
    ///
    /// # Errors
    /// When the store or an entity does not answer; the next turn goes on.
    pub(super) async fn run(&self) -> Result<(), ApiError> {
        let (tenant, id) = (&self.gateway.tenant, self.served.id.as_str());
        loop {
            let snapshot = self.gateway.runtime.snapshot().await?;
            let registration = rows::registration(&*snapshot, tenant, id).await?;
            let ours = &self.served.registration;
            if registration.is_none_or(|now| now.name != ours.name)
                || subscriber((&self.gateway, &*snapshot), ours).await?.is_none()
            {
                return Ok(());
            }
            let count = rows::count(&*snapshot, tenant, id).await?;
            let before = rows::progress(&*snapshot, tenant, id).await?;
            drop(snapshot);
            let progress = current(&before, &self.served.registration.name, count);
            let now = self.gateway.runtime.now();
            let after = match step(&self.served, &progress, (count, now)) {
                Step::Nothing => return Ok(()),
                Step::Becomes(status, error) => {
                    Progress { status, error, is_told: false, ..progress }
                }
                Step::Show => {
                    status::show(&self.gateway, id, &progress).await?;
                    Progress { is_told: true, ..progress }
                }
                Step::Handshake => {
                    let sent = self.notify(&progress, (Kind::Handshake, count), &[]).await;
                    let (status, error) = match sent {
                        Ok(()) => (Status::Active, String::new()),
                        Err(reason) => (Status::Error, format!("the handshake failed: {reason}")),
                    };
                    let told_at = self.now_micros();
                    Progress { status, error, is_told: false, told_at, ..progress }
                }
                Step::Heartbeat => {
                    let sent = self.notify(&progress, (Kind::Heartbeat, count), &[]).await;
                    self.after(progress, sent.map(|()| 0))
                }
                Step::Events(first, last) => {
                    let sent = self.events(&progress, (first, last), count).await?;
                    self.after(progress, sent)
                }
            };
            if !self.note(&before, &after).await? {
                return Ok(());
            }
        }
    }

    fn now_micros(&self) -> i64 {
        self.gateway.runtime.now().unix_micros()
    }

    /// Notes how far the subscriber got, unless somebody else did meanwhile.
    async fn note(&self, before: &Progress, after: &Progress) -> Result<bool, ApiError> {
        let place = (&self.gateway.tenant, self.served.id.as_str());
        let snapshot = self.gateway.runtime.snapshot().await?;
        let registration = rows::registration(&*snapshot, place.0, place.1).await?;
        let is_same = registration.is_some_and(|now| now.name == after.of)
            && rows::progress(&*snapshot, place.0, place.1).await? == *before;
        let runtime = &self.gateway.runtime;
        Ok(is_same && rows::note_progress((runtime, &snapshot), place, after).await?)
    }

    /// The state after something was sent: up to which event, or why it did not arrive.
    fn after(&self, progress: Progress, sent: Result<u64, String>) -> Progress {
        let now = self.now_micros();
        match sent {
            Ok(last) => {
                let sent = last.max(progress.sent);
                Progress { sent, failures: 0, again_at: 0, told_at: now, ..progress }
            }
            Err(reason) => {
                let failures = progress.failures + 1;
                tracing::debug!(failures, reason, "a notification did not arrive");
                if failures >= ATTEMPTS_MAX {
                    let error = format!("notifications do not arrive: {reason}");
                    let (status, is_told) = (Status::Error, false);
                    return Progress { status, error, is_told, failures, ..progress };
                }
                let pause = (PAUSE_MS_MIN << failures.min(16)).min(PAUSE_MS_MAX);
                let again_at = now + i64::try_from(pause).unwrap_or_default() * 1_000;
                Progress { failures, again_at, ..progress }
            }
        }
    }

    /// Sends events, and gives the number of the last that arrived.
    async fn events(
        &self,
        progress: &Progress,
        (first, last): (u64, u64),
        count: u64,
    ) -> Result<Result<u64, String>, ApiError> {
        let (gateway, served) = (&self.gateway, &self.served);
        let snapshot = gateway.runtime.snapshot().await?;
        let place = (&gateway.tenant, served.id.as_str());
        let events = rows::events(&*snapshot, place, (first, last)).await?;
        drop(snapshot);
        let told = tell((gateway, &served.caller), served.terms.content, events).await?;
        let last = told.last().map_or(last, |one| one.number);
        Ok(match (&served.terms.topic, told.as_slice()) {
            (None, [only]) => self.plain(only).await.map(|()| last),
            (_, told) => self.notify(progress, (Kind::Events, count), told).await.map(|()| last),
        })
    }

    /// What R4 has for a subscription to a search: the resource is put below the address, or the
    /// address is called without content.
    async fn plain(&self, event: &Told) -> Result<(), String> {
        let (Channel::Hook(target) | Channel::Message(target)) = &self.served.terms.channel else {
            return Ok(());
        };
        let number = HeaderValue::from(event.number);
        let headers = self.served.terms.headers.iter().cloned().chain([(EVENT_HEADER, number)]);
        let (method, target, body) = match (&event.resource, &event.focus) {
            (Some(resource), Some(focus)) => {
                (Method::PUT, target.below(focus), resource.to_string().into_bytes())
            }
            _ => (Method::POST, target.clone(), Vec::new()),
        };
        let letter = Letter { method, target, headers: headers.collect(), body };
        post(&self.dial, letter, self.patience()).await
    }

    fn patience(&self) -> Duration {
        Duration::from_secs(u64::from(self.served.terms.timeout_seconds))
    }

    /// Sends a notification as the guide has it.
    async fn notify(
        &self,
        progress: &Progress,
        (kind, count): (Kind, u64),
        events: &[Told],
    ) -> Result<(), String> {
        let (head, now) = (head(&self.served, progress, count), self.gateway.runtime.now());
        let notification = head.bundle(kind, events, now);
        let (target, body): (HookTarget, _) = match &self.served.terms.channel {
            Channel::Hook(target) => (target.clone(), notification),
            Channel::Message(target) => {
                (target.below("$process-message"), head.message(&notification, now))
            }
            Channel::Socket => return Ok(()),
        };
        let headers = self.served.terms.headers.clone();
        let body = body.to_string().into_bytes();
        post(&self.dial, Letter { method: Method::POST, target, headers, body }, self.patience())
            .await
    }
}

/// The state of this write of the subscription: each one begins with a handshake.
/// Events that are gone by then are passed over, and the subscriber sees it by their numbers.
pub(super) fn current(stored: &Progress, name: &str, count: u64) -> Progress {
    if stored.of == name {
        return stored.clone();
    }
    let sent = stored.sent.max(count.saturating_sub(EVENTS_KEPT_MAX));
    Progress { of: name.to_owned(), sent, ..Progress::default() }
}

/// What all notifications of a subscription say.
pub(super) fn head<'a>(served: &'a Served, progress: &'a Progress, count: u64) -> Head<'a> {
    let is_bare = served.terms.content == Content::Empty;
    Head {
        base_url: &served.registration.base_url,
        id: &served.id,
        topic: served.terms.topic.filter(|_| !is_bare).map(super::topic::Topic::url),
        status: progress.status,
        error: &progress.error,
        count,
    }
}

/// Whether there is something to do.
pub(super) fn is_due(served: &Served, progress: &Progress, now: (u64, Timestamp)) -> bool {
    !matches!(step(served, progress, now), Step::Nothing)
}

fn step(served: &Served, progress: &Progress, (count, now): (u64, Timestamp)) -> Step {
    let terms = &served.terms;
    let is_served = matches!(progress.status, Status::Requested | Status::Active);
    if is_served && terms.ends_at.is_some_and(|end| end <= now) {
        return Step::Becomes(Status::Off, String::new());
    }
    let (is_plain, is_socket) = (terms.topic.is_none(), terms.channel == Channel::Socket);
    match progress.status {
        // R4 knows no handshake, and who comes by websocket is there.
        Status::Requested if is_plain || is_socket => {
            return Step::Becomes(Status::Active, String::new());
        }
        Status::Requested => return Step::Handshake,
        Status::Active | Status::Error | Status::Off if !progress.is_told => return Step::Show,
        Status::Error | Status::Off => return Step::Nothing,
        Status::Active => {}
    }
    let waiting = count.saturating_sub(progress.sent);
    if waiting > EVENTS_KEPT_MAX && !is_socket {
        let reason = format!("more than {EVENTS_KEPT_MAX} events wait, and the oldest are gone");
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
