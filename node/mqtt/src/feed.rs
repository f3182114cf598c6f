//! The session with a broker. One task talks to it; others store what came, the messages of a
//! device one after the other. Acknowledgements leave in the order of the messages, as MQTT asks.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::stream::{FuturesOrdered, StreamExt as _};
use node_env::Network;
use node_ingest::device_feed::Delay;
use node_ingest::feed_health::{self, REPORT_SECONDS, TEXT_BYTES_MAX};
use node_ingest::gateway::{Caller, Gateway};
use rumqttc::{
    AckMode, AsyncClient, Event, EventLoop, MqttOptions, Packet, Publish, QoS, SubscribeReasonCode,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;
use schema_types::time::Timestamp;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::task::JoinSet;

use crate::BrokerConfig;
use crate::connection::connect;
use crate::health::Health;
use crate::packet_limit::CUT_PACKET_BYTES;
use crate::work::{Fate, Message, Worker};

/// Messages that are stored at the same time; those of one device never are.
const LANES: usize = 32;
/// Messages that wait for each lane.
const LANE_MESSAGES_MAX: usize = 16;
/// Messages that were received and are not acknowledged. With more the node stops to read.
const UNSETTLED_MAX: usize = 256;
/// Bytes of those messages.
const UNSETTLED_BYTES_MAX: usize = 2 * CUT_PACKET_BYTES;
/// Seconds after which a silent connection is looked at.
const KEEP_ALIVE_SECONDS: u16 = 30;
/// Milliseconds before the broker is tried again, the first time and at most.
const PAUSE_MS: u64 = 250;
const PAUSE_MS_MAX: u64 = 15_000;
/// So long after a connection, a message that finds nothing before it did not wait at the broker.
const CAUGHT_UP_MICROS: i64 = 1_000_000;
/// So long after a connection, the broker's queue counts as drained even if the feed is never idle.
const BACKLOG_MICROS_MAX: i64 = 120_000_000;
/// The interval of health checks.
const TICK: Duration = Duration::from_secs(1);

/// What the feed of a broker counted.
#[derive(Debug, Default)]
pub struct FeedCounters {
    stored: AtomicU64,
    repeated: AtomicU64,
    quarantined: AtomicU64,
    failed: AtomicU64,
}

impl FeedCounters {
    /// The counts by the names of their metrics.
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

    fn count(&self, fate: Fate) {
        let counter = match fate {
            Fate::Stored => &self.stored,
            Fate::Repeated => &self.repeated,
            Fate::Quarantined => &self.quarantined,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

/// Reads what a broker has.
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

/// A message on its way, and where its end is told.
type Job = (Message, oneshot::Sender<Fate>);

/// A message from the broker.
struct Received {
    /// The number of the connection.
    connection: u64,
    /// Whether that connection resumed a session, for which the broker may have queued messages.
    is_resumed: bool,
    at: Timestamp,
    publish: Publish,
    /// Its share of [`UNSETTLED_BYTES_MAX`].
    _bytes: OwnedSemaphorePermit,
}

/// Whether what comes waited at the broker while the node was away: then its time says nothing of
/// the clock of its device.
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
    /// A feed that does nothing until it is run. It writes as the source itself: whoever may write
    /// to the broker's topics is the broker's business.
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

    /// Works until the node stops.
    pub async fn run(self, mut stopping: watch::Receiver<bool>) {
        let session = self.session();
        let client = session.as_ref().map(|(client, _)| client.clone());
        let read = async {
            let reason = match session {
                Some((client, session)) => {
                    let (sender, received) = mpsc::channel(LANE_MESSAGES_MAX);
                    let connection = watch::Sender::new(0);
                    tokio::select! {
                        () = self.talk((&client, session), &connection, sender) => {}
                        () = self.settle(&client, connection.subscribe(), received) => {}
                    }
                    "the feed ended by an internal error; restart the node"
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
        // It is consistent between statements.
        self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reports stalls and their end, and requests missing subscriptions again.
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
        options.set_max_packet_size(CUT_PACKET_BYTES, CUT_PACKET_BYTES);
        options.try_set_clean_session(false).ok()?;
        if !credentials.0.is_empty() {
            options.set_credentials(credentials.0, credentials.1.into_bytes());
        }
        let (network, broker) = (Arc::clone(&self.network), (address, tls));
        options.set_socket_connector(move |_, _| connect(Arc::clone(&network), broker.clone()));
        // At most one acknowledgement waits for each message that was received.
        AsyncClient::builder(options).capacity(2 * UNSETTLED_MAX).try_build().ok()
    }

    /// Keeps the connection and hands on what comes.
    async fn talk(
        &self,
        (client, mut session): (&AsyncClient, EventLoop),
        connection: &watch::Sender<u64>,
        received: mpsc::Sender<Received>,
    ) {
        let (mut pause_ms, mut number, mut is_resumed) = (PAUSE_MS, 0, false);
        let budget = Arc::new(Semaphore::new(UNSETTLED_BYTES_MAX));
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

    /// Subscribes at each connection: a broker may have lost its sessions, and topics may be new.
    /// A request that finds no room stays unconfirmed, and is repeated.
    fn subscribe(&self, client: &AsyncClient) {
        self.health().subscribing(self.config.topics.len());
        for topic in &self.config.topics {
            if client.try_subscribe(topic.filter(), QoS::AtLeastOnce).is_err() {
                tracing::warn!(broker = %self.config.name, "a subscription will be retried");
            }
        }
    }

    /// Has messages stored, and acknowledges them in their order.
    async fn settle(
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
                came = received.recv(), if unsettled.len() < UNSETTLED_MAX => {
                    let Some(came) = came else { return };
                    self.health().received();
                    let is_late = backlog.is_late(came.connection, came.at, unsettled.is_empty());
                    let is_queued = is_late && came.is_resumed;
                    let message = self.message(&came.publish, (came.at, is_queued));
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
                    // After a break the broker sends what was not acknowledged again, under numbers
                    // that may be those of other messages.
                    let is_current = *connection.borrow() == came.connection;
                    if is_current && client.ack(&came.publish).await.is_err() {
                        return;
                    }
                }
            }
        }
    }

    fn message(&self, publish: &Publish, (at, is_late): (Timestamp, bool)) -> Message {
        let topic = String::from_utf8_lossy(&publish.topic).into_owned();
        let device = self.config.topics.iter().find_map(|known| known.device(&topic)).flatten();
        let device = device.map(str::to_owned);
        let delay = match (publish.retain, is_late || publish.dup) {
            (true, _) => Delay::Retained,
            (false, true) => Delay::Queued,
            (false, false) => Delay::None,
        };
        // The length of the topic and the packet id have two bytes each.
        let numbers = if publish.qos == QoS::AtMostOnce { 2 } else { 4 };
        let is_cut = numbers + publish.topic.len() + publish.payload.len() == CUT_PACKET_BYTES;
        Message { device, payload: publish.payload.clone(), topic, at, delay, is_cut }
    }
}

/// Messages of one topic, and so of one device, stay in their order.
fn lane_of(message: &Message) -> usize {
    let mut hasher = DefaultHasher::new();
    message.device.as_ref().unwrap_or(&message.topic).hash(&mut hasher);
    let lanes = u64::try_from(LANES).unwrap_or(1);
    usize::try_from(hasher.finish() % lanes).unwrap_or_default()
}

async fn work(worker: Worker, mut jobs: mpsc::Receiver<Job>) {
    while let Some((message, settled)) = jobs.recv().await {
        let fate = worker.store(&message).await;
        // Whoever waited may have gone with the node.
        let _ = settled.send(fate);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_waited_at_the_broker_is_late() {
        let at = Timestamp::from_unix_seconds;
        let mut backlog = Backlog::default();
        assert!(backlog.is_late(1, at(0), true), "the first may have waited");
        assert!(backlog.is_late(1, at(5), false), "others came with it");
        assert!(!backlog.is_late(1, at(6), true));
        assert!(!backlog.is_late(1, at(6), false), "a burst of live messages");
        assert!(backlog.is_late(2, at(7), true), "the connection broke");
    }
}
