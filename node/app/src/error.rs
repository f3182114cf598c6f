//! Why a node does not start or run on, with stable codes for the operator.

use actors_runtime::SubmitError;
use node_bucket::BucketError;
use node_env::DiskError;
use node_store_embedded::OpenError;
use node_store_fdb::FdbError;
use node_store_remote::{ConnectError, IncarnationError};
use node_store_sealed::{RootError, SealError};
use schema_types::error_code::ErrorCode;

use crate::layout::DirectoryKind;

/// Why a node does not start or run on.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The store does not open.
    #[error(transparent)]
    Store(#[from] OpenError),
    /// Stored data contradict themselves, or the store cannot be used.
    #[error(transparent)]
    Runtime(#[from] SubmitError),
    /// The store's keys do not open it.
    #[error(transparent)]
    Sealed(#[from] SealError),
    /// A file of the data directory beside the store.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A listening address is taken.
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
        /// What the system said.
        reason: String,
    },
    /// The served store is not there, or does not want this node.
    #[error(transparent)]
    RemoteStore(#[from] ConnectError),
    /// FoundationDB cannot be used.
    #[error(transparent)]
    Fdb(#[from] FdbError),
    /// The file that counts the starts of this node cannot be used.
    #[error(transparent)]
    Starts(#[from] IncarnationError),
    /// The node does not come into its cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// Certificates, directory or policies cannot be used.
    #[error("security: {reason}")]
    Security {
        /// What is wrong, without secrets.
        reason: String,
    },
    /// A backup is not one, or not as it was written.
    #[error("backup: {reason}")]
    Backup {
        /// What is wrong.
        reason: String,
    },
    /// All keys were changed after a backup was made.
    #[error(
        "the present keys do not open this backup: all were changed since it was made, and it \
         opens with the root key of its time"
    )]
    KeysChanged,
    /// The request needs a store, and there is none.
    #[error("there is no store here: {folder}")]
    NoStore {
        /// What is there instead.
        folder: DirectoryKind,
    },
    /// The signing key file is not one.
    #[error("audit signing key is damaged")]
    SigningKey,
    /// The object store that the configuration names cannot be used.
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

/// Why a node does not come into its cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// The file that says who the node is cannot be read.
    #[error("cluster.json of the data directory is damaged: {reason}")]
    Identity {
        /// What is wrong.
        reason: String,
    },
    /// No cluster is configured.
    #[error("the configuration names no cluster")]
    NotConfigured,
    /// Nobody let the node in.
    #[error("the cluster did not let this node in: {reason}")]
    NotLetIn {
        /// What was said.
        reason: String,
    },
    /// The store holds shards of another plan.
    #[error("a cluster cannot be formed over this store: {reason}")]
    StoreInUse {
        /// What is in it.
        reason: String,
    },
    /// The control plane does not start.
    #[error("the control plane does not start: {reason}")]
    ControlPlane {
        /// Why.
        reason: String,
    },
    /// The connections between nodes do not start.
    #[error("the connections between nodes do not start: {reason}")]
    Peers {
        /// Why.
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
