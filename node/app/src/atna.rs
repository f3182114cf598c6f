//! Formats audit records as IHE ATNA (ITI-20) syslog messages: RFC 5424 with the XML of DICOM
//! PS3.15 section A.5, framed for TLS according to RFC 5425 section 4.3. See
//! <https://www.rfc-editor.org/rfc/rfc5424>.

use actors_runtime::trail::TrailEntry;
use schema_fhir::time::render_instant;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::EntityKind;

/// Facility 10 (security), severity 5 (notice).
const PRIORITY: u8 = 10 * 8 + 5;
const MESSAGE_ID: &str = "IHE+RFC-3881";

/// The DICOM audit event id and optional event type, each as (code, name).
struct EventKind {
    id: (&'static str, &'static str),
    event_type: Option<(&'static str, &'static str)>,
}

fn kind(record: &AuditDraft) -> EventKind {
    const LOGINS: [&str; 4] = ["login", "renew", "token", "rpc-login"];
    let operation = record.operation.as_str();
    let plain = |id, name| EventKind { id: (id, name), event_type: None };
    if operation.starts_with("break-glass") {
        let event_type = Some(("110127", "Emergency Override Started"));
        return EventKind { id: ("110113", "Security Alert"), event_type };
    }
    if LOGINS.contains(&operation) {
        return EventKind {
            id: ("110114", "User Authentication"),
            event_type: Some(("110122", "Login")),
        };
    }
    if operation.starts_with("fhir-search") || operation.starts_with("query") {
        return plain("110112", "Query");
    }
    match record.entity.kind() {
        EntityKind::Patient => plain("110110", "Patient Record"),
        EntityKind::Device | EntityKind::Facility => plain("110100", "Application Activity"),
    }
}

fn escape_xml(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            // XML 1.0 cannot represent control characters.
            control if control.is_control() => safe.push(' '),
            other => safe.push(other),
        }
    }
    safe
}

fn coded_element(element: &str, system: &str, (code, name): (&str, &str)) -> String {
    let (code, name) = (escape_xml(code), escape_xml(name));
    format!("<{element} csd-code=\"{code}\" codeSystemName=\"{system}\" originalText=\"{name}\"/>")
}

fn audit_message(record: &AuditDraft, node: &str) -> String {
    let action = match record.action {
        AuditAction::Create => 'C',
        AuditAction::Read => 'R',
        AuditAction::Update => 'U',
        AuditAction::Delete => 'D',
        AuditAction::Execute => 'E',
    };
    let outcome = match record.outcome {
        AuditOutcome::Done | AuditOutcome::Repeated => 0,
        AuditOutcome::Rejected(_) => 4,
        AuditOutcome::Denied(_) => 8,
    };
    let EventKind { id, event_type } = kind(record);
    let event_type =
        event_type.map(|it| coded_element("EventTypeCode", "DCM", it)).unwrap_or_default();
    let (operation, purpose) = (record.operation.as_str(), record.purpose.as_str());
    let purpose = match purpose {
        "" => String::new(),
        purpose => coded_element("PurposeOfUse", "ActReason", (purpose, purpose)),
    };
    let (type_code, role, id_type) = match record.entity.kind() {
        EntityKind::Patient => {
            ("1", " ParticipantObjectTypeCodeRole=\"1\"", ("2", "Patient Number"))
        }
        EntityKind::Device | EntityKind::Facility => ("2", "", ("12", "URI")),
    };
    // Type 2 is an IP address.
    let client = record.client.map(|address| {
        format!(" NetworkAccessPointID=\"{address}\" NetworkAccessPointTypeCode=\"2\"")
    });
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?><AuditMessage>\
         <EventIdentification EventActionCode=\"{action}\" EventDateTime=\"{at}\" \
         EventOutcomeIndicator=\"{outcome}\">{event_id}{event_type}{own}{purpose}\
         </EventIdentification>\
         <ActiveParticipant UserID=\"{user}\" UserIsRequestor=\"true\"{client}/>\
         <ActiveParticipant UserID=\"{node}\" UserIsRequestor=\"false\">{server}\
         </ActiveParticipant>\
         <AuditSourceIdentification AuditSourceID=\"{node}\">\
         <AuditSourceTypeCode csd-code=\"4\"/></AuditSourceIdentification>\
         <ParticipantObjectIdentification ParticipantObjectID=\"{object}\" \
         ParticipantObjectTypeCode=\"{type_code}\"{role}>{id_type}\
         </ParticipantObjectIdentification></AuditMessage>",
        at = render_instant(record.at),
        event_id = coded_element("EventID", "DCM", id),
        own = coded_element("EventTypeCode", "medulla", (operation, operation)),
        user = escape_xml(record.principal.as_str()),
        node = escape_xml(node),
        client = client.unwrap_or_default(),
        server = coded_element("RoleIDCode", "DCM", ("110152", "Destination Role ID")),
        object = escape_xml(record.entity.key()),
        id_type = coded_element("ParticipantObjectIDTypeCode", "RFC-3881", id_type),
    )
}

/// Encodes an audit record as a syslog frame.
pub(crate) fn frame(entry: &TrailEntry, node: &str) -> Vec<u8> {
    let record = &entry.record;
    // HOSTNAME allows only printable ASCII without spaces (RFC 5424 section 6).
    let host: String = node.chars().filter(char::is_ascii_graphic).take(255).collect();
    let host = if host.is_empty() { "-" } else { &host };
    let message = format!(
        "<{PRIORITY}>1 {at} {host} medulla {shard}.{index} {MESSAGE_ID} - \u{feff}{xml}",
        at = render_instant(record.at),
        shard = entry.shard,
        index = entry.index,
        xml = audit_message(record, node),
    );
    let mut frame = format!("{} ", message.len()).into_bytes();
    frame.extend_from_slice(message.as_bytes());
    frame
}

#[cfg(test)]
mod tests {
    use schema_types::ids::{CommandId, EntityId, PrincipalId, SourceId, TenantId};
    use schema_types::time::Timestamp;

    use super::*;

    #[test]
    fn frame_has_a_length_prefix_and_escapes_hostile_names() {
        let record = AuditDraft {
            at: Timestamp::from_unix_micros(0),
            principal: PrincipalId::new("<ada> & \"eve\"\u{7}"),
            purpose: "TREAT".to_owned(),
            action: AuditAction::Read,
            entity: EntityId::new(TenantId::new("t"), EntityKind::Patient, "p1"),
            operation: "show".to_owned(),
            outcome: AuditOutcome::Done,
            source: SourceId::new("api"),
            command_id: CommandId::new("c1"),
            message: None,
            sequence: 0,
            events: 0,
            client: Some([192, 0, 2, 7].into()),
        };
        let frame = frame(&TrailEntry { shard: 3, index: 7, record, patients: None }, "node 1");
        let text = String::from_utf8(frame).unwrap();
        let (length, message) = text.split_once(' ').unwrap();
        assert_eq!(length.parse(), Ok(message.len()));
        let head = "<85>1 1970-01-01T00:00:00Z node1 medulla 3.7 IHE+RFC-3881 - \u{feff}<?xml";
        assert!(message.starts_with(head), "{message}");
        assert!(message.contains("UserID=\"&lt;ada&gt; &amp; &quot;eve&quot; \""), "{message}");
        assert!(message.contains("NetworkAccessPointID=\"192.0.2.7\""), "{message}");
        assert!(message.contains("ParticipantObjectID=\"p1\""), "{message}");
    }
}
