//! Reads this process's resource usage from `/proc/self` on Linux. It is unavailable on other
//! systems.

use std::fs;

use crate::process::ProcessUsage;

/// CPU time ticks per second. This is `USER_HZ`, which is the same on all Linux systems.
const TICKS_PER_SECOND: u64 = 100;
const MICROS_PER_TICK: u64 = 1_000_000 / TICKS_PER_SECOND;

/// Reads this process's resource usage.
#[must_use]
pub fn process_figures() -> Option<ProcessUsage> {
    let read = |name: &str| fs::read_to_string(format!("/proc/self/{name}")).ok();
    let status = read("status")?;
    let limits = read("limits")?;
    // Exclude the descriptor that the listing itself opens.
    let open = fs::read_dir("/proc/self/fd").ok()?.count().saturating_sub(1);
    Some(ProcessUsage {
        cpu_micros: cpu_micros(&read("stat")?)?,
        resident_bytes: status_number(&status, "VmRSS:")? * 1_024,
        virtual_bytes: status_number(&status, "VmSize:")? * 1_024,
        open_fds: u64::try_from(open).ok()?,
        open_fds_max: open_fds_max(&limits),
        threads: status_number(&status, "Threads:")?,
    })
}

/// Sums fields 14 and 15 (user and system time). Parsing starts after the process name, which may
/// contain any character.
fn cpu_micros(stat: &str) -> Option<u64> {
    let (_, behind_name) = stat.rsplit_once(')')?;
    let mut fields = behind_name.split_whitespace().skip(11);
    let mut ticks = || fields.next()?.parse::<u64>().ok();
    Some((ticks()? + ticks()?) * MICROS_PER_TICK)
}

/// Returns the number in the line that starts with `name`.
fn status_number(status: &str, name: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

fn open_fds_max(limits: &str) -> Option<u64> {
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parentheses_in_the_process_name_do_not_shift_fields() {
        let stat = "7 (a) b) c) S 1 7 7 0 -1 4194560 10 0 0 0 250 50 0 0 20 0 9 0 99 1 2";
        assert_eq!(cpu_micros(stat), Some(3_000_000));
        assert_eq!(cpu_micros("7 (a) S 1"), None);
        let status = "Name:\tVmRSS: 1\nVmSize:\t  20 kB\nVmRSS:\t  10 kB\n";
        assert_eq!(status_number(status, "VmRSS:"), Some(10));
        assert_eq!(
            open_fds_max("Max open files            1024      4096      files \n"),
            Some(1024)
        );
        assert_eq!(open_fds_max("Max open files            unlimited unlimited files \n"), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn this_process_reports_nonzero_usage() {
        let figures = process_figures().unwrap();
        assert!(
            figures.resident_bytes > 100_000 && figures.virtual_bytes >= figures.resident_bytes
        );
        assert!(figures.open_fds > 2 && figures.threads > 0, "{figures:?}");
    }
}
