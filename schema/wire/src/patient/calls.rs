//! Conversions of alert notifications, muting and other alert actions.

use schema_types::ids::PrincipalId;
use schema_types::patient::{
    AlertCondition, AlertHandling, Call, CallOutcome, CallStep, CallWay, Mute, PatientEvent,
};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::alert::{read_condition, write_condition};
use crate::calls_capnp as words;
use crate::common::{
    list_length, mirrored_enum, read_decimal, read_list, read_text, write_decimal,
};
use crate::error::WireError;
use crate::patient_capnp as wire;

mirrored_enum!(strict call_way, read_call_way, CallWay, words::CallWay, "notification channel",
    [Screen, Pager]);

mirrored_enum!(strict call_outcome, read_call_outcome, CallOutcome, words::CallOutcome,
    "notification outcome", [Waiting, Delivered, Failed]);

pub(super) fn write_mute(mut builder: words::mute::Builder<'_>, mute: &Mute) {
    builder.set_by(mute.by.as_str());
    builder.set_reason(mute.reason.expose().as_str());
    builder.set_since_unix_micros(mute.since.unix_micros());
    builder.set_until_unix_micros(mute.until.unix_micros());
    write_decimal(builder.init_trigger(), &mute.trigger);
}

pub(super) fn read_mute(reader: words::mute::Reader<'_>) -> Result<Mute, WireError> {
    Ok(Mute {
        by: PrincipalId::new(read_text(reader.get_by())?),
        reason: Phi::new(read_text(reader.get_reason())?),
        since: Timestamp::from_unix_micros(reader.get_since_unix_micros()),
        until: Timestamp::from_unix_micros(reader.get_until_unix_micros()),
        trigger: read_decimal(reader.get_trigger())?,
    })
}

pub(super) fn write_step(mut builder: words::call_step::Builder<'_>, step: &CallStep) {
    builder.set_after_minutes(step.after_minutes);
    builder.set_whom(step.whom.as_str());
    builder.set_way(call_way(step.way));
}

pub(super) fn read_step(reader: words::call_step::Reader<'_>) -> Result<CallStep, WireError> {
    let (after_minutes, whom) = (reader.get_after_minutes(), read_text(reader.get_whom())?);
    Ok(CallStep { after_minutes, whom, way: read_call_way(reader.get_way())? })
}

pub(super) fn write_call(mut builder: words::call::Builder<'_>, call: &Call) {
    builder.set_number(call.number);
    builder.set_at_unix_micros(call.at.unix_micros());
    builder.set_whom(call.whom.as_str());
    builder.set_way(call_way(call.way));
    if let Some(principal) = &call.by {
        builder.set_by(principal.as_str());
    }
    builder.set_outcome(call_outcome(call.outcome));
}

pub(super) fn read_call(reader: words::call::Reader<'_>) -> Result<Call, WireError> {
    let by = reader.has_by().then(|| read_text(reader.get_by()));
    Ok(Call {
        number: reader.get_number(),
        at: Timestamp::from_unix_micros(reader.get_at_unix_micros()),
        whom: read_text(reader.get_whom())?,
        way: read_call_way(reader.get_way())?,
        by: by.transpose()?.map(PrincipalId::new),
        outcome: read_call_outcome(reader.get_outcome())?,
    })
}

pub(super) fn write_handled(
    mut builder: wire::alert_handled::Builder<'_>,
    condition: &AlertCondition,
    by: Option<&PrincipalId>,
    at: Timestamp,
    how: &AlertHandling,
) {
    write_condition(builder.reborrow().init_condition(), condition);
    builder.set_at_unix_micros(at.unix_micros());
    if let Some(principal) = by {
        builder.set_by(principal.as_str());
    }
    match how {
        AlertHandling::Muted { until, reason, trigger } => {
            let mut muted = builder.init_muted();
            muted.set_reason(reason.expose().as_str());
            muted.set_until_unix_micros(until.unix_micros());
            write_decimal(muted.init_trigger(), trigger);
        }
        AlertHandling::Unmuted => builder.set_unmuted(()),
        AlertHandling::Called => builder.set_called(()),
        AlertHandling::Listed { steps } => {
            let count = list_length(steps.len());
            let mut list = builder.init_listed(count);
            (0..count).zip(steps).for_each(|(at, step)| write_step(list.reborrow().get(at), step));
        }
        AlertHandling::Told { call, delivered } => {
            let mut reported = builder.init_told();
            reported.set_number(*call);
            let outcome = if *delivered { CallOutcome::Delivered } else { CallOutcome::Failed };
            reported.set_outcome(call_outcome(outcome));
        }
    }
}

pub(super) fn read_handled(
    reader: wire::alert_handled::Reader<'_>,
) -> Result<PatientEvent, WireError> {
    use wire::alert_handled::Which;
    let by = reader.has_by().then(|| read_text(reader.get_by()));
    let how = match reader.which().map_err(WireError::not_in_schema("alert action"))? {
        Which::Unset(()) => return Err(WireError::Unset("alert action")),
        Which::Muted(muted) => {
            let muted = muted?;
            AlertHandling::Muted {
                until: Timestamp::from_unix_micros(muted.get_until_unix_micros()),
                reason: Phi::new(read_text(muted.get_reason())?),
                trigger: read_decimal(muted.get_trigger())?,
            }
        }
        Which::Unmuted(()) => AlertHandling::Unmuted,
        Which::Called(()) => AlertHandling::Called,
        Which::Listed(steps) => AlertHandling::Listed { steps: read_list(steps, read_step)? },
        Which::Told(reported) => {
            let reported = reported?;
            let delivered = read_call_outcome(reported.get_outcome())? == CallOutcome::Delivered;
            AlertHandling::Told { call: reported.get_number(), delivered }
        }
    };
    Ok(PatientEvent::AlertHandled {
        condition: read_condition(reader.get_condition())?,
        by: by.transpose()?.map(PrincipalId::new),
        at: Timestamp::from_unix_micros(reader.get_at_unix_micros()),
        how,
    })
}
