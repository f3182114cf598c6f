//! How monitors say what belongs together (IHE PCD-01): OBX-4 is a path through the device.
//! `1.0.0.0` is a system, `1.1.0.0` a part of it, `1.1.1.0` a channel; those have no value and are
//! no results. `1.1.1.150021` is measured, and `1.1.1.150021.1` describes how.

use schema_types::Decimal;
use schema_types::clinical::ObservationValue;
use schema_types::ids::EntityId;

use super::Decoder;
use super::observation::ResultContext;
use super::value::decimal;
use crate::message::Segment;

/// Numbers of the path of what is measured.
const LEVELS: usize = 4;
/// Milliseconds of a second.
const SECOND_MS: i64 = 1_000;

/// Which device is at which place of the paths of a message.
#[derive(Default)]
pub(super) struct Equipment {
    devices: Vec<(Vec<String>, EntityId)>,
}

impl Equipment {
    /// The device that a value comes from: the nearest above it that has a name.
    pub(super) fn of(&self, obx: &Segment<'_>) -> Option<EntityId> {
        let path = path(obx)?;
        let above = self.devices.iter().filter(|(place, _)| path.starts_with(place));
        above.max_by_key(|(place, _)| place.len()).map(|(_, device)| device.clone())
    }
}

/// OBX-4, when it is a path.
fn path(obx: &Segment<'_>) -> Option<Vec<String>> {
    let stated = obx.field(4).value();
    let path: Vec<String> = stated.split('.').map(str::to_owned).collect();
    let is_number =
        |level: &String| !level.is_empty() && level.bytes().all(|byte| byte.is_ascii_digit());
    (path.len() >= LEVELS && path.iter().all(is_number)).then_some(path)
}

impl Decoder<'_> {
    /// Reads a row that is about a device or about how something was measured; `false`: it is a
    /// result.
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

/// The rate of a curve belongs into its value; the rest is a note.
fn describes_metric(
    decoder: &Decoder<'_>,
    obx: &Segment<'_>,
    scope: &mut ResultContext<'_>,
) -> bool {
    let code = obx.field(3);
    let name = [code.component(2).value(), code.component(1).value()]
        .into_iter()
        .find(|name| name.starts_with("MDC_ATTR_"));
    let (Some(name), Some(metric)) = (name, scope.last_found().last_mut()) else { return false };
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
