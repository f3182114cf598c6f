//! The root key: wraps the keyring and nothing else. From a file for development and small houses;
//! a key management service is another implementation of [`RootKey`].

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aws_lc_rs::aead::NONCE_LEN;
use futures::future::{BoxFuture, ready};
use node_env::{Disk, DiskError, OpenMode, Rng, read_file, replace_file};
use zeroize::{Zeroize, Zeroizing};

use crate::aead;
use crate::error::RootError;
use crate::secret::Secret;

/// An answer of a root key, later: a service may be asked.
pub type RootFuture<'a, T> = BoxFuture<'a, Result<T, RootError>>;

/// A key that wraps keys and never leaves where it is.
pub trait RootKey: Send + Sync {
    /// Wraps a key with the newest version.
    ///
    /// # Errors
    /// [`RootError`].
    fn wrap<'a>(&'a self, key: &'a Secret) -> RootFuture<'a, Vec<u8>>;

    /// Unwraps what any version wrapped that was not retired.
    ///
    /// # Errors
    /// [`RootError::Foreign`] when none did; others.
    fn unwrap<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, Secret>;

    /// Makes a new version beside the others.
    ///
    /// # Errors
    /// [`RootError`].
    fn renew(&self) -> RootFuture<'_, ()>;

    /// Destroys all versions before the one that wrapped this: what they wrapped is lost.
    ///
    /// # Errors
    /// [`RootError`].
    fn retire<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, ()>;

    /// Whether a new version is there at once for everybody who has the key.
    fn is_common(&self) -> bool;
}

/// The first word of each line of the file.
const MARK: &str = "medulla-root-key";
/// Between the file's name and a random number, in the name under which it is first written.
const DRAFT: &str = ".draft-";
const NUMBER_BYTES: usize = 4;

/// A root key in a file: a line a version, the newest first. Whoever reads it and the keyring reads
/// everything, so it belongs on another medium than the data.
pub struct FileRoot {
    disk: Arc<dyn Disk>,
    rng: Arc<dyn Rng>,
    path: PathBuf,
}

impl FileRoot {
    /// The root key in a file, which is made when it is first needed.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, rng: Arc<dyn Rng>, path: impl Into<PathBuf>) -> Self {
        Self { disk, rng, path: in_a_folder(path.into()) }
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

    /// Folder and name of the file.
    fn place(&self) -> (&Path, &str) {
        let name = self.path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        (self.path.parent().unwrap_or(Path::new(".")), name)
    }

    fn write(&self, versions: &[(u32, Secret)]) -> Result<(), RootError> {
        let (folder, name) = self.place();
        // A crash may have left the first version under its draft's name too.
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

    /// Makes the file, unless another node that starts just now was faster: the key of that one may
    /// have wrapped a keyring already, and must stay (KEY-1).
    fn create(&self) -> Result<(), RootError> {
        let (folder, name) = self.place();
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
        // Drawn, and used a few times in the life of a key.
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
        // The newest is first.
        versions.truncate(used.map_or(all, |used| used + 1));
        if versions.len() < all { self.write(&versions) } else { Ok(()) }
    }

    /// Which version wrapped this, and the rest.
    fn number<'a>(&self, wrapped: &'a [u8]) -> Result<(u32, &'a [u8]), RootError> {
        let parts = wrapped.split_first_chunk::<NUMBER_BYTES>();
        let parts = parts.map(|(number, rest)| (u32::from_be_bytes(*number), rest));
        parts.ok_or_else(|| RootError::Foreign { name: self.name() })
    }
}

/// The path of a file with its folder, which has to be synced, also when it was named without any.
fn in_a_folder(path: PathBuf) -> PathBuf {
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

    /// Each node has a copy of the file.
    fn is_common(&self) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use futures::executor::block_on;
    use node_env::fake::{FakeDisk, SeededRng};

    use super::*;

    fn root(disk: &Arc<FakeDisk>, seed: u64) -> FileRoot {
        let disk: Arc<FakeDisk> = Arc::clone(disk);
        disk.create_dir(Path::new("/keys")).unwrap();
        FileRoot::new(disk, Arc::new(SeededRng::new(seed)), "/keys/root.key")
    }

    #[test]
    fn a_node_that_found_no_key_leaves_the_one_of_a_faster_node_key_1() {
        let disk = Arc::new(FakeDisk::new(1));
        let (fast, slow) = (root(&disk, 2), root(&disk, 3));
        let wrapped = block_on(fast.wrap(&Secret::new([7; 32]))).unwrap();
        slow.create().unwrap();
        assert_eq!(block_on(slow.unwrap(&wrapped)).unwrap().expose(), &[7; 32]);
        assert_eq!(disk.list(Path::new("/keys")).unwrap(), ["root.key"]);
    }

    #[test]
    fn a_draft_that_a_crash_left_goes_with_the_version_that_it_may_hold_key_1() {
        let disk = Arc::new(FakeDisk::new(1));
        let root = root(&disk, 2);
        root.create().unwrap();
        disk.open(Path::new("/keys/root.key.draft-01"), OpenMode::CreateNew).unwrap();
        block_on(root.renew()).unwrap();
        assert_eq!(disk.list(Path::new("/keys")).unwrap(), ["root.key"]);
    }

    #[test]
    fn a_root_key_that_is_named_without_a_folder_is_found_again() {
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
