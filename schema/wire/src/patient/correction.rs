//! Conversions of corrections of misfiled data.

use schema_types::clinical::ResourceKey;
use schema_types::ids::{EncounterId, PrincipalId};
use schema_types::patient::{
    CorrectedItem, Correction, CorrectionKind, ItemChange, PatientEvent, RecordIdentity,
};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::person::{read_demographics, read_registration, registration, write_demographics};
use crate::common::{
    list_length, mirrored_enum, put_list, read_digest, read_entity, read_list, read_text,
    read_texts, write_entity,
};
use crate::corrections_capnp as wire;
use crate::error::WireError;

mirrored_enum!(strict kind, read_kind, CorrectionKind, wire::Kind, "correction kind",
    [Move, Retract, Split, Revert]);
mirrored_enum!(strict item_change, read_item_change, ItemChange, wire::ItemChange, "item change",
    [Written, Removed, Released]);

pub(super) fn write_correction_recorded(
    mut builder: wire::recorded::Builder<'_>,
    correction: &Correction,
    identity: Option<&RecordIdentity>,
) {
    write_correction(builder.reborrow().init_correction(), correction);
    if let Some(identity) = identity {
        builder.set_registration(registration(identity.registration));
        write_demographics(builder.init_demographics(), &identity.demographics);
    }
}

pub(super) fn read_correction_recorded(
    reader: wire::recorded::Reader<'_>,
) -> Result<PatientEvent, WireError> {
    let identity = match reader.has_demographics() {
        true => Some(Box::new(RecordIdentity {
            registration: read_registration(reader.get_registration())?,
            demographics: read_demographics(reader.get_demographics()?)?,
        })),
        false => None,
    };
    let correction = Box::new(read_correction(reader.get_correction()?)?);
    Ok(PatientEvent::CorrectionRecorded { correction, identity })
}

pub(super) fn write_correction(
    mut builder: wire::correction::Builder<'_>,
    correction: &Correction,
) {
    builder.set_id(correction.id.as_str());
    builder.set_kind(kind(correction.kind));
    builder.set_is_source(correction.is_source);
    if let Some(other) = &correction.other {
        write_entity(builder.reborrow().init_other(), other);
    }
    builder.set_reason(correction.reason.expose().as_str());
    builder.set_by(correction.by.as_str());
    builder.set_at_unix_micros(correction.at.unix_micros());
    builder.set_sequence(correction.sequence);
    put_list!(builder.init_items, &correction.items, write_item);
    let mut messages = builder.reborrow().init_messages(list_length(correction.messages.len()));
    for (index, message) in (0..).zip(&correction.messages) {
        messages.set(index, &message.0);
    }
    let mut encounters = builder.init_encounters(list_length(correction.encounters.len()));
    for (index, encounter) in (0..).zip(&correction.encounters) {
        encounters.set(index, encounter.as_str());
    }
}

pub(super) fn read_correction(
    reader: wire::correction::Reader<'_>,
) -> Result<Correction, WireError> {
    let other = reader.has_other().then(|| read_entity(reader.get_other()));
    let encounters = read_texts(reader.get_encounters()?)?;
    Ok(Correction {
        id: read_text(reader.get_id())?,
        kind: read_kind(reader.get_kind())?,
        is_source: reader.get_is_source(),
        other: other.transpose()?,
        reason: Phi::new(read_text(reader.get_reason())?),
        by: PrincipalId::new(read_text(reader.get_by())?),
        at: Timestamp::from_unix_micros(reader.get_at_unix_micros()),
        sequence: reader.get_sequence(),
        items: read_list(reader.get_items(), read_item)?,
        messages: reader.get_messages()?.iter().map(read_digest).collect::<Result<_, _>>()?,
        encounters: encounters.into_iter().map(EncounterId::new).collect(),
    })
}

fn write_item(mut builder: wire::item::Builder<'_>, item: &CorrectedItem) {
    builder.set_resource_type(item.key.resource_type.as_str());
    builder.set_id(item.key.id.as_str());
    builder.set_change(item_change(item.change));
    builder.set_previous_version(item.previous_version);
    builder.set_fingerprint(item.fingerprint);
}

fn read_item(reader: wire::item::Reader<'_>) -> Result<CorrectedItem, WireError> {
    let resource_type = read_text(reader.get_resource_type())?;
    Ok(CorrectedItem {
        key: ResourceKey { resource_type, id: read_text(reader.get_id())? },
        change: read_item_change(reader.get_change())?,
        previous_version: reader.get_previous_version(),
        fingerprint: reader.get_fingerprint(),
    })
}
