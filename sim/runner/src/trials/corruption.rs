//! Injects media corruption: bit flips, lost sectors and misdirected writes.

use std::path::Path;

use schema_env::Disk;
use schema_env::fake::FakeDisk;
use sim_world::fake::SeededRng;

/// The name prefix of log files.
const LOG: &str = "log-";
const SECTOR_BYTES: usize = 512;

/// Corrupts a random file, and returns a description that omits the file's content.
pub(super) fn corrupt_file(disk: &FakeDisk, folder: &Path, rng: &SeededRng) -> Option<String> {
    let mut names = disk.list(folder).ok()?;
    names.sort();
    if rng.below(3) > 0 {
        names.retain(|name| name.starts_with(LOG));
    }
    let name = names.get(usize::try_from(rng.below(names.len() as u64)).ok()?)?;
    let path = folder.join(name);
    // Files are often mostly empty, so choose an offset that holds data.
    let contents = disk.contents(&path)?;
    let used: Vec<usize> = (0..contents.len()).filter(|at| contents[*at] != 0).collect();
    let offset = *used.get(usize::try_from(rng.below(used.len() as u64)).ok()?)?;
    Some(if rng.below(3) == 0 {
        // A misdirected write.
        let (from, to) = (offset / SECTOR_BYTES, rng.below(contents.len() as u64 / 512));
        let sector = contents.get(from * SECTOR_BYTES..(from + 1) * SECTOR_BYTES)?;
        let to = usize::try_from(to).ok()?;
        disk.damage(&path, to * SECTOR_BYTES, sector);
        format!("sector {from} of {name} was written to {to}")
    } else if rng.below(2) == 0 {
        disk.flip_bit(&path, offset, u8::try_from(rng.below(8)).unwrap_or(0));
        format!("a bit of {name} was flipped at {offset}")
    } else {
        let begin = offset / SECTOR_BYTES * SECTOR_BYTES;
        let fill = if rng.below(2) == 0 { 0 } else { 0xA5 };
        disk.damage(&path, begin, &[fill; SECTOR_BYTES]);
        format!("a sector of {name} was lost at {begin}")
    })
}
