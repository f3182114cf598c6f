//! Support for systemd credentials (`LoadCredential`). A configuration refers to these files under
//! `${CREDENTIALS_DIRECTORY}`. No other environment variable is expanded in its text.

/// The placeholder for the credentials directory.
const FOLDER: &str = "${CREDENTIALS_DIRECTORY}";

/// Replaces the placeholder in `text` with the credentials directory.
///
/// # Errors
/// Fails if the text uses the placeholder and the variable is not set.
pub fn expand_credentials_dir(text: &str) -> Result<String, String> {
    if !text.contains(FOLDER) {
        return Ok(text.to_owned());
    }
    #[expect(
        clippy::disallowed_methods,
        reason = "systemd provides this path only in the environment"
    )]
    let folder = std::env::var("CREDENTIALS_DIRECTORY");
    expand_credentials_dir_with(text, folder.ok().as_deref())
}

fn expand_credentials_dir_with(text: &str, folder: Option<&str>) -> Result<String, String> {
    let folder = folder.filter(|folder| !folder.is_empty()).ok_or_else(|| {
        format!("{FOLDER} is not set: systemd sets it for units with LoadCredential")
    })?;
    Ok(text.replace(FOLDER, folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_found_where_systemd_puts_them() {
        let text = r#"private_key = "${CREDENTIALS_DIRECTORY}/server.key""#;
        let filled =
            expand_credentials_dir_with(text, Some("/run/credentials/medulla.service")).unwrap();
        assert_eq!(filled, r#"private_key = "/run/credentials/medulla.service/server.key""#);
        for none in [None, Some("")] {
            assert!(
                expand_credentials_dir_with(text, none).unwrap_err().contains("LoadCredential")
            );
        }
        assert_eq!(expand_credentials_dir("data = \"$HOME\"").unwrap(), "data = \"$HOME\"");
    }
}
