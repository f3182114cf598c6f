//! Splits multi-statement strings and recognises the session commands that drivers send on
//! connecting.

/// Splits a string into statements, without the separating semicolons.
pub(super) fn split(text: &str) -> Vec<&str> {
    let (mut parts, mut begin) = (Vec::new(), 0);
    let mut rest = text.char_indices().peekable();
    while let Some((at, one)) = rest.next() {
        let next = rest.peek().map(|(_, next)| *next);
        match (one, next) {
            (';', _) => {
                parts.push(&text[begin..at]);
                begin = at + 1;
            }
            ('\'' | '"', _) => while rest.next().is_some_and(|(_, other)| other != one) {},
            ('-', Some('-')) => while rest.next().is_some_and(|(_, other)| other != '\n') {},
            ('/', Some('*')) => {
                let mut last = ' ';
                for (_, other) in rest.by_ref() {
                    if (last, other) == ('*', '/') {
                        break;
                    }
                    last = other;
                }
            }
            _ => {}
        }
    }
    parts.push(&text[begin..]);
    parts.into_iter().map(str::trim).filter(|part| !is_empty(part)).collect()
}

fn is_empty(part: &str) -> bool {
    part.lines().all(|line| line.trim().is_empty() || line.trim().starts_with("--"))
}

/// A session command. It has no effect, because sessions have no state to change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SessionCommand {
    /// A command that completes immediately, with its command tag.
    Done(&'static str),
    /// The start of a transaction.
    Begin,
    /// The end of a transaction, with its command tag.
    End(&'static str),
    /// `SHOW`, with the name of the setting.
    Show(String),
}

/// Parses a session command. Returns `None` for any other statement.
pub(super) fn parse_session_command(statement: &str) -> Option<SessionCommand> {
    let mut words = statement.split_whitespace().map(str::to_uppercase);
    let first = words.next()?;
    Some(match first.as_str() {
        "SET" => SessionCommand::Done("SET"),
        "RESET" => SessionCommand::Done("RESET"),
        "DISCARD" => SessionCommand::Done("DISCARD ALL"),
        "LISTEN" => SessionCommand::Done("LISTEN"),
        "UNLISTEN" => SessionCommand::Done("UNLISTEN"),
        "DEALLOCATE" => SessionCommand::Done("DEALLOCATE"),
        "CLOSE" => SessionCommand::Done("CLOSE CURSOR"),
        "SAVEPOINT" => SessionCommand::Done("SAVEPOINT"),
        "RELEASE" => SessionCommand::Done("RELEASE"),
        "BEGIN" | "START" => SessionCommand::Begin,
        "COMMIT" | "END" => SessionCommand::End("COMMIT"),
        "ROLLBACK" | "ABORT" => SessionCommand::End("ROLLBACK"),
        "SHOW" => SessionCommand::Show(words.collect::<Vec<_>>().join(" ").to_lowercase()),
        _ => return None,
    })
}

/// The settings that drivers query.
pub(super) const SETTINGS: &[(&str, &str)] = &[
    ("application_name", ""),
    ("client_encoding", "UTF8"),
    ("datestyle", "ISO, MDY"),
    ("default_transaction_isolation", "read committed"),
    ("default_transaction_read_only", "on"),
    ("extra_float_digits", "1"),
    ("integer_datetimes", "on"),
    ("intervalstyle", "postgres"),
    ("lc_collate", "C"),
    ("max_identifier_length", "63"),
    ("search_path", "public"),
    ("server_encoding", "UTF8"),
    ("server_version", "16.6"),
    ("server_version_num", "160006"),
    ("standard_conforming_strings", "on"),
    ("statement_timeout", "0"),
    ("time zone", "UTC"),
    ("timezone", "UTC"),
    ("transaction isolation level", "read committed"),
    ("transaction_isolation", "read committed"),
    ("transaction_read_only", "on"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_are_split_only_at_top_level_semicolons() {
        let text = "SELECT ';'; -- a; b\nSELECT \"x;y\" /* ; */ FROM t;;\n-- end;\n";
        let expected = ["SELECT ';'", "-- a; b\nSELECT \"x;y\" /* ; */ FROM t"];
        assert_eq!(split(text), expected);
    }

    #[test]
    fn show_extracts_the_setting_name() {
        let command = parse_session_command("SHOW TRANSACTION ISOLATION LEVEL");
        assert_eq!(command, Some(SessionCommand::Show("transaction isolation level".to_owned())));
        assert_eq!(parse_session_command("SELECT 1"), None);
    }
}
