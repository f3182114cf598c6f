//! Per-device rate limiting.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use schema_types::ids::EntityId;
use schema_types::time::MICROS_PER_SECOND;

/// Maximum number of devices that are tracked at once (LIM-1). Idle devices are evicted first.
const TRACKED_DEVICES_MAX: usize = 100_000;
const MICROS_PER_MINUTE: i64 = 60 * MICROS_PER_SECOND;

/// For each device, the time at which its rate allowance is fully restored, in microseconds.
#[derive(Debug, Default)]
pub struct DeviceRates(Mutex<BTreeMap<EntityId, i64>>);

impl DeviceRates {
    /// Counts a message against the rate limit. A burst of one minute's messages is allowed,
    /// because a device sends its buffered messages after an interruption.
    ///
    /// # Errors
    /// Returns `Overloaded`, with a retry delay, if the device exceeds its rate.
    pub fn admit(&self, gateway: &Gateway, device: &EntityId) -> Result<(), ApiError> {
        let a_minute = i64::from(gateway.limits.device_messages_per_minute_max);
        self.count(device, gateway.runtime.now().unix_micros(), a_minute).map_err(|wait_micros| {
            let wait_ms = u64::try_from(wait_micros / 1_000).unwrap_or_default() + 1;
            ApiError::overloaded("the device exceeds its rate limit", wait_ms)
        })
    }

    /// # Errors
    /// Returns the time until the next message is allowed, in microseconds.
    fn count(&self, device: &EntityId, now: i64, a_minute: i64) -> Result<(), i64> {
        // A panic cannot leave the map inconsistent, so a poisoned lock is safe to use.
        let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let used_up = held.get(device).copied().unwrap_or(now).max(now);
        let next = used_up + MICROS_PER_MINUTE / a_minute.max(1);
        if next - now > MICROS_PER_MINUTE {
            return Err(next - now - MICROS_PER_MINUTE);
        }
        if held.len() >= TRACKED_DEVICES_MAX && !held.contains_key(device) {
            held.retain(|_, used_up| *used_up > now);
            if held.len() >= TRACKED_DEVICES_MAX {
                return Err(MICROS_PER_SECOND);
            }
        }
        held.insert(device.clone(), next);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use schema_types::ids::{EntityKind, TenantId};

    use super::*;

    #[test]
    fn burst_is_limited_to_one_minute_of_messages() {
        let device = |key| EntityId::new(TenantId::new("t"), EntityKind::Device, key);
        let rates = DeviceRates::default();
        let taken = (0..100).filter(|_| rates.count(&device("a"), 0, 60).is_ok()).count();
        assert_eq!(taken, 60);
        assert_eq!(rates.count(&device("a"), 0, 60), Err(MICROS_PER_SECOND));
        assert_eq!(rates.count(&device("b"), 0, 60), Ok(()), "other devices are not limited");
        assert_eq!(rates.count(&device("a"), MICROS_PER_SECOND, 60), Ok(()));
        assert!(rates.count(&device("a"), MICROS_PER_SECOND, 60).is_err());
    }
}
