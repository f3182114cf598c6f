//! The configuration of a system that receives outbound HL7 v2.

use schema_hl7::charset::Charset;
use schema_hl7::typed::VERSIONS;
use serde::{Deserialize, Serialize};

/// The valid event names, for error messages.
const EVENT_NAMES: &str =
    "adt, a specific trigger such as adt-a01, results, vital-signs, scores or alerts";

/// The events that a receiver subscribes to. The filter is stored, so that all nodes agree on which
/// events get a sequence number in the receiver's queue.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ReceiverFilter {
    /// ADT messages received from other systems.
    pub adt: bool,
    /// The ADT trigger events, such as `A01`. Empty means all.
    pub triggers: Vec<String>,
    /// Laboratory and similar results.
    pub results: bool,
    /// Vital signs, including those from devices.
    pub vital_signs: bool,
    /// Every result of a risk model.
    pub scores: bool,
    /// Alerts, with the score or value that raised them.
    pub alerts: bool,
    /// The senders whose ADT messages are relayed, as `APPLICATION|FACILITY`. Empty means all.
    pub senders: Vec<String>,
    /// The wards to report on. Empty means all.
    pub wards: Vec<String>,
    /// The receiver's own source name. Messages from this source are not relayed back to it.
    pub own_source: String,
}

impl ReceiverFilter {
    /// Parses the configured event names: `adt`, `adt-a01`, `results`, `vital-signs`, `scores`,
    /// `alerts`.
    ///
    /// # Errors
    /// Returns a message if a name is unknown or the list is empty.
    pub fn read(events: &[String]) -> Result<Self, String> {
        let mut wanted = Self::default();
        let mut is_all = false;
        for event in events {
            match event.to_ascii_lowercase().as_str() {
                "adt" => is_all = true,
                "results" => wanted.results = true,
                "vital-signs" => wanted.vital_signs = true,
                "scores" => wanted.scores = true,
                "alerts" => wanted.alerts = true,
                other => match other.strip_prefix("adt-").or_else(|| other.strip_prefix("adt^")) {
                    Some(trigger) if is_trigger(trigger) => {
                        wanted.triggers.push(trigger.to_ascii_uppercase());
                    }
                    Some(_) | None => return Err(format!("{event:?} is not one of {EVENT_NAMES}")),
                },
            }
        }
        wanted.adt = is_all || !wanted.triggers.is_empty();
        if is_all {
            wanted.triggers.clear();
        }
        let is_something = wanted.adt || wanted.wants_patient_events();
        if is_something {
            Ok(wanted)
        } else {
            Err(format!("must contain at least one of {EVENT_NAMES}"))
        }
    }

    /// Returns whether any events from patient records (results, vital signs, scores or alerts) are
    /// requested.
    pub const fn wants_patient_events(&self) -> bool {
        self.results || self.vital_signs || self.scores || self.alerts
    }

    /// Returns whether an ADT message with this trigger event and sender is relayed.
    pub fn relays(&self, trigger: &str, source: &str) -> bool {
        let is_one = |names: &[String], name: &str| {
            names.is_empty() || names.iter().any(|one| one.eq_ignore_ascii_case(name))
        };
        self.adt
            && is_one(&self.triggers, trigger)
            && is_one(&self.senders, source)
            && !self.own_source.eq_ignore_ascii_case(source)
    }

    /// Returns whether the filter includes a ward.
    pub fn includes_ward(&self, ward: &str) -> bool {
        self.wards.is_empty() || self.wards.iter().any(|one| one.eq_ignore_ascii_case(ward))
    }
}

/// Returns whether the text is a trigger event such as `a01`: three letters or digits.
fn is_trigger(text: &str) -> bool {
    text.len() == 3 && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// A system to which HL7 v2 is sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receiver {
    /// The display name, which appears in the audit log as `hl7:NAME`.
    pub name: String,
    /// `host:port`.
    pub address: String,
    /// Whether the connection uses TLS.
    pub is_tls: bool,
    /// The events to send.
    pub wanted: ReceiverFilter,
    /// MSH-3 to MSH-6, as encoded in messages. An empty value preserves that of a relayed message.
    pub parties: [String; 4],
    /// MSH-12. If empty, generated messages use 2.5.1 and relayed messages keep their version.
    pub version: String,
    /// MSH-18. If empty, generated messages use UTF-8 and relayed messages keep their character
    /// set.
    pub character_set: String,
    /// The purpose of use for which data is disclosed to the receiver.
    pub purpose: String,
    /// The receiver's roles in policies.
    pub roles: Vec<String>,
    /// The facilities whose patients are reported. Empty means all.
    pub facilities: Vec<String>,
    /// The number of attempts before a rejected message is set aside.
    pub attempts_max: u32,
    /// The acknowledgement timeout, in seconds.
    pub timeout_seconds: u32,
}

