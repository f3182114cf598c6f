//! The device containment hierarchy of IHE PCD-01, in which OBX-4 is a path through the device.
//! `1.0.0.0` is a system, `1.1.0.0` a subsystem and `1.1.1.0` a channel. These rows have no value
//! and are not results. `1.1.1.150021` is a metric, and `1.1.1.150021.1` is an attribute of that
//! metric.

use schema_types::Decimal;
use schema_types::clinical::ObservationValue;
use schema_types::ids::EntityId;

use super::Decoder;
use super::observation::ResultContext;
use super::value::decimal;
use crate::message::Segment;

/// Number of levels in the path of a metric.
const LEVELS: usize = 4;
/// Milliseconds per second.
const SECOND_MS: i64 = 1_000;

/// The devices in a message, by containment path.
#[derive(Default)]
pub(super) struct Equipment {
    devices: Vec<(Vec<String>, EntityId)>,
}

impl Equipment {
    /// Returns the device that produced a value: its nearest ancestor that has an identifier.
    pub(super) fn of(&self, obx: &Segment<'_>) -> Option<EntityId> {
        let path = path(obx)?;
        let above = self.devices.iter().filter(|(place, _)| path.starts_with(place));
        above.max_by_key(|(place, _)| place.len()).map(|(_, device)| device.clone())
    }
}

/// Parses OBX-4 as a containment path, if it is one.
fn path(obx: &Segment<'_>) -> Option<Vec<String>> {
    let stated = obx.field(4).value();
    let path: Vec<String> = stated.split('.').map(str::to_owned).collect();
    let is_number =
        |level: &String| !level.is_empty() && level.bytes().all(|byte| byte.is_ascii_digit());
    (path.len() >= LEVELS && path.iter().all(is_number)).then_some(path)
}

impl Decoder<'_> {
    /// Processes an OBX that describes a device or an attribute of a metric. Returns `false` if the
    /// OBX is a result.
    pub(super) fn is_about_device(&self, obx: &Segment<'_>, scope: &mut ResultContext<'_>) -> bool {
        let Some(path) = path(obx) else { return false };
        if path.len() > LEVELS {
            return describes_metric(self, obx, scope);
        }
        let is_place = path.last().is_some_and(|last| last == "0") && obx.field(5).is_empty();
        if is_place && let Some(device) = self.device(&obx.field(18)) {
            let place = path.into_iter().take_while(|level| level != "0").collect();
            scope.equipment.devices.push((place, device));
        }
        if is_place {
            scope.forget_last();
        }
        is_place
    }
}

/// Applies a metric attribute. A waveform's sample rate is stored in its value, and other
/// attributes become notes.
fn describes_metric(
    decoder: &Decoder<'_>,
    obx: &Segment<'_>,
    scope: &mut ResultContext<'_>,
) -> bool {
    let code = obx.field(3);
    let name = [code.component(2).value(), code.component(1).value()]
        .into_iter()
        .find(|name| name.starts_with("MDC_ATTR_"));
    let (Some(name), Some(metric)) = (name, scope.last_observations().last_mut()) else {
        return false;
    };
    let stated = obx.field(5).value();
    if let ("MDC_ATTR_SAMP_RATE", ObservationValue::Sampled { period_ms, .. }) =
        (name.as_str(), &mut metric.value)
        && let Some(rate) = decimal(&stated).filter(|rate| *rate > Decimal::ZERO)
    {
        *period_ms = (Decimal::from(SECOND_MS) / rate).normalize();
        return true;
    }
    decoder.append_note(metric, &format!("{name}: {stated}"), obx);
    true
}
