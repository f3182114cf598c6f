//! Configuration through environment variables, for containers. Every key of the file can also be
//! set as `MEDULLA_SERVE_KEY` or `MEDULLA_SERVE_SECTION_KEY`.

use node_cli::nearest::nearest;
use toml::{Table, Value};

use super::config::ServeConfig;

/// The prefix of the variables. `MEDULLA_` alone would clash with the variables that Kubernetes
/// sets for a service named `medulla`.
const PREFIX: &str = "MEDULLA_SERVE_";
/// The arrays of tables, which are omitted from the serialised configuration when empty.
const REPEATED: [&str; 2] = ["outbound", "mqtt"];

/// Returns the names and values of the configuration variables, sorted by name.
pub(super) fn from_process_env() -> Vec<(String, Option<String>)> {
    let named = std::env::vars_os().filter_map(|(name, value)| {
        let name = name.into_string().ok().filter(|name| name.starts_with(PREFIX))?;
        Some((name, value.into_string().ok()))
    });
    let mut named: Vec<_> = named.collect();
    named.sort();
    named
}

fn name_of(key: &str) -> String {
    format!("{PREFIX}{}", key.replace('.', "_").to_ascii_uppercase())
}

fn keys(table: &Table) -> Vec<String> {
    let of_section = |(name, value): (&String, &Value)| match value.as_table() {
        Some(section) => section.keys().map(|key| format!("{name}.{key}")).collect(),
        None => vec![name.clone()],
    };
    table.iter().flat_map(of_section).collect()
}

/// Applies one variable and returns the key that it sets.
///
/// # Errors
/// Returns a description of the error. The configuration is then unchanged.
pub(super) fn apply_variable(
    config: &mut ServeConfig,
    name: &str,
    text: &str,
) -> Result<String, String> {
    let mut table = Table::try_from(&*config).map_err(|error| error.to_string())?;
    for repeated in REPEATED {
        table.entry(repeated).or_insert(Value::Array(Vec::new()));
    }
    let keys = keys(&table);
    let Some(key) = keys.iter().find(|key| name_of(key) == name) else {
        let names: Vec<String> = keys.iter().map(|key| name_of(key)).collect();
        let short = names.iter().filter_map(|name| name.strip_prefix(PREFIX));
        return Err(match nearest(name.trim_start_matches(PREFIX), short) {
            Some(near) => format!("no such setting; did you mean {PREFIX}{near}?"),
            None => "no such setting; `medulla serve --describe-config` lists them".to_owned(),
        });
    };
    let place = match key.split_once('.') {
        Some((section, key)) => table.get_mut(section).and_then(|section| section.get_mut(key)),
        None => table.get_mut(key),
    };
    if let Some(place) = place {
        *place = value(place, text)?;
    }
    *config = table.try_into().map_err(|error: toml::de::Error| error.message().to_owned())?;
    Ok(key.clone())
}

/// Parses the text as a value of the same type as `present`.
fn value(present: &Value, text: &str) -> Result<Value, String> {
    let word = text.trim();
    match present {
        Value::Boolean(_) => match &*word.to_ascii_lowercase() {
            "true" | "yes" | "on" | "1" => Ok(true.into()),
            "false" | "no" | "off" | "0" => Ok(false.into()),
            _ => Err(format!("is {text:?}; expected true or false")),
        },
        Value::Integer(_) => {
            let number = word.replace('_', "").parse::<i64>();
            number.map(Value::from).map_err(|_| format!("is {text:?}; expected a whole number"))
        }
        Value::Array(_) if word.starts_with('[') => {
            word.parse().map_err(|error: toml::de::Error| error.message().to_owned())
        }
        Value::Array(_) => {
            let items = word.split(',').map(str::trim).filter(|item| !item.is_empty());
            Ok(Value::Array(items.map(Value::from).collect()))
        }
        // Values read from secret files usually end with a newline.
        Value::String(_) | Value::Float(_) | Value::Datetime(_) | Value::Table(_) => {
            Ok(text.trim_end_matches(['\r', '\n']).into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_equivalent_to_file_settings() {
        let file = "http = '0.0.0.0:8443'\ninsecure_dev = true\n\
            [runtime]\nshards = 4096\n[web]\nbrowser_apps = ['https://a', 'https://b']\n\
            [object_store]\nregion = '7'\n[[outbound]]\nname = 'lab'\nevents = ['adt']";
        let mut config = ServeConfig::default();
        for (name, text) in [
            ("HTTP", "0.0.0.0:8443\n"),
            ("INSECURE_DEV", "True"),
            ("RUNTIME_SHARDS", " 4_096"),
            ("WEB_BROWSER_APPS", "https://a, https://b"),
            ("OBJECT_STORE_REGION", "7"),
            ("OUTBOUND", "[{ name = 'lab', events = ['adt'] }]"),
        ] {
            apply_variable(&mut config, &format!("{PREFIX}{name}"), text).unwrap();
        }
        assert_eq!(config, toml::from_str(file).unwrap());
    }

    #[test]
    fn invalid_variable_is_reported_and_changes_nothing() {
        let mut config = ServeConfig::default();
        for (name, text, expected) in [
            ("RUNTIME_SHARD", "4", "did you mean MEDULLA_SERVE_RUNTIME_SHARDS?"),
            ("RUNTIME_SHARDS", "many", "a whole number"),
            ("RUNTIME_SHARDS", "70000", "70000"),
            ("CLUSTER_FORM", "", "true or false"),
            ("MQTT", "[{ colour = 1 }]", "colour"),
        ] {
            let refused =
                apply_variable(&mut config, &format!("{PREFIX}{name}"), text).unwrap_err();
            assert!(refused.contains(expected), "{name}: {refused}");
        }
        assert_eq!(config, ServeConfig::default());
    }

    #[test]
    fn variable_names_are_unique() {
        let keys = keys(&Table::try_from(ServeConfig::default()).unwrap());
        let names: std::collections::BTreeSet<_> = keys.iter().map(|key| name_of(key)).collect();
        assert!(keys.len() > 80 && names.len() == keys.len(), "{keys:?}");
    }
}
