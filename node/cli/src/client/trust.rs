//! Credentials and trust settings shared by all clients in this process: the token, client
//! certificate and CA certificates from the command line.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use hyper::header::HeaderValue;
use node_client::tls::tls_config;
use tokio_rustls::rustls::ClientConfig;

use crate::failure::Failure;
use crate::settings::{GLOBAL_OPTIONS_HEADING, SettingsLayer};

pub(crate) use node_client::tls::believes_nobody as nobody;

/// The system's CA certificate bundle.
pub(crate) const SYSTEM_AUTHORITIES: &str = "/etc/ssl/certs/ca-certificates.crt";

pub(crate) struct Trust {
    authorization: Option<HeaderValue>,
    authorities: PathBuf,
    /// Whether the CA file was specified explicitly.
    is_named: bool,
    /// The files of the client certificate and its private key.
    own: Option<[PathBuf; 2]>,
}

/// Command-line options for credentials and trust.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct TrustArguments {
    /// File with a token for the node, as written by `medulla login` [env: MEDULLA_TOKEN] [default:
    /// the token of the last login to that node]
    #[arg(long, global = true, value_name = "FILE", help_heading = GLOBAL_OPTIONS_HEADING)]
    token: Option<PathBuf>,
    /// CA certificates for verifying the node, in PEM format [env: MEDULLA_AUTHORITY] [default: the
    /// system's CA certificates]
    #[arg(long, global = true, value_name = "FILE", help_heading = GLOBAL_OPTIONS_HEADING)]
    authority: Option<PathBuf>,
    /// Client certificate in PEM format; its private key is the file of the same name with the
    /// extension `key` [env: MEDULLA_IDENTITY]
    #[arg(long, global = true, value_name = "FILE", help_heading = GLOBAL_OPTIONS_HEADING)]
    identity: Option<PathBuf>,
}

/// Stores the options from the command line, falling back to the settings. Call this before
/// creating any client.
///
/// # Errors
///
/// Returns a usage error if the token file cannot be read or does not contain a token.
pub fn set(arguments: TrustArguments, stated: SettingsLayer) -> Result<(), Failure> {
    // An explicit client certificate takes precedence over the token of an earlier login.
    let is_named = arguments.identity.is_some();
    let token = arguments.token.or(stated.token.filter(|_| !is_named));
    let authority = arguments.authority.or(stated.authority);
    let identity = arguments.identity.or(stated.identity);
    let authorization = match &token {
        None => None,
        Some(path) => {
            let wrong = |what: String| Failure::usage(format!("{}: {what}", path.display()));
            let text = std::fs::read_to_string(path);
            let text = text.map_err(|error| wrong(error.kind().to_string()))?;
            let header = HeaderValue::from_str(&format!("Bearer {}", text.trim()));
            let mut header = header.map_err(|_| wrong("not a token".to_owned()))?;
            header.set_sensitive(true);
            Some(header)
        }
    };
    let is_named = authority.is_some();
    let authorities = authority.unwrap_or_else(|| PathBuf::from(SYSTEM_AUTHORITIES));
    // The result of `TRUST.set` is ignored, because `main` calls this function only once and tests
    // do not call it.
    let own = identity.map(|certificate| [certificate.clone(), certificate.with_extension("key")]);
    let _is_first = TRUST.set(Trust { authorization, authorities, is_named, own });
    Ok(())
}

/// Returns the `Authorization` header, if there is a token.
pub(crate) fn authorization() -> Option<HeaderValue> {
    TRUST.get()?.authorization.clone()
}

/// Builds the TLS client configuration.
pub(crate) fn tls() -> Result<ClientConfig, Failure> {
    let path = TRUST.get().map_or(Path::new(SYSTEM_AUTHORITIES), |trust| &trust.authorities);
    let read = |path: &Path| {
        let text = std::fs::read_to_string(path);
        text.map_err(|error| Failure::usage(format!("{}: {}", path.display(), error.kind())))
    };
    let own = match TRUST.get().and_then(|trust| trust.own.as_ref()) {
        None => None,
        Some([certificate, key]) => Some((read(certificate)?, read(key)?)),
    };
    tls_config(&read(path)?, own).map_err(|error| Failure::usage(error.to_string()))
}

/// Returns the CA file, if one was specified explicitly.
pub(crate) fn named_authority() -> Option<&'static Path> {
    TRUST.get().filter(|trust| trust.is_named).map(|trust| &*trust.authorities)
}

pub(crate) static TRUST: OnceLock<Trust> = OnceLock::new();
