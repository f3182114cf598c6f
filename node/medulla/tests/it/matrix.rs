//! ACC-1 on a secured node: every HTTP route, console page, RPC method, DICOM service, HL7 query
//! and SQL table is requested by every kind of caller, against records full of marker strings.
//!
//! A new route or table fails this test until it has an entry in `matrix/entries`. An entry
//! specifies a valid request and, for patient data, the kind of marker that the response contains.
//!
//! | module | contents |
//! |---|---|
//! | `inventory` | the routes, methods and tables, derived from the code |
//! | `entry`, `entries` | the request for each of these |
//! | `callers` | the callers, and what they may see |
//! | `markers`, `fixtures` | the patients and their records |
//! | `node`, `session`, `http`, `rpc`, `dimse` | the node and the clients |
//! | `run`, `checks` | sending the requests and checking the responses |

mod callers;
mod checks;
mod dimse;
mod entries;
mod entry;
mod fixtures;
mod http;
mod inventory;
mod markers;
mod node;
mod rpc;
mod run;
mod session;

use callers::{BEFORE_ERASURE, CALLERS};
use entry::{Control, Entry, Interface};
use fixtures::Fixtures;
use inventory::Inventory;
use markers::Patient;
use node::Node;
use session::Session;

#[test]
fn acc_1_every_interface_shows_and_records_only_what_each_caller_may_see() {
    let (inventory, entries) = (Inventory::read(), entries::all());
    let mut violations = inventory.compare(&entries);
    let (writes, reads): (Vec<&Entry>, Vec<&Entry>) =
        entries.iter().partition(|entry| entry.spare.is_some());

    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(folder.path());
    let mut sessions = run::in_parallel(CALLERS.iter(), |caller| Session::log_in(&node, caller));
    sessions.iter_mut().for_each(Session::subscribe);
    let mut fixtures = Fixtures::store(&node);
    let owner = &mut sessions[0];
    fixtures.start_workflows(&node, &mut owner.api);

    // Read the record before it is erased. This fills the caches, jobs and files from which the
    // erasure must then remove it.
    fixtures.start_jobs(&mut owner.api);
    let mut first_reads = reads.clone();
    first_reads.retain(|entry| entry.control != Control::None && entry.interface != Interface::Sql);
    first_reads.retain(|entry| entry.target.contains('<'));
    owner.caller = &BEFORE_ERASURE;
    let mut exchanges = run::for_one(owner, &first_reads, &fixtures);
    owner.caller = &CALLERS[0];
    fixtures.erase(&node);
    fixtures.start_jobs(&mut owner.api);

    exchanges.extend(run::for_all(sessions.iter_mut(), &reads, &fixtures));
    fixtures.store_spares(&node, &entries::SPARES);
    violations.extend(checks::research_count(&mut sessions));
    let before = checks::records(&node, &fixtures);
    // Successful writes depend on each other, so their callers run sequentially.
    let (writers, others): (Vec<_>, Vec<_>) =
        sessions.iter_mut().partition(|session| session.caller.cannot_write.is_empty());
    for writer in writers {
        exchanges.extend(run::for_one(writer, &writes, &fixtures));
    }
    exchanges.extend(run::for_all(others.into_iter(), &writes, &fixtures));
    let (after, trails) = (checks::records(&node, &fixtures), checks::trails(&node));

    let mut inspector = node.inspector(Patient::Plain, "HOPERAT");
    violations.extend(inventory.probe_methods(&entries, &mut inspector));
    violations.extend(checks::responses(&exchanges, &inventory));
    violations.extend(checks::controls(&entries, &exchanges));
    violations.extend(checks::audit_trails(&exchanges, &trails));
    violations.extend(checks::breach_lists(&node, &exchanges));
    violations.extend(checks::refused_writes(&exchanges, &trails, &before, &after));
    let (count, requests) = (violations.len(), exchanges.len());
    assert!(count == 0, "{count} violations in {requests} requests:\n{}", violations.join("\n"));
    drop((sessions, inspector));
    assert_eq!(node.stop(), Some(0));
}
