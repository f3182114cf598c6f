//! Errors that prevent a node from starting or continuing, with stable codes for operators.

use actors_runtime::SubmitError;
use node_bucket::BucketError;
use node_store_embedded::OpenError;
use node_store_fdb::FdbError;
use node_store_remote::{ConnectError, IncarnationError};
use node_store_sealed::{RootError, SealError};
use schema_env::DiskError;
use schema_types::error_code::ErrorCode;

use crate::layout::DirectoryKind;

/// An error that prevents a node from starting or continuing.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The store cannot be opened.
    #[error(transparent)]
    Store(#[from] OpenError),
    /// The stored data is inconsistent, or the store cannot be used.
    #[error(transparent)]
    Runtime(#[from] SubmitError),
    /// The store cannot be decrypted with its keys.
    #[error(transparent)]
    Sealed(#[from] SealError),
    /// An I/O error on a file in the data directory outside the store.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A listen address is already in use.
    #[error("address {address} is in use")]
    AddressInUse {
        /// The address.
        address: String,
    },
    /// A listening address cannot be used.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// The address.
        address: String,
        /// The operating system's error message.
        reason: String,
    },
    /// The remote store is unreachable or rejects this node.
    #[error(transparent)]
    RemoteStore(#[from] ConnectError),
    /// FoundationDB cannot be used.
    #[error(transparent)]
    Fdb(#[from] FdbError),
    /// The file that counts the starts of this node cannot be used.
    #[error(transparent)]
    Starts(#[from] IncarnationError),
    /// The node cannot form or join its cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The certificates, identity directory or policies cannot be used.
    #[error("security: {reason}")]
    Security {
        /// A description of the problem. Contains no secrets.
        reason: String,
    },
    /// A backup is invalid or corrupt.
    #[error("backup: {reason}")]
    Backup {
        /// A description of the problem.
        reason: String,
    },
    /// All keys were rotated after the backup was made.
    #[error(
        "the current keys do not open this backup: all keys were rotated after it was made, so it \
         needs the root key from that time"
    )]
    KeysChanged,
    /// The operation needs a store, but the directory has none.
    #[error("there is no store here: {folder}")]
    NoStore {
        /// The kind of directory that was found.
        folder: DirectoryKind,
    },
    /// The signing key file is corrupt.
    #[error("audit signing key is corrupt")]
    SigningKey,
    /// The configured object store cannot be used.
    #[error(transparent)]
    ObjectStore(#[from] BucketError),
    /// Images cannot be read or written.
    #[error(transparent)]
    Images(#[from] node_imaging::objects::ObjectError),
}

impl NodeError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Store(error) => open_code(error),
            Self::Runtime(error) => error.code(),
            Self::Sealed(error) => seal_code(error),
            Self::KeysChanged => ErrorCode::KeysRefused,
            Self::Disk(error) => disk_code(error),
            Self::AddressInUse { .. } => ErrorCode::AddressInUse,
            Self::Listen { .. } | Self::NoStore { .. } => ErrorCode::BadRequest,
            Self::RemoteStore(_) => ErrorCode::StoreStopped,
            Self::Fdb(error) => fdb_code(error),
            Self::Starts(IncarnationError::Disk(error)) => disk_code(error),
            Self::Cluster(error) => error.code(),
            Self::ObjectStore(error) => error.code(),
            Self::Images(error) => error.code(),
            Self::Security { .. } => ErrorCode::TransportSecurityRequired,
            Self::SigningKey
            | Self::Backup { .. }
            | Self::Starts(IncarnationError::Damaged { .. }) => ErrorCode::DataDamaged,
        }
    }
}

/// An error that prevents a node from forming or joining its cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// The node's identity file cannot be read.
    #[error("cluster.json in the data directory is corrupt: {reason}")]
    Identity {
        /// A description of the problem.
        reason: String,
    },
    /// No cluster is configured.
    #[error("the configuration names no cluster")]
    NotConfigured,
    /// The join request failed.
    #[error("this node could not join the cluster: {reason}")]
    NotLetIn {
        /// The error of the join request.
        reason: String,
    },
    /// The store contains shards that belong to another cluster.
    #[error("a cluster cannot be formed over this store: {reason}")]
    StoreInUse {
        /// A description of the store's state.
        reason: String,
    },
    /// The control plane failed to start.
    #[error("the control plane failed to start: {reason}")]
    ControlPlane {
        /// The underlying error.
        reason: String,
    },
    /// The network between nodes failed to start.
    #[error("the network between nodes failed to start: {reason}")]
    Peers {
        /// The underlying error.
        reason: String,
    },
}

impl ClusterError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Identity { .. } | Self::ControlPlane { .. } => ErrorCode::DataDamaged,
            Self::NotLetIn { .. } | Self::StoreInUse { .. } => ErrorCode::ClusterRefused,
            Self::Peers { .. } | Self::NotConfigured => ErrorCode::BadRequest,
        }
    }
}

const fn open_code(error: &OpenError) -> ErrorCode {
    match error {
        OpenError::Locked { .. } => ErrorCode::DataDirectoryInUse,
        OpenError::ReadOnly { .. } => ErrorCode::DataDirectoryReadOnly,
        OpenError::NoSpace { .. } => ErrorCode::DiskFull,
        OpenError::Damaged(_) | OpenError::UnknownFormat { .. } => ErrorCode::DataDamaged,
        OpenError::Sequel(_) => ErrorCode::BackupLog,
        OpenError::Busy => ErrorCode::Overloaded,
        OpenError::Disk(_) | OpenError::Stopped { .. } | OpenError::Spawn(_) => {
            ErrorCode::StoreStopped
        }
    }
}

const fn seal_code(error: &SealError) -> ErrorCode {
    match error {
        SealError::Disk(error) | SealError::Root(RootError::Disk(error)) => disk_code(error),
        SealError::Root(_)
        | SealError::KeyringMissing
        | SealError::KeyringDamaged
        | SealError::KeyringForeign
        | SealError::Plain
        | SealError::Sealed
        | SealError::GenerationsFull => ErrorCode::KeysRefused,
        SealError::Read(_) | SealError::Commit(_) => ErrorCode::StoreStopped,
    }
}

const fn fdb_code(error: &FdbError) -> ErrorCode {
    match error {
        FdbError::NotBuilt
        | FdbError::ClientLibraryMissing { .. }
        | FdbError::ClientLibraryTooOld { .. } => ErrorCode::NotAvailable,
        FdbError::Config { .. } | FdbError::Client { .. } => ErrorCode::BadRequest,
        FdbError::NetworkStopped | FdbError::Unreachable { .. } => ErrorCode::StoreStopped,
        FdbError::Foreign { .. } => ErrorCode::DataDamaged,
    }
}

const fn disk_code(error: &DiskError) -> ErrorCode {
    match error {
        DiskError::NoSpace { .. } => ErrorCode::DiskFull,
        DiskError::Permission { .. } => ErrorCode::DataDirectoryReadOnly,
        DiskError::Locked { .. } => ErrorCode::DataDirectoryInUse,
        DiskError::NotFound { .. } | DiskError::AlreadyExists { .. } | DiskError::Io { .. } => {
            ErrorCode::StoreStopped
        }
    }
}
