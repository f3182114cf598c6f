//! The layout shared by all pages: navigation, purpose of use and the live-update indicator.

use axum::response::{Html, IntoResponse, Redirect, Response};
use chrono::{DateTime, Utc};
use maud::{DOCTYPE, Markup, html};
use schema_api::account::{Me, MyPurpose, Waiting};

use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::assets::address;
use crate::parts::{ICON_SPRITE, part, sign};
use crate::session::PURPOSES;
use crate::visit::Visit;
use crate::words::{capitalised, grouped, instant};

/// A page before the layout is applied.
pub(crate) struct Page {
    /// The page title.
    pub(crate) title: String,
    /// The name and URL of the parent page.
    pub(crate) above: Option<(&'static str, &'static str)>,
    /// The navigation entry that the page belongs to.
    pub(crate) at: &'static str,
    /// The content.
    pub(crate) main: Markup,
    /// The changes that trigger a refresh.
    pub(crate) follows: UpdateTrigger,
}

/// The value of `Page::at` for a ward's wall display, which is rendered without navigation.
pub(crate) const WALL: &str = "wall";

/// The live-update URL of a static page, for which only the session is monitored.
const SESSION_ONLY: &str = "/console/session";

/// The changes that cause a page to be refreshed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UpdateTrigger {
    /// A change to any patient, because the patient may need to be added to the page.
    Everybody,
    /// A change to a patient who is shown on the page.
    Patients,
    /// The platform status, polled every few seconds.
    Platform,
    /// The page is static.
    Nothing,
}

struct MenuEntry {
    name: &'static str,
    address: &'static str,
    title: &'static str,
    /// The entry is shown to users who may access any of these work areas (groups of API endpoints,
    /// such as `alerts`), or to all users if the list is empty.
    desks: &'static [&'static str],
}

const fn entry(
    name: &'static str,
    address: &'static str,
    title: &'static str,
    desks: &'static [&'static str],
) -> MenuEntry {
    MenuEntry { name, address, title, desks }
}

const ENTRIES: [(&str, &[MenuEntry]); 4] = [
    ("", &[entry("overview", "/console/", "Overview", &[])]),
    (
        "Care",
        &[
            entry("wards", "/console/wards", "Wards", &["facilities", "patients"]),
            entry("alerts", "/console/alerts", "Alerts", &["alerts"]),
            entry("home", "/console/home", "Remote monitoring", &["alerts"]),
            entry("day", "/console/day", "Patient flow", &["history"]),
            entry("population", "/console/population", "Population", &["query"]),
            entry("query", "/console/query", "Query", &["query"]),
            entry("sql", "/console/sql", "SQL", &["history"]),
        ],
    ),
    (
        "Platform",
        &[
            entry("sources", "/console/sources", "Sources", &["sources", "quarantine"]),
            entry("receivers", "/console/receivers", "Destinations", &["sources"]),
            entry("nodes", "/console/nodes", "Nodes", &["cluster"]),
            entry("shards", "/console/shards", "Shards", &["cluster"]),
        ],
    ),
    (
        "Administration",
        &[
            entry("unpaid", "/console/unpaid", "Accounts receivable", &["patients"]),
            entry("history", "/console/corrections", "Corrections", &["patients"]),
            entry("audit", "/console/audit", "Audit", &["audit"]),
            entry("key", "/console/settings", "Settings", &[]),
        ],
    ),
];

impl MenuEntry {
    fn is_allowed_for(&self, purpose: &MyPurpose) -> bool {
        self.desks.is_empty()
            || self.desks.iter().any(|desk| purpose.desks.iter().any(|one| one == desk))
    }
}

/// Returns the purposes of use under which the user may open a page.
pub(crate) fn allowed_purposes(
    path: &str,
    mine: &[MyPurpose],
) -> Vec<(&'static str, &'static str)> {
    let first = path.split('/').next().unwrap_or_default();
    let all = ENTRIES.iter().flat_map(|(_, entries)| *entries);
    let Some(entry) = all.into_iter().find(|entry| entry.address == format!("/console/{first}"))
    else {
        return Vec::new();
    };
    let may = |code: &str| mine.iter().any(|one| one.purpose == code && entry.is_allowed_for(one));
    PURPOSES.into_iter().filter(|(code, _)| may(code)).collect()
}

/// The data shown in the layout: the current user and the counts of their pending work.
pub(crate) struct PageFrame {
    me: Option<Me>,
    purposes: Vec<MyPurpose>,
    waiting: Option<Waiting>,
    /// When the session expires if idle, in seconds since the Unix epoch.
    until: Option<i64>,
}

