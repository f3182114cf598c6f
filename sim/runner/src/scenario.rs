//! Custom scenarios. A file describes the simulated world, and a Rust hook adds clients and final
//! checks. See `sim/README.md` for an example.

use std::cell::Cell;
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use serde::Deserialize;
use serde_json::Value;
use sim_checks::Evidence;
use sim_world::HostContext;
use sim_world::fault::{CLASSES, PlannedFault};

use crate::hooks::{HookConfig, HookNote};
use crate::hospital::SharedLedger;
use crate::plan::{PlanOverrides, RunPlan};
use crate::protocol_clients::{HttpRequest, MllpConnection, http};
use crate::setup::{Topology, http_address, mllp_address};

/// The principal prefix of hook clients. Their audit records have no entry in the history.
pub(crate) const PRINCIPAL: &str = "hook";

/// Application-defined clients and checks for a scenario.
pub trait Hook: Sync {
    /// Returns the name by which a scenario file refers to the hook.
    fn name(&self) -> &'static str;

    /// Runs one client on its own host, from when the nodes are up until [`HookClient::is_over`].
    /// The future is cancelled when the run ends.
    fn work(&self, client: HookClient) -> LocalBoxFuture<'static, ()>;

    /// Returns descriptions of the violations found at the end, without patient data. Runs in
    /// addition to the standard properties.
    fn check(&self, ended: &FinishedRun<'_>) -> Vec<String>;
}

/// The results of a finished run.
#[derive(Clone, Copy)]
pub struct FinishedRun<'a> {
    /// The notes of the hook's clients, in time order.
    pub notes: &'a [HookNote],
    /// The evidence of the run: the recovered store, the faults and the other clients' history.
    pub evidence: &'a Evidence,
}

/// A client of a hook.
pub struct HookClient {
    pub(crate) number: u32,
    pub(crate) nodes: Vec<u8>,
    pub(crate) ends_micros: u64,
    pub(crate) context: HostContext,
    pub(crate) ledger: SharedLedger,
    pub(crate) turn: Cell<usize>,
}

impl HookClient {
    /// Returns the client's 0-based number.
    #[must_use]
    pub const fn number(&self) -> u32 {
        self.number
    }

    /// Returns whether the client should stop starting new work. All faults heal a few seconds
    /// before this.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.context.time.monotonic_micros() >= self.ends_micros
    }

    /// Returns a random number below `bound`. The sequence is deterministic for a seed.
    #[must_use]
    pub fn below(&self, bound: u64) -> u64 {
        self.context.rng.below(bound)
    }

    /// Waits, in simulated time.
    pub async fn pause(&self, milliseconds: u64) {
        tokio::time::sleep(Duration::from_millis(milliseconds)).await;
    }

    /// Sends an HTTP request to the next node in round-robin order, and returns the response's
    /// status and JSON body.
    ///
    /// # Errors
    /// Fails if no response arrived. The request may or may not have taken effect.
    pub async fn ask(
        &self,
        method: &str,
        path: &str,
        body: Option<Value>,
    ) -> io::Result<(u16, Value)> {
        let principal = format!("{PRINCIPAL}-{}", self.number);
        let ask = HttpRequest { method, path, principal: &principal, key: None, body };
        let answer = http(&self.context.network, &http_address(self.next()), ask).await?;
        Ok((answer.status, answer.body))
    }

    /// Sends an HL7 v2 message to the next node in round-robin order, and returns the ACK code
    /// (`AA`, `AE` or `AR`). MSH-3 must start with `HOOK` so that the message's audit records can
    /// be identified.
    ///
    /// # Errors
    /// Same as [`HookClient::ask`].
    pub async fn send_hl7(&self, message: &str) -> io::Result<String> {
        let address = mllp_address(self.next());
        let mut line = MllpConnection::open(&self.context.network, &address).await?;
        Ok(line.exchange(message.as_bytes()).await?.code)
    }

    /// Records a note for [`Hook::check`].
    pub fn note(&self, about: impl Into<String>, value: Value) {
        let at_micros = self.context.time.monotonic_micros();
        let note = HookNote { client: self.number, at_micros, about: about.into(), value };
        self.ledger.borrow_mut().notes.push(note);
    }

    fn next(&self) -> u8 {
        let turn = self.turn.get();
        self.turn.set(turn + 1);
        self.nodes[turn % self.nodes.len()]
    }
}

static HOOKS: OnceLock<&'static [&'static dyn Hook]> = OnceLock::new();

/// Registers the hooks. Only the first call has an effect.
pub(crate) fn register(hooks: &'static [&'static dyn Hook]) {
    let _is_first = HOOKS.set(hooks);
}

/// Returns the hook with the given name.
pub(crate) fn hook(name: &str) -> Option<&'static dyn Hook> {
    HOOKS.get()?.iter().copied().find(|hook| hook.name() == name)
}

/// The store that the nodes of a scenario use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StoreKind {
    /// One embedded store, served to all nodes.
    #[default]
    Served,
    /// A simulated FoundationDB cluster with injected faults.
    Fdb,
}

