//! A disk that can be hurt: ext4 on a loop device of its own. The kernel does the harm, so that
//! what a node relies on is tried as it is.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::process::{pause, tool};

const BYTES: u64 = 512 << 20;
/// A file that is written and never synced.
const UNSYNCED: &str = "unsynced";

/// A mounted file system, unmounted when dropped.
pub(super) struct Disk {
    image: String,
    mounted: String,
    _folder: tempfile::TempDir,
}

impl Disk {
    pub(super) fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let [image, mounted] =
            ["image", "disk"].map(|it| folder.path().join(it).display().to_string());
        std::fs::File::create(&image)?.set_len(BYTES)?;
        std::fs::create_dir(&mounted)?;
        // No blocks are kept for root, who runs the nodes here.
        tool("mkfs.ext4", &["-q", "-m", "0", "-b", "4096", &image])?;
        let disk = Self { image, mounted, _folder: folder };
        disk.mount().map(|()| disk)
    }

    pub(super) fn path(&self) -> &Path {
        Path::new(&self.mounted)
    }

    pub(super) fn ballast(&self) -> PathBuf {
        self.path().join("ballast")
    }

    fn mount(&self) -> Result<()> {
        tool("mount", &["-o", "loop", &self.image, &self.mounted])
    }

    /// Every write and sync waits so long.
    pub(super) fn stall(&self, time: Duration) -> Result<()> {
        tool("fsfreeze", &["--freeze", &self.mounted])?;
        pause(time);
        tool("fsfreeze", &["--unfreeze", &self.mounted])
    }

    /// Nothing more reaches the device: what was not synced is gone.
    pub(super) fn cut_power(&self) -> Result<()> {
        std::fs::write(self.path().join(UNSYNCED), UNSYNCED)?;
        tool("xfs_io", &["-x", "-c", "shutdown", &self.mounted])
    }

    /// After a cut, once nobody has a file of it open.
    pub(super) fn bring_back(&self) -> Result<()> {
        tool("umount", &[&self.mounted])?;
        self.mount()?;
        let kept = std::fs::read(self.path().join(UNSYNCED)).unwrap_or_default();
        ensure!(kept.is_empty(), "the power cut kept what was never synced, and so shows nothing");
        Ok(())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if let Err(error) = tool("umount", &["--lazy", &self.mounted]) {
            eprintln!("{error}");
        }
    }
}