impl PageFrame {
    /// Fetches the layout data from the node. `renewed` is the new expiry of a session that was
    /// just renewed. Returns `None` if the user is no longer signed in.
    pub(crate) async fn of(visit: &Visit, renewed: Option<i64>) -> Option<Self> {
        let (me, waiting) = tokio::join!(
            visit.api.get::<Me>("/api/v1/me"),
            visit.api.get::<Waiting>("/api/v1/waiting"),
        );
        if me.as_ref().is_err_and(ApiFailure::is_unauthenticated) {
            return None;
        }
        let (me, waiting) = (me.ok(), waiting.ok());
        let idle_until = me.as_ref().and_then(|me| instant(me.idle_until.as_ref()?));
        let until = renewed.or_else(|| idle_until.map(|at| at.timestamp()));
        Some(Self { me, purposes: visit.mine.clone(), waiting, until })
    }

    fn shows_entry(&self, entry: &MenuEntry) -> bool {
        entry.desks.is_empty() || self.purposes.iter().any(|purpose| entry.is_allowed_for(purpose))
    }

    fn ends_at(&self) -> Option<DateTime<Utc>> {
        self.me.as_ref().and_then(|me| instant(me.ends_at.as_ref()?))
    }
}

/// Renders the navigation counts as live-updated fragments.
pub(crate) async fn live_counts(visit: &Visit) -> String {
    let waiting = visit.api.get::<Waiting>("/api/v1/waiting").await.ok();
    let counts = counts(waiting.as_ref()).into_iter().map(|(_, count)| count);
    counts.chain([stalled_feeds(waiting.as_ref())]).map(Markup::into_string).collect()
}

/// Renders the warning shown on every page while a feed is stalled, because values may be missing
/// from any chart.
fn stalled_feeds(waiting: Option<&Waiting>) -> Markup {
    let content = html! {
        @for stalled in waiting.iter().flat_map(|waiting| &waiting.stalled_feeds) {
            div."note crit" role="alert" {
                (sign("warn"))
                div {
                    b { "Feed stalled: " bdi { (stalled.feed) } ". " } "Recent data may be missing."
                    @if let Some(reason) = &stalled.reason { " MED-NODE-018: " (reason) }
                }
            }
        }
    };
    part("stalled-feeds", content)
}

