//! Asks before what cannot be undone, and names what is lost. Only where a person can answer: a
//! script has no terminal, and goes on as if it had said `--yes`.

use std::io::{BufRead, IsTerminal, Write};

use clap::ArgMatches;

use crate::failure::Failure;

/// The commands of a command line, from the outermost on, and the options of the last.
pub(crate) fn innermost(matches: &ArgMatches) -> (Vec<&str>, &ArgMatches) {
    let (mut names, mut last) = (Vec::new(), matches);
    while let Some((name, inner)) = last.subcommand() {
        names.push(name);
        last = inner;
    }
    (names, last)
}

/// What a command takes away for good; nothing when it can be undone.
fn loss(matches: &ArgMatches) -> Option<String> {
    let (names, last) = innermost(matches);
    let text = |name: &str| {
        let mut values = last.get_raw(name).into_iter().flatten();
        values.next().map(|value| value.to_string_lossy().into_owned()).unwrap_or_default()
    };
    let is_set = |name: &str| last.get_flag(name);
    match names.as_slice() {
        ["erase"] => Some(format!("the record of {} becomes unreadable for ever", text("patient"))),
        ["keys", "renew"] => Some(format!(
            "all keys of {} change, and the root key: backups made until now open only with the \
             present one, so keep a copy of it",
            text("data")
        )),
        ["backup"] if is_set("keys_only") => Some(format!(
            "the keys in {} are replaced by the present ones; if it is older than the last \
                 `medulla keys renew`, nothing opens it then",
            text("out")
        )),
        ["patient", "merge"] => Some(format!(
            "everything of {} counts for {} from now on, also for scores and alerts",
            text("retired"),
            text("id")
        )),
        ["patient", "duplicates"] if last.contains_id("join") => {
            let both = last.get_raw("join").into_iter().flatten();
            let both: Vec<_> = both.map(|id| id.to_string_lossy()).collect();
            Some(format!("these records are one person from now on: {}", both.join(", ")))
        }
        ["node", "leave"] => Some(format!(
            "node {} is out of the cluster for ever; it can only come back as a new one",
            text("node")
        )),
        ["upgrade", "finish"] => {
            Some("no node can go back to the earlier release any more".to_owned())
        }
        ["shard", "merge"] => {
            Some(format!("shard {} ends, and {} has its data", text("with"), text("shard")))
        }
        ["account", "remove"] => {
            Some(format!("{} cannot log in any more, and the second factor is gone", text("name")))
        }
        ["cert", "dev"] if is_set("renew") => {
            Some(format!("the certificates and keys in {} are replaced", text("out")))
        }
        _ => None,
    }
}

/// Asks a person whether that is meant, where there is one.
///
/// # Errors
/// [`Failure::Failed`] when it is not meant.
pub(crate) fn ask(matches: &ArgMatches, is_certain: bool) -> Result<(), Failure> {
    let Some(loss) = loss(matches).filter(|_| !is_certain) else { return Ok(()) };
    let is_person = std::io::stdin().is_terminal() && std::io::stderr().is_terminal();
    if !is_person {
        return Ok(());
    }
    let mut stream = std::io::stderr();
    let asked = write!(stream, "{loss}.\nGo on? Type yes: ").and_then(|()| stream.flush());
    let mut answer = String::new();
    let read = asked.and_then(|()| std::io::stdin().lock().read_line(&mut answer));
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
        loss(&Arguments::command().try_get_matches_from(words).unwrap())
    }

    #[test]
    fn what_is_lost_is_named() {
        let cases = [
            ("erase N17", "record of N17 becomes unreadable"),
            ("keys renew --data d", "all keys of d change"),
            ("backup --data d --out b --keys-only", "keys in b"),
            ("patient merge A --retired B --purpose TREAT", "everything of B counts for A"),
            ("patient duplicates --join A B --purpose TREAT", "one person from now on: A, B"),
            ("node leave b", "node b is out"),
            ("shard merge 3 --with 17", "shard 17 ends, and 3 has its data"),
            ("account remove ada", "ada cannot log in"),
            ("cert dev --renew --out c", "keys in c are replaced"),
        ];
        for (line, expected) in cases {
            let said = lost(line).unwrap_or_default();
            assert!(said.contains(expected), "{line}: {said}");
        }
    }

    #[test]
    fn what_can_be_undone_is_not_asked() {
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
