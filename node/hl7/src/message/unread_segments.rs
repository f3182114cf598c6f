//! Detects segments that no conversion has stored, for example because they appear at an unexpected
//! position. The message is accepted with a warning and is also quarantined (LOSS-1). Code that
//! stores a segment records it as read. Every other segment is reported unless this module exempts
//! it.

use std::collections::BTreeSet;

use node_gateway::context::Gateway;
use schema_hl7::message::{Message, Segment};
use schema_hl7::{Hl7Error, MessagePosition, SegmentName};
use schema_types::error_code::ErrorCode;

use super::plan::MessagePlan;
use super::read::ReadableMessage;

/// Segments that describe only the message itself.
const ENVELOPE: [&str; 6] = ["MSH", "SFT", "UAC", "EVN", "MSA", "ERR"];
/// Segments that are consumed by the decoder or the encounter conversion.
const DECODED: [&str; 6] = ["PID", "PV1", "PV2", "MRG", "ARV", "ORC"];
/// Segments with administrative details of another segment. Like unmapped fields, they may remain
/// only in the archived message.
const DETAILS: [&str; 22] = [
    "PD1", "ROL", "PRT", "PRD", "CTD", "IN2", "IN3", "TQ2", "IPC", "BLG", "CTI", "SAC", "INV",
    "TCD", "SID", "RGS", "NPU", "QRD", "QRF", "QAK", "MFI", "MFE",
];

/// Segments by name and sequence number.
pub(super) type ReadSegments = BTreeSet<(SegmentName, usize)>;

/// Adds a warning for each segment that is neither read nor exempt. `is_mapped` is whether the
/// `schema-hl7-to-fhir` maps apply to the message.
pub(super) fn report(
    gateway: &Gateway,
    reading: &ReadableMessage,
    is_mapped: bool,
    read: &ReadSegments,
    plan: &mut MessagePlan,
) {
    let (maps, header) = (&gateway.limits.hl7_maps, &reading.header);
    let kind = &*header.message_type;
    let is_in = |names: &[&str], segment: &Segment<'_>| names.iter().any(|name| segment.is(name));
    if plan.is_archived && !is_mapped {
        if reading.message.segments().any(|segment| !is_in(&ENVELOPE, &segment)) {
            let position = MessagePosition::segment("MSH", 1).with_field(9);
            let reason = "the message names no patient, and no map stores its content";
            plan.left.push(Hl7Error {
                code: ErrorCode::Hl7UnsupportedEvent,
                ..Hl7Error::data_type(position, reason)
            });
        }
        return;
    }
    let (mut previous, mut is_behind_pid) = (None, false);
    // In these message types, an OBR only identifies the order of a report, document or charge.
    let refers_to_orders = matches!(kind, "ORU" | "OUL" | "REF" | "MDM" | "DFT");
    let answered =
        if refers_to_orders { BTreeSet::new() } else { orders_with_results(&reading.message) };
    for segment in reading.message.segments() {
        let name = segment.name();
        let is_repeat = previous.replace(name) == Some(name);
        is_behind_pid |= segment.is("PID");
        let is_exempt = match name.as_str() {
            "OBX" => plan.is_by_person && is_behind_pid && !maps.is_no_result(kind, &segment),
            "OBR" => refers_to_orders || answered.contains(&segment.sequence()),
            "TQ1" => !is_repeat,
            // Only a site-specific map can define the meaning of a Z segment.
            name if name.starts_with('Z') => true,
            _ => [&ENVELOPE[..], &DECODED, &DETAILS].iter().any(|names| is_in(names, &segment)),
        };
        let is_blank = || !segment.is("ADD") && is_empty(&segment);
        if is_exempt || read.contains(&(name, segment.sequence())) || is_blank() {
            continue;
        }
        let reason = match segment.is("ADD") {
            true => {
                "the continuation (ADD) is not stored; expected it within the preceding segment"
            }
            false => "this segment is not stored at this position in a message of this type",
        };
        Hl7Error::data_type(segment.position(), reason).add_to(&mut plan.left);
    }
}

/// Returns the sequence numbers of the OBR segments that have results.
fn orders_with_results(message: &Message) -> BTreeSet<usize> {
    let (mut answered, mut order) = (BTreeSet::new(), None);
    for segment in message.segments() {
        if segment.is("OBR") {
            order = Some(segment.sequence());
        } else if segment.is("OBX") {
            answered.extend(order);
        }
    }
    answered
}

/// Returns whether a segment contains only delimiters, nulls and a set id.
fn is_empty(segment: &Segment<'_>) -> bool {
    let first = segment.field(1).raw();
    let has_set_id = !matches!(segment.name().as_str(), "DRG" | "DSC")
        && first.parse() == Ok(segment.sequence());
    let content = segment.raw().chars().filter(|one| one.is_alphanumeric());
    content.count() <= if has_set_id { first.len() } else { 0 }
}
