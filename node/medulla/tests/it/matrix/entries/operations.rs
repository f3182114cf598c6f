//! Entries for administration and authentication. They come last, because they end the sessions.

use super::console::form;
use crate::matrix::entry::{Entry, Source, get, post};
use crate::matrix::fixtures::{AUTHORIZATION, PID, hl7};

pub(super) fn entries() -> Vec<Entry> {
    let administration = [sources(), accounts(), cluster()].concat().into_iter();
    let administration = administration.map(|entry| entry.only(&["operator"]));
    [administration.collect(), apps(), sessions()].concat()
}

/// Replaces every parameter of the route with the same value.
fn with(value: &str, entry: Entry) -> Entry {
    let parts =
        entry.target.split('/').map(|part| if part.starts_with('<') { value } else { part });
    let target = parts.collect::<Vec<_>>().join("/");
    entry.at(&target)
}

fn sources() -> Vec<Entry> {
    let message = hl7("ADT^A08", "1", &format!("EVN|A08|<clock>\r{PID}"));
    let receiver = |route: &str| {
        with("1", post(route, "")).writes().never_succeeds("the node has no receivers")
    };
    vec![
        get("/api/v1/sources"),
        with("LAB%7CNORTH", get("/api/v1/sources/{source}")),
        with("unused", post("/api/v1/sources/{source}", "{'silent_after_minutes':60}")).writes(),
        // A dry run reveals the record key of the message's patient to the operator. See
        // `deploy/decisions/020-access-control.md`.
        post("/api/v1/sources/try", &message)
            .header("content-type: text/plain")
            .reads(Source::Quarantine),
        post("/api/v1/authorities", "{'name':'ONE','same_as':'TWO'}").writes(),
        get("/api/v1/receivers"),
        receiver("/api/v1/receivers/{receiver}/{message}/send"),
        receiver("/api/v1/receivers/{receiver}/{message}/discard"),
        receiver("/api/v1/receivers/{receiver}/remove"),
    ]
}

fn accounts() -> Vec<Entry> {
    let change = |action: &str, body: &str| {
        with("temporary", post(&format!("/api/v1/accounts/{{account}}{action}"), body)).writes()
    };
    vec![
        get("/api/v1/accounts"),
        change("", "{'password':'a long enough password','roles':['billing']}"),
        change("/second-factor", ""),
        change("/lock", "{'locked':true}"),
        change("/end-sessions", ""),
        post("/auth/revoke", "{'name':'temporary'}").writes(),
        change("/remove", ""),
    ]
}

fn cluster() -> Vec<Entry> {
    let changes = [
        ("/api/v1/control/hold-upgrade", "{}"),
        ("/api/v1/control/finish-upgrade", "{}"),
        ("/api/v1/nodes", "{}"),
        ("/api/v1/nodes/{node}/drain", "{}"),
        ("/api/v1/nodes/{node}/resume", "{}"),
        ("/api/v1/nodes/{node}/leave", "{}"),
        ("/api/v1/shards/{shard}/move", "{'to':'node-2'}"),
        ("/api/v1/shards/{shard}/cancel", "{}"),
        ("/api/v1/shards/{shard}/split", "{}"),
        ("/api/v1/shards/{shard}/merge", "{'with':2}"),
        ("/api/v1/policies/{policy}", "{'text':''}"),
        ("/api/v1/tenants/{tenant}", "{'standing':'active'}"),
    ];
    let alone = "the node is not part of a cluster";
    let changes = changes.map(|(route, body)| with("1", post(route, body)).writes());
    let mut entries = Vec::from(changes.map(|entry| entry.never_succeeds(alone)));
    entries.extend([
        get("/metrics"),
        get("/api/v1/control").never_succeeds(alone),
        get("/api/v1/nodes"),
        get("/api/v1/shards"),
        with("1", get("/api/v1/shards/{shard}")),
        get("/api/v1/policies").never_succeeds(alone),
        with("1", post("/api/v1/policies/{policy}/try", "{'text':''}")),
        get("/api/v1/tenants").never_succeeds(alone),
        post("/api/v1/reconcile", "{}").writes(),
        get("/api/v1/reconcile").writes(),
    ]);
    entries
}

fn apps() -> Vec<Entry> {
    let no_provider = "the node has no identity provider for logins";
    let request = "'request':'<request>','patient':'<key>'";
    let approval = format!("{{{request},'approve':true,'scopes':['patient/*.rs']}}");
    let code = "grant_type=authorization_code&client_id=app&code=none";
    vec![
        get("/.well-known/openid-configuration"),
        get("/auth/jwks"),
        get("/auth/authorize").query(AUTHORIZATION),
        post("/auth/authorize", AUTHORIZATION).form(),
        get("/auth/apps"),
        post("/auth/apps/launch", "{'app':'app','patient':'<mrn>'}"),
        post("/auth/apps/request", &format!("{{{request}}}")),
        post("/auth/apps/decision", &approval),
        get("/auth/apps/authorizations"),
        post("/auth/apps/withdraw", "{'id':'none'}"),
        post("/auth/token", code).form().never_succeeds("no code is redeemed"),
        post("/auth/token/introspect", "token=none").form(),
        post("/auth/token/revoke", "client_id=app&token=none").form(),
        get("/auth/providers"),
        post("/auth/providers/start", "{}").never_succeeds(no_provider),
        post("/auth/providers/finish", "{}").never_succeeds(no_provider),
    ]
}

fn sessions() -> Vec<Entry> {
    let (used, proof) = ("each session has used its code", "'password':'wrong','code':'000000'");
    vec![
        get("/health"),
        get("/ready"),
        get("/api/v1/openapi.json"),
        get("/api/v1/me"),
        get("/api/v1/me/purposes"),
        post("/api/v1/feeds", "{'feed':'a-feed'}").writes(),
        post("/auth/login", &format!("{{'name':'<caller>',{proof}}}")).never_succeeds(used),
        post("/api/v1/me/password", &format!("{{{proof},'new':'x'}}")).never_succeeds(used),
        post("/api/v1/me/second-factor", &format!("{{{proof}}}")).never_succeeds(used),
        post("/auth/renew", "{}"),
        post("/auth/emergency", "{'reason':'a drill'}").writes(),
        form("/console/sign-out", "").writes(),
        post("/api/v1/me/leave", "").writes(),
    ]
}