/// A scenario file. Omitted settings are generated from the seed.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Scenario {
    /// The number of nodes. A single node uses its own embedded store.
    nodes: Option<u8>,
    store: StoreKind,
    shards: Option<u16>,
    /// The number of HL7 v2 senders in the simulated hospital. The next two fields give the numbers
    /// of readers and patients.
    senders: Option<u32>,
    readers: Option<u32>,
    patients: Option<u64>,
    /// The duration of the fault phase, in seconds.
    fault_seconds: Option<u64>,
    /// The fault classes to inject. Defaults to all.
    faults: Option<Vec<String>>,
    /// Explicitly scheduled faults, which replace the generated ones.
    fault: Vec<PlannedFault>,
    /// The hook and its number of clients.
    hook: Option<HookConfig>,
}

impl Scenario {
    /// Reads a file.
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let text = std::fs::read_to_string(path).with_context(|| path.display().to_string())?;
        let scenario: Self = toml::from_str(&text).with_context(|| path.display().to_string())?;
        scenario.check()?;
        Ok(scenario)
    }

    fn check(&self) -> Result<()> {
        if self.nodes.is_some_and(|nodes| !(1..=8).contains(&nodes)) {
            bail!("nodes must be between 1 and 8");
        }
        let classes = self.faults.iter().flatten();
        if let Some(unknown) = classes.clone().find(|class| !CLASSES.contains(&class.as_str())) {
            bail!("unknown fault class {unknown}; expected one of {CLASSES:?}");
        }
        if let Some(part) = self.hook.as_ref().filter(|part| hook(&part.name).is_none()) {
            bail!("this program has no hook {}: run the program that was built with it", part.name);
        }
        Ok(())
    }

    fn topology(&self) -> Option<Topology> {
        Some(match (self.nodes?, self.store) {
            (1, StoreKind::Served) => Topology::Alone,
            (nodes, StoreKind::Served) => Topology::Served { nodes },
            (nodes, StoreKind::Fdb) => Topology::Fdb { nodes },
        })
    }

    /// Returns the plan of a seed in this scenario.
    pub(crate) fn plan(&self, seed: u64) -> RunPlan {
        let is_left_out = |class: &&str| {
            self.faults.as_ref().is_some_and(|wanted| !wanted.iter().any(|one| one == class))
        };
        let mut plan = RunPlan::draw_with_overrides(
            seed,
            &PlanOverrides {
                topology: self.topology(),
                fault_seconds: self.fault_seconds,
                without: CLASSES.into_iter().filter(is_left_out).collect(),
            },
        );
        plan.shards = self.shards.unwrap_or(plan.shards);
        plan.senders = self.senders.unwrap_or(plan.senders);
        plan.readers = self.readers.unwrap_or(plan.readers);
        plan.patients = self.patients.unwrap_or(plan.patients).max(1);
        plan.hook.clone_from(&self.hook);
        if !self.fault.is_empty() {
            plan.faults.clone_from(&self.fault);
            plan.faults.sort_by_key(|planned| planned.at_micros);
        }
        plan
    }
}

/// Returns the host program of a hook client.
pub(crate) fn hook_program(
    part: HookConfig,
    number: u32,
    nodes: Vec<u8>,
    begins_micros: u64,
    ends_micros: u64,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (part, nodes, ledger) = (part.clone(), nodes.clone(), Rc::clone(&ledger));
        Box::pin(async move {
            let left = begins_micros.saturating_sub(context.time.monotonic_micros());
            tokio::time::sleep(Duration::from_micros(left)).await;
            if let Some(hook) = hook(&part.name) {
                let turn = Cell::new(usize::try_from(number).unwrap_or(0));
                hook.work(HookClient { number, nodes, ends_micros, context, ledger, turn }).await;
            }
            std::future::pending().await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scenario(text: &str) -> Result<Scenario> {
        let scenario: Scenario = toml::from_str(text)?;
        scenario.check()?;
        Ok(scenario)
    }

    #[test]
    fn file_settings_override_the_seed() {
        let text = "nodes = 3\nstore = \"fdb\"\nsenders = 1\nfaults = [\"kill\"]\n";
        let plan = scenario(text).unwrap().plan(7);
        assert_eq!((plan.topology, plan.senders), (Topology::Fdb { nodes: 3 }, 1));
        assert!(plan.faults.iter().all(|planned| planned.fault.class() == "kill"));
        let wanted = PlanOverrides { topology: Some(plan.topology), ..PlanOverrides::default() };
        assert_eq!(
            plan.idle_seconds_max,
            RunPlan::draw_with_overrides(7, &wanted).idle_seconds_max
        );
        let text = "[[fault]]\nat_micros = 9\nhost = 2\nfor_micros = 1\nfault = \"pause\"\n";
        assert_eq!(scenario(text).unwrap().plan(7).faults.len(), 1);
    }

    #[test]
    fn invalid_scenarios_are_rejected() {
        for text in
            ["nodes = 0", "faults = [\"flood\"]", "[hook]\nname = \"x\"\nclients = 1", "a = 1"]
        {
            assert!(scenario(text).is_err(), "{text}");
        }
    }
}
