//! Resource use of a process on Linux: CPU time from `/proc/PID/stat` (in ticks of 10 ms) and
//! memory from `/proc/PID/smaps_rollup`. All values are zero on other systems.

use std::fs;

/// The length of a `/proc/PID/stat` tick in microseconds, which is fixed by the kernel ABI.
const TICK_MICROS: u64 = 10_000;

/// The process to inspect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Process {
    /// The current process.
    Own,
    /// The process with this id.
    Other(u32),
}

/// The run state of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The process is running.
    Running,
    /// The process has exited but has not been reaped, or does not exist.
    Ended,
}

impl Process {
    fn path(self, file: &str) -> String {
        match self {
            Self::Own => format!("/proc/self/{file}"),
            Self::Other(id) => format!("/proc/{id}/{file}"),
        }
    }

    /// Returns the user and system CPU time of all threads since the process started, in
    /// microseconds.
    #[must_use]
    pub fn cpu_micros(self) -> u64 {
        fs::read_to_string(self.path("stat")).map_or(0, |text| cpu_micros_in(&text))
    }

    /// Returns the CPU time of the process and its current children, in microseconds.
    #[must_use]
    pub fn cpu_micros_with_children(self) -> u64 {
        let Self::Other(parent) = self else { return self.cpu_micros() };
        let Ok(entries) = fs::read_dir("/proc") else { return self.cpu_micros() };
        let ids = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        let stats = ids.filter_map(|id: u32| fs::read_to_string(format!("/proc/{id}/stat")).ok());
        let children = stats.filter(|stat| parent_in(stat) == Some(parent));
        self.cpu_micros() + children.map(|stat| cpu_micros_in(&stat)).sum::<u64>()
    }

    /// Returns whether the process is still running.
    #[must_use]
    pub fn state(self) -> State {
        let stat = fs::read_to_string(self.path("stat")).unwrap_or_default();
        let fields = stat.rsplit_once(')').map_or("", |(_, fields)| fields);
        match fields.split_whitespace().next() {
            None | Some("Z" | "X") => State::Ended,
            Some(_) => State::Running,
        }
    }

    /// Returns the peak resident memory (`VmHWM`) in bytes, or 0 if the process has exited.
    #[must_use]
    pub fn memory_bytes_max(self) -> u64 {
        let status = fs::read_to_string(self.path("status"));
        status.map_or(0, |text| kilobytes_in(&text, "VmHWM:") * 1_024)
    }

    /// Returns the proportional set size (Pss) of the process, in bytes.
    #[must_use]
    pub fn memory_bytes(self) -> u64 {
        fs::read_to_string(self.path("smaps_rollup")).map_or(0, |text| memory_bytes_in(&text))
    }
}

/// Parses the CPU time from `stat`. The process name may contain any character, so the fields are
/// read after the last closing parenthesis.
fn cpu_micros_in(stat: &str) -> u64 {
    let Some((_, fields)) = stat.rsplit_once(')') else { return 0 };
    // utime and stime are fields 14 and 15. The first field after the name is field 3.
    let ticks = fields.split_whitespace().skip(11).take(2);
    ticks.filter_map(|field| field.parse::<u64>().ok()).sum::<u64>() * TICK_MICROS
}

/// Parses the parent process id, which is the second field after the name.
fn parent_in(stat: &str) -> Option<u32> {
    let (_, fields) = stat.rsplit_once(')')?;
    fields.split_whitespace().nth(1)?.parse().ok()
}

fn memory_bytes_in(rollup: &str) -> u64 {
    kilobytes_in(rollup, "Pss:") * 1_024
}

fn kilobytes_in(text: &str, name: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    line.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_whatever_the_name() {
        let stat = "12 (a) b (c) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0 20 0 9 0 100";
        assert_eq!(cpu_micros_in(stat), 2_000_000);
        assert_eq!((cpu_micros_in(""), parent_in("")), (0, None));
        assert_eq!(parent_in(stat), Some(1));
        let rollup = "00400000-7fff r--p\nRss:    2000 kB\nPss:    1000 kB\nPss_Anon: 7 kB\n";
        assert_eq!(memory_bytes_in(rollup), 1_024_000);
    }

    #[test]
    fn this_process_uses_memory() {
        assert!(Process::Own.memory_bytes() > 0);
        assert!(Process::Own.memory_bytes_max() > 0);
        assert_eq!(Process::Own.state(), State::Running);
        assert_eq!(Process::Other(u32::MAX).state(), State::Ended);
    }
}
