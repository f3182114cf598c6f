//! In-process callers that submit observations and audited reads directly to the gateway.

use actors_patient::Patient;
use actors_patient::command::{Command, Read};
use actors_runtime::{SubmitError, Urgency};
use futures::future::join_all;
use node_gateway::context::{self, Gateway};
use schema_types::ids::EntityId;

use crate::load::Caller;
use crate::patient_commands::{self, observation, patient_key, report, submit};

/// The subset of patients that one caller cycles through.
#[derive(Debug, Clone)]
pub struct Share {
    first: u64,
    step: u64,
    count: u64,
    calls: u64,
}

impl Share {
    /// Creates the share of caller `index` out of `callers`. If there are enough patients, each
    /// belongs to exactly one caller.
    #[must_use]
    pub fn new(index: u64, callers: u64, patients: u64) -> Self {
        let (callers, patients) = (callers.max(1), patients.max(1));
        let first = index % patients;
        Self { first, step: callers, count: (patients - first).div_ceil(callers), calls: 0 }
    }

    /// Returns the next patient and the number of times it was returned before.
    pub fn next_turn(&mut self) -> (u64, u64) {
        let turn = (self.first + self.calls % self.count * self.step, self.calls / self.count);
        self.calls += 1;
        turn
    }
}

/// The parameters shared by the callers of one measurement.
#[derive(Clone)]
pub struct Crowd {
    /// The number of callers.
    pub callers: usize,
    /// The number of patients.
    pub patients: u64,
    /// The number of operations per call.
    pub batch: usize,
    /// An id that distinguishes runs on the same data.
    pub run: u64,
}

impl Crowd {
    /// Creates each caller from its index and its share of the patients.
    pub fn make<C>(&self, mut caller: impl FnMut(u64, Share) -> C) -> Vec<C> {
        let count = u64::try_from(self.callers).unwrap_or(u64::MAX);
        (0..count).map(|index| caller(index, Share::new(index, count, self.patients))).collect()
    }
}

/// Submits vital signs in this process.
#[derive(Clone)]
pub struct Observer {
    gateway: Gateway,
    caller: context::Caller,
    share: Share,
    /// The precomputed ids of the patients in the share, as a real client would already know them.
    names: Vec<EntityId>,
    command_prefix: String,
    batch: usize,
}

impl Observer {
    /// Creates callers that divide the patients between them.
    #[must_use]
    pub fn crowd(gateway: &Gateway, crowd: &Crowd) -> Vec<Self> {
        crowd.make(|index, share| Self {
            gateway: gateway.clone(),
            caller: patient_commands::caller(gateway),
            names: names(gateway, &share),
            share,
            command_prefix: format!("{:x}-{index:x}", crowd.run),
            batch: crowd.batch.max(1),
        })
    }

    async fn one(&self, (patient, turn): (u64, u64), name: EntityId) -> Result<(), SubmitError> {
        // Check capacity first, as a gateway does before decoding.
        self.gateway.runtime.check_admission(Urgency::Bulk)?;
        let id = format!("{}-{patient:x}-{turn:x}", self.command_prefix);
        let now = self.gateway.runtime.now();
        let command = report(vec![observation(patient, turn, &id, now)]);
        submit(&self.gateway, &self.caller, name, id, command).await
    }
}

fn names(gateway: &Gateway, share: &Share) -> Vec<EntityId> {
    let number = |index: u64| share.first + index * share.step;
    (0..share.count).map(|index| gateway.patient(&patient_key(number(index)))).collect()
}

fn name_of(names: &[EntityId], share: &Share, patient: u64) -> Option<EntityId> {
    let place = patient.saturating_sub(share.first) / share.step;
    names.get(usize::try_from(place).ok()?).cloned()
}

impl Caller for Observer {
    async fn call(&mut self) -> Result<u32, String> {
        let mut turns = Vec::with_capacity(self.batch);
        for _ in 0..self.batch {
            let turn = self.share.next_turn();
            let name = name_of(&self.names, &self.share, turn.0);
            turns.push((turn, name.ok_or_else(|| "no-patients".to_owned())?));
        }
        let this = &*self;
        let results = match turns.pop() {
            Some((turn, name)) if turns.is_empty() => vec![this.one(turn, name).await],
            last => {
                let all = turns.into_iter().chain(last);
                join_all(all.map(|(turn, name)| this.one(turn, name))).await
            }
        };
        count_completed(results)
    }
}

/// Returns the number of completed operations, or the code of the first failure.
fn count_completed(results: Vec<Result<(), SubmitError>>) -> Result<u32, String> {
    let mut done = 0;
    for result in results {
        result.map_err(|error| error.code().as_str().to_owned())?;
        done += 1;
    }
    Ok(done)
}

/// Reads live patient states in this process. Each read is audited.
#[derive(Clone)]
pub struct Reader {
    gateway: Gateway,
    caller: context::Caller,
    share: Share,
    batch: usize,
}

impl Reader {
    /// Creates callers that divide the patients between them.
    #[must_use]
    pub fn crowd(gateway: &Gateway, crowd: &Crowd) -> Vec<Self> {
        crowd.make(|_, share| Self {
            gateway: gateway.clone(),
            caller: patient_commands::caller(gateway),
            share,
            batch: crowd.batch.max(1),
        })
    }
}

impl Caller for Reader {
    async fn call(&mut self) -> Result<u32, String> {
        let wanted: Vec<u64> = (0..self.batch).map(|_| self.share.next_turn().0).collect();
        let this = &*self;
        let reads = wanted.into_iter().map(|patient| async move {
            let name = this.gateway.patient(&patient_key(patient));
            let question = Command::Read(Read::State);
            this.gateway.ask::<Patient>(&this.caller, name, question).await.map(drop)
        });
        count_completed(join_all(reads).await)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn shares_cover_all_patients_in_rotation() {
        for (callers, patients) in [(1, 1), (3, 10), (10, 10), (4, 1_000), (8, 3)] {
            let mut by_patient: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
            for index in 0..callers {
                let mut share = Share::new(index, callers, patients);
                for _ in 0..2 * share.count {
                    let (patient, turn) = share.next_turn();
                    by_patient.entry(patient).or_default().push(turn);
                }
            }
            assert_eq!(
                u64::try_from(by_patient.len()).unwrap(),
                patients,
                "{callers} of {patients}"
            );
            assert!(by_patient.keys().all(|patient| *patient < patients));
            if callers <= patients {
                assert!(
                    by_patient.values().all(|turns| *turns == [0, 1]),
                    "{callers} of {patients}"
                );
            }
        }
    }
}
