//! The `[[outbound]]` configuration sections: systems that receive outbound HL7 v2. Only the node's
//! operator can configure them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use node_app::{RECEIVERS_MAX, Receiver, ReceiverFilter};
use node_cli::failure::Failure;
use node_client::tls::{TlsConfig, tls_config};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `[[outbound]]`: one table for each receiver. All nodes of a cluster must configure the same
/// receivers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OutboundSection {
    /// Name of the receiver, in lists and, as `hl7:NAME`, in the audit log.
    name: String,
    /// The receiver's MLLP address, as `host:port`.
    address: String,
    /// Events to send: `adt` (every accepted ADT message) or individual events such as `adt-a01`,
    /// `results`, `vital-signs`, `scores`, `alerts`.
    events: Vec<String>,
    /// Relay only ADT messages from these senders, each as `APPLICATION|FACILITY`. If empty, all
    /// senders are included.
    senders: Vec<String>,
    /// Send only messages for patients of these wards. If empty, all wards are included.
    wards: Vec<String>,
    /// MSH-3. Defaults to `MEDULLA`, or to the original sender in relayed ADT messages.
    application: String,
    /// MSH-4. If empty, relayed ADT messages keep the original sender.
    facility: String,
    /// MSH-5. If empty, relayed ADT messages keep their original value.
    receiving_application: String,
    /// MSH-6. If empty, relayed ADT messages keep their original value.
    receiving_facility: String,
    /// MSH-12. Defaults to 2.5.1, or to the original value in relayed ADT messages.
    version: String,
    /// Character set, as an MSH-18 name. Defaults to UTF-8, or to the original character set in
    /// relayed ADT messages.
    character_set: String,
    /// PEM file with the CA certificates that verify the receiver. If empty, TLS is not used.
    authorities: String,
    /// PEM file with a client certificate to present to the receiver. Optional.
    certificate: String,
    /// PEM file with the client certificate's private key.
    key: String,
    /// Purpose of use under which patient data is sent to the receiver.
    purpose: String,
    /// The receiver's roles in access policies.
    roles: Vec<String>,
    /// The access policies restrict the receiver to patients of these facilities. If empty, all
    /// facilities are included.
    facilities: Vec<String>,
    /// Number of times a rejected message is sent before it is set aside for manual review.
    attempts: u32,
    /// Time allowed for the receiver to acknowledge a message, seconds.
    timeout_seconds: u32,
}

impl Default for OutboundSection {
    fn default() -> Self {
        let usual = Receiver::new("", "", ReceiverFilter::default());
        let [application, facility, receiving_application, receiving_facility] = usual.parties;
        Self {
            name: usual.name,
            address: usual.address,
            events: Vec::new(),
            senders: Vec::new(),
            wards: Vec::new(),
            application,
            facility,
            receiving_application,
            receiving_facility,
            version: usual.version,
            character_set: usual.character_set,
            authorities: String::new(),
            certificate: String::new(),
            key: String::new(),
            purpose: usual.purpose,
            roles: usual.roles,
            facilities: usual.facilities,
            attempts: usual.attempts_max,
            timeout_seconds: usual.timeout_seconds,
        }
    }
}

/// The TLS configuration of each receiver that uses TLS, by name.
type ReceiverTlsConfigs = BTreeMap<String, Arc<TlsConfig>>;

/// Converts all sections to the node's receivers and their TLS configurations.
pub(crate) fn config(
    sections: &[OutboundSection],
) -> Result<(Arc<[Receiver]>, ReceiverTlsConfigs), Failure> {
    let (mut receivers, mut protections) = (Vec::new(), BTreeMap::new());
    let mut names = BTreeSet::new();
    if sections.len() > RECEIVERS_MAX {
        let reason = format!("[[outbound]] can have {RECEIVERS_MAX} receivers at most");
        return Err(Failure::usage(reason));
    }
    for section in sections {
        if !names.insert(section.name.as_str()) {
            return Err(section.wrong("name", "is used more than once"));
        }
        let (receiver, tls) = section.receiver()?;
        protections.extend(tls.map(|tls| (receiver.name.clone(), Arc::new(tls))));
        receivers.push(receiver);
    }
    Ok((receivers.into(), protections))
}

