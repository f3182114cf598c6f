//! An audit repository (IHE ATNA) that starts listening only after audit records already exist. It
//! logs which records arrived and when, without parsing their content.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::{BoxedStream, Clock};
use sim_checks::AuditFeedEvidence;
use sim_world::HostContext;
use tokio::io::AsyncReadExt;

use super::SharedLedger;
use crate::setup::REPOSITORY_PORT;

/// Maximum delay between the start of the workload and the start of listening, in milliseconds.
const LATE_MS_MAX: u64 = 4_000;

/// Returns the host program of an audit repository. `work_micros` is the simulated time at which
/// the workload starts.
pub(crate) fn repository_program(
    work_micros: u64,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let ledger = Rc::clone(&ledger);
        async move {
            let late_ms = context.rng.below(LATE_MS_MAX);
            let left = work_micros.saturating_sub(context.time.monotonic_micros());
            tokio::time::sleep(Duration::from_micros(left + late_ms * 1_000)).await;
            let address = context.address(REPOSITORY_PORT);
            let Ok(listener) = context.network.listen(&address).await else {
                return;
            };
            ledger.borrow_mut().fed = Some(AuditFeedEvidence::default());
            while let Ok(stream) = listener.accept().await {
                let (ledger, time) = (Rc::clone(&ledger), Arc::clone(&context.time));
                let note = move |note: &dyn Fn(&mut AuditFeedEvidence, u64)| {
                    let now = time.monotonic_micros();
                    ledger.borrow_mut().fed.iter_mut().for_each(|fed| note(fed, now));
                };
                note(&|fed, now| fed.opened.push(now));
                tokio::task::spawn_local(async move {
                    let each = |place| note(&|fed, now| fed.records.push((now, place)));
                    read_frames(stream, each).await;
                });
            }
        }
        .boxed_local()
    }
}

/// Reads frames (RFC 5425, 4.3) until the stream ends, calling `each` with the shard and index of
/// each record.
async fn read_frames(mut stream: BoxedStream, mut each: impl FnMut((u16, u64))) {
    let (mut waiting, mut buffer) = (Vec::new(), vec![0; 16 * 1_024]);
    while let Ok(read @ 1..) = stream.read(&mut buffer).await {
        waiting.extend_from_slice(&buffer[..read]);
        while let Some((message, rest)) = first_frame(&waiting) {
            let place = record_position(message);
            waiting = rest.to_vec();
            assert!(place.is_some(), "an audit message does not identify its record");
            place.into_iter().for_each(&mut each);
        }
    }
}

/// Returns the first complete message and the remaining bytes.
fn first_frame(waiting: &[u8]) -> Option<(&[u8], &[u8])> {
    let digits = waiting.iter().position(|byte| *byte == b' ')?;
    let length: usize = std::str::from_utf8(&waiting[..digits]).ok()?.parse().ok()?;
    waiting[digits + 1..].split_at_checked(length)
}

/// Parses the shard and index of a record from the message's PROCID (RFC 5424, 6.2.6).
fn record_position(message: &[u8]) -> Option<(u16, u64)> {
    let head = message.split(|byte| *byte == b' ').nth(4)?;
    let (shard, index) = std::str::from_utf8(head).ok()?.split_once('.')?;
    Some((shard.parse().ok()?, index.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_split_by_their_length_prefix() {
        let text = b"60 <85>1 2026-01-01T00:00:00Z n1 medulla 3.71 x";
        assert!(first_frame(text).is_none(), "the frame is incomplete");
        let text = b"38 <85>1 2026-01-01T00:00:00Z n1 m 3.71 x9 <8";
        let (message, rest) = first_frame(text).unwrap();
        assert_eq!((record_position(message), rest), (Some((3, 71)), &b"9 <8"[..]));
    }
}
