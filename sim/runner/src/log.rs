//! Formats the log output of simulated nodes, with the simulated time and host.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

use crate::interpose;

static TEXT: Mutex<Vec<u8>> = Mutex::new(Vec::new());
/// Maximum amount of log text retained, in bytes.
const TEXT_BYTES_MAX: usize = 8 << 20;
/// The verbose log filter. It limits noisy targets that would fill the log before the run ends.
const VERBOSE_FILTER: &str =
    "debug,openraft=info,ractor=info,ractor_cluster=info,node_store_remote=info";

struct LogSink;

impl std::io::Write for LogSink {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let mut text = TEXT.lock().unwrap_or_else(PoisonError::into_inner);
        if text.len() < TEXT_BYTES_MAX {
            text.extend_from_slice(bytes);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Formats the simulated time in milliseconds and the host.
struct WorldTimeAndHost;

impl FormatTime for WorldTimeAndHost {
    fn format_time(&self, line: &mut Writer<'_>) -> fmt::Result {
        let milliseconds = interpose::now_micros() / 1_000;
        write!(line, "{milliseconds:>6} ms host {:>2}", sim_world::host::current_host())
    }
}

/// Captures this process's log output: the node's full debug log if `all` is set, otherwise only
/// warnings and errors.
pub(crate) fn install_subscriber(all: bool) {
    let filter = EnvFilter::new(if all { VERBOSE_FILTER } else { "warn" });
    let subscriber = tracing_subscriber::fmt()
        .with_timer(WorldTimeAndHost)
        .with_ansi(false)
        .with_env_filter(filter)
        .with_writer(|| LogSink)
        .finish();
    // Ignore the error, which occurs only in tests, where a subscriber may already be installed.
    drop(tracing::subscriber::set_global_default(subscriber));
}

/// Appends text that did not come from a node.
pub(crate) fn add(line: &str) {
    TEXT.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(line.as_bytes());
}

/// Returns the log captured so far.
pub(crate) fn text() -> String {
    let text = TEXT.lock().unwrap_or_else(PoisonError::into_inner);
    String::from_utf8_lossy(&text).into_owned()
}
