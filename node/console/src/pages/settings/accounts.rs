//! User and system accounts: the list, the actions for a selected account and the form for a new
//! account.

use maud::{Markup, html};
use schema_api::account::{Account, AccountList};

use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::parts::{empty_state, error_state, panel, scroll, sign, tag};
use crate::visit::Visit;
use crate::words::{capitalised, count};

/// Formats an account's roles for display.
fn roles(account: &Account) -> String {
    capitalised(&account.roles.join(", ").replace('-', " "))
}

pub(super) fn panels(visit: &Visit, found: Result<AccountList, ApiFailure>) -> Markup {
    let title = "Accounts";
    let list = match found {
        Err(error) => return panel(title, html! {}, error_state(title, &error)),
        Ok(list) if !list.asks => {
            let why = "This is a development node and does not authenticate users.";
            return html! {
                (panel(title, html! {}, empty_state("info", "Authentication is disabled", why)))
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
                            th scope="col" { "Facilities" } th scope="col" { "Authentication \
                                method" }
                            th scope="col" { "Status" }
                        } }
                        tbody { @for account in &list.accounts { (row(visit, account, chosen)) } }
                    }
                }))
                footer {
                    @if list.next.is_some() { "Showing the first 100. " }
                    "Users of an identity provider are managed there and are not listed here."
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
                @if account.facilities.is_empty() { "All" }
                @else { (account.facilities.join(", ")) }
            }
            td.soft { (proof) }
            td {
                @if account.locked { (tag("warn", "lock", "Locked")) }
                @else { (tag("calm", "ok", "Active")) }
            }
        }
    }
}

/// Renders the actions for an account, each as a separate form.
fn actions(visit: &Visit, account: &Account) -> Markup {
    let step = |what: &str, word: &str, question: &str| {
        html! {
            form method="post" action={ "/console/do/" (what) }
                data-ask=[(!question.is_empty()).then_some(question)] {
                (visit.csrf_field())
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
                    (step("unlock-account", "Unlock", ""))
                } @else {
                    (step("lock-account", "Lock", "The user's sessions will end within two \
                        seconds."))
                }
                @if account.proof != "certificate" && !account.locked {
                    (step("end-sessions", "End all \
                        sessions", "The user will have to sign in again."))
                }
                @if account.proof == "password" && !account.locked {
                    (step("renew-factor", "Reset second factor",
                        "The current second factor will stop working and the user's sessions will \
                         end."))
                }
                @if !account.in_file && account.proof != "provider" {
                    (step("remove-account", "Remove", "The account will be removed and can no \
                        longer be used to sign in."))
                }
            }
            footer {
                @if account.in_file {
                    "This account is defined in the directory file. Edit that file to change its \
                     roles "
                    "or remove it. "
                }
                a href={ "/console/audit?user=" (url_encode(&account.name)) } {
                    "View audit records"
                }
            }
        }))
    }
}

fn new(visit: &Visit, known: &[String]) -> Markup {
    html! {
        (panel("Add an account", html! {}, html! {
            form."pad stack" method="post" action="/console/do/add-account" autocomplete="off" {
                (visit.csrf_field())
                input type="hidden" name="to" value=(visit.without(&["account"]));
                label { "Name (shown in the audit log)"
                    input name="name" required maxlength="64" pattern="[^#\\s]+"
                        autocapitalize="none" spellcheck="false";
                }
                label { "Initial password, at least 12 characters"
                    input name="password" type="password" minlength="12" maxlength="1000"
                        autocomplete="new-password";
                }
                p."small soft" {
                    "Leave the password empty for a system that authenticates with a certificate \
                     in this name."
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
                label { "Facilities (leave empty for all)"
                    input name="facilities" maxlength="500" placeholder="NORTH, SOUTH";
                }
                div.line { button."btn main" { (sign("key")) "Add" } }
            }
        }))
    }
}
