//! The MQTT session with a broker. One task handles the connection, and worker tasks store the
//! messages, sequentially per device. Acknowledgements are sent in message order, as MQTT requires.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::stream::{FuturesOrdered, StreamExt as _};
use node_gateway::context::{Caller, Gateway};
use node_gateway::feed_health::{self, REPORT_SECONDS, TEXT_BYTES_MAX};
use node_repository::device::attribution::Delay;
use rumqttc::{
    AckMode, AsyncClient, Event, EventLoop, MqttOptions, Packet, Publish, QoS, SubscribeReasonCode,
};
use schema_env::Network;
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;
use schema_types::time::Timestamp;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::task::JoinSet;

use crate::BrokerConfig;
use crate::connection::connect;
use crate::health::Health;
use crate::packet_limit::TRUNCATED_PACKET_BYTES;
use crate::work::{Disposition, Message, Worker};

/// The number of messages stored concurrently. The messages of one device are always stored
/// sequentially.
const LANES: usize = 32;
/// The capacity of each worker's queue, in messages.
const LANE_MESSAGES_MAX: usize = 16;
/// The maximum number of unacknowledged messages. At this limit the node stops reading.
const UNACKED_MESSAGES_MAX: usize = 256;
/// The maximum total size of the unacknowledged messages, in bytes.
const UNACKED_BYTES_MAX: usize = 2 * TRUNCATED_PACKET_BYTES;
/// The MQTT keep-alive interval, in seconds.
const KEEP_ALIVE_SECONDS: u16 = 30;
/// The initial and maximum backoff before reconnecting, in milliseconds.
const PAUSE_MS: u64 = 250;
const PAUSE_MS_MAX: u64 = 15_000;
/// Time since connecting, in microseconds, after which a message that arrives while the feed is
/// idle is treated as live rather than queued at the broker.
const CAUGHT_UP_MICROS: i64 = 1_000_000;
/// Time since connecting, in microseconds, after which the broker's queue is assumed to be drained
/// even if the feed is never idle.
const BACKLOG_MICROS_MAX: i64 = 120_000_000;
/// The interval of health checks.
const TICK: Duration = Duration::from_secs(1);

/// The counters of a broker's feed.
#[derive(Debug, Default)]
pub struct FeedCounters {
    stored: AtomicU64,
    repeated: AtomicU64,
    quarantined: AtomicU64,
    failed: AtomicU64,
}

impl FeedCounters {
    /// Returns the counts with their metric names.
    #[must_use]
    pub fn snapshot(&self) -> [(&'static str, u64); 4] {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        [
            ("medulla_mqtt_messages_total", load(&self.stored)),
            ("medulla_mqtt_repeats_total", load(&self.repeated)),
            ("medulla_mqtt_quarantined_total", load(&self.quarantined)),
            ("medulla_mqtt_failures_total", load(&self.failed)),
        ]
    }

