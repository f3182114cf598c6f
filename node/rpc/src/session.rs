//! RPC sessions. A session issues object capabilities, accepts batches, and can be attenuated,
//! renewed and closed.

use std::collections::BTreeMap;
use std::rc::Rc;

use futures::future::join_all;
use schema_wire::rpc_capnp::{Field, patient_observation, session};

use crate::access::{AccessRights, Fields, Permission, Revocation};
use crate::admin::AdminServer;
use crate::alerts::AlertsServer;
use crate::capability::{RevokerServer, key};
use crate::cohort::CohortServer;
use crate::connection::{Permit, RpcConnection};
use crate::device::DeviceServer;
use crate::facility::FacilityServer;
use crate::failure::Failure;
use crate::limits::BATCH_ITEMS_MAX;
use crate::patient::{self, PatientServer};
use crate::patient_ref::PatientRef;
use crate::stream::StreamServer;
use crate::{observe, to_wire};

/// The fields that `readMany` returns by default.
const DEFAULT_BATCH_FIELDS: [Field; 3] = [Field::Vitals, Field::Scores, Field::Alerts];

/// A session of one principal.
pub(crate) struct SessionServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    /// Revokes this session and every capability derived from it.
    revocation: Revocation,
    _permit: Permit,
}

impl SessionServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
    ) -> Result<Self, Failure> {
        let (access, revocation) = access.derive();
        let permit = connection.capability()?;
        Ok(Self { connection: Rc::clone(connection), access, revocation, _permit: permit })
    }

    async fn begin(&self, need: Permission) -> Result<Permit, Failure> {
        self.connection.begin(&self.access, need).await
    }

    /// Parses a batch item. The outer result is an error if the item has no valid patient key.
    fn parse_batch_item(
        &self,
        item: patient_observation::Reader<'_>,
        people: &mut BTreeMap<String, Rc<PatientRef>>,
    ) -> Result<(Rc<PatientRef>, Result<observe::PendingObservation, Failure>), Failure> {
        let service = &self.connection.service;
        let name = key(item.get_patient())?;
        // Each patient is resolved only once per batch.
        let patient_ref = people
            .entry(name.to_owned())
            .or_insert_with(|| self.connection.patient_ref(name).into());
        let patient_ref = Rc::clone(patient_ref);
        let command_id = item.get_command_id()?.to_str()?;
        let taken =
            observe::parse_observation(service, &self.access, item.get_observation()?, command_id);
        Ok((patient_ref, taken))
    }
}

fn check_batch(length: u32) -> Result<usize, Failure> {
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    if length > BATCH_ITEMS_MAX {
        return Err(Failure::bad_request("a batch must have at most 1024 items"));
    }
    Ok(length)
}

impl session::Server for SessionServer {
    async fn patient(
        self: Rc<Self>,
        params: session::PatientParams,
        mut results: session::PatientResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let patient_ref = self.connection.patient_ref(key(params.get()?.get_key())?);
        let server = PatientServer::new(&self.connection, self.access.clone(), patient_ref)?;
        results.get().set_patient(capnp_rpc::new_client(server));
        Ok(())
    }

    async fn device(
        self: Rc<Self>,
        params: session::DeviceParams,
        mut results: session::DeviceResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let device = self.connection.service.gateway.device(key(params.get()?.get_key())?);
        let server = DeviceServer::new(&self.connection, self.access.clone(), device)?;
        results.get().set_device(capnp_rpc::new_client(server));
        Ok(())
    }

    async fn facility(
        self: Rc<Self>,
        params: session::FacilityParams,
        mut results: session::FacilityResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let facility = self.connection.service.gateway.facility(key(params.get()?.get_key())?);
        let server = FacilityServer::new(&self.connection, self.access.clone(), facility)?;
        results.get().set_facility(capnp_rpc::new_client(server));
        Ok(())
    }

    async fn cohort(
        self: Rc<Self>,
        params: session::CohortParams,
        mut results: session::CohortResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let expression = params.get()?.get_expression()?.to_str()?.to_owned();
        let server = CohortServer::new(&self.connection, self.access.clone(), expression)?;
        results.get().set_cohort(capnp_rpc::new_client(server));
        Ok(())
    }

