//! Operations for cluster operators.

use super::{AFTER, LIMIT, Operation, get, json, post};
use crate::cluster::{
    Because, Control, Decided, DrainRequest, MergeShardsRequest, MoveRequest, NodeList, PolicyList,
    PolicyRequest, PolicyTrial, Shard, ShardList, SplitRequest, StepRequest, TenantList,
    TenantRequest,
};
use crate::reconcile::{ReconcileRequest, Reconciliation};
use crate::value::{BetweenNodes, Document};

pub(super) const SITE: &[Operation] = &[
    get::<NodeList>(
        "/api/v1/nodes",
        "listNodes",
        "Lists the nodes of the cluster.",
        &[AFTER, LIMIT],
    ),
    post::<BetweenNodes>(
        "/api/v1/nodes",
        "joinNode",
        "Adds a new node to the cluster. Only nodes call this operation.",
        json::<BetweenNodes>("{}"),
    ),
    post::<Decided>(
        "/api/v1/nodes/{node}/drain",
        "drainNode",
        "Moves all shards off a node.",
        json::<Because<DrainRequest>>(r#"{"for_good": false, "reason": "a new disk"}"#),
    ),
    post::<Decided>(
        "/api/v1/nodes/{node}/resume",
        "resumeNode",
        "Ends a drain.",
        json::<Because<StepRequest>>(r#"{"reason": "the disk is in"}"#),
    ),
    post::<Decided>(
        "/api/v1/nodes/{node}/leave",
        "removeNode",
        "Removes a node permanently.",
        json::<Because<StepRequest>>(r#"{"reason": "the machine is gone"}"#),
    ),
    post::<Decided>(
        "/api/v1/control/hold-upgrade",
        "holdUpgrade",
        "Postpones the activation of new features, so that nodes can be rolled back to the \
         earlier release.",
        json::<Because<StepRequest>>(r#"{"reason": "a day on trial"}"#),
    ),
    post::<Decided>(
        "/api/v1/control/finish-upgrade",
        "finishUpgrade",
        "Activates the pending features. A rollback is not possible afterwards.",
        json::<Because<StepRequest>>(r#"{"reason": "the trial is over"}"#),
    ),
    get::<ShardList>(
        "/api/v1/shards",
        "listShards",
        "Lists the shards and their owners.",
        &[AFTER, LIMIT],
    ),
    get::<Shard>("/api/v1/shards/{shard}", "showShard", "Returns a shard.", &[]),
    post::<Decided>(
        "/api/v1/shards/{shard}/move",
        "moveShard",
        "Moves a shard to another node.",
        json::<Because<MoveRequest>>(r#"{"to": "b", "reason": "a is busy"}"#),
    ),
    post::<Decided>(
        "/api/v1/shards/{shard}/cancel",
        "cancelMove",
        "Cancels a move, unless the old owner has already released the shard.",
        json::<Because<StepRequest>>(r#"{"reason": "not in the ward round"}"#),
    ),
    post::<Decided>(
        "/api/v1/shards/{shard}/split",
        "splitShard",
        "Splits a shard.",
        json::<Because<SplitRequest>>(r#"{"at": "8000000000000000"}"#),
    ),
    post::<Decided>(
        "/api/v1/shards/{shard}/merge",
        "mergeShards",
        "Merges a shard with its neighbour.",
        json::<Because<MergeShardsRequest>>(r#"{"with": 7}"#),
    ),
    get::<Control>(
        "/api/v1/control",
        "showControl",
        "Returns the control plane status: leader, voters, recent events, and the reasons why no \
         shards are moving.",
        &[],
    ),
    post::<Reconciliation>(
        "/api/v1/reconcile",
        "startReconciliation",
        "Starts comparing the search index, lake and image archive with the journal.",
        json::<ReconcileRequest>(r#"{"repair": true}"#),
    ),
    get::<Reconciliation>(
        "/api/v1/reconcile",
        "showReconciliation",
        "Returns the progress or result of this node's latest reconciliation.",
        &[],
    ),
    get::<PolicyList>(
        "/api/v1/policies",
        "listPolicies",
        "Lists the cluster's policies.",
        &[AFTER, LIMIT],
    ),
    post::<Decided>(
        "/api/v1/policies/{policy}",
        "putPolicy",
        "Activates a policy on every node.",
        json::<PolicyRequest>(r#"{"text": "permit (principal, action, resource);"}"#),
    ),
    post::<PolicyTrial>(
        "/api/v1/policies/{policy}/try",
        "tryPolicy",
        "Validates a policy without activating it.",
        json::<PolicyRequest>(r#"{"text": "permit (principal, action, resource);"}"#),
    ),
    get::<TenantList>(
        "/api/v1/tenants",
        "listTenants",
        "Lists the tenants (organisations).",
        &[AFTER, LIMIT],
    ),
    post::<Decided>(
        "/api/v1/tenants/{tenant}",
        "putTenant",
        "Adds, changes or removes a tenant (organisation).",
        json::<TenantRequest>(r#"{"standing": "active"}"#),
    ),
    get::<Document>(
        "/api/v1/openapi.json",
        "describeApi",
        "Returns this description as an OpenAPI 3.1 document.",
        &[],
    ),
];
