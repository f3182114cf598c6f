//! The bootstrap capability: the calls that a connection can make before login.

use std::rc::Rc;

use node_gateway::context::Caller;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_wire::rpc_capnp as wire;
use schema_wire::rpc_capnp::gateway;

use crate::access::{AccessRights, Lease};
use crate::auth::{Credentials, Token};
use crate::connection::RpcConnection;
use crate::failure::Failure;
use crate::service::Counters;
use crate::session::SessionServer;

/// Incremented whenever something is added to `rpc.capnp`.
const API_VERSION: u32 = 1;
/// The audit operation name of a login.
const OPERATION: &str = "rpc-login";
/// The key of the pseudo-facility under which logins are audited.
const DESK: &str = "sessions";

/// The bootstrap capability.
pub(crate) struct GatewayServer(pub(crate) Rc<RpcConnection>);

impl gateway::Server for GatewayServer {
    async fn info(
        self: Rc<Self>,
        _: gateway::InfoParams,
        mut results: gateway::InfoResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.0.begin_without_capability()?;
        let mut info = results.get();
        info.set_node(&self.0.service.node[..]);
        info.set_version(env!("CARGO_PKG_VERSION"));
        info.set_api_version(API_VERSION);
        Ok(())
    }

    async fn login(
        self: Rc<Self>,
        params: gateway::LoginParams,
        mut results: gateway::LoginResults,
    ) -> Result<(), capnp::Error> {
        let connection = &self.0;
        let _call = connection.begin_without_capability()?;
        let access = connection.service.with_deadline(0, self.log_in(&params)).await?;
        Counters::add(&connection.service.counters.logins);
        connection.log_in();
        let session = match access.tenant() {
            Some(tenant) => SessionServer::new(&connection.of_tenant(tenant), access)?,
            None => SessionServer::new(connection, access)?,
        };
        results.get().set_session(capnp_rpc::new_client(session));
        Ok(())
    }
}

impl GatewayServer {
    async fn log_in(&self, params: &gateway::LoginParams) -> Result<AccessRights, Failure> {
        let service = &self.0.service;
        let credentials = credentials(params.get()?.get_credentials()?)?;
        let authenticated = service.authenticator.login(&credentials);
        let desk = service.gateway.facility(DESK);
        match authenticated {
            Ok(grants) => {
                let lease = Lease::new(service.limits.session_ms);
                let access = AccessRights::new(
                    grants,
                    self.0.client,
                    lease,
                    service.gateway.security.clone(),
                );
                service
                    .audit(
                        &access.caller,
                        desk,
                        AuditAction::Execute,
                        OPERATION,
                        AuditOutcome::Done,
                    )
                    .await?;
                Ok(access)
            }
            Err(failure) => {
                let principal: String = credentials.claimed_principal().chars().take(64).collect();
                let purpose: String = credentials.purpose().chars().take(16).collect();
                let caller = Caller::unproven(principal, purpose).from(self.0.client);
                Err(service
                    .audit_rejection(&caller, desk, AuditAction::Execute, OPERATION, failure)
                    .await)
            }
        }
    }
}

fn credentials(reader: wire::credentials::Reader<'_>) -> Result<Credentials, Failure> {
    use wire::credentials::Which;
    match reader.which()? {
        Which::Unset(()) => Err(Failure::new(ErrorCode::LoginRefused, "credentials are missing")),
        Which::Development(development) => Ok(Credentials::Development {
            principal: development.get_principal()?.to_str()?.to_owned(),
            purpose: development.get_purpose()?.to_str()?.to_owned(),
        }),
        Which::Bearer(bearer) => Ok(Credentials::Bearer {
            token: Token(bearer.get_token()?.to_str()?.to_owned()),
            purpose: bearer.get_purpose()?.to_str()?.to_owned(),
        }),
    }
}