impl OutboundSection {
    fn wrong(&self, key: &str, what: &str) -> Failure {
        Failure::usage(format!("[[outbound]] {:?}: {key} {what}", self.name))
    }

    fn receiver(&self) -> Result<(Receiver, Option<TlsConfig>), Failure> {
        let wanted =
            ReceiverFilter::read(&self.events).map_err(|what| self.wrong("events", &what))?;
        let plain = |name: &str| name.split('^').next().unwrap_or_default().to_owned();
        let own = [&self.receiving_application, &self.receiving_facility].map(|name| plain(name));
        let own_source =
            if own[0].is_empty() { String::new() } else { format!("{}|{}", own[0], own[1]) };
        let wanted = ReceiverFilter {
            senders: self.senders.clone(),
            wards: self.wards.clone(),
            own_source,
            ..wanted
        };
        let tls = self.tls()?;
        let receiver = Receiver {
            name: self.name.clone(),
            address: self.address.clone(),
            is_tls: tls.is_some(),
            wanted,
            parties: [
                self.application.clone(),
                self.facility.clone(),
                self.receiving_application.clone(),
                self.receiving_facility.clone(),
            ],
            version: self.version.clone(),
            character_set: self.character_set.clone(),
            purpose: self.purpose.clone(),
            roles: self.roles.clone(),
            facilities: self.facilities.clone(),
            attempts_max: self.attempts,
            timeout_seconds: self.timeout_seconds,
        };
        match receiver.check() {
            Ok(()) => Ok((receiver, tls)),
            Err((key, what)) => Err(self.wrong(key, &what)),
        }
    }

    fn tls(&self) -> Result<Option<TlsConfig>, Failure> {
        if self.authorities.is_empty() {
            return match self.certificate.is_empty() && self.key.is_empty() {
                true => Ok(None),
                false => Err(self.wrong(
                    "authorities",
                    "is missing: a client certificate requires \
                    CA certificates to verify the receiver",
                )),
            };
        }
        let read = |key: &str, file: &str| {
            std::fs::read_to_string(file)
                .map_err(|error| self.wrong(key, &format!("{file:?}: {}", error.kind())))
        };
        let own = match (self.certificate.as_str(), self.key.as_str()) {
            ("", "") => None,
            (certificate, key) => Some((read("certificate", certificate)?, read("key", key)?)),
        };
        let tls = tls_config(&read("authorities", &self.authorities)?, own);
        tls.map(Some).map_err(|error| self.wrong("authorities", &error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn section(events: &[&str], address: &str) -> OutboundSection {
        OutboundSection {
            name: "lab".to_owned(),
            address: address.to_owned(),
            events: events.iter().map(|event| (*event).to_owned()).collect(),
            ..OutboundSection::default()
        }
    }

    #[test]
    fn receiver_requires_a_name_an_address_and_events() {
        let good = section(&["adt", "alerts"], "lis.example:2575");
        let (receivers, protections) = config(std::slice::from_ref(&good)).unwrap();
        assert_eq!((receivers[0].address.as_str(), protections.len()), ("lis.example:2575", 0));
        assert!(receivers[0].wanted.alerts && !receivers[0].is_tls);
        let wrong = [
            vec![good.clone(), good.clone()],
            vec![section(&["adt"], "lis.example")],
            vec![section(&["orders"], "lis.example:2575")],
            vec![section(&[], "lis.example:2575")],
            vec![OutboundSection { version: "3".to_owned(), ..good.clone() }],
            vec![OutboundSection { purpose: "FUN".to_owned(), ..good.clone() }],
            vec![OutboundSection { certificate: "a.pem".to_owned(), ..good.clone() }],
            vec![OutboundSection { attempts: 0, ..good.clone() }],
            vec![OutboundSection { facility: "A|B".to_owned(), ..good }],
        ];
        for sections in wrong {
            assert!(config(&sections).is_err(), "{sections:?}");
        }
    }

    #[test]
    fn a_receiver_does_not_get_back_what_it_sent() {
        let lab = OutboundSection {
            receiving_application: "LIS^1.2^ISO".to_owned(),
            receiving_facility: "LAB".to_owned(),
            ..section(&["adt"], "lis.example:2575")
        };
        assert_eq!(config(&[lab]).unwrap().0[0].wanted.own_source, "LIS|LAB");
    }
}
