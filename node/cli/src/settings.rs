//! Persistent CLI settings from the environment, a profile or the last login. Command-line options
//! override them. Servers ignore these settings and use their own configuration.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

use crate::failure::Failure;
use crate::nearest::nearest;

/// The default URL of a node on this machine.
pub(crate) const DEFAULT_NODE_URL: &str = "http://127.0.0.1:8080";
/// The profile used if none is specified.
const DEFAULT_PROFILE: &str = "default";
const PROFILES_FILE: &str = "profiles.toml";
/// Purposes of use that the configured purpose does not override. A command that defaults to one of
/// these keeps it, because the configured purpose is meant for access to patient records.
const FIXED_PURPOSES: [&str; 2] = ["HSYSADMIN", "PATRQT"];
const KEYS: [&str; 6] = ["to", "purpose", "principal", "token", "authority", "identity"];

/// The help text that describes these settings.
pub const HELP: &str = "Settings that need not be repeated:
  MEDULLA_TO, MEDULLA_PURPOSE, MEDULLA_PRINCIPAL, MEDULLA_TOKEN (a file), MEDULLA_AUTHORITY,
  MEDULLA_IDENTITY, MEDULLA_PROFILE; or a table of the file medulla/profiles.toml in ~/.config:
    [default]
    to = \"https://medulla.example:8080\"
    purpose = \"TREAT\"
  Precedence, highest first: options, the environment, the profile, the last `medulla login`,
  the default. Bench and the servers ignore these settings.";

/// The settings from one source: the environment, a profile or the last login.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SettingsLayer {
    /// Address of the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The purpose of use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purpose: Option<String>,
    /// The name of the caller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub principal: Option<String>,
    /// File with a token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<PathBuf>,
    /// File with the CA certificates that verify the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authority: Option<PathBuf>,
    /// File with the client certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<PathBuf>,
}

impl SettingsLayer {
    /// Returns whether these settings include a token or a client certificate.
    fn has_credential(&self) -> bool {
        self.token.is_some() || self.identity.is_some()
    }
}

/// The settings from all sources, in descending order of precedence.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    places: Vec<SettingsLayer>,
    /// The file that records the last login, or `None` if there is no home directory.
    pub(crate) login: Option<PathBuf>,
    /// The error from reading the settings. It is reported only by commands that need them.
    problem: Option<String>,
}

pub(crate) static SETTINGS: OnceLock<Settings> = OnceLock::new();

/// The inputs from which settings are read.
pub struct Sources<'a> {
    /// Looks up an environment variable.
    pub variable: &'a dyn Fn(&str) -> Option<String>,
    /// The profile specified on the command line.
    pub profile: Option<String>,
}

impl Sources<'_> {
    fn text(&self, name: &str) -> Option<String> {
        (self.variable)(name).filter(|text| !text.is_empty())
    }

    /// Returns this program's folder in the user's configuration directory.
    fn folder(&self) -> Option<PathBuf> {
        let own = self.text("XDG_CONFIG_HOME").map(PathBuf::from);
        let own = own.filter(|folder| folder.is_absolute());
        let home = || Some(PathBuf::from(self.text("HOME")?).join(".config"));
        Some(own.or_else(home)?.join("medulla"))
    }

    fn environment(&self) -> SettingsLayer {
        let text = |name: &str| self.text(&format!("MEDULLA_{name}"));
        let file = |name: &str| text(name).map(PathBuf::from);
        SettingsLayer {
            to: text("TO"),
            purpose: text("PURPOSE"),
            principal: text("PRINCIPAL"),
            token: file("TOKEN"),
            authority: file("AUTHORITY"),
            identity: file("IDENTITY"),
        }
    }

    /// Reads the settings from all sources.
    pub fn read(&self) -> Settings {
        let places = vec![self.environment()];
        let mut settings = Settings { places, ..Settings::default() };
        let named = self.profile.clone().or_else(|| self.text("MEDULLA_PROFILE"));
        let Some(folder) = self.folder() else {
            settings.problem = named.map(|name| format!("profile {name}: HOME is not set"));
            return settings;
        };
        let path = folder.join(PROFILES_FILE);
        match profile(&path, named.as_deref()) {
            Ok(profile) => settings.places.push(profile),
            Err(problem) => settings.problem = Some(format!("{}: {problem}", path.display())),
        }
        let login = login_file(&folder, named.as_deref().unwrap_or(DEFAULT_PROFILE));
        // An unreadable login file is ignored. The next login overwrites it.
        let text = std::fs::read_to_string(&login).ok();
        let last = text.and_then(|text| toml::from_str::<SettingsLayer>(&text).ok());
        // Deleting the token file logs the user out.
        let is_kept = |last: &SettingsLayer| last.token.as_ref().is_none_or(|token| token.exists());
        settings.places.extend(last.filter(is_kept));
        settings.login = Some(login);
        settings
    }
}

