//! `GET /fhir/.well-known/smart-configuration`: the discovery document that describes how
//! applications obtain a token (SMART App Launch 2.2, section 3.4). The authorization server itself
//! is implemented elsewhere.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use node_rest::app::App;
use node_rest::request::RequestHead;
use serde_json::{Value, json};

use crate::respond::base_url;

/// The suffix that distinguishes the FHIR base URL from the site URL.
const FHIR: &str = "/fhir";

pub(crate) async fn get_configuration(
    State(app): State<Arc<App>>,
    head: RequestHead,
) -> Json<Value> {
    Json(configuration(&base_url(&app, &head)))
}

/// Returns the authorization server metadata for a FHIR base URL.
pub fn configuration(base: &str) -> Value {
    let site = site_url(base);
    json!({
        "issuer": site,
        "jwks_uri": format!("{site}/auth/jwks"),
        "authorization_endpoint": format!("{site}/auth/authorize"),
        "token_endpoint": token_url(base),
        "revocation_endpoint": format!("{site}/auth/token/revoke"),
        "introspection_endpoint": format!("{site}/auth/token/introspect"),
        "management_endpoint": format!("{site}/console/apps"),
        "grant_types_supported": ["authorization_code", "refresh_token", "client_credentials"],
        "response_types_supported": ["code"],
        "token_endpoint_auth_methods_supported": ["private_key_jwt", "tls_client_auth",
            "client_secret_basic", "client_secret_post", "none"],
        "token_endpoint_auth_signing_alg_values_supported":
            ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA"],
        "code_challenge_methods_supported": ["S256"],
        "scopes_supported": ["openid", "fhirUser", "launch", "launch/patient", "online_access",
            "offline_access", "patient/*.rs", "patient/*.cruds", "user/*.rs", "user/*.cruds",
            "system/*.rs", "system/*.cruds"],
        "capabilities": ["launch-ehr", "launch-standalone", "authorize-post", "client-public",
            "client-confidential-symmetric", "client-confidential-asymmetric",
            "sso-openid-connect", "context-banner", "context-ehr-patient",
            "context-standalone-patient", "permission-offline", "permission-online",
            "permission-patient", "permission-user", "permission-v1", "permission-v2"],
    })
}

/// Returns the security section of the CapabilityStatement (FHIR R4
/// `CapabilityStatement.rest.security`).
pub(crate) fn security(base: &str) -> Value {
    let service = json!({
        "system": "http://terminology.hl7.org/CodeSystem/restful-security-service",
        "code": "SMART-on-FHIR",
    });
    let document = configuration(base);
    let endpoints = [
        ("token", "token_endpoint"),
        ("authorize", "authorization_endpoint"),
        ("revoke", "revocation_endpoint"),
        ("introspect", "introspection_endpoint"),
        ("manage", "management_endpoint"),
    ];
    let uris = endpoints.map(|(url, name)| json!({ "url": url, "valueUri": document[name] }));
    json!({
        "service": [{ "coding": [service] }],
        "extension": [{
            "url": "http://fhir-registry.smarthealthit.org/StructureDefinition/oauth-uris",
            "extension": uris,
        }],
    })
}

/// Returns the token endpoint URL for a FHIR base URL.
pub fn token_url(fhir: &str) -> String {
    format!("{}/auth/token", site_url(fhir))
}

/// Returns the site URL for a FHIR base URL. It is also the issuer of the site's ID tokens.
pub fn site_url(fhir: &str) -> &str {
    fhir.strip_suffix(FHIR).unwrap_or(fhir)
}
