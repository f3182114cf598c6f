//! Searches bytes for the canary values, as plain text, hexadecimal and Base64.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::SECRETS;

/// Returns the canary values that occur in the bytes, ignoring case.
pub(super) fn hits_in(bytes: &[u8]) -> Vec<&'static str> {
    let text = String::from_utf8_lossy(bytes);
    let folded = text.to_ascii_lowercase();
    let is_in = |secret: &&str| {
        folded.contains(&secret.to_ascii_lowercase())
            || folded.contains(&hex::encode(secret))
            || (0..3).any(|offset| text.contains(&base64(secret, offset)))
    };
    SECRETS.into_iter().filter(is_in).collect()
}

/// Returns the files under a folder whose name or content contains a canary value.
pub(super) fn hits_under(folder: &Path) -> Vec<String> {
    let (mut folders, mut found, mut files) = (vec![folder.to_owned()], Vec::new(), 0);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap();
            let mut hits = hits_in(name.as_bytes());
            if path.is_dir() {
                folders.push(path.clone());
            } else {
                hits.extend(hits_in(&std::fs::read(&path).unwrap()));
                files += 1;
            }
            found.extend(hits.iter().map(|hit| format!("{hit} in {}", path.display())));
        }
    }
    assert!(files > 10, "there are files to scan");
    found
}

/// Returns the Base64 encoding of a text that starts at `offset` in a three-byte group.
fn base64(secret: &str, offset: usize) -> String {
    let digits = STANDARD_NO_PAD.encode(format!("{}{secret}", "-".repeat(offset)));
    // Omit the digits that also depend on adjacent bytes.
    let first = [0, 2, 3][offset];
    let last = (offset + secret.len()) * 8 / 6;
    digits[first..last].to_owned()
}

#[test]
fn canary_is_found_in_every_encoding() {
    for hidden in ["a zzCanary b", "5a5a43414e415259", "x41790004711"] {
        assert_eq!(hits_in(hidden.as_bytes()).len(), 1, "{hidden}");
    }
    for before in ["", "a", "ab", "abc"] {
        let hidden = STANDARD_NO_PAD.encode(format!("{before}ZZCANARY and more"));
        assert_eq!(hits_in(hidden.as_bytes()), ["ZZCANARY"], "{hidden}");
    }
    assert!(hits_in(b"nobody").is_empty());
}
