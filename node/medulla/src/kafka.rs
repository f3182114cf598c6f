//! `medulla kafka`: topics as a source of a node, and as a place for the HL7 v2 that it sends. The
//! client of Kafka is a C library, so that it runs in a process of its own, and only in builds with
//! the feature `kafka`.
//!
//! librdkafka is built without TLS here, so that this runs beside the broker.

mod read;
mod write;

#[cfg(test)]
#[path = "kafka/kafka_test.rs"]
mod tests;

use rdkafka::ClientConfig;
use rdkafka::error::KafkaError;

use crate::failure::Failure;
use crate::screen::Screen;

/// Topics of Kafka: what is in them to a node, and what a node sends into one.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum KafkaCommand {
    /// Send what comes in topics to a running node, as `medulla ingest` does with files
    Read(read::ReadArguments),
    /// Take the HL7 v2 that a node sends, and write it into a topic, that of each patient in order
    Write(write::WriteArguments),
}

/// Runs the command.
pub(crate) async fn run(command: KafkaCommand, screen: Screen) -> Result<(), Failure> {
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

/// For what is written: acknowledged by all replicas, in order, and not twice.
fn producer(brokers: &str) -> Result<rdkafka::producer::FutureProducer, Failure> {
    let mut config = client(brokers);
    config.set("enable.idempotence", "true").set("message.timeout.ms", "30000");
    // The broker's limit decides, so that what it delivered can be written to another topic.
    config.set("message.max.bytes", "1000000000");
    config.create().map_err(|error| failed(&error))
}

fn failed(error: &KafkaError) -> Failure {
    Failure::failed(format!("Kafka: {error}"))
}
