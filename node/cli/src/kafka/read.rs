//! Ingests from Kafka topics. The messages of a partition are sent to the node in order. An offset
//! is committed only after the node has accepted all earlier messages, so messages in flight at
//! exit are redelivered, which is idempotent. Kafka and node errors are retried with backoff, and
//! the feed is reported as stalled in the meantime.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::join_all;
use rdkafka::consumer::{CommitMode, Consumer, StreamConsumer};
use rdkafka::error::KafkaError;
use rdkafka::message::{Header, Message as _, OwnedHeaders, OwnedMessage};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::util::Timeout;
use rdkafka::{Offset, TopicPartitionList};

use super::{client, failed, producer};
use crate::client::delivery::{self, DeliveryOutcome};
use crate::client::feed_health::{FeedHealth, is_final};
use crate::client::mllp::Mllp;
use crate::failure::Failure;
use crate::ingest::kind::{Format, HEAD_BYTES, Kind, detect_kind};
use crate::ingest::{FileDefaults, Targets, fhir};
use crate::screen::Screen;

/// The maximum number of messages in flight (LIM-1).
const MESSAGES_MAX: usize = 256;
/// The initial and maximum backoff before a failed step is retried.
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// How long the topics may be idle before the connection to the brokers is checked.
const IDLE_MAX: Duration = Duration::from_secs(10);
/// The suffix of the dead-letter topic for messages that a node cannot accept.
const REFUSED: &str = ".refused";

/// The topics to read and their destination.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla kafka read lab --brokers 127.0.0.1:9092 \\\n    --to \
        mllp://127.0.0.1:2575 --to http://127.0.0.1:8080/fhir\n\nMessages in an unsupported \
        format are copied to the dead-letter topic `TOPIC.refused`.")]
pub struct ReadArguments {
    /// Topics
    #[arg(required = true, value_name = "TOPIC")]
    pub(super) topics: Vec<String>,
    /// Bootstrap brokers, as a comma-separated list of host:port
    #[arg(long, value_name = "ADDR")]
    pub(super) brokers: String,
    /// Consumer group under which Kafka stores the offsets
    #[arg(long, value_name = "NAME", default_value = "medulla")]
    pub(super) group: String,
    /// Destination: mllp://host:port or http://host:port/fhir (mllps or https for TLS); give both
    /// for topics with mixed formats
    #[arg(long, required = true, value_name = "URL")]
    pub(super) to: Vec<String>,
    /// Principal for FHIR requests; recorded in the audit log
    #[arg(long, value_name = "NAME")]
    pub(super) principal: Option<String>,
    /// Source system of the messages, for formats that do not specify it
    #[arg(long, value_name = "NAME")]
    pub(super) source: Option<String>,
}

/// A topic and one of its partitions.
type Partition = (String, i32);

/// Consumes topics and sends their messages to a node.
pub(super) struct Reader {
    consumer: Arc<StreamConsumer>,
    refused: FutureProducer,
    topics: Vec<String>,
    targets: Targets,
    health: FeedHealth,
    screen: Screen,
}

/// Runs the command until the process is stopped.
pub(super) async fn run(arguments: ReadArguments, screen: Screen) -> Result<(), Failure> {
    let reader = Reader::new(arguments, screen)?;
    loop {
        reader.process_batch().await?;
    }
}

impl Reader {
    pub(super) fn new(arguments: ReadArguments, screen: Screen) -> Result<Self, Failure> {
        let ReadArguments { topics, brokers, group, to, principal, source } = arguments;
        let mut targets = Targets::parse(&to, principal)?;
        targets.about = FileDefaults { sender: source, patient: None };
        let mut config = client(&brokers);
        config.set("group.id", group).set("enable.auto.commit", "false");
        config.set("auto.offset.reset", "earliest");
        let consumer: StreamConsumer = config.create().map_err(|error| failed(&error))?;
        let names: Vec<&str> = topics.iter().map(String::as_str).collect();
        consumer.subscribe(&names).map_err(|error| failed(&error))?;
        let refused = producer(&brokers)?;
        let feed = format!("Kafka {}", topics.join(","));
        let health = FeedHealth::new(feed, targets.fhir.as_ref(), screen);
        Ok(Self { consumer: Arc::new(consumer), refused, topics, targets, health, screen })
    }

    /// Sends the available messages to the node and commits their offsets. Returns the number of
    /// messages.
    ///
    /// # Errors
    /// Fails only if the client reports a fatal error, after which it is unusable.
    pub(super) async fn process_batch(&self) -> Result<usize, Failure> {
        let mut waiting: BTreeMap<Partition, Vec<OwnedMessage>> = BTreeMap::new();
        let Ok(first) = tokio::time::timeout(IDLE_MAX, self.consumer.recv()).await else {
            self.health.set(self.probe().await.err());
            return Ok(0);
        };
        let (mut next, mut count) = (Some(first.map(|message| message.detach())), 0);
        while let Some(message) = next {
            let message = match message {
                Ok(message) => message,
                Err(error @ KafkaError::MessageConsumptionFatal(_)) => return Err(failed(&error)),
                // The client reconnects automatically and keeps its position.
                Err(error) => {
                    self.health.set(Some(error.to_string()));
                    tokio::time::sleep(PAUSE).await;
                    break;
                }
            };
            let partition = (message.topic().to_owned(), message.partition());
            waiting.entry(partition).or_default().push(message);
            count += 1;
            let ready =
                if count < MESSAGES_MAX { self.consumer.recv().now_or_never() } else { None };
            next = ready.map(|message| message.map(|message| message.detach()));
        }
        if waiting.is_empty() {
            return Ok(0);
        }
        join_all(waiting.values().map(|messages| self.deliver_partition(messages))).await;
        self.health.set(None);
        let mut reached = TopicPartitionList::new();
        for ((topic, partition), messages) in &waiting {
            let last = messages.last().map_or(0, rdkafka::Message::offset);
            let added = reached.add_partition_offset(topic, *partition, Offset::Offset(last + 1));
            added.map_err(|error| failed(&error))?;
        }
        let consumer = Arc::clone(&self.consumer);
        let noted = move || consumer.commit(&reached, CommitMode::Sync);
        let noted = tokio::task::spawn_blocking(noted).await;
        if let Ok(Err(error)) = noted {
            // The partition was reassigned to another consumer, which will read these messages
            // again.
            self.screen.note(format!("Kafka: offsets could not be committed: {error}"));
        }
        Ok(count)
    }

