//! The service for all subscriptions of an organisation, by the node that has the directory with
//! them, so that it moves along.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::query;
use actors_store::Snapshot;
use futures::future::BoxFuture;
use schema_types::ids::TenantId;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use super::deliver::{Delivery, current, is_due};
use super::follow::{Audience, Served, follow};
use super::limits::{DELIVERIES_MAX, LOOK_MS};
use super::owner::subscriber;
use super::post::Dial;
use super::register::SUBSCRIPTION;
use super::rows::{self, Progress, Registration, Status};
use super::status;
use super::terms::Terms;
use crate::error::ApiError;
use crate::fhir::stored;
use crate::gateway::Gateway;
use crate::outbound;

/// What was read of a subscription, by the write that it is of.
type KnownTerms = BTreeMap<(TenantId, String), (String, Arc<Terms>)>;

struct Service {
    gateway: Gateway,
    dial: Arc<dyn Dial>,
    known: KnownTerms,
    deliveries: JoinSet<()>,
    busy: BTreeMap<(TenantId, String), AbortHandle>,
}

/// Serves until the node stops. What is on its way then is sent again by whoever goes on.
pub fn run(
    gateway: Gateway,
    dial: Arc<dyn Dial>,
    stopping: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    let (deliveries, busy) = (JoinSet::new(), BTreeMap::new());
    let service = Service { gateway, dial, known: BTreeMap::new(), deliveries, busy };
    Box::pin(service.run(stopping))
}

impl Service {
    async fn run(mut self, mut stopping: watch::Receiver<bool>) {
        let look = Duration::from_millis(LOOK_MS);
        while tokio::time::timeout(look, stopping.wait_for(|stop| *stop)).await.is_err() {
            let turn = tokio::select! {
                turn = self.turn() => turn,
                _ = stopping.wait_for(|stop| *stop) => return,
            };
            if let Err(error) = turn {
                tracing::debug!(code = %error.code, "subscriptions wait for the next turn");
            }
        }
    }

    async fn turn(&mut self) -> Result<(), ApiError> {
        while self.deliveries.try_join_next().is_some() {}
        self.busy.retain(|_, delivery| !delivery.is_finished());
        let snapshot = self.gateway.runtime.snapshot().await?;
        let mut tenants = rows::tenants(&*snapshot).await?;
        // Receivers are those of the node's own organisation.
        let home = &self.gateway.tenant;
        let has_receivers = outbound::has_receivers(&self.gateway, &*snapshot).await?;
        if has_receivers && !tenants.contains(home) {
            tenants.push(home.clone());
        }
        drop(snapshot);
        for tenant in tenants {
            let gateway = self.gateway.of_tenant(&tenant);
            if gateway.runtime.serves(&gateway.directory(SUBSCRIPTION)) {
                self.serve(gateway).await?;
            }
        }
        Ok(())
    }

    async fn serve(&mut self, gateway: Gateway) -> Result<(), ApiError> {
        let tenant = gateway.tenant.clone();
        let snapshot = gateway.runtime.snapshot().await?;
        let registered = rows::registrations(&*snapshot, &tenant).await?;
        self.known.retain(|(of, id), _| *of != tenant || registered.contains_key(id));
        let progresses = rows::progresses(&*snapshot, &tenant).await?;
        let mut served = Vec::new();
        for (id, registration) in registered {
            if !registration.is_wanted {
                continue;
            }
            let is_over = progresses
                .get(&id)
                .is_some_and(|one| one.of == registration.name && one.status == Status::Off);
            let stored = progresses.get(&id).cloned().unwrap_or_default();
            if is_over && stored.is_told {
                continue;
            }
            match self.served(&gateway, &*snapshot, (&id, registration.clone())).await? {
                Ok(one) => served.push(one),
                Err(reason) => fail(&gateway, (&id, &registration), &stored, reason).await?,
            }
        }
        let is_home = tenant == self.gateway.tenant;
        let receivers = match is_home {
            true => outbound::enrol(&gateway, &snapshot).await?,
            false => BTreeMap::new(),
        };
        // What goes on in error is counted: its numbers show what did not arrive.
        let audience = Audience { served: &served, receivers: &receivers };
        follow(&gateway, &snapshot, audience).await?;
        if is_home {
            self.send(&gateway).await?;
        }
        let snapshot = gateway.runtime.snapshot().await?;
        let counts = rows::counts(&*snapshot, &tenant).await?;
        drop(snapshot);
        let now = gateway.runtime.now();
        for one in served {
            let place = (tenant.clone(), one.id.clone());
            let count = counts.get(&one.id).copied().unwrap_or_default();
            let stored = progresses.get(&one.id).cloned().unwrap_or_default();
            let progress = current(&stored, &one.registration.name, count);
            let has_room = self.busy.len() < DELIVERIES_MAX && !self.busy.contains_key(&place);
            if has_room && is_due(&one, &progress, (count, now)) {
                let dial = Arc::clone(&self.dial);
                let delivery = Delivery { gateway: gateway.clone(), dial, served: one };
                let delivering = self.deliveries.spawn(async move {
                    if let Err(error) = Box::pin(delivery.run()).await {
                        tracing::debug!(code = %error.code, "events wait for the next turn");
                    }
                });
                self.busy.insert(place, delivering);
            }
        }
        Ok(())
    }

