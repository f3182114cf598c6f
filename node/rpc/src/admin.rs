//! The administrative RPC interface. It exposes no patient data, so calls need no purpose of use
//! and are not audited.

use std::rc::Rc;

use actors_runtime::{StoredShard, stored_shards};
use schema_types::audit::AuditAction;
use schema_wire::rpc_capnp::admin;

use crate::access::{AccessRights, Permission};
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;
use crate::service::Service;
use crate::to_wire;

/// The server for administrative calls.
pub(crate) struct AdminServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    _permit: Permit,
}

impl AdminServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
    ) -> Result<Self, Failure> {
        let permit = connection.capability()?;
        Ok(Self { connection: Rc::clone(connection), access, _permit: permit })
    }

    async fn begin(&self) -> Result<Permit, Failure> {
        let permit = self.connection.begin(&self.access, Permission::Operate).await?;
        self.connection.admit(&self.access, AuditAction::Execute, "cluster").await?;
        Ok(permit)
    }
}

/// Lists the stored shards, omitting those that have been merged into another shard.
async fn shards(service: &Service) -> Result<Vec<StoredShard>, Failure> {
    let snapshot = service.gateway.runtime.snapshot().await?;
    let mut shards = stored_shards(&*snapshot).await?;
    shards.retain(|stored| stored.owner.is_some());
    Ok(shards)
}

fn unsigned(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

impl admin::Server for AdminServer {
    async fn nodes(
        self: Rc<Self>,
        _: admin::NodesParams,
        mut results: admin::NodesResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin().await?;
        let service = &self.connection.service;
        let (patients, devices, facilities) = service.gateway.runtime.resident();
        let mut node = results.get().init_nodes(1).get(0);
        node.set_name(&service.node[..]);
        node.set_version(env!("CARGO_PKG_VERSION"));
        node.set_resident_patients(unsigned(patients));
        node.set_resident_devices(unsigned(devices));
        node.set_resident_facilities(unsigned(facilities));
        Ok(())
    }

    async fn shards(
        self: Rc<Self>,
        _: admin::ShardsParams,
        mut results: admin::ShardsResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin().await?;
        let service = &self.connection.service;
        let shards = service.with_deadline(0, shards(service)).await?;
        let mut list = results.get().init_shards(to_wire::count(shards.len()));
        for (place, stored) in (0..).zip(&shards) {
            let mut output = list.reborrow().get(place);
            output.set_shard(stored.shard);
            output.set_epoch(stored.epoch.0);
            output.set_owner(stored.owner.as_deref().unwrap_or_default());
            output.set_audit_records(stored.audit_records);
        }
        Ok(())
    }

    async fn health(
        self: Rc<Self>,
        _: admin::HealthParams,
        mut results: admin::HealthResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin().await?;
        let stopped = self.connection.service.gateway.runtime.stop_reason();
        let mut health = results.get();
        health.set_is_ready(stopped.is_none());
        health.set_reason(stopped.as_deref().unwrap_or_default());
        Ok(())
    }

    async fn metrics(
        self: Rc<Self>,
        _: admin::MetricsParams,
        mut results: admin::MetricsResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.begin().await?;
        let service = &self.connection.service;
        let of_runtime = service.gateway.runtime.metrics().snapshot();
        let of_runtime = of_runtime.into_iter().map(|(name, value)| (name.to_owned(), value));
        let mut all: Vec<(String, u64)> = of_runtime.collect();
        all.extend(service.counters.snapshot());
        let mut metrics = results.get().init_metrics(to_wire::count(all.len()));
        for (place, (name, value)) in (0..).zip(&all) {
            let mut output = metrics.reborrow().get(place);
            output.set_name(&name[..]);
            output.set_value(*value);
        }
        Ok(())
    }
}
