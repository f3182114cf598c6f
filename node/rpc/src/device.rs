//! The RPC capability for one device.

use std::rc::Rc;

use node_gateway::disclosure::devices::{self, VisibleDevice};
use schema_types::ids::EntityId;
use schema_wire::rpc_capnp::{Field, device};

use crate::access::{AccessRights, Permission};
use crate::capability::RevokerServer;
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;

/// The server of a device capability.
pub(crate) struct DeviceServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    device: EntityId,
    _permit: Permit,
}

impl DeviceServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
        device: EntityId,
    ) -> Result<Self, Failure> {
        let permit = connection.capability()?;
        Ok(Self { connection: Rc::clone(connection), access, device, _permit: permit })
    }
}

impl device::Server for DeviceServer {
    async fn state(
        self: Rc<Self>,
        params: device::StateParams,
        mut results: device::StateResults,
    ) -> Result<(), capnp::Error> {
        let _call = self
            .connection
            .begin_on(&self.access, Permission::See(Field::Devices), || self.device.clone())
            .await?;
        let service = &self.connection.service;
        let work = async {
            Ok(Box::pin(devices::device(
                &service.gateway,
                &self.access.caller,
                "rpc",
                &self.device,
            ))
            .await?)
        };
        let visible = service.with_deadline(params.get()?.get_deadline_ms(), work).await?;
        let VisibleDevice { state, withheld_since } = visible.into_inner();
        let mut output = results.get().init_state();
        output.set_key(self.device.key());
        if let Some((patient, since)) = &state.association {
            output.set_patient(patient.key());
            output.set_since_unix_micros(since.unix_micros());
        }
        if let Some(since) = withheld_since {
            output.set_since_unix_micros(since.unix_micros());
        }
        output.set_is_silent(state.silent_since.is_some());
        output.set_battery_percent(state.battery_percent.map_or(-1, i16::from));
        output.set_clock_offset_micros(state.clock_offset_micros);
        Ok(())
    }

    async fn restrict(
        self: Rc<Self>,
        params: device::RestrictParams,
        mut results: device::RestrictResults,
    ) -> Result<(), capnp::Error> {
        let _call = self
            .connection
            .begin_on(&self.access, Permission::Life, || self.device.clone())
            .await?;
        let (access, revocation) = self.access.restrict(params.get()?.get_restrictions()?)?;
        let server = Self::new(&self.connection, access, self.device.clone())?;
        let mut results = results.get();
        results.set_device(capnp_rpc::new_client(server));
        results.set_revoker(capnp_rpc::new_client(RevokerServer(revocation)));
        Ok(())
    }
}
