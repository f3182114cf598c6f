//! Copies image files for backup and restore. Files stay encrypted. The index in the same backup
//! lists the required files and contains the keys used to verify them.

use std::collections::BTreeSet;

use actors_patient::Patient;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use dicom_dictionary_std::tags;
use futures::stream::{self, StreamExt as _};
use node_repository::resources;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityKind;

use crate::archive::{ENTERED_IN_ERROR, IMAGING_STUDY};
use crate::index::{self, IndexedFile, InstanceRecord, Scan};
use crate::limits::{FILES_COPIED_AT_ONCE_MAX, INSTANCE_BYTES_MAX};
use crate::objects::{ChunkRanges, ObjectError, ObjectName, Objects};

/// The result of [`copy_images`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CopiedImages {
    /// The number of files present and verified at the destination.
    pub files: u64,
    /// The total size of those files, in bytes.
    pub bytes: u64,
    /// The number of instances whose file is missing or corrupt at the source.
    pub missing: u64,
    /// The number of missing or corrupt files of replaced versions and of rejected, deleted or
    /// retracted instances.
    pub missing_inactive: u64,
}

/// Why images could not be copied.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The index cannot be read.
    #[error("the image index cannot be read: {0}")]
    Index(#[from] SubmitError),
    /// The source or the destination cannot be used.
    #[error(transparent)]
    Objects(#[from] ObjectError),
}

/// Ensures that `to` has an intact file for every entry in the index, copying from `from` as
/// needed. Files of erased patients are not copied.
///
/// # Errors
/// Returns [`CopyError`] if the index, the source or the destination cannot be used. A file that is
/// missing or corrupt at the source is counted instead.
pub async fn copy_images(
    index: &dyn Snapshot,
    from: &dyn Objects,
    to: &dyn Objects,
) -> Result<CopiedImages, CopyError> {
    let mut copied = CopiedImages::default();
    for mut scan in [Scan::instances(), Scan::replaced_instances()] {
        while !scan.is_done() {
            let files = scan.next_files(index).await?.into_iter();
            let copies = files.map(|file| copy_file(file, from, to)).collect::<Vec<_>>();
            let mut copies = stream::iter(copies).buffer_unordered(FILES_COPIED_AT_ONCE_MAX);
            while let Some(result) = copies.next().await {
                match result? {
                    (file, true) => {
                        copied.files += 1;
                        copied.bytes += file.record.length;
                    }
                    (file, false) if file.is_current && !is_retracted(index, &file).await? => {
                        copied.missing += 1;
                    }
                    (_, false) => copied.missing_inactive += 1,
                }
            }
        }
    }
    Ok(copied)
}

/// Whether the ImagingStudy of a current file is deleted or entered in error.
async fn is_retracted(snapshot: &dyn Snapshot, file: &IndexedFile) -> Result<bool, SubmitError> {
    let (tenant, uid) = (&file.tenant, file.at.study.as_str());
    let Some((_, study)) = index::study(snapshot, tenant, uid).await? else { return Ok(false) };
    let owner = resources::owner_in(snapshot, tenant, (IMAGING_STUDY, &study.resource)).await?;
    let Some(owner) = owner.filter(|owner| owner.kind() == EntityKind::Patient) else {
        return Ok(false);
    };
    // A study that became empty keeps the status `entered-in-error` until its new instances are
    // counted, so that status alone does not mean that it was retracted.
    let is_empty = study.attributes.first(tags::NUMBER_OF_STUDY_RELATED_INSTANCES) == "0";
    let key = ResourceKey { resource_type: IMAGING_STUDY.to_owned(), id: study.resource };
    let loaded = load::load::<Patient>(snapshot, &owner).await?;
    let meta = loaded.state.resources.get(&key);
    Ok(meta.is_some_and(|meta| meta.deleted || (meta.status == ENTERED_IN_ERROR && !is_empty)))
}

/// Returns whether the destination has the file afterwards.
async fn copy_file(
    file: IndexedFile,
    from: &dyn Objects,
    to: &dyn Objects,
) -> Result<(IndexedFile, bool), ObjectError> {
    if read_intact(to, &file.record).await?.is_some() {
        return Ok((file, true));
    }
    let Some(sealed) = read_intact(from, &file.record).await? else { return Ok((file, false)) };
    to.put(file.record.object(), sealed).await?;
    read_intact(to, &file.record).await?.ok_or(ObjectError::Damaged)?;
    Ok((file, true))
}

/// Returns an encrypted file if it exists and every chunk passes authentication.
async fn read_intact(
    objects: &dyn Objects,
    record: &InstanceRecord,
) -> Result<Option<bytes::Bytes>, ObjectError> {
    let end = ChunkRanges::of(&(0..record.length), record.length).tags.end;
    match objects.get(record.object(), 0..end).await {
        Ok(sealed) => Ok(record.key.authenticates(&sealed, record.length).then_some(sealed)),
        Err(ObjectError::Missing | ObjectError::Damaged) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Copies new files to a continuous backup. It compares listings because the backup's index is
/// readable only after its log has been replayed. The files are verified on restore.
#[derive(Debug, Default)]
pub struct Mirror {
    /// The files at the destination, once it has been listed.
    copied: Option<BTreeSet<ObjectName>>,
}

impl Mirror {
    /// Copies the files that the destination lacks and returns their number.
    ///
    /// # Errors
    /// Fails if the source or the destination cannot be used. The next call resumes the copy.
    pub async fn update(
        &mut self,
        from: &dyn Objects,
        to: &dyn Objects,
    ) -> Result<u64, ObjectError> {
        let copied = match &mut self.copied {
            Some(copied) => copied,
            empty => empty.insert(to.list().await?.into_iter().collect()),
        };
        let mut count = 0;
        for name in from.list().await? {
            if !copied.contains(&name) {
                to.put(name, from.get(name, 0..2 * INSTANCE_BYTES_MAX as u64).await?).await?;
                copied.insert(name);
                count += 1;
            }
        }
        Ok(count)
    }
}
