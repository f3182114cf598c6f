//! Accounts of people and systems: who there is, one of them with what can be done, and a new one.

use maud::{Markup, html};
use schema_api::account::{Account, AccountList};

use crate::api::ApiFailure;
use crate::parts::{blank, failed, panel, scroll, sign, tag};
use crate::visit::Visit;
use crate::words::{capitalised, count};

/// Roles as words.
fn roles(account: &Account) -> String {
    capitalised(&account.roles.join(", ").replace('-', " "))
}

pub(super) fn panels(visit: &Visit, found: Result<AccountList, ApiFailure>) -> Markup {
    let title = "Accounts";
    let list = match found {
        Err(trouble) => return panel(title, html! {}, failed(title, &trouble)),
        Ok(list) if !list.asks => {
            let why = "This node is for development: it asks nobody who they are.";
            return html! {
                (panel(title, html! {}, blank("info", "Nobody signs in here", why)))
            };
        }
        Ok(list) => list,
    };
    let chosen = visit.parameter("account");
    let one = list.accounts.iter().find(|account| Some(account.name.as_str()) == chosen);
    html! {
        (panel(title, html! { span.dim { (count(list.accounts.len(), "account", "accounts")) } },
            html! {
                (scroll("Accounts", html! {
                    table {
                        thead { tr {
                            th scope="col" { "Name" } th scope="col" { "Roles" }
                            th scope="col" { "Works at" } th scope="col" { "Proves it by" }
                            th scope="col" { "State" }
                        } }
                        tbody { @for account in &list.accounts { (row(visit, account, chosen)) } }
                    }
                }))
                footer {
                    @if list.next.is_some() { "The first 100. " }
                    "People of an identity provider are known there and not listed here."
                }
            }))
        div.stack {
            @if let Some(account) = one { (actions(visit, account)) }
            (new(visit, &list.roles))
        }
    }
}

fn row(visit: &Visit, account: &Account, chosen: Option<&str>) -> Markup {
    let proof = match account.proof.as_str() {
        "password" => "Password and code",
        "certificate" => "Certificate",
        "signature" => "Signature",
        "provider" => "Identity provider",
        other => other,
    };
    html! {
        tr.on[chosen == Some(&account.name)] {
            th scope="row" {
                a href={ (visit.with("account", &account.name)) "#accounts" } {
                    bdi { (account.name) }
                }
            }
            td { (roles(account)) }
            td.soft {
                @if account.facilities.is_empty() { "Everywhere" }
                @else { (account.facilities.join(", ")) }
            }
            td.soft { (proof) }
            td {
                @if account.locked { (tag("warn", "lock", "Locked out")) }
                @else { (tag("calm", "ok", "Let in")) }
            }
        }
    }
}

/// What can be done with an account, each a form of its own.
fn actions(visit: &Visit, account: &Account) -> Markup {
    let step = |what: &str, word: &str, question: &str| {
        html! {
            form method="post" action={ "/console/do/" (what) }
                data-ask=[(!question.is_empty()).then_some(question)] {
                (visit.proof())
                input type="hidden" name="to" value=(visit.address());
                input type="hidden" name="name" value=(account.name);
                button.btn { (word) }
            }
        }
    };
    html! {
        (panel(&account.name, html! {}, html! {
            div."pad line" {
                @if account.locked {
                    (step("unlock-account", "Let in again", ""))
                } @else {
                    (step("lock-account", "Lock out", "Their sessions end within two seconds."))
                }
                @if account.proof != "certificate" && !account.locked {
                    (step("end-sessions", "End all sessions", "They have to sign in again."))
                }
                @if account.proof == "password" && !account.locked {
                    (step("renew-factor", "New second factor",
                        "The old one counts no more, and their sessions end."))
                }
                @if !account.in_file && account.proof != "provider" {
                    (step("remove-account", "Remove", "Nobody has this name from then on."))
                }
            }
            footer {
                @if account.in_file {
                    "The directory's file has this account: roles are changed there, and there it "
                    "is taken out. "
                }
                a href={ "/console/audit?user=" (crate::address::encoded(&account.name)) } {
                    "What they did"
                }
            }
        }))
    }
}

fn new(visit: &Visit, known: &[String]) -> Markup {
    html! {
        (panel("Add an account", html! {}, html! {
            form."pad stack" method="post" action="/console/do/add-account" autocomplete="off" {
                (visit.proof())
                input type="hidden" name="to" value=(visit.without(&["account"]));
                label { "Name, which the audit trail shows"
                    input name="name" required maxlength="64" pattern="[^#\\s]+"
                        autocapitalize="none" spellcheck="false";
                }
                label { "First password, at least 12 characters"
                    input name="password" type="password" minlength="12" maxlength="1000"
                        autocomplete="new-password";
                }
                p."small soft" {
                    "Without a password it is a system that shows a certificate with this name."
                }
                fieldset {
                    legend { "Roles" }
                    @for role in known {
                        label.line {
                            input type="checkbox" name="role" value=(role);
                            (capitalised(&role.replace('-', " ")))
                        }
                    }
                }
                label { "Works at these facilities; nothing: everywhere"
                    input name="facilities" maxlength="500" placeholder="NORTH, SOUTH";
                }
                div.line { button."btn main" { (sign("key")) "Add" } }
            }
        }))
    }
}
