//! A single simulation run. A world is generated from a seed, runs its workload under faults,
//! recovers, stabilises and finally loses all power. The checkers then examine the result.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use sim_world::fault::Fault;
use sim_world::trace::{Line, Trace};
use sim_world::{Seed, World};

use crate::evidence::{self, RunArtifacts};
use crate::hospital::{
    ClientPlan, DutyTimes, KnownNodes, Ledger, SharedLedger, application_program, caller_program,
    clerk_program, duty_program, follower_program, monitor_program, officer_program,
    operator_program, reader_program, repository_program, sender_program,
};
use crate::plan::{ALERT_SECONDS, CLIENT_HOST, RunPlan, SECOND, Timetable};
use crate::report::RunReport;
use crate::scenario::hook_program;
use crate::setup::{REPOSITORY_HOST, RunSamples, STORE_HOST, SharedSamples, Topology};
use crate::stores::{Stores, fdb_program, node_program, served_program};
use crate::{interpose, planted, trials};

/// The host of the on-call clinician.
const DUTY_HOST: u8 = 19;
/// The host of the system that subscribes to alerts over RPC.
const FOLLOWER_HOST: u8 = 15;
/// The first host of the hook clients.
const HOOK_HOST: u8 = 60;
/// The host of an operator.
const OPERATOR_HOST: u8 = 17;
/// The host of an application.
const APPLICATION_HOST: u8 = 18;
/// The host of the system that reports over RPC.
const CALLER_HOST: u8 = 16;
/// The host of the clerk who repairs rejected messages.
const CLERK_HOST: u8 = 13;
/// The host of the privacy officer.
const OFFICER_HOST: u8 = 12;
/// The host of the bedside devices.
const MONITOR_HOST: u8 = 11;
/// The first patient number of the records that are merged and unmerged, two per sender.
const TWINS: u64 = 600;
/// A patient who appears only in repaired messages.
const CLERKS_PATIENT: u64 = 700;

/// Prepares this process to simulate a plan. The process must be dedicated to the run.
pub(crate) fn prepare_process(plan: &RunPlan) {
    interpose::start_simulation(Seed(plan.seed).number("entropy"));
    if plan.is_squeezed {
        schema_env::knobs::draw_from(Seed(plan.seed).number("limits"));
    }
}

/// Executes a plan in a process prepared by `prepare_process`.
pub(crate) fn execute_plan(plan: &RunPlan, keeps_lines: bool) -> (RunReport, Vec<Line>) {
    let begun = interpose::cpu_micros();
    let trace = Arc::new(Trace::new(keeps_lines));
    let seen: SharedSamples = Rc::new(RefCell::new(RunSamples::default()));
    let ledger: SharedLedger = Rc::new(RefCell::new(Ledger::default()));
    let mut world =
        World::new(Seed(plan.seed), plan.network, plan.faults.clone(), Arc::clone(&trace))
            .with_wall_speed(plan.wall_speed)
            .with_loss_condition(expendable_hosts(plan.topology, &seen));
    let stores = Stores::new(plan, &world);
    let trial = if let Topology::Part(part) = plan.topology {
        trials::begin(&mut world, plan, part, &seen, &ledger, &stores)
    } else {
        populate(&mut world, plan, &seen, &ledger, &stores);
        None
    };
    let look = |world: &World| interpose::set_now_micros(world.now_micros());
    world.run_until(plan.times.heal_micros, look);
    world.heal();
    stores.heal();
    world.run_until(plan.times.end_micros, look);
    let hosts: Vec<u8> = plan.topology.nodes().into_iter().chain([STORE_HOST]).collect();
    world.cut_power(&hosts);
    let left = RunArtifacts { plan, world: &world, seen: &seen, ledger: &ledger, stores: &stores };
    let verdict = match trial {
        Some(judge) => evidence::with_panics(judge(&world)),
        None => evidence::check_run(&left),
    };
    let summary = trace.summary();
    let report = RunReport {
        seed: plan.seed,
        topology: plan.topology,
        trace_hash: summary.hash,
        trace_events: summary.events,
        trace_marks: summary.marks,
        simulated_ms: world.now_micros() / 1_000,
        cpu_ms: (interpose::cpu_micros() - begun) / 1_000,
        operations: ledger.borrow().operations.len(),
        answered: ledger.borrow().answered,
        reads: ledger.borrow().reads.len(),
        faults: world
            .injected()
            .iter()
            .map(|(class, count)| ((*class).to_owned(), *count))
            .collect(),
        marks: marks(),
        unchecked: verdict.unchecked,
        figures: verdict.figures,
        ends: seen.borrow().ends.clone(),
        entropy_calls: interpose::entropy_calls(),
        planted_reached: planted::reached(),
        violations: verdict.violations,
    };
    (report, trace.take_lines())
}

/// Returns a predicate for the hosts that the cluster can afford to lose, based on the latest
/// samples.
fn expendable_hosts(topology: Topology, seen: &SharedSamples) -> impl Fn(u8) -> bool + 'static {
    let (nodes, seen) = (topology.nodes(), Rc::clone(seen));
    move |host| seen.borrow().can_do_without(host, &nodes)
}

fn marks() -> BTreeMap<String, u64> {
    let marks = schema_env::marks::snapshot();
    marks.into_iter().map(|mark| (mark.id.to_owned(), mark.count)).collect()
}

