//! Serialisation of proposals, outcomes and state. JSON is used because it is self-describing, so
//! the format can evolve without a separate schema. Each proposal names the `Feature`
//! (rolling-upgrade gate) that it requires, so that earlier releases can reject what they cannot
//! read.

use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::command::{Command, Proposal};
use crate::event::Outcome;
use crate::feature::Feature;
use crate::limits::PROPOSAL_BYTES_MAX;
use crate::refusal::Refusal;
use crate::state::{ControlState, StoredState};
use crate::stored;

/// The storage format version. It only increases when the envelope around commands or state
/// changes.
const FORMAT_VERSION: u16 = 1;

/// An error from decoding stored bytes.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The bytes are corrupt or do not encode a value of this type.
    #[error("stored control plane data is corrupt: {reason}")]
    Damaged {
        /// A description of the fault.
        reason: String,
    },
    /// The bytes were written by a later release.
    #[error("stored by newer software: this release does not support {feature}")]
    SoftwareTooOld {
        /// The feature that this release does not support.
        feature: Feature,
    },
}

/// An error from encoding a value. It cannot occur for the types in this crate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("could not encode a control plane value: {reason}")]
pub struct EncodeError {
    /// The serialiser's error message.
    pub reason: String,
}

fn encode(value: &impl Serialize) -> Result<Vec<u8>, EncodeError> {
    serde_json::to_vec(value).map_err(|error| EncodeError { reason: error.to_string() })
}

/// The part of a proposal that every release can read.
#[derive(Deserialize)]
struct FeatureHeader {
    feature: Feature,
}

#[derive(Serialize)]
struct ProposalOut<'a> {
    form: u16,
    feature: Feature,
    #[serde(with = "stored")]
    at: Timestamp,
    command: &'a Command,
}

#[derive(Deserialize)]
struct ProposalIn {
    form: u16,
    feature: Feature,
    #[serde(with = "stored")]
    at: Timestamp,
    command: Command,
}

/// The reason why a proposal cannot be decoded.
enum UnreadableProposal {
    /// No release can read the proposal.
    Malformed,
    /// The proposal names this feature, but this release cannot read it.
    OfFeature(Feature),
}

fn read_proposal(bytes: &[u8]) -> Result<Proposal, UnreadableProposal> {
    if bytes.len() > PROPOSAL_BYTES_MAX {
        return Err(UnreadableProposal::Malformed);
    }
    let read: Result<ProposalIn, _> = serde_json::from_slice(bytes);
    if let Ok(ProposalIn { form: FORMAT_VERSION, feature, at, command }) = read
        && feature == command.feature()
    {
        return Ok(Proposal { at, command });
    }
    let header: FeatureHeader =
        serde_json::from_slice(bytes).map_err(|_| UnreadableProposal::Malformed)?;
    Err(UnreadableProposal::OfFeature(header.feature))
}

impl Proposal {
    /// Encodes the proposal for the Raft log.
    ///
    /// # Errors
    /// Never fails for the types in this crate.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let feature = self.command.feature();
        encode(&ProposalOut { form: FORMAT_VERSION, feature, at: self.at, command: &self.command })
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// Fails if the bytes are not a proposal or were written by a later release.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        read_proposal(bytes).map_err(|unread| match unread {
            UnreadableProposal::OfFeature(feature) if !feature.is_supported() => {
                DecodeError::SoftwareTooOld { feature }
            }
            UnreadableProposal::OfFeature(_) | UnreadableProposal::Malformed => {
                DecodeError::Damaged { reason: "not a proposal".to_owned() }
            }
        })
    }
}

impl Outcome {
    /// Encodes the outcome for the proposer.
    ///
    /// # Errors
    /// Never fails for the types in this crate.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        encode(self)
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// Fails if the bytes are not an outcome.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        serde_json::from_slice(bytes).map_err(to_decode_error)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "matches the signature that map_err expects")]
fn to_decode_error(error: serde_json::Error) -> DecodeError {
    DecodeError::Damaged { reason: error.to_string() }
}

#[derive(Serialize)]
struct SnapshotOut {
    form: u16,
    state: StoredState,
}

#[derive(Deserialize)]
struct SnapshotHeader {
    form: u16,
    state: FeaturesOnly,
}

#[derive(Deserialize)]
struct FeaturesOnly {
    features: Vec<Feature>,
}

#[derive(Deserialize)]
struct SnapshotIn {
    state: StoredState,
}

impl ControlState {
    /// Applies an encoded proposal from the log. A proposal that cannot be decoded is rejected,
    /// with the same reason on every release. The exception is a proposal whose feature is active
    /// in the cluster but unsupported by this release: its outcome is [`Outcome::MustStop`].
    pub fn apply_bytes(&mut self, bytes: &[u8]) -> Outcome {
        match read_proposal(bytes) {
            Ok(proposal) => self.apply(&proposal),
            Err(UnreadableProposal::Malformed) => Outcome::Refused(Refusal::Malformed),
            Err(UnreadableProposal::OfFeature(feature)) if !self.is_active(feature) => {
                Outcome::Refused(Refusal::FeatureInactive { feature })
            }
            Err(UnreadableProposal::OfFeature(feature)) if !feature.is_supported() => {
                Outcome::MustStop { feature }
            }
            Err(UnreadableProposal::OfFeature(_)) => Outcome::Refused(Refusal::Malformed),
        }
    }

    /// Encodes the state for a snapshot. The same commands produce identical bytes on every node.
    ///
    /// # Errors
    /// Never fails for the types in this crate.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        encode(&SnapshotOut { form: FORMAT_VERSION, state: StoredState::from_state(self) })
    }

    /// Decodes the output of [`Self::encode`], rebuilds the indexes and validates the state.
    ///
    /// # Errors
    /// Fails if the bytes are corrupt, violate an invariant or were written by a later release.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let header: SnapshotHeader = serde_json::from_slice(bytes).map_err(to_decode_error)?;
        let missing = header.state.features.into_iter().find(|feature| !feature.is_supported());
        if let Some(feature) = missing {
            return Err(DecodeError::SoftwareTooOld { feature });
        }
        if header.form != FORMAT_VERSION {
            return Err(DecodeError::Damaged { reason: "unknown format version".to_owned() });
        }
        let snapshot: SnapshotIn = serde_json::from_slice(bytes).map_err(to_decode_error)?;
        let state = snapshot.state.into_state();
        state.validate().map_err(|reason| DecodeError::Damaged { reason })?;
        Ok(state)
    }
}
