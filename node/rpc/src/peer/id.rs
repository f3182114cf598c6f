//! Peer IDs. An ID is a number, which the peer's certificate contains as a DNS name in a fixed
//! format.

use std::fmt;

use schema_types::cluster::NodeId;

/// The prefix of the name in a peer's certificate. It is followed by the ID.
pub const CERTIFICATE_NAME_PREFIX: &str = "medulla-node-";
/// The name in the certificate of the development store's server.
pub const STORE_CERTIFICATE_NAME: &str = "medulla-store";

/// The ID of a node among its peers. IDs are never reused: a node with an empty disk gets a new
/// one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PeerId(u64);

impl PeerId {
    /// Creates an ID from its number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Returns the ID as a number.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.0
    }

    /// Returns the DNS name that this peer's certificate must contain as a subject alternative
    /// name.
    #[must_use]
    pub fn certificate_name(self) -> String {
        format!("{CERTIFICATE_NAME_PREFIX}{}", self.0)
    }

    /// Parses a peer ID from a DNS name, which must have exactly the format that
    /// [`certificate_name`](Self::certificate_name) produces.
    pub(crate) fn from_certificate_name(name: &str) -> Option<Self> {
        let number = name.strip_prefix(CERTIFICATE_NAME_PREFIX)?.parse().ok().map(Self)?;
        (number.certificate_name() == name).then_some(number)
    }
}

impl From<NodeId> for PeerId {
    fn from(node: NodeId) -> Self {
        Self(node.0)
    }
}

impl From<PeerId> for NodeId {
    fn from(peer: PeerId) -> Self {
        Self(peer.0)
    }
}

impl fmt::Display for PeerId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "n{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_names_and_peer_ids_map_one_to_one() {
        for id in [0, 7, u64::MAX].map(PeerId::new) {
            assert_eq!(PeerId::from_certificate_name(&id.certificate_name()), Some(id));
        }
        for other in ["medulla-node-07", "medulla-node-+7", "medulla-node-", "medulla-store", "7"] {
            assert_eq!(PeerId::from_certificate_name(other), None, "{other}");
        }
    }
}
