//! The list of keyboard shortcuts. The page does not need JavaScript.

use maud::{Markup, html};

use crate::frame::{Page, UpdateTrigger};
use crate::parts::panel;

const EVERYWHERE: [(&[&str], &str); 6] = [
    (&["/"], "Search; Esc leaves the field"),
    (&["J", "↓"], "Next row"),
    (&["K", "↑"], "Previous row"),
    (&["Enter"], "Open the selected row"),
    (&["A"], "Go to the Acknowledge button"),
    (&["?"], "Show this list"),
];
const AFTER_G: [(&str, &str, &str); 11] = [
    ("O", "Overview", ""),
    ("W", "Wards", "wards"),
    ("A", "Alerts", "alerts"),
    ("D", "Patient flow", "day"),
    ("P", "Population", "population"),
    ("Q", "Query", "query"),
    ("L", "SQL", "sql"),
    ("S", "Sources", "sources"),
    ("N", "Nodes", "nodes"),
    ("H", "Shards", "shards"),
    ("U", "Audit", "audit"),
];

pub(crate) fn page() -> Page {
    let key = |key: &str| html! { kbd { (key) } " " };
    let main = html! {
        div."cols even" {
            (panel("On every page", html! {}, table(&html! {
                @for (keys, what) in EVERYWHERE {
                    tr { th scope="row" { @for one in keys { (key(one)) } } td { (what) } }
                }
            })))
            (panel("G, then", html! {}, table(&html! {
                @for (one, title, path) in AFTER_G {
                    tr {
                        th scope="row" { (key("G")) (key(one)) }
                        td { a href={ "/console/" (path) } { (title) } }
                    }
                }
            })))
        }
        p."small soft" {
            "Letter shortcuts are inactive while a field has focus. You can turn them off in "
            a href="/console/settings#page" { "Settings" }
            ". Irreversible actions have no shortcut."
        }
    };
    let (title, follows) = ("Keyboard shortcuts".to_owned(), UpdateTrigger::Nothing);
    Page { title, above: None, at: "", main, follows }
}

fn table(rows: &Markup) -> Markup {
    html! { table { tbody { (rows) } } }
}
