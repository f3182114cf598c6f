//! WebSocket subscriptions: `bind-with-token TOKEN` for topics, and `bind ID` for R4 criteria.
//! Undelivered events are queued and sent first when a client binds. Clients can connect to any
//! node.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::response::Response;
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::limits::RETRY_AFTER_MS;
use node_outbound::subscriptions::access::{load_socket_subscription, open_binding_token};
use node_outbound::subscriptions::deliver::{current, head};
use node_outbound::subscriptions::follow::ServedSubscription;
use node_outbound::subscriptions::notification::{Kind, NotifiedEvent};
use node_outbound::subscriptions::payload::build_payloads;
use node_repository::read::scopes::includes;
use node_repository::subscription::limits::{
    BOUND_MAX, EVENTS_STORED_MAX, POLL_MS, SOCKET_MESSAGE_BYTES_MAX, SOCKET_SILENCE_SECONDS_MAX,
    SOCKETS_MAX,
};
use node_repository::subscription::rows::{self, Progress, Status};
use node_rest::app::App;
use node_rest::request::RequestHead;
use schema_types::time::MICROS_PER_SECOND;
use tokio::sync::OwnedSemaphorePermit;

/// Handles the WebSocket upgrade request.
pub(crate) async fn get_socket(
    State(app): State<Arc<App>>,
    head: RequestHead,
    upgrade: WebSocketUpgrade,
) -> Response {
    let Ok(place) = Arc::clone(&app.sockets).try_acquire_owned() else {
        return ApiError::overloaded("websockets", RETRY_AFTER_MS).into_fhir();
    };
    // On nodes that require authentication, an unauthenticated socket can bind only with tokens.
    let is_proven = head.identity.is_some() || app.gateway.security.is_none();
    let client = Client {
        gateway: app.gateway.clone(),
        caller: is_proven.then(|| head.caller.clone()),
        bound: Vec::new(),
        binds: 0,
        heard_at: app.gateway.runtime.now().unix_micros(),
        _place: place,
    };
    let upgrade = upgrade.max_message_size(SOCKET_MESSAGE_BYTES_MAX);
    upgrade.on_upgrade(move |socket| client.serve(socket))
}

/// A subscription that is bound to the WebSocket.
struct BoundSubscription {
    /// The serial number of the binding within the WebSocket.
    serial: u64,
    gateway: Gateway,
    served: ServedSubscription,
    /// The id of the SMART authorization under which an app bound the subscription.
    holder: Option<String>,
    /// The number of the last event sent. Its receipt is confirmed later by a pong.
    last_sent: u64,
    /// When anything was last sent to the client, in microseconds.
    sent_at: i64,
}

struct Client {
    gateway: Gateway,
    /// The caller, if authenticated.
    caller: Option<Caller>,
    bound: Vec<BoundSubscription>,
    /// The number of bindings made so far.
    binds: u64,
    /// When the client last sent anything, in microseconds.
    heard_at: i64,
    _place: OwnedSemaphorePermit,
}

/// The reason a WebSocket is closed.
enum Ended {
    /// The client disconnected.
    Left,
    /// The subscription could not be served, for example because the store did not respond.
    Failed,
}

impl From<axum::Error> for Ended {
    fn from(_: axum::Error) -> Self {
        Self::Left
    }
}

