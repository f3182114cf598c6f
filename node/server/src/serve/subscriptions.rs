//! The `[subscriptions]` configuration section: the permitted destinations of notifications. Only
//! the node's operator configures them, so a subscription cannot direct a node to another address.

use std::sync::Arc;

use node_app::WebhookAllowlist;
use node_cli::failure::Failure;
use node_client::tls::{TlsConfig, tls_config};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The `[subscriptions]` section.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SubscriptionsSection {
    /// Hosts to which notifications may be sent, as `host` or `host:port`. If empty, only websocket
    /// subscriptions work.
    hosts: Vec<String>,
    /// PEM file with the CA certificates that verify these hosts.
    authorities: String,
    /// Whether `http://` is also allowed. Notifications can contain patient data.
    plain_http: bool,
}

impl SubscriptionsSection {
    /// Converts the section to the node's configuration.
    pub(crate) fn config(&self) -> Result<(WebhookAllowlist, Option<Arc<TlsConfig>>), Failure> {
        let is_host = |host: &String| {
            let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".:-[]_".contains(&byte);
            !host.is_empty() && host.bytes().all(fits)
        };
        if !self.hosts.iter().all(is_host) {
            let reason =
                "[subscriptions] hosts must be names such as hooks.example:8443, without a scheme";
            return Err(Failure::usage(reason));
        }
        let rules = WebhookAllowlist { hosts: self.hosts.clone(), allows_plain: self.plain_http };
        let file = &self.authorities;
        if file.is_empty() {
            if !self.hosts.is_empty() && !self.plain_http {
                let reason = "[subscriptions] authorities is missing: expected CA certificates to \
                    verify the hosts";
                return Err(Failure::usage(reason));
            }
            return Ok((rules, None));
        }
        let pem = std::fs::read_to_string(file).map_err(|error| {
            Failure::usage(format!("[subscriptions] authorities {file:?}: {}", error.kind()))
        })?;
        let tls = tls_config(&pem, None).map_err(|error| Failure::usage(error.to_string()))?;
        Ok((rules, Some(Arc::new(tls))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn https_hosts_require_ca_certificates() {
        let section = |hosts: &[&str], plain_http: bool| SubscriptionsSection {
            hosts: hosts.iter().map(|host| (*host).to_owned()).collect(),
            plain_http,
            ..SubscriptionsSection::default()
        };
        assert_eq!(section(&[], false).config().unwrap().0, WebhookAllowlist::default());
        let (rules, tls) = section(&["127.0.0.1:9000"], true).config().unwrap();
        assert!(rules.target("http://127.0.0.1:9000/in").is_ok() && tls.is_none());
        assert!(section(&["hooks.example"], false).config().is_err());
        assert!(section(&["https://hooks.example/"], true).config().is_err());
    }
}
