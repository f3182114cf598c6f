//! Conformance cases for commit lanes: pipelined commits take effect in order, and no commit takes
//! effect after an earlier one has failed.

use futures::FutureExt;
use futures::future::join_all;

use super::{Case, Outcome, Subject, ensure_that, equal, key, read, set, text, version};
use crate::error::CommitError;
use crate::limits::KEY_BYTES_MAX;
use crate::mutation::{KeyRange, Mutation};
use crate::port::{CommitLane, CommitRequest, Version};

pub(super) const CASES: [(&str, Case); 5] = [
    ("commits of a lane take effect in order", |subject| ordered(subject).boxed()),
    ("no commit of a lane takes effect after a failure", |subject| abandoned(subject).boxed()),
    ("an immediately rejected request ends its generation", |subject| {
        rejected_request(subject).boxed()
    }),
    ("a failed generation does not affect other commits", |subject| {
        unrelated_commits(subject).boxed()
    }),
    ("commits of an older generation are abandoned", |subject| older_generation(subject).boxed()),
];

fn request(lane: (u64, u64), name: &str, value: &str) -> CommitRequest {
    let (id, generation) = lane;
    CommitRequest {
        mutations: vec![Mutation::set(key(name), key(value))],
        lane: Some(CommitLane { id, generation }),
        ..CommitRequest::default()
    }
}

/// Builds a request like `request`, but with a read conflict on a key that was written after
/// `read_version`.
fn stale_request(lane: (u64, u64), name: &str, read_version: Version) -> CommitRequest {
    let read_conflicts = vec![KeyRange::single(b"contended")];
    CommitRequest { read_version, read_conflicts, ..request(lane, name, "stale") }
}

/// Writes the key `contended` and returns the version from before that write.
async fn write_contended_key(subject: &dyn Subject) -> Result<Version, String> {
    let store = subject.store();
    let before = version(&store).await?;
    set(&store, "contended", "1").await?;
    Ok(before)
}

async fn ordered(subject: &dyn Subject) -> Outcome {
    const COUNT: usize = 200;
    let store = subject.store();
    let sent = (0..COUNT).map(|number| store.commit(request((1, 1), "last", &number.to_string())));
    let mut last = None;
    for committed in join_all(sent.collect::<Vec<_>>()).await {
        let stamp = Some(committed.map_err(text)?.versionstamp);
        ensure_that("versionstamps increase", last < stamp)?;
        last = stamp;
    }
    equal("last value", &read(&store, "last").await?, &Some(key(&(COUNT - 1).to_string())))
}

async fn abandoned(subject: &dyn Subject) -> Outcome {
    let store = subject.store();
    let before = write_contended_key(subject).await?;
    for generation in 1..4 {
        let lane = (7, generation);
        let name = |step: &str| format!("{step} {generation}");
        let sent = vec![
            store.commit(request(lane, &name("a"), "1")),
            store.commit(stale_request(lane, &name("b"), before)),
            store.commit(request(lane, &name("c"), "1")),
            store.commit(request(lane, &name("d"), "1")),
        ];
        let found = join_all(sent).await;
        ensure_that("the first commit takes effect", found[0].is_ok())?;
        equal("the second commit", &found[1], &Err(CommitError::Conflict))?;
        let late = store.commit(request(lane, &name("e"), "1")).await;
        for later in [&found[2], &found[3], &late] {
            equal("a commit after the failed commit", later, &Err(CommitError::Abandoned))?;
        }
        for (step, expected) in [("a", true), ("b", false), ("c", false), ("d", false)] {
            let present = read(&store, &name(step)).await?.is_some();
            equal("applied writes", &(step, present), &(step, expected))?;
        }
    }
    Ok(())
}

async fn rejected_request(subject: &dyn Subject) -> Outcome {
    let store = subject.store();
    let mut too_long = request((1, 1), "x", "1");
    too_long.mutations.push(Mutation::clear(vec![b'k'; KEY_BYTES_MAX + 1]));
    let sent = vec![
        store.commit(request((1, 1), "a", "1")),
        store.commit(too_long),
        store.commit(request((1, 1), "b", "1")),
    ];
    let found = join_all(sent).await;
    ensure_that("the earlier commit takes effect", found[0].is_ok())?;
    ensure_that("the key is too long", matches!(found[1], Err(CommitError::KeyTooLarge { .. })))?;
    equal("the commit after the rejected commit", &found[2], &Err(CommitError::Abandoned))?;
    equal("write of the abandoned commit", &read(&store, "b").await?, &None)
}

async fn unrelated_commits(subject: &dyn Subject) -> Outcome {
    let store = subject.store();
    let before = write_contended_key(subject).await?;
    let sent = vec![
        store.commit(stale_request((1, 1), "x", before)),
        store.commit(request((2, 1), "other lane", "1")),
        store.commit(CommitRequest { lane: None, ..request((1, 1), "no lane", "1") }),
        store.commit(request((1, 2), "higher generation", "1")),
    ];
    let found = join_all(sent).await;
    equal("the stale commit", &found[0], &Err(CommitError::Conflict))?;
    ensure_that("unrelated commits take effect", found[1..].iter().all(Result::is_ok))
}

async fn older_generation(subject: &dyn Subject) -> Outcome {
    let store = subject.store();
    let sent = vec![
        store.commit(request((1, 2), "a", "new")),
        store.commit(request((1, 1), "a", "old")),
        store.commit(request((1, 2), "b", "new")),
    ];
    let found = join_all(sent).await;
    equal("commit of the older generation", &found[1], &Err(CommitError::Abandoned))?;
    ensure_that("commits of the higher generation succeed", found[0].is_ok() && found[2].is_ok())?;
    equal("the value", &read(&store, "a").await?, &Some(key("new")))
}
