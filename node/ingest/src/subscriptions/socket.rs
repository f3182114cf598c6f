//! Subscriptions by websocket: `bind-with-token TOKEN` for topics, and `bind ID` for searches, as
//! in R4. Events that nobody fetched wait, and come first when somebody does. Any node can be
//! asked.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::response::Response;
use bytes::Bytes;
use schema_types::time::MICROS_PER_SECOND;
use tokio::sync::OwnedSemaphorePermit;

use super::access::{bound, fetched};
use super::deliver::{current, head};
use super::follow::Served;
use super::limits::{
    BOUND_MAX, EVENTS_KEPT_MAX, LOOK_MS, SOCKET_MESSAGE_BYTES_MAX, SOCKET_SILENCE_SECONDS_MAX,
    SOCKETS_MAX,
};
use super::notice::{Kind, Told};
use super::rows::{self, Progress, Status};
use super::told::tell;
use crate::error::ApiError;
use crate::fhir::scopes::includes;
use crate::gateway::{Caller, Gateway};
use crate::http::app::App;
use crate::http::limits::RETRY_AFTER_MS;
use crate::http::request::RequestHead;

/// The handler.
pub(super) async fn get_socket(
    State(app): State<Arc<App>>,
    asked: RequestHead,
    upgrade: WebSocketUpgrade,
) -> Response {
    let Ok(place) = Arc::clone(&app.sockets).try_acquire_owned() else {
        return ApiError::overloaded("websockets", RETRY_AFTER_MS).into_fhir();
    };
    // On nodes that ask who somebody is, a socket without proof has only its tokens.
    let is_proven = asked.identity.is_some() || app.gateway.security.is_none();
    let client = Client {
        gateway: app.gateway.clone(),
        caller: is_proven.then(|| asked.caller.clone()),
        bound: Vec::new(),
        binds: 0,
        heard_at: app.gateway.runtime.now().unix_micros(),
        _place: place,
    };
    let upgrade = upgrade.max_message_size(SOCKET_MESSAGE_BYTES_MAX);
    upgrade.on_upgrade(move |socket| client.serve(socket))
}

/// A subscription that the client follows.
struct Followed {
    /// Its number within the websocket.
    serial: u64,
    gateway: Gateway,
    served: Served,
    /// The authorization of the app that follows it.
    holder: Option<String>,
    /// The last event that was sent; whether it arrived shows later.
    told: u64,
    /// When the client was sent anything, microseconds.
    told_at: i64,
}

struct Client {
    gateway: Gateway,
    /// Who they are, where they proved it.
    caller: Option<Caller>,
    bound: Vec<Followed>,
    /// How often something was bound.
    binds: u64,
    /// When they answered last, microseconds.
    heard_at: i64,
    _place: OwnedSemaphorePermit,
}

/// Why a websocket ends.
enum Ended {
    /// The client is gone.
    Left,
    /// The store does not answer.
    Failed,
}

impl From<axum::Error> for Ended {
    fn from(_: axum::Error) -> Self {
        Self::Left
    }
}

impl From<ApiError> for Ended {
    fn from(error: ApiError) -> Self {
        tracing::debug!(code = %error.code, "a websocket ends");
        Self::Failed
    }
}

impl From<actors_runtime::SubmitError> for Ended {
    fn from(error: actors_runtime::SubmitError) -> Self {
        Self::from(ApiError::from(error))
    }
}

impl Client {
    async fn serve(mut self, mut socket: WebSocket) {
        let look = Duration::from_millis(LOOK_MS);
        loop {
            let done = match tokio::time::timeout(look, socket.recv()).await {
                Ok(Some(Ok(message))) => Box::pin(self.take(&mut socket, message)).await,
                Ok(Some(Err(_)) | None) => return,
                Err(_) => Box::pin(self.look(&mut socket)).await,
            };
            match done {
                Ok(()) => {}
                Err(Ended::Left) => return,
                // The client comes back, and what it missed waits.
                Err(Ended::Failed) => {
                    drop(socket.send(Message::Close(None)).await);
                    return;
                }
            }
        }
    }

