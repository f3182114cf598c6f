//! The `[[mqtt]]` configuration sections: the brokers to whose topics the node subscribes.

use std::path::PathBuf;
use std::sync::Arc;

use hyper::Uri;
use node_cli::failure::Failure;
use node_client::tls::tls_config;
use node_mqtt::{BrokerConfig, Topic, TopicError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A broker that delivers device measurements (MQTT 3.1.1). Repeat the section for each broker.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct MqttSection {
    /// Name of the source, for example `ward-gateway`.
    name: String,
    /// Address of the broker, for example `mqtts://broker.example:8883`. `mqtt://` works only with
    /// `insecure_dev`.
    url: String,
    /// Topics to read, as MQTT filters in which one level may be `{device}`, for example
    /// `hospital/+/{device}/obs`.
    topics: Vec<String>,
    /// Client ID under which the broker stores the session. Each node needs its own. If empty, it
    /// is derived from the node and source names.
    client_id: String,
    /// User name for the broker. Optional.
    user: String,
    /// File that holds the password.
    password_file: PathBuf,
    /// PEM file with the CA certificates that verify the broker.
    authorities: String,
}

impl MqttSection {
    /// Converts the section to the node's configuration.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if values conflict or a file cannot be read.
    pub(crate) fn config(&self, node: &str, is_dev: bool) -> Result<BrokerConfig, Failure> {
        let wrong = |reason: &str| Failure::usage(format!("[[mqtt]] {}: {reason}", self.name));
        if self.name.is_empty() {
            return Err(wrong("name is missing: expected the name of the source"));
        }
        let not_url = || wrong("url must be an address such as mqtts://broker.example:8883");
        let uri: Uri = self.url.parse().map_err(|_| not_url())?;
        let host = uri.host().filter(|host| !host.is_empty()).ok_or_else(not_url)?;
        let (port, tls) = match uri.scheme_str() {
            Some("mqtt") if is_dev => (1_883, None),
            Some("mqtt") => {
                return Err(wrong("url must begin with mqtts: messages contain patient data"));
            }
            Some("mqtts") => {
                let file = &self.authorities;
                let pem = std::fs::read_to_string(file)
                    .map_err(|error| wrong(&format!("authorities {file:?}: {}", error.kind())))?;
                let tls = tls_config(&pem, None).map_err(|error| wrong(&error.to_string()))?;
                (8_883, Some(Arc::new(tls)))
            }
            Some(_) | None => return Err(not_url()),
        };
        let topics: Result<Vec<Topic>, TopicError> =
            self.topics.iter().map(|topic| topic.parse()).collect();
        let topics = topics.map_err(|error| wrong(&error.to_string()))?;
        if topics.is_empty() {
            return Err(wrong("topics are missing: expected at least one topic"));
        }
        let password = match self.password_file.as_os_str().is_empty() {
            true => String::new(),
            false => std::fs::read_to_string(&self.password_file)
                .map_err(|error| wrong(&format!("password_file: {}", error.kind())))?,
        };
        let client_id = match self.client_id.is_empty() {
            true => format!("medulla-{node}-{}", self.name),
            false => self.client_id.clone(),
        };
        Ok(BrokerConfig {
            name: self.name.clone(),
            address: format!("{host}:{}", uri.port_u16().unwrap_or(port)),
            tls,
            client_id,
            credentials: (self.user.clone(), password.trim_end().to_owned()),
            topics,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_has_a_name_an_address_and_topics() {
        let section = MqttSection {
            name: "gateway".to_owned(),
            url: "mqtt://127.0.0.1".to_owned(),
            topics: vec!["ohg/+/{device}/obs".to_owned()],
            ..MqttSection::default()
        };
        let broker = section.config("north", true).unwrap();
        assert_eq!(broker.address, "127.0.0.1:1883");
        assert_eq!(broker.client_id, "medulla-north-gateway");
        assert!(section.config("north", false).is_err(), "plaintext is for development only");
        let with = |change: fn(&mut MqttSection)| {
            let mut section = section.clone();
            change(&mut section);
            section.config("north", true)
        };
        assert!(with(|section| section.name.clear()).is_err());
        assert!(with(|section| section.topics.clear()).is_err());
        assert!(with(|section| section.topics = vec!["a/#/b".to_owned()]).is_err());
        assert!(with(|section| section.url = "http://127.0.0.1".to_owned()).is_err());
        assert!(with(|section| section.password_file = "/no/such/file".into()).is_err());
    }
}
