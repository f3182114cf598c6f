//! Ingests files of device messages, either recorded or replayed from quarantine.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::stream::{self, StreamExt as _};
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::device::attribution::Delay;
use schema_conversion::SkippedItem;
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::phi::Phi;
use schema_wearable::messages::{DeviceMessage, MessageFile, RecordedMessage};

use super::{IngestedMessage, Received, ingest_batch};
use crate::device_feed::DeviceRates;
use crate::file::{Change, IngestedFile, IngestedResource, InputFile};

/// Number of devices whose messages are ingested concurrently.
const DEVICES_AT_ONCE: usize = 32;
/// Maximum number of retries for a message that is rejected because of overload or the device's
/// rate limit.
const TRIES_MAX: u32 = 10;
/// Number of observations that are parsed before they are stored. This bounds memory use for a long
/// file.
const WINDOW_OBSERVATIONS: usize = 2_000;

/// Parsed batches by device, each with its position in the file and the bytes of its message.
type Window = BTreeMap<String, Vec<(String, (Bytes, MessageDigest), DeviceMessage)>>;

/// Ingests the messages of a file, sequentially for each device. Skipped messages are reported, but
/// not quarantined here.
///
/// # Errors
/// Fails if no message was accepted.
pub(crate) async fn ingest_device_file(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
) -> Result<IngestedFile, ApiError> {
    let (mut ingested, mut devices) = (IngestedFile::default(), Window::new());
    let (mut digest, mut observations) = (MessageDigest::default(), 0);
    let recorded = MessageFile::new(&file.bytes);
    for RecordedMessage { place, text, message } in recorded.messages() {
        if observations >= WINDOW_OBSERVATIONS {
            ingest_window(gateway, caller, file, std::mem::take(&mut devices), &mut ingested)
                .await?;
            observations = 0;
        }
        match message {
            Ok(message) => {
                let left = message.left.iter().cloned().map(|mut left| {
                    left.place = format!("{place}.{}", left.place);
                    left
                });
                ingested.left.extend(left);
                let raw = Bytes::from(text.into_exposed());
                if message.part == 0 {
                    digest = MessageDigest::of(&raw);
                }
                observations += message.observations.len();
                let batches = devices.entry(message.device.clone()).or_default();
                batches.push((place, (raw, digest), message));
            }
            Err(left) => ingested.left.push(left),
        }
    }
    ingest_window(gateway, caller, file, devices, &mut ingested).await?;
    match ingested.left.first() {
        Some(left) if ingested.resources.is_empty() => {
            Err(schema_fhir::FhirError::new(left.code, &left.place, left.reason.clone()).into())
        }
        None if ingested.resources.is_empty() => {
            Err(ApiError::new(ErrorCode::FileMissing, "the file contains no device message"))
        }
        Some(_) | None => Ok(ingested),
    }
}

async fn ingest_window(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
    devices: Window,
    ingested: &mut IngestedFile,
) -> Result<(), ApiError> {
    let work = devices.into_values().map(|messages| async move {
        let mut done = Vec::new();
        for (place, (raw, digest), message) in messages {
            let one = ingest_with_backoff(gateway, caller, file, &message, raw, digest).await;
            done.push((place, one));
        }
        done
    });
    let mut work = stream::iter(work).buffer_unordered(DEVICES_AT_ONCE);
    while let Some(done) = work.next().await {
        for (place, one) in done {
            match one {
                Ok(one) => ingested.resources.extend(ingested_resources(&place, one)),
                Err(error) if error.concerns_content() => {
                    ingested.left.push(SkippedItem::new(error.code, place, error.message));
                }
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// Ingests a batch, waiting and retrying while the device is rate limited, because a file is
/// ingested faster than it was recorded.
async fn ingest_with_backoff(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
    message: &DeviceMessage,
    raw: Bytes,
    digest: MessageDigest,
) -> Result<IngestedMessage, ApiError> {
    let mut tries = 0;
    loop {
        let (raw, at) = (raw.clone(), gateway.runtime.now());
        let received = Received { raw, digest, at, delay: Delay::Unknown };
        let device = gateway.device(&message.device);
        let ingested = match gateway.shared.get::<DeviceRates>().admit(gateway, &device) {
            Ok(()) => ingest_batch(gateway, caller, &file.source, message, &received).await,
            Err(error) => Err(error),
        };
        match ingested {
            Err(error) if error.code == ErrorCode::Overloaded && tries < TRIES_MAX => {
                tries += 1;
                let wait_ms = error.retry_after_ms.unwrap_or(100);
                tokio::time::sleep(std::time::Duration::from_millis(wait_ms)).await;
            }
            ingested => return ingested,
        }
    }
}

fn ingested_resources(
    place: &str,
    ingested: IngestedMessage,
) -> impl Iterator<Item = IngestedResource> + use<> {
    let change = if ingested.is_repeat { Change::None } else { Change::Created };
    let place = place.to_owned();
    ingested.observations.into_iter().map(move |id| {
        let reference = format!("Observation/{id}");
        IngestedResource { reference, place: place.clone(), change, body: Phi::default() }
    })
}
