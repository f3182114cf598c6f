//! Bans tokens that hide unfinished work, wait by sleeping, allow unbounded growth (LIM-1) or tie
//! the code to one machine. Each ban is a table entry with a scope and explicit exceptions.

use super::Finding;
use crate::repository::{Line, Repository};

/// The part of a line that a ban applies to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LinePart {
    Code,
    Comment,
    Everything,
}

/// The code that a ban applies to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Everywhere,
    Tests,
    Sources,
    /// Non-test code of the crates under these directories.
    SourcesIn(&'static [&'static str]),
    /// Non-test code of crates without a `main.rs`.
    Libraries,
}

struct Ban {
    word: &'static str,
    look: LinePart,
    scope: Scope,
    reason: &'static str,
    /// Files, or directories ending in `/`, that are exempt from the ban, each with a reason.
    exceptions: &'static [(&'static str, &'static str)],
}

const fn ban(word: &'static str, look: LinePart, scope: Scope, reason: &'static str) -> Ban {
    Ban { word, look, scope, reason, exceptions: &[] }
}

const BOUNDED: &str = "every queue has a named limit (LIM-1)";
const UNFINISHED: &str = "track unfinished work in an issue, not in the code";
const SLEEP: &str = "tests must wait for a condition instead of sleeping";
const UNSAFE: &str =
    "only node/store-fdb and the libc interposition in sim/runner may use unsafe code";
const PRINT: &str = "only binaries may print";
const SEAM: &str = "time, randomness and threads must be obtained from schema/env";
/// The directories in which the token `unbounded` is banned.
const BOUNDED_FOLDERS: &[&str] = &["actors/", "consensus/", "node/"];

const BANS: &[Ban] = &[
    ban(
        "#[ignore",
        LinePart::Code,
        Scope::Everywhere,
        "fix or remove a test instead of ignoring it",
    ),
    ban("todo!", LinePart::Code, Scope::Everywhere, UNFINISHED),
    ban("unimplemented!", LinePart::Code, Scope::Everywhere, UNFINISHED),
    ban("TODO", LinePart::Comment, Scope::Everywhere, UNFINISHED),
    ban("FIXME", LinePart::Comment, Scope::Everywhere, UNFINISHED),
    ban("thread::sleep", LinePart::Code, Scope::Tests, SLEEP),
    Ban {
        word: "time::sleep",
        look: LinePart::Code,
        scope: Scope::Tests,
        reason: SLEEP,
        exceptions: &[("sim/world/", "time is simulated there, so sleeping takes no real time")],
    },
    ban("thread::sleep", LinePart::Code, Scope::SourcesIn(&["actors/", "schema/"]), SEAM),
    ban("tokio::spawn", LinePart::Code, Scope::SourcesIn(&["schema/", "consensus/"]), SEAM),
    ban("unbounded", LinePart::Code, Scope::SourcesIn(BOUNDED_FOLDERS), BOUNDED),
    ban("unbounded_channel", LinePart::Code, Scope::Sources, BOUNDED),
    ban("println!", LinePart::Code, Scope::Libraries, PRINT),
    ban("print!", LinePart::Code, Scope::Libraries, PRINT),
    ban("eprintln!", LinePart::Code, Scope::Libraries, PRINT),
    ban("eprint!", LinePart::Code, Scope::Libraries, PRINT),
    ban("dbg!", LinePart::Code, Scope::Everywhere, PRINT),
    Ban {
        word: "expect(unsafe_code",
        look: LinePart::Code,
        scope: Scope::Everywhere,
        reason: UNSAFE,
        exceptions: &[
            (
                "node/store-fdb/src/network.rs",
                "the binding has no safe way to start the client's network thread",
            ),
            ("sim/runner/src/interpose.rs", "overrides C library functions and calls fork"),
        ],
    },
    ban("allow(unsafe_code", LinePart::Code, Scope::Everywhere, UNSAFE),
    Ban {
        word: "disallowed_methods",
        look: LinePart::Code,
        scope: Scope::Sources,
        reason: SEAM,
        exceptions: &[
            ("schema/env/", "defines the environment traits and their real implementations"),
            ("node/cli/", "part of the binary that supplies the real environment"),
            ("node/server/", "part of the binary that supplies the real environment"),
            ("node/demo/", "part of the binary that supplies the real environment"),
            ("node/medulla/", "the binary that supplies the real environment"),
            ("node/bench/src/bin/", "binaries that also supply the real environment"),
            ("sim/world/", "the simulated environment is built on the real one"),
            ("chaos/runner/", "injects faults into real processes in real time"),
            ("deploy/xtask/", "a build tool, not part of a node"),
        ],
    },
    ban(concat!("/wo", "rk/"), LinePart::Everything, Scope::Everywhere, "machine-specific path"),
    ban(concat!("/ro", "ot/"), LinePart::Everything, Scope::Everywhere, "machine-specific path"),
];
/// Other file types that are searched for machine-specific paths.
const TEXT_ENDINGS: [&str; 8] =
    [".md", ".toml", ".sh", ".py", ".capnp", ".yaml", ".json", ".service"];
