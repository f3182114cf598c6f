//! Requests associations with other systems.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use dicom_ul::Pdu;
use dicom_ul::pdu::{
    AssociationRQ, PresentationContextProposed, PresentationContextResultReason, RequestorRoles,
    UserVariableItem,
};
use schema_env::Network;
use tokio::time::timeout;

use super::association::{Association, Context};
use super::memory_budget::MemoryBudget;
use super::negotiate::{APPLICATION_CONTEXT, unit_bytes_max, variables};
use super::peers::Peer;
use super::wire::{ConnectionError, ReceivedPdu, Wire};
use crate::limits::NEGOTIATION_SECONDS_MAX;

/// The maximum number of presentation contexts per association. Context IDs are odd and fit in one
/// byte.
pub(super) const CONTEXTS_MAX: usize = 128;

/// A proposed SOP class and transfer syntax.
pub(super) type Proposal = (String, String);

/// Requests an association with a peer, so that this node can send messages to it.
///
/// # Errors
/// Fails if the peer is unreachable or rejects the association.
pub(super) async fn associate(
    network: &dyn Network,
    own_title: &str,
    peer: &Peer,
    proposals: &BTreeSet<Proposal>,
    offers_service: bool,
) -> Result<Association, ConnectionError> {
    let time_limit = Duration::from_secs(NEGOTIATION_SECONDS_MAX);
    let connected = timeout(time_limit, network.connect(&peer.address)).await;
    let stream =
        connected.map_err(|_| ConnectionError::Gone)?.map_err(|_| ConnectionError::Gone)?;
    let mut wire = Wire::new(stream);
    let numbers = (1..=u8::MAX).step_by(2);
    let proposed: BTreeMap<u8, &Proposal> = numbers.zip(proposals).collect();
    let contexts = proposed.iter().map(|(id, (sop_class, syntax))| PresentationContextProposed {
        id: *id,
        abstract_syntax: sop_class.clone(),
        transfer_syntaxes: vec![syntax.clone()],
    });
    let mut user_variables = variables();
    if offers_service {
        // The sender of a report opens the association but acts as SCP, because the peer requested
        // the report.
        let classes: BTreeSet<&String> = proposals.iter().map(|(sop_class, _)| sop_class).collect();
        let roles = RequestorRoles { scu: false, scp: true };
        let items = classes.into_iter();
        user_variables.extend(
            items.map(|class| UserVariableItem::ScuScpRoleSelectionSubItem(class.clone(), roles)),
        );
    }
    let request = AssociationRQ {
        protocol_version: 1,
        calling_ae_title: own_title.to_owned(),
        called_ae_title: peer.title.clone(),
        application_context_name: APPLICATION_CONTEXT.to_owned(),
        presentation_contexts: contexts.collect(),
        user_variables,
    };
    wire.send_control(&Pdu::AssociationRQ(request)).await?;
    let ReceivedPdu::Control(Pdu::AssociationAC(answer)) = wire.read(time_limit).await? else {
        return Err(ConnectionError::Gone);
    };
    let accepted = answer.presentation_contexts.iter().filter_map(|result| {
        let is_accepted = result.reason == PresentationContextResultReason::Acceptance;
        let (sop_class, syntax) = proposed.get(&result.id).filter(|_| is_accepted)?;
        Some((result.id, Context { sop_class: sop_class.clone(), syntax: syntax.clone() }))
    });
    let contexts = accepted.collect();
    let limit = unit_bytes_max(&answer.user_variables);
    Ok(Association::new(wire, contexts, peer.title.clone(), limit, MemoryBudget::default()))
}
