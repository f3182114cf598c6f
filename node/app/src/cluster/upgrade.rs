//! The state of a rolling upgrade: the pending features, the record format version that all nodes
//! can read (UPG-1), and whether an operator has put the upgrade on hold to allow a rollback.
//!
//! The hold is a row in the store, because nodes on the earlier release could not apply a new
//! control plane command.

use actors_core::RecordFormat;
use actors_runtime::SubmitError;
use actors_store::{CommitRequest, Mutation, Store, keys};
use bytes::Bytes;
use consensus_control::{ControlState, Feature, NodeLifecycle};

fn hold_key() -> Bytes {
    keys::meta("upgrade-held")
}

/// Returns the features of this release that are not active yet.
pub(super) fn waiting(state: &ControlState) -> Vec<Feature> {
    Feature::supported().into_iter().filter(|feature| !state.is_active(*feature)).collect()
}

/// Returns the names of the nodes that lack a pending feature.
pub(super) fn lagging(state: &ControlState) -> Vec<String> {
    let waiting = waiting(state);
    let staying = state.nodes().values().filter(|node| node.life != NodeLifecycle::Left);
    let lagging =
        staying.filter(|node| waiting.iter().any(|one| !node.spec.features.contains(one)));
    lagging.map(|node| node.spec.name.clone()).collect()
}

/// Returns the record format version that every node can read.
pub(super) fn common_record_format(state: &ControlState) -> RecordFormat {
    let features = [
        Feature::ALERTS_HANDLED,
        Feature::RECORDS_FOUND,
        Feature::IDENTITY_CHECKED,
        Feature::DISCLOSURES_LISTED,
    ];
    match features.map(|one| state.is_active(one)) {
        [true, true, true, true] => RecordFormat::Fifth,
        [true, true, true, false] => RecordFormat::Fourth,
        [true, true, false, _] => RecordFormat::Third,
        [true, false, ..] => RecordFormat::Second,
        [false, ..] => RecordFormat::First,
    }
}

/// Returns whether the upgrade is on hold, so that features remain inactive even if all nodes
/// support them.
pub(super) async fn is_held(store: &dyn Store) -> Result<bool, SubmitError> {
    Ok(store.begin().await?.get(&hold_key()).await?.is_some())
}

/// Sets or clears the upgrade hold.
pub(super) async fn set_held(store: &dyn Store, is_held: bool) -> Result<(), SubmitError> {
    let row = match is_held {
        true => Mutation::set(hold_key(), Bytes::new()),
        false => Mutation::clear(hold_key()),
    };
    store.commit(CommitRequest { mutations: vec![row], ..CommitRequest::default() }).await?;
    Ok(())
}