fn populate(
    world: &mut World,
    plan: &RunPlan,
    seen: &SharedSamples,
    ledger: &SharedLedger,
    stores: &Stores,
) {
    let nodes = plan.topology.nodes();
    match &stores.cluster {
        Some(cluster) => world.add(STORE_HOST, 0, fdb_program(cluster.clone())),
        None if plan.topology != Topology::Alone => {
            let program = served_program(nodes.clone(), stores.clone(), Rc::clone(seen));
            world.add(STORE_HOST, 0, program);
        }
        None => {}
    }
    for node in &nodes {
        let begins = u64::from(*node) * 10_000;
        let program = node_program(plan.settings(), stores.clone(), Rc::clone(seen));
        world.add(*node, begins, program);
    }
    add_clients(world, plan, ledger);
    let Timetable { work_micros, last_micros, end_micros, .. } = plan.times;
    let duty = DutyTimes {
        nodes: known_nodes(plan),
        begins_micros: work_micros,
        // Keep listening for as long as the last alert may take to arrive.
        ends_micros: (last_micros + (ALERT_SECONDS - 1) * SECOND).min(end_micros),
        census_micros: end_micros - 5 * SECOND,
    };
    if plan.has_follower {
        let program = follower_program(duty.clone(), Rc::clone(ledger));
        world.add(FOLLOWER_HOST, 1_000, program);
    }
    if plan.has_duty {
        world.add(DUTY_HOST, 1_000, duty_program(duty, Rc::clone(ledger)));
    }
    let Some(part) = &plan.hook else { return };
    for number in 0..part.clients {
        let host = HOOK_HOST + u8::try_from(number).unwrap_or(0);
        world.add(
            host,
            1_000,
            hook_program(
                part.clone(),
                number,
                nodes.clone(),
                work_micros,
                last_micros,
                Rc::clone(ledger),
            ),
        );
    }
}

fn known_nodes(plan: &RunPlan) -> KnownNodes {
    let lost = plan.faults.iter().filter(|planned| planned.fault == Fault::MachineLost);
    let lost = lost.map(|planned| (planned.host, planned.at_micros)).collect();
    KnownNodes { all: plan.topology.nodes(), lost }
}

fn add_clients(world: &mut World, plan: &RunPlan, ledger: &SharedLedger) {
    let client_plan = |client: u32, patients: Vec<u64>, pause_ms: u64| ClientPlan {
        client,
        nodes: known_nodes(plan),
        patients,
        twins: None,
        pause_ms,
        begins_micros: plan.times.work_micros,
        ends_micros: plan.times.last_micros,
    };
    for client in 0..plan.senders {
        let host = CLIENT_HOST + u8::try_from(client).unwrap_or(0);
        // Patients that only this system reports on, plus one that all systems share.
        let own = (0..plan.patients)
            .filter(|patient| patient % u64::from(plan.senders) == u64::from(client));
        let patients = own.map(|patient| 100 + patient).chain([99]).collect();
        let first = TWINS + 2 * u64::from(client);
        let twins = plan.has_twins.then_some([first, first + 1]);
        let sender = ClientPlan { twins, ..client_plan(client, patients, 120) };
        world.add(host, 1_000, sender_program(sender, Rc::clone(ledger)));
    }
    if plan.has_application {
        let application = client_plan(plan.senders + plan.readers, vec![1, 2, 3], 400);
        let program = application_program(application, Rc::clone(ledger));
        world.add(APPLICATION_HOST, 1_000, program);
    }
    if plan.has_caller {
        let patients = (100..100 + plan.patients).collect();
        let caller = client_plan(plan.senders + plan.readers + 1, patients, 300);
        world.add(CALLER_HOST, 1_000, caller_program(caller, Rc::clone(ledger)));
    }
    if plan.has_clerk {
        let clerk = client_plan(plan.senders + plan.readers + 2, vec![CLERKS_PATIENT], 500);
        world.add(CLERK_HOST, 1_000, clerk_program(clerk, Rc::clone(ledger)));
    }
    if plan.has_officer {
        let officer = client_plan(0, Vec::new(), 800);
        let program = officer_program(officer, plan.is_sealed, Rc::clone(ledger));
        world.add(OFFICER_HOST, 1_000, program);
    }
    if plan.has_monitors {
        let program = monitor_program(client_plan(0, Vec::new(), 0), Rc::clone(ledger));
        world.add(MONITOR_HOST, 1_000, program);
    }
    if plan.has_repository {
        let program = repository_program(plan.times.work_micros, Rc::clone(ledger));
        world.add(REPOSITORY_HOST, 1_000, program);
    }
    if plan.has_operator {
        let ends_micros = plan.times.heal_micros;
        let operator = ClientPlan { ends_micros, ..client_plan(0, Vec::new(), 1_500) };
        world.add(OPERATOR_HOST, 1_000, operator_program(operator));
    }
    for reader in 0..plan.readers {
        let host = CLIENT_HOST + u8::try_from(plan.senders + reader).unwrap_or(0);
        let patients = (0..plan.patients).map(|patient| 100 + patient).chain([99]).collect();
        let reader = client_plan(plan.senders + reader, patients, 300);
        world.add(host, 1_000, reader_program(reader, Rc::clone(ledger)));
    }
}
