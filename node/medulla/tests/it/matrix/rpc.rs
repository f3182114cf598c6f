//! A client that can call every method of the RPC API, and returns all results as text.

use std::cell::RefCell;
use std::fmt::{Debug, Write};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use capnp::Error;
use capnp_rpc::rpc_twoparty_capnp::Side;
use capnp_rpc::{RpcSystem, twoparty};
use futures::AsyncReadExt;
use node_client::tls::TlsConfig;
use schema_wire::rpc_capnp::{
    Field, alert_subscriber, gateway, new_observation, patient, patient_observation,
    patient_subscriber, session, subscription,
};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio::task::LocalSet;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_util::compat::TokioAsyncReadCompatExt;

use super::http::QUIET;
use super::node::now_micros;

const FIELDS: [Field; 6] = [
    Field::Demographics,
    Field::Vitals,
    Field::Scores,
    Field::Alerts,
    Field::Stays,
    Field::Devices,
];

/// Methods that the client or the node calls as part of another method.
pub(super) const PARTS: [(&str, &str); 8] = [
    ("RPC Session.observeStream", "RPC ObservationStream.push"),
    ("RPC Session.observeStream", "RPC ObservationStream.finish"),
    ("RPC Patient.subscribe", "RPC PatientSubscriber.push"),
    ("RPC Patient.subscribe", "RPC PatientSubscriber.end"),
    ("RPC Patient.subscribe", "RPC Subscription.position"),
    ("RPC Patient.subscribe", "RPC Subscription.cancel"),
    ("RPC Alerts.subscribe", "RPC AlertSubscriber.push"),
    ("RPC Alerts.subscribe", "RPC AlertSubscriber.end"),
];

/// Sends a request after `$set` has filled in its parameters, and records the result in `$log`.
macro_rules! call {
    ($log:expr, $request:expr) => {
        call!($log, $request, |_parameters| ())
    };
    ($log:expr, $request:expr, |$parameters:pat_param| $set:expr) => {{
        let mut request = $request;
        let $parameters = request.get();
        $set;
        let response = request.send().promise.await?;
        $log.add(&response.get()?);
        response
    }};
}

/// Results and pushed items.
#[derive(Default)]
struct Log {
    text: RefCell<String>,
    pushed: Notify,
}

impl Log {
    fn add(&self, value: &impl Debug) {
        writeln!(self.text.borrow_mut(), "{value:?}").unwrap();
    }
}

struct Subscriber(Rc<Log>);

macro_rules! subscriber {
    ($interface:ident) => {
        impl $interface::Server for Subscriber {
            async fn push(
                self: Rc<Self>,
                parameters: $interface::PushParams,
                _: $interface::PushResults,
            ) -> Result<(), Error> {
                self.0.add(&parameters.get()?);
                if !parameters.get()?.get_items()?.is_empty() {
                    self.0.pushed.notify_one();
                }
                Ok(())
            }

            async fn end(
                self: Rc<Self>,
                parameters: $interface::EndParams,
                _: $interface::EndResults,
            ) -> Result<(), Error> {
                self.0.add(&parameters.get()?);
                self.0.pushed.notify_one();
                Ok(())
            }
        }
    };
}
subscriber!(alert_subscriber);
subscriber!(patient_subscriber);

pub(super) struct Client {
    gateway: gateway::Client,
    session: session::Client,
    tasks: LocalSet,
    runtime: Runtime,
}

