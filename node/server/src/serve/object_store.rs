//! The `[object_store]` configuration section: the object store for buckets that are used instead
//! of folders.

use std::path::{Path, PathBuf};

use node_bucket::S3Uri;
use node_cli::failure::Failure;

use super::config::ServeConfig;

/// Parses a setting that can be a folder or a bucket. Both results are `None` if the setting is
/// empty.
///
/// # Errors
/// Returns [`Failure::Usage`] for a malformed bucket URI.
pub(super) fn folder_or_bucket(
    key: &str,
    stated: &Path,
) -> Result<(Option<PathBuf>, Option<S3Uri>), Failure> {
    match stated.to_str().filter(|text| S3Uri::has_s3_scheme(text)) {
        Some(text) => {
            let place = text.parse();
            let place = place.map_err(|error| Failure::usage(format!("{key}: {error}")))?;
            Ok((None, Some(place)))
        }
        None if stated.as_os_str().is_empty() => Ok((None, None)),
        None => Ok((Some(stated.to_owned()), None)),
    }
}

/// Parses a setting that must be a folder. Returns `None` if the setting is empty.
///
/// # Errors
/// Returns [`Failure::Usage`] if the setting is a bucket URI.
pub(super) fn folder_only(key: &str, stated: &Path) -> Result<Option<PathBuf>, Failure> {
    match folder_or_bucket(key, stated)? {
        (folder, None) => Ok(folder),
        (_, Some(place)) => Err(Failure::usage(format!("{key} must be a folder, not {place}"))),
    }
}

impl ServeConfig {
    /// Checks that buckets are used only in settings that support them, and that an object store is
    /// configured for them.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if a bucket URI is malformed or not allowed, or if no object
    /// store is configured.
    pub(super) fn check_buckets(&self) -> Result<(), Failure> {
        folder_only("data", &self.data)?;
        folder_only("import_folder", &self.import_folder)?;
        let images = self.imaging.config()?.bucket;
        let lake = self.lake.config(self.insecure_dev)?.and_then(|lake| lake.bucket);
        let named = [("[imaging]", images), ("[lake]", lake)];
        let missing = named.iter().find(|(_, bucket)| bucket.is_some());
        match missing.filter(|_| self.object_store.endpoint.is_empty()) {
            Some((section, _)) => {
                let reason = "folder is a bucket, and [object_store] has no endpoint";
                Err(Failure::usage(format!("{section} {reason}")))
            }
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_bucket::Secret;
    use node_cli::object_store::ObjectStoreSection;

    #[test]
    fn a_store_has_an_address_and_keys() {
        let folder = tempfile::tempdir().unwrap();
        let secret = folder.path().join("secret");
        std::fs::write(&secret, "canary\n").unwrap();
        let section = ObjectStoreSection {
            endpoint: "http://127.0.0.1:9000".to_owned(),
            access_key: "ward".to_owned(),
            secret_key_file: secret,
            ..ObjectStoreSection::default()
        };
        let config = section.config(true).unwrap().unwrap();
        assert_eq!(config.secret_key, Secret::new("canary"));
        assert!(!format!("{config:?}").contains("canary"));
        assert!(ObjectStoreSection::default().config(false).unwrap().is_none());
        assert!(section.config(false).is_err(), "plaintext is for development only");
        let with = |change: fn(&mut ObjectStoreSection)| {
            let mut section = section.clone();
            change(&mut section);
            section.config(true)
        };
        assert!(with(|section| section.access_key.clear()).is_err());
        assert!(with(|section| section.secret_key_file = "/no/such/file".into()).is_err());
        assert!(with(|section| section.endpoint = "127.0.0.1:9000".to_owned()).is_err());
        assert!(with(|section| section.endpoint = "http://h/path".to_owned()).is_err());
    }

    #[test]
    fn bucket_uri_is_accepted_in_place_of_a_folder() {
        let read = |text: &str| folder_or_bucket("folder", Path::new(text)).unwrap();
        assert_eq!(read(""), (None, None));
        assert_eq!(read("/srv/images"), (Some("/srv/images".into()), None));
        assert_eq!(read("s3://images/a"), (None, Some("s3://images/a".parse().unwrap())));
        assert!(folder_or_bucket("folder", Path::new("s3://A")).is_err());
        let mut config: ServeConfig = toml::from_str("[imaging]\nfolder = 's3://images'").unwrap();
        assert!(config.check_buckets().is_err(), "there is no store");
        config.object_store.endpoint = "https://s3.example".to_owned();
        assert!(config.check_buckets().is_ok());
        config.import_folder = "s3://images".into();
        assert!(config.check_buckets().is_err(), "a folder only");
    }
}
