//! The objects of a bucket below a prefix. An object is there whole or not at all: what a store
//! did not acknowledge is read by nobody.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue, IF_MATCH};
use node_env::Network;
use object_store::aws::AmazonS3Builder;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    BackoffConfig, ClientOptions, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions,
    PutPayload, PutResult, RetryConfig,
};

use crate::error::BucketError;
use crate::limits::{
    PART_BYTES, PARTS_AT_ONCE_MAX, PAUSE_MS, PAUSE_SECONDS_MAX, REPEATING_SECONDS_MAX,
};
use crate::line::{Line, StoreConfig};
use crate::listing::{is_marked, to_display};
use crate::place::Place;

/// The condition on the source of a copy.
const COPY_IF_MATCH: &str = "x-amz-copy-source-if-match";

/// An object as a list has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its name below the prefix.
    pub name: String,
    /// Its length.
    pub bytes: u64,
    /// When it was written, by the store's clock, milliseconds since 1970.
    pub written_at_ms: i64,
    /// What the store names this content by; empty: it does not.
    pub tag: String,
}

/// The objects directly below a prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listing {
    /// Those that can be read, by name.
    pub entries: Vec<Entry>,
    /// Names of the prefixes one level below.
    pub folders: Vec<String>,
    /// Names of objects and folders that cannot be addressed, with `?` at each fault.
    pub unaddressable: Vec<String>,
}

/// What a store did with an object that it has now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Written {
    /// The bucket keeps what is replaced or deleted as former versions.
    pub keeps_former: bool,
}

/// A bucket and a prefix. Cheap to clone.
#[derive(Clone)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    /// Builds clients for conditional requests; `None` for a store in memory.
    builder: Option<Arc<AmazonS3Builder>>,
    place: Place,
}

impl std::fmt::Debug for Bucket {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The client would show its keys.
        write!(formatter, "Bucket({})", self.place)
    }
}

impl Bucket {
    /// Opens a place in the store that is configured. Asks nothing yet.
    ///
    /// # Errors
    /// [`BucketError::Config`] when the configuration cannot be used.
    pub fn open(
        place: &Place,
        config: &StoreConfig,
        network: Arc<dyn Network>,
    ) -> Result<Self, BucketError> {
        config.check()?;
        let line = Line::new(config, network)?;
        let backoff = BackoffConfig {
            init_backoff: Duration::from_millis(PAUSE_MS),
            max_backoff: Duration::from_secs(PAUSE_SECONDS_MAX),
            base: 2.0,
        };
        let retry = RetryConfig {
            backoff,
            max_retries: config.patience.repeats_max,
            retry_timeout: Duration::from_secs(REPEATING_SECONDS_MAX),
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
            builder.clone().build().map_err(|_| BucketError::Config("its region is none"))?;
        Ok(Self { store: Arc::new(store), builder: Some(Arc::new(builder)), place: place.clone() })
    }

    /// A store in memory that forgets everything at the end, for tests.
    #[must_use]
    pub fn in_memory(place: &Place) -> Self {
        Self { store: Arc::new(InMemory::new()), builder: None, place: place.clone() }
    }

    /// Where it is.
    #[must_use]
    pub const fn place(&self) -> &Place {
        &self.place
    }

    fn path(&self, name: &str) -> Result<Path, BucketError> {
        self.place.path(name).ok_or(BucketError::Name)
    }

    /// Writes an object, in place of what has its name. It is durable when this ends.
    ///
    /// # Errors
    /// [`BucketError`]; whether it is there is not known then.
    pub async fn put(&self, name: &str, bytes: Bytes) -> Result<Written, BucketError> {
        let path = self.path(name)?;
        let result = if bytes.len() <= PART_BYTES {
            self.store.put(&path, PutPayload::from_bytes(bytes)).await
        } else {
            match self.put_parts(&path, &bytes).await {
                // The answer to its end was lost, and the second one knows of no upload.
                Err(object_store::Error::NotFound { .. }) => self.put_parts(&path, &bytes).await,
                result => result,
            }
        };
        Ok(written(&result?))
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
            // Nobody can read the parts; where this fails, too, a rule of the bucket removes them.
            drop(upload.abort().await);
        }
        whole
    }

    /// Writes a small object unless there is one of this name.
    ///
    /// # Errors
    /// [`BucketError::Exists`], also when an answer was lost and the object is this one; or why it
    /// cannot be written.
    pub async fn put_new(&self, name: &str, bytes: Bytes) -> Result<Written, BucketError> {
        let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
        let (path, payload) = (self.path(name)?, PutPayload::from_bytes(bytes));
        Ok(written(&self.store.put_opts(&path, payload, options).await?))
    }

