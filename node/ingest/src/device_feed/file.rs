//! Files with messages of devices: recorded ones, and those that waited in quarantine.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::stream::{self, StreamExt as _};
use schema_drafts::LeftOut;
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::phi::Phi;
use schema_wearable::messages::{DeviceMessage, MessageFile, RecordedMessage};

use super::{Delay, Received, TakenMessage, take_batch};
use crate::error::ApiError;
use crate::foreign::{Change, ForeignFile, TakenFile, TakenResource};
use crate::gateway::{Caller, Gateway};

/// Devices whose messages are taken at the same time.
const DEVICES_AT_ONCE: usize = 32;
/// How often a message is tried again while its device has no room.
const TRIES_MAX: u32 = 10;
/// Observations that are parsed before they are stored: they bound the memory of a long file.
const WINDOW_OBSERVATIONS: usize = 2_000;

/// Parsed batches by device, each with its place and the bytes of its message.
type Window = BTreeMap<String, Vec<(String, (Bytes, MessageDigest), DeviceMessage)>>;

/// Takes the messages of a file: those of a device one after the other. Nothing is kept here of
/// what is left out.
///
/// # Errors
/// When nothing of it was taken.
pub(crate) async fn take_file(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
) -> Result<TakenFile, ApiError> {
    let (mut taken, mut devices) = (TakenFile::default(), Window::new());
    let (mut digest, mut observations) = (MessageDigest::default(), 0);
    let recorded = MessageFile::new(&file.bytes);
    for RecordedMessage { place, text, message } in recorded.messages() {
        if observations >= WINDOW_OBSERVATIONS {
            take_window(gateway, caller, file, (std::mem::take(&mut devices), &mut taken)).await?;
            observations = 0;
        }
        match message {
            Ok(message) => {
                let left = message.left.iter().cloned().map(|mut left| {
                    left.place = format!("{place}.{}", left.place);
                    left
                });
                taken.left.extend(left);
                let raw = Bytes::from(text.into_exposed());
                if message.part == 0 {
                    digest = MessageDigest::of(&raw);
                }
                observations += message.observations.len();
                let batches = devices.entry(message.device.clone()).or_default();
                batches.push((place, (raw, digest), message));
            }
            Err(left) => taken.left.push(left),
        }
    }
    take_window(gateway, caller, file, (devices, &mut taken)).await?;
    match taken.left.first() {
        Some(left) if taken.resources.is_empty() => {
            Err(schema_fhir::FhirError::new(left.code, &left.place, left.reason.clone()).into())
        }
        None if taken.resources.is_empty() => {
            Err(ApiError::new(ErrorCode::FileMissing, "there is no message of a device"))
        }
        Some(_) | None => Ok(taken),
    }
}

async fn take_window(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
    (devices, taken): (Window, &mut TakenFile),
) -> Result<(), ApiError> {
    let work = devices.into_values().map(|messages| async move {
        let mut done = Vec::new();
        for (place, raw, message) in messages {
            let one = patiently(gateway, caller, file, (&message, raw)).await;
            done.push((place, one));
        }
        done
    });
    let mut work = stream::iter(work).buffer_unordered(DEVICES_AT_ONCE);
    while let Some(done) = work.next().await {
        for (place, one) in done {
            match one {
                Ok(one) => taken.resources.extend(shown(&place, one)),
                Err(error) if error.concerns_content() => {
                    taken.left.push(LeftOut::new(error.code, place, error.message));
                }
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// Waits while the device has no room: a file was measured over a longer time than it takes.
async fn patiently(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
    (message, (raw, digest)): (&DeviceMessage, (Bytes, MessageDigest)),
) -> Result<TakenMessage, ApiError> {
    let mut tries = 0;
    loop {
        let (raw, at) = (raw.clone(), gateway.runtime.now());
        let received = Received { raw, digest, at, delay: Delay::Unknown };
        let device = gateway.device(&message.device);
        let taken = match gateway.registry.device_rates.admit(gateway, &device) {
            Ok(()) => take_batch(gateway, caller, &file.source, (message, &received)).await,
            Err(error) => Err(error),
        };
        match taken {
            Err(error) if error.code == ErrorCode::Overloaded && tries < TRIES_MAX => {
                tries += 1;
                let wait_ms = error.retry_after_ms.unwrap_or(100);
                tokio::time::sleep(std::time::Duration::from_millis(wait_ms)).await;
            }
            taken => return taken,
        }
    }
}

fn shown(place: &str, taken: TakenMessage) -> impl Iterator<Item = TakenResource> + use<> {
    let change = if taken.is_repeat { Change::None } else { Change::Created };
    let place = place.to_owned();
    taken.observations.into_iter().map(move |id| {
        let reference = format!("Observation/{id}");
        TakenResource { reference, place: place.clone(), change, body: Phi::default() }
    })
}
