//! `medulla kafka`: ingests from Kafka topics and publishes a node's outbound HL7 v2 to a topic.
//! The Kafka client is a C library, so it runs in a separate process and is built only with the
//! `kafka` feature.
//!
//! librdkafka is built without TLS, so this command should run next to the broker.

mod read;
mod write;

#[cfg(test)]
#[path = "kafka/kafka_test.rs"]
mod tests;

use rdkafka::ClientConfig;
use rdkafka::error::KafkaError;

use crate::failure::Failure;
use crate::screen::Screen;

/// Ingest from Kafka topics, or publish a node's outbound messages to a topic.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum KafkaCommand {
    /// Send messages from topics to a running node, as `medulla ingest` does for files
    Read(read::ReadArguments),
    /// Receive a node's outbound HL7 v2 and write it to a topic, preserving the order per patient
    Write(write::WriteArguments),
}

/// Runs the command.
///
/// # Errors
///
/// Fails if an argument is invalid or the transfer between Kafka and the node cannot continue.
pub async fn run(command: KafkaCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        KafkaCommand::Read(arguments) => read::run(arguments, screen).await,
        KafkaCommand::Write(arguments) => write::run(arguments, screen).await,
    }
}

fn client(brokers: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", brokers);
    config
}

/// Creates an idempotent producer: writes are acknowledged by all replicas, ordered and not
/// duplicated.
fn producer(brokers: &str) -> Result<rdkafka::producer::FutureProducer, Failure> {
    let mut config = client(brokers);
    config.set("enable.idempotence", "true").set("message.timeout.ms", "30000");
    // Raise the client's size limit so that only the broker's applies. Any consumed message can
    // then be written to another topic.
    config.set("message.max.bytes", "1000000000");
    config.create().map_err(|error| failed(&error))
}

fn failed(error: &KafkaError) -> Failure {
    Failure::failed(format!("Kafka: {error}"))
}