    /// Sends messages of HL7 v2 to whom there are some for.
    async fn send(&mut self, gateway: &Gateway) -> Result<(), ApiError> {
        if gateway.limits.receivers.is_empty() {
            return Ok(());
        }
        for (id, delivery) in outbound::deliveries(gateway, &self.dial).await? {
            let place = (gateway.tenant.clone(), id);
            if self.busy.contains_key(&place) {
                continue;
            }
            let delivering = self.deliveries.spawn(async move {
                if let Err(error) = delivery.await {
                    tracing::debug!(code = %error.code, "messages wait for the next turn");
                }
            });
            self.busy.insert(place, delivering);
        }
        Ok(())
    }

    /// A subscription with what it asks for, or why it cannot be served any more.
    async fn served(
        &mut self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
        (id, registration): (&str, Registration),
    ) -> Result<Result<Served, String>, ApiError> {
        let Some(caller) = subscriber((gateway, snapshot), &registration).await? else {
            return Ok(Err("who subscribed has no access any more".to_owned()));
        };
        let place = (gateway.tenant.clone(), id.to_owned());
        let known = self.known.get(&place).filter(|(name, _)| *name == registration.name);
        let terms = match known {
            Some((_, terms)) => Arc::clone(terms),
            None => match terms(gateway, snapshot, (id, &registration)).await? {
                Ok(terms) => {
                    let known = (registration.name.clone(), Arc::clone(&terms));
                    self.known.insert(place, known);
                    terms
                }
                Err(reason) => return Ok(Err(reason)),
            },
        };
        Ok(Ok(Served { id: id.to_owned(), registration, terms, caller }))
    }
}

/// Reads what a subscription asks for; or why it cannot be had, since the operator may have changed
/// his mind about hosts.
pub(super) async fn terms(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (id, registration): (&str, &Registration),
) -> Result<Result<Arc<Terms>, String>, ApiError> {
    let owner = gateway.directory(SUBSCRIPTION);
    let found = query::resource(snapshot, &owner, SUBSCRIPTION, id, None).await?;
    let Some(resource) = found.and_then(|found| stored::json(&found)) else {
        return Ok(Err("the subscription is gone".to_owned()));
    };
    let read = Terms::read(&resource, &gateway.limits.hooks, &registration.base_url);
    Ok(read.map(Arc::new).map_err(|problem| problem.reason))
}

/// Notes that a subscription cannot be served, and shows it in the resource.
async fn fail(
    gateway: &Gateway,
    (id, registration): (&str, &Registration),
    before: &Progress,
    error: String,
) -> Result<(), ApiError> {
    let is_known = before.of == registration.name && before.status == Status::Error;
    if is_known && before.is_told {
        return Ok(());
    }
    let after = Progress {
        of: registration.name.clone(),
        status: Status::Error,
        error,
        is_told: true,
        ..before.clone()
    };
    status::show(gateway, id, &after).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let runtime = &gateway.runtime;
    rows::note_progress((runtime, &snapshot), (&gateway.tenant, id), &after).await?;
    Ok(())
}
