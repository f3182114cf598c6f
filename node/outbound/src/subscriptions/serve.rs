//! The subscription service. A tenant's subscriptions are served by the node that owns the entity
//! storing its Subscription resources, so the service moves when that ownership does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::query;
use actors_store::Snapshot;
use futures::future::BoxFuture;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_repository::read::subscriber::subscriber;
use node_repository::stored::{self, SUBSCRIPTION};
use node_repository::subscription::limits::{DELIVERIES_MAX, POLL_MS};
use node_repository::subscription::rows::{self, Progress, Registration, Status};
use node_repository::subscription::terms::Terms;
use schema_types::ids::TenantId;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use super::deliver::{Delivery, current, is_due};
use super::follow::{Audience, ServedSubscription, follow};
use super::status;
use crate::hl7;
use crate::post::Dial;

/// The cached settings (`Terms`) of each subscription, with the id of the registration they were
/// parsed for.
type TermsCache = BTreeMap<(TenantId, String), (String, Arc<Terms>)>;

struct Service {
    gateway: Gateway,
    dial: Arc<dyn Dial>,
    known: TermsCache,
    deliveries: JoinSet<()>,
    busy: BTreeMap<(TenantId, String), AbortHandle>,
}

/// Runs the service until the node stops. Notifications in flight at that time are resent by the
/// node that takes over.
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
        let look = Duration::from_millis(POLL_MS);
        while tokio::time::timeout(look, stopping.wait_for(|stop| *stop)).await.is_err() {
            let turn = tokio::select! {
                turn = self.run_iteration() => turn,
                _ = stopping.wait_for(|stop| *stop) => return,
            };
            if let Err(error) = turn {
                tracing::debug!(code = %error.code, "subscription processing failed; will retry");
            }
        }
    }

    async fn run_iteration(&mut self) -> Result<(), ApiError> {
        while self.deliveries.try_join_next().is_some() {}
        self.busy.retain(|_, delivery| !delivery.is_finished());
        let snapshot = self.gateway.runtime.snapshot().await?;
        let mut tenants = rows::tenants(&*snapshot).await?;
        // HL7 v2 receivers belong to the node's own tenant.
        let home = &self.gateway.tenant;
        let has_receivers = hl7::has_receivers(&self.gateway, &*snapshot).await?;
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
            match self.load_subscription(&gateway, &*snapshot, &id, registration.clone()).await? {
                Ok(one) => served.push(one),
                Err(reason) => fail(&gateway, &id, &registration, &stored, reason).await?,
            }
        }
        let is_home = tenant == self.gateway.tenant;
        let receivers = match is_home {
            true => hl7::enrol(&gateway, &snapshot).await?,
            false => BTreeMap::new(),
        };
        // Events are still numbered in the error state, so that the numbers reveal what was not
        // delivered.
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
            if has_room && is_due(&one, &progress, count, now) {
                let dial = Arc::clone(&self.dial);
                let delivery = Delivery { gateway: gateway.clone(), dial, served: one };
                let delivering = self.deliveries.spawn(async move {
                    if let Err(error) = Box::pin(delivery.run()).await {
                        tracing::debug!(code = %error.code, "event delivery failed; will retry");
                    }
                });
                self.busy.insert(place, delivering);
            }
        }
        Ok(())
    }

    /// Starts deliveries for the HL7 v2 receivers that have pending messages.
    async fn send(&mut self, gateway: &Gateway) -> Result<(), ApiError> {
        if gateway.limits.receivers.is_empty() {
            return Ok(());
        }
        for (id, delivery) in hl7::deliveries(gateway, &self.dial).await? {
            let place = (gateway.tenant.clone(), id);
            if self.busy.contains_key(&place) {
                continue;
            }
            let delivering = self.deliveries.spawn(async move {
                if let Err(error) = delivery.await {
                    tracing::debug!(code = %error.code, "HL7 v2 message delivery failed; will \
                        retry");
                }
            });
            self.busy.insert(place, delivering);
        }
        Ok(())
    }

    /// Loads a subscription with its parsed settings, or returns the reason it can no longer be
    /// served.
    async fn load_subscription(
        &mut self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
        id: &str,
        registration: Registration,
    ) -> Result<Result<ServedSubscription, String>, ApiError> {
        let Some(caller) = subscriber(gateway, snapshot, &registration).await? else {
            return Ok(Err("who subscribed has no access any more".to_owned()));
        };
        let place = (gateway.tenant.clone(), id.to_owned());
        let known = self.known.get(&place).filter(|(name, _)| *name == registration.name);
        let terms = match known {
            Some((_, terms)) => Arc::clone(terms),
            None => match terms(gateway, snapshot, id, &registration).await? {
                Ok(terms) => {
                    let known = (registration.name.clone(), Arc::clone(&terms));
                    self.known.insert(place, known);
                    terms
                }
                Err(reason) => return Ok(Err(reason)),
            },
        };
        Ok(Ok(ServedSubscription { id: id.to_owned(), registration, terms, caller }))
    }
}

/// Parses a stored subscription's settings, or returns the reason they are no longer valid, for
/// example because the operator changed the allowed hosts.
///
/// # Errors
///
/// The outer result is an error if the stored subscription cannot be read.
pub async fn terms(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    id: &str,
    registration: &Registration,
) -> Result<Result<Arc<Terms>, String>, ApiError> {
    let owner = gateway.directory(SUBSCRIPTION);
    let found = query::resource(snapshot, &owner, SUBSCRIPTION, id, None).await?;
    let Some(resource) = found.and_then(|found| stored::json(&found)) else {
        return Ok(Err("the subscription is gone".to_owned()));
    };
    let read = Terms::read(&resource, &gateway.limits.hooks, &registration.base_url);
    Ok(read.map(Arc::new).map_err(|problem| problem.reason))
}

/// Records that a subscription cannot be served, and writes the error to its resource.
async fn fail(
    gateway: &Gateway,
    id: &str,
    registration: &Registration,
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
    status::update_resource_status(gateway, id, &after).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let runtime = &gateway.runtime;
    rows::commit_progress(runtime, &snapshot, &gateway.tenant, id, &after).await?;
    Ok(())
}
