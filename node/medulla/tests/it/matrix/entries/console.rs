//! Entries for the console. A page whose entry has no positive control (`Control`) must not contain
//! any marker.

use super::imaging::OPEN_STUDY;
use crate::matrix::entry::{Entry, Interface, Source, entry};
use crate::matrix::markers::Kind::{Image, Key, Name, Secret, Unfiled};

fn get(route: &str) -> Entry {
    entry(Interface::Console, &format!("GET {route}"))
}

fn page(address: &str) -> Entry {
    get("/console/{*page}").at(&format!("/console/{address}"))
}

pub(super) fn form(route: &str, fields: &str) -> Entry {
    let entry = entry(Interface::Console, &format!("POST {route}"));
    entry.form().body(&format!("proof=<proof>&{fields}"))
}

pub(super) fn entries() -> Vec<Entry> {
    [pages(), others()].concat()
}

fn pages() -> Vec<Entry> {
    vec![
        get("/console/").reads(Source::Alerts).shows(Name),
        page("wards?facility=NORTH&ward=W1").shows(Name),
        page("wall?facility=NORTH&ward=W1"),
        page("patient/<key>").shows(Secret),
        page("alerts").reads(Source::Alerts).shows(Name),
        page("home"),
        page("day"),
        page("population"),
        page("query?q=in_hospital").shows(Key),
        page("sql?q=select+family+from+patient").shows(Name),
        page("find?q=Ines").shows(Name),
        page("unpaid").shows(Name),
        page("corrections?patient=<key>").shows(Name),
        page("audit?user=inspector").reads(Source::AuditLog).shows(Key),
        page("sources"),
        page("sources/<item>?show=repair").reads(Source::Quarantine).shows(Unfiled),
        page("receivers"),
        page("nodes"),
        page("shards"),
        page("runbook/lose-a-node"),
        page("session"),
        page("keys"),
        page("settings").shows(Name),
    ]
}

fn others() -> Vec<Entry> {
    let no_provider = "the node has no identity provider for logins";
    let action = |what: &str, fields: &str| {
        form("/console/do/{what}", fields).at(&format!("/console/do/{what}"))
    };
    vec![
        get("/"),
        get("/console"),
        get("/console/assets/{name}").at("/console/assets/console.css"),
        get("/console/sign-in"),
        form("/console/sign-in", "name=<caller>").never_succeeds("each session has used its code"),
        get("/console/sign-in/provider").never_succeeds(no_provider),
        get("/console/signed-in").never_succeeds(no_provider),
        get("/console/launch").query("app=app&patient=<key>"),
        get("/console/authorize").query("request=<request>&patient=<key>").shows(Name),
        form("/console/authorize", "request=<request>&decision=deny"),
        get("/console/apps"),
        form("/console/apps", "id=none"),
        form("/console/stay", ""),
        form("/console/purpose", "purpose=TREAT"),
        form("/console/keep", "name=mine&q=in_hospital&to=/console/query"),
        form("/console/policy", "name=trial&text="),
        form("/console/try", "text=MSH"),
        get("/console/audit.csv").query("user=inspector").reads(Source::AuditLog).shows(Key),
        get("/console/image").query("study=<study>").implies(Image).audited_earlier(OPEN_STUDY),
        form("/console/export", "q=in_hospital&names=1").shows(Name),
        form("/console/sql.csv", "q=select+family+from+patient").shows(Name),
        get("/console/live")
            .query("at=/console/alerts")
            .reads(Source::Alerts)
            .until(&["event: "])
            .shows(Name),
        // Each action is one request to the typed API with the caller's token.
        action("take-alert", "patient=<key>&alert=critical-potassium-1").writes_to("retired"),
        form("/console/emergency", "reason=a+drill").writes(),
    ]
}
