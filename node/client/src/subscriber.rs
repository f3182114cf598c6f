//! Self-recovering subscriptions. After a lost connection, a subscription resumes after the last
//! item delivered to the application. Each batch that the server pushes is delivered atomically.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use schema_wire::rpc_capnp::{self as wire, alert_subscriber, alerts, subscription};
use tokio::sync::{Mutex, Notify, mpsc};

use crate::error::ClientError;
use crate::limits::{SILENCE_MS_MAX, SUBSCRIPTION_PUSHES_MAX};
use crate::model::{AlertChange, AlertItem, Position};
use crate::read;
use crate::stream::{AlertStream, PushBatch};
use crate::worker::{Link, Worker};

/// State shared between the subscriber and the task that resubscribes.
struct Shared {
    pushes: mpsc::Sender<Result<PushBatch, ClientError>>,
    /// The position after the last push delivered to the application.
    position: RefCell<Option<Position>>,
    /// Set when the server ended the subscription.
    ended: RefCell<Option<ClientError>>,
    has_ended: Notify,
    /// Ensures that pushes are delivered in arrival order. It is also held until the stream's start
    /// position has been read. Otherwise an early push would advance that position, and a caller
    /// resuming from it would miss the push.
    turn: Mutex<()>,
}

struct Subscriber(Rc<Shared>);

impl alert_subscriber::Server for Subscriber {
    async fn push(
        self: Rc<Self>,
        params: alert_subscriber::PushParams,
        _: alert_subscriber::PushResults,
    ) -> Result<(), capnp::Error> {
        let params = params.get()?;
        let position = Position(params.get_position()?.to_vec());
        let mut items = Vec::new();
        for one in params.get_items()? {
            items.push(
                decode_alert_item(one).map_err(|error| capnp::Error::failed(error.to_string()))?,
            );
        }
        if let Some(last) = items.last_mut() {
            last.position = Some(position.clone());
        }
        let _turn = self.0.turn.lock().await;
        // Wait for buffer space before returning. Returning acknowledges the push, so a full buffer
        // applies backpressure to the server.
        let permit = self.0.pushes.reserve().await;
        let permit = permit
            .map_err(|_| capnp::Error::disconnected("the alert stream was dropped".to_owned()))?;
        self.0.position.replace(Some(position));
        permit.send(Ok(items));
        Ok(())
    }

    async fn end(
        self: Rc<Self>,
        params: alert_subscriber::EndParams,
        _: alert_subscriber::EndResults,
    ) -> Result<(), capnp::Error> {
        let reason = read::failure(params.get()?.get_failure()?);
        self.0.ended.replace(Some(reason.unwrap_or_else(|error| error)));
        self.0.has_ended.notify_one();
        Ok(())
    }
}

fn decode_alert_item(reader: wire::alert_item::Reader<'_>) -> Result<AlertItem, ClientError> {
    let change = match reader.get_change() {
        Ok(wire::AlertChange::Raised) => AlertChange::Raised,
        Ok(wire::AlertChange::SeverityChanged) => AlertChange::SeverityChanged,
        Ok(wire::AlertChange::Acknowledged) => AlertChange::Acknowledged,
        Ok(wire::AlertChange::Escalated) => AlertChange::Escalated,
        Ok(wire::AlertChange::Resolved) => AlertChange::Resolved,
        Ok(wire::AlertChange::Unknown) | Err(_) => AlertChange::Unknown,
    };
    let alert = if reader.has_alert() { Some(read::alert(reader.get_alert()?)?) } else { None };
    Ok(AlertItem {
        patient: reader.get_patient()?.to_string()?,
        sequence: reader.get_sequence(),
        change,
        condition: reader.get_condition()?.to_string()?,
        alert,
        position: None,
    })
}

/// Subscribes, and maintains the subscription until the stream is dropped.
pub(crate) async fn subscribe(
    worker: Rc<Worker>,
    from: Option<Position>,
) -> Result<AlertStream, ClientError> {
    let (pushes, given) = mpsc::channel(SUBSCRIPTION_PUSHES_MAX);
    let shared = Rc::new(Shared {
        pushes,
        position: RefCell::new(from),
        ended: RefCell::default(),
        has_ended: Notify::new(),
        turn: Mutex::new(()),
    });
    let turn = shared.turn.lock().await;
    let link = worker.link();
    let first = start_subscription(&link, &shared).await?;
    let start = shared.position.borrow().clone();
    drop(turn);
    tokio::task::spawn_local(maintain_subscription(worker, link, Rc::clone(&shared), first));
    Ok(AlertStream::new(given, start))
}

