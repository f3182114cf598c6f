//! The allowlist for notification endpoints. Notifications are sent only to hosts that the operator
//! configures.

use axum::http::Uri;

/// The endpoints that the operator allows. None are allowed by default, so a subscriber cannot make
/// a node connect to an arbitrary address.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookAllowlist {
    /// The allowed hosts, as `host` for the scheme's default port or as `host:port`.
    pub hosts: Vec<String>,
    /// Whether unencrypted `http://` is allowed.
    pub allows_plain: bool,
}

/// An allowed endpoint. `Debug` omits the path, which may contain a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct WebhookTarget {
    /// Whether the scheme is `https`.
    pub is_tls: bool,
    /// `host:port`.
    pub address: String,
    /// Path and query.
    pub path: String,
}

impl std::fmt::Debug for WebhookTarget {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "WebhookTarget({})", self.address)
    }
}

impl WebhookAllowlist {
    /// Parses a URL and checks it against the allowlist.
    ///
    /// # Errors
    /// Returns a message, without the URL, if the endpoint is invalid or not allowed.
    pub fn target(&self, url: &str) -> Result<WebhookTarget, String> {
        let wrong = || "the endpoint is not a URL such as https://host/path".to_owned();
        let uri: Uri = url.parse().map_err(|_| wrong())?;
        let authority = uri.authority().ok_or_else(wrong)?;
        if authority.as_str().contains('@') || authority.host().is_empty() {
            return Err(wrong());
        }
        let (is_tls, usual) = match uri.scheme_str() {
            Some("https") => (true, 443),
            Some("http") if self.allows_plain => (false, 80),
            Some("http") => return Err("the endpoint must begin with https".to_owned()),
            Some(_) | None => return Err(wrong()),
        };
        let host = authority.host().to_ascii_lowercase();
        let port = authority.port_u16().unwrap_or(usual);
        let address = format!("{host}:{port}");
        let is_it = |allowed: &String| {
            let allowed = allowed.to_ascii_lowercase();
            allowed == address || port == usual && allowed == host
        };
        if !self.hosts.iter().any(is_it) {
            let reason = "notifications may not go to this host: the operator must allow it in \
                the [subscriptions] section of the node's configuration";
            return Err(reason.to_owned());
        }
        let path = uri.path_and_query().map_or("/", |path| path.as_str()).to_owned();
        Ok(WebhookTarget { is_tls, address, path })
    }
}

impl WebhookTarget {
    /// Returns the URL of a resource under this endpoint, which is treated as a FHIR base URL.
    pub fn join_path(&self, rest: &str) -> Self {
        let (path, query) = match self.path.split_once('?') {
            Some((path, query)) => (path, format!("?{query}")),
            None => (self.path.as_str(), String::new()),
        };
        let path = format!("{}/{rest}{query}", path.trim_end_matches('/'));
        Self { path, ..self.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notifications_go_only_to_allowed_hosts() {
        let hosts = vec!["hooks.example".to_owned(), "other.example:8443".to_owned()];
        let rules = WebhookAllowlist { hosts, allows_plain: false };
        let target = rules.target("https://Hooks.example/in?key=1").unwrap();
        assert_eq!((&*target.address, &*target.path), ("hooks.example:443", "/in?key=1"));
        assert_eq!(target.join_path("Observation/1").path, "/in/Observation/1?key=1");
        assert!(rules.target("https://other.example:8443").is_ok());
        let refused = [
            "http://hooks.example/in",
            "https://hooks.example:8443/in",
            "https://other.example/",
            "https://hooks.example@elsewhere.example/",
            "https://elsewhere.example@hooks.example/",
            "https://hooks.example.elsewhere.example/",
            "ftp://hooks.example/",
            "/in",
            "",
        ];
        for url in refused {
            assert!(rules.target(url).is_err(), "{url}");
        }
        assert!(WebhookAllowlist::default().target("https://hooks.example/").is_err());
        let plain = WebhookAllowlist { allows_plain: true, ..rules };
        assert_eq!(plain.target("http://hooks.example").unwrap().address, "hooks.example:80");
    }
}
