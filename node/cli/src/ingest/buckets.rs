//! Ingests from object store buckets. Each object is downloaded to a temporary file and sent like a
//! local file. In a watched bucket, the object is then moved to a subfolder.

use std::fmt;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use node_bucket::limits::PART_BYTES;
use node_bucket::{Bucket, BucketError, Entry, Listing, S3Uri};
use schema_env::real::TcpNetwork;
use tempfile::NamedTempFile;

use super::unread::{Unread, UnreadEntries};
use super::watch::{
    COPIES_MAX, FILES_MAX, FileOutcome, REASONS, Stall, deliver, is_finished, unread_folder,
};
use super::workers::Pipeline;
use crate::failure::Failure;
use crate::object_store::named_in as object_store_named_in;
use crate::screen::Screen;

/// An object of a bucket.
#[derive(Debug, Clone)]
pub(super) struct Object {
    bucket: Bucket,
    entry: Entry,
}

impl fmt::Display for Object {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.bucket.place(), self.entry.name)
    }
}

/// Separates local paths from bucket URIs and opens the buckets.
///
/// # Errors
/// Returns [`Failure::Usage`] if a bucket URI is invalid or no object store is configured.
pub(super) fn split_paths_and_buckets(
    named: &[PathBuf],
    config: Option<&Path>,
) -> Result<(Vec<PathBuf>, Vec<Bucket>), Failure> {
    let (mut paths, mut buckets) = (Vec::new(), Vec::new());
    let mut store = None;
    for path in named {
        let Some(text) = path.to_str().filter(|text| S3Uri::has_s3_scheme(text)) else {
            paths.push(path.clone());
            continue;
        };
        let place: S3Uri = text.parse().map_err(|error| Failure::usage(format!("{error}")))?;
        let store = match &store {
            Some(known) => known,
            None => {
                let missing = "--config is missing: expected a configuration file with an \
                    [object_store] section";
                let file = config.ok_or_else(|| Failure::usage(format!("{text}: {missing}")))?;
                store.insert(object_store_named_in(file)?)
            }
        };
        let bucket = Bucket::open(&place, store, Arc::new(TcpNetwork));
        buckets.push(bucket.map_err(|error| bucket_failure(&place, &error))?);
    }
    Ok((paths, buckets))
}

fn bucket_failure(place: &dyn fmt::Display, error: &BucketError) -> Failure {
    let code = Some(error.code().as_str().to_owned());
    Failure::Failed { code, message: format!("{place}: {error}") }
}

/// Lists all objects under the bucket prefixes, sorted by name.
///
/// # Errors
/// Returns [`Failure::Failed`] if a bucket cannot be listed, or [`Failure::Usage`] if a prefix has
/// no objects.
pub(super) async fn find(buckets: &[Bucket]) -> Result<Vec<Object>, Failure> {
    let mut found = Vec::new();
    for bucket in buckets {
        let entries =
            bucket.list_all().await.map_err(|error| bucket_failure(bucket.place(), &error))?;
        if entries.is_empty() {
            return Err(Failure::usage(format!(
                "{}: no objects found under this prefix",
                bucket.place()
            )));
        }
        found.extend(entries.into_iter().map(|entry| Object { bucket: bucket.clone(), entry }));
    }
    Ok(found)
}

impl Object {
    /// Downloads the object to a temporary file, which is deleted when the returned value is
    /// dropped.
    pub(super) async fn fetch(&self) -> Result<NamedTempFile, Failure> {
        self.download().await.map_err(|error| match error {
            DownloadError::Store(error) => bucket_failure(self, &error),
            DownloadError::Disk(error) => Failure::failed(format!("{self}: {}", error.kind())),
        })
    }

    async fn download(&self) -> Result<NamedTempFile, DownloadError> {
        let Self { bucket, entry } = self;
        let mut file = NamedTempFile::new().map_err(DownloadError::Disk)?;
        let step = u64::try_from(PART_BYTES).unwrap_or(u64::MAX);
        let mut at = 0;
        while at < entry.bytes {
            let end = entry.bytes.min(at.saturating_add(step));
            let part =
                bucket.get_range(&entry.name, at..end).await.map_err(DownloadError::Store)?;
            file.write_all(&part).map_err(DownloadError::Disk)?;
            at = end;
        }
        if !bucket.is_unchanged(entry).await.map_err(DownloadError::Store)? {
            // The object was replaced during the download, so the copy may contain part of the new
            // object or a mix of both versions. Discard it.
            return Err(DownloadError::Store(BucketError::Missing));
        }
        file.flush().map_err(DownloadError::Disk)?;
        Ok(file)
    }

