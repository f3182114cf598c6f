//! Reads the directory file of accounts and rights.

use node_auth::Directory;

/// Reads an identity directory file.
///
/// # Errors
///
/// Returns a message that names the file if it cannot be read or parsed.
pub fn read_directory(file: &str) -> Result<Directory, String> {
    toml::from_str(&text(file)?).map_err(|error| format!("{file:?}: {}", error.message()))
}

/// Reads a file as UTF-8 text.
///
/// # Errors
///
/// Returns a message that names the file if it cannot be read.
pub fn text(file: &str) -> Result<String, String> {
    std::fs::read_to_string(file).map_err(|error| format!("{file:?}: {}", error.kind()))
}
