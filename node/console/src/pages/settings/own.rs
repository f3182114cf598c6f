//! Forms for changing the user's own password and second factor. Either change requires the current
//! password and a code from the current second factor.

use maud::{Markup, html};

use crate::parts::panel;
use crate::visit::Visit;

fn credential_fields() -> Markup {
    html! {
        label { "Current password"
            input name="password" type="password" required maxlength="1000"
                autocomplete="current-password";
        }
        label { "Six-digit code from your authenticator"
            input name="code" inputmode="numeric" required autocomplete="one-time-code"
                maxlength="7" pattern="[0-9]{3} ?[0-9]{3}";
        }
    }
}

pub(super) fn panels(visit: &Visit) -> Markup {
    let step = |what: &str, word: &str, more: Markup| {
        html! {
            form."pad stack" method="post" action={ "/console/do/" (what) } {
                (visit.csrf_field())
                input type="hidden" name="to" value=(visit.address());
                (credential_fields())
                (more)
                div.line { button.btn { (word) } }
            }
        }
    };
    html! {
        (panel("Your password", html! {}, step("own-password", "Change password", html! {
            label { "New password, at least 12 characters"
                input name="new" type="password" required minlength="12" maxlength="1000"
                    autocomplete="new-password";
            }
        })))
        (panel("Your second factor", html! {}, step("own-factor", "Reset second factor", html! {
            p."small soft" { "The current second factor will stop working. The new one is shown \
                only once." }
        })))
    }
}