/// Starts a subscription. If the session or login is invalid, logs out so that the next attempt
/// logs in again.
async fn start_subscription(
    link: &Link,
    shared: &Rc<Shared>,
) -> Result<subscription::Client, ClientError> {
    let started = request_subscription(link, shared).await;
    if started
        .as_ref()
        .err()
        .is_some_and(|error| error.is_session_error() || error.is_login_error())
    {
        link.log_out();
    }
    started
}

async fn request_subscription(
    link: &Link,
    shared: &Rc<Shared>,
) -> Result<subscription::Client, ClientError> {
    let session = link.login().await?.session;
    let alerts: alerts::Client = session.alerts_request().send().pipeline.get_alerts();
    let mut request = alerts.subscribe_request();
    let mut params = request.get();
    let mut start = params.reborrow().init_start();
    match &*shared.position.borrow() {
        None => start.set_now(()),
        Some(Position(position)) => start.set_after(position),
    }
    params.set_subscriber(capnp_rpc::new_client(Subscriber(Rc::clone(shared))));
    let answer = request.send().promise.await?;
    let subscription = answer.get()?.get_subscription()?;
    // Record the start position, so that nothing is missed if the connection drops before the first
    // push.
    let began = subscription.position_request().send().promise.await?;
    let began = Position(began.get()?.get_position()?.to_vec());
    shared.position.borrow_mut().get_or_insert(began);
    Ok(subscription)
}

/// Resubscribes whenever the subscription ends, until the stream is dropped or an unrecoverable
/// error occurs.
async fn maintain_subscription(
    worker: Rc<Worker>,
    link: Rc<Link>,
    shared: Rc<Shared>,
    first: subscription::Client,
) {
    let mut current = Some(first);
    let mut tries = 0;
    loop {
        if let Some(subscription) = current.take() {
            tries = 0;
            tokio::select! {
                () = shared.pushes.closed() => return,
                () = shared.has_ended.notified() => {}
                () = link.wait_until_lost() => {}
                () = wait_until_unresponsive(&subscription) => link.log_out(),
            }
            drop(subscription);
        }
        // Resubscribe even if the server ended the subscription because the consumer was slow. The
        // application still receives every item, only later.
        let ended = shared.ended.borrow_mut().take();
        if ended.as_ref().is_some_and(ClientError::is_session_error) {
            link.log_out();
        }
        if let Some(reason) = ended.filter(|reason| !reason.is_recoverable()) {
            drop(shared.pushes.send(Err(reason)).await);
            return;
        }
        match start_subscription(&link, &shared).await {
            Ok(subscription) => current = Some(subscription),
            Err(error) if error.is_recoverable() => {
                tries += 1;
                if shared.pushes.is_closed() {
                    return;
                }
                worker.back_off(tries, error.retry_after_ms()).await;
            }
            Err(error) => {
                drop(shared.pushes.send(Err(error)).await);
                return;
            }
        }
    }
}

/// Polls the server and returns when it stops responding. A client that only listens would
/// otherwise not notice that the server has lost power.
async fn wait_until_unresponsive(subscription: &subscription::Client) {
    let limit = Duration::from_millis(SILENCE_MS_MAX);
    loop {
        tokio::time::sleep(limit).await;
        let probe = subscription.position_request().send().promise;
        if tokio::time::timeout(limit, probe).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::{join, join_all};

    use super::*;

    /// A busy node can push before the client has received the subscription's start position.
    #[tokio::test]
    async fn early_pushes_are_delivered_in_order_ord_1() {
        let (pushes, mut given) = mpsc::channel(SUBSCRIPTION_PUSHES_MAX);
        let shared = Rc::new(Shared {
            pushes,
            position: RefCell::default(),
            ended: RefCell::default(),
            has_ended: Notify::new(),
            turn: Mutex::new(()),
        });
        let turn = shared.turn.lock().await;
        let subscriber: alert_subscriber::Client =
            capnp_rpc::new_client(Subscriber(Rc::clone(&shared)));
        let pushed = (0..40_u8).map(|number| {
            let mut request = subscriber.push_request();
            request.get().set_position(&[number]);
            request.get().init_items(1).get(0).set_sequence(number.into());
            request.send().promise
        });
        let pushed = join_all(pushed.collect::<Vec<_>>());
        let taking = async {
            tokio::task::yield_now().await;
            assert!(given.is_empty(), "nothing is given before it is known where it began");
            drop(turn);
            for number in 0..40 {
                let items = given.recv().await.unwrap().unwrap();
                assert_eq!(items[0].sequence, number);
            }
        };
        join(pushed, taking).await;
        assert_eq!(*shared.position.borrow(), Some(Position(vec![39])));
    }
}
