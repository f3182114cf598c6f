//! Bedside monitors. Each measures several patients in sequence, buffers readings until they are
//! acknowledged, sends some twice, and occasionally stops sending.

use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;
use serde_json::{Value, json};
use sim_checks::DeviceReading;
use sim_world::HostContext;

use super::{ClientPlan, MONITOR, SharedLedger, heart_rate, person};
use crate::protocol_clients::{HttpRequest, http};

/// 2025-12-31T08:00:00Z, the origin of the devices' minute counter.
const MORNING_UNIX_SECONDS: i64 = 1_767_168_000;
/// The expected interval between batches. A device is inactive after three intervals.
const INTERVAL_SECONDS: u64 = 1;
/// A pause long enough for the device to be flagged as inactive, in milliseconds.
const SILENCE_MS: u64 = 4_500;
/// The number of patients that a device measures in sequence.
const PATIENTS: u64 = 3;
/// Maximum number of samples per patient.
const SAMPLES_MAX: u64 = 4;

/// Returns the host program that runs the monitors in sequence.
pub(crate) fn monitor_program(
    plan: ClientPlan,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (plan, ledger) = (plan.clone(), Rc::clone(&ledger));
        async move {
            plan.wait_for_start(&context).await;
            for number in 0.. {
                let name = format!("monitor{}x{number}", context.incarnation);
                let mut monitor =
                    Monitor { plan: &plan, ledger: &ledger, context: &context, name, minute: 0 };
                if monitor.measure().await.is_none() {
                    break;
                }
            }
            context.leave();
        }
        .boxed_local()
    }
}

struct Monitor<'a> {
    plan: &'a ClientPlan,
    ledger: &'a SharedLedger,
    context: &'a HostContext,
    name: String,
    minute: i64,
}

fn entity(kind: EntityKind, key: &str) -> EntityId {
    EntityId::new(TenantId::new("default"), kind, key)
}