    /// Moves the object into a subfolder under an unused name. Returns the new name.
    async fn move_into(&self, folder: &str) -> Result<String, BucketError> {
        let name = &self.entry.name;
        for copy in 1..COPIES_MAX {
            let target = match copy {
                1 => format!("{folder}/{name}"),
                copy => format!("{folder}/{copy}-{name}"),
            };
            if !self.bucket.has(&target).await? {
                self.bucket.rename(&self.entry, &target).await?;
                return Ok(target);
            }
        }
        Err(BucketError::Exists)
    }
}

/// The reason why an object could not be downloaded.
#[derive(Debug)]
enum DownloadError {
    Store(BucketError),
    Disk(std::io::Error),
}

/// Sends the pending objects directly under a bucket's prefix.
///
/// # Errors
/// Returns the first error that left an object in place. The other objects are still sent.
pub(super) async fn send_waiting(
    bucket: &Bucket,
    unread: &mut UnreadEntries,
    pipeline: &Pipeline,
    screen: Screen,
) -> Result<(), Stall> {
    let listing = bucket.listing().await.map_err(|error| error.to_string())?;
    let Listing { entries, folders, unaddressable } = listing;
    let (mut waiting, temporary): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|entry| is_finished(&entry.name));
    // Send the oldest objects first.
    waiting.sort_by(|one, other| {
        (one.written_at_ms, &one.name).cmp(&(other.written_at_ms, &other.name))
    });
    let mut result = Ok(());
    for entry in waiting.into_iter().take(FILES_MAX) {
        let object = Object { bucket: bucket.clone(), entry };
        let sent = send(&object, pipeline, screen).await;
        result = result.and(sent.inspect_err(|why| screen.note(format!("{object}: {why}"))));
    }
    let skipped = (unaddressable.into_iter().map(|name| (Unread::Key, name)))
        .chain(folders.into_iter().filter_map(|name| Some((unread_folder(&name)?, name))))
        .chain(temporary.into_iter().map(|entry| (Unread::Temporary, entry.name)));
    let skipped = skipped.map(|(why, name)| (format!("{}/{name}", bucket.place()), why));
    result.and(unread.report(skipped.collect(), screen))
}