impl Client {
    /// Connects and logs in. If the login fails, every call of the session fails with the login
    /// error.
    pub(super) fn connect(tls: &Arc<TlsConfig>, address: &str, token: &str, purpose: &str) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let stream = runtime.block_on(async {
            let socket = TcpStream::connect(address).await.unwrap();
            socket.set_nodelay(true).unwrap();
            let name = "localhost".try_into().unwrap();
            TlsConnector::from(Arc::clone(tls)).connect(name, socket).await.unwrap()
        });
        let (reader, writer) = stream.compat().split();
        let (writer, options) =
            (futures::io::BufWriter::new(writer), capnp::message::ReaderOptions::new());
        let network = twoparty::VatNetwork::new(reader, writer, Side::Client, options);
        let mut system = RpcSystem::new(Box::new(network), None);
        let (gateway, tasks): (gateway::Client, _) =
            (system.bootstrap(Side::Server), LocalSet::new());
        tasks.spawn_local(system);
        let mut request = gateway.login_request();
        let mut bearer = request.get().init_credentials().init_bearer();
        bearer.set_token(token);
        bearer.set_purpose(purpose);
        let session = tasks.block_on(&runtime, async {
            let response = request.send();
            drop(response.promise.await);
            response.pipeline.get_session()
        });
        Self { gateway, session, tasks, runtime }
    }

    /// Calls a method such as `Patient.state`. The argument is a key or the text of a query.
    pub(super) fn call(&self, name: &str, argument: &str, wait: Duration) -> (bool, String) {
        let call = Call { session: &self.session, argument, wait, log: Rc::default() };
        let result = self.tasks.block_on(&self.runtime, async {
            match name.split_once('.').unwrap() {
                ("Gateway", "info") => drop(call!(call.log, self.gateway.info_request())),
                ("Gateway", "login") => self.session.client.when_resolved().await?,
                ("Session", method) => call.session(method).await?,
                ("Revoker", "revoke") => call.session("revoke").await?,
                ("Patient", method) => call.patient(method).await?,
                ("Alerts", method) => call.alerts(method).await?,
                ("Device", method) => call.device(method).await?,
                ("Facility", method) => call.facility(method).await?,
                ("Cohort", method) => call.cohort(method).await?,
                ("Admin", method) => call.admin(method).await?,
                _ => unknown(name),
            }
            Ok::<(), Error>(())
        });
        call.log.add(&result);
        let text = call.log.text.take();
        (result.is_ok() && !text.contains("failure ="), text)
    }
}

fn unknown(method: &str) -> ! {
    panic!("the client cannot call the RPC method {method}")
}

fn heart_rate(mut observation: new_observation::Builder<'_>) {
    observation.reborrow().init_code().set_code("8867-4");
    observation.set_effective_at_unix_micros(now_micros());
    let mut quantity = observation.init_value().init_quantity();
    quantity.set_unit("/min");
    quantity.init_value().set_low(70);
}

struct Call<'a> {
    session: &'a session::Client,
    argument: &'a str,
    /// The timeout for the first push of a subscription.
    wait: Duration,
    log: Rc<Log>,
}

