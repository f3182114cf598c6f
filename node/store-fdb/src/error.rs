//! Errors from opening a store. Reads and commits use the errors of the store interface. No message
//! contains a key or a value (PHI-1).

/// An error from opening a store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FdbError {
    /// The program was built without the client.
    #[error("this program was built without FoundationDB: build it with the feature `fdb`")]
    NotBuilt,
    /// The client library is not installed, or is not on the search path.
    #[error(
        "the FoundationDB client library cannot be loaded: {reason}; install the package \
         foundationdb-clients {release} or name the library in FDB_LOCAL_CLIENT_LIBRARY_PATH"
    )]
    ClientLibraryMissing {
        /// The loader's error message.
        reason: String,
        /// The required release.
        release: &'static str,
    },
    /// The client library is too old.
    #[error(
        "the FoundationDB client library supports API versions up to {found}, but {needed} is \
         required"
    )]
    ClientLibraryTooOld {
        /// The highest API version that the library supports.
        found: i32,
        /// The API version that this adapter uses.
        needed: i32,
    },
    /// A setting is invalid.
    #[error("configuration of the FoundationDB store: {reason}")]
    Config {
        /// A description of the problem.
        reason: String,
    },
    /// The client library reported an error, for example because the cluster file cannot be parsed.
    #[error("the FoundationDB client reported an error: {reason}")]
    Client {
        /// The client's error message.
        reason: String,
    },
    /// The client's network thread was stopped, and it can only run once per process.
    #[error("the FoundationDB client of this process was stopped and cannot be started again")]
    NetworkStopped,
    /// The cluster does not respond.
    #[error("the FoundationDB cluster could not be reached within {waited_ms} ms: {reason}")]
    Unreachable {
        /// The time spent trying, in milliseconds.
        waited_ms: u64,
        /// The last error.
        reason: String,
    },
    /// The keys of the store are used by something else.
    #[error("the keys of this store are in use by something else: {reason}")]
    Foreign {
        /// A description of the data found.
        reason: String,
    },
}