    fn count(&self, fate: Disposition) {
        let counter = match fate {
            Disposition::Stored => &self.stored,
            Disposition::Repeated => &self.repeated,
            Disposition::Quarantined => &self.quarantined,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

/// Ingests the messages of one broker.
pub struct Feed {
    config: BrokerConfig,
    worker: Worker,
    network: Arc<dyn Network>,
    counters: Arc<FeedCounters>,
    health: Mutex<Health>,
}

impl std::fmt::Debug for Feed {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Feed({:?})", self.config)
    }
}

/// A message to store, and the channel for its outcome.
type Job = (Message, oneshot::Sender<Disposition>);

/// A message from the broker.
struct Received {
    /// The sequence number of the connection on which the message arrived.
    connection: u64,
    /// Whether that connection resumed a session, for which the broker may have queued messages.
    is_resumed: bool,
    at: Timestamp,
    publish: Publish,
    /// Its share of [`UNACKED_BYTES_MAX`].
    _bytes: OwnedSemaphorePermit,
}

/// Tracks whether incoming messages were queued at the broker while the node was disconnected. The
/// arrival time of a queued message cannot be used to estimate its device's clock.
#[derive(Default)]
struct Backlog {
    connection: u64,
    since: Timestamp,
    is_over: bool,
}

impl Backlog {
    fn is_late(&mut self, connection: u64, at: Timestamp, is_alone: bool) -> bool {
        if connection != self.connection {
            *self = Self { connection, since: at, is_over: false };
        }
        let needed_micros = if is_alone { CAUGHT_UP_MICROS } else { BACKLOG_MICROS_MAX };
        self.is_over |= at.micros_since(self.since) > needed_micros;
        !self.is_over
    }
}

impl Feed {
    /// Creates a feed, which does nothing until it is run. The feed writes with the source's
    /// identity. The broker is responsible for controlling who may publish to its topics.
    #[must_use]
    pub fn new(
        config: BrokerConfig,
        gateway: Gateway,
        network: Arc<dyn Network>,
        counters: Arc<FeedCounters>,
    ) -> Self {
        let caller = Caller {
            authority: actors_core::Authority::Internal,
            ..Caller::unproven(format!("mqtt:{}", config.name), "TREAT")
        };
        let source = SourceId::new(config.name.clone());
        let worker = Worker { gateway, caller, source };
        Self { config, worker, network, counters, health: Mutex::default() }
    }

    /// Runs the feed until the node stops.
    pub async fn run(self, mut stopping: watch::Receiver<bool>) {
        let session = self.session();
        let client = session.as_ref().map(|(client, _)| client.clone());
        let read = async {
            let reason = match session {
                Some((client, session)) => {
                    let (sender, received) = mpsc::channel(LANE_MESSAGES_MAX);
                    let connection = watch::Sender::new(0);
                    tokio::select! {
                        () = self.run_event_loop(&client, session, &connection, sender) => {}
                        () = self.store_and_acknowledge(&client, connection.subscribe(),
                            received) => {}
                    }
                    "the feed stopped because of an internal error; restart the node"
                }
                None => "the client id is empty",
            };
            self.health().disconnected(reason.to_owned());
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = read => {}
            () = self.monitor(client) => {}
            _ = stopping.wait_for(|stop| *stop) => {}
        }
    }

    fn health(&self) -> MutexGuard<'_, Health> {
        // A poisoned lock is safe to use, because the state is consistent between statements.
        self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reports when the feed stalls or resumes, and requests missing subscriptions again.
    async fn monitor(&self, client: Option<AsyncClient>) {
        let broker = &self.config.name;
        let feed = format!("MQTT {broker}");
        // `reported` starts unset, so that a stall from before a restart is cleared.
        let (mut before, mut reported, mut age_ticks) = (None, None, 0);
        loop {
            tokio::time::sleep(TICK).await;
            let mut stall = self.health().tick();
            stall
                .iter_mut()
                .for_each(|text| text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX)));
            let needs_subscription = self.health().needs_subscription();
            if let Some(client) = client.as_ref().filter(|_| needs_subscription) {
                self.subscribe(client);
            }
            match &stall {
                _ if stall == before => {}
                Some(reason) => {
                    let code = ErrorCode::FeedStalled;
                    tracing::error!(%code, %broker, reason, "feed stalled");
                }
                None => tracing::info!(%broker, "feed resumed"),
            }
            before.clone_from(&stall);
            age_ticks += 1;
            if reported.as_ref() != Some(&stall) || stall.is_some() && age_ticks >= REPORT_SECONDS {
                let report = feed_health::report(&self.worker.gateway, &feed, stall.as_deref());
                // A report that was not stored is repeated at the next tick.
                let is_stored = matches!(tokio::time::timeout(TICK, report).await, Ok(Ok(())));
                (reported, age_ticks) = (is_stored.then_some(stall), 0);
            }
        }
    }