/// Reads one profile from the profiles file.
fn profile(path: &Path, name: Option<&str>) -> Result<SettingsLayer, String> {
    let text = match std::fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound && name.is_none() => {
            return Ok(SettingsLayer::default());
        }
        Err(error) => return Err(error.kind().to_string()),
    };
    let profiles: BTreeMap<String, toml::Table> =
        toml::from_str(&text).map_err(|error| error.to_string())?;
    let wanted = name.unwrap_or(DEFAULT_PROFILE);
    let Some(profile) = profiles.get(wanted) else {
        let known = profiles.keys().cloned().collect::<Vec<_>>().join(", ");
        let missing = format!("there is no profile {wanted}, only: {known}");
        return if name.is_none() { Ok(SettingsLayer::default()) } else { Err(missing) };
    };
    if let Some(key) = profile.keys().find(|key| !KEYS.contains(&key.as_str())) {
        let known = nearest(key, KEYS.into_iter()).map_or_else(
            || format!("valid keys are {}", KEYS.join(", ")),
            |near| format!("did you mean {near}?"),
        );
        return Err(format!("profile {wanted}: unknown key {key}; {known}"));
    }
    let stated: Result<SettingsLayer, _> = profile.clone().try_into();
    let mut stated =
        stated.map_err(|error| format!("profile {wanted}: {}", error.message().trim()))?;
    // Relative paths are resolved against the folder of the profiles file.
    let folder = path.parent().unwrap_or(Path::new(""));
    for file in [&mut stated.token, &mut stated.authority, &mut stated.identity] {
        *file = file.take().map(|file| folder.join(file));
    }
    Ok(stated)
}

fn login_file(folder: &Path, profile: &str) -> PathBuf {
    let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '_' };
    folder.join(format!("login-{}.toml", profile.chars().map(plain).collect::<String>()))
}

impl Settings {
    fn first<T: Clone>(&self, pick: impl Fn(&SettingsLayer) -> &Option<T>) -> Option<T> {
        self.places.iter().find_map(|place| pick(place).clone())
    }

    /// Returns the error from reading the settings, if any.
    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// Returns the URL of the node to use if no option specifies one.
    pub fn node(&self) -> String {
        self.first(|stated| &stated.to).unwrap_or_else(|| DEFAULT_NODE_URL.to_owned())
    }

    /// Sets these settings as the default option values of every command, so that `--help` shows
    /// them.
    pub fn apply_as_defaults(&self, command: clap::Command) -> clap::Command {
        let command = command.mut_args(|argument| self.argument(argument));
        command.mut_subcommands(|command| self.apply_as_defaults(command))
    }

    fn argument(&self, argument: clap::Arg) -> clap::Arg {
        let has_usual = argument.get_default_values().first().is_some_and(|usual| {
            usual.to_str().is_some_and(|usual| usual.ends_with("://127.0.0.1:8080"))
        });
        let is_required = argument.is_required_set();
        let value = match argument.get_id().as_str() {
            // Apply the setting only to a `--to` option that is required or defaults to the local
            // node. This excludes the bench command, which fills a node with synthetic patients and
            // so needs an explicit target.
            "to" if has_usual || is_required => self.first(|stated| &stated.to),
            "purpose" if is_required => self.first(|stated| &stated.purpose),
            "principal" => self.first(|stated| &stated.principal),
            _ => None,
        };
        match value {
            // Leaking the value is acceptable, because the command line is parsed once per process.
            Some(value) => argument.required(false).default_value(&*value.leak()),
            None => argument,
        }
    }

    /// Returns the credential and CA files for the nodes that a command contacts. Files that a
    /// profile or login specifies for one node apply only to that node, so its token is never sent
    /// to another.
    ///
    /// # Errors
    ///
    /// Returns a usage error if the settings could not be loaded.
    pub fn files(&self, nodes: &[String]) -> Result<SettingsLayer, Failure> {
        if let Some(problem) = &self.problem {
            return Err(Failure::usage(problem));
        }
        let is_node = |to: &String| nodes.iter().any(|node| origin(node) == origin(to));
        let is_meant = |place: &&SettingsLayer| place.to.as_ref().is_none_or(is_node);
        let (environment, others) = self.places.split_at(self.places.len().min(1));
        let places = environment.iter().chain(others.iter().filter(is_meant)).cloned().collect();
        let meant = Self { places, ..Self::default() };
        // The token must come from the first source that has any credential, so a lower-precedence
        // token does not override a certificate.
        let proof = meant.places.iter().find(|place| place.has_credential());
        Ok(SettingsLayer {
            token: proof.and_then(|place| place.token.clone()),
            authority: meant.first(|stated| &stated.authority),
            identity: meant.first(|stated| &stated.identity),
            ..SettingsLayer::default()
        })
    }
}

