//! Conversions of the data that a retired (merged) record contributes to the surviving record in
//! addition to its values: encounters, devices and plans.

use std::collections::BTreeMap;

use schema_types::clinical::{Movement, ResourceKey};
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::KeptPlan;
use schema_types::time::Timestamp;

use super::event::{read_device_change, write_device_change};
use super::monitoring::{read_kept_plan, write_kept_plan};
use crate::common::clinical::{read_movement, write_movement};
use crate::common::{put_list, read_entity, read_list, read_map, read_text, write_entity};
use crate::error::WireError;
use crate::patient_capnp as wire;

/// The contribution of a retired record. Devices and plans are present only if they changed.
pub(super) struct Parts {
    /// The retired record.
    pub(super) from: EntityId,
    pub(super) stays: Vec<(EncounterId, Vec<Movement>)>,
    pub(super) devices: Option<BTreeMap<EntityId, Timestamp>>,
    pub(super) plans: Option<BTreeMap<ResourceKey, KeptPlan>>,
}

/// Writes an entry of a map or list of encounters.
pub(super) fn write_merged_encounter(
    mut builder: wire::joined_stay::Builder<'_>,
    (id, movements): (&EncounterId, &Vec<Movement>),
) {
    builder.set_id(id.as_str());
    put_list!(builder.init_movements, movements, write_movement);
}

pub(super) fn read_merged_encounter(
    reader: wire::joined_stay::Reader<'_>,
) -> Result<(EncounterId, Vec<Movement>), WireError> {
    let id = EncounterId::new(read_text(reader.get_id())?);
    Ok((id, read_list(reader.get_movements(), read_movement)?))
}

pub(super) fn write_parts(
    mut builder: wire::parts::Builder<'_>,
    from: &EntityId,
    stays: &[(EncounterId, Vec<Movement>)],
    devices: Option<&BTreeMap<EntityId, Timestamp>>,
    plans: Option<&BTreeMap<ResourceKey, KeptPlan>>,
) {
    write_entity(builder.reborrow().init_from(), from);
    let stays: Vec<_> = stays.iter().map(|(id, movements)| (id, movements)).collect();
    put_list!(builder.init_stays, stays, write_merged_encounter);
    builder.set_has_devices(devices.is_some());
    if let Some(devices) = devices {
        put_list!(builder.init_devices, devices, write_device_change);
    }
    builder.set_has_plans(plans.is_some());
    if let Some(plans) = plans {
        put_list!(builder.init_plans, plans, write_kept_plan);
    }
}

pub(super) fn read_parts(reader: wire::parts::Reader<'_>) -> Result<Parts, WireError> {
    let devices = match reader.get_has_devices() {
        true => {
            Some(read_map(reader.get_devices(), read_device_change, "device of a merged record")?)
        }
        false => None,
    };
    let plans = match reader.get_has_plans() {
        true => Some(read_map(reader.get_plans(), read_kept_plan, "plan of a merged record")?),
        false => None,
    };
    let from = read_entity(reader.get_from())?;
    Ok(Parts { from, stays: read_list(reader.get_stays(), read_merged_encounter)?, devices, plans })
}