    fn now(&self) -> i64 {
        self.gateway.runtime.now().unix_micros()
    }

    async fn take(&mut self, socket: &mut WebSocket, message: Message) -> Result<(), Ended> {
        self.heard_at = self.now();
        match message {
            Message::Text(text) => self.bind(socket, text.as_str().trim()).await,
            Message::Pong(number) => self.arrived(&number).await,
            Message::Close(_) => Err(Ended::Left),
            Message::Binary(_) | Message::Ping(_) => Ok(()),
        }
    }

    async fn bind(&mut self, socket: &mut WebSocket, text: &str) -> Result<(), Ended> {
        let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let rest = rest.trim();
        match word {
            "bind-with-token" => {
                let Some((gateway, binding)) = bound(&self.gateway, rest).await? else {
                    return say(socket, "error the token is not good, or not any more").await;
                };
                for id in &binding.ids {
                    self.follow(socket, &gateway, (id, binding.holder.as_deref())).await?;
                }
                Ok(())
            }
            "bind" => {
                let gateway = self.gateway.clone();
                let holder = self.caller.as_ref().and_then(|caller| caller.authorization.clone());
                let served = fetched(&gateway, rest, holder.as_deref()).await?;
                let is_theirs = served.zip(self.caller.as_ref()).is_some_and(|(served, caller)| {
                    caller.principal == served.caller.principal
                        && includes(caller, &served.caller.authority)
                });
                if !is_theirs {
                    return say(socket, "error there is no such subscription of yours").await;
                }
                self.follow(socket, &gateway, (rest, holder.as_deref())).await
            }
            _ => say(socket, "error say bind-with-token TOKEN, or bind ID").await,
        }
    }

    async fn follow(
        &mut self,
        socket: &mut WebSocket,
        gateway: &Gateway,
        (id, holder): (&str, Option<&str>),
    ) -> Result<(), Ended> {
        let is_same = |one: &Followed| one.served.id == id && one.gateway.tenant == gateway.tenant;
        self.bound.retain(|one| !is_same(one));
        if self.bound.len() >= BOUND_MAX {
            return say(socket, "error this websocket follows too many subscriptions").await;
        }
        let Some(served) = fetched(gateway, id, holder).await? else {
            return say(socket, "error there is no such subscription any more").await;
        };
        let (progress, count) = state(gateway, &served).await?;
        let text = match served.terms.topic {
            None => format!("bound {id}"),
            Some(_) => {
                let now = gateway.runtime.now();
                head(&served, &progress, count).bundle(Kind::Handshake, &[], now).to_string()
            }
        };
        say(socket, &text).await?;
        let (told, told_at) = (progress.sent, self.now());
        self.binds += 1;
        let (serial, gateway, holder) = (self.binds, gateway.clone(), holder.map(str::to_owned));
        self.bound.push(Followed { serial, gateway, served, holder, told, told_at });
        Ok(())
    }

    /// The answer to a ping: all that was sent before it has arrived.
    async fn arrived(&mut self, answered: &[u8]) -> Result<(), Ended> {
        let text = std::str::from_utf8(answered).unwrap_or_default();
        let Some((number, serial)) = text.split_once(' ') else { return Ok(()) };
        let (Ok(number), Ok(serial)) = (number.parse::<u64>(), serial.parse::<u64>()) else {
            return Ok(());
        };
        // Only what was really sent counts, whatever the answer says.
        let is_it = |one: &&Followed| one.serial == serial && number <= one.told;
        let Some(one) = self.bound.iter().find(is_it) else { return Ok(()) };
        let (gateway, id) = (&one.gateway, one.served.id.as_str());
        let snapshot = gateway.runtime.snapshot().await?;
        let before = rows::progress(&*snapshot, &gateway.tenant, id).await?;
        if before.of == one.served.registration.name && before.sent < number {
            let after = Progress { sent: number, ..before };
            let place = (&gateway.tenant, id);
            // Another one may have been faster, and comes to the same.
            rows::note_progress((&gateway.runtime, &snapshot), place, &after).await?;
        }
        Ok(())
    }