impl From<ApiError> for Ended {
    fn from(error: ApiError) -> Self {
        tracing::debug!(code = %error.code, "closing a websocket after an error");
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
        let look = Duration::from_millis(POLL_MS);
        loop {
            let done = match tokio::time::timeout(look, socket.recv()).await {
                Ok(Some(Ok(message))) => Box::pin(self.handle_message(&mut socket, message)).await,
                Ok(Some(Err(_)) | None) => return,
                Err(_) => Box::pin(self.poll_subscriptions(&mut socket)).await,
            };
            match done {
                Ok(()) => {}
                Err(Ended::Left) => return,
                // The client will reconnect, and the events it missed remain queued.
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

    async fn handle_message(
        &mut self,
        socket: &mut WebSocket,
        message: Message,
    ) -> Result<(), Ended> {
        self.heard_at = self.now();
        match message {
            Message::Text(text) => self.bind(socket, text.as_str().trim()).await,
            Message::Pong(number) => self.confirm_delivery(&number).await,
            Message::Close(_) => Err(Ended::Left),
            Message::Binary(_) | Message::Ping(_) => Ok(()),
        }
    }

    async fn bind(&mut self, socket: &mut WebSocket, text: &str) -> Result<(), Ended> {
        let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let rest = rest.trim();
        match word {
            "bind-with-token" => {
                let Some((gateway, binding)) = open_binding_token(&self.gateway, rest).await?
                else {
                    return send_text(socket, "error the token is invalid or has expired").await;
                };
                for id in &binding.ids {
                    self.follow(socket, &gateway, id, binding.holder.as_deref()).await?;
                }
                Ok(())
            }
            "bind" => {
                let gateway = self.gateway.clone();
                let holder = self.caller.as_ref().and_then(|caller| caller.authorization.clone());
                let served = load_socket_subscription(&gateway, rest, holder.as_deref()).await?;
                let is_theirs = served.zip(self.caller.as_ref()).is_some_and(|(served, caller)| {
                    caller.principal == served.caller.principal
                        && includes(caller, &served.caller.authority)
                });
                if !is_theirs {
                    return send_text(socket, "error the caller has no subscription with this id")
                        .await;
                }
                self.follow(socket, &gateway, rest, holder.as_deref()).await
            }
            _ => send_text(socket, "error expected bind-with-token TOKEN or bind ID").await,
        }
    }

    async fn follow(
        &mut self,
        socket: &mut WebSocket,
        gateway: &Gateway,
        id: &str,
        holder: Option<&str>,
    ) -> Result<(), Ended> {
        let is_same =
            |one: &BoundSubscription| one.served.id == id && one.gateway.tenant == gateway.tenant;
        self.bound.retain(|one| !is_same(one));
        if self.bound.len() >= BOUND_MAX {
            return send_text(socket, "error too many subscriptions are bound to this websocket")
                .await;
        }
        let Some(served) = load_socket_subscription(gateway, id, holder).await? else {
            return send_text(socket, "error the subscription no longer exists").await;
        };
        let (progress, count) = state(gateway, &served).await?;
        let text = match served.terms.topic {
            None => format!("bound {id}"),
            Some(_) => {
                let now = gateway.runtime.now();
                head(&served, &progress, count).bundle(Kind::Handshake, &[], now).to_string()
            }
        };
        send_text(socket, &text).await?;
        let (last_sent, sent_at) = (progress.sent, self.now());
        self.binds += 1;
        let (serial, gateway, holder) = (self.binds, gateway.clone(), holder.map(str::to_owned));
        self.bound.push(BoundSubscription { serial, gateway, served, holder, last_sent, sent_at });
        Ok(())
    }

    /// Handles a pong, which confirms that everything sent before the ping was received.
    async fn confirm_delivery(&mut self, answered: &[u8]) -> Result<(), Ended> {
        let text = std::str::from_utf8(answered).unwrap_or_default();
        let Some((number, serial)) = text.split_once(' ') else { return Ok(()) };
        let (Ok(number), Ok(serial)) = (number.parse::<u64>(), serial.parse::<u64>()) else {
            return Ok(());
        };
        // Only events that were actually sent can be confirmed, whatever the pong contains.
        let is_it = |one: &&BoundSubscription| one.serial == serial && number <= one.last_sent;
        let Some(one) = self.bound.iter().find(is_it) else { return Ok(()) };
        let (gateway, id) = (&one.gateway, one.served.id.as_str());
        let snapshot = gateway.runtime.snapshot().await?;
        let before = rows::progress(&*snapshot, &gateway.tenant, id).await?;
        if before.of == one.served.registration.name && before.sent < number {
            let after = Progress { sent: number, ..before };
            // A conflict is harmless: a concurrent writer records the same progress.
            rows::commit_progress(&gateway.runtime, &snapshot, &gateway.tenant, id, &after).await?;
        }
        Ok(())
    }

    async fn poll_subscriptions(&mut self, socket: &mut WebSocket) -> Result<(), Ended> {
        let now = self.now();
        let silence = (now - self.heard_at) / MICROS_PER_SECOND;
        if silence > SOCKET_SILENCE_SECONDS_MAX {
            return Err(Ended::Left);
        }
        if silence > SOCKET_SILENCE_SECONDS_MAX / 2 {
            socket.send(Message::Ping(Bytes::new())).await?;
        }
        for one in &mut self.bound {
            one.send_pending(socket, now).await?;
        }
        Ok(())
    }
}

async fn send_text(socket: &mut WebSocket, text: &str) -> Result<(), Ended> {
    Ok(socket.send(Message::Text(text.into())).await?)
}

async fn state(
    gateway: &Gateway,
    served: &ServedSubscription,
) -> Result<(Progress, u64), ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let count = rows::count(&*snapshot, &gateway.tenant, &served.id).await?;
    let stored = rows::progress(&*snapshot, &gateway.tenant, &served.id).await?;
    Ok((current(&stored, &served.registration.name, count), count))
}

impl BoundSubscription {
    /// Sends the events that occurred since the last notification, or a heartbeat if one is due.
    async fn send_pending(&mut self, socket: &mut WebSocket, now: i64) -> Result<(), Ended> {
        let snapshot = self.gateway.runtime.snapshot().await?;
        let count = rows::count(&*snapshot, &self.gateway.tenant, &self.served.id).await?;
        let quiet = (now - self.sent_at) / MICROS_PER_SECOND;
        let period = self.served.terms.heartbeat_seconds.map(i64::from);
        let is_due = period.is_some_and(|period| quiet >= period);
        if count <= self.last_sent && !is_due {
            return Ok(());
        }
        drop(snapshot);
        // Reload the subscription, because it or the subscriber's permissions may have changed.
        let Some(served) =
            load_socket_subscription(&self.gateway, &self.served.id, self.holder.as_deref())
                .await?
        else {
            return Err(Ended::Failed);
        };
        self.served = served;
        let (progress, count) = state(&self.gateway, &self.served).await?;
        if progress.status != Status::Active {
            return Ok(());
        }
        self.sent_at = now;
        let now = self.gateway.runtime.now();
        let head = head(&self.served, &progress, count);
        if count <= self.last_sent {
            let has_topic = self.served.terms.topic.is_some();
            let text = head.bundle(Kind::Heartbeat, &[], now).to_string();
            return if has_topic { send_text(socket, &text).await } else { Ok(()) };
        }
        // Events that are no longer stored are skipped, which the client can detect from the event
        // numbers.
        let first = self.last_sent.max(count.saturating_sub(EVENTS_STORED_MAX)) + 1;
        let events = self.events(first, count).await?;
        self.last_sent = events.last().map_or(count, |one| one.number);
        if self.served.terms.topic.is_some() {
            send_text(socket, &head.bundle(Kind::Events, &events, now).to_string()).await?;
        } else {
            for _ in &events {
                send_text(socket, &format!("ping {}", self.served.id)).await?;
            }
        }
        let ping = format!("{} {}", self.last_sent, self.serial);
        Ok(socket.send(Message::Ping(ping.into())).await?)
    }

    async fn events(&self, first: u64, last: u64) -> Result<Vec<NotifiedEvent>, ApiError> {
        let Self { gateway, served, .. } = self;
        let last = last.min(first + served.terms.events_max - 1);
        let snapshot = gateway.runtime.snapshot().await?;
        let events =
            rows::events(&*snapshot, &gateway.tenant, served.id.as_str(), first, last).await?;
        drop(snapshot);
        build_payloads(gateway, &served.caller, served.terms.content, events).await
    }
}

const _: () = assert!(BOUND_MAX < SOCKETS_MAX);
