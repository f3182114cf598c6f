//! The interface to the control plane for the other cluster modules: its Raft state machine,
//! proposals and their outcomes.

use std::sync::Arc;

use consensus_control::{Command, CommandReply, ControlState, Outcome, Proposal};
use consensus_raft::{ControlPlane, Machine, ProposeError, RestoreError};
use schema_env::Clock;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde::Deserialize;

use super::history::{ClusterHistory, is_notable_event};

/// The Raft state machine. Commands are passed as bytes and decoded by `ControlState` itself, so
/// that a command that this release cannot decode is handled in the same way on every node.
#[derive(Debug, Default)]
pub(crate) struct ControlMachine {
    pub(crate) state: ControlState,
    /// The history of recent cluster events.
    pub(crate) story: ClusterHistory,
    /// The reason this process must stop, set when the cluster uses a feature that this release
    /// lacks.
    pub(crate) must_stop: Option<String>,
}

/// Snapshot fields in addition to the state. Releases that do not know them ignore them.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SnapshotExtras {
    story: ClusterHistory,
}

impl Machine for ControlMachine {
    type Command = Vec<u8>;
    type Outcome = Outcome;

    fn apply(&mut self, _index: u64, command: Vec<u8>) -> Outcome {
        let outcome = self.state.apply_bytes(&command);
        if let Outcome::MustStop { feature } = &outcome {
            self.must_stop = Some(format!("the cluster uses {feature}, which this version lacks"));
        }
        if outcome.events().iter().any(is_notable_event)
            && let Ok(proposal) = Proposal::decode(&command)
        {
            self.story.note(proposal.at, outcome.events());
        }
        outcome
    }

    fn snapshot(&self) -> Vec<u8> {
        match self.state.encode() {
            Ok(bytes) => append_history(bytes, &self.story),
            Err(error) => {
                // Encoding cannot fail for this type. If it does, the empty snapshot is rejected on
                // restore.
                tracing::error!(%error, "the control plane's state cannot be encoded");
                Vec::new()
            }
        }
    }

    fn restore(bytes: &[u8]) -> Result<Self, RestoreError> {
        let state = ControlState::decode(bytes);
        let state = state.map_err(|error| RestoreError { reason: error.to_string() })?;
        let SnapshotExtras { story } = serde_json::from_slice(bytes).unwrap_or_default();
        Ok(Self { state, story, must_stop: None })
    }
}

/// Adds the history as an extra field to the JSON object of an encoded state.
fn append_history(mut state: Vec<u8>, story: &ClusterHistory) -> Vec<u8> {
    if let Ok(story) = serde_json::to_vec(story)
        && state.pop_if(|last| *last == b'}').is_some()
    {
        state.extend_from_slice(br#","story":"#);
        state.extend(story);
        state.push(b'}');
    }
    state
}

/// The error of a proposal that did not succeed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProposalRefused {
    pub(crate) code: ErrorCode,
    /// The stable code of a rejection by the state machine. Empty for all other errors.
    pub(crate) word: &'static str,
    pub(crate) message: String,
}

/// A handle to the control plane, with a clock. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Control {
    pub(crate) plane: ControlPlane<ControlMachine>,
    clock: Arc<dyn Clock>,
}

impl Control {
    pub(crate) fn new(plane: ControlPlane<ControlMachine>, clock: Arc<dyn Clock>) -> Self {
        Self { plane, clock }
    }

    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.clock.wall_unix_micros())
    }

    pub(crate) fn monotonic_ms(&self) -> u64 {
        self.clock.monotonic_micros() / 1_000
    }

    /// Calls `look` with the state that this node has applied.
    pub(crate) fn read<T>(&self, look: impl FnOnce(&ControlState) -> T) -> T {
        self.plane.read(|machine| look(&machine.state))
    }

    /// Returns the reason this process must stop, if the cluster requires a newer release.
    pub(crate) fn must_stop(&self) -> Option<String> {
        self.plane.read(|machine| machine.must_stop.clone())
    }

    /// Proposes a command and returns its result. A command that was already applied succeeds.
    pub(crate) async fn propose(&self, command: Command) -> Result<CommandReply, ProposalRefused> {
        let proposal = Proposal { at: self.now(), command };
        let bytes = proposal.encode().map_err(|error| ProposalRefused {
            code: ErrorCode::BadRequest,
            word: "",
            message: error.to_string(),
        })?;
        match self.plane.propose(&bytes).await {
            Ok(outcome) => outcome_to_result(outcome),
            Err(error) => Err(from_propose_error(&error)),
        }
    }
}

fn outcome_to_result(outcome: Outcome) -> Result<CommandReply, ProposalRefused> {
    let word = outcome.code();
    let refused =
        |message: String| ProposalRefused { code: ErrorCode::ClusterRefused, word, message };
    match outcome {
        Outcome::Done { answer, .. } => Ok(answer),
        Outcome::Ignored(consensus_control::Ignored::AlreadyDone) => Ok(CommandReply::Done),
        Outcome::Ignored(reason) => Err(refused(reason.to_string())),
        Outcome::Refused(refusal) => Err(refused(refusal.to_string())),
        Outcome::MustStop { feature } => {
            Err(refused(format!("the cluster uses {feature}, which this version lacks")))
        }
    }
}

fn from_propose_error(error: &ProposeError) -> ProposalRefused {
    let code = match error {
        ProposeError::NotLeader { .. } | ProposeError::NoQuorum => ErrorCode::ClusterNoQuorum,
        ProposeError::OutcomeUnknown { .. } => ErrorCode::ClusterOutcomeUnknown,
        ProposeError::Overloaded { .. } => ErrorCode::Overloaded,
        ProposeError::TooLarge { .. } | ProposeError::NotUnderstood => ErrorCode::BadRequest,
        ProposeError::Stopped { .. } => ErrorCode::ShuttingDown,
    };
    ProposalRefused { code, word: "", message: error.to_string() }
}
