//! Operations on the objects under a prefix in a bucket. Writes are atomic: a partially written
//! object is never visible to readers.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue, IF_MATCH};
use object_store::aws::AmazonS3Builder;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    BackoffConfig, ClientOptions, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions,
    PutPayload, PutResult, RetryConfig,
};
use schema_env::Network;

use crate::error::BucketError;
use crate::http_client::{StoreConfig, StoreHttpClient};
use crate::limits::{
    BACKOFF_SECONDS_MAX, INITIAL_BACKOFF_MS, PART_BYTES, PARTS_AT_ONCE_MAX, RETRY_SECONDS_MAX,
};
use crate::listing::{is_marked, to_display};
use crate::s3_uri::S3Uri;

/// The header that makes a copy conditional on the source's entity tag.
const COPY_IF_MATCH: &str = "x-amz-copy-source-if-match";

/// The metadata of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The object's name, relative to the prefix.
    pub name: String,
    /// The size, in bytes.
    pub bytes: u64,
    /// The last modification time by the store's clock, in milliseconds since the Unix epoch.
    pub written_at_ms: i64,
    /// The entity tag (ETag). Empty if the store provides none.
    pub tag: String,
}

/// The objects directly below a prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listing {
    /// The addressable objects, sorted by name.
    pub entries: Vec<Entry>,
    /// Names of the prefixes one level below.
    pub folders: Vec<String>,
    /// The names of objects and folders that cannot be addressed, with `?` marking each invalid
    /// position.
    pub unaddressable: Vec<String>,
}

/// The result of a successful write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PutOutcome {
    /// Whether the bucket is versioned, so that it retains replaced and deleted objects.
    pub keeps_former: bool,
}

/// A bucket and a prefix. Cheap to clone.
#[derive(Clone)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    /// The builder of clients for conditional requests. `None` for an in-memory store.
    builder: Option<Arc<AmazonS3Builder>>,
    place: S3Uri,
}

impl std::fmt::Debug for Bucket {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omit the client, whose `Debug` output would reveal its keys.
        write!(formatter, "Bucket({})", self.place)
    }
}

impl Bucket {
    /// Opens a bucket and prefix in the configured store. Sends no request.
    ///
    /// # Errors
    /// Returns [`BucketError::Config`] if the configuration is invalid.
    pub fn open(
        place: &S3Uri,
        config: &StoreConfig,
        network: Arc<dyn Network>,
    ) -> Result<Self, BucketError> {
        config.check()?;
        let line = StoreHttpClient::new(config, network)?;
        let backoff = BackoffConfig {
            init_backoff: Duration::from_millis(INITIAL_BACKOFF_MS),
            max_backoff: Duration::from_secs(BACKOFF_SECONDS_MAX),
            base: 2.0,
        };
        let retry = RetryConfig {
            backoff,
            max_retries: config.patience.repeats_max,
            retry_timeout: Duration::from_secs(RETRY_SECONDS_MAX),
        };
        let builder = AmazonS3Builder::new()
            .with_endpoint(config.endpoint.trim_end_matches('/'))
            .with_region(&config.region)
            .with_bucket_name(place.bucket())
            .with_access_key_id(&config.access_key)
            .with_secret_access_key(config.secret_key.expose())
            .with_disable_bulk_delete(true)
            .with_retry(retry)
            .with_http_connector(line);
        let store =
            builder.clone().build().map_err(|_| BucketError::Config("its region is invalid"))?;
        Ok(Self { store: Arc::new(store), builder: Some(Arc::new(builder)), place: place.clone() })
    }

    /// Creates a non-persistent in-memory store, for tests.
    #[must_use]
    pub fn in_memory(place: &S3Uri) -> Self {
        Self { store: Arc::new(InMemory::new()), builder: None, place: place.clone() }
    }

    /// Returns the bucket and prefix.
    #[must_use]
    pub const fn place(&self) -> &S3Uri {
        &self.place
    }

    fn path(&self, name: &str) -> Result<Path, BucketError> {
        self.place.path(name).ok_or(BucketError::Name)
    }

    /// Writes an object, replacing any object with the same name. The object is durable when this
    /// returns.
    ///
    /// # Errors
    /// Returns a [`BucketError`] on failure. The object may or may not have been written.
    pub async fn put(&self, name: &str, bytes: Bytes) -> Result<PutOutcome, BucketError> {
        let path = self.path(name)?;
        let result = if bytes.len() <= PART_BYTES {
            self.store.put(&path, PutPayload::from_bytes(bytes)).await
        } else {
            match self.put_parts(&path, &bytes).await {
                // The response to the completion request was lost, and the retry found no such
                // upload. Upload again.
                Err(object_store::Error::NotFound { .. }) => self.put_parts(&path, &bytes).await,
                result => result,
            }
        };
        Ok(put_outcome(&result?))
    }

