//! Push delivery with a bounded number of unacknowledged items (LIM-1). The return of a push is its
//! acknowledgement. A subscriber that acknowledges too slowly is notified and disconnected.
//! Revocation or expiry of a capability also ends its subscriptions.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use capnp::capability::Promise;
use schema_types::error_code::ErrorCode;
use schema_wire::rpc_capnp as wire;
use tokio::sync::Notify;

use crate::access::{AccessRights, Permission};
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;
use crate::limits::{FINAL_MESSAGE_TIMEOUT_MS, PUSHES_UNACKNOWLEDGED_MAX};
use crate::service::Counters;

/// How often an idle subscription checks that its capability is still valid.
const CHECK_MS: u64 = 1_000;

/// Produces the items of a subscription and serialises them.
pub(crate) trait PushSource: 'static {
    type Item: 'static;
    type Subscriber: Clone + 'static;

    /// Returns the next items, or none if only the cursor advanced. Only durable events are
    /// returned (ACK-1). Not cancel safe: do not call again after dropping the future before
    /// completion.
    async fn next(&mut self) -> Result<Vec<Self::Item>, Failure>;

    /// Returns the cursor after all items returned by `next`.
    fn position(&self) -> Vec<u8>;

    /// Sends items immediately. The promise resolves when they are acknowledged.
    fn push(
        subscriber: &Self::Subscriber,
        items: &[Self::Item],
        position: &[u8],
    ) -> Promise<(), capnp::Error>;

    /// Notifies the subscriber of the reason why the subscription ended.
    async fn end(subscriber: &Self::Subscriber, failure: &Failure);
}

/// A push in flight.
struct PendingPush {
    position: Vec<u8>,
    is_acknowledged: bool,
}

/// The state shared by the push task and the subscription handle.
struct PushWindow {
    connection: Rc<RpcConnection>,
    /// Pushes in flight, oldest first. `first` is the number of the oldest.
    pushed: RefCell<VecDeque<PendingPush>>,
    first: Cell<u64>,
    acknowledged: RefCell<Vec<u8>>,
    /// Set when the subscription has ended, with the reason if there is one.
    broken: RefCell<Option<Option<Failure>>>,
    changed: Notify,
    cancelled: Notify,
}

impl PushWindow {
    fn acknowledge(&self, number: u64) {
        let mut pushed = self.pushed.borrow_mut();
        let place = usize::try_from(number - self.first.get()).unwrap_or(usize::MAX);
        if let Some(one) = pushed.get_mut(place) {
            one.is_acknowledged = true;
        }
        while pushed.front().is_some_and(|one| one.is_acknowledged) {
            if let Some(one) = pushed.pop_front() {
                self.first.set(self.first.get() + 1);
                self.acknowledged.replace(one.position);
            }
        }
        drop(pushed);
        self.connection.touch();
        self.changed.notify_one();
    }

    fn terminate(&self, reason: Option<Failure>) {
        self.broken.borrow_mut().get_or_insert(reason);
        self.changed.notify_one();
    }

    /// Waits until another push may be sent.
    async fn wait_for_capacity(&self) -> Result<(), Option<Failure>> {
        loop {
            if let Some(reason) = self.broken.borrow().clone() {
                return Err(reason);
            }
            if self.pushed.borrow().len() < PUSHES_UNACKNOWLEDGED_MAX {
                return Ok(());
            }
            self.changed.notified().await;
        }
    }

    /// Waits until the subscription ends.
    async fn wait_until_terminated(&self) -> Option<Failure> {
        loop {
            if let Some(reason) = self.broken.borrow().clone() {
                return reason;
            }
            self.changed.notified().await;
        }
    }
}

