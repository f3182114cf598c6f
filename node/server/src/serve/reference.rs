//! Generates the Markdown reference of the configuration file from the configuration types: their
//! names, defaults and doc comments, and the limits that `check` applies. Reads no file.

use std::fmt::Write as _;

use schemars::{JsonSchema, SchemaGenerator, generate::SchemaSettings};
use serde_json::{Map, Value};

use super::check::{OFFSET_MINUTES, numbers};
use super::config::ServeConfig;
use super::telemetry::MILLION;

const BEGIN: &str = "# Configuration file

`medulla serve --config FILE` reads a TOML file with these keys. Every key is optional. Unknown
keys and invalid values are errors.

Each key is also an environment variable: `http` is `MEDULLA_SERVE_HTTP`, and `certificate` in
`[tls]` is `MEDULLA_SERVE_TLS_CERTIFICATE`. Lists are comma-separated, or are written as
in TOML: `MEDULLA_SERVE_OUTBOUND='[{ name = \"lab\", address = \"lab:2575\" }]'`. Variables take
precedence over the file, and options on the command line over both.

| command | what it does |
|---|---|
| `medulla serve --dump-config` | prints the resulting configuration as a file |
| `medulla serve --config FILE --check-config` | lists all errors in a file |
| `medulla serve --describe-config` | prints this page |

File names may begin with `${CREDENTIALS_DIRECTORY}`, the folder in which systemd puts credentials
(`LoadCredential`). Relative paths start at the working directory. Sizes in bytes and numbers of
entities are also limited by the machine's memory.
";

/// Upper bounds above this value only catch typing errors and are not documented.
const BOUND_SHOWN_MAX: u64 = 1_000_000_000;

/// Renders the reference page.
pub(super) fn text() -> String {
    let settings =
        SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    let schema = ServeConfig::json_schema(&mut SchemaGenerator::new(settings));
    let limits = limits();
    let keys = properties(schema.as_value());
    let is_section = |key: &&(&String, &Value)| key.1.get("properties").is_some();
    let (sections, others): (Vec<_>, Vec<_>) = keys.iter().partition(is_section);
    let is_repeated = |key: &&(&String, &Value)| key.1.pointer("/items/properties").is_some();
    let (repeated, plain): (Vec<_>, Vec<_>) = others.into_iter().partition(is_repeated);
    let mut page = BEGIN.to_owned();
    table(&mut page, "", &plain, &limits);
    for (name, section) in sections {
        let documentation = description(section);
        put(&mut page, format_args!("\n## `[{name}]`\n\n{documentation}\n"));
        table(&mut page, &format!("{name}."), &properties(section), &limits);
    }
    for (name, section) in repeated {
        let documentation = description(section);
        put(&mut page, format_args!("\n## `[[{name}]]`\n\n{documentation}\n"));
        let item = section.get("items").unwrap_or(&Value::Null);
        table(&mut page, &format!("{name}."), &properties(item), &limits);
    }
    page
}

/// Returns the valid values of each key whose type does not express them.
fn limits() -> Map<String, Value> {
    let counted = numbers(&ServeConfig::default(), u64::MAX).into_iter().map(|(key, _, range)| {
        let (least, most) = range.into_inner();
        let is_open = most > BOUND_SHOWN_MAX;
        (key, if is_open { format!("{least} or more") } else { format!("{least} to {most}") })
    });
    let (west, east) = OFFSET_MINUTES.into_inner();
    let others = [
        ("ingest.default_offset_minutes", format!("{west} to {east}")),
        ("telemetry.traces_per_million", format!("0 to {MILLION}")),
        ("cluster.voters_max", "1, 3 or 5".to_owned()),
    ];
    counted.chain(others).map(|(key, limit)| (key.to_owned(), Value::String(limit))).collect()
}

type Property<'a> = (&'a String, &'a Value);

fn properties(schema: &Value) -> Vec<Property<'_>> {
    schema.get("properties").and_then(Value::as_object).into_iter().flatten().collect()
}

fn table(page: &mut String, above: &str, keys: &[Property<'_>], limits: &Map<String, Value>) {
    put(
        page,
        format_args!("\n| key | type | default | limits | meaning |\n|---|---|---|---|---|\n"),
    );
    for (key, schema) in keys {
        let limit = limits.get(&format!("{above}{key}")).and_then(Value::as_str);
        let default = schema.get("default").unwrap_or(&Value::Null);
        let (kind, limit, documentation) =
            (kind(schema), limit.unwrap_or_default(), description(schema));
        put(page, format_args!("| `{key}` | {kind} | `{default}` | {limit} | {documentation} |\n"));
    }
}

/// Returns the name of a schema's type in TOML terms.
fn kind(schema: &Value) -> &str {
    match schema.get("type").and_then(Value::as_str) {
        Some("array") => "list of strings",
        Some(other) => other,
        None => "",
    }
}

fn description(schema: &Value) -> String {
    let documentation = schema.get("description").and_then(Value::as_str).unwrap_or_default();
    documentation.replace('\n', " ").replace('|', "\\|")
}

/// Appends formatted text. Writing to a `String` cannot fail.
fn put(page: &mut String, text: std::fmt::Arguments<'_>) {
    let _written = page.write_fmt(text);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serve::mqtt::MqttSection;
    use crate::serve::outbound::OutboundSection;

    #[test]
    fn every_key_has_its_row_with_type_default_limits_and_meaning() {
        let page = text();
        let rows: Vec<Vec<&str>> = page
            .lines()
            .filter(|line| line.starts_with("| `") && !line.contains("`medulla serve"))
            .map(|line| line.trim_matches('|').split(" | ").map(str::trim).collect())
            .collect();
        let outbound = vec![OutboundSection::default()];
        let mqtt = vec![MqttSection::default()];
        let defaults = ServeConfig { outbound, mqtt, ..ServeConfig::default() }.render().unwrap();
        let keys = defaults.lines().filter(|line| line.contains(" = ")).count();
        assert_eq!(rows.len(), keys, "{page}");
        for row in &rows {
            let [_, kind, default, _, meaning] = row[..] else { panic!("{row:?}") };
            assert!(!kind.is_empty() && default != "`null`" && meaning.len() > 10, "{row:?}");
        }
        let shards = "| `shards` | integer | `16` | 1 to 16384 | Number of shards";
        assert!(page.contains(shards), "{page}");
    }
}