    async fn put_parts(&self, path: &Path, bytes: &Bytes) -> object_store::Result<PutResult> {
        let mut upload = self.store.put_multipart(path).await?;
        let starts = (0..bytes.len()).step_by(PART_BYTES);
        let parts = starts.map(|from| {
            let part = bytes.slice(from..bytes.len().min(from.saturating_add(PART_BYTES)));
            upload.put_part(PutPayload::from_bytes(part))
        });
        let parts: Vec<_> = parts.collect();
        let sending = stream::iter(parts).buffer_unordered(PARTS_AT_ONCE_MAX);
        let whole = match sending.try_collect::<()>().await {
            Ok(()) => upload.complete().await,
            Err(error) => Err(error),
        };
        if whole.is_err() {
            // Abort the failed upload. Readers cannot see its parts, so a failure of the abort is
            // ignored; a lifecycle rule of the bucket then removes them.
            drop(upload.abort().await);
        }
        whole
    }

    /// Writes a small object unless one with this name exists.
    ///
    /// # Errors
    /// Returns [`BucketError::Exists`] if the object exists, even if this call wrote it and the
    /// response was lost. Returns another error if the write fails.
    pub async fn put_new(&self, name: &str, bytes: Bytes) -> Result<PutOutcome, BucketError> {
        let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
        let (path, payload) = (self.path(name)?, PutPayload::from_bytes(bytes));
        Ok(put_outcome(&self.store.put_opts(&path, payload, options).await?))
    }

    /// Reads an entire object.
    ///
    /// # Errors
    /// Returns a [`BucketError`] if the object is missing or the request fails.
    pub async fn get(&self, name: &str) -> Result<Bytes, BucketError> {
        let found = self.store.get(&self.path(name)?).await?;
        Ok(found.bytes().await?)
    }