/// Starts a subscription and returns its handle.
pub(crate) fn start<S: PushSource>(
    permit: Permit,
    access: AccessRights,
    need: Permission,
    source: S,
    subscriber: S::Subscriber,
) -> wire::subscription::Client {
    let window = Rc::new(PushWindow {
        connection: Rc::clone(permit.connection()),
        pushed: RefCell::default(),
        first: Cell::new(0),
        acknowledged: RefCell::new(source.position()),
        broken: RefCell::new(None),
        changed: Notify::new(),
        cancelled: Notify::new(),
    });
    let server = SubscriptionServer { window: Rc::clone(&window) };
    tokio::task::spawn_local(async move {
        let _permit = permit;
        let work = run(&window, access, need, source, &subscriber);
        let reason = tokio::select! {
            () = window.cancelled.notified() => None,
            reason = work => reason,
        };
        if let Some(failure) = reason {
            let farewell = Duration::from_millis(FINAL_MESSAGE_TIMEOUT_MS);
            drop(tokio::time::timeout(farewell, S::end(&subscriber, &failure)).await);
        }
    });
    capnp_rpc::new_client(server)
}

/// Pushes until the subscription ends, and returns the reason. `None` means that the subscriber is
/// gone.
async fn run<S: PushSource>(
    window: &Rc<PushWindow>,
    access: AccessRights,
    need: Permission,
    mut source: S,
    subscriber: &S::Subscriber,
) -> Option<Failure> {
    let service = std::sync::Arc::clone(&window.connection.service);
    loop {
        if let Err(failure) = access.check(need) {
            return Some(failure);
        }
        if let Err(reason) = window.wait_for_capacity().await {
            return reason;
        }
        let next = {
            let mut next = std::pin::pin!(service.in_entity_runtime(source.next()));
            loop {
                tokio::select! {
                    next = &mut next => break next,
                    reason = window.wait_until_terminated() => return reason,
                    () = tokio::time::sleep(Duration::from_millis(CHECK_MS)) => {
                        if let Err(failure) = access.check(need) {
                            return Some(failure);
                        }
                    }
                }
            }
        };
        match next {
            Ok(items) if items.is_empty() => {
                if window.pushed.borrow().is_empty() {
                    window.acknowledged.replace(source.position());
                }
                tokio::task::yield_now().await;
            }
            Ok(items) => push::<S>(window, subscriber, &items, source.position()),
            // Do not retry: this source would skip items that it has read but not pushed.
            Err(failure) => return Some(failure),
        }
    }
}

fn push<S: PushSource>(
    window: &Rc<PushWindow>,
    subscriber: &S::Subscriber,
    items: &[S::Item],
    position: Vec<u8>,
) {
    let sent = S::push(subscriber, items, &position);
    let number = {
        let mut pushed = window.pushed.borrow_mut();
        pushed.push_back(PendingPush { position, is_acknowledged: false });
        window.first.get() + u64::try_from(pushed.len()).unwrap_or(1) - 1
    };
    let window = Rc::clone(window);
    let service = std::sync::Arc::clone(&window.connection.service);
    Counters::add(&service.counters.pushes);
    tokio::task::spawn_local(async move {
        let limit = Duration::from_millis(service.limits.subscriber_stall_ms_max);
        match tokio::time::timeout(limit, sent).await {
            Ok(Ok(())) => window.acknowledge(number),
            // The subscriber rejected the push, or the connection closed.
            Ok(Err(_)) => window.terminate(None),
            Err(_) => {
                Counters::add(&service.counters.slow_subscribers);
                let reason = "the subscriber did not acknowledge in time";
                window.terminate(Some(Failure::new(ErrorCode::SubscriberSlow, reason)));
            }
        }
    });
}

/// The subscriber's handle. Dropping it cancels the subscription.
struct SubscriptionServer {
    window: Rc<PushWindow>,
}

impl wire::subscription::Server for SubscriptionServer {
    async fn position(
        self: Rc<Self>,
        _: wire::subscription::PositionParams,
        mut results: wire::subscription::PositionResults,
    ) -> Result<(), capnp::Error> {
        results.get().set_position(&self.window.acknowledged.borrow());
        Ok(())
    }

    async fn cancel(
        self: Rc<Self>,
        _: wire::subscription::CancelParams,
        _: wire::subscription::CancelResults,
    ) -> Result<(), capnp::Error> {
        self.window.cancelled.notify_one();
        Ok(())
    }
}

impl Drop for SubscriptionServer {
    fn drop(&mut self) {
        self.window.cancelled.notify_one();
    }
}