    fn session(&self) -> Option<(AsyncClient, EventLoop)> {
        let BrokerConfig { address, tls, client_id, credentials, .. } = self.config.clone();
        let (host, port) = address.rsplit_once(':').unwrap_or((&address, ""));
        let broker = (host.to_owned(), port.parse().unwrap_or(1_883));
        let mut options = MqttOptions::new(client_id, broker);
        options.set_keep_alive(KEEP_ALIVE_SECONDS).set_ack_mode(AckMode::Manual);
        options.set_max_packet_size(TRUNCATED_PACKET_BYTES, TRUNCATED_PACKET_BYTES);
        options.try_set_clean_session(false).ok()?;
        if !credentials.0.is_empty() {
            options.set_credentials(credentials.0, credentials.1.into_bytes());
        }
        let network = Arc::clone(&self.network);
        options.set_socket_connector(move |_, _| {
            connect(Arc::clone(&network), address.clone(), tls.clone())
        });
        // Size the request queue for the acknowledgements: at most one is pending for each received
        // message.
        AsyncClient::builder(options).capacity(2 * UNACKED_MESSAGES_MAX).try_build().ok()
    }

    /// Maintains the connection and forwards incoming messages.
    async fn run_event_loop(
        &self,
        client: &AsyncClient,
        mut session: EventLoop,
        connection: &watch::Sender<u64>,
        received: mpsc::Sender<Received>,
    ) {
        let (mut pause_ms, mut number, mut is_resumed) = (PAUSE_MS, 0, false);
        let budget = Arc::new(Semaphore::new(UNACKED_BYTES_MAX));
        loop {
            match session.poll().await {
                Ok(Event::Incoming(Packet::ConnAck(accepted))) => {
                    (number, pause_ms) = (number + 1, PAUSE_MS);
                    is_resumed = accepted.session_present;
                    connection.send_replace(number);
                    self.health().connected();
                    self.subscribe(client);
                }
                Ok(Event::Incoming(Packet::SubAck(result))) => {
                    let is_refused = result.return_codes.contains(&SubscribeReasonCode::Failure);
                    self.counters.failed.fetch_add(is_refused.into(), Ordering::Relaxed);
                    self.health().subscribed(!is_refused);
                }
                Ok(Event::Incoming(Packet::Publish(publish))) => {
                    let at = self.worker.gateway.runtime.now();
                    let size = u32::try_from(publish.payload.len()).unwrap_or(u32::MAX);
                    let Ok(_bytes) = Arc::clone(&budget).acquire_many_owned(size).await else {
                        return;
                    };
                    let message = Received { connection: number, is_resumed, at, publish, _bytes };
                    if received.send(message).await.is_err() {
                        return;
                    }
                }
                Ok(Event::Incoming(_) | Event::Outgoing(_)) => {}
                Err(error) => {
                    self.counters.failed.fetch_add(1, Ordering::Relaxed);
                    let (broker, wait_ms) = (&self.config.name, pause_ms);
                    tracing::warn!(%broker, wait_ms, error = %error, "no connection to the broker");
                    self.health().disconnected(error.to_string());
                    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                    pause_ms = (pause_ms * 2).min(PAUSE_MS_MAX);
                }
            }
        }
    }

    /// Subscribes to all topics. Called on every connection, because the broker may have lost the
    /// session or topics may have been added. A request that cannot be queued stays unconfirmed and
    /// is retried.
    fn subscribe(&self, client: &AsyncClient) {
        self.health().subscribing(self.config.topics.len());
        for topic in &self.config.topics {
            if client.try_subscribe(topic.filter(), QoS::AtLeastOnce).is_err() {
                tracing::warn!(broker = %self.config.name, "a subscription will be retried");
            }
        }
    }

