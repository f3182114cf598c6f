//! The RPC interface for the alerts of all patients: list, subscribe, acknowledge and resolve.

use std::rc::Rc;
use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_runtime::{Attachments, Urgency, query};
use bytes::Bytes;
use node_gateway::context::{Caller, Origin};
use node_gateway::page_token::Listing;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{AlertId, CommandId, EntityId, MessageDigest};
use schema_types::patient::Alert;
use schema_wire::rpc_capnp as wire;
use schema_wire::rpc_capnp::{Field, alerts};

use crate::access::{AccessRights, Permission};
use crate::capability::key;
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;
use crate::limits::{ALERT_PATIENTS_DEFAULT, ALERT_PATIENTS_MAX, TEXT_BYTES_MAX};
use crate::service::{Service, follower};
use crate::subscribe::{self, AlertFilter, AlertPosition, AlertSource, StartPosition};
use crate::to_wire;

const NEED: Permission = Permission::See(Field::Alerts);
type Text<'a> = capnp::Result<capnp::text::Reader<'a>>;

/// The key of the pseudo-facility under which alert listings are audited.
const DESK: &str = "alerts";

/// The capability for the alerts of all patients.
pub(crate) struct AlertsServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    _permit: Permit,
}

impl AlertsServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
    ) -> Result<Self, Failure> {
        let permit = connection.capability()?;
        Ok(Self { connection: Rc::clone(connection), access, _permit: permit })
    }

    /// Acknowledges or resolves an alert. Returns `None` for a duplicate request whose original
    /// response is no longer available.
    async fn respond_to_alert(
        &self,
        patient: Text<'_>,
        alert: Text<'_>,
        command_id: Text<'_>,
        verb: &str,
        command: fn(AlertId) -> Command,
    ) -> Result<Option<Alert>, Failure> {
        let _call = self.connection.begin(&self.access, Permission::Write).await?;
        let (patient, alert, command_id) =
            (key(patient)?, bounded_text(alert)?, bounded_text(command_id)?);
        let work =
            Box::pin(self.change(patient, verb, alert, command_id, command(AlertId::new(alert))));
        self.connection.service.with_deadline(0, work).await
    }

    async fn change(
        &self,
        patient: &str,
        verb: &str,
        alert: &str,
        command_id: &str,
        command: Command,
    ) -> Result<Option<Alert>, Failure> {
        let service = &self.connection.service;
        let once = !command_id.is_empty();
        let origin = Origin {
            source: self.access.source.clone(),
            command_id: match once {
                true => CommandId::new(command_id),
                false => service.query_origin().command_id,
            },
            content: MessageDigest::of(format!("{verb}\n{alert}").as_bytes()),
            message: None,
        };
        let (gateway, caller) = (&service.gateway, &*self.access.caller);
        let work = async |patient| {
            let envelope = gateway.envelope(caller, &origin, patient, command);
            let urgency = Urgency::Alarm;
            let attachments = Attachments { once, urgency, ..Attachments::default() };
            Ok(gateway.runtime.submit::<Patient>(envelope, attachments).await?)
        };
        let patient_ref = self.connection.patient_ref(patient);
        let outcome = patient_ref.with_patient(service, caller, AuditAction::Update, work).await?;
        match outcome.into_reply() {
            Some(Reply::Alerts(alerts)) => Ok(alerts.into_iter().next()),
            Some(_) => Err(Failure::unexpected()),
            None => Ok(None),
        }
    }
}

struct AlertPage {
    alerts: Vec<(EntityId, Alert)>,
    next: Vec<u8>,
    position: AlertPosition,
}

async fn list(
    service: &Service,
    caller: &Caller,
    limit: usize,
    cursor: &[u8],
) -> Result<AlertPage, Failure> {
    let gateway = &service.gateway;
    let listing = Listing { gateway, caller, what: "rpc-alerts", pairs: &[] };
    let after = match cursor {
        [] => None,
        cursor => match listing.open(cursor).await? {
            Some(row) => Some(Bytes::from(row)),
            None => return Err(Failure::bad_request("the cursor does not belong to this listing")),
        },
    };
    service
        .audit(caller, gateway.facility(DESK), AuditAction::Read, "rpc-alerts", AuditOutcome::Done)
        .await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let heads = follower::heads(&*snapshot).await?;
    let page = query::with_open_alerts(&*snapshot, &gateway.tenant, after, limit).await?;
    drop(snapshot);
    let mut alerts = Vec::new();
    for patient in page.entities {
        let read = Command::Read(Read::OpenAlerts);
        match service.query_entity::<Patient>(caller, patient.clone(), read).await {
            Ok(Reply::Alerts(open)) => {
                alerts.extend(open.into_iter().map(|alert| (patient.clone(), alert)));
            }
            Ok(_) => return Err(Failure::unexpected()),
            Err(failure) if failure.code == ErrorCode::PatientUnknown => {}
            Err(failure) => return Err(failure),
        }
    }
    let next = match page.next {
        Some(row) => listing.seal(&row).await?,
        None => Vec::new(),
    };
    Ok(AlertPage { alerts, next, position: AlertPosition(heads) })
}