    async fn alerts(
        self: Rc<Self>,
        _: session::AlertsParams,
        mut results: session::AlertsResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::See(Field::Alerts)).await?;
        let server = AlertsServer::new(&self.connection, self.access.clone())?;
        results.get().set_alerts(capnp_rpc::new_client(server));
        Ok(())
    }

    async fn admin(
        self: Rc<Self>,
        _: session::AdminParams,
        mut results: session::AdminResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Operate).await?;
        let server = AdminServer::new(&self.connection, self.access.clone())?;
        results.get().set_admin(capnp_rpc::new_client(server));
        Ok(())
    }

    /// The items are submitted together; each waits for its own patient only.
    async fn observe_many(
        self: Rc<Self>,
        params: session::ObserveManyParams,
        mut results: session::ObserveManyResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Write).await?;
        let params = params.get()?;
        let items = params.get_items()?;
        let length = check_batch(items.len())?;
        let _room = self.connection.items(length)?;
        let (this, deadline_ms) = (&*self, params.get_deadline_ms());
        let service = &this.connection.service;
        let mut work = Vec::with_capacity(length);
        let mut people = BTreeMap::new();
        for item in items {
            let taken = this.parse_batch_item(item, &mut people);
            work.push(async move {
                let (patient_ref, taken) = taken?;
                let one = observe::observe(service, &this.access, &patient_ref, taken);
                service.with_deadline(deadline_ms, one).await
            });
        }
        let done = join_all(work).await;
        let mut list = results.get().init_results(to_wire::count(done.len()));
        for (place, one) in (0..).zip(&done) {
            let result = list.reborrow().get(place);
            match one {
                Ok(done) => done.write(result.init_receipt()),
                Err(failure) => failure.write(result.init_failure()),
            }
        }
        Ok(())
    }

    async fn observe_stream(
        self: Rc<Self>,
        _: session::ObserveStreamParams,
        mut results: session::ObserveStreamResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Write).await?;
        let server = StreamServer::new(&self.connection, self.access.clone())?;
        results.get().set_stream(capnp_rpc::new_client(server));
        Ok(())
    }

    async fn read_many(
        self: Rc<Self>,
        params: session::ReadManyParams,
        mut results: session::ReadManyResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let params = params.get()?;
        let fields = self.access.resolve_fields(
            Fields::read(params.get_fields()?)?,
            Fields::of(DEFAULT_BATCH_FIELDS),
        )?;
        let patients = params.get_patients()?;
        let length = check_batch(patients.len())?;
        let _room = self.connection.items(length)?;
        let service = &self.connection.service;
        let mut requested: Vec<PatientRef> = Vec::with_capacity(length);
        for patient in patients {
            requested.push(self.connection.patient_ref(key(patient)?));
        }
        let work = requested.iter().map(|patient_ref| {
            let read = patient::state(service, &self.access, patient_ref);
            service.with_deadline(params.get_deadline_ms(), read)
        });
        let read = join_all(work).await;
        let now = service.gateway.runtime.now();
        let mut list = results.get().init_results(to_wire::count(read.len()));
        for (place, one) in (0..).zip(&read) {
            let result = list.reborrow().get(place);
            match one {
                Ok((patient, state)) => {
                    to_wire::state(result.init_state(), patient, state, fields, now);
                }
                Err(failure) => failure.write(result.init_failure()),
            }
        }
        Ok(())
    }

    async fn restrict(
        self: Rc<Self>,
        params: session::RestrictParams,
        mut results: session::RestrictResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let (access, revocation) = self.access.restrict(params.get()?.get_restrictions()?)?;
        let server = Self::new(&self.connection, access)?;
        let mut results = results.get();
        results.set_session(capnp_rpc::new_client(server));
        results.set_revoker(capnp_rpc::new_client(RevokerServer(revocation)));
        Ok(())
    }

    async fn renew(
        self: Rc<Self>,
        _: session::RenewParams,
        mut results: session::RenewResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin(Permission::Life).await?;
        let ms = self.connection.service.limits.session_ms;
        self.access.lease().renew(ms);
        results.get().set_expires_in_ms(ms);
        Ok(())
    }

    async fn close(
        self: Rc<Self>,
        _: session::CloseParams,
        _: session::CloseResults,
    ) -> Result<(), capnp::Error> {
        self.revocation.revoke();
        Ok(())
    }
}
