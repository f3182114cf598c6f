//! The kinds of data directory and the names of their subfolders. See `folder` for inspecting a
//! directory.

use std::fmt;

/// The folder of the store within a data directory.
pub const STORE_FOLDER: &str = "store";
/// The folder that a node without its own store uses as its lock.
pub(crate) const LOCK_FOLDER: &str = "client";

/// The kind of a data directory.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum DirectoryKind {
    /// Nothing has been written here yet.
    #[default]
    Fresh,
    /// A store with patient records, used by one node or served to several.
    Store,
    /// Only the audit signing key, as on a node that has yet to join a cluster.
    Keys,
    /// The directory of a node whose store is elsewhere.
    Client,
    /// The directory of a cluster member whose store is elsewhere.
    Member {
        /// The cluster's id.
        cluster: String,
        /// The node's id; 0 until it is admitted.
        node: u64,
        /// Whether the node has left the cluster permanently.
        has_left: bool,
    },
}

impl fmt::Display for DirectoryKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fresh => formatter.write_str("an empty folder: no node has run here yet"),
            Self::Store => formatter.write_str("a store with its audit logs"),
            Self::Keys => formatter.write_str(
                "the audit key of a node that is to join a cluster; there is no store here",
            ),
            Self::Client => formatter.write_str("a node whose data are in a store elsewhere"),
            Self::Member { node: 0, .. } => formatter
                .write_str("a node that requested to join a cluster and has not been admitted yet"),
            Self::Member { cluster, node, has_left } => {
                let left = if *has_left { ", which it left permanently" } else { "" };
                write!(formatter, "node {node} of cluster {cluster}{left}; its data are in the ")?;
                formatter.write_str("cluster's store: check and back up that, too")
            }
        }
    }
}