async fn send(object: &Object, pipeline: &Pipeline, screen: Screen) -> Result<(), Stall> {
    let copy = match object.download().await {
        Ok(copy) => copy,
        // The object has been removed or replaced since it was listed.
        Err(DownloadError::Store(BucketError::Missing)) => return Ok(()),
        Err(DownloadError::Store(error)) => return Err(error.to_string()),
        Err(DownloadError::Disk(error)) => return Err(format!("temporary file: {}", error.kind())),
    };
    let end = deliver(copy.path(), object.to_string(), pipeline, screen).await?;
    drop(copy);
    let unmoved = |error: BucketError| format!("an object cannot be moved: {error}");
    let target = match object.move_into(end.folder()).await {
        // The object was replaced in the meantime. The next poll sends the replacement.
        Err(BucketError::Missing) => return Ok(()),
        moved => moved.map_err(unmoved)?,
    };
    screen.note(format!("{object}: {}", end.folder()));
    if let FileOutcome::Refused(reasons) = end {
        let name = format!("{target}{REASONS}");
        object.bucket.put(&name, Bytes::from(reasons)).await.map_err(unmoved)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use node_app::{NodeConfig, assemble};

    use super::*;
    use crate::environment;
    use crate::ingest::Targets;
    use crate::ingest::kind::Format;
    use crate::progress::Progress;

    #[test]
    fn buckets_are_distinguished_from_folders() {
        let folder = tempfile::tempdir().unwrap();
        let (config, secret) = (folder.path().join("a.toml"), folder.path().join("secret"));
        std::fs::write(&secret, "canary").unwrap();
        let text = format!(
            "insecure_dev = true\nhttp = \"127.0.0.1:0\"\n[object_store]\nendpoint = \
             \"http://127.0.0.1:9\"\naccess_key = \"ward\"\nsecret_key_file = {secret:?}\n"
        );
        std::fs::write(&config, text).unwrap();
        let named = ["./drop", "s3://drop/lab"].map(PathBuf::from);
        let (paths, buckets) = split_paths_and_buckets(&named, Some(&config)).unwrap();
        assert_eq!(paths, [PathBuf::from("./drop")]);
        assert_eq!(buckets[0].place().to_string(), "s3://drop/lab");
        assert!(split_paths_and_buckets(&named, None).is_err(), "no object store is configured");
        assert!(split_paths_and_buckets(&[PathBuf::from("s3://A")], Some(&config)).is_err());
    }

    #[tokio::test]
    async fn sent_objects_are_moved_to_unique_names() {
        let bucket = Bucket::in_memory(&"s3://drop/lab".parse().unwrap());
        for content in ["one", "two!"] {
            bucket.put("day.csv", Bytes::from(content)).await.unwrap();
            let entry = bucket.head_object("day.csv").await.unwrap();
            let object = Object { bucket: bucket.clone(), entry };
            let copy = object.fetch().await.unwrap();
            assert_eq!(std::fs::read_to_string(copy.path()).unwrap(), content);
            object.move_into("sent").await.unwrap();
        }
        assert_eq!(bucket.get("sent/day.csv").await.unwrap(), "one");
        assert_eq!(bucket.get("sent/2-day.csv").await.unwrap(), "two!");
        assert!(bucket.list().await.unwrap().is_empty());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_object_is_sent_once_and_moved_according_to_its_outcome() {
        let folder = tempfile::tempdir().unwrap();
        let http = Some("127.0.0.1:0".to_owned());
        let config = NodeConfig { http, ..NodeConfig::new(folder.path().join("data")) };
        let node = Box::pin(assemble(environment::real(), config)).await.unwrap();
        let url = format!("http://{}/fhir", node.http_address().unwrap());
        let screen = Screen::new(false);
        let pipeline = Pipeline {
            targets: Targets::parse(&[url], None).unwrap(),
            format: Format::Auto,
            concurrency: 1,
            tally: Arc::default(),
            progress: Arc::new(Progress::new(screen, 0, "files")),
            called: None,
        };
        let bucket = Bucket::in_memory(&"s3://drop/lab".parse().unwrap());
        let mut unread = UnreadEntries::default();
        let good = r#"{ "resourceType": "Patient", "id": "p1", "gender": "female" }"#;
        let bad = r#"{ "resourceType": "Patient", "id": "p2", "gender": 7 }"#;
        for (name, content) in [("a.json", good), ("b.json", bad), ("c.json.part", good)] {
            bucket.put(name, Bytes::from(content)).await.unwrap();
        }
        send_waiting(&bucket, &mut unread, &pipeline, screen).await.unwrap();
        let names = || async {
            let entries = bucket.list_all().await.unwrap().into_iter();
            entries.map(|entry| entry.name).collect::<Vec<_>>()
        };
        let reasons = "refused/b.json.reasons.txt";
        assert_eq!(names().await, ["c.json.part", "refused/b.json", reasons, "sent/a.json"]);
        let report = bucket.get(reasons).await.unwrap();
        assert!(String::from_utf8_lossy(&report).contains("MED-FHIR-"), "{report:?}");
        send_waiting(&bucket, &mut unread, &pipeline, screen).await.unwrap();
        assert_eq!(names().await.len(), 4, "no object is ingested twice");
        bucket.put("inner/a.json", Bytes::from(good)).await.unwrap();
        send_waiting(&bucket, &mut unread, &pipeline, screen).await.unwrap();
        let stall = send_waiting(&bucket, &mut unread, &pipeline, screen).await.unwrap_err();
        assert!(stall.contains("subfolders"), "{stall}");
        // This key has the maximum length that S3 allows, so the object cannot be moved into
        // `sent`.
        bucket.put(&format!("{}.json", "a".repeat(1_015)), Bytes::from(good)).await.unwrap();
        bucket.put("d.json", Bytes::from(good)).await.unwrap();
        let stall = send_waiting(&bucket, &mut unread, &pipeline, screen).await.unwrap_err();
        assert!(stall.contains("cannot be moved"), "{stall}");
        assert!(bucket.has("sent/d.json").await.unwrap(), "LOSS-1: the watch continues");
        node.stop().await;
    }
}
