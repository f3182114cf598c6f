//! The test, parent result and specimen of a result. They are not part of its id, because senders
//! add and omit them; those of a stored result are read from its archived message.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::{SubmitError, blob};
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::identity;
use schema_hl7::message::{Message, Segment};
use schema_types::clinical::Observation;
use schema_types::ids::MessageDigest;

use super::read::ReadableMessage;

/// The maximum number of SPM segments of one order that are compared.
const SPECIMENS_MAX: usize = 16;

/// What a result is about: the ordered test (OBR-4), the parent result (OBR-26) and the specimen
/// (OBR-15.1, OBR-15.4, SPM-2.1, SPM-2.2, SPM-4 and SPM-8).
#[derive(Default, PartialEq, Eq)]
pub(super) struct Subject([Vec<String>; 8]);

impl Subject {
    fn of(obr: &Segment<'_>, specimens: &[Segment<'_>]) -> Self {
        let values = |segments: &[Segment<'_>], field: usize, components: &[usize]| {
            let mut all = Vec::new();
            for segment in segments.iter().take(SPECIMENS_MAX) {
                let field = segment.field(field).repetition(1);
                all.extend(
                    components.iter().map(|at| field.component(*at).subcomponent(1).value()),
                );
            }
            all.retain(|value| !value.is_empty());
            all
        };
        let or = |first: Vec<String>, second| if first.is_empty() { second } else { first };
        let obr = std::slice::from_ref(obr);
        Self([
            or(values(obr, 4, &[1, 4]), values(obr, 4, &[2])),
            // The name of an organism can change but its sub-id does not, so the sub-id is
            // preferred.
            or(values(obr, 26, &[2]), values(obr, 26, &[3])),
            values(obr, 15, &[1]),
            values(obr, 15, &[4]),
            values(specimens, 2, &[1]),
            values(specimens, 2, &[2]),
            values(specimens, 4, &[1, 4]),
            values(specimens, 8, &[1, 4]),
        ])
    }

    /// Returns whether some field is set in both subjects with no value in common.
    pub(super) fn contradicts(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).any(|(own, theirs)| {
            !own.is_empty() && !theirs.is_empty() && !own.iter().any(|one| theirs.contains(one))
        })
    }
}

/// The context of one OBX segment in its message.
#[derive(Clone, Default)]
pub(super) struct Context {
    pub(super) subject: Arc<Subject>,
    /// Whether the OBX is a line of a text report (`TX`, `FT`). False if its set ID (OBX-1) exceeds
    /// its position in the message, which means that earlier lines were omitted.
    pub(super) is_line: bool,
    /// Whether its report is final or corrected (OBR-25).
    pub(super) is_report_final: bool,
}

/// The contexts of the OBX segments of a message, by sequence number.
#[derive(Default)]
pub(super) struct Contexts(BTreeMap<usize, Context>);

impl Contexts {
    pub(super) fn of(message: &Message) -> Self {
        let segments: Vec<Segment<'_>> = message.segments().collect();
        let mut all = BTreeMap::new();
        for person in segments.split(|segment| segment.is("PID")) {
            // OUL^R22 and R23 have each specimen before its orders.
            let first = person.iter().find(|one| one.is("SPM") || one.is("OBR"));
            let is_specimen_first = first.is_some_and(|first| first.is("SPM"));
            let mut before = Vec::new();
            for group in person.chunk_by(|_, next| !next.is("OBR")) {
                let within: Vec<_> = group.iter().filter(|one| one.is("SPM")).copied().collect();
                let specimens = if is_specimen_first { &before } else { &within };
                let obr = group.first().filter(|first| first.is("OBR"));
                let subject = obr.map(|obr| Subject::of(obr, specimens)).unwrap_or_default();
                let subject = Arc::new(subject);
                let is_report_final =
                    obr.is_some_and(|obr| matches!(obr.field(25).value().as_str(), "F" | "C"));
                for obx in group.iter().filter(|one| one.is("OBX")) {
                    let is_line = matches!(obx.field(2).value().as_str(), "TX" | "FT")
                        && obx.field(1).value().parse().unwrap_or(0_usize) <= obx.sequence();
                    let subject = Arc::clone(&subject);
                    all.insert(obx.sequence(), Context { subject, is_line, is_report_final });
                }
                if let Some(last) = within.last() {
                    before = vec![*last];
                }
            }
        }
        Self(all)
    }

    /// Reads the contexts from an archived message. Empty if the archive has no such HL7 v2
    /// message.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub(super) async fn archived(
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
        digest: MessageDigest,
    ) -> Result<Self, SubmitError> {
        // Load the source profiles first, so that a failure to load it is not mistaken for an
        // unreadable message.
        identity::knowledge(gateway).await?;
        let Some(raw) = blob::read_archive(snapshot, digest).await? else {
            return Ok(Self::default());
        };
        let reading = ReadableMessage::of(gateway, &raw, None).await;
        Ok(reading.map(|reading| Self::of(&reading.message)).unwrap_or_default())
    }

    pub(super) fn get(&self, result: &Observation) -> Context {
        self.0.get(&sequence(result)).cloned().unwrap_or_default()
    }
}

/// Returns the sequence number of the OBX segment that a result came from, or 0.
pub(super) fn sequence(result: &Observation) -> usize {
    let number = result.provenance.position.strip_prefix("OBX-");
    number.and_then(|number| number.parse().ok()).unwrap_or(0)
}
