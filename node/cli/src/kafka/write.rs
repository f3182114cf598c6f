//! Publishes a node's outbound HL7 v2 (`[[outbound]]`) to a Kafka topic. A message is acknowledged
//! once Kafka has stored it. The node then sends the next message, or resends this one if it
//! receives no ACK. The record key is the patient identifier, so all messages for a patient are in
//! one partition, in order.

use std::net::SocketAddr;
use std::sync::Arc;

use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::util::Timeout;
use schema_env::real::{RealClock, RealRng};
use schema_env::{Clock, Rng};
use schema_hl7::ack::{AckCode, Acknowledgement, acknowledge};
use schema_hl7::mllp::{FrameDecoder, encode_frame};
use schema_hl7::{Header, Message};
use schema_types::time::Timestamp;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::producer;
use crate::failure::Failure;
use crate::screen::Screen;

/// The maximum size of a message, in bytes.
const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
const READ_BYTES: usize = 16 * 1024;

/// The listen address and the destination topic.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla kafka write results --brokers 127.0.0.1:9092 \\\n    \
        --listen 127.0.0.1:2577\n\nAdd the listen address as a receiver under [[outbound]] in the \
        node's configuration.")]
pub struct WriteArguments {
    /// Topic
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// Bootstrap brokers, as a comma-separated list of host:port
    #[arg(long, value_name = "ADDR")]
    brokers: String,
    /// Loopback address on which to accept HL7 v2 over unencrypted MLLP
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:2577")]
    listen: SocketAddr,
}

/// Writes messages to one topic.
#[derive(Clone)]
pub(super) struct Writer {
    producer: FutureProducer,
    topic: Arc<str>,
    screen: Screen,
}

/// Runs the command until the process is stopped.
pub(super) async fn run(arguments: WriteArguments, screen: Screen) -> Result<(), Failure> {
    let WriteArguments { topic, brokers, listen } = arguments;
    if !listen.ip().is_loopback() {
        let reason = "--listen is unencrypted and must be a loopback address";
        return Err(Failure::usage(reason));
    }
    let writer = Writer::new(producer(&brokers)?, &topic, screen);
    let failed = |error: std::io::Error| Failure::failed(format!("{listen}: {}", error.kind()));
    let listener = TcpListener::bind(listen).await.map_err(failed)?;
    crate::screen::output(&format!("listening {}", listener.local_addr().map_err(failed)?));
    loop {
        match listener.accept().await {
            // Serve one connection at a time, because concurrent connections could reorder
            // messages.
            Ok((stream, _)) => writer.serve(stream).await,
            // The node reconnects and resends unacknowledged messages.
            Err(error) => {
                screen.note(format!("{listen}: {}", error.kind()));
                tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            }
        }
    }
}

impl Writer {
    pub(super) fn new(producer: FutureProducer, topic: &str, screen: Screen) -> Self {
        Self { producer, topic: topic.into(), screen }
    }

    /// Accepts messages until the connection closes or Kafka rejects a message. In the latter case
    /// no ACK is sent, so the node resends the message.
    pub(super) async fn serve(&self, mut stream: TcpStream) {
        let mut decoder = FrameDecoder::new(MESSAGE_BYTES_MAX);
        let mut input = vec![0; READ_BYTES];
        loop {
            let read = stream.read(&mut input).await.unwrap_or(0);
            if read == 0 {
                return;
            }
            decoder.push(input.get(..read).unwrap_or_default());
            for frame in decoder.by_ref() {
                let Ok(frame) = frame else { return };
                let Some(answer) = self.publish_message(frame.bytes.expose()).await else { return };
                if stream.write_all(&encode_frame(&answer)).await.is_err() {
                    return;
                }
            }
        }
    }

    /// Writes one message to Kafka and returns its ACK.
    async fn publish_message(&self, message: &[u8]) -> Option<Vec<u8>> {
        let key = patient(message);
        let record = FutureRecord::to(&self.topic).payload(message).key(&key);
        if let Err((error, _)) = self.producer.send(record, Timeout::Never).await {
            self.screen.note(format!("Kafka: {error}; the node sends the message again"));
            return None;
        }
        let control_id = format!("K{:016x}", RealRng.next_u64());
        let answer = Acknowledgement {
            code: AckCode::Accept,
            note: "",
            control_id: &control_id,
            at: Timestamp::from_unix_micros(RealClock::new().wall_unix_micros()),
            problems: &[],
        };
        Some(acknowledge(Header::salvage(message).as_ref(), &answer))
    }
}

/// Returns the first patient identifier (PID-3.1) with its assigning authority. The parts are empty
/// if there is no identifier.
fn patient(message: &[u8]) -> String {
    let Ok(message) = Message::parse(message) else { return String::new() };
    let number = message.field("PID", 3).repetition(1);
    format!("{}^{}", number.component(1).value(), number.component(4).subcomponent(1).value())
}
