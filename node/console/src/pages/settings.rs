//! The settings page. Site-wide settings: accounts, policies, organisations and potential
//! duplicates. Personal settings: the user's own password and display preferences.

mod accounts;
mod duplicates;
mod own;
pub(crate) mod policies;

use maud::{Markup, html};
use schema_api::account::{AccountList, Me};
use schema_api::cluster::{PolicyList, TenantList};
use schema_api::duplicate::DuplicateList;

use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{empty_state, error_state, outcome, panel, part, tag};
use crate::visit::Visit;

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let may = |desk: &str| {
        let mut desks = visit.mine.iter().flat_map(|one| &one.desks);
        desks.any(|one| one == desk)
    };
    let accounts = async {
        let found = visit.api.get::<AccountList>("/api/v1/accounts?limit=100").await;
        let class = if found.as_ref().is_ok_and(|list| list.asks) { "cols" } else { "stack" };
        html! { div class=(class) id="accounts" { (accounts::panels(visit, found)) } }
    };
    let rules = async {
        let (stored, tenants) = tokio::join!(
            visit.api.get::<PolicyList>("/api/v1/policies"),
            visit.api.get::<TenantList>("/api/v1/tenants"),
        );
        html! {
            div."cols even" id="policies" {
                (policies::policies_panel(visit, stored))
                (panel("Organisations", html! {}, match &tenants {
                    Ok(list) => organisations(visit, list),
                    Err(error) if error.code == NO_CLUSTER => standalone_notice("Single \
                        organisation"),
                    Err(error) => error_state("Organisations", error),
                }))
            }
        }
    };
    let pairs = async {
        let path = "/api/v1/patients/duplicates?limit=20";
        duplicates::duplicates_panel(visit, visit.api.get::<DuplicateList>(path).await).await
    };
    let me = visit.api.get::<Me>("/api/v1/me").await?;
    let main = html! {
        (outcome(visit))
        @if may("accounts") { (accounts.await) }
        @if may("policies") || may("tenants") { (rules.await) }
        @if may("patients") { (part("duplicates", pairs.await)) }
        div."cols even" {
            @if me.has_password { (own::panels(visit)) }
            (preferences_panel())
            @if may("sources") {
                (panel("Sources", html! {}, html! {
                    div."pad stack" {
                        p.soft { "Interface settings and rejected messages for each source \
                            system." }
                        div.line { a.btn href="/console/sources" { "View sources" } }
                    }
                }))
            }
        }
    };
    let (title, follows) = ("Settings".to_owned(), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "key", main, follows })
}

/// The error code returned by a node that is not in a cluster.
const NO_CLUSTER: &str = "MED-NODE-014";

/// Renders the notice for a node that is not in a cluster.
fn standalone_notice(title: &str) -> Markup {
    empty_state("info", title, "This node is not in a cluster, so its configuration file applies.")
}

fn preferences_panel() -> Markup {
    panel(
        "Preferences",
        html! {},
        html! {
            div."pad stack" id="page" {
                label { "Theme"
                    select data-theme-choice {
                        option value="" { "System default" }
                        option value="light" { "Light" }
                        option value="dark" { "Dark" }
                    }
                }
                label.line {
                    input type="checkbox" data-keys-choice checked;
                    span { "Enable letter shortcuts (" a href="/console/keys" { "view list" } ")" }
                }
            }
        },
    )
}

fn organisations(visit: &Visit, list: &TenantList) -> Markup {
    let standings = [("active", "Active"), ("suspended", "Suspended"), ("closed", "Closed")];
    html! {
        @if list.tenants.is_empty() {
            (empty_state("wards", "Single \
                organisation", "Only the site's own organisation exists."))
        }
        table { tbody { @for tenant in &list.tenants {
            tr {
                th scope="row" { bdi { (tenant.tenant) } }
                td {
                    @if tenant.standing == "active" { (tag("calm", "ok", "Active")) }
                    @else if tenant.standing == "closed" { (tag("crit", "off", "Closed")) }
                    @else { (tag("warn", "off", "Suspended")) }
                }
                td.num {
                    form."line tight" method="post" action="/console/do/put-tenant"
                        data-ask="Users of a suspended or closed organisation lose access \
                            immediately." {
                        (visit.csrf_field())
                        input type="hidden" name="to" value=(visit.address());
                        input type="hidden" name="name" value=(tenant.tenant);
                        select name="standing" aria-label={ "Status of " (tenant.tenant) } {
                            @for (code, words) in standings {
                                option value=(code) selected[code == tenant.standing] { (words) }
                            }
                        }
                        button.btn { "Save" }
                    }
                }
            }
        } } }
        form."pad line" method="post" action="/console/do/put-tenant" {
            (visit.csrf_field())
            input type="hidden" name="to" value=(visit.address());
            input type="hidden" name="standing" value="active";
            label { "New organisation" input name="name" required maxlength="64"; }
            button.btn { "Add organisation" }
        }
    }
}
