//! Conversions of remote monitoring plans.

use std::collections::BTreeMap;

use schema_types::clinical::ResourceKey;
use schema_types::patient::{
    CalendarRhythm, CalendarUnit, DayPart, ExpectedResult, KeptPlan, LimitSign, MonitoringPlan,
    PersonalLimit, ResultKind, Rhythm,
};
use schema_types::time::Timestamp;

use crate::common::{
    list_length, mirrored_enum, put_list, put_text, read_decimal, read_list, read_map,
    read_measure, read_text, write_decimal,
};
use crate::error::WireError;
use crate::monitoring_capnp as wire;

mirrored_enum!(strict calendar_unit, read_calendar_unit, CalendarUnit, wire::CalendarUnit,
    "calendar unit", [Day, Week, Month]);

mirrored_enum!(strict limit_sign, read_limit_sign, LimitSign, wire::LimitSign, "limit sign",
    [Above, AtLeast, Below, AtMost]);

pub(super) fn write_plan_stated(
    mut builder: wire::stated::Builder<'_>,
    resource: &ResourceKey,
    plan: &MonitoringPlan,
    at: Timestamp,
) {
    builder.set_resource_type(resource.resource_type.as_str());
    builder.set_id(resource.id.as_str());
    write_plan(builder.reborrow().init_plan(), plan);
    builder.set_at_unix_micros(at.unix_micros());
}

pub(super) fn read_plan_stated(
    reader: wire::stated::Reader<'_>,
) -> Result<(ResourceKey, MonitoringPlan, Timestamp), WireError> {
    let resource_type = read_text(reader.get_resource_type())?;
    let resource = ResourceKey { resource_type, id: read_text(reader.get_id())? };
    let at = Timestamp::from_unix_micros(reader.get_at_unix_micros());
    Ok((resource, read_plan(reader.get_plan()?)?, at))
}

/// Writes an entry of the map of plans.
pub(super) fn write_kept_plan(
    mut builder: wire::kept_plan::Builder<'_>,
    (resource, kept): (&ResourceKey, &KeptPlan),
) {
    builder.set_resource_type(resource.resource_type.as_str());
    builder.set_id(resource.id.as_str());
    write_plan(builder.reborrow().init_plan(), &kept.plan);
    builder.set_since_unix_micros(kept.since.unix_micros());
    put_list!(builder.init_seen, &kept.seen, write_seen);
}

pub(super) fn read_kept_plan(
    reader: wire::kept_plan::Reader<'_>,
) -> Result<(ResourceKey, KeptPlan), WireError> {
    let resource_type = read_text(reader.get_resource_type())?;
    let resource = ResourceKey { resource_type, id: read_text(reader.get_id())? };
    let seen: BTreeMap<String, Timestamp> =
        read_map(reader.get_seen(), read_seen, "expected code")?;
    let since = Timestamp::from_unix_micros(reader.get_since_unix_micros());
    Ok((resource, KeptPlan { plan: read_plan(reader.get_plan()?)?, since, seen }))
}

fn write_seen(mut builder: wire::seen_result::Builder<'_>, (code, at): (&String, &Timestamp)) {
    builder.set_code(code.as_str());
    builder.set_at_unix_micros(at.unix_micros());
}

fn read_seen(reader: wire::seen_result::Reader<'_>) -> Result<(String, Timestamp), WireError> {
    let at = Timestamp::from_unix_micros(reader.get_at_unix_micros());
    Ok((read_text(reader.get_code())?, at))
}

fn write_plan(mut builder: wire::plan::Builder<'_>, plan: &MonitoringPlan) {
    put_text!(builder.set_zone, plan.zone.as_str());
    builder.set_is_zone_assumed(plan.is_zone_assumed);
    put_list!(builder.init_expected, &plan.expected, write_expected);
    put_list!(builder.init_limits, &plan.limits, write_limit);
}

fn read_plan(reader: wire::plan::Reader<'_>) -> Result<MonitoringPlan, WireError> {
    Ok(MonitoringPlan {
        zone: read_text(reader.get_zone())?,
        is_zone_assumed: reader.get_is_zone_assumed(),
        expected: read_list(reader.get_expected(), read_expected)?,
        limits: read_list(reader.get_limits(), read_limit)?,
    })
}

