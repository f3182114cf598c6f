//! A privacy officer. Records a patient's consent that denies all access, has other users try to
//! read the record, and finally erases it, after which no user can find it. Some patients occupy a
//! bed until just before the erasure, and the ward is notified of their discharge.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use serde_json::{Value, json};
use sim_checks::{AccessDenialReason, BarredAccess};
use sim_world::HostContext;

use super::duty::request_census;
use super::{CANARY, ClientPlan, OFFICER, SNOOP, SharedLedger, person};
use crate::protocol_clients::{HttpRequest, MllpConnection, http};
use crate::setup::mllp_address;

/// Maximum number of unauthorised readers per round.
const SNOOPS_MAX: u64 = 4;
/// The time after the last message by which the wards have been notified, in microseconds.
const PROPAGATION_MICROS: u64 = 8_000_000;
/// Backoff before a message is resent, in milliseconds.
const BACKOFF_MS: u64 = 300;

/// Returns the host program of the officer. Records can be erased only if the store is encrypted.
pub(crate) fn officer_program(
    plan: ClientPlan,
    can_erase: bool,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (plan, ledger) = (plan.clone(), Rc::clone(&ledger));
        let officer = Officer { plan, ledger, context, left: RefCell::default() };
        async move {
            officer.plan.wait_for_start(&officer.context).await;
            for number in 0.. {
                if officer.process_patient(number, can_erase).await.is_none() {
                    break;
                }
                officer.plan.pause(&officer.context).await;
            }
            officer.record_final_census().await;
            officer.context.leave();
        }
        .boxed_local()
    }
}

struct Officer {
    plan: ClientPlan,
    ledger: SharedLedger,
    context: HostContext,
    /// Facilities whose only patient has been discharged.
    left: RefCell<Vec<String>>,
}

/// Whether a request succeeded on its first attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequestTime {
    AtOnce,
    /// The request succeeded on a retry, so an earlier attempt may still be in flight.
    Later,
}

impl Officer {
    fn now(&self) -> u64 {
        self.context.time.monotonic_micros()
    }

    /// Takes one patient from registration to erasure. Returns `None` when the client's time is up.
    async fn process_patient(&self, number: u64, can_erase: bool) -> Option<()> {
        let facility = format!("K{}x{number}", self.context.incarnation);
        let id = format!("{facility}.kept");
        let patient = format!("/fhir/Patient/{id}");
        let consent = format!("/fhir/Consent/{id}");
        let mut ways = vec![self.send_request("PUT", &patient, person(&id)).await?];
        let is_in_bed = can_erase && self.context.rng.below(2) == 0;
        if is_in_bed {
            ways.push(self.send_adt(&facility, "A01").await?);
        }
        ways.push(self.send_request("PUT", &consent, deny_all_consent(&id, "active")).await?);
        self.attempt_denied_reads(&id, AccessDenialReason::Consent).await;
        if !can_erase {
            return Some(());
        }
        ways.push(self.send_request("PUT", &consent, deny_all_consent(&id, "inactive")).await?);
        if is_in_bed {
            ways.push(self.send_adt(&facility, "A03").await?);
        }
        let erase = format!("/api/v1/patients/{id}/erase");
        ways.push(self.send_request("POST", &erase, json!({})).await?);
        // Check the erasure only if no request was retried, because a delayed earlier attempt would
        // recreate a record with the same id.
        if ways.iter().all(|way| *way == RequestTime::AtOnce) {
            self.attempt_denied_reads(&id, AccessDenialReason::Erased).await;
            if is_in_bed {
                self.left.borrow_mut().push(facility);
            }
        }
        // Register a patient with the same id again. None of the erased data may reappear.
        if self.context.rng.below(2) == 0 {
            self.send_request("PUT", &patient, person(&id)).await?;
        }
        Some(())
    }

    /// Retries a request with the same idempotency key until it succeeds.
    async fn send_request(&self, method: &str, path: &str, body: Value) -> Option<RequestTime> {
        let key = format!("{path}-{}", self.now());
        let (key, body) = (Some(key.as_str()), Some(body));
        let ask = HttpRequest { method, path, principal: OFFICER, key, body };
        match self.plan.request_with_retry(&self.context, ask).await? {
            (200..300, true) => Some(RequestTime::AtOnce),
            (200..300, false) => Some(RequestTime::Later),
            (status, _) => panic!("{method} by the officer failed with status {status}"),
        }
    }

    /// Sends the admission (A01) or discharge (A03) of a facility's patient. The two events are an
    /// hour apart.
    async fn send_adt(&self, facility: &str, event: &str) -> Option<RequestTime> {
        let at = if event == "A01" { "20251231080000" } else { "20251231090000" };
        let message = format!(
            "MSH|^~\\&|{OFFICER}|{facility}|MEDULLA|H|{at}||ADT^{event}^ADT_A01|{event}{facility}|P\
             |2.5.1\rEVN|{event}|{at}\rPID|1||kept^^^{facility}^MR||{CANARY}\r\
             PV1|1|I|W1^R1^B1^{facility}||||||||||||||||V{facility}|||||||||||||||||||||||||{at}\r"
        );
        let mut done = RequestTime::AtOnce;
        while self.now() < self.plan.ends_micros {
            let turn = usize::try_from(self.context.rng.below(60)).unwrap_or(0);
            let node = mllp_address(self.plan.nodes.at(turn, self.now()));
            if let Ok(mut line) = MllpConnection::open(&self.context.network, &node).await
                && let Ok(answer) = line.exchange(message.as_bytes()).await
                && answer.code == "AA"
            {
                return Some(done);
            }
            done = RequestTime::Later;
            tokio::time::sleep(Duration::from_millis(BACKOFF_MS)).await;
        }
        None
    }

    /// Records the census of each facility, to check that no discharged and erased patient still
    /// occupies a bed.
    async fn record_final_census(&self) {
        let heard = (self.plan.ends_micros + PROPAGATION_MICROS).saturating_sub(self.now());
        tokio::time::sleep(Duration::from_micros(heard)).await;
        for facility in self.left.take() {
            request_census(&self.context, &self.plan.nodes, &facility, &self.ledger).await;
        }
    }

    /// Has several principals try to read the record.
    async fn attempt_denied_reads(&self, id: &str, bar: AccessDenialReason) {
        for number in 0..=self.context.rng.below(SNOOPS_MAX) {
            let principal = format!("{SNOOP}-{id}-{bar:?}-{number}");
            let node = self.plan.random_http_address(&self.context);
            let path = format!("/api/v1/patients/{id}");
            let ask = HttpRequest {
                method: "GET",
                path: &path,
                principal: &principal,
                key: None,
                body: None,
            };
            let at = self.now();
            let status = http(&self.context.network, &node, ask).await.map(|answer| answer.status);
            self.ledger.borrow_mut().barred.push(BarredAccess {
                principal,
                bar,
                at,
                was_disclosed: matches!(status, Ok(200)),
                was_refused: matches!(status, Ok(404)),
            });
        }
    }
}

fn deny_all_consent(id: &str, status: &str) -> Value {
    json!({
        "resourceType": "Consent",
        "id": id,
        "status": status,
        "scope": { "coding": [{
            "system": "http://terminology.hl7.org/CodeSystem/consentscope",
            "code": "patient-privacy",
        }] },
        "category": [{ "coding": [{ "system": "http://loinc.org", "code": "59284-0" }] }],
        "patient": { "reference": format!("Patient/{id}") },
        "policyRule": { "coding": [{ "code": "OPTIN" }] },
        "provision": { "type": "deny" },
    })
}
