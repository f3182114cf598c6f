//! The root key, which wraps only the keyring. The file implementation is for development and small
//! sites; a key management service is another implementation of [`RootKey`].

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aws_lc_rs::aead::NONCE_LEN;
use futures::future::{BoxFuture, ready};
use schema_env::{Disk, DiskError, OpenMode, Rng, read_file, replace_file};
use zeroize::{Zeroize, Zeroizing};

use crate::aead;
use crate::error::RootError;
use crate::secret::Secret;

/// The future result of a root key operation, which may call a remote service.
pub type RootFuture<'a, T> = BoxFuture<'a, Result<T, RootError>>;

/// A key that wraps other keys and is never exported.
pub trait RootKey: Send + Sync {
    /// Wraps a key with the newest version.
    ///
    /// # Errors
    /// Returns [`RootError`] if the key cannot be wrapped.
    fn wrap<'a>(&'a self, key: &'a Secret) -> RootFuture<'a, Vec<u8>>;

    /// Unwraps a key that was wrapped by any version that has not been retired.
    ///
    /// # Errors
    /// Returns [`RootError::Foreign`] if no such version wrapped it, or another error if the root
    /// key is unavailable.
    fn unwrap<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, Secret>;

    /// Creates a new version and keeps the existing ones.
    ///
    /// # Errors
    /// Returns [`RootError`] if the version cannot be created.
    fn renew(&self) -> RootFuture<'_, ()>;

    /// Destroys all versions older than the one that wrapped `wrapped`. Keys wrapped by those
    /// versions are lost.
    ///
    /// # Errors
    /// Returns [`RootError`] if the versions cannot be destroyed.
    fn retire<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, ()>;

    /// Returns whether a new version is immediately available to all users of the key.
    fn is_common(&self) -> bool;
}

/// The first word of each line of the file.
const MARK: &str = "medulla-root-key";
/// The infix of temporary file names, between the root key's file name and a random number.
const DRAFT: &str = ".draft-";
const NUMBER_BYTES: usize = 4;

/// A root key in a file, with one line per version, newest first. Anyone who can read this file and
/// the keyring can read all data, so store it on a different medium from the data.
pub struct FileRoot {
    disk: Arc<dyn Disk>,
    rng: Arc<dyn Rng>,
    path: PathBuf,
}

impl FileRoot {
    /// Creates a root key backed by a file, which is generated on first use.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, rng: Arc<dyn Rng>, path: impl Into<PathBuf>) -> Self {
        Self { disk, rng, path: with_explicit_folder(path.into()) }
    }

    fn name(&self) -> String {
        self.path.display().to_string()
    }

    fn versions(&self) -> Result<Vec<(u32, Secret)>, RootError> {
        let Some(mut bytes) = read_file(&*self.disk, &self.path)? else { return Ok(Vec::new()) };
        let text = std::str::from_utf8(&bytes).unwrap_or_default();
        let versions: Option<Vec<_>> = text.lines().map(version).collect();
        bytes.zeroize();
        let versions = versions.filter(|versions| !versions.is_empty());
        versions.ok_or_else(|| RootError::Damaged { name: self.name() })
    }

    /// Returns the folder and name of the file.
    fn folder_and_name(&self) -> (&Path, &str) {
        let name = self.path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        (self.path.parent().unwrap_or(Path::new(".")), name)
    }

    fn write(&self, versions: &[(u32, Secret)]) -> Result<(), RootError> {
        let (folder, name) = self.folder_and_name();
        // Remove leftover temporary files: after a crash, one may still contain the first version
        // of the root key.
        let draft = format!("{name}{DRAFT}");
        let files = match self.disk.list(folder) {
            Err(DiskError::NotFound { .. }) => Vec::new(),
            listed => listed?,
        };
        for left in files.iter().filter(|file| file.starts_with(&draft)) {
            self.disk.remove(&folder.join(left))?;
        }
        Ok(replace_file(&*self.disk, folder, name, text(versions).as_bytes())?)
    }

    /// Creates the file unless a concurrently starting node has already done so. That node's key
    /// may already have wrapped a keyring and must be kept (KEY-1).
    fn create(&self) -> Result<(), RootError> {
        let (folder, name) = self.folder_and_name();
        let draft = folder.join(format!("{name}{DRAFT}{:016x}", self.rng.next_u64()));
        let file = self.disk.open(&draft, OpenMode::CreateNew)?;
        file.write_at(0, text(&[(1, Secret::draw(&*self.rng))]).as_bytes())?;
        file.sync_data()?;
        match self.disk.rename_new(&draft, &self.path) {
            Err(DiskError::AlreadyExists { .. }) => self.disk.remove(&draft)?,
            other => other?,
        }
        Ok(self.disk.sync_dir(folder)?)
    }

    fn wrap_now(&self, key: &Secret) -> Result<Vec<u8>, RootError> {
        let mut versions = self.versions()?;
        if versions.is_empty() {
            self.create()?;
            versions = self.versions()?;
        }
        let (number, root) =
            versions.first().ok_or_else(|| RootError::Missing { name: self.name() })?;
        // A random nonce is safe because a key version is only used a few times.
        let mut nonce = [0; NONCE_LEN];
        self.rng.fill(&mut nonce);
        let sealed = aead::seal(root, nonce, key.expose());
        let sealed = sealed.ok_or_else(|| RootError::Damaged { name: self.name() })?;
        Ok([&number.to_be_bytes()[..], &nonce, &sealed].concat())
    }

    fn unwrap_now(&self, wrapped: &[u8]) -> Result<Secret, RootError> {
        let versions = self.versions()?;
        if versions.is_empty() {
            return Err(RootError::Missing { name: self.name() });
        }
        let foreign = || RootError::Foreign { name: self.name() };
        let (number, rest) = self.number(wrapped)?;
        let (nonce, sealed) = rest.split_first_chunk::<NONCE_LEN>().ok_or_else(foreign)?;
        let root = versions.iter().find(|(version, _)| *version == number).ok_or_else(foreign)?;
        let mut plain = aead::open(&root.1, *nonce, sealed).ok_or_else(foreign)?;
        let key = <[u8; 32]>::try_from(&plain[..]).map(Secret::new);
        plain.zeroize();
        key.map_err(|_| foreign())
    }

    fn renew_now(&self) -> Result<(), RootError> {
        let mut versions = self.versions()?;
        let number = versions.first().map_or(1, |(number, _)| number.wrapping_add(1));
        versions.insert(0, (number, Secret::draw(&*self.rng)));
        self.write(&versions)
    }

    fn retire_now(&self, wrapped: &[u8]) -> Result<(), RootError> {
        let (least, _) = self.number(wrapped)?;
        let mut versions = self.versions()?;
        let all = versions.len();
        let used = versions.iter().position(|(number, _)| *number == least);
        // Versions are ordered newest first.
        versions.truncate(used.map_or(all, |used| used + 1));
        if versions.len() < all { self.write(&versions) } else { Ok(()) }
    }

    /// Splits wrapped data into the version number of the root key and the remaining bytes.
    fn number<'a>(&self, wrapped: &'a [u8]) -> Result<(u32, &'a [u8]), RootError> {
        let parts = wrapped.split_first_chunk::<NUMBER_BYTES>();
        let parts = parts.map(|(number, rest)| (u32::from_be_bytes(*number), rest));
        parts.ok_or_else(|| RootError::Foreign { name: self.name() })
    }
}

