//! Asks for confirmation before an irreversible command, and describes what will be lost. It
//! prompts only on a terminal. A script proceeds as if it had passed `--yes`.

use std::io::{BufRead, IsTerminal, Write};

use clap::ArgMatches;
use node_cli::failure::Failure;

/// Returns the names of the nested subcommands, outermost first, and the options of the innermost
/// one.
pub(crate) fn innermost(matches: &ArgMatches) -> (Vec<&str>, &ArgMatches) {
    let (mut names, mut last) = (Vec::new(), matches);
    while let Some((name, inner)) = last.subcommand() {
        names.push(name);
        last = inner;
    }
    (names, last)
}

/// Describes the irreversible effect of a command, or returns `None` if the command can be undone.
fn irreversible_effect(matches: &ArgMatches) -> Option<String> {
    let (names, last) = innermost(matches);
    let text = |name: &str| {
        let mut values = last.get_raw(name).into_iter().flatten();
        values.next().map(|value| value.to_string_lossy().into_owned()).unwrap_or_default()
    };
    let is_set = |name: &str| last.get_flag(name);
    match names.as_slice() {
        ["erase"] => Some(format!("the record of {} becomes unreadable for ever", text("patient"))),
        ["keys", "renew"] => Some(format!(
            "all keys of {} change, including the root key: existing backups open only with the \
             current root key, so keep a copy of it",
            text("data")
        )),
        ["backup"] if is_set("keys_only") => Some(format!(
            "the keys in {} are replaced by the current ones; if the backup is older than the \
             last `medulla keys renew`, it becomes unreadable",
            text("out")
        )),
        ["patient", "merge"] => Some(format!(
            "all data of {} applies to {} from now on, including for scores and alerts",
            text("retired"),
            text("id")
        )),
        ["patient", "duplicates"] if last.contains_id("join") => {
            let both = last.get_raw("join").into_iter().flatten();
            let both: Vec<_> = both.map(|id| id.to_string_lossy()).collect();
            Some(format!("these records are one person from now on: {}", both.join(", ")))
        }
        ["node", "leave"] => Some(format!(
            "node {} leaves the cluster permanently; it can only rejoin as a new node",
            text("node")
        )),
        ["upgrade", "finish"] => {
            Some("no node can go back to the earlier release any more".to_owned())
        }
        ["shard", "merge"] => Some(format!(
            "shard {} is removed, and shard {} takes over its data",
            text("with"),
            text("shard")
        )),
        ["account", "remove"] => {
            Some(format!("{} cannot log in any more, and the second factor is gone", text("name")))
        }
        ["cert", "dev"] if is_set("renew") => {
            Some(format!("the certificates and keys in {} are replaced", text("out")))
        }
        _ => None,
    }
}

/// Prompts for confirmation if the command is irreversible and runs on a terminal.
///
/// # Errors
/// Returns [`Failure::Failed`] if the user does not confirm.
pub(crate) fn ask(matches: &ArgMatches, is_certain: bool) -> Result<(), Failure> {
    let Some(loss) = irreversible_effect(matches).filter(|_| !is_certain) else { return Ok(()) };
    let is_person = std::io::stdin().is_terminal() && std::io::stderr().is_terminal();
    if !is_person {
        return Ok(());
    }
    let mut stream = std::io::stderr();
    let prompted = write!(stream, "{loss}.\nGo on? Type yes: ").and_then(|()| stream.flush());
    let mut answer = String::new();
    let read = prompted.and_then(|()| std::io::stdin().lock().read_line(&mut answer));
    match read {
        Ok(_) if answer.trim().eq_ignore_ascii_case("yes") => Ok(()),
        Ok(_) | Err(_) => Err(Failure::failed("nothing was done")),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::arguments::Arguments;

    fn lost(line: &str) -> Option<String> {
        let words = std::iter::once("medulla").chain(line.split_whitespace());
        irreversible_effect(&Arguments::command().try_get_matches_from(words).unwrap())
    }

    #[test]
    fn irreversible_effects_are_described() {
        let cases = [
            ("erase N17", "record of N17 becomes unreadable"),
            ("keys renew --data d", "all keys of d change"),
            ("backup --data d --out b --keys-only", "keys in b"),
            ("patient merge A --retired B --purpose TREAT", "all data of B applies to A"),
            ("patient duplicates --join A B --purpose TREAT", "one person from now on: A, B"),
            ("node leave b", "node b leaves the cluster"),
            ("shard merge 3 --with 17", "shard 17 is removed, and shard 3 takes over its data"),
            ("account remove ada", "ada cannot log in"),
            ("cert dev --renew --out c", "keys in c are replaced"),
        ];
        for (line, expected) in cases {
            let warning = lost(line).unwrap_or_default();
            assert!(warning.contains(expected), "{line}: {warning}");
        }
    }

    #[test]
    fn reversible_commands_need_no_confirmation() {
        let lines = [
            "backup --data d --out b",
            "cert dev",
            "node drain b",
            "patient duplicates --purpose TREAT",
            "patient unmerge A --retired B --purpose TREAT",
            "demo",
        ];
        for line in lines {
            assert_eq!(lost(line), None, "{line}");
        }
    }
}
