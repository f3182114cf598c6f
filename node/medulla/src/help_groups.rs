//! Lists the commands in `medulla --help` by topic. clap has headings only for options.

use std::fmt::Write as _;

use clap::Command;

/// Each heading with its commands. Commands that are not listed appear under [`OTHER`].
const GROUPS: [(&str, &[&str]); 6] = [
    ("Run a node", &["demo", "serve", "store", "doctor", "backup", "restore", "bench"]),
    ("Patient care", &["patient", "alert", "facility", "device", "correction", "claim"]),
    ("Data exchange", &["ingest", "export", "quarantine", "source", "receiver", "kafka"]),
    (
        "Analytics",
        &["query", "sql", "measure", "registry", "cohort", "day", "trend", "view", "omop"],
    ),
    (
        "Security and privacy",
        &[
            "login",
            "account",
            "cert",
            "policy",
            "tenant",
            "emergency",
            "audit",
            "keys",
            "erase",
            "deidentify",
        ],
    ),
    ("Cluster", &["node", "shard", "upgrade"]),
];
const OTHER: &str = "Help";

/// Replaces the flat list of commands in the help text by one list per group.
pub(crate) fn apply(command: Command) -> Command {
    let style = *command.get_styles().get_header();
    let heading = |title: &str| format!("{style}{title}:{style:#}\n");
    let group_of = |name: &str| {
        GROUPS.iter().find(|(_, names)| names.contains(&name)).map_or(OTHER, |(title, _)| *title)
    };
    // Scripts read the commands from `Commands:` to the next blank line, so groups have none.
    let mut lists = heading("Commands");
    for title in GROUPS.iter().map(|(title, _)| *title).chain([OTHER]) {
        lists.push(' ');
        lists += &heading(title);
        for member in command.get_subcommands().filter(|one| group_of(one.get_name()) == title) {
            let about = member.get_about().map(ToString::to_string).unwrap_or_default();
            let _written = writeln!(lists, "  {:<12}{about}", member.get_name());
        }
        if title == OTHER {
            lists += "  help        Print the help of a command\n";
        }
    }
    let (usage, options) = ("{about-with-newline}\n{usage-heading} {usage}", heading("Options"));
    command.help_template(format!("{usage}\n\n{lists}\n{options}{{options}}{{after-help}}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_listed_once_under_its_heading() {
        let commands = ["sql", "serve", "explain"].map(|name| Command::new(name).about("About"));
        let help = apply(Command::new("medulla").subcommands(commands)).render_help().to_string();
        assert!(help.contains("Commands:\n Run a node:\n  serve       About\n "), "{help}");
        assert!(help.contains("Analytics:\n  sql         About\n "), "{help}");
        assert!(help.contains("Help:\n  explain     About\n"), "{help}");
        assert_eq!(help.matches("About").count(), 3, "{help}");
    }
}
