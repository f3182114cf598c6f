//! Revocation and key validation, shared by the RPC capabilities.

use std::rc::Rc;

use schema_wire::rpc_capnp::revoker;

use crate::access::Revocation;
use crate::failure::Failure;
use crate::limits::TEXT_BYTES_MAX;

/// Revokes an issued capability.
pub(crate) struct RevokerServer(pub(crate) Revocation);

impl revoker::Server for RevokerServer {
    async fn revoke(
        self: Rc<Self>,
        _: revoker::RevokeParams,
        _: revoker::RevokeResults,
    ) -> Result<(), capnp::Error> {
        self.0.revoke();
        Ok(())
    }
}

/// Reads the key of an entity.
pub(crate) fn key(text: capnp::Result<capnp::text::Reader<'_>>) -> Result<&str, Failure> {
    let key = text?.to_str()?;
    if key.is_empty() || key.len() > TEXT_BYTES_MAX {
        return Err(Failure::bad_request("a key must be 1 to 512 bytes long"));
    }
    Ok(key)
}