    /// A whole object.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn get(&self, name: &str) -> Result<Bytes, BucketError> {
        let found = self.store.get(&self.path(name)?).await?;
        Ok(found.bytes().await?)
    }

    /// A range of an object; less where it is shorter.
    ///
    /// # Errors
    /// [`BucketError`], also when the object ends before the range begins.
    pub async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        let path = self.path(name)?;
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        Ok(self.store.get_range(&path, range).await?)
    }

    /// Asks the store whether there is a bucket that this user may read.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn check(&self) -> Result<(), BucketError> {
        // A list, since of a single object stores do not say what is missing.
        let nothing = self.path("is-there")?;
        self.store.list_with_delimiter(Some(&nothing)).await?;
        Ok(())
    }

    /// An object as a list has it.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn look(&self, name: &str) -> Result<Entry, BucketError> {
        let found = self.store.head(&self.path(name)?).await?;
        self.entry(found).ok_or(BucketError::Missing)
    }

    /// Whether there is an object of this name.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn has(&self, name: &str) -> Result<bool, BucketError> {
        match self.look(name).await {
            Ok(_) => Ok(true),
            Err(BucketError::Missing) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The objects directly below the prefix, by name; not those with a slash in their name.
    ///
    /// # Errors
    /// [`BucketError`]; [`BucketError::Name`] when one of them cannot be addressed.
    pub async fn list(&self) -> Result<Vec<Entry>, BucketError> {
        let Listing { entries, unaddressable, .. } = self.listing().await?;
        if unaddressable.is_empty() { Ok(entries) } else { Err(BucketError::Name) }
    }

    /// The same, with the names that cannot be addressed apart from the others.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn listing(&self) -> Result<Listing, BucketError> {
        let found = self.store.list_with_delimiter(self.place.above().as_ref()).await?;
        let objects = found.objects.iter().map(|one| &one.location);
        let names =
            objects.chain(&found.common_prefixes).filter_map(|path| self.place.own_part(path));
        let unaddressable = names.filter(|name| is_marked(name)).map(to_display).collect();
        let folders = found.common_prefixes.iter().filter_map(|path| self.place.own_part(path));
        let folders = folders.filter(|name| !is_marked(name)).map(str::to_owned).collect();
        let mut entries = self.entries(found.objects);
        entries.retain(|entry| !is_marked(&entry.name));
        Ok(Listing { entries, folders, unaddressable })
    }

    /// All objects below the prefix, by name.
    ///
    /// # Errors
    /// [`BucketError`]; [`BucketError::Name`] when one of them cannot be addressed.
    pub async fn list_all(&self) -> Result<Vec<Entry>, BucketError> {
        let found = self.store.list(self.place.above().as_ref()).try_collect().await?;
        let entries = self.entries(found);
        let is_complete = !entries.iter().any(|entry| is_marked(&entry.name));
        if is_complete { Ok(entries) } else { Err(BucketError::Name) }
    }

    fn entries(&self, found: Vec<ObjectMeta>) -> Vec<Entry> {
        let mut entries: Vec<_> = found.into_iter().filter_map(|one| self.entry(one)).collect();
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        entries
    }

    /// `None` for the object that some programs make to show an empty folder.
    fn entry(&self, found: ObjectMeta) -> Option<Entry> {
        let name = self.place.own_part(&found.location)?.to_owned();
        let (bytes, written_at_ms) = (found.size, found.last_modified.timestamp_millis());
        Some(Entry { name, bytes, written_at_ms, tag: found.e_tag.unwrap_or_default() })
    }

    /// Whether a listed object still exists and has not been replaced.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn is_unchanged(&self, entry: &Entry) -> Result<bool, BucketError> {
        match self.look(&entry.name).await {
            Ok(now) => Ok(now.bytes == entry.bytes && now.tag == entry.tag),
            Err(BucketError::Missing) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Moves a listed object to the name `other`. An object that replaces it meanwhile stays.
    ///
    /// # Errors
    /// [`BucketError::Missing`] if it was replaced or removed before the copy. After any other
    /// error, both names can exist.
    pub async fn rename(&self, entry: &Entry, other: &str) -> Result<(), BucketError> {
        let (from, to) = (&self.path(&entry.name)?, &self.path(other)?);
        let copy = |store: Arc<dyn ObjectStore>| async move { store.copy(from, to).await };
        if !self.if_unchanged(entry, HeaderName::from_static(COPY_IF_MATCH), copy).await? {
            return Err(BucketError::Missing);
        }
        let delete = |store: Arc<dyn ObjectStore>| async move { store.delete(from).await };
        self.if_unchanged(entry, IF_MATCH, delete).await.map(drop)
    }

    /// Makes a request with the object's entity tag as its `condition`, and returns whether it took
    /// effect. The object is also checked first, because some stores ignore or reject conditions.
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

    /// A client that adds a header to its requests, and does not retry them.
    fn with_header(&self, name: HeaderName, value: &str) -> Option<Arc<dyn ObjectStore>> {
        let value = HeaderValue::from_str(value).ok().filter(|value| !value.is_empty())?;
        let mut headers = HeaderMap::new();
        headers.insert(name, value);
        let builder = AmazonS3Builder::clone(self.builder.as_ref()?)
            .with_client_options(ClientOptions::new().with_default_headers(headers))
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() });
        Some(Arc::new(builder.build().ok()?))
    }

    /// Removes an object. One that is not there is fine.
    ///
    /// # Errors
    /// [`BucketError`]; whether it is there is not known then.
    pub async fn delete(&self, name: &str) -> Result<(), BucketError> {
        match self.store.delete(&self.path(name)?).await.map_err(BucketError::from) {
            Ok(()) | Err(BucketError::Missing) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

fn written(result: &PutResult) -> Written {
    // Buckets whose versioning is suspended call every version `null`.
    let version = result.version.as_deref().filter(|version| *version != "null");
    Written { keeps_former: version.is_some() }
}
