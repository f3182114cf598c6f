//! The interface between receivers and the subscription service: which receivers are enrolled, and
//! which have messages to send.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::{Authority, Grant};
use actors_store::Snapshot;
use futures::future::BoxFuture;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::receiver::Receiver;
use node_repository::subscription::rows as events;
use node_repository::write::subscription::audit_log_ends;

use super::deliver::{Delivery, current};
use super::rows::{self, Enrolled, id_of};
use crate::post::Dial;

/// Enrols new receivers before the node accepts input. Senders flush their queues immediately after
/// startup, so enrolling in the subscription service's first iteration would miss those messages.
pub async fn begin(gateway: &Gateway) {
    if gateway.limits.receivers.is_empty() {
        return;
    }
    let enrolled = async { enrol(gateway, &gateway.runtime.snapshot().await?).await };
    if let Err(error) = Box::pin(enrolled).await {
        tracing::warn!(code = %error.code, "could not enrol new receivers; they only receive \
            events from when the store is available again");
    }
}

/// Enrols the receivers in this node's configuration from the current position, and returns all
/// enrolments. A receiver enrolled by another node remains enrolled, so that no events are missed
/// if configurations differ.
///
/// # Errors
/// Fails if the store cannot be accessed.
pub(crate) async fn enrol(
    gateway: &Gateway,
    snapshot: &Arc<dyn Snapshot>,
) -> Result<BTreeMap<String, Enrolled>, ApiError> {
    let mut enrolled = rows::load_enrolments(&**snapshot, &gateway.tenant).await?;
    for receiver in gateway.limits.receivers.iter() {
        let known = enrolled.get(&receiver.name);
        if known.is_some_and(|known| known.wanted == receiver.wanted) {
            continue;
        }
        let (name, start) = match known {
            Some(known) => (known.name.clone(), known.start.clone()),
            None => (gateway.fresh_id(), audit_log_ends(&**snapshot).await?),
        };
        let new = Enrolled { name, start, wanted: receiver.wanted.clone() };
        if rows::enrol(&gateway.runtime, snapshot, &gateway.tenant, receiver.name.as_str(), &new)
            .await?
        {
            enrolled.insert(receiver.name.clone(), new);
        }
    }
    Ok(enrolled)
}

/// Returns whether any receiver is configured on this or another node.
///
/// # Errors
/// Fails if the store cannot be read.
pub(crate) async fn has_receivers(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
) -> Result<bool, ApiError> {
    let is_configured = !gateway.limits.receivers.is_empty();
    Ok(is_configured || !rows::load_enrolments(snapshot, &gateway.tenant).await?.is_empty())
}

/// Returns the caller identity used to authorise disclosures to a receiver.
fn caller(gateway: &Gateway, receiver: &Receiver) -> Caller {
    let caller = Caller::unproven(id_of(&receiver.name), receiver.purpose.as_str());
    if gateway.security.is_none() {
        return caller;
    }
    let grant = Grant {
        tenant: gateway.tenant.clone(),
        roles: receiver.roles.clone(),
        facilities: receiver.facilities.clone(),
        ..Grant::default()
    };
    Caller { authority: Authority::Granted(Arc::new(grant)), ..caller }
}

/// Delivery tasks, keyed by the receiver's id in the subscription namespace.
type Deliveries = Vec<(String, BoxFuture<'static, Result<(), ApiError>>)>;

/// Returns the delivery tasks that are due for the receivers in this node's configuration.
///
/// # Errors
/// Fails if the store cannot be read.
pub(crate) async fn deliveries(
    gateway: &Gateway,
    dial: &Arc<dyn Dial>,
) -> Result<Deliveries, ApiError> {
    let (snapshot, tenant) = (gateway.runtime.snapshot().await?, &gateway.tenant);
    let now = gateway.runtime.now().unix_micros();
    let mut due: Deliveries = Vec::new();
    for receiver in gateway.limits.receivers.iter() {
        let id = id_of(&receiver.name);
        let count = events::count(&*snapshot, tenant, &id).await?;
        let progress = current(events::progress(&*snapshot, tenant, &id).await?, count);
        if progress.again_at > now {
            continue;
        }
        let is_released = async {
            let aside = rows::all_aside(&*snapshot, tenant, &receiver.name).await?;
            Ok::<_, ApiError>(aside.iter().any(|row| row.aside.is_released))
        };
        if count > progress.sent || is_released.await? {
            let caller = caller(gateway, receiver);
            let (gateway, dial) = (gateway.clone(), Arc::clone(dial));
            let delivery = Delivery { gateway, dial, receiver: receiver.clone(), caller };
            due.push((id, Box::pin(async move { delivery.run().await })));
        }
    }
    Ok(due)
}