fn bounded_text(text: Text<'_>) -> Result<&str, Failure> {
    let text = text?.to_str()?;
    if text.len() > TEXT_BYTES_MAX {
        return Err(Failure::bad_request("a text is too long"));
    }
    Ok(text)
}

fn filter(
    connection: &RpcConnection,
    reader: wire::alert_filter::Reader<'_>,
) -> Result<AlertFilter, Failure> {
    let patient = bounded_text(reader.get_patient())?;
    Ok(AlertFilter {
        patient: (!patient.is_empty()).then(|| connection.patient_ref(patient)),
        facility: bounded_text(reader.get_facility())?.to_owned(),
        ward: bounded_text(reader.get_ward())?.to_owned(),
    })
}

impl alerts::Server for AlertsServer {
    async fn list(
        self: Rc<Self>,
        params: alerts::ListParams,
        mut results: alerts::ListResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.connection.begin(&self.access, NEED).await?;
        let params = params.get()?;
        let limit = match usize::try_from(params.get_limit()).unwrap_or(usize::MAX) {
            0 => ALERT_PATIENTS_DEFAULT,
            limit => limit.min(ALERT_PATIENTS_MAX),
        };
        let cursor = params.get_cursor()?;
        let service = &self.connection.service;
        let work = list(service, &self.access.caller, limit, cursor);
        let listed = service.with_deadline(0, work).await?;
        let mut results = results.get();
        results.set_position(&listed.position.to_bytes());
        results.set_next(&listed.next);
        let mut output = results.init_alerts(to_wire::count(listed.alerts.len()));
        for (place, (patient, alert)) in (0..).zip(&listed.alerts) {
            let mut one = output.reborrow().get(place);
            one.set_patient(patient.key());
            to_wire::alert(one.init_alert(), alert);
        }
        Ok(())
    }

    async fn acknowledge(
        self: Rc<Self>,
        params: alerts::AcknowledgeParams,
        mut results: alerts::AcknowledgeResults,
    ) -> Result<(), capnp::Error> {
        let params = params.get()?;
        let changed = self
            .respond_to_alert(
                params.get_patient(),
                params.get_alert(),
                params.get_command_id(),
                "acknowledge",
                |alert| Command::AcknowledgeAlert { alert },
            )
            .await?;
        let mut results = results.get();
        results.set_repeated(changed.is_none());
        if let Some(alert) = changed {
            to_wire::alert(results.init_alert(), &alert);
        }
        Ok(())
    }

    async fn resolve(
        self: Rc<Self>,
        params: alerts::ResolveParams,
        mut results: alerts::ResolveResults,
    ) -> Result<(), capnp::Error> {
        let params = params.get()?;
        let changed = self
            .respond_to_alert(
                params.get_patient(),
                params.get_alert(),
                params.get_command_id(),
                "resolve",
                |alert| Command::ResolveAlert { alert },
            )
            .await?;
        let mut results = results.get();
        results.set_repeated(changed.is_none());
        if let Some(alert) = changed {
            to_wire::alert(results.init_alert(), &alert);
        }
        Ok(())
    }

    async fn subscribe(
        self: Rc<Self>,
        params: alerts::SubscribeParams,
        mut results: alerts::SubscribeResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.connection.begin(&self.access, NEED).await?;
        let permit = self.connection.subscription()?;
        let params = params.get()?;
        let start = StartPosition::read(params.get_start()?)?;
        let service = &self.connection.service;
        let filter = filter(&self.connection, params.get_filter()?)?;
        let caller = (*self.access.caller).clone();
        let open = async {
            service
                .audit(
                    &caller,
                    service.gateway.facility(DESK),
                    AuditAction::Read,
                    "rpc-subscription",
                    AuditOutcome::Done,
                )
                .await?;
            AlertSource::open(Arc::clone(service), caller.clone(), filter, start).await
        };
        let source = service.with_deadline(0, open).await?;
        let handle =
            subscribe::start(permit, self.access.clone(), NEED, source, params.get_subscriber()?);
        results.get().set_subscription(handle);
        Ok(())
    }
}
