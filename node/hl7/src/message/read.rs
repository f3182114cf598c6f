//! Parses a message using its sender's profile, which specifies how to read times, characters and
//! identifiers. The content is not interpreted here.

use std::sync::Arc;

use node_gateway::context::Gateway;
use node_gateway::identity::{self, AUTHORITY_NAMES_MAX, SourceCatalog};
use schema_hl7::charset::Charset;
use schema_hl7::message::Segment;
use schema_hl7::time::SourceZone;
use schema_hl7::typed::{AuthorityNames, decode_with_header};
use schema_hl7::{
    DecodeContext, DecodedMessage, Header, Hl7Error, Message, MessageContent, MessagePosition,
    PatientIdentity,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::source::SourceProfile;
use schema_types::time::Timestamp;

use super::failure::MessageFailure;

/// A parsed message with the settings used to parse it.
pub(super) struct ReadableMessage {
    pub(super) knowledge: Arc<SourceCatalog>,
    pub(super) profile: Arc<SourceProfile>,
    pub(super) zone: SourceZone,
    pub(super) header: Header,
    pub(super) message: Message,
}

/// A parse failure, with as much of the header as could be recovered.
pub(super) struct UnreadableMessage {
    pub(super) header: Option<Header>,
    pub(super) failure: MessageFailure,
}

impl UnreadableMessage {
    fn new(raw: &[u8], failure: impl Into<MessageFailure>) -> Box<Self> {
        Box::new(Self { header: Header::salvage(raw), failure: failure.into() })
    }
}

impl ReadableMessage {
    /// Parses bytes using the sender's profile, or the trial profile `tried` if given.
    pub(super) async fn of(
        gateway: &Gateway,
        raw: &[u8],
        tried: Option<SourceProfile>,
    ) -> Result<Self, Box<UnreadableMessage>> {
        let knowledge = identity::knowledge(gateway).await;
        let knowledge = knowledge.map_err(|error| UnreadableMessage::new(raw, error))?;
        // Most sites have no profiles, in which case the source lookup is skipped.
        let source = if knowledge.has_profiles() { Header::salvage_source(raw) } else { None };
        let record = source.as_ref().and_then(|source| knowledge.sources.get(source.as_str()));
        let known = || record.map(|record| record.profile.clone()).unwrap_or_default();
        let profile = Arc::new(tried.unwrap_or_else(known));
        let message =
            parse(gateway, raw, &profile).map_err(|error| UnreadableMessage::new(raw, error))?;
        let zone = SourceZone::named(&profile.time_zone).unwrap_or_else(|| gateway.limits.zone());
        let header = Header::of(&message, &zone);
        Ok(Self { knowledge, profile, zone, header, message })
    }

    /// Decodes the patients, locations and observations in the message.
    ///
    /// # Errors
    /// Fails if the message cannot be decoded.
    pub(super) fn decode(
        &self,
        gateway: &Gateway,
        digest: MessageDigest,
        received_at: Timestamp,
    ) -> Result<DecodedMessage, Hl7Error> {
        let context = DecodeContext {
            tenant: gateway.tenant.clone(),
            digest,
            received_at,
            zone: self.zone,
            profile: Arc::clone(&self.profile),
        };
        let (maps, kind) = (&gateway.limits.hl7_maps, &self.header.message_type);
        let mut header = self.header.clone();
        if gateway.limits.accepts_test_data {
            header.processing_id.clear();
        } else {
            node_gateway::test_data::check_specimens(&self.message)?;
        }
        let is_result = |obx: &Segment<'_>| !maps.is_no_result(kind, obx);
        let mut decoded = decode_with_header(header, &self.message, &context, &is_result)?;
        self.separate_authorities(&mut decoded);
        Ok(decoded)
    }

    /// Returns the stored assigning authorities plus the aliases that this message introduces,
    /// which already apply to it.
    pub(super) fn catalog_with_aliases(&self, linked: &[AuthorityNames]) -> Arc<SourceCatalog> {
        let mut knowledge = Arc::clone(&self.knowledge);
        for names in linked {
            let learned =
                knowledge.authorities.discovered_alias(names, &self.header.sending_facility);
            let has_room = knowledge.authorities.name_count() < AUTHORITY_NAMES_MAX;
            if let Some((name, root)) = learned.filter(|_| has_room) {
                Arc::make_mut(&mut knowledge).authorities.insert(name, root);
            }
        }
        knowledge
    }

    /// Replaces an authority's namespace with its universal id if the namespace already denotes a
    /// different authority, so that equal identifiers from two hospitals remain two patients
    /// (ID-1).
    fn separate_authorities(&self, decoded: &mut DecodedMessage) {
        let (known, facility) = (&self.knowledge.authorities, &self.header.sending_facility);
        for (at, names) in decoded.authorities.iter().enumerate() {
            // The decoder has already separated later uses of the same namespace within the
            // message.
            let is_first =
                decoded.authorities[..at].iter().all(|one| one.namespace != names.namespace);
            if !is_first || !known.means_another(names, facility) {
                continue;
            }
            for person in identities_mut(&mut decoded.payload) {
                let all = person.numbers.iter_mut().chain(&mut person.patch.identifiers);
                for identifier in all.filter(|one| one.system == names.namespace) {
                    identifier.system.clone_from(&names.universal);
                }
            }
        }
    }
}

fn identities_mut(payload: &mut MessageContent) -> Vec<&mut PatientIdentity> {
    match payload {
        MessageContent::Adt(people) => people.iter_mut().map(|one| &mut one.patient).collect(),
        MessageContent::Observations(people) => {
            people.iter_mut().map(|one| &mut one.patient).collect()
        }
        MessageContent::Merge { merges, .. } => {
            merges.iter_mut().flat_map(|merge| [&mut merge.survivor, &mut merge.retired]).collect()
        }
        MessageContent::Unlink { first, second, .. } => vec![first, second],
        MessageContent::Archived | MessageContent::Nothing => Vec::new(),
    }
}

fn parse(gateway: &Gateway, raw: &[u8], profile: &SourceProfile) -> Result<Message, Hl7Error> {
    if raw.len() > gateway.limits.message_bytes_max {
        let reason = "the message is larger than the limit";
        return Err(Hl7Error::new(ErrorCode::Hl7TooLarge, MessagePosition::default(), reason));
    }
    let declared = Charset::named(&profile.character_set);
    Message::parse_from(raw, declared.or(gateway.limits.character_set))
}