impl Monitor<'_> {
    /// Merges two records, then measures each patient in turn. Returns `None` when the client's
    /// time is up.
    async fn measure(&mut self) -> Option<()> {
        self.merge_records().await?;
        let own = format!("/api/v1/devices/{}", self.name);
        self.send_request(&format!("{own}/interval"), json!({ "seconds": INTERVAL_SECONDS }))
            .await?;
        let mut waiting = Vec::new();
        let mut last = None;
        for number in 0..PATIENTS {
            let patient = format!("{}p{number}", self.name);
            self.minute += 1;
            self.put(&format!("/fhir/Patient/{patient}"), person(&patient)).await?;
            let associated = json!({ "patient": patient, "at": self.time() });
            self.send_request(&format!("{own}/associate"), associated).await?;
            for _ in 0..=self.context.rng.below(SAMPLES_MAX) {
                self.minute += 1;
                waiting.push(self.sample(&patient));
            }
            // Unsent samples are sent with the next patient's first batch.
            if self.context.rng.below(3) > 0 {
                self.send(&own, std::mem::take(&mut waiting)).await?;
            }
            if self.context.rng.below(2) == 0 {
                tokio::time::sleep(Duration::from_millis(SILENCE_MS)).await;
            }
            if let Some(last) = last.replace(patient.clone()) {
                self.correct(&last, &patient).await?;
            }
        }
        self.send(&own, waiting).await
    }

    /// Merges two records by adding a `link` to one of the `Patient` resources.
    async fn merge_records(&self) -> Option<()> {
        let [stays, goes] = ["one", "same"].map(|which| format!("{}{which}", self.name));
        for id in [&stays, &goes] {
            self.put(&format!("/fhir/Patient/{id}"), person(id)).await?;
        }
        let (says, other, role) = match self.context.rng.below(2) {
            0 => (&stays, &goes, "replaces"),
            _ => (&goes, &stays, "replaced-by"),
        };
        let mut joined = person(says);
        let other = json!({ "reference": format!("Patient/{other}") });
        joined["link"] = json!([{ "other": other, "type": role }]);
        self.put(&format!("/fhir/Patient/{says}"), joined).await?;
        let records = (entity(EntityKind::Patient, &stays), entity(EntityKind::Patient, &goes));
        self.ledger.borrow_mut().joined.push(records);
        Some(())
    }

    fn time(&self) -> String {
        format!("2025-12-31T{:02}:{:02}:00Z", 8 + self.minute / 60, self.minute % 60)
    }

    /// Generates a sample and returns it with its index in the ledger.
    fn sample(&self, patient: &str) -> (usize, Value) {
        let value = 60 + self.context.rng.below(40);
        let mut ledger = self.ledger.borrow_mut();
        ledger.measured.push(DeviceReading {
            device: entity(EntityKind::Device, &self.name),
            patient: entity(EntityKind::Patient, patient),
            effective_at: Timestamp::from_unix_seconds(MORNING_UNIX_SECONDS + 60 * self.minute),
            is_taken: false,
        });
        // The device does not know which patient it measures.
        let mut sample = heart_rate("", &self.time(), value);
        if let Some(fields) = sample.as_object_mut() {
            fields.remove("subject");
        }
        (ledger.measured.len() - 1, sample)
    }

    async fn send(&self, own: &str, samples: Vec<(usize, Value)>) -> Option<()> {
        if samples.is_empty() {
            return Some(());
        }
        let (places, observations): (Vec<usize>, Vec<Value>) = samples.into_iter().unzip();
        let mut batch = json!({
            "device_time": self.time(),
            "stored_and_forwarded": true,
            "observations": observations,
        });
        if self.context.rng.below(2) == 0 {
            batch["sequence"] = json!(self.minute);
        }
        // No idempotency key, because devices do not support them.
        let path = format!("{own}/samples");
        let ask = HttpRequest {
            method: "POST",
            path: &path,
            principal: MONITOR,
            key: None,
            body: Some(batch),
        };
        for _ in 0..=self.context.rng.below(2) {
            let (status, _) = self.plan.request_with_retry(self.context, ask.clone()).await?;
            assert!(matches!(status, 200..300), "the sample batch failed with status {status}");
            let mut ledger = self.ledger.borrow_mut();
            places.iter().for_each(|place| ledger.measured[*place].is_taken = true);
        }
        Some(())
    }

    /// Records a result for the wrong patient, then corrects it.
    async fn correct(&self, wrong: &str, right: &str) -> Option<()> {
        let path = format!("/fhir/Observation/{right}");
        for patient in [wrong, right] {
            let mut result = heart_rate(patient, "2025-12-31T07:00:00Z", 70);
            result["id"] = json!(right);
            self.put(&path, result).await?;
        }
        let (status, response_body) = self.get(&path).await;
        let subject = &response_body["subject"]["reference"];
        let is_right = *subject == format!("Patient/{right}");
        let is_answered = !matches!(status, 0 | 429 | 500..);
        assert!(is_right || !is_answered, "a corrected result: {status} {subject}");
        self.measure_pressure(right).await?;
        self.fail_a_transaction(right).await
    }

    /// Writes a blood pressure observation with two components.
    async fn measure_pressure(&self, patient: &str) -> Option<()> {
        let part = |code: &str, value: u64| {
            json!({
                "code": { "coding": [{ "system": "http://loinc.org", "code": code }] },
                "valueQuantity": {
                    "value": value, "system": "http://unitsofmeasure.org", "code": "mm[Hg]"
                },
            })
        };
        let mut result = heart_rate(patient, "2025-12-31T07:00:00Z", 70);
        result["id"] = json!(format!("{patient}bp"));
        result["code"]["coding"][0]["code"] = json!("85354-9");
        result["component"] = json!([part("8480-6", 118), part("8462-4", 76)]);
        if let Some(fields) = result.as_object_mut() {
            fields.remove("valueQuantity");
        }
        self.put(&format!("/fhir/Observation/{patient}bp"), result).await?;
        let (status, response_body) = self.get(&format!("/api/v1/patients/{patient}")).await;
        for measure in ["systolic-pressure", "diastolic-pressure"] {
            let latest = response_body["latest"].as_array().into_iter().flatten();
            let is_there = latest.into_iter().any(|value| value["measure"] == measure);
            assert!(is_there || status != 200, "the {measure} of a result is missing");
        }
        Some(())
    }

    /// Checks that a transaction with a stale version of one record changes none of its records.
    async fn fail_a_transaction(&self, patient: &str) -> Option<()> {
        let others = ["0", "z"].map(|side| format!("{side}{patient}"));
        let put = |id: &str| {
            let url = format!("Patient/{id}");
            json!({ "resource": person(id), "request": { "method": "PUT", "url": url } })
        };
        let mut stale = put(patient);
        stale["request"]["ifMatch"] = json!("W/\"999\"");
        let entries = json!([put(&others[0]), stale, put(&others[1])]);
        let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
        let ask = HttpRequest {
            method: "POST",
            path: "/fhir",
            principal: MONITOR,
            key: None,
            body: Some(bundle),
        };
        let (status, _) = self.plan.request_with_retry(self.context, ask).await?;
        assert_eq!(status, 412, "a change based on a stale version must be rejected");
        for other in others {
            let (status, _) = self.get(&format!("/fhir/Patient/{other}")).await;
            assert!(status != 200, "a rejected transaction was partially applied");
        }
        Some(())
    }

    /// Returns the status and body of a GET request. The status is 0 if there is no response.
    async fn get(&self, path: &str) -> (u16, Value) {
        let node = self.plan.random_http_address(self.context);
        let ask = HttpRequest { method: "GET", path, principal: MONITOR, key: None, body: None };
        let answer = http(&self.context.network, &node, ask).await;
        answer.map_or((0, Value::Null), |answer| (answer.status, answer.body))
    }

    async fn send_request(&self, path: &str, body: Value) -> Option<()> {
        self.change("POST", path, body).await
    }

    async fn put(&self, path: &str, body: Value) -> Option<()> {
        self.change("PUT", path, body).await
    }

    async fn change(&self, method: &str, path: &str, body: Value) -> Option<()> {
        let key = format!("{path}-{}", self.context.time.monotonic_micros());
        let (key, body) = (Some(key.as_str()), Some(body));
        let ask = HttpRequest { method, path, principal: MONITOR, key, body };
        let (status, _) = self.plan.request_with_retry(self.context, ask).await?;
        assert!(matches!(status, 200..300), "{method} by a device failed with status {status}");
        Some(())
    }
}
