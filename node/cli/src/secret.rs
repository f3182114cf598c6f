//! Prompts for secrets. Terminal input is not echoed, and piped input is read as is.

use std::io::{BufRead, IsTerminal};

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use crate::failure::Failure;
use crate::screen::Screen;

/// Reads a secret line from standard input.
///
/// # Errors
/// Returns [`Failure::Failed`] if the input cannot be read or terminal echo cannot be disabled.
pub(crate) fn ask(what: &str, screen: Screen) -> Result<String, Failure> {
    let failed = |error: std::io::Error| Failure::failed(format!("{what}: {}", error.kind()));
    let silence = NoEchoGuard::begin().map_err(failed)?;
    screen.note(format!("{what}:"));
    let mut text = String::new();
    let read = std::io::stdin().lock().read_line(&mut text);
    drop(silence);
    read.map_err(failed)?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

/// A guard that disables terminal echo, except for the newline, until it is dropped.
struct NoEchoGuard(Option<Termios>);

impl NoEchoGuard {
    fn begin() -> std::io::Result<Self> {
        let input = std::io::stdin();
        if !input.is_terminal() {
            return Ok(Self(None));
        }
        let before = tcgetattr(&input)?;
        let mut silent = before.clone();
        silent.local_modes.remove(LocalModes::ECHO);
        silent.local_modes.insert(LocalModes::ECHONL);
        tcsetattr(&input, OptionalActions::Now, &silent)?;
        Ok(Self(Some(before)))
    }
}

impl Drop for NoEchoGuard {
    fn drop(&mut self) {
        if let Some(before) = &self.0 {
            // Ignore errors: if the terminal is gone, there is nothing to restore.
            let _is_as_before = tcsetattr(std::io::stdin(), OptionalActions::Now, before);
        }
    }
}
