//! `medulla emergency`: break-glass access for the logged-in user. The node records the reason, and
//! another person reviews it afterwards (`medulla audit review`).

use std::path::PathBuf;

use serde_json::json;

use super::account::write_secret;
use crate::client::remote::Api;
use crate::failure::Failure;
use crate::screen::Screen;

/// The purpose of use: emergency treatment.
const PURPOSE: &str = "ETREAT";

/// Break-glass access: get a token that opens records for an hour; the reason is recorded and
/// reviewed
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla emergency 'unconscious in our emergency room'\n\n\
    Log in first. Commands use the new token with --token medulla-emergency-token.")]
pub struct EmergencyArguments {
    /// A short reason, which is recorded in the audit log
    reason: String,
    /// Address of the node
    #[arg(long, value_name = "URL", default_value = "https://127.0.0.1:8080")]
    to: String,
    /// The file to write the token to, for use with `--token`
    #[arg(long, value_name = "FILE", default_value = "./medulla-emergency-token")]
    out: PathBuf,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node does not issue a token or the token cannot be saved.
pub async fn run(arguments: EmergencyArguments, screen: Screen) -> Result<(), Failure> {
    let EmergencyArguments { reason, to, out } = arguments;
    let api = Api::new(&to, None, PURPOSE.to_owned())?;
    let issued = api.post("/auth/emergency".to_owned(), &json!({ "reason": reason })).await?;
    let token = issued["access_token"].as_str();
    let token =
        token.ok_or_else(|| Failure::failed("the node's response contains no token".to_owned()))?;
    write_secret(&out, token)?;
    let seconds = issued["expires_in"].as_u64().unwrap_or_default();
    let out = out.display();
    screen.say(format!(
        "{out}: opens records for an hour, renewed every {seconds} s; another person will review \
         this access"
    ));
    screen.result(&json!({ "token": out.to_string(), "expires_in": seconds }));
    Ok(())
}