    async fn look(&mut self, socket: &mut WebSocket) -> Result<(), Ended> {
        let now = self.now();
        let silence = (now - self.heard_at) / MICROS_PER_SECOND;
        if silence > SOCKET_SILENCE_SECONDS_MAX {
            return Err(Ended::Left);
        }
        if silence > SOCKET_SILENCE_SECONDS_MAX / 2 {
            socket.send(Message::Ping(Bytes::new())).await?;
        }
        for one in &mut self.bound {
            one.tell(socket, now).await?;
        }
        Ok(())
    }
}

async fn say(socket: &mut WebSocket, text: &str) -> Result<(), Ended> {
    Ok(socket.send(Message::Text(text.into())).await?)
}

async fn state(gateway: &Gateway, served: &Served) -> Result<(Progress, u64), ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let count = rows::count(&*snapshot, &gateway.tenant, &served.id).await?;
    let stored = rows::progress(&*snapshot, &gateway.tenant, &served.id).await?;
    Ok((current(&stored, &served.registration.name, count), count))
}

impl Followed {
    /// Sends what happened since.
    async fn tell(&mut self, socket: &mut WebSocket, now: i64) -> Result<(), Ended> {
        let snapshot = self.gateway.runtime.snapshot().await?;
        let count = rows::count(&*snapshot, &self.gateway.tenant, &self.served.id).await?;
        let quiet = (now - self.told_at) / MICROS_PER_SECOND;
        let period = self.served.terms.heartbeat_seconds.map(i64::from);
        let is_due = period.is_some_and(|period| quiet >= period);
        if count <= self.told && !is_due {
            return Ok(());
        }
        drop(snapshot);
        // Rights may be gone, and the subscription another by now.
        let Some(served) = fetched(&self.gateway, &self.served.id, self.holder.as_deref()).await?
        else {
            return Err(Ended::Failed);
        };
        self.served = served;
        let (progress, count) = state(&self.gateway, &self.served).await?;
        if progress.status != Status::Active {
            return Ok(());
        }
        self.told_at = now;
        let now = self.gateway.runtime.now();
        let head = head(&self.served, &progress, count);
        if count <= self.told {
            let has_topic = self.served.terms.topic.is_some();
            let text = head.bundle(Kind::Heartbeat, &[], now).to_string();
            return if has_topic { say(socket, &text).await } else { Ok(()) };
        }
        // Those that are gone are passed over, and the client sees it by their numbers.
        let first = self.told.max(count.saturating_sub(EVENTS_KEPT_MAX)) + 1;
        let told = self.events((first, count)).await?;
        self.told = told.last().map_or(count, |one| one.number);
        if self.served.terms.topic.is_some() {
            say(socket, &head.bundle(Kind::Events, &told, now).to_string()).await?;
        } else {
            for _ in &told {
                say(socket, &format!("ping {}", self.served.id)).await?;
            }
        }
        let asked = format!("{} {}", self.told, self.serial);
        Ok(socket.send(Message::Ping(asked.into())).await?)
    }

    async fn events(&self, (first, last): (u64, u64)) -> Result<Vec<Told>, ApiError> {
        let Self { gateway, served, .. } = self;
        let last = last.min(first + served.terms.events_max - 1);
        let snapshot = gateway.runtime.snapshot().await?;
        let place = (&gateway.tenant, served.id.as_str());
        let events = rows::events(&*snapshot, place, (first, last)).await?;
        drop(snapshot);
        tell((gateway, &served.caller), served.terms.content, events).await
    }
}

const _: () = assert!(BOUND_MAX < SOCKETS_MAX);
