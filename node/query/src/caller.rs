//! The caller of a live query.

use std::net::IpAddr;
use std::sync::Arc;

use actors_core::Authority;
use actors_runtime::{AccessRequest, PageView};
use schema_types::ids::{CommandId, PrincipalId, SourceId};

/// The caller of a query, as recorded in the audit log.
#[derive(Debug, Clone)]
pub struct QueryCaller {
    /// The caller's principal.
    pub principal: PrincipalId,
    /// Purpose of use (HL7 v3 PurposeOfUse code).
    pub purpose: String,
    /// The interface through which the query arrived, for example `api` or `rpc`.
    pub source: SourceId,
    /// The ID of the request within that source.
    pub command_id: CommandId,
    /// The caller's credentials.
    pub authority: Authority,
    /// The caller's network address.
    pub client: Option<IpAddr>,
    /// The page that the caller has open, if any. Related queries from one page view are audited
    /// together (AUD-1).
    pub view: Option<Arc<PageView>>,
}

impl QueryCaller {
    pub(crate) fn access_request(&self) -> AccessRequest<'_> {
        let Self { principal, authority, purpose, .. } = self;
        AccessRequest { principal, authority, purpose }
    }
}
