//! The RPC capability for one patient.

use std::rc::Rc;
use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Explanation, Read, Reply};
use actors_runtime::Urgency;
use node_gateway::context::Caller;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::PatientState;
use schema_types::score::ScoreModel;
use schema_types::time::Timestamp;
use schema_wire::rpc_capnp::{Field, patient};

use crate::access::{AccessRights, Fields, Permission};
use crate::capability::RevokerServer;
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;
use crate::patient_ref::PatientRef;
use crate::service::Service;
use crate::subscribe::{self, PatientSource, StartPosition};
use crate::timestamps::optional_time;
use crate::{history, observe, timeline, to_wire};

/// The fields that `state` returns if none is requested.
const ALL: [Field; 6] = [
    Field::Demographics,
    Field::Vitals,
    Field::Scores,
    Field::Alerts,
    Field::Stays,
    Field::Devices,
];

/// The server of a patient capability.
pub(crate) struct PatientServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    patient_ref: PatientRef,
    _permit: Permit,
}

impl PatientServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
        patient_ref: PatientRef,
    ) -> Result<Self, Failure> {
        let permit = connection.capability()?;
        Ok(Self { connection: Rc::clone(connection), access, patient_ref, _permit: permit })
    }

    async fn begin(&self, need: Permission) -> Result<Permit, Failure> {
        self.connection.begin_on(&self.access, need, || self.patient_ref.key_before_lookup()).await
    }
}

/// Reads the patient's current state. The read is audited.
pub(crate) async fn state(
    service: &Service,
    access: &AccessRights,
    patient_ref: &PatientRef,
) -> Result<(EntityId, Box<PatientState>), Failure> {
    let work = async |patient: EntityId| {
        let read = Command::Read(Read::State);
        let reply = service.query_entity::<Patient>(&access.caller, patient.clone(), read).await?;
        if let Reply::State(state) = reply {
            Ok((patient, state))
        } else {
            Err(Failure::unexpected())
        }
    };
    patient_ref.with_patient(service, &access.caller, AuditAction::Read, work).await
}

async fn explain(
    service: &Service,
    caller: &Caller,
    patient_ref: &PatientRef,
    model: &str,
    as_of: Option<Timestamp>,
) -> Result<Vec<Explanation>, Failure> {
    let model = match model {
        "" => None,
        label => {
            let known = ScoreModel::ALL.iter().copied().find(|model| model.label() == label);
            let reason = "the model is not available on this node";
            Some(known.ok_or_else(|| Failure::new(ErrorCode::BadRequest, reason))?)
        }
    };
    let read = Command::Read(Read::Explain { model, as_of });
    let work = |patient| service.query_entity::<Patient>(caller, patient, read);
    let reply = patient_ref.with_patient(service, caller, AuditAction::Read, work).await?;
    if let Reply::Explained(found) = reply { Ok(found) } else { Err(Failure::unexpected()) }
}

impl patient::Server for PatientServer {
    async fn observe(
        self: Rc<Self>,
        params: patient::ObserveParams,
        mut results: patient::ObserveResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Write).await?;
        let service = &self.connection.service;
        service.gateway.runtime.check_admission(Urgency::Bulk).map_err(Failure::from)?;
        let params = params.get()?;
        let command_id = params.get_command_id()?.to_str().map_err(Failure::from)?;
        let taken = observe::parse_observation(
            service,
            &self.access,
            params.get_observation()?,
            command_id,
        );
        let work = observe::observe(service, &self.access, &self.patient_ref, taken);
        let done = service.with_deadline(params.get_deadline_ms(), work).await?;
        done.write(results.get().init_receipt());
        Ok(())
    }

    async fn state(
        self: Rc<Self>,
        params: patient::StateParams,
        mut results: patient::StateResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let params = params.get()?;
        let fields =
            self.access.resolve_fields(Fields::read(params.get_fields()?)?, Fields::of(ALL))?;
        let service = &self.connection.service;
        let read = state(service, &self.access, &self.patient_ref);
        let (patient, state) = service.with_deadline(params.get_deadline_ms(), read).await?;
        let now = service.gateway.runtime.now();
        to_wire::state(results.get().init_state(), &patient, &state, fields, now);
        Ok(())
    }

    async fn timeline(
        self: Rc<Self>,
        params: patient::TimelineParams,
        mut results: patient::TimelineResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::See(Field::Timeline)).await?;
        let params = params.get()?;
        let wanted = history::TimelineQuery::read(
            params.get_window()?,
            params.get_limit(),
            params.get_cursor()?,
        )?;
        let service = &self.connection.service;
        let caller = &self.access.caller;
        let page = async |patient| history::page(service, caller, &patient, &wanted).await;
        let work = self.patient_ref.with_patient(service, caller, AuditAction::Read, page);
        let page = service.with_deadline(params.get_deadline_ms(), work).await?;
        let mut results = results.get();
        if let Some(next) = &page.next {
            results.set_next(next);
        }
        let mut list = results.init_items(to_wire::count(page.items.len()));
        for (place, item) in (0..).zip(&page.items) {
            timeline::write(list.reborrow().get(place), item);
        }
        Ok(())
    }

    async fn explain(
        self: Rc<Self>,
        params: patient::ExplainParams,
        mut results: patient::ExplainResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::See(Field::Explanations)).await?;
        let params = params.get()?;
        let service = &self.connection.service;
        let as_of = optional_time("asOfUnixMicros", params.get_as_of_unix_micros())?;
        let model = params.get_model()?.to_str().map_err(Failure::from)?;
        let work = explain(service, &self.access.caller, &self.patient_ref, model, as_of);
        let explanations = service.with_deadline(params.get_deadline_ms(), work).await?;
        let mut list = results.get().init_explanations(to_wire::count(explanations.len()));
        for (place, one) in (0..).zip(&explanations) {
            to_wire::explanation(list.reborrow().get(place), one);
        }
        Ok(())
    }

    async fn subscribe(
        self: Rc<Self>,
        params: patient::SubscribeParams,
        mut results: patient::SubscribeResults,
    ) -> Result<(), capnp::Error> {
        let need = Permission::See(Field::Timeline);
        let _call = self.begin(need).await?;
        let permit = self.connection.subscription()?;
        let params = params.get()?;
        let start = StartPosition::read(params.get_start()?)?;
        let service = &self.connection.service;
        let caller = (*self.access.caller).clone();
        let open = async {
            let patient = self.patient_ref.patient(service, &caller, AuditAction::Read).await?;
            PatientSource::open(Arc::clone(service), caller.clone(), patient, start).await
        };
        let source = service.with_deadline(0, open).await?;
        let handle =
            subscribe::start(permit, self.access.clone(), need, source, params.get_subscriber()?);
        results.get().set_subscription(handle);
        Ok(())
    }

    async fn restrict(
        self: Rc<Self>,
        params: patient::RestrictParams,
        mut results: patient::RestrictResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let (access, revocation) = self.access.restrict(params.get()?.get_restrictions()?)?;
        let server = Self::new(&self.connection, access, self.patient_ref.clone())?;
        let mut results = results.get();
        results.set_patient(capnp_rpc::new_client(server));
        results.set_revoker(capnp_rpc::new_client(RevokerServer(revocation)));
        Ok(())
    }
}
