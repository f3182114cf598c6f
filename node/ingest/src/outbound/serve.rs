//! What the service for subscriptions has to know of receivers: who is enrolled, and for whom there
//! is something to send.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::{Authority, Grant};
use actors_store::Snapshot;
use futures::future::BoxFuture;

use super::deliver::{Delivery, current};
use super::receiver::Receiver;
use super::rows::{self, Enrolled, id_of};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::subscriptions::Dial;
use crate::subscriptions::register::ends;
use crate::subscriptions::rows as events;

/// Enrols new receivers before the node takes anything in: senders empty their queues in the first
/// moment after a start, which is sooner than the service's first turn.
pub async fn begin(gateway: &Gateway) {
    if gateway.limits.receivers.is_empty() {
        return;
    }
    let enrolled = async { enrol(gateway, &gateway.runtime.snapshot().await?).await };
    if let Err(error) = Box::pin(enrolled).await {
        tracing::warn!(code = %error.code, "new receivers hear only from when the store is back");
    }
}

/// Who receives: those that this node's configuration names are enrolled, from now on. One that
/// another node enrolled hears on, so that nothing is missing where configurations differ.
///
/// # Errors
/// When the store cannot be used.
pub(crate) async fn enrol(
    gateway: &Gateway,
    snapshot: &Arc<dyn Snapshot>,
) -> Result<BTreeMap<String, Enrolled>, ApiError> {
    let mut enrolled = rows::enrolled(&**snapshot, &gateway.tenant).await?;
    for receiver in gateway.limits.receivers.iter() {
        let known = enrolled.get(&receiver.name);
        if known.is_some_and(|known| known.wanted == receiver.wanted) {
            continue;
        }
        let (name, start) = match known {
            Some(known) => (known.name.clone(), known.start.clone()),
            None => (gateway.fresh_id(), ends(&**snapshot).await?),
        };
        let new = Enrolled { name, start, wanted: receiver.wanted.clone() };
        let place = (&gateway.tenant, receiver.name.as_str());
        if rows::enrol((&gateway.runtime, snapshot), place, &new).await? {
            enrolled.insert(receiver.name.clone(), new);
        }
    }
    Ok(enrolled)
}

/// Whether there is a receiver, in this node's configuration or that of another.
///
/// # Errors
/// When the store cannot be read.
pub(crate) async fn has_receivers(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
) -> Result<bool, ApiError> {
    let is_configured = !gateway.limits.receivers.is_empty();
    Ok(is_configured || !rows::enrolled(snapshot, &gateway.tenant).await?.is_empty())
}

/// The receiver as somebody who is told.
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

/// Work for receivers, by their names among subscriptions.
type Deliveries = Vec<(String, BoxFuture<'static, Result<(), ApiError>>)>;

/// The work that there is for those that this node's configuration names.
///
/// # Errors
/// When the store cannot be read.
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
            let aside = rows::all_aside(&*snapshot, (tenant, &receiver.name)).await?;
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