const SCRIPTS: [&str; 1] = [".ci/run"];

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for ban in BANS {
        for (path, lines) in &repository.rust {
            if is_excepted(ban, path) {
                continue;
            }
            for (index, line) in lines.iter().enumerate() {
                if is_in_scope(repository, ban.scope, path, line) && contains_banned(ban, line) {
                    let message = format!("`{}` is banned: {}", ban.word, ban.reason);
                    findings.push(Finding::new(path, index + 1, message));
                }
            }
        }
    }
    let readable =
        |path: &str| SCRIPTS.contains(&path) || TEXT_ENDINGS.iter().any(|end| path.ends_with(end));
    for (path, text) in repository.texts().filter(|(path, _)| readable(path)) {
        for ban in BANS.iter().filter(|ban| ban.look == LinePart::Everything) {
            for (index, _) in text.lines().enumerate().filter(|(_, line)| line.contains(ban.word)) {
                let message = format!("`{}` is banned: {}", ban.word, ban.reason);
                findings.push(Finding::new(path, index + 1, message));
            }
        }
    }
    findings
}

fn is_excepted(ban: &Ban, path: &str) -> bool {
    ban.exceptions.iter().any(|(place, _)| {
        if place.ends_with('/') { path.starts_with(place) } else { path == *place }
    })
}

fn is_in_scope(repository: &Repository, scope: Scope, path: &str, line: &Line) -> bool {
    // Examples are standalone programs that may measure time and print. They never run in a node.
    if path.contains("/examples/") && matches!(scope, Scope::Sources | Scope::Libraries) {
        return false;
    }
    match scope {
        Scope::Everywhere => true,
        Scope::Tests => line.is_test,
        Scope::Sources => !line.is_test,
        Scope::SourcesIn(folders) => {
            !line.is_test && folders.iter().any(|folder| path.starts_with(folder))
        }
        Scope::Libraries => {
            let member = path.split_once("/src/").map(|(member, _)| member);
            let is_binary = member.is_some_and(|member| {
                member == "node/cli"
                    || repository.files.contains_key(&format!("{member}/src/main.rs"))
            });
            !line.is_test && !is_binary && !path.ends_with("/build.rs")
        }
    }
}

fn contains_banned(ban: &Ban, line: &Line) -> bool {
    match ban.look {
        LinePart::Code => has_word(&line.code, ban.word),
        LinePart::Comment => has_word(&line.comment, ban.word),
        LinePart::Everything => {
            line.code.contains(ban.word)
                || line.comment.contains(ban.word)
                || line.strings.iter().any(|literal| literal.contains(ban.word))
        }
    }
}

/// Returns whether `text` contains `word` without an identifier character directly before it.
fn has_word(text: &str, word: &str) -> bool {
    text.match_indices(word).any(|(at, _)| {
        let before = text[..at].chars().next_back();
        !before.is_some_and(|before| before.is_alphanumeric() || before == '_')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canaries_are_caught() {
        let machine = format!("let path = \"{}shared\";", concat!("/wo", "rk/"));
        let cases = [
            ("node/a/src/lib.rs", "#[ignore = \"slow\"]", 1),
            ("node/a/src/lib.rs", "todo!()", 1),
            ("node/a/src/lib.rs", "// TODO later", 1),
            ("node/a/src/lib.rs", "let a = \"todo!() TODO\";", 0),
            ("node/a/src/lib.rs", "let (a, b) = mpsc::unbounded_channel();", 2),
            ("actors/a/src/lib.rs", "let a = channel::unbounded();", 1),
            ("actors/a/src/lib.rs", "// an unbounded queue would be wrong", 0),
            ("node/a/tests/it/main.rs", "thread::sleep(second)", 1),
            ("node/a/tests/it/main.rs", "tokio::time::sleep(second).await", 1),
            ("node/a/src/lib.rs", "println!(\"x\")", 1),
            ("node/a/src/lib.rs", "#[cfg(test)]\nmod tests {\n println!(\"x\");\n}", 0),
            ("node/a/src/main.rs", "println!(\"x\")", 0),
            ("node/a/examples/rate.rs", "println!(\"x\")", 0),
            ("node/a/src/lib.rs", "dbg!(x)", 1),
            ("node/a/src/lib.rs", "#[expect(unsafe_code, reason = \"x\")]", 1),
            ("node/store-fdb/src/lib.rs", "#[expect(unsafe_code, reason = \"x\")]", 1),
            ("node/store-fdb/src/network.rs", "#[expect(unsafe_code, reason = \"x\")]", 0),
            ("node/a/src/lib.rs", machine.as_str(), 1),
            ("node/app/src/lib.rs", "#[expect(clippy::disallowed_methods, reason = \"x\")]", 1),
            ("schema/env/src/real.rs", "#[expect(clippy::disallowed_methods, reason = \"x\")]", 0),
            ("node/README.md", machine.as_str(), 1),
        ];
        for (path, text, expected) in cases {
            let found = check(&Repository::in_memory(&[(path, text)]));
            assert_eq!(found.len(), expected, "{text}: {found:?}");
        }
    }

    #[test]
    fn every_exception_has_a_reason() {
        for ban in BANS {
            assert!(!ban.reason.is_empty(), "{}", ban.word);
            for (path, reason) in ban.exceptions {
                assert!(!reason.is_empty(), "{path}");
            }
        }
    }
}
