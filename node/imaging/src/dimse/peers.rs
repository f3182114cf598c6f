//! DICOM peers: which may connect, their addresses and the accounts that they act as.

use std::net::IpAddr;

use node_gateway::context::{Caller, Gateway};
use schema_env::net::AuthenticatedPeerName;
use schema_types::error_code::ErrorCode;

/// The purpose of use under which images are stored and read.
const PURPOSE: &str = "TREAT";

/// A remote DICOM system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peer {
    /// The peer's AE title.
    pub title: String,
    /// The `host:port` at which the peer receives instances and reports, or empty if it has none.
    pub address: String,
    /// The addresses from which the peer may connect. Empty allows any address.
    pub calls_from: Vec<IpAddr>,
    /// The account that the peer acts as. If empty, only its certificate can identify it.
    pub account: String,
    /// The default issuer of the Patient ID, used if an instance specifies none. May be empty.
    pub issuer: String,
}

/// The configured peers and this node's AE title.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peers {
    /// This node's AE title.
    pub title: String,
    /// The configured peers.
    pub known: Vec<Peer>,
    /// Whether the called AE title must match this node's title.
    pub checks_title: bool,
}

/// An authenticated peer.
#[derive(Clone)]
pub(super) struct AuthenticatedPeer {
    pub(super) caller: Caller,
    pub(super) gateway: Gateway,
    pub(super) issuer: String,
}

/// The reason why a peer was denied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PeerDenied(pub(super) ErrorCode);

impl Peers {
    /// Returns the peer with this AE title.
    #[must_use]
    pub fn named(&self, title: &str) -> Option<&Peer> {
        self.known.iter().find(|peer| peer.title == title.trim())
    }

    /// Authenticates a peer. Development nodes accept unknown peers. Other nodes identify the peer
    /// by its certificate, or by its configured AE title and address.
    pub(super) fn admit(
        &self,
        gateway: &Gateway,
        title: &str,
        address: Option<IpAddr>,
        proven: Option<&AuthenticatedPeerName>,
    ) -> Result<AuthenticatedPeer, PeerDenied> {
        let peer = self.named(title);
        let issuer = peer.map(|peer| peer.issuer.clone()).unwrap_or_default();
        let comes_from_there = |peer: &&Peer| {
            peer.calls_from.is_empty() || address.is_some_and(|at| peer.calls_from.contains(&at))
        };
        let Some(security) = &gateway.security else {
            if peer.is_some_and(|peer| !comes_from_there(&peer)) {
                return Err(PeerDenied(ErrorCode::NotAuthenticated));
            }
            let caller = Caller::unproven(format!("dicom:{title}"), PURPOSE).from(address);
            return Ok(AuthenticatedPeer { caller, gateway: gateway.clone(), issuer });
        };
        let proven = proven.and_then(|name| name.get()).map(String::as_str);
        let account = proven.or_else(|| {
            // Without a certificate, an AE title alone is not sufficient: the address must match
            // too.
            let peer = peer.filter(|peer| !peer.calls_from.is_empty()).filter(comes_from_there)?;
            Some(peer.account.as_str()).filter(|account| !account.is_empty())
        });
        let account = account.ok_or(PeerDenied(ErrorCode::NotAuthenticated))?;
        let identity = security
            .authenticate_certificate(account)
            .map_err(|refusal| PeerDenied(refusal.code()))?;
        let caller = Caller::authenticated(&identity, PURPOSE).from(address);
        let gateway = if gateway.tenant == identity.grant.tenant {
            gateway.clone()
        } else {
            gateway.of_tenant(&identity.grant.tenant)
        };
        Ok(AuthenticatedPeer { caller, gateway, issuer })
    }
}