fn write_expected(mut builder: wire::expected_result::Builder<'_>, expected: &ExpectedResult) {
    let mut what = builder.reborrow().init_what();
    match &expected.what {
        ResultKind::Measure(measure) => what.set_measure(measure.number()),
        ResultKind::Code(code) => what.set_code(code.as_str()),
    }
    let mut rhythm = builder.reborrow().init_rhythm();
    match &expected.rhythm {
        Rhythm::Instants(instants) => {
            let mut list = rhythm.init_instants_unix_micros(list_length(instants.len()));
            for (index, instant) in (0..).zip(instants) {
                list.set(index, instant.unix_micros());
            }
        }
        Rhythm::Minutes(minutes) => rhythm.set_minutes(*minutes),
        Rhythm::Calendar(calendar) => write_calendar(rhythm.init_calendar(), calendar),
    }
    builder.set_grace_minutes(expected.grace_minutes);
    builder.set_from_unix_micros(expected.from.unix_micros());
    builder.set_until_unix_micros(expected.until.unix_micros());
}

fn read_expected(reader: wire::expected_result::Reader<'_>) -> Result<ExpectedResult, WireError> {
    use wire::expected_result::{rhythm, what};
    let what = reader.get_what();
    let what = match what.which().map_err(WireError::not_in_schema("expected result"))? {
        what::Unset(()) => return Err(WireError::Unset("expected result")),
        what::Measure(number) => ResultKind::Measure(read_measure(number)?),
        what::Code(code) => ResultKind::Code(read_text(code)?),
    };
    let rhythm = reader.get_rhythm();
    let rhythm = match rhythm.which().map_err(WireError::not_in_schema("rhythm"))? {
        rhythm::Unset(()) => return Err(WireError::Unset("rhythm")),
        rhythm::InstantsUnixMicros(instants) => {
            Rhythm::Instants(instants?.iter().map(Timestamp::from_unix_micros).collect())
        }
        rhythm::Minutes(minutes) => Rhythm::Minutes(minutes),
        rhythm::Calendar(calendar) => Rhythm::Calendar(read_calendar(calendar?)?),
    };
    Ok(ExpectedResult {
        what,
        rhythm,
        grace_minutes: reader.get_grace_minutes(),
        from: Timestamp::from_unix_micros(reader.get_from_unix_micros()),
        until: Timestamp::from_unix_micros(reader.get_until_unix_micros()),
    })
}

fn write_calendar(mut builder: wire::calendar::Builder<'_>, calendar: &CalendarRhythm) {
    builder.set_every(calendar.every);
    builder.set_unit(calendar_unit(calendar.unit));
    builder.set_weekdays(calendar.weekdays);
    builder.set_count(calendar.count);
    put_list!(builder.init_parts, &calendar.parts, write_part);
}

fn read_calendar(reader: wire::calendar::Reader<'_>) -> Result<CalendarRhythm, WireError> {
    Ok(CalendarRhythm {
        every: reader.get_every(),
        unit: read_calendar_unit(reader.get_unit())?,
        weekdays: reader.get_weekdays(),
        parts: read_list(reader.get_parts(), read_part)?,
        count: reader.get_count(),
    })
}

fn write_part(mut builder: wire::day_part::Builder<'_>, part: &DayPart) {
    builder.set_from_minute(part.from_minute);
    builder.set_until_minute(part.until_minute);
}

fn read_part(reader: wire::day_part::Reader<'_>) -> Result<DayPart, WireError> {
    let (from_minute, until_minute) = (reader.get_from_minute(), reader.get_until_minute());
    Ok(DayPart { from_minute, until_minute })
}

fn write_limit(mut builder: wire::personal_limit::Builder<'_>, limit: &PersonalLimit) {
    builder.set_measure(limit.measure.number());
    builder.set_sign(limit_sign(limit.sign));
    write_decimal(builder.reborrow().init_value(), &limit.value);
    builder.set_times(limit.times);
}

fn read_limit(reader: wire::personal_limit::Reader<'_>) -> Result<PersonalLimit, WireError> {
    Ok(PersonalLimit {
        measure: read_measure(reader.get_measure())?,
        sign: read_limit_sign(reader.get_sign())?,
        value: read_decimal(reader.get_value())?,
        times: reader.get_times(),
    })
}
