//! Connection settings for an external node: its address and, for TLS, a token and the trusted CAs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_bench::BenchError;
use node_bench::plan::NodeEndpoint;
use node_client::Credentials;
use node_client::tls::tls_config;

/// The system's CA bundle.
const SYSTEM_AUTHORITIES: &str = "/etc/ssl/certs/ca-certificates.crt";

/// Client credentials and trusted CAs.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct Access {
    /// File with a token for the node, as written by `medulla login` [env: MEDULLA_TOKEN]
    #[arg(long, value_name = "FILE")]
    token: Option<PathBuf>,
    /// CA certificates for verifying the node, PEM [env: MEDULLA_AUTHORITY] [default: the system's
    /// CAs]
    #[arg(long, value_name = "FILE")]
    authority: Option<PathBuf>,
    /// Client certificate to present to the node, PEM; its key is read from the same path with the
    /// extension `key` [env: MEDULLA_IDENTITY]
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
}

/// Returns the path from a command-line option, falling back to an environment variable.
#[expect(clippy::disallowed_methods, reason = "reads this program's own environment variables")]
fn option_or_env(option: Option<&PathBuf>, variable: &str) -> Option<PathBuf> {
    let set = || std::env::var(variable).ok().filter(|text| !text.is_empty()).map(PathBuf::from);
    option.cloned().or_else(set)
}

fn read(path: &Path) -> Result<String, BenchError> {
    let text = std::fs::read_to_string(path);
    text.map_err(|error| BenchError::Usage(format!("{}: {}", path.display(), error.kind())))
}

impl Access {
    /// Parses a target URL and returns its address, credentials and TLS settings.
    pub(crate) fn door(&self, url: &str) -> Result<NodeEndpoint, BenchError> {
        let schemes = ["rpc://", "rpcs://", "mllp://", "http://"];
        let known = schemes.iter().find_map(|scheme| url.strip_prefix(scheme));
        let address = known.map(|rest| rest.trim_end_matches('/'));
        let address = address.filter(|rest| rest.contains(':') && !rest.contains('/'));
        let address = address.map(str::to_owned).ok_or_else(|| {
            let forms = schemes.map(|scheme| format!("{scheme}host:port")).join(", ");
            BenchError::Usage(format!("--to {url}: {forms}"))
        })?;
        if !url.starts_with("rpcs://") {
            return Ok(NodeEndpoint::open(address));
        }
        let token = option_or_env(self.token.as_ref(), "MEDULLA_TOKEN");
        let token = token.ok_or_else(|| BenchError::Usage("rpcs:// needs a --token".to_owned()))?;
        let token = read(&token)?.trim().to_owned();
        let authorities = option_or_env(self.authority.as_ref(), "MEDULLA_AUTHORITY");
        let authorities = read(&authorities.unwrap_or_else(|| PathBuf::from(SYSTEM_AUTHORITIES)))?;
        let own = match option_or_env(self.identity.as_ref(), "MEDULLA_IDENTITY") {
            None => None,
            Some(certificate) => {
                Some((read(&certificate)?, read(&certificate.with_extension("key"))?))
            }
        };
        let tls = tls_config(&authorities, own);
        let tls = tls.map_err(|error| BenchError::Usage(error.to_string()))?;
        let credentials = Credentials::Bearer(Arc::new(token));
        Ok(NodeEndpoint { address, credentials, tls: Some(Arc::new(tls)) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_targets_are_parsed_and_others_rejected() {
        let door = |url: &str| Access::default().door(url);
        assert_eq!(door("rpc://127.0.0.1:7700").unwrap().address, "127.0.0.1:7700");
        assert_eq!(door("http://h:8080/").unwrap().address, "h:8080");
        for wrong in ["127.0.0.1:1", "https://h:1", "rpc://h", "http://h:1/fhir"] {
            assert!(matches!(door(wrong), Err(BenchError::Usage(_))), "{wrong}");
        }
    }
}