    /// Checks that the brokers respond and that the topics exist. An idle topic does not count as a
    /// stall.
    async fn probe(&self) -> Result<(), String> {
        let (consumer, topics) = (Arc::clone(&self.consumer), self.topics.clone());
        let check = move || {
            let metadata =
                consumer.fetch_metadata(None, IDLE_MAX).map_err(|error| error.to_string())?;
            // A name that starts with `^` is a pattern.
            let mut names = topics.iter().filter(|name| !name.starts_with('^'));
            let exists = |name: &str| metadata.topics().iter().any(|topic| topic.name() == name);
            names.find(|name| !exists(name)).map_or(Ok(()), |name| Err(format!("no topic {name}")))
        };
        tokio::task::spawn_blocking(check).await.map_err(|error| error.to_string())?
    }

    /// Sends the messages of one partition to the node in order. Returns when every message is
    /// stored, quarantined or in the dead-letter topic.
    async fn deliver_partition(&self, messages: &[OwnedMessage]) {
        let address = self.targets.mllp.clone().unwrap_or_default();
        let mut mllp = Mllp::new(address, self.targets.is_tls);
        for message in messages {
            let name = format!("{}/{}/{}", message.topic(), message.partition(), message.offset());
            let bytes = message.payload().unwrap_or_default();
            if bytes.is_empty() {
                // An empty payload is a Kafka tombstone, which has no meaning for a node.
                continue;
            }
            let mut pause = PAUSE;
            while let Err(reason) = self.try_deliver(&mut mllp, &name, message).await {
                self.health.set(Some(format!("{name}: {reason}")));
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        }
    }

    /// Makes one attempt to deliver a message. An `Err` contains the reason for retrying.
    async fn try_deliver(
        &self,
        mllp: &mut Mllp,
        name: &str,
        message: &OwnedMessage,
    ) -> Result<(), String> {
        let reason = match self.send(mllp, name, message.payload().unwrap_or_default()).await {
            Ok(DeliveryOutcome::Accepted | DeliveryOutcome::Duplicate) => return Ok(()),
            Ok(DeliveryOutcome::Quarantined(code)) => {
                self.screen.note(format!("{name}: {code}, quarantined"));
                return Ok(());
            }
            Ok(DeliveryOutcome::Failed(reason)) if is_final(&reason) => reason,
            Ok(DeliveryOutcome::Failed(reason)) => return Err(reason),
            Err(reason) => reason.to_owned(),
        };
        let written = self.send_to_dead_letter_topic(message, name, &reason).await;
        written.map_err(|error| format!("cannot be written to {REFUSED}: {error}"))?;
        self.screen.note(format!("{name}: {reason}"));
        Ok(())
    }

    /// Sends one message. An `Err` contains the reason why the message cannot be sent to a node.
    async fn send(
        &self,
        mllp: &mut Mllp,
        name: &str,
        bytes: &[u8],
    ) -> Result<DeliveryOutcome, &'static str> {
        let head = bytes.get(..HEAD_BYTES).unwrap_or(bytes);
        let kind = detect_kind("", head, Format::Auto);
        if kind == Kind::Hl7 {
            if self.targets.mllp.is_none() {
                return Err("HL7 v2, and no --to mllp://host:port");
            }
            return Ok(mllp.deliver(bytes).await);
        }
        let Some(http) = &self.targets.fhir else {
            return Err("not HL7 v2, and no --to http://host:port/fhir");
        };
        let (base, bytes) = (http.base().path().to_owned(), bytes.to_vec());
        let base = if base.is_empty() { "/fhir".to_owned() } else { base };
        let question = match kind {
            Kind::Skipped(reason) => return Err(reason),
            Kind::Foreign(format) => {
                let sender = self.targets.about.sender.as_deref();
                Some(fhir::file_request(&base, name, sender, None, format, bytes))
            }
            Kind::Xml => fhir::xml_request(&base, name, bytes),
            Kind::Hl7 | Kind::Json | Kind::Lines => fhir::json_request(&base, name, 0, bytes),
        };
        let question = question.ok_or("JSON or XML, but not a resource")?;
        Ok(delivery::deliver(http, question).await.fate)
    }

    /// Copies a message to the dead-letter topic.
    async fn send_to_dead_letter_topic(
        &self,
        message: &OwnedMessage,
        position: &str,
        reason: &str,
    ) -> Result<(), KafkaError> {
        let topic = format!("{}{REFUSED}", message.topic());
        let headers = OwnedHeaders::new()
            .insert(Header { key: "reason", value: Some(reason) })
            .insert(Header { key: "position", value: Some(position) });
        let mut record = FutureRecord::to(&topic).headers(headers);
        record = record.payload(message.payload().unwrap_or_default());
        if let Some(key) = message.key() {
            record = record.key(key);
        }
        self.refused.send(record, Timeout::Never).await.map(drop).map_err(|(error, _)| error)
    }
}
