//! HL7 v2 that a node sends (`[[outbound]]`), into a topic. A message is acknowledged once Kafka
//! has it; the node sends the next one then, and this one again when no answer came. The key is the
//! number of the patient, so that all about one patient is in one partition, in order.

use std::net::SocketAddr;
use std::sync::Arc;

use node_env::real::{RealClock, RealRng};
use node_env::{Clock, Rng};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::util::Timeout;
use schema_hl7::ack::{AckCode, Acknowledgement, acknowledge};
use schema_hl7::mllp::{FrameDecoder, encode_frame};
use schema_hl7::{Header, Message};
use schema_types::time::Timestamp;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::producer;
use crate::failure::Failure;
use crate::screen::Screen;

/// Bytes of one message.
const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
const READ_BYTES: usize = 16 * 1024;

/// Where it comes from and goes to.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla kafka write results --brokers 127.0.0.1:9092 \\\n    \
    --listen 127.0.0.1:2577\n\n\
    The node has this address as a receiver, in [[outbound]] of its configuration.")]
pub(crate) struct WriteArguments {
    /// Topic
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// Brokers to begin with, host:port, with commas between
    #[arg(long, value_name = "ADDR")]
    brokers: String,
    /// Address at which HL7 v2 is taken over MLLP, in plain text: on this machine
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:2577")]
    listen: SocketAddr,
}

/// Writes into one topic.
#[derive(Clone)]
pub(super) struct Writer {
    producer: FutureProducer,
    topic: Arc<str>,
    screen: Screen,
}

/// Works until somebody ends it.
pub(super) async fn run(arguments: WriteArguments, screen: Screen) -> Result<(), Failure> {
    let WriteArguments { topic, brokers, listen } = arguments;
    if !listen.ip().is_loopback() {
        let reason = "--listen takes plain text, and so only from this machine";
        return Err(Failure::usage(reason));
    }
    let writer = Writer::new(producer(&brokers)?, &topic, screen);
    let failed = |error: std::io::Error| Failure::failed(format!("{listen}: {}", error.kind()));
    let listener = TcpListener::bind(listen).await.map_err(failed)?;
    crate::screen::output(&format!("listening {}", listener.local_addr().map_err(failed)?));
    loop {
        match listener.accept().await {
            // One after the other: two at once could change the order.
            Ok((stream, _)) => writer.serve(stream).await,
            // The node connects again, and sends what was not acknowledged.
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

    /// Takes messages until the connection ends, or Kafka does not take one: then there is no
    /// answer, and the node sends it again.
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
                let Some(answer) = self.take(frame.bytes.expose()).await else { return };
                if stream.write_all(&encode_frame(&answer)).await.is_err() {
                    return;
                }
            }
        }
    }

    /// Writes one message; gives its acknowledgement.
    async fn take(&self, message: &[u8]) -> Option<Vec<u8>> {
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

/// The first number of the patient (PID-3.1), with whoever gave it; empty where there is none.
fn patient(message: &[u8]) -> String {
    let Ok(message) = Message::parse(message) else { return String::new() };
    let number = message.field("PID", 3).repetition(1);
    format!("{}^{}", number.component(1).value(), number.component(4).subcomponent(1).value())
}
