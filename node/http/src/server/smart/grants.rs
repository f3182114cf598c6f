//! The grants `authorization_code` and `refresh_token` of the token endpoint (RFC 6749 sections
//! 4.1.3 and 6). A code or refresh token works once; using it again revokes the authorization.

use std::sync::Arc;

use node_auth::Security;
use node_auth::apps::{RegisteredApp, is_covered};
use node_auth::security::Delegation;
use node_gateway::authorizations::{self, Redemption, now};
use node_gateway::error::ApiError;
use node_rest::access::record_session;
use node_rest::app::App;
use node_rest::request::RequestHead;
use serde_json::{Value, json};

use super::authorize::SCOPE_BYTES_MAX;
use super::client::authenticate;
use super::delegation::{Code, Ticket, scope_text, set_scopes};
use super::inspect::revoke_access_tokens;
use super::openid::id_token;
use super::sealed::{self, challenge_of};
use crate::server::auth::security;
use crate::server::token::{OAuthError, TokenForm};

/// Length of a PKCE verifier (RFC 7636 section 4.1).
const VERIFIER_BYTES: std::ops::RangeInclusive<usize> = 43..=128;

fn invalid_grant(reason: &str) -> OAuthError {
    OAuthError::new("invalid_grant", reason)
}

fn grant_ended() -> OAuthError {
    invalid_grant("the grant is unknown, has expired or was revoked")
}

/// Handles an app's token request. Success and failure are audited under the user's name.
pub(crate) async fn exchange(
    app: &Arc<App>,
    head: &RequestHead,
    form: &TokenForm,
) -> Result<Value, OAuthError> {
    let security = security(app)?;
    let is_refresh = form.get("grant_type") == Some("refresh_token");
    // SMART does not require a public app to identify itself when it refreshes.
    let is_anonymous = head.header("authorization").is_none()
        && ["client_id", "client_assertion"].iter().all(|name| form.get(name).is_none());
    let ticket = if is_refresh {
        sealed::open::<Ticket>(app, form.required("refresh_token")?).await?
    } else {
        None
    };
    let owner = ticket.as_ref().and_then(|one| security.app(&one.delegation.app.client_id));
    let client = match owner {
        Some(owner) if is_anonymous && owner.is_public() => owner,
        None if is_anonymous && is_refresh => {
            let failure = Err::<(), _>(grant_ended().reason);
            let recorded = record_session(app, head, "unproven client", "token", failure).await;
            return Err(match recorded {
                Err(error) if error.status != 400 => error.into(),
                Ok(()) | Err(_) => grant_ended(),
            });
        }
        Some(_) | None => authenticate(app, head, form).await?,
    };
    let presented = if is_refresh {
        ticket.map(|ticket| (ticket, None)).ok_or_else(grant_ended)
    } else {
        open_code(app, form).await
    };
    let name = presented.as_ref().map_or(&client.id, |(ticket, _)| &ticket.delegation.principal);
    let name = name.clone();
    let result = match presented {
        Ok((ticket, nonce)) => {
            let narrower = form.get("scope").filter(|_| is_refresh);
            issue(app, &security, &client, ticket, nonce, narrower).await
        }
        Err(error) => Err(error),
    };
    let step = if is_refresh { "refresh-app" } else { "token-app" };
    let operation = format!("{step} {}", client.id);
    let outcome = result.as_ref().map(drop).map_err(|error| error.reason.clone());
    let recorded = record_session(app, head, &name, &operation, outcome).await;
    let body = result?;
    recorded?;
    Ok(body)
}

async fn open_code(app: &App, form: &TokenForm) -> Result<(Ticket, Option<String>), OAuthError> {
    let code = sealed::open::<Code>(app, form.required("code")?).await?.ok_or_else(grant_ended)?;
    if form.required("redirect_uri")? != code.redirect_uri {
        return Err(invalid_grant("redirect_uri differs from that of the authorization request"));
    }
    let verifier = form.get("code_verifier").unwrap_or_default();
    if !VERIFIER_BYTES.contains(&verifier.len()) || challenge_of(verifier) != code.challenge {
        return Err(invalid_grant("code_verifier does not match the code challenge"));
    }
    Ok((code.ticket, code.nonce))
}

/// Narrows the delegation to the scopes in a refresh request, all of which must have been granted.
fn narrow_scopes(mut delegation: Delegation, requested: &str) -> Result<Delegation, OAuthError> {
    let granted = scope_text(&delegation.app.scopes, &delegation.grant);
    let words = requested.split_whitespace();
    if requested.len() > SCOPE_BYTES_MAX || !words.clone().all(|word| is_covered(word, &granted)) {
        return Err(OAuthError::new("invalid_scope", "the scope exceeds what the user granted"));
    }
    set_scopes(&mut delegation, words.map(str::to_owned).collect());
    Ok(delegation)
}

async fn issue(
    app: &App,
    security: &Security,
    client: &RegisteredApp,
    ticket: Ticket,
    nonce: Option<String>,
    narrower: Option<&str>,
) -> Result<Value, OAuthError> {
    let ticket = ticket.current(security, client).ok_or_else(grant_ended)?;
    let refresh_expires_at = ticket.refresh_expires_at(now(&app.gateway));
    if ticket.generation > 0 && refresh_expires_at.is_none() {
        return Err(grant_ended());
    }
    let delegation = match narrower {
        Some(requested) => narrow_scopes(ticket.delegation.clone(), requested)?,
        None => ticket.delegation.clone(),
    };
    let issued = security.issue_to_app(delegation.clone()).map_err(|_| grant_ended())?;
    let mut body = json!({
        "access_token": issued.token,
        "token_type": "Bearer",
        "expires_in": issued.expires_in,
        "scope": scope_text(&delegation.app.scopes, &delegation.grant),
    });
    if delegation.app.has_patient {
        body["patient"] = delegation.grant.patient.as_str().into();
        // Apps open in their own tab, so they must display the patient banner themselves.
        body["need_patient_banner"] = true.into();
    }
    let access_expires_at = issued.identity.expires_at;
    if delegation.app.scopes.iter().any(|scope| scope == "openid") {
        body["id_token"] = id_token(app, &delegation, nonce, access_expires_at).await?.into();
    }
    if let Some(expires_at) = refresh_expires_at {
        let next = Ticket { generation: ticket.generation + 1, ..ticket.clone() };
        body["refresh_token"] = sealed::seal(app, &next, expires_at).await?.into();
    }
    // Redeem last, so that a failure above does not consume the code or refresh token.
    let expires_at = access_expires_at.max(refresh_expires_at.unwrap_or(0));
    let redeemed = authorizations::redeem(
        &app.gateway,
        delegation.principal.as_str(),
        delegation.id.as_str(),
        ticket.generation,
        expires_at,
    )
    .await;
    match redeemed.map_err(ApiError::from)? {
        Redemption::Accepted => Ok(body),
        Redemption::Unknown => Err(grant_ended()),
        Redemption::Reused => {
            revoke_access_tokens(security, &delegation.id)?;
            Err(invalid_grant("the grant was used before; the authorization is now revoked"))
        }
    }
}
