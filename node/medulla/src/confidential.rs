//! Prevents a crashing process from leaking patient data (PHI-1). Core dumps are disabled, and a
//! panic prints its location but no values.

use std::any::Any;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::panic::Location;

use node_cli::screen::Screen;
use rustix::process::{Resource, Rlimit, setrlimit};

/// Disables core dumps, also for child processes, and installs the panic hook.
pub(crate) fn keep_confidential(screen: Screen) {
    let none = Rlimit { current: Some(0), maximum: Some(0) };
    if setrlimit(Resource::Core, none).is_err() {
        screen.note("warning: a crash may leave a core file that contains patient data");
    }
    std::panic::set_hook(Box::new(move |panic| {
        let mut line = format_panic(panic.payload(), panic.location());
        let trace = Backtrace::capture();
        if trace.status() == BacktraceStatus::Captured {
            line = format!("{line}\n{trace}");
        }
        screen.note(line);
    }));
}

/// Formats a panic. Only a literal message is printed, because a formatted one, such as the error
/// of an `unwrap`, may contain patient data.
fn format_panic(payload: &(dyn Any + Send), place: Option<&Location<'_>>) -> String {
    let thread = std::thread::current();
    let thread = thread.name().unwrap_or("(unnamed)");
    let reason = payload
        .downcast_ref::<&'static str>()
        .unwrap_or(&"(message withheld because it may contain data)");
    let place = place.map_or_else(String::new, |place| format!(" at {place}"));
    format!("thread {thread} panicked{place}: {reason}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_reports_its_location_but_no_values() {
        let name = String::from("Kanarienvogel");
        let error: Result<(), String> = Err(name);
        let payload = std::panic::catch_unwind(|| error.clone().unwrap()).unwrap_err();
        let line = format_panic(&*payload, Some(Location::caller()));
        assert!(line.contains("confidential.rs:") && !line.contains("Kanarienvogel"), "{line}");
        let payload = std::panic::catch_unwind(|| panic!("the queue is gone")).unwrap_err();
        assert!(format_panic(&*payload, None).ends_with("panicked: the queue is gone"));
    }
}