    /// Dispatches messages to the workers and acknowledges them in order once they are stored.
    async fn store_and_acknowledge(
        &self,
        client: &AsyncClient,
        connection: watch::Receiver<u64>,
        mut received: mpsc::Receiver<Received>,
    ) {
        let mut lanes = JoinSet::new();
        let senders: Vec<mpsc::Sender<Job>> = (0..LANES)
            .map(|_| {
                let (sender, jobs) = mpsc::channel(LANE_MESSAGES_MAX);
                lanes.spawn(work(self.worker.clone(), jobs));
                sender
            })
            .collect();
        let (mut unsettled, mut backlog) = (FuturesOrdered::new(), Backlog::default());
        loop {
            tokio::select! {
                came = received.recv(), if unsettled.len() < UNACKED_MESSAGES_MAX => {
                    let Some(came) = came else { return };
                    self.health().received();
                    let is_late = backlog.is_late(came.connection, came.at, unsettled.is_empty());
                    let is_queued = is_late && came.is_resumed;
                    let message = self.message(&came.publish, came.at, is_queued);
                    let (settled, fate) = oneshot::channel();
                    let Some(lane) = senders.get(lane_of(&message)) else { return };
                    if lane.send((message, settled)).await.is_err() {
                        return;
                    }
                    unsettled.push_back(async move { (came, fate.await) });
                }
                Some((came, fate)) = unsettled.next() => {
                    let Ok(fate) = fate else { return };
                    self.counters.count(fate);
                    self.health().settled(!unsettled.is_empty());
                    // Acknowledge only on the connection that delivered the message. After a
                    // reconnection the broker resends unacknowledged messages, and an old packet ID
                    // may now belong to another message.
                    let is_current = *connection.borrow() == came.connection;
                    if is_current && client.ack(&came.publish).await.is_err() {
                        return;
                    }
                }
            }
        }
    }

    fn message(&self, publish: &Publish, at: Timestamp, is_late: bool) -> Message {
        let topic = String::from_utf8_lossy(&publish.topic).into_owned();
        let device = self.config.topics.iter().find_map(|known| known.device(&topic)).flatten();
        let device = device.map(str::to_owned);
        let delay = match (publish.retain, is_late || publish.dup) {
            (true, _) => Delay::Retained,
            (false, true) => Delay::Queued,
            (false, false) => Delay::None,
        };
        // The topic's length prefix and the packet ID take two bytes each. A QoS 0 message has no
        // packet ID.
        let numbers = if publish.qos == QoS::AtMostOnce { 2 } else { 4 };
        let is_cut =
            numbers + publish.topic.len() + publish.payload.len() == TRUNCATED_PACKET_BYTES;
        Message { device, payload: publish.payload.clone(), topic, at, delay, is_cut }
    }
}

/// Selects the worker by device, or by topic if there is none, which keeps each device's messages
/// in order.
fn lane_of(message: &Message) -> usize {
    let mut hasher = DefaultHasher::new();
    message.device.as_ref().unwrap_or(&message.topic).hash(&mut hasher);
    let lanes = u64::try_from(LANES).unwrap_or(1);
    usize::try_from(hasher.finish() % lanes).unwrap_or_default()
}

async fn work(worker: Worker, mut jobs: mpsc::Receiver<Job>) {
    while let Some((message, settled)) = jobs.recv().await {
        let fate = worker.store(&message).await;
        // The receiver may have been dropped because the node is stopping.
        let _ = settled.send(fate);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_queued_at_the_broker_are_marked_late() {
        let at = Timestamp::from_unix_seconds;
        let mut backlog = Backlog::default();
        assert!(backlog.is_late(1, at(0), true), "the first may have waited");
        assert!(backlog.is_late(1, at(5), false), "received together with other messages");
        assert!(!backlog.is_late(1, at(6), true));
        assert!(!backlog.is_late(1, at(6), false), "a burst of live messages");
        assert!(backlog.is_late(2, at(7), true), "the connection broke");
    }
}
