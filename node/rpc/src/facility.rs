//! The RPC capability for one facility: its census and beds.

use std::rc::Rc;

use actors_facility::Facility;
use actors_facility::command::{BedBoard, BedEntry, Census, Command, Occupancy, Read, Reply};
use node_gateway::occupants::{OccupantVisibility, bed_board};
use node_gateway::past_census;
use schema_types::facility::BedStatus;
use schema_types::ids::EntityId;
use schema_wire::rpc_capnp as wire;
use schema_wire::rpc_capnp::{Field, facility};

use crate::access::{AccessRights, Permission};
use crate::capability::RevokerServer;
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;
use crate::timestamps::optional_time;
use crate::to_wire;

const NEED: Permission = Permission::See(Field::Stays);

/// The server of a facility capability.
pub(crate) struct FacilityServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    facility: EntityId,
    _permit: Permit,
}

impl FacilityServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
        facility: EntityId,
    ) -> Result<Self, Failure> {
        let permit = connection.capability()?;
        Ok(Self { connection: Rc::clone(connection), access, facility, _permit: permit })
    }

    async fn ask(&self, read: Read, deadline_ms: u32) -> Result<Reply, Failure> {
        let service = &self.connection.service;
        let (facility, question) = (self.facility.clone(), Command::Read(read.clone()));
        let work = async {
            let reply =
                service.query_entity::<Facility>(&self.access.caller, facility, question).await?;
            Ok(past_census::complete(&service.gateway, &self.facility, &read, reply).await?)
        };
        service.with_deadline(deadline_ms, work).await
    }
}

fn status(entry: &BedEntry) -> &'static str {
    match &entry.occupancy {
        Occupancy::Occupied(_) => "occupied",
        Occupancy::Conflict(_) => "conflict",
        Occupancy::Free(BedStatus::Ready) => "ready",
        Occupancy::Free(BedStatus::Reserved) => "reserved",
        Occupancy::Free(BedStatus::Dirty) => "dirty",
        Occupancy::Free(BedStatus::Cleaning) => "cleaning",
        Occupancy::Free(BedStatus::Blocked) => "blocked",
        Occupancy::Free(BedStatus::Closed) => "closed",
    }
}

fn beds(
    board: &BedBoard,
    unnamed: &OccupantVisibility,
    mut list: capnp::struct_list::Builder<'_, wire::bed::Owned>,
) {
    for (place, (key, entry)) in (0..).zip(&board.beds) {
        let mut bed = list.reborrow().get(place);
        bed.set_ward(&key.ward[..]);
        bed.set_room(&key.room[..]);
        bed.set_bed(&key.bed[..]);
        bed.set_status(status(entry));
        let occupants = match &entry.occupancy {
            Occupancy::Free(_) => &[],
            Occupancy::Occupied(occupant) => std::slice::from_ref(occupant),
            Occupancy::Conflict(occupants) => &occupants[..],
        };
        let mut patients = bed.init_patients(to_wire::count(occupants.len()));
        for (place, occupant) in (0..).zip(occupants) {
            let key = if unnamed.names(occupant) { occupant.patient.key() } else { "" };
            patients.set(place, key);
        }
    }
}

impl facility::Server for FacilityServer {
    async fn census(
        self: Rc<Self>,
        params: facility::CensusParams,
        mut results: facility::CensusResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.connection.begin_on(&self.access, NEED, || self.facility.clone()).await?;
        let params = params.get()?;
        let at = optional_time("atUnixMicros", params.get_at_unix_micros())?;
        let asked = self.ask(Read::Census { at }, params.get_deadline_ms()).await?;
        let Reply::Census(Census { occupied, .. }) = asked else {
            return Err(Failure::unexpected().into());
        };
        let mut wards = results.get().init_wards(to_wire::count(occupied.len()));
        for (place, (ward, count)) in (0..).zip(&occupied) {
            let mut output = wards.reborrow().get(place);
            output.set_ward(&ward[..]);
            output.set_occupied(*count);
        }
        Ok(())
    }

    async fn beds(
        self: Rc<Self>,
        params: facility::BedsParams,
        mut results: facility::BedsResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.connection.begin_on(&self.access, NEED, || self.facility.clone()).await?;
        let (service, caller) = (&self.connection.service, &self.access.caller);
        let work = async {
            let board = bed_board(&service.gateway, caller, "rpc", &self.facility).await;
            board.map_err(Failure::from)
        };
        let deadline_ms = params.get()?.get_deadline_ms();
        let (board, unnamed) = service.with_deadline(deadline_ms, work).await?.into_inner();
        beds(&board, &unnamed, results.get().init_beds(to_wire::count(board.beds.len())));
        Ok(())
    }

    async fn restrict(
        self: Rc<Self>,
        params: facility::RestrictParams,
        mut results: facility::RestrictResults,
    ) -> Result<(), capnp::Error> {
        let _call = self
            .connection
            .begin_on(&self.access, Permission::Life, || self.facility.clone())
            .await?;
        let (access, revocation) = self.access.restrict(params.get()?.get_restrictions()?)?;
        let server = Self::new(&self.connection, access, self.facility.clone())?;
        let mut results = results.get();
        results.set_facility(capnp_rpc::new_client(server));
        results.set_revoker(capnp_rpc::new_client(RevokerServer(revocation)));
        Ok(())
    }
}
