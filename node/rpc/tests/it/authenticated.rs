//! Tests of client authentication over TLS with expiring tokens.

use std::sync::Arc;

use actors_core::resource::{ResourceFacts, WriteMode};
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_patient::resource_write::ResourceWrite;
use node_auth::directory::{CertificateHolder, Rights};
use node_auth::lifetimes::IDLE_SECONDS_MAX;
use node_auth::security::Site;
use node_auth::{
    Authority, CertificateUse, Directory, Security, ServerFiles, ServerTls, ValidDays,
};
use node_client::tls::tls_config;
use node_client::{Client, ClientConfig, ClientError, Credentials, RetryPolicy, TokenSource};
use node_gateway::context::Caller;
use schema_env::fake::SeededRng;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{PrincipalId, TenantId};
use schema_types::privacy::{ConsentDecision, Provision};

use crate::world::{Guard, NOW, Node, SECOND, World, heart_rate, potassium};

const VALID: ValidDays = ValidDays { from: (2020, 1, 1), until: (2099, 1, 1) };
const NAME: &str = "icu.test";

struct Tokens(Arc<Security>);

impl TokenSource for Tokens {
    fn token(&self) -> String {
        self.0.token_of_certificate(NAME, "").unwrap().token
    }
}

/// Returns a test world with one registered system, and the CA of its certificates.
fn guarded() -> (World, String) {
    let mut world = World::new();
    let rights = Rights { roles: vec!["clinician".to_owned()], ..Rights::default() };
    let certificate = vec![CertificateHolder { name: NAME.to_owned(), rights }];
    let directory = Directory { certificate, ..Directory::default() };
    let (token_address, tenant) = ("medulla".to_owned(), TenantId::new("t1"));
    let site = Site { session_key: [7; 32], token_address, tenant };
    let outside = (world.clock.clone(), Arc::new(SeededRng::new(5)));
    let security = Security::new(directory, site, outside.0, outside.1).unwrap();
    let authority = Authority::new(VALID).unwrap();
    let own = authority.issue(&["127.0.0.1".to_owned()], CertificateUse::Server, VALID).unwrap();
    let files = ServerFiles {
        certificate_chain_pem: own.certificate_pem,
        private_key_pem: own.private_key_pem,
        client_authorities_pem: String::new(),
    };
    let tls = ServerTls::new(&files, world.clock.clone()).unwrap();
    world.guard = Some(Guard { security: Arc::new(security), tls });
    (world, authority.certificate_pem().unwrap().to_owned())
}

async fn connect(
    node: &Node,
    authority: &str,
    credentials: Credentials,
) -> Result<Client, ClientError> {
    let tls = Some(Arc::new(tls_config(authority, None).unwrap()));
    let retry = RetryPolicy { tries_max: 2, backoff_ms: 1 };
    Client::connect(ClientConfig { credentials, tls, retry, ..node.config() }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_survives_token_expiry_only_with_a_token_source() {
    let (world, authority) = guarded();
    let security = Arc::clone(&world.guard.as_ref().unwrap().security);
    let node = world.start().await;
    let once = Tokens(Arc::clone(&security)).token();
    let stale = connect(&node, &authority, Credentials::Bearer(Arc::new(once))).await.unwrap();
    let source = Credentials::Bearer(Arc::new(Tokens(security)));
    let fresh = connect(&node, &authority, source).await.unwrap();
    for client in [&stale, &fresh] {
        client.observe("p1", heart_rate(80, 1)).await.unwrap();
    }
    let idle = i64::try_from(IDLE_SECONDS_MAX).unwrap();
    world.clock.set_wall_unix_micros(NOW + (idle + 1) * SECOND);
    assert_eq!(stale.read("p1").await.unwrap_err().code(), ErrorCode::NotAuthenticated);
    assert_eq!(fresh.read("p1").await.unwrap().observations_total, 2);
    let many = fresh.observe_many(vec![("p1".to_owned(), heart_rate(81, 1))]).await.unwrap();
    assert!(many[0].is_ok(), "{many:?}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn untrusted_unauthenticated_and_plaintext_clients_are_denied() {
    let (world, authority) = guarded();
    let node = world.start().await;
    for (credentials, code) in [
        (Credentials::unproven(NAME), ErrorCode::LoginRefused),
        (Credentials::Bearer(Arc::new("no token".to_owned())), ErrorCode::NotAuthenticated),
    ] {
        let refused = connect(&node, &authority, credentials).await.err().unwrap();
        assert_eq!(refused.code(), code);
    }
    let (_, other) = guarded();
    let stranger = connect(&node, &other, Credentials::unproven(NAME)).await;
    assert!(matches!(stranger.err(), Some(ClientError::Disconnected { .. })));
    let plain = Client::connect(ClientConfig { retry: RetryPolicy::NEVER, ..node.config() }).await;
    assert!(matches!(plain.err(), Some(ClientError::Disconnected { .. })));
    node.stop().await;
}

/// Stores a restriction for a patient: either a Consent that denies everyone, or a Patient resource
/// with the security label `V`.
async fn restrict(node: &Node, patient: &str, resource_type: &str) {
    let key = ResourceKey { resource_type: resource_type.to_owned(), id: patient.to_owned() };
    let body = format!(r#"{{"resourceType":"{resource_type}","id":"{patient}"}}"#).into_bytes();
    let mut write = ResourceWrite::new(key, WriteMode::Update, body, ResourceFacts::default());
    if resource_type == "Patient" {
        write.marks.labels = vec!["V".to_owned()];
    } else {
        let refusal = Provision { stance: ConsentDecision::Deny, ..Provision::default() };
        write.marks.consent = Some(refusal);
    }
    let (operation, writes) = ("fhir-update".to_owned(), vec![write]);
    let caller = Caller::new(PrincipalId::new("node"), "TREAT", actors_core::Authority::Internal);
    let (gateway, command) = (&node.gateway, Command::StoreResources { operation, writes });
    gateway.ask::<Patient>(&caller, gateway.patient(patient), command).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_alert_stream_omits_alerts_the_subscriber_may_not_see() {
    let (world, authority) = guarded();
    let tokens = Tokens(Arc::clone(&world.guard.as_ref().unwrap().security));
    let node = world.start().await;
    let client = connect(&node, &authority, Credentials::Bearer(Arc::new(tokens))).await.unwrap();
    let mut stream = client.subscribe_alerts(None).await.unwrap();
    client.observe("first", potassium(70, 1)).await.unwrap();
    stream.next().await.unwrap().unwrap();
    let position = stream.position().cloned();
    drop(stream);
    client.observe("refuser", potassium(70, 1)).await.unwrap();
    restrict(&node, "refuser", "Consent").await;
    for patient in ["vip", "critical-vip"] {
        assert!(!client.observe(patient, heart_rate(135, 1)).await.unwrap().alerts.is_empty());
    }
    client.observe("critical-vip", potassium(70, 1)).await.unwrap();
    for patient in ["vip", "critical-vip"] {
        restrict(&node, patient, "Patient").await;
    }
    let mut stream = client.subscribe_alerts(position).await.unwrap();
    let critical = stream.next().await.unwrap().unwrap();
    assert!(critical.patient == "critical-vip" && critical.condition.contains("potassium"));
    client.observe("last", potassium(70, 1)).await.unwrap();
    assert_eq!(stream.next().await.unwrap().unwrap().patient, "last");
    node.stop().await;
}