impl Call<'_> {
    fn item(&self, mut item: patient_observation::Builder<'_>) {
        item.set_patient(self.argument);
        heart_rate(item.init_observation());
    }

    async fn session(&self, method: &str) -> Result<(), Error> {
        let (log, session) = (&self.log, self.session);
        match method {
            "patient" => self.patient("").await?,
            "device" => self.device("").await?,
            "facility" => self.facility("").await?,
            "cohort" => self.cohort("").await?,
            "alerts" => self.alerts("").await?,
            "admin" => self.admin("").await?,
            "renew" => drop(call!(log, session.renew_request())),
            "observeMany" => {
                call!(log, session.observe_many_request(), |p| self.item(p.init_items(1).get(0)));
            }
            "observeStream" => {
                let stream = call!(log, session.observe_stream_request()).get()?.get_stream()?;
                call!(log, stream.push_request(), |p| self.item(p.init_items(1).get(0)));
                call!(log, stream.finish_request());
            }
            "readMany" => {
                call!(log, session.read_many_request(), |mut p| {
                    p.set_fields(&FIELDS)?;
                    p.init_patients(1).set(0, self.argument);
                });
            }
            // End a derived session, so that the caller's own session remains usable.
            "restrict" | "revoke" | "close" => {
                let derived = call!(log, session.restrict_request());
                match method {
                    "revoke" => drop(call!(log, derived.get()?.get_revoker()?.revoke_request())),
                    "close" => drop(call!(log, derived.get()?.get_session()?.close_request())),
                    _ => {}
                }
            }
            _ => unknown(method),
        }
        Ok(())
    }

    async fn patient(&self, method: &str) -> Result<(), Error> {
        let log = &self.log;
        let found = call!(log, self.session.patient_request(), |mut p| p.set_key(self.argument));
        let patient = found.get()?.get_patient()?;
        match method {
            "" => {}
            "observe" => {
                call!(log, patient.observe_request(), |p| heart_rate(p.init_observation()));
            }
            "state" => self.state(&patient).await?,
            "timeline" => drop(call!(log, patient.timeline_request(), |mut p| p.set_limit(100))),
            "explain" => drop(call!(log, patient.explain_request())),
            "restrict" => {
                self.state(&call!(log, patient.restrict_request()).get()?.get_patient()?).await?;
            }
            "subscribe" => {
                let response = call!(log, patient.subscribe_request(), |mut p| {
                    p.set_subscriber(capnp_rpc::new_client(Subscriber(Rc::clone(log))));
                    p.init_start().set_beginning(());
                });
                self.listen(&response.get()?.get_subscription()?).await?;
            }
            _ => unknown(method),
        }
        Ok(())
    }

    async fn state(&self, patient: &patient::Client) -> Result<(), Error> {
        call!(self.log, patient.state_request(), |mut p| p.set_fields(&FIELDS)?);
        Ok(())
    }

    /// Receives the backlog of a subscription, and calls both of its methods.
    async fn listen(&self, subscription: &subscription::Client) -> Result<(), Error> {
        let mut wait = self.wait;
        while timeout(wait, self.log.pushed.notified()).await.is_ok() {
            wait = QUIET;
        }
        call!(self.log, subscription.position_request());
        call!(self.log, subscription.cancel_request());
        Ok(())
    }

    async fn alerts(&self, method: &str) -> Result<(), Error> {
        let log = &self.log;
        let alerts = call!(log, self.session.alerts_request()).get()?.get_alerts()?;
        let (patient, alert) = self.argument.split_once('/').unwrap_or_default();
        match method {
            "" => {}
            "list" => drop(call!(log, alerts.list_request())),
            "acknowledge" => {
                call!(log, alerts.acknowledge_request(), |mut p| {
                    p.set_patient(patient);
                    p.set_alert(alert);
                });
            }
            "resolve" => {
                call!(log, alerts.resolve_request(), |mut p| {
                    p.set_patient(patient);
                    p.set_alert(alert);
                });
            }
            "subscribe" => {
                let response = call!(log, alerts.subscribe_request(), |mut p| {
                    p.set_subscriber(capnp_rpc::new_client(Subscriber(Rc::clone(log))));
                    p.init_start().set_beginning(());
                });
                self.listen(&response.get()?.get_subscription()?).await?;
            }
            _ => unknown(method),
        }
        Ok(())
    }

    async fn device(&self, method: &str) -> Result<(), Error> {
        let log = &self.log;
        let found = call!(log, self.session.device_request(), |mut p| p.set_key(self.argument));
        let device = found.get()?.get_device()?;
        match method {
            "" => {}
            "state" => drop(call!(log, device.state_request())),
            "restrict" => {
                let derived = call!(log, device.restrict_request()).get()?.get_device()?;
                call!(log, derived.state_request());
            }
            _ => unknown(method),
        }
        Ok(())
    }

    async fn facility(&self, method: &str) -> Result<(), Error> {
        let log = &self.log;
        let found = call!(log, self.session.facility_request(), |mut p| p.set_key(self.argument));
        let facility = found.get()?.get_facility()?;
        match method {
            "" => {}
            "census" => drop(call!(log, facility.census_request())),
            "beds" => drop(call!(log, facility.beds_request())),
            "restrict" => {
                let derived = call!(log, facility.restrict_request()).get()?.get_facility()?;
                call!(log, derived.beds_request());
            }
            _ => unknown(method),
        }
        Ok(())
    }

    async fn cohort(&self, method: &str) -> Result<(), Error> {
        let (log, query) = (&self.log, self.argument);
        let found = call!(log, self.session.cohort_request(), |mut p| p.set_expression(query));
        let cohort = found.get()?.get_cohort()?;
        match method {
            "" => {}
            "run" => drop(call!(log, cohort.run_request(), |mut p| p.set_rows_max(100))),
            "cancel" => drop(call!(log, cohort.cancel_request())),
            _ => unknown(method),
        }
        Ok(())
    }

    async fn admin(&self, method: &str) -> Result<(), Error> {
        let log = &self.log;
        let admin = call!(log, self.session.admin_request()).get()?.get_admin()?;
        match method {
            "" => {}
            "nodes" => drop(call!(log, admin.nodes_request())),
            "shards" => drop(call!(log, admin.shards_request())),
            "health" => drop(call!(log, admin.health_request())),
            "metrics" => drop(call!(log, admin.metrics_request())),
            _ => unknown(method),
        }
        Ok(())
    }
}
