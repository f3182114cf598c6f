//! Saves the token of a login in the profile.

use std::path::Path;

use crate::client::trust::named_authority;
use crate::failure::Failure;
use crate::files;
use crate::settings::{SETTINGS, SettingsLayer};

/// Records the node's address and the path of the token file after a login, so that later commands
/// use them.
///
/// # Errors
/// Returns [`Failure::Failed`] if the login file cannot be written.
pub(crate) fn remember_login(to: &str, token: &Path) -> Result<(), Failure> {
    let Some(path) = SETTINGS.get().and_then(|settings| settings.login.as_deref()) else {
        return Ok(());
    };
    let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let login = SettingsLayer {
        to: Some(to.to_owned()),
        token: Some(absolute(token)),
        authority: named_authority().map(absolute),
        ..SettingsLayer::default()
    };
    let text = toml::to_string(&login).map_err(|error| Failure::failed(error.to_string()))?;
    let folder = path.parent().unwrap_or(Path::new(""));
    let written = std::fs::create_dir_all(folder)
        .and_then(|()| files::replace(path, text.as_bytes(), files::PRIVATE));
    written.map_err(|error| Failure::failed(format!("{}: {}", path.display(), error.kind())))
}
