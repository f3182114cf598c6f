//! Conversions of the live state of a device.

use schema_types::device::DeviceState;

use super::event::{
    optional_number, read_clock_step, read_past_association, read_patient_change, write_clock_step,
    write_past_association, write_patient_change,
};
use crate::common::clinical::{read_resource_entry, write_resource_entry};
use crate::common::{optional_instant, put_instant, put_list, read_list, read_map};
use crate::device_capnp as wire;
use crate::error::WireError;

pub(super) fn write_state(mut builder: wire::device_state::Builder<'_>, state: &DeviceState) {
    if let Some((patient, since)) = &state.association {
        write_patient_change(builder.reborrow().init_association(), patient, *since);
    }
    put_list!(builder.init_past_associations, &state.past_associations, write_past_association);
    builder.set_samples_total(state.samples_total);
    builder.set_out_of_order_total(state.out_of_order_total);
    if let Some(number) = state.last_sequence {
        builder.reborrow().init_last_sequence().set_number(number);
    }
    put_list!(builder.init_gaps, &state.gaps, write_gap);
    builder.set_missed_total(state.missed_total);
    builder.set_clock_offset_micros(state.clock_offset_micros);
    put_instant!(builder.init_last_received_at, state.last_received_at);
    builder.set_interval_micros(state.interval_micros);
    put_instant!(builder.init_silent_since, state.silent_since);
    if let Some(percent) = state.battery_percent {
        builder.reborrow().init_battery().set_percent(percent);
    }
    put_list!(builder.init_resources, &state.resources, write_resource_entry);
    if let Some(step) = &state.clock_step {
        write_clock_step(builder.init_clock_step(), step);
    }
}

pub(super) fn read_state(reader: wire::device_state::Reader<'_>) -> Result<DeviceState, WireError> {
    use wire::device_state::{battery, last_received_at, last_sequence, silent_since};
    let association =
        reader.has_association().then(|| read_patient_change(reader.get_association()?));
    let clock_step = reader.has_clock_step().then(|| reader.get_clock_step());
    let number = reader.get_last_sequence();
    let percent = reader.get_battery();
    let last_received = reader.get_last_received_at();
    let silent = reader.get_silent_since();
    Ok(DeviceState {
        association: association.transpose()?,
        past_associations: read_list(reader.get_past_associations(), read_past_association)?,
        samples_total: reader.get_samples_total(),
        out_of_order_total: reader.get_out_of_order_total(),
        last_sequence: optional_number!(
            last_sequence::Which::Number,
            last_sequence::Which::Unset,
            number,
            "batch number"
        ),
        gaps: read_list(reader.get_gaps(), |gap| Ok((gap.get_first(), gap.get_last())))?,
        missed_total: reader.get_missed_total(),
        clock_offset_micros: reader.get_clock_offset_micros(),
        last_received_at: optional_instant!(last_received_at::Which, last_received, "last arrival"),
        interval_micros: reader.get_interval_micros(),
        silent_since: optional_instant!(silent_since::Which, silent, "silence"),
        battery_percent: optional_number!(
            battery::Which::Percent,
            battery::Which::Unset,
            percent,
            "battery charge"
        ),
        resources: read_map(reader.get_resources(), read_resource_entry, "resource")?,
        clock_step: clock_step.transpose()?.map(read_clock_step),
    })
}

fn write_gap(mut builder: wire::gap::Builder<'_>, (first, last): &(u64, u64)) {
    builder.set_first(*first);
    builder.set_last(*last);
}
