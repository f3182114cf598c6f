//! The `[paging]` configuration section: the site's paging system, to which alert notifications are
//! posted. Only the node's operator configures the URL, so a call list cannot direct a node to
//! another address.

use std::sync::Arc;

use hyper::Uri;
use node_app::paging::PagingConfig;
use node_cli::failure::Failure;
use node_client::tls::tls_config;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The `[paging]` section.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PagingSection {
    /// URL to which alert notifications are posted, for example `https://pager.example/calls`. If
    /// empty, paging is disabled.
    url: String,
    /// PEM file with the CA certificates that verify the paging system. An `http://` URL works only
    /// with `insecure_dev`.
    authorities: String,
}

impl PagingSection {
    /// Converts the section to the node's configuration.
    pub(crate) fn config(&self, is_for_development: bool) -> Result<Option<PagingConfig>, Failure> {
        if self.url.is_empty() {
            return Ok(None);
        }
        let wrong =
            || Failure::usage("[paging] url must be an address such as https://pager.example/x");
        let uri: Uri = self.url.parse().map_err(|_| wrong())?;
        let host = uri.host().filter(|host| !host.is_empty()).ok_or_else(wrong)?;
        let (port, tls) = match uri.scheme_str() {
            Some("http") if is_for_development => (80, None),
            Some("http") => {
                let reason =
                    "[paging] url must begin with https: notifications contain patient data";
                return Err(Failure::usage(reason));
            }
            Some("https") => {
                let file = &self.authorities;
                let pem = std::fs::read_to_string(file).map_err(|error| {
                    Failure::usage(format!("[paging] authorities {file:?}: {}", error.kind()))
                })?;
                let tls = tls_config(&pem, None);
                (443, Some(Arc::new(tls.map_err(|error| Failure::usage(error.to_string()))?)))
            }
            Some(_) | None => return Err(wrong()),
        };
        let address = format!("{host}:{}", uri.port_u16().unwrap_or(port));
        let path = uri.path_and_query().map_or("/", |path| path.as_str()).to_owned();
        Ok(Some(PagingConfig { address, path, tls }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(url: &str, is_for_development: bool) -> Result<Option<PagingConfig>, Failure> {
        let section = PagingSection { url: url.to_owned(), ..PagingSection::default() };
        section.config(is_for_development)
    }

    #[test]
    fn plain_http_paging_is_allowed_only_in_development() {
        let paging = config("http://127.0.0.1:9000/calls?x=1", true).unwrap().unwrap();
        assert_eq!((&*paging.address, &*paging.path), ("127.0.0.1:9000", "/calls?x=1"));
        assert!(config("", false).unwrap().is_none());
        for (url, development) in
            [("http://127.0.0.1/", false), ("ftp://127.0.0.1/", true), ("calls", true)]
        {
            assert!(config(url, development).is_err(), "{url}");
        }
    }
}