/// Stores the settings for commands that need more than their options.
pub fn set(settings: Settings) {
    // The result is ignored, because `main` calls this function only once and tests do not call it.
    let _is_first = SETTINGS.set(settings);
}

/// Returns the URL of the node to use if no option specifies one.
pub fn node() -> String {
    SETTINGS.get().map_or_else(|| DEFAULT_NODE_URL.to_owned(), Settings::node)
}

/// Returns the purpose of use for a command whose default purpose is `usual`.
pub(crate) fn purpose(usual: &str) -> String {
    let stated = SETTINGS.get().and_then(|settings| settings.first(|stated| &stated.purpose));
    let stated = stated.filter(|_| !FIXED_PURPOSES.contains(&usual));
    stated.unwrap_or_else(|| usual.to_owned())
}

/// Returns the origin (`https://host:port`) of a URL.
fn origin(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let host = rest.split('/').next().unwrap_or_default();
    format!("{scheme}://{host}").to_ascii_lowercase()
}

/// The help heading of the global options.
pub const GLOBAL_OPTIONS_HEADING: &str = "Options of every command";

#[cfg(test)]
mod tests {

    use super::*;

    /// Reads the settings from a home directory with these files and variables.
    fn read(files: &[(&str, &str)], variables: &[(&str, &str)]) -> Settings {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join(".config/medulla");
        std::fs::create_dir_all(&folder).unwrap();
        for (name, text) in files {
            std::fs::write(folder.join(name), text).unwrap();
        }
        let path = home.path().to_str().unwrap();
        let variables: BTreeMap<_, _> = variables.iter().copied().chain([("HOME", path)]).collect();
        let variable = |name: &str| variables.get(name).map(|value| (*value).to_owned());
        Sources { variable: &variable, profile: None }.read()
    }

    const PROFILES: &str = "[default]\nto = \"https://a:1\"\npurpose = \"TREAT\"\n\
        token = \"a.token\"\n[test]\nto = \"https://b:1\"\n";
    const LOGIN: (&str, &str) = ("login-default.toml", "to = \"https://c:1\"\ntoken = \"/\"");
    const LOGGED_OUT: (&str, &str) =
        ("login-default.toml", "to = \"https://c:1\"\ntoken = \"/gone\"");

    fn node(settings: &Settings) -> Option<String> {
        settings.first(|stated| &stated.to)
    }

    #[test]
    fn environment_overrides_profile_which_overrides_login() {
        let profiles = (PROFILES_FILE, PROFILES);
        let cases: [(&[_], &[_], _); 6] = [
            (&[], &[], None),
            (&[LOGGED_OUT], &[], None),
            (&[LOGIN], &[], Some("https://c:1")),
            (&[LOGIN, profiles], &[], Some("https://a:1")),
            (&[LOGIN, profiles], &[("MEDULLA_PROFILE", "test")], Some("https://b:1")),
            (&[LOGIN, profiles], &[("MEDULLA_TO", "http://d:1")], Some("http://d:1")),
        ];
        for (files, variables, expected) in cases {
            assert_eq!(node(&read(files, variables)).as_deref(), expected, "{variables:?}");
        }
    }

    #[test]
    fn token_is_used_only_for_its_own_node() {
        let settings = read(&[LOGIN, (PROFILES_FILE, PROFILES)], &[]);
        let token = |node: &str| settings.files(&[node.to_owned()]).unwrap().token;
        assert!(token("https://A:1/fhir").unwrap().ends_with(".config/medulla/a.token"));
        assert_eq!(token("https://c:1/"), Some(PathBuf::from("/")));
        assert_eq!(token("https://elsewhere:1"), None);
        let anywhere = read(&[], &[("MEDULLA_TOKEN", "t")]).files(&["https://x".to_owned()]);
        assert_eq!(anywhere.unwrap().token, Some(PathBuf::from("t")));
    }

    #[test]
    fn lower_precedence_token_does_not_override_a_certificate() {
        let node = ["https://c:1".to_owned()];
        let settings = read(&[LOGIN], &[("MEDULLA_IDENTITY", "gate.pem")]);
        let stated = settings.files(&node).unwrap();
        assert_eq!((stated.token, stated.identity), (None, Some(PathBuf::from("gate.pem"))));
    }

    #[test]
    fn invalid_profile_is_reported_by_commands_that_need_it() {
        let cases = [
            ("[default]\nurl = 1", "", "unknown key url; valid keys are to"),
            ("[default]\npurpos = \"TREAT\"", "", "did you mean purpose?"),
            ("[default]\nto = 1", "", "invalid type"),
            ("[default", "", "profiles.toml"),
            (PROFILES, "tset", "no profile tset, only: default, test"),
        ];
        for (text, name, expected) in cases {
            let settings = read(&[(PROFILES_FILE, text)], &[("MEDULLA_PROFILE", name)]);
            let message = settings.files(&[]).unwrap_err().line().unwrap();
            assert!(message.contains(expected), "{message}");
        }
    }
}
