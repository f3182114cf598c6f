//! The server's counters since startup.

use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! counters {
    ($( $(#[$doc:meta])* $name:ident; )*) => {
        /// The counters of a server since startup.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
        pub struct ServerStats { $( $(#[$doc])* pub $name: u64, )* }

        #[derive(Debug, Default)]
        pub(crate) struct Counters { $( pub(crate) $name: AtomicU64, )* }

        impl Counters {
            pub(crate) fn stats(&self) -> ServerStats {
                ServerStats { $( $name: self.$name.load(Ordering::Relaxed), )* }
            }
        }
    };
}

counters! {
    /// Sessions admitted.
    sessions;
    /// Connections that were rejected or did not use this protocol.
    refused;
    /// Sessions ended because their client reconnected.
    superseded;
    /// Sessions ended because the client was silent or did not read its replies.
    lost;
    /// Sessions ended because of a protocol violation.
    broken;
    /// Commits handed to the store.
    commits;
    /// Commits that failed, including rejected ones.
    commits_failed;
    /// Commits rejected because too many commits or bytes were in flight.
    overloaded;
    /// Commits that completed after their session had ended.
    orphaned;
    /// Snapshots opened.
    snapshots;
    /// Snapshots evicted because their session held too many.
    snapshots_evicted;
    /// Gets and range pages.
    reads;
}

/// Increments a counter.
pub(crate) fn add(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}
