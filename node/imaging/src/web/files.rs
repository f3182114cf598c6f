//! A cache of recently read files, because viewers request frames one at a time.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use super::Web;
use super::limits::{OPEN_FILE_MS_MAX, OPEN_FILES_BYTES_MAX};
use super::responses::WebResult;
use crate::archive::{ContentKey, ImageBytes, Instance};

/// The bytes of a file, shared by all its readers.
pub(super) type SharedFile = Arc<ImageBytes>;

struct OpenFile {
    key: ContentKey,
    bytes: SharedFile,
    since_ms: u64,
}

/// The most recently read files, up to a total size limit.
#[derive(Default)]
pub(super) struct OpenFiles(Mutex<VecDeque<OpenFile>>);

impl Web {
    /// Returns the file of an instance that the caller is authorised to read.
    pub(super) async fn file(&self, instance: &Instance) -> WebResult<SharedFile> {
        let now_ms = self.archive.gateway().runtime.monotonic_micros() / 1_000;
        let key = instance.content_key();
        if let Some(bytes) = self.files.get(&key, now_ms) {
            return Ok(bytes);
        }
        let bytes = Arc::new(self.archive.read(instance).await?);
        self.files.keep(OpenFile { key, bytes: Arc::clone(&bytes), since_ms: now_ms });
        Ok(bytes)
    }
}

impl OpenFiles {
    fn get(&self, key: &ContentKey, now_ms: u64) -> Option<SharedFile> {
        let mut files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        files.retain(|file| now_ms.saturating_sub(file.since_ms) < OPEN_FILE_MS_MAX);
        let found = files.iter().find(|file| file.key == *key)?;
        Some(Arc::clone(&found.bytes))
    }

    fn keep(&self, file: OpenFile) {
        let size = |file: &OpenFile| file.bytes.expose().len();
        if size(&file) > OPEN_FILES_BYTES_MAX / 2 {
            return;
        }
        let mut files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        files.push_back(file);
        while files.iter().map(size).sum::<usize>() > OPEN_FILES_BYTES_MAX {
            files.pop_front();
        }
    }
}
