//! Routes URLs to pages, and renders error pages.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use maud::{Markup, html};

use crate::address::url_decode;
use crate::api::ApiFailure;
use crate::frame::{Page, PageFrame, UpdateTrigger, redirect_to_sign_in, render_with_frame};
use crate::pages;
use crate::parts::error_state;
use crate::session::{ActionNotice, is_automatic_reload, with_cookie};
use crate::shell::Shell;
use crate::visit::Visit;

impl Visit {
    /// Renders the page for this request's URL.
    pub(crate) async fn page(&self) -> Result<Page, ApiFailure> {
        Ok(pages::runbook::with_quorum_banner(self, self.content().await?).await)
    }

    async fn content(&self) -> Result<Page, ApiFailure> {
        let path = self.path.clone();
        let (first, rest) = path.split_once('/').unwrap_or((&path, ""));
        match (first, rest) {
            ("", "") => pages::overview::page(self).await,
            ("wards", "") => pages::wards::page(self).await,
            ("wall", "") => pages::wall::page(self).await,
            ("patient", id) if !id.is_empty() => pages::patient::page(self, &url_decode(id)).await,
            ("alerts", "") => pages::alerts::page(self).await,
            ("home", "") => pages::home::page(self).await,
            ("day", "") => pages::day::page(self).await,
            ("population", "") => pages::population::page(self).await,
            ("query", "") => pages::query::page(self).await,
            ("sql", "") => pages::sql::page(self).await,
            ("sources", "") => pages::sources::page(self).await,
            ("sources", item) => pages::quarantine::page(self, &url_decode(item)).await,
            ("receivers", "") => pages::receivers::page(self).await,
            ("nodes", "") => pages::nodes::page(self).await,
            ("shards", "") => pages::shards::page(self).await,
            ("runbook", name) => pages::runbook::page(name),
            ("unpaid", "") => pages::unpaid::page(self).await,
            ("corrections", "") => pages::corrections::page(self).await,
            ("audit", "") => pages::audit::page(self).await,
            // Static pages subscribe to this URL so that only their session is monitored.
            ("session", "") => Ok(pages::keys::page()),
            ("keys", "") => Ok(pages::keys::page()),
            ("settings", "") => pages::settings::page(self).await,
            ("find", "") => pages::find::page(self).await,
            _ => Err(ApiFailure::new(404, "Page not found")),
        }
    }
}

/// Handles `GET` requests for all pages.
pub(crate) async fn serve_page(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let address = request.uri().path_and_query().map_or("/console/", |whole| whole.as_str());
    let origin = crate::shell::origin(request.extensions());
    let Some(visit) = Visit::of(&shell, request.headers(), origin, address).await else {
        return redirect_to_sign_in(address);
    };
    let visit = visit.with_permissions().await;
    let (status, page) = match visit.page().await {
        Ok(page) => (200, page),
        Err(error) if error.is_unauthenticated() => return redirect_to_sign_in(address),
        Err(error) if visit.path.starts_with("patient/") && visit.session.is_some() => {
            (error.status, break_glass_page(&visit, &error))
        }
        Err(error) => (error.status, error_page(&visit, &error)),
    };
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
    let renewed = match &visit.session {
        Some(session) if !is_automatic_reload(request.headers()) => {
            session.renew_if_due(&visit.api, &visit.shell.settings).await
        }
        Some(_) | None => None,
    };
    let until = renewed.as_ref().map(|(_, until)| *until);
    let Some(frame) = PageFrame::of(&visit, until).await else {
        return redirect_to_sign_in(address);
    };
    let mut response =
        (status, Html(render_with_frame(&visit, &page, &frame).into_string())).into_response();
    if let Some((kept, _)) = renewed {
        response.headers_mut().append(header::SET_COOKIE, kept);
    }
    if visit.notice.is_some() {
        with_cookie(response, ActionNotice::clearing_cookie())
    } else {
        response
    }
}

fn error_page(visit: &Visit, error: &ApiFailure) -> Page {
    let others = if error.is_denied() {
        other_purposes(visit)
    } else {
        html! {}
    };
    let main = html! { section.panel { (error_state("This page", error)) (others) } };
    let title = if error.is_denied() { "Access denied" } else { "Error" };
    Page { title: title.to_owned(), above: None, at: "", main, follows: UpdateTrigger::Nothing }
}

/// Offers the other purposes of use that may allow access to the page.
fn other_purposes(visit: &Visit) -> Markup {
    let others = crate::frame::allowed_purposes(&visit.path, &visit.mine);
    html! {
        @if !others.is_empty() {
            form."pad line" method="post" action="/console/purpose" {
                (visit.csrf_field())
                input type="hidden" name="to" value=(visit.address());
                "Open with another purpose of use: "
                @for (code, words) in others {
                    button.btn name="purpose" value=(code) { (words) }
                }
            }
        }
    }
}

/// Renders the break-glass page for a record that cannot be opened. It is the same whether or not
/// the record exists.
fn break_glass_page(visit: &Visit, error: &ApiFailure) -> Page {
    if !matches!(error.status, 403 | 404) {
        return error_page(visit, error);
    }
    let main = html! {
        section.panel {
            div.blank {
                (crate::parts::sign("lock"))
                b { "You may not open this record" }
                span { "In an emergency, you can get access for one hour by giving a reason." }
            }
            form."pad stack" method="post" action="/console/emergency" {
                (visit.csrf_field())
                input type="hidden" name="to" value=(visit.address());
                label { "Reason (will be reviewed by another user)"
                    input name="reason" required maxlength="120";
                }
                div.line {
                    button."btn risky" { (crate::parts::sign("key")) "Break the glass (1 hour)" }
                    a."btn bare" href="/console/" { "Cancel" }
                }
            }
        }
    };
    let (title, follows) = ("Access denied".to_owned(), UpdateTrigger::Nothing);
    Page { title, above: None, at: "wards", main, follows }
}
