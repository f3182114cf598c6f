//! Loads patients into a node as a server migration would: in concurrent transactions of a few
//! hundred entries.

use std::ops::Range;
use std::time::Duration;

use futures::stream::{self, TryStreamExt};

use super::client::MEDIA_TYPE;
use super::population::Population;
use crate::error::BenchError;
use crate::http::{self, Connection};

/// The number of patients per transaction, which makes 300 entries.
const BUNDLE_PATIENTS: u64 = 30;
/// The number of concurrent transactions.
pub(crate) const LOADERS: usize = 8;
/// The maximum number of attempts per transaction. It is retried while the node reports overload.
const TRIES_MAX: u32 = 200;
/// The delay between attempts, in milliseconds.
const PAUSE_MS: u64 = 100;

/// Splits a range of patients into one chunk per transaction.
pub(crate) fn pieces(patients: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let Range { start, end } = patients;
    let count = end.saturating_sub(start).div_ceil(BUNDLE_PATIENTS);
    (0..count).map(move |piece| {
        let first = start + piece * BUNDLE_PATIENTS;
        first..(first + BUNDLE_PATIENTS).min(end)
    })
}

/// Stores patients.
///
/// # Errors
/// Returns [`BenchError::Outside`] if a transaction is rejected.
pub(super) async fn load(
    address: &str,
    population: Population,
    patients: Range<u64>,
) -> Result<(), BenchError> {
    stream::iter(pieces(patients).map(Ok))
        .try_for_each_concurrent(LOADERS, |piece| async move {
            let body = population.bundle(piece).to_string();
            let request = http::send("POST", "/fhir", MEDIA_TYPE, &body);
            store(address, &request).await
        })
        .await
}

async fn store(address: &str, request: &[u8]) -> Result<(), BenchError> {
    let failed = |error: std::io::Error| BenchError::outside("node", error);
    let mut connection = Connection::open(address).await.map_err(failed)?;
    for _ in 0..TRIES_MAX {
        let answer = connection.exchange(request).await.map_err(failed)?;
        match answer.status {
            200 => return Ok(()),
            429 | 503 => tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await,
            _ => return Err(BenchError::outside("transaction", answer.code())),
        }
    }
    Err(BenchError::outside("transaction", "the node is still overloaded after all retries"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_cover_every_patient_once() {
        let all: Vec<u64> = pieces(5..100).flatten().collect();
        assert_eq!(all, (5..100).collect::<Vec<_>>());
        assert_eq!(pieces(7..7).count(), 0);
    }
}
