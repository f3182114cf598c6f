//! The `[audit_feed]` configuration section: the audit repository that receives every audit record
//! (IHE ATNA).

use std::sync::Arc;

use node_app::audit_feed::AuditFeedConfig;
use node_cli::failure::Failure;
use node_client::tls::tls_config;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The `[audit_feed]` section.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AuditFeedSection {
    /// `host:port` of the repository (syslog over TLS). If empty, the feed is disabled.
    address: String,
    /// PEM file with the CA certificates that verify the repository. If empty, the feed is
    /// unencrypted, which requires `insecure_dev`.
    authorities: String,
    /// PEM file with a client certificate to present to the repository. Optional.
    certificate: String,
    /// PEM file with the client certificate's private key.
    private_key: String,
}

impl AuditFeedSection {
    /// Converts the section to the node's configuration.
    pub(crate) fn config(
        &self,
        is_for_development: bool,
    ) -> Result<Option<AuditFeedConfig>, Failure> {
        if self.address.is_empty() {
            return Ok(None);
        }
        let address = self.address.clone();
        if self.authorities.is_empty() {
            if is_for_development {
                return Ok(Some(AuditFeedConfig { address, tls: None }));
            }
            let reason =
                "[audit_feed] needs authorities: audit records identify patients and require TLS";
            return Err(Failure::usage(reason));
        }
        let text = |file: &str| {
            let text = std::fs::read_to_string(file);
            text.map_err(|error| Failure::usage(format!("{file}: {}", error.kind())))
        };
        let own = match self.certificate.as_str() {
            "" => None,
            certificate => Some((text(certificate)?, text(&self.private_key)?)),
        };
        let tls = tls_config(&text(&self.authorities)?, own);
        let tls = tls.map_err(|error| Failure::usage(error.to_string()))?;
        Ok(Some(AuditFeedConfig { address, tls: Some(Arc::new(tls)) }))
    }
}
