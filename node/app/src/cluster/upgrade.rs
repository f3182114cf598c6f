//! Where a cluster stands in an upgrade: which features wait, which form of records all nodes read
//! (UPG-1), and whether an operator keeps the way back open.
//!
//! That last is a row of the store and no command of the control plane, which the nodes of the
//! earlier release could not apply.

use actors_core::RecordForm;
use actors_runtime::SubmitError;
use actors_store::{CommitRequest, Mutation, Store, keys};
use bytes::Bytes;
use consensus_control::{ControlState, Feature, NodeLifecycle};

fn hold_key() -> Bytes {
    keys::meta("upgrade-held")
}

/// Features of this release that are not active.
pub(super) fn waiting(state: &ControlState) -> Vec<Feature> {
    Feature::supported().into_iter().filter(|feature| !state.is_active(*feature)).collect()
}

/// The names of the nodes that lack a feature which waits.
pub(super) fn lagging(state: &ControlState) -> Vec<String> {
    let waiting = waiting(state);
    let staying = state.nodes().values().filter(|node| node.life != NodeLifecycle::Left);
    let lagging =
        staying.filter(|node| waiting.iter().any(|one| !node.spec.features.contains(one)));
    lagging.map(|node| node.spec.name.clone()).collect()
}

/// The form of records that every node reads.
pub(super) fn common_form(state: &ControlState) -> RecordForm {
    let features = [
        Feature::ALERTS_HANDLED,
        Feature::RECORDS_FOUND,
        Feature::IDENTITY_CHECKED,
        Feature::DISCLOSURES_LISTED,
    ];
    match features.map(|one| state.is_active(one)) {
        [true, true, true, true] => RecordForm::Fifth,
        [true, true, true, false] => RecordForm::Fourth,
        [true, true, false, _] => RecordForm::Third,
        [true, false, ..] => RecordForm::Second,
        [false, ..] => RecordForm::First,
    }
}

/// Whether features are to wait although all nodes have them.
pub(super) async fn is_held(store: &dyn Store) -> Result<bool, SubmitError> {
    Ok(store.begin().await?.get(&hold_key()).await?.is_some())
}

/// Has them wait, or not.
pub(super) async fn set_held(store: &dyn Store, is_held: bool) -> Result<(), SubmitError> {
    let row = match is_held {
        true => Mutation::set(hold_key(), Bytes::new()),
        false => Mutation::clear(hold_key()),
    };
    store.commit(CommitRequest { mutations: vec![row], ..CommitRequest::default() }).await?;
    Ok(())
}
