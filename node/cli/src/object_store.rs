//! The `[object_store]` section of the configuration file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_bucket::{Secret, StoreConfig, StoreTimeouts};
use node_client::tls::tls_config;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::client::trust::SYSTEM_AUTHORITIES;
use crate::credentials;
use crate::failure::Failure;

/// The `[object_store]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ObjectStoreSection {
    /// URL of the object store, for example `https://s3.eu-central-1.amazonaws.com` or
    /// `https://minio.example:9000`. `http://` works only with `insecure_dev`. If empty, no object
    /// store is used.
    pub endpoint: String,
    /// Region name of the object store.
    pub region: String,
    /// The node's access key ID. Its user needs permission to list, read, write and delete objects.
    pub access_key: String,
    /// File that contains the secret access key.
    pub secret_key_file: PathBuf,
    /// PEM file with the CA certificates that verify the object store. If empty, the system's CA
    /// certificates are used.
    pub authorities: String,
}

impl Default for ObjectStoreSection {
    fn default() -> Self {
        Self {
            endpoint: String::new(),
            region: "us-east-1".to_owned(),
            access_key: String::new(),
            secret_key_file: PathBuf::new(),
            authorities: String::new(),
        }
    }
}

impl ObjectStoreSection {
    /// Converts the section to the node's configuration. Returns `None` if no object store is
    /// configured.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if values conflict or a file cannot be read.
    pub fn config(&self, is_dev: bool) -> Result<Option<StoreConfig>, Failure> {
        let wrong = |reason: &str| Failure::usage(format!("[object_store] {reason}"));
        if self.endpoint.is_empty() {
            return Ok(None);
        }
        if self.access_key.is_empty() || self.secret_key_file.as_os_str().is_empty() {
            return Err(wrong("access_key or secret_key_file is missing"));
        }
        let read = |key: &str, file: &Path| {
            let text = std::fs::read_to_string(file);
            text.map_err(|error| wrong(&format!("{key} {}: {}", file.display(), error.kind())))
        };
        let secret = read("secret_key_file", &self.secret_key_file)?;
        if secret.trim().is_empty() {
            return Err(wrong("secret_key_file is empty"));
        }
        let tls = if self.endpoint.starts_with("https://") {
            let named = [self.authorities.as_str(), SYSTEM_AUTHORITIES];
            let file = named.into_iter().find(|file| !file.is_empty()).unwrap_or_default();
            let pem = read("authorities", Path::new(file))?;
            let tls = tls_config(&pem, None).map_err(|error| wrong(&error.to_string()))?;
            Some(Arc::new(tls))
        } else if self.endpoint.starts_with("http://") && is_dev {
            None
        } else {
            return Err(wrong("endpoint must begin with https://: objects contain patient data"));
        };
        let config = StoreConfig {
            endpoint: self.endpoint.clone(),
            region: self.region.clone(),
            access_key: self.access_key.clone(),
            secret_key: Secret::new(secret.trim()),
            tls,
            patience: StoreTimeouts::default(),
        };
        config.check().map_err(|error| wrong(&error.to_string()))?;
        Ok(Some(config))
    }
}

/// Reads the object store settings from a configuration file, such as a node's.
///
/// # Errors
/// Returns [`Failure::Usage`] if the file cannot be read or configures no object store.
pub fn named_in(file: &Path) -> Result<StoreConfig, Failure> {
    /// The relevant part of the configuration file.
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct PartialConfig {
        object_store: ObjectStoreSection,
        insecure_dev: bool,
    }

    let wrong = |reason: String| Failure::usage(format!("{}: {reason}", file.display()));
    let text = std::fs::read_to_string(file).map_err(|error| wrong(error.kind().to_string()))?;
    let text = credentials::expand_credentials_dir(&text).map_err(wrong)?;
    let named: PartialConfig =
        toml::from_str(&text).map_err(|error| wrong(error.message().to_owned()))?;
    let config = named.object_store.config(named.insecure_dev)?;
    config.ok_or_else(|| wrong("[object_store] endpoint is missing".to_owned()))
}
