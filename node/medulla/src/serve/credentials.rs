//! Files that systemd hands to the service (`LoadCredential`): a configuration names them below
//! `${CREDENTIALS_DIRECTORY}`. Nothing else of the environment is filled into its text.

/// What a configuration says for the folder.
const FOLDER: &str = "${CREDENTIALS_DIRECTORY}";

/// The same text with the folder in place of its name.
///
/// # Errors
/// When the text names the folder and there is none.
pub(super) fn fill_in(text: &str) -> Result<String, String> {
    if !text.contains(FOLDER) {
        return Ok(text.to_owned());
    }
    #[expect(clippy::disallowed_methods, reason = "systemd says it in the environment alone")]
    let folder = std::env::var("CREDENTIALS_DIRECTORY");
    fill_in_with(text, folder.ok().as_deref())
}

fn fill_in_with(text: &str, folder: Option<&str>) -> Result<String, String> {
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
        let filled = fill_in_with(text, Some("/run/credentials/medulla.service")).unwrap();
        assert_eq!(filled, r#"private_key = "/run/credentials/medulla.service/server.key""#);
        for none in [None, Some("")] {
            assert!(fill_in_with(text, none).unwrap_err().contains("LoadCredential"));
        }
        assert_eq!(fill_in("data = \"$HOME\"").unwrap(), "data = \"$HOME\"");
    }
}
