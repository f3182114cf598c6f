//! Command-line tests: every documented command exists, every help text has an example, and invalid
//! usage is rejected with exit code 2.

use clap::CommandFactory;

use super::*;

fn parse(line: &str) -> Result<Arguments, clap::Error> {
    Arguments::try_parse_from(std::iter::once("medulla").chain(line.split_whitespace()))
}

#[test]
fn documented_command_lines_are_accepted() {
    let lines = [
        "demo --hospital-hours 2 --patients 40 --nodes 1 --seed 7 --serve --data d --json",
        "serve --config f --data d --mllp 127.0.0.1:0 --http 127.0.0.1:0 --insecure-dev",
        "serve --dump-config --log debug",
        "ingest a b --to mllp://h:1 --to http://h:2/fhir --format hl7 --concurrency 8 --limit 9",
        "patient show P --as-of 2026-01-01T00:00:00Z --known-at now --to http://h:1 --purpose T",
        "patient timeline P --purpose TREAT --principal me",
        "patient explain P --model news2 --purpose TREAT",
        "patient merge P --retired Q --purpose HOPERAT",
        "patient unmerge P --retired Q --purpose HOPERAT",
        "alert list --to http://h:1",
        "alert ack P A",
        "alert resolve P A",
        "alert watch --limit 3",
        "quarantine list --all",
        "quarantine show 1 --raw",
        "quarantine replay 1 --repaired f",
        "query news2>=7 --to http://h:1 --purpose HOPERAT --json",
        "facility list",
        "facility census F --at yesterday",
        "facility beds F",
        "device show D",
        "device associate D P",
        "shard list",
        "node list --json",
        "audit verify --data d",
        "audit verify --to http://h:1",
        "audit prove 3 --shard 1",
        "audit patient P",
        "audit disclosures P --from 2026-01-01 --to 2026-02-01 --to http://h:1",
        "audit disclosed P --recipient R --what W --why Y --at 2026-01-01",
        "audit disclosed P --recipient R --why Y --suspended-until 2026-01-01",
        "audit report --patient P --user ada --action R --sort user --descending",
        "audit export --format fhir",
        "audit export --format log --data d",
        "policy check p.cedar",
        "policy simulate p.cedar --events e --directory d --now q",
        "deidentify a b --shift-dates",
        "deidentify a --output o --burned-in-checked",
        "doctor --data d --json",
        "doctor --reconcile",
        "doctor --reconcile --dry-run --config f",
        "serve --config f --check-config",
        "explain",
        "explain MED-FHIR-006 --color never --utc",
        "erase P --yes --profile test",
        "export --out d --type Patient,Observation --since 2026-01-31 --group g1",
    ];
    for line in lines {
        assert!(parse(line).is_ok(), "{line}: {}", parse(line).unwrap_err());
    }
}

#[test]
fn invalid_usage_exits_with_code_2() {
    let lines = [
        "nonsense",
        "patient show P",
        "ingest a",
        "ingest --to mllp://h:1",
        "ingest a --to mllp://h:1 --concurrency 0",
        "audit verify --data d --to http://h:1",
        "audit export --format xml",
        "audit disclosed P --recipient R --why Y",
        "audit export --format log",
        "deidentify",
        "doctor",
        "doctor --data d --dry-run",
        "doctor --reconcile --data d --to http://h:1",
        "query",
        "demo --hospital-hours 0",
        "demo --patients 0",
        "demo --patients many",
        "facility census F --at soon",
        "serve --check-config --dump-config",
    ];
    for line in lines {
        let error = parse(line).expect_err(line);
        assert_eq!(error.exit_code(), 2, "{line}");
    }
}

#[test]
fn every_help_has_an_example() {
    fn check(command: &clap::Command, path: &str) {
        let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        assert!(help.contains("Example"), "{path} has no example");
        for sub in command.get_subcommands().filter(|sub| sub.get_name() != "help") {
            check(sub, &format!("{path} {}", sub.get_name()));
        }
    }
    let command = Arguments::command();
    command.clone().debug_assert();
    check(&command, "medulla");
}

/// Splits a line into words as a shell does, stopping at an output redirection.
fn words(line: &str) -> Vec<String> {
    let (mut words, mut quote, mut is_open) = (Vec::new(), None, false);
    for letter in line.chars() {
        match (quote, letter) {
            (Some(mark), _) if mark == letter => quote = None,
            (None, ' ') => is_open = false,
            (None, '>') => break,
            (Some(_) | None, _) => {
                if !is_open {
                    words.push(String::new());
                    is_open = true;
                }
                match letter {
                    '\'' | '"' if quote.is_none() => quote = Some(letter),
                    _ => words.last_mut().unwrap().push(letter),
                }
            }
        }
    }
    words
}

#[test]
fn every_help_example_parses() {
    fn check(command: &clap::Command, count: &mut usize) {
        let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        let help = help.replace("\\\n", " ");
        for line in help.lines().filter(|line| line.starts_with("  medulla ")) {
            let parsed = Arguments::try_parse_from(words(line));
            assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
            *count += 1;
        }
        command.get_subcommands().for_each(|command| check(command, count));
    }
    let mut count = 0;
    check(&Arguments::command(), &mut count);
    assert!(count > 80, "{count}");
}

#[test]
fn settings_become_option_defaults() {
    let variable = |name: &str| match name {
        "MEDULLA_TO" => Some("https://h:1".to_owned()),
        "MEDULLA_PURPOSE" => Some("TREAT".to_owned()),
        _ => None,
    };
    let nodes = |line: &str| {
        let words: Vec<OsString> =
            std::iter::once("medulla").chain(line.split_whitespace()).map(OsString::from).collect();
        Invocation::read(&words, &variable).nodes()
    };
    let set = ["https://h:1"];
    for line in [
        "patient show P",
        "ingest a",
        "login --name ada",
        "audit disclosures P",
        "doctor --reconcile",
    ] {
        assert_eq!(nodes(line), set, "{line}");
    }
    assert_eq!(nodes("alert list --to http://other:1"), ["http://other:1"]);
    for line in ["serve", "bench all", "doctor --data d"] {
        assert_eq!(nodes(line), Vec::<String>::new(), "{line}");
    }
}
