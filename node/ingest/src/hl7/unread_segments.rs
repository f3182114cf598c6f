//! Segments with clinical content that nothing stores where they stand. The message is accepted
//! with a warning and is also quarantined (LOSS-1).

use schema_hl7::Hl7Error;

use super::plan::MessagePlan;
use super::read::ReadableMessage;
use crate::gateway::Gateway;

/// Adds a warning for each such segment. `is_mapped`: the maps apply to the message.
pub(super) fn report(
    gateway: &Gateway,
    (reading, is_mapped): (&ReadableMessage, bool),
    plan: &mut MessagePlan,
) {
    if plan.steps.is_empty() {
        return;
    }
    let (maps, kind) = (&gateway.limits.hl7_maps, &*reading.header.message_type);
    let is_adt_event = kind == "ADT" && plan.is_by_person;
    for segment in reading.message.segments() {
        let is_read = || is_adt_event || is_mapped && maps.reads_also(kind, segment.name());
        let reason = if segment.is("ADD") {
            "the continuation (ADD) is not stored; expected it within the preceding segment"
        } else if (segment.is("AL1") || segment.is("IAM")) && !is_read() {
            "allergies are not stored from messages of this kind"
        } else if segment.is("PR1") && !is_mapped {
            "procedures are not stored from messages of this kind"
        } else {
            continue;
        };
        Hl7Error::data_type(segment.position(), reason).add_to(&mut plan.left);
    }
}
