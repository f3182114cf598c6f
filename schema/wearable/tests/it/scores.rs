//! Tests that patient-generated measurements are not used as measure values.

use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::ids::{SourceId, TenantId};
use serde_json::json;

use super::*;

#[test]
fn watch_measurement_triggers_no_ward_alert() {
    let point = json!({
        "header": {
            "uuid": "1",
            "user_id": "ada",
            "schema_id": { "namespace": "omh", "name": "heart-rate", "version": "2.0" },
        },
        "body": {
            "heart_rate": { "value": 190, "unit": "beats/min" },
            "effective_time_frame": { "date_time": "2026-02-03T07:25:00Z" },
        },
    });
    let parts = read(Format::OpenMHealth, point.to_string().as_bytes(), None).unwrap();
    let context = ExtractContext {
        tenant: TenantId::new("test"),
        source: SourceId::new("watch"),
        message: Default::default(),
        received_at: Timestamp::from_unix_seconds(0),
    };
    let measured = |resource: &Value| {
        let resource = Resource::from_value(resource.clone()).unwrap();
        extract(&resource, &context).observations[0].measured
    };
    let mut heart = coded(&parts, "8867-4")[0].clone();
    assert_eq!(measured(&heart), None);
    heart.as_object_mut().unwrap().shift_remove("meta");
    assert!(measured(&heart).is_some(), "the same values measured by a nurse");
}
