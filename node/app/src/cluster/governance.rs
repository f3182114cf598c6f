//! Policies and organisations that the control plane stores for all nodes.

use std::collections::BTreeSet;

use consensus_control::registry::TenantServiceStatus;
use node_gateway::cluster_operations::concat_policies;
use schema_types::ids::TenantId;

use super::control::Control;
use super::operations::stored_policies;

/// The cluster-wide policies and organisation status.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Governance {
    /// The Cedar policies. If `None`, each node uses its own.
    pub(crate) policies: Option<String>,
    /// Suspended organisations, whose requests are not served.
    pub(crate) suspended: BTreeSet<TenantId>,
}

fn governance(control: &Control) -> Governance {
    let policies = stored_policies(control);
    let suspended = control.read(|state| {
        let all = state.tenants().iter();
        let left_out = all.filter(|(_, tenant)| tenant.standing != TenantServiceStatus::Active);
        left_out.map(|(name, _)| name.clone()).collect()
    });
    Governance {
        policies: concat_policies(policies.iter().map(|one| one.text.as_str())),
        suspended,
    }
}

/// Returns a function that reads the current settings. It returns `None` until the node has learned
/// its cluster id.
pub(super) fn source(control: Control) -> impl Fn() -> Option<Governance> + Send + Sync {
    move || control.read(|state| state.cluster().is_some()).then(|| governance(&control))
}