/// Prefixes a bare file name with `.`, because the file's folder has to be synced.
fn with_explicit_folder(path: PathBuf) -> PathBuf {
    let is_bare = path.parent().is_some_and(|folder| folder.as_os_str().is_empty());
    if is_bare { Path::new(".").join(path) } else { path }
}

fn text(versions: &[(u32, Secret)]) -> Zeroizing<String> {
    let mut text = Zeroizing::new(String::new());
    for (number, key) in versions {
        text.push_str(&format!("{MARK} {number} "));
        text.push_str(&Zeroizing::new(hex::encode(key.expose())));
        text.push('\n');
    }
    text
}

fn version(line: &str) -> Option<(u32, Secret)> {
    let mut words = line.split(' ');
    let (mark, number, digits) = (words.next()?, words.next()?, words.next()?);
    let is_key = mark == MARK && words.next().is_none();
    let mut key = [0; 32];
    hex::decode_to_slice(digits, &mut key).ok()?;
    is_key.then_some((number.parse().ok()?, Secret::new(key)))
}

impl RootKey for FileRoot {
    fn wrap<'a>(&'a self, key: &'a Secret) -> RootFuture<'a, Vec<u8>> {
        Box::pin(ready(self.wrap_now(key)))
    }

    fn unwrap<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, Secret> {
        Box::pin(ready(self.unwrap_now(wrapped)))
    }

    fn renew(&self) -> RootFuture<'_, ()> {
        Box::pin(ready(self.renew_now()))
    }

    fn retire<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, ()> {
        Box::pin(ready(self.retire_now(wrapped)))
    }

    /// Returns `false`, because each node has its own copy of the file.
    fn is_common(&self) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use futures::executor::block_on;
    use schema_env::fake::{FakeDisk, SeededRng};

    use super::*;

    fn root(disk: &Arc<FakeDisk>, seed: u64) -> FileRoot {
        let disk: Arc<FakeDisk> = Arc::clone(disk);
        disk.create_dir(Path::new("/keys")).unwrap();
        FileRoot::new(disk, Arc::new(SeededRng::new(seed)), "/keys/root.key")
    }

    #[test]
    fn a_node_keeps_the_key_created_by_a_faster_node_key_1() {
        let disk = Arc::new(FakeDisk::new(1));
        let (fast, slow) = (root(&disk, 2), root(&disk, 3));
        let wrapped = block_on(fast.wrap(&Secret::new([7; 32]))).unwrap();
        slow.create().unwrap();
        assert_eq!(block_on(slow.unwrap(&wrapped)).unwrap().expose(), &[7; 32]);
        assert_eq!(disk.list(Path::new("/keys")).unwrap(), ["root.key"]);
    }

    #[test]
    fn a_temporary_key_file_left_by_a_crash_is_removed_key_1() {
        let disk = Arc::new(FakeDisk::new(1));
        let root = root(&disk, 2);
        root.create().unwrap();
        disk.open(Path::new("/keys/root.key.draft-01"), OpenMode::CreateNew).unwrap();
        block_on(root.renew()).unwrap();
        assert_eq!(disk.list(Path::new("/keys")).unwrap(), ["root.key"]);
    }

    #[test]
    fn a_root_key_path_without_a_folder_works() {
        for path in ["root.key", "keys/root.key", "/keys/root.key"] {
            let disk = Arc::new(FakeDisk::new(1));
            let root = FileRoot::new(disk, Arc::new(SeededRng::new(2)), path);
            assert_ne!(root.path.parent(), Some(Path::new("")), "there is no such folder");
            let key = Secret::new([7; 32]);
            let wrapped = block_on(root.wrap(&key)).unwrap();
            assert_eq!(block_on(root.unwrap(&wrapped)).unwrap().expose(), key.expose(), "{path}");
        }
    }
}
