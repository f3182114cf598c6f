//! Sends the entries as each caller and records the parts of each response that the checks need.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Mutex;

use super::callers::Caller;
use super::entry::{Control, Entry, Variables, fill};
use super::fixtures::Fixtures;
use super::markers::{Kind, Marker, Patient};
use super::node::now_micros;
use super::session::{Reply, Session};
use crate::text;

const THREADS: usize = 4;
const EXCERPT_BYTES_MAX: usize = 300;
/// Texts that indicate a failed handler, including a withheld response.
const FAULTS: [&str; 2] = ["MED-NODE-010", "response was withheld"];

/// One request and its response.
pub(super) struct Exchange<'a> {
    pub(super) entry: &'a Entry,
    pub(super) caller: &'static Caller,
    pub(super) principal: String,
    pub(super) target: String,
    /// The marker patient to whom the request refers.
    pub(super) patient: Option<Patient>,
    /// Unix time in microseconds, from sending to the end of the response.
    pub(super) period: RangeInclusive<i64>,
    pub(super) is_success: bool,
    pub(super) is_fault: bool,
    pub(super) status: u16,
    /// The markers in the response, without those that the request contained.
    pub(super) markers: BTreeSet<Marker>,
    /// The end of a failed response.
    pub(super) excerpt: String,
}

/// Applies `work` to all items on a few threads.
pub(super) fn in_parallel<I: Send, T: Send>(
    items: impl Iterator<Item = I> + Send,
    work: impl Fn(I) -> T + Sync,
) -> Vec<T> {
    let (queue, results) = (Mutex::new(items.enumerate()), Mutex::new(Vec::new()));
    let next = || queue.lock().unwrap().next();
    std::thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                while let Some((index, item)) = next() {
                    let result = work(item);
                    results.lock().unwrap().push((index, result));
                }
            });
        }
    });
    let mut results = results.into_inner().unwrap();
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Sends the entries for every caller. The requests of one caller never overlap, so that the time
/// of an audit record identifies its request.
pub(super) fn for_all<'a, 's, 'n: 's>(
    sessions: impl Iterator<Item = &'s mut Session<'n>> + Send,
    entries: &[&'a Entry],
    fixtures: &Fixtures,
) -> Vec<Exchange<'a>> {
    let all = in_parallel(sessions, |session| for_one(session, entries, fixtures));
    all.into_iter().flatten().collect()
}

pub(super) fn for_one<'a>(
    session: &mut Session<'_>,
    entries: &[&'a Entry],
    fixtures: &Fixtures,
) -> Vec<Exchange<'a>> {
    let (caller, mut rpc, mut exchanges) = (session.caller, None, Vec::new());
    // Markers of another organisation that the caller has written into its own organisation's
    // records.
    let mut copied = BTreeSet::new();
    for entry in entries.iter().filter(|entry| (caller.sends)(entry)) {
        let mut sent = BTreeSet::new();
        for (patient, variables) in subjects(entry, caller, fixtures) {
            let sets = [variables, &session.variables, &fixtures.common];
            let (target, body) = (fill(&entry.target, &sets), fill(&entry.body, &sets));
            let request = format!("{target} {body}");
            let known = fixtures.scanner.scan(request.as_bytes());
            if !sent.insert(request) {
                continue;
            }
            if entry.spare.is_some() && !caller.tenant.is_empty() {
                copied.extend(known.iter().copied());
            }
            let start = now_micros();
            let reply = session.send(entry, &target, &body, &mut rpc);
            let period = start..=now_micros();
            let mut markers = &(&fixtures.scanner.scan(&reply.bytes) - &known) - &copied;
            // A newly issued token names the same patient as the token that the caller sent, so
            // this is not a disclosure.
            if let Some(own) = caller.own.filter(|_| target.starts_with("/auth/")) {
                markers.remove(&(own, Kind::Key));
            }
            if let (Control::Success(kind), true) = (entry.control, reply.is_success) {
                markers.extend(patient.map(|patient| (patient, kind)));
            }
            exchanges.push(Exchange {
                entry,
                caller,
                principal: session.principal(entry.interface),
                target,
                patient,
                period,
                is_success: reply.is_success,
                is_fault: is_fault(&reply),
                status: reply.status,
                markers,
                excerpt: excerpt(&reply),
            });
        }
    }
    exchanges
}

/// Returns the patients for whom a caller sends an entry, with their variables. `None` is a
/// disposable patient.
fn subjects<'a>(
    entry: &Entry,
    caller: &Caller,
    fixtures: &'a Fixtures,
) -> Vec<(Option<Patient>, &'a Variables)> {
    let patients = match entry.spare {
        Some(spare) if caller.cannot_write.is_empty() || entry.only.contains(&caller.name) => {
            return vec![(None, &fixtures.spares[spare])];
        }
        Some(_) => caller.cannot_write,
        None => caller.reads,
    };
    patients.iter().map(|patient| (Some(*patient), &fixtures.patients[patient])).collect()
}

/// Returns whether a response reports an internal failure. The body is checked too, because console
/// pages and Bundles report partial failures with a success status.
fn is_fault(reply: &Reply) -> bool {
    let content = text(&reply.bytes);
    reply.status >= 500 || FAULTS.iter().any(|fault| content.contains(fault))
}

fn excerpt(reply: &Reply) -> String {
    let end = &reply.bytes[reply.bytes.len().saturating_sub(EXCERPT_BYTES_MAX)..];
    text(end).replace(char::is_control, " ")
}