/// Renders the count badges of the navigation entries. They are updated with the page.
fn counts(waiting: Option<&Waiting>) -> [(&'static str, Markup); 3] {
    let count = |name, count: Option<u64>, (class, words): (&str, &str)| {
        let shown = count.filter(|count| *count > 0);
        let id = format!("count-{name}");
        let content = html! {
            @if let Some(count) = shown {
                span class={ "count " (class) } { (grouped(count)) span.vh { " " (words) } }
            }
        };
        (name, part(&id, content))
    };
    [
        count("alerts", waiting.and_then(|one| one.alerts), ("hot", "unacknowledged")),
        count("sources", waiting.and_then(|one| one.quarantined), ("hot", "messages rejected")),
        count("audit", waiting.and_then(|one| one.emergencies), ("", "awaiting review")),
    ]
}

/// Renders the Medulla logo.
pub(crate) fn logo() -> Markup {
    html! {
        svg viewBox="0 0 28 28" aria-hidden="true" {
            g.mark {
                path d="M14 4.5a9.5 9.5 0 0 1 8.6 5.5" {}
                path d="M23.5 13.5a9.5 9.5 0 0 1-5.3 9" {}
                path d="M14.5 23.5a9.5 9.5 0 0 1-8.7-5" {}
                path d="M4.5 14.5a9.5 9.5 0 0 1 6-9.3" {}
            }
            circle.fk cx="14" cy="14" r="3" {}
        }
    }
}

/// Renders the `head` element of every page.
pub(crate) fn head(title: &str, site: &str) -> Markup {
    html! {
        head {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            title { (title) " – " (site) " – Medulla" }
            link rel="icon" href=(address("icon.svg")) type="image/svg+xml";
            link rel="stylesheet" href=(address("console.css"));
            script src=(address("console.js")) defer {}
        }
    }
}

/// Renders a page inside the layout.
pub(crate) fn render_with_frame(visit: &Visit, page: &Page, frame: &PageFrame) -> Markup {
    let site = &visit.shell.settings.site;
    // Static pages are also monitored, so that they are cleared when the session ends.
    let live = match page.follows {
        UpdateTrigger::Everybody | UpdateTrigger::Patients | UpdateTrigger::Platform => {
            Some(visit.address())
        }
        UpdateTrigger::Nothing => visit.session.is_some().then(|| SESSION_ONLY.to_owned()),
    };
    let until = frame.until.filter(|_| visit.session.is_some());
    let is_last =
        until.is_some_and(|until| frame.ends_at().is_some_and(|end| end.timestamp() <= until));
    html! {
        (DOCTYPE)
        html lang="en-GB" {
            (head(&page.title, site))
            body data-live=[live]
                data-view=[(page.follows != UpdateTrigger::Nothing)
                    .then(|| visit.shell.views.register_page(visit))]
                data-now=(visit.now.at.timestamp_millis())
                data-ends=[until.map(|until| until * 1_000)] data-last[is_last] {
                (ICON_SPRITE)
                @if page.at == WALL {
                    (stalled_feeds(frame.waiting.as_ref()))
                    main.wall id="main" { (page.main) }
                } @else {
                    a.skip href="#main" { "Skip to content" }
                    (navigation(visit, page.at, frame))
                    div {
                        (top_bar(visit, page, frame))
                        (stalled_feeds(frame.waiting.as_ref()))
                        main id="main" { (page.main) }
                    }
                }
            }
        }
    }
}

fn navigation(visit: &Visit, at: &str, frame: &PageFrame) -> Markup {
    let counts = counts(frame.waiting.as_ref());
    html! {
        nav.side aria-label="Console" {
            a.brand href="/console/" {
                (logo())
                span { "Medulla " small { (visit.shell.settings.site) } }
            }
            @for (group, entries) in &ENTRIES {
                @let mine: Vec<&MenuEntry> =
                    entries.iter().filter(|entry| frame.shows_entry(entry)).collect();
                @if !group.is_empty() && !mine.is_empty() { h2 { (group) } }
                @for MenuEntry { name, address, title, .. } in mine {
                    a href=(address) aria-current=[(*name == at).then_some("page")] {
                        (sign(name)) (title)
                        @for (_, count) in counts.iter().filter(|(of, _)| of == name) { (count) }
                    }
                }
            }
            (user_panel(visit, frame))
        }
    }
}

fn user_panel(visit: &Visit, frame: &PageFrame) -> Markup {
    let Some(session) = &visit.session else {
        return html! {
            div.me {
                b { "Not signed in" } span { "Development node" }
                br; a href="/console/keys" { "Keyboard shortcuts" }
            }
        };
    };
    let roles = frame.me.as_ref().map(|me| me.roles.join(", ").replace('-', " "));
    let is_emergency = frame.me.as_ref().is_some_and(|me| me.emergency);
    html! {
        div.me {
            b { bdi { (session.name) } }
            @if let Some(roles) = roles.filter(|roles| !roles.is_empty()) {
                span { (capitalised(&roles)) }
            }
            @if is_emergency { br; span.warn { "Emergency access" } }
            @if let Some(end) = frame.ends_at() {
                br; span { "Session ends " (visit.now.clock(end)) }
            }
            form.line method="post" action="/console/sign-out" {
                (visit.csrf_field())
                button.btn.bare { "Sign out" }
                a href="/console/keys" { "Keyboard shortcuts" }
            }
        }
    }
}

fn top_bar(visit: &Visit, page: &Page, frame: &PageFrame) -> Markup {
    let may = |code: &str| frame.purposes.iter().any(|mine| mine.purpose == code);
    let offered = PURPOSES.iter().filter(|(code, _)| *code == visit.api.purpose || may(code));
    html! {
        header.top {
            h1 {
                @if let Some((name, address)) = page.above { a href=(address) { (name) " / " } }
                (page.title)
            }
            form.find role="search" action="/console/find" {
                (sign("search"))
                input type="search" name="q" aria-label="Find a patient by name or number"
                    placeholder="Name or number" maxlength="200";
                kbd { "/" }
            }
            form.for method="post" action="/console/purpose"
                title="Purpose of use. Recorded in the audit log." {
                (visit.csrf_field())
                input type="hidden" name="to" value=(visit.address());
                span.wide { "Purpose" }
                select name="purpose" aria-label="Purpose of use, recorded in the audit \
                    log" data-send {
                    @for (code, words) in offered {
                        option value=(code) selected[*code == visit.api.purpose] { (words) }
                    }
                }
                noscript { button.btn { "Change" } }
            }
            span.live role="status" {
                i {}
                span { "Live" }
                " "
                time.wide { (visit.now.at.with_timezone(&visit.now.zone).format("%H:%M:%S")) }
            }
        }
    }
}

/// Renders a page as the response to a form submission. The page has no URL of its own.
pub(crate) async fn respond_with_page(visit: Visit, page: &Page) -> Response {
    let visit = visit.with_permissions().await;
    match PageFrame::of(&visit, None).await {
        Some(frame) => Html(render_with_frame(&visit, page, &frame).into_string()).into_response(),
        None => redirect_to_sign_in("/console/"),
    }
}

/// Redirects to the sign-in page, which then returns the user to `address`.
pub(crate) fn redirect_to_sign_in(address: &str) -> Response {
    Redirect::to(&format!("/console/sign-in?to={}", url_encode(address))).into_response()
}