impl Receiver {
    /// Creates a receiver with the default settings.
    #[must_use]
    pub fn new(
        name: impl Into<String>,
        address: impl Into<String>,
        wanted: ReceiverFilter,
    ) -> Self {
        Self {
            name: name.into(),
            address: address.into(),
            is_tls: false,
            wanted,
            parties: Default::default(),
            version: String::new(),
            character_set: String::new(),
            purpose: "TREAT".to_owned(),
            roles: vec!["receiver".to_owned()],
            facilities: Vec::new(),
            attempts_max: 3,
            timeout_seconds: 30,
        }
    }

    /// Validates the settings.
    ///
    /// # Errors
    /// Returns the name of the invalid setting and a description of the problem.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        let wrong = |key, what: &str| Err((key, what.to_owned()));
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if !(1..=NAME_BYTES_MAX).contains(&self.name.len()) || !self.name.bytes().all(is_word) {
            return wrong("name", "must be 1 to 64 letters, digits, dots, hyphens or underscores");
        }
        let is_address = self.address.rsplit_once(':').is_some_and(|(host, port)| {
            !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0)
        });
        if !is_address {
            return wrong("address", "must be host:port, for example lis.example:2575");
        }
        let keys = ["application", "facility", "receiving_application", "receiving_facility"];
        let is_plain =
            |text: &str| !text.contains(['|', '~', '\\']) && !text.contains(char::is_control);
        if let Some((key, _)) = keys.iter().zip(&self.parties).find(|(_, text)| !is_plain(text)) {
            return wrong(key, "must be a name such as LAB or LAB^1.2.3^ISO");
        }
        if !self.version.is_empty() && !VERSIONS.contains(&self.version.as_str()) {
            return wrong("version", "must be an HL7 v2 version such as 2.5.1");
        }
        if !self.character_set.is_empty() && Charset::named(&self.character_set).is_none() {
            return wrong("character_set", "is unknown: use an MSH-18 name such as 8859/1");
        }
        if !(1..=ATTEMPTS_MAX).contains(&self.attempts_max) {
            return Err(("attempts", format!("must be between 1 and {ATTEMPTS_MAX}")));
        }
        if !(1..=TIMEOUT_SECONDS_MAX).contains(&self.timeout_seconds) {
            return Err((
                "timeout_seconds",
                format!("must be between 1 and {TIMEOUT_SECONDS_MAX}"),
            ));
        }
        match actors_core::purpose::check(&self.purpose) {
            Ok(()) => Ok(()),
            Err(_) => wrong("purpose", "must be a purpose of use that permits reading data"),
        }
    }
}

/// The maximum length of a receiver's name, in bytes.
pub(crate) const NAME_BYTES_MAX: usize = 64;

/// The maximum configurable number of attempts before a rejected message is set aside.
pub(crate) const ATTEMPTS_MAX: u32 = 100;

/// The maximum configurable acknowledgement timeout, in seconds.
pub(crate) const TIMEOUT_SECONDS_MAX: u32 = 600;

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted(events: &[&str]) -> Result<ReceiverFilter, String> {
        ReceiverFilter::read(&events.iter().map(|event| (*event).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn event_names_are_parsed_in_common_spellings() {
        let some = wanted(&["ADT-A01", "adt^a03", "alerts"]).unwrap();
        assert!(some.relays("A01", "KIS|N") && !some.relays("A08", "KIS|N") && some.alerts);
        let all = wanted(&["adt", "adt-a01"]).unwrap();
        assert!(all.relays("A08", "KIS|N") && !all.wants_patient_events());
        for wrong in [&["orders"][..], &["adt-"], &["adt-a0001"], &[]] {
            assert!(wanted(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn invalid_setting_is_named_in_the_error() {
        let good = Receiver::new("lab", "lis.example:2575", wanted(&["adt"]).unwrap());
        assert_eq!(good.check(), Ok(()));
        let text = |text: &str| text.to_owned();
        let wrong = [
            ("name", Receiver { name: text("a b"), ..good.clone() }),
            ("address", Receiver { address: text("lis.example"), ..good.clone() }),
            (
                "facility",
                Receiver { parties: [text(""), text("A|B"), text(""), text("")], ..good.clone() },
            ),
            ("version", Receiver { version: text("3"), ..good.clone() }),
            ("character_set", Receiver { character_set: text("none"), ..good.clone() }),
            ("attempts", Receiver { attempts_max: 0, ..good.clone() }),
            ("timeout_seconds", Receiver { timeout_seconds: 0, ..good.clone() }),
            ("purpose", Receiver { purpose: text("FUN"), ..good }),
        ];
        for (key, receiver) in wrong {
            assert_eq!(receiver.check().unwrap_err().0, key);
        }
    }

    #[test]
    fn messages_are_not_relayed_back_to_their_sender() {
        let wanted =
            ReceiverFilter { own_source: "LIS|LAB".to_owned(), ..wanted(&["adt"]).unwrap() };
        assert!(wanted.relays("A01", "KIS|N") && !wanted.relays("A01", "lis|lab"));
    }
}
