//! Batches proposals, because openraft 0.9 waits for one sync per entry. Proposals that arrive
//! while an entry is being committed are combined into the next entry. There is no timer, so a
//! single command starts immediately.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::error::ClientWriteError;
use schema_env::squeezed;
use schema_types::cluster::NodeId;
use tokio::sync::{mpsc, oneshot};

use crate::codec::{self, Blob};
use crate::limits::{BATCH_BYTES_MAX, BATCH_COMMANDS_MAX};
use crate::net::message::{RequestRefusal, not_leader};
use crate::raft_types::{Batch, Raft};

/// A command waiting to be included in a log entry.
pub(crate) struct PendingProposal {
    pub(crate) command: Vec<u8>,
    pub(crate) reply: oneshot::Sender<Result<Vec<u8>, RequestRefusal>>,
}

impl PendingProposal {
    fn send_reply(self, answer: Result<Vec<u8>, RequestRefusal>) {
        // The send fails if the caller has already given up.
        let _gone = self.reply.send(answer);
    }
}

/// Commits pending proposals in batches, one entry at a time, until all senders are dropped.
pub(crate) async fn run(
    raft: Raft,
    mut waiting: mpsc::Receiver<PendingProposal>,
    timeout: Duration,
) {
    let mut held = None;
    loop {
        let first = match held.take() {
            Some(first) => first,
            None => match waiting.recv().await {
                Some(first) => first,
                None => return,
            },
        };
        // Yield once, so that tasks that are about to propose can join this batch.
        tokio::task::yield_now().await;
        let (batch, rest) = collect_batch(first, &mut waiting);
        held = rest;
        commit(&raft, batch, timeout).await;
    }
}

/// Collects the commands for the next entry. Also returns the first command that did not fit, if
/// any.
fn collect_batch(
    first: PendingProposal,
    waiting: &mut mpsc::Receiver<PendingProposal>,
) -> (Vec<PendingProposal>, Option<PendingProposal>) {
    let mut bytes = first.command.len();
    let mut batch = vec![first];
    while batch.len() < squeezed("raft-batch", BATCH_COMMANDS_MAX, 1) {
        let Ok(next) = waiting.try_recv() else { break };
        if next.reply.is_closed() {
            continue;
        }
        bytes += next.command.len();
        if bytes > BATCH_BYTES_MAX {
            return (batch, Some(next));
        }
        batch.push(next);
    }
    (batch, None)
}

async fn commit(raft: &Raft, mut batch: Vec<PendingProposal>, timeout: Duration) {
    let commands: Vec<Blob> =
        batch.iter_mut().map(|waiting| Blob(std::mem::take(&mut waiting.command))).collect();
    let outcome = match codec::encode(&commands) {
        Ok(encoded) => propose(raft, encoded, timeout).await,
        Err(_codec) => Err(RequestRefusal::NotUnderstood),
    };
    match outcome {
        Ok(outcomes) if outcomes.len() == batch.len() => {
            for (waiting, outcome) in batch.into_iter().zip(outcomes) {
                waiting.send_reply(Ok(outcome));
            }
        }
        Ok(_wrong_count) => reject_batch(batch, RequestRefusal::OutcomeUnknown),
        Err(refusal) => reject_batch(batch, refusal),
    }
}

fn reject_batch(batch: Vec<PendingProposal>, refusal: RequestRefusal) {
    for waiting in batch {
        waiting.send_reply(Err(refusal));
    }
}

async fn propose(
    raft: &Raft,
    encoded: Vec<u8>,
    timeout: Duration,
) -> Result<Vec<Vec<u8>>, RequestRefusal> {
    let logged = Arc::new(AtomicBool::new(false));
    let batch = Batch { commands: Arc::from(encoded), logged: Some(Arc::clone(&logged)) };
    let receiver = raft.client_write_ff(batch).await.map_err(|_fatal| RequestRefusal::Stopped)?;
    let Ok(Ok(answer)) = tokio::time::timeout(timeout, receiver).await else {
        return Err(RequestRefusal::OutcomeUnknown);
    };
    match answer {
        Ok(response) => Ok(response.data.0),
        // The entry was appended, so its outcome is unknown: a later leader may have overwritten it
        // in this log while it survives in another node's log. openraft returns the same error for
        // this case as for an entry that was never appended.
        Err(_) if logged.load(Ordering::Acquire) => Err(RequestRefusal::OutcomeUnknown),
        Err(ClientWriteError::ForwardToLeader(forward)) => {
            Err(not_leader(forward.leader_id.map(NodeId)))
        }
        Err(ClientWriteError::ChangeMembershipError(_)) => Err(RequestRefusal::OutcomeUnknown),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting(
        bytes: usize,
    ) -> (PendingProposal, oneshot::Receiver<Result<Vec<u8>, RequestRefusal>>) {
        let (reply, answer) = oneshot::channel();
        (PendingProposal { command: vec![0; bytes], reply }, answer)
    }

    #[test]
    fn batch_is_bounded_and_skips_cancelled_proposals() {
        let (sender, mut receiver) = mpsc::channel(BATCH_COMMANDS_MAX * 2);
        let mut answers = Vec::new();
        for _ in 0..BATCH_COMMANDS_MAX + 3 {
            let (next, answer) = waiting(1);
            answers.push(answer);
            assert!(sender.try_send(next).is_ok());
        }
        answers.remove(1);
        let first = receiver.try_recv().unwrap();
        let (batch, rest) = collect_batch(first, &mut receiver);
        assert_eq!((batch.len(), rest.is_some()), (BATCH_COMMANDS_MAX, false));
        let (large, _answer) = waiting(BATCH_BYTES_MAX);
        let (batch, rest) = collect_batch(large, &mut receiver);
        assert_eq!((batch.len(), rest.is_some()), (1, true));
    }
}