    /// Reads a byte range of an object. The result is shorter if the object ends within the range.
    ///
    /// # Errors
    /// Returns a [`BucketError`] if the request fails or the object ends before the start of the
    /// range.
    pub async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        let path = self.path(name)?;
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        Ok(self.store.get_range(&path, range).await?)
    }

    /// Checks that the bucket exists and that the configured user may read it.
    ///
    /// # Errors
    /// Returns a [`BucketError`] if the bucket is missing, access is denied or the store is
    /// unreachable.
    pub async fn check(&self) -> Result<(), BucketError> {
        // Use a listing: for a single object, stores do not report whether the bucket or the object
        // is missing.
        let nothing = self.path("is-there")?;
        self.store.list_with_delimiter(Some(&nothing)).await?;
        Ok(())
    }

    /// Returns the metadata of an object.
    ///
    /// # Errors
    /// Returns a [`BucketError`] if the object is missing or the request fails.
    pub async fn head_object(&self, name: &str) -> Result<Entry, BucketError> {
        let found = self.store.head(&self.path(name)?).await?;
        self.entry(found).ok_or(BucketError::Missing)
    }

    /// Returns whether an object with this name exists.
    ///
    /// # Errors
    /// Returns a [`BucketError`] if the request fails.
    pub async fn has(&self, name: &str) -> Result<bool, BucketError> {
        match self.head_object(name).await {
            Ok(_) => Ok(true),
            Err(BucketError::Missing) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Lists the objects directly under the prefix, sorted by name. Objects with a slash in their
    /// name are excluded.
    ///
    /// # Errors
    /// Returns `BucketError::Name` if an object cannot be addressed, or another [`BucketError`] if
    /// the request fails.
    pub async fn list(&self) -> Result<Vec<Entry>, BucketError> {
        let Listing { entries, unaddressable, .. } = self.listing().await?;
        if unaddressable.is_empty() { Ok(entries) } else { Err(BucketError::Name) }
    }

    /// Like `list`, but reports unaddressable names separately instead of failing.
    ///
    /// # Errors
    /// Returns a [`BucketError`] if the request fails.
    pub async fn listing(&self) -> Result<Listing, BucketError> {
        let found = self.store.list_with_delimiter(self.place.prefix_path().as_ref()).await?;
        let objects = found.objects.iter().map(|one| &one.location);
        let names =
            objects.chain(&found.common_prefixes).filter_map(|path| self.place.relative_name(path));
        let unaddressable = names.filter(|name| is_marked(name)).map(to_display).collect();
        let folders =
            found.common_prefixes.iter().filter_map(|path| self.place.relative_name(path));
        let folders = folders.filter(|name| !is_marked(name)).map(str::to_owned).collect();
        let mut entries = self.entries(found.objects);
        entries.retain(|entry| !is_marked(&entry.name));
        Ok(Listing { entries, folders, unaddressable })
    }

    /// Lists all objects under the prefix recursively, sorted by name.
    ///
    /// # Errors
    /// Returns `BucketError::Name` if an object cannot be addressed, or another [`BucketError`] if
    /// the request fails.
    pub async fn list_all(&self) -> Result<Vec<Entry>, BucketError> {
        let found = self.store.list(self.place.prefix_path().as_ref()).try_collect().await?;
        let entries = self.entries(found);
        let is_complete = !entries.iter().any(|entry| is_marked(&entry.name));
        if is_complete { Ok(entries) } else { Err(BucketError::Name) }
    }

    fn entries(&self, found: Vec<ObjectMeta>) -> Vec<Entry> {
        let mut entries: Vec<_> = found.into_iter().filter_map(|one| self.entry(one)).collect();
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        entries
    }

    /// Converts an object's metadata. Returns `None` for the marker object that some programs
    /// create for an empty folder.
    fn entry(&self, found: ObjectMeta) -> Option<Entry> {
        let name = self.place.relative_name(&found.location)?.to_owned();
        let (bytes, written_at_ms) = (found.size, found.last_modified.timestamp_millis());
        Some(Entry { name, bytes, written_at_ms, tag: found.e_tag.unwrap_or_default() })
    }

    /// Returns whether a listed object still exists and has not been replaced.
    ///
    /// # Errors
    /// Returns a [`BucketError`] if the request fails.
    pub async fn is_unchanged(&self, entry: &Entry) -> Result<bool, BucketError> {
        match self.head_object(&entry.name).await {
            Ok(now) => Ok(now.bytes == entry.bytes && now.tag == entry.tag),
            Err(BucketError::Missing) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Moves a listed object to the name `other`. An object that replaces it in the meantime is not
    /// deleted.
    ///
    /// # Errors
    /// Returns `BucketError::Missing` if the object was replaced or removed before the copy. After
    /// any other error, both names may exist.
    pub async fn rename(&self, entry: &Entry, other: &str) -> Result<(), BucketError> {
        let (from, to) = (&self.path(&entry.name)?, &self.path(other)?);
        let copy = |store: Arc<dyn ObjectStore>| async move { store.copy(from, to).await };
        if !self.if_unchanged(entry, HeaderName::from_static(COPY_IF_MATCH), copy).await? {
            return Err(BucketError::Missing);
        }
        let delete = |store: Arc<dyn ObjectStore>| async move { store.delete(from).await };
        self.if_unchanged(entry, IF_MATCH, delete).await.map(drop)
    }

    /// Sends a request with the object's entity tag in the `condition` header, and returns whether
    /// it took effect. The object is also checked first, because some stores ignore or reject
    /// conditions.
    async fn if_unchanged<F: Future<Output = object_store::Result<()>>>(
        &self,
        entry: &Entry,
        condition: HeaderName,
        request: impl Fn(Arc<dyn ObjectStore>) -> F,
    ) -> Result<bool, BucketError> {
        let conditional = self.with_header(condition, &entry.tag);
        for store in conditional.into_iter().chain([Arc::clone(&self.store)]) {
            if !self.is_unchanged(entry).await? {
                break;
            }
            match request(store).await.map_err(BucketError::from) {
                Ok(()) => return Ok(true),
                Err(BucketError::Exists | BucketError::Missing) => {}
                Err(BucketError::Away(reason)) if reason.starts_with("501") => {}
                Err(error) => return Err(error),
            }
        }
        match self.is_unchanged(entry).await? {
            true => Err(BucketError::Away("it rejects the request".to_owned())),
            false => Ok(false),
        }
    }

    /// Returns a client that adds a header to its requests and does not retry them.
    fn with_header(&self, name: HeaderName, value: &str) -> Option<Arc<dyn ObjectStore>> {
        let value = HeaderValue::from_str(value).ok().filter(|value| !value.is_empty())?;
        let mut headers = HeaderMap::new();
        headers.insert(name, value);
        let builder = AmazonS3Builder::clone(self.builder.as_ref()?)
            .with_client_options(ClientOptions::new().with_default_headers(headers))
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() });
        Some(Arc::new(builder.build().ok()?))
    }

    /// Deletes an object. It is not an error if the object does not exist.
    ///
    /// # Errors
    /// Returns a [`BucketError`] on failure. The object may or may not have been deleted.
    pub async fn delete(&self, name: &str) -> Result<(), BucketError> {
        match self.store.delete(&self.path(name)?).await.map_err(BucketError::from) {
            Ok(()) | Err(BucketError::Missing) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

fn put_outcome(result: &PutResult) -> PutOutcome {
    // Buckets with suspended versioning report every version as `null`.
    let version = result.version.as_deref().filter(|version| *version != "null");
    PutOutcome { keeps_former: version.is_some() }
}
