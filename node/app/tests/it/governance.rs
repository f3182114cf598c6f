//! Tests that cluster-wide policies and organisation suspensions apply on all nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use node_app::{SecurityConfig, SecurityFiles, SecuritySource};
use node_auth::directory::{CertificateHolder, Rights};
use node_auth::security::Site;
use node_auth::{
    Authority, CertificateUse, DEFAULT_POLICIES, Directory, Identity, Refusal, ServerFiles,
    ValidDays,
};
use node_gateway::cluster_operations::ClusterOperation;
use node_gateway::context::Caller;
use node_hl7::message::Disposition;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;

use crate::cluster_world::{Cluster, Running, until};

const LAB: &str = "lab.test";
const PARTNER: &str = "lab.partner.test";
/// A policy that permits administration but does not permit sending results.
const ADMIN_ONLY_POLICY: &str = r#"
permit (principal in Role::"administrator", action, resource in Group::"governing-desks");
"#;

#[derive(Clone)]
struct Identities(SecurityFiles);

impl SecuritySource for Identities {
    fn read(&self) -> Result<SecurityFiles, String> {
        Ok(self.0.clone())
    }
}

fn holder(name: &str, role: &str, tenant: &str) -> CertificateHolder {
    let rights =
        Rights { roles: vec![role.to_owned()], tenant: tenant.to_owned(), ..Rights::default() };
    CertificateHolder { name: name.to_owned(), rights }
}

fn identities() -> SecurityConfig {
    let valid = ValidDays { from: (2026, 1, 1), until: (2046, 1, 1) };
    let authority = Authority::new(valid).unwrap();
    let issued = authority.issue(&["n.test".to_owned()], CertificateUse::Server, valid).unwrap();
    let tls = ServerFiles {
        certificate_chain_pem: issued.certificate_pem,
        private_key_pem: issued.private_key_pem,
        client_authorities_pem: String::new(),
    };
    let certificate = vec![holder(LAB, "system", ""), holder(PARTNER, "system", "partner")];
    let directory = Directory { certificate, ..Directory::default() };
    let files = SecurityFiles { tls, directory, policies: DEFAULT_POLICIES.to_owned() };
    let tenant = TenantId::new("default");
    let site = Site { session_key: [7; 32], token_address: "medulla".to_owned(), tenant };
    SecurityConfig { source: Arc::new(Identities(files)), site }
}

impl Running {
    fn identity(&self, name: &str) -> Result<Identity, Refusal> {
        self.gateway.security.as_ref().unwrap().authenticate_certificate(name)
    }

    /// Returns whether the laboratory is allowed to send a new result.
    fn takes_results(&self) -> bool {
        static REPORTS: AtomicU32 = AtomicU32::new(0);
        let control_id = format!("G{}", REPORTS.fetch_add(1, Ordering::Relaxed));
        let sender = Caller::authenticated(&self.identity(LAB).unwrap(), "TREAT");
        match self.send_as(&sender, "g1", &control_id, 1) {
            Disposition::Accepted => true,
            // A denied message is quarantined for review.
            Disposition::Refused { code } | Disposition::Quarantined { code, .. } => {
                assert_eq!(code, ErrorCode::AccessDenied, "{control_id}");
                false
            }
            other @ Disposition::Duplicate => panic!("{control_id}: {other:?}"),
        }
    }
}

/// Returns whether the condition is true on both nodes.
fn everywhere(cluster: &Cluster, is_so: impl Fn(&Running) -> bool) -> bool {
    (0..2).all(|at| is_so(cluster.node(at)))
}

#[test]
fn cluster_policies_and_suspensions_apply_on_every_node() {
    let identities = identities();
    let mut cluster = Cluster::start(2, |setting| setting.identities = Some(identities.clone()));
    until("the policies of the files are in force", || {
        everywhere(&cluster, |node| node.takes_results())
    });

    let put =
        |text: &str| ClusterOperation::PutPolicy { name: "site".to_owned(), text: text.to_owned() };
    cluster.operate(0, put(ADMIN_ONLY_POLICY)).unwrap();
    until("reporting is denied to all callers", || {
        everywhere(&cluster, |node| !node.takes_results())
    });
    cluster.kill(1);
    cluster.run(1).unwrap();
    let taken = (0..20).filter(|_| cluster.node(1).takes_results()).count();
    assert_eq!(taken, 0, "a node that starts allows nothing that its cluster forbids");

    let standing = |standing: &str| ClusterOperation::PutTenant {
        name: "partner".to_owned(),
        standing: standing.to_owned(),
    };
    assert!(everywhere(&cluster, |node| node.identity(PARTNER).is_ok()));
    cluster.operate(1, standing("suspended")).unwrap();
    let is_suspended = |node: &Running| node.identity(PARTNER).err() == Some(Refusal::Suspended);
    until("the partner is not served", || everywhere(&cluster, is_suspended));
    assert!(everywhere(&cluster, |node| node.identity(LAB).is_ok()), "others are served");
    cluster.operate(0, standing("active")).unwrap();
    until("the partner is served", || everywhere(&cluster, |node| node.identity(PARTNER).is_ok()));

    cluster.operate(1, put("")).unwrap();
    until("the policy files apply again", || everywhere(&cluster, |node| node.takes_results()));
}

/// A revocation spreads within two poll intervals, which `security` asserts to be less than 5 s.
#[test]
fn revocation_on_one_node_applies_on_all_nodes() {
    let identities = identities();
    let cluster = Cluster::start(2, |setting| setting.identities = Some(identities.clone()));
    let security = |at: usize| cluster.node(at).gateway.security.clone().unwrap();
    // The identity that an open stream on the other node keeps using.
    let open = cluster.node(1).identity(LAB).unwrap();
    assert_eq!(security(1).check_still_valid(&open), Ok(()));
    assert!(security(0).revoke(LAB));
    until("the other node has heard", || security(1).check_still_valid(&open).is_err());
    assert!(everywhere(&cluster, |node| node.identity(LAB).err() == Some(Refusal::Revoked)));
    assert!(everywhere(&cluster, |node| node.identity(PARTNER).is_ok()), "other identities remain");
}
