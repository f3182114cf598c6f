//! The peer of a connection, which the listener attaches to each request. `node_http::server` maps
//! it to an account or a system.

use std::net::IpAddr;

use axum::extract::ConnectInfo;
use axum::http::Extensions;
use schema_env::net::AuthenticatedPeerName;

/// The peer of a connection.
#[derive(Debug, Clone, Default)]
pub struct HttpPeer {
    /// The peer's authenticated name, if any.
    pub name: Option<AuthenticatedPeerName>,
    /// The peer's network address.
    pub client: Option<IpAddr>,
}

/// Returns the network address that a request came from.
pub fn client_of(extensions: &Extensions) -> Option<IpAddr> {
    extensions.get::<ConnectInfo<HttpPeer>>()?.0.client
}

/// Returns the name in the client certificate.
pub fn certificate_of(extensions: &Extensions) -> Option<&String> {
    extensions.get::<ConnectInfo<HttpPeer>>()?.0.name.as_ref()?.get()
}
