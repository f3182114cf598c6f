//! The `[web]` configuration section: the browser apps that may call the FHIR API, and the proxies
//! that are trusted to report the address a client used.

use hyper::Uri;
use node_app::Network;
use node_cli::failure::Failure;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The `[web]` section.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct WebSection {
    /// Origins of browser apps that may call the FHIR API (CORS), for example
    /// `https://app.example`. If empty, no origin is allowed.
    browser_apps: Vec<String>,
    /// Addresses or networks of trusted proxies, for example `10.1.0.0/16`. If `public_url` is
    /// empty, their `X-Forwarded-Host` and `X-Forwarded-Proto` headers determine the node's public
    /// URL.
    trusted_proxies: Vec<String>,
}

impl WebSection {
    /// Validates and returns the allowed origins and trusted proxies.
    pub(crate) fn config(&self) -> Result<(Vec<String>, Vec<Network>), Failure> {
        for origin in &self.browser_apps {
            if !is_origin(origin) {
                let reason = "[web] browser_apps must be origins such as https://app.example: a \
                    scheme and a host, without a path";
                return Err(Failure::usage(reason));
            }
        }
        let wrong = "[web] trusted_proxies must be addresses or networks such as 10.1.0.0/16";
        let proxies = self.trusted_proxies.iter().map(|text| text.parse::<Network>());
        let proxies = proxies.collect::<Result<Vec<_>, _>>().map_err(|_| Failure::usage(wrong))?;
        Ok((self.browser_apps.clone(), proxies))
    }
}

/// Returns whether the text is a serialised origin (RFC 6454 section 6.2).
fn is_origin(text: &str) -> bool {
    let uri: Option<Uri> = text.parse().ok();
    uri.is_some_and(|uri| {
        let (scheme, authority) = (uri.scheme_str().unwrap_or_default(), uri.authority());
        let authority = authority.map(|authority| authority.as_str().to_lowercase());
        matches!(scheme, "http" | "https")
            && authority.is_some_and(|authority| text == format!("{scheme}://{authority}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apps_are_origins_and_proxies_networks() {
        let config = |app: &str, proxy: &str| {
            let (browser_apps, trusted_proxies) = (vec![app.to_owned()], vec![proxy.to_owned()]);
            WebSection { browser_apps, trusted_proxies }.config()
        };
        assert!(config("https://app.example", "10.1.0.0/16").is_ok());
        assert!(config("http://localhost:3000", "::1").is_ok());
        for app in ["*", "app.example", "https://app.example/", "https://App.example", "null"] {
            assert!(config(app, "10.1.0.0/16").is_err(), "{app}");
        }
        assert!(config("https://app.example", "proxy").is_err());
        assert_eq!(WebSection::default().config().unwrap(), (Vec::new(), Vec::new()));
    }
}
