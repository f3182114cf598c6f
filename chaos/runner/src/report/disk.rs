//! A disk for fault injection: ext4 on a dedicated loop device. The kernel produces the faults, so
//! the node is tested against real file system behaviour.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::process::{pause, tool};

const BYTES: u64 = 512 << 20;
/// A file that is written without a sync before a power cut, to prove that the cut loses data.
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
        // Reserve no blocks for root, because the nodes run as root here.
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

    /// Blocks all writes and syncs for the given time.
    pub(super) fn stall(&self, time: Duration) -> Result<()> {
        tool("fsfreeze", &["--freeze", &self.mounted])?;
        pause(time);
        tool("fsfreeze", &["--unfreeze", &self.mounted])
    }

    /// Simulates a power failure: no more data reaches the device, and unsynced data is lost.
    pub(super) fn cut_power(&self) -> Result<()> {
        std::fs::write(self.path().join(UNSYNCED), UNSYNCED)?;
        tool("xfs_io", &["-x", "-c", "shutdown", &self.mounted])
    }

    /// Remounts the disk after a power cut. All files on it must have been closed.
    pub(super) fn remount(&self) -> Result<()> {
        tool("umount", &[&self.mounted])?;
        self.mount()?;
        let kept = std::fs::read(self.path().join(UNSYNCED)).unwrap_or_default();
        ensure!(
            kept.is_empty(),
            "unsynced data survived the simulated power cut, so the test is not valid"
        );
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
