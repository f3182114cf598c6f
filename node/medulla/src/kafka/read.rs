//! Topics as sources. What a partition has goes to the node in its order; its offset is committed
//! once the node has all before it, so that what was read when the program ended comes again, which
//! has no second effect. An error of Kafka or of the node is retried with backoff, and the feed
//! counts as stalled meanwhile.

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
use crate::client::delivery::{self, Fate};
use crate::client::feed_health::{FeedHealth, is_final};
use crate::client::mllp::Mllp;
use crate::failure::Failure;
use crate::ingest::kind::{Format, HEAD_BYTES, Kind, kind_of};
use crate::ingest::{About, Targets, fhir};
use crate::screen::Screen;

/// Messages that are on their way at once (LIM-1).
const MESSAGES_MAX: usize = 256;
/// The first and the longest pause before a failed step is tried again.
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// How long the topics may be idle before the connection to the brokers is checked.
const IDLE_MAX: Duration = Duration::from_secs(10);
/// What the name of a topic has added for what no node reads.
const REFUSED: &str = ".refused";

/// What to read, and where it goes.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla kafka read lab --brokers 127.0.0.1:9092 \\\n    \
    --to mllp://127.0.0.1:2575 --to http://127.0.0.1:8080/fhir\n\n\
    What has no format that a node reads goes to the topic with `.refused` behind its name.")]
pub(crate) struct ReadArguments {
    /// Topics
    #[arg(required = true, value_name = "TOPIC")]
    pub(super) topics: Vec<String>,
    /// Brokers to begin with, host:port, with commas between
    #[arg(long, value_name = "ADDR")]
    pub(super) brokers: String,
    /// Under which name Kafka keeps how far this is
    #[arg(long, value_name = "NAME", default_value = "medulla")]
    pub(super) group: String,
    /// Where to: mllp://host:port or http://host:port/fhir (mllps and https in TLS); give both for
    /// mixed topics
    #[arg(long, required = true, value_name = "URL")]
    pub(super) to: Vec<String>,
    /// Who sends, for FHIR; it is audited
    #[arg(long, value_name = "NAME")]
    pub(super) principal: Option<String>,
    /// The system that the messages come from, for formats that do not name it
    #[arg(long, value_name = "NAME")]
    pub(super) source: Option<String>,
}

/// A topic and one of its partitions.
type Partition = (String, i32);

/// Reads topics into a node.
pub(super) struct Reader {
    consumer: Arc<StreamConsumer>,
    refused: FutureProducer,
    topics: Vec<String>,
    targets: Targets,
    health: FeedHealth,
    screen: Screen,
}

/// Works until somebody ends it.
pub(super) async fn run(arguments: ReadArguments, screen: Screen) -> Result<(), Failure> {
    let reader = Reader::new(arguments, screen)?;
    loop {
        reader.turn().await?;
    }
}

impl Reader {
    pub(super) fn new(arguments: ReadArguments, screen: Screen) -> Result<Self, Failure> {
        let ReadArguments { topics, brokers, group, to, principal, source } = arguments;
        let mut targets = Targets::parse(&to, principal)?;
        targets.about = About { sender: source, patient: None };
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

    /// Brings what is there to the node, and notes that it is. Gives how many messages there were.
    ///
    /// # Errors
    /// Only when the client reports a fatal error, after which it cannot be used any more.
    pub(super) async fn turn(&self) -> Result<usize, Failure> {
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
                // The client reconnects by itself, and keeps its position.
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
        join_all(waiting.values().map(|messages| self.bring(messages))).await;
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
            // Another reader has the partition now; it reads the same once more.
            self.screen.note(format!("Kafka: how far this is could not be noted: {error}"));
        }
        Ok(count)
    }

    /// Checks that the brokers respond and have the topics: an idle topic is no stall.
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

    /// Brings the messages of one partition to the node, one after the other. Returns when each is
    /// stored, quarantined or in the topic of refused messages.
    async fn bring(&self, messages: &[OwnedMessage]) {
        let address = self.targets.mllp.clone().unwrap_or_default();
        let mut mllp = Mllp::new(address, self.targets.is_tls);
        for message in messages {
            let name = format!("{}/{}/{}", message.topic(), message.partition(), message.offset());
            let bytes = message.payload().unwrap_or_default();
            if bytes.is_empty() {
                // It says that an earlier one with its key is gone, which is nothing to a node.
                continue;
            }
            let mut pause = PAUSE;
            while let Err(reason) = self.settle(&mut mllp, &name, message).await {
                self.health.set(Some(format!("{name}: {reason}")));
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        }
    }

    /// One attempt to deliver a message. An `Err` says why it has to be tried again.
    async fn settle(
        &self,
        mllp: &mut Mllp,
        name: &str,
        message: &OwnedMessage,
    ) -> Result<(), String> {
        let reason = match self.send(mllp, name, message.payload().unwrap_or_default()).await {
            Ok(Fate::Accepted | Fate::Duplicate) => return Ok(()),
            Ok(Fate::Quarantined(code)) => {
                self.screen.note(format!("{name}: {code}, it waits in quarantine"));
                return Ok(());
            }
            Ok(Fate::Failed(reason)) if is_final(&reason) => reason,
            Ok(Fate::Failed(reason)) => return Err(reason),
            Err(reason) => reason.to_owned(),
        };
        let written = self.set_aside(message, (name, &reason)).await;
        written.map_err(|error| format!("cannot be written to {REFUSED}: {error}"))?;
        self.screen.note(format!("{name}: {reason}"));
        Ok(())
    }

    /// Sends one message. An `Err` says why no node reads it.
    async fn send(&self, mllp: &mut Mllp, name: &str, bytes: &[u8]) -> Result<Fate, &'static str> {
        let head = bytes.get(..HEAD_BYTES).unwrap_or(bytes);
        let kind = kind_of("", head, Format::Auto);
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
                Some(fhir::file(&base, (name, sender, None), format, bytes))
            }
            Kind::Xml => fhir::xml(&base, name, bytes),
            Kind::Hl7 | Kind::Json | Kind::Lines => fhir::question(&base, name, 0, bytes),
        };
        let question = question.ok_or("JSON or XML, but not a resource")?;
        Ok(delivery::deliver(http, question).await.fate)
    }

    /// Copies a message to the topic of refused messages.
    async fn set_aside(
        &self,
        message: &OwnedMessage,
        (position, reason): (&str, &str),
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
