//! Enumerates from the code everything that a caller can request, and compares it with the entries.
//! Dispatch by `match` has no run-time table, so those items are parsed from the source text.

use std::collections::{BTreeMap, BTreeSet};

use node_gateway::receipt::Content;

use super::entry::{Control, Entry, Interface};
use super::http::Client;
use super::rpc;

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
const RPC_SCHEMA: &str = include_str!("../../../../../schema/wire/schema/rpc.capnp");
const CONSOLE_PAGES: &str = include_str!("../../../../console/src/routes.rs");
const DIMSE_DISPATCH: &str = include_str!("../../../../imaging/src/dimse/dispatch.rs");
const DIMSE_COMMANDS: &str = include_str!("../../../../imaging/src/dimse/command.rs");
const HL7_QUERIES: &str = include_str!("../../../../hl7/src/message/query.rs");
/// Variants of the DIMSE `Operation` that are not services of the node.
const NO_SERVICES: [&str; 4] = ["EventReport", "Cancel", "Answer", "Other"];

pub(super) struct Inventory {
    /// The declared content categories of each HTTP path. The console declares none.
    routes: BTreeMap<String, BTreeSet<Content>>,
    /// Console pages, RPC methods, DIMSE services, HL7 messages and SQL tables.
    items: BTreeSet<String>,
}

impl Inventory {
    pub(super) fn read() -> Self {
        let mut routes: BTreeMap<String, BTreeSet<Content>> = BTreeMap::new();
        let tables = [
            node_http::server::route_table(),
            node_imaging::web::route_table(),
            node_lake::sql::web::route_table(),
        ];
        for (path, content) in tables.into_iter().flatten() {
            routes.entry(path).or_default().insert(content);
        }
        routes.extend(node_console::route_table().iter().map(|path| ((*path).into(), [].into())));
        let items = [console_pages(), rpc_methods(), dimse_services(), hl7_queries(), sql_tables()];
        Self { routes, items: items.into_iter().flatten().collect() }
    }

    /// Returns the category of content that responses to an entry may contain.
    pub(super) fn content(&self, entry: &Entry) -> Content {
        let declared = route_of(entry).and_then(|route| self.routes.get(route));
        // If a path has two content categories, the first applies to GET and the last to the
        // writing methods.
        let declared = declared.and_then(|all| match entry.method() {
            "GET" => all.first(),
            _ => all.last(),
        });
        declared.copied().unwrap_or(match (entry.control, entry.spare) {
            (Control::Marker(_) | Control::Success(_), _) => Content::PatientData,
            (_, Some(_)) => Content::Outcome,
            (Control::None | Control::Impossible(_), None) => Content::Operational,
        })
    }

    /// Lists items without an entry, and entries that are obsolete or incomplete.
    pub(super) fn compare(&self, entries: &[Entry]) -> Vec<String> {
        let (mut covered, mut violations) = (BTreeSet::new(), Vec::new());
        for entry in entries {
            let name = &entry.name;
            covered.extend(covered_by(entry));
            if self.content(entry) == Content::PatientData && entry.control == Control::None {
                violations.push(format!("{name}: patient data need a positive control"));
            }
            if route_of(entry).is_some_and(|route| Some(route) != self.route_for(&entry.target)) {
                violations.push(format!("{name}: {} reaches another route", entry.target));
            }
        }
        let existing = self.routes.keys().chain(&self.items).cloned().collect::<BTreeSet<_>>();
        violations.extend(existing.difference(&covered).map(|name| format!("{name}: no entry")));
        let obsolete = covered.difference(&existing);
        violations.extend(obsolete.map(|name| format!("{name}: has an entry but does not exist")));
        violations
    }

    /// Lists the methods that a route accepts although they have no entry.
    pub(super) fn probe_methods(&self, entries: &[Entry], client: &mut Client) -> Vec<String> {
        let names: BTreeSet<&String> = entries.iter().map(|entry| &entry.name).collect();
        let mut violations = Vec::new();
        for (route, method) in self.routes.keys().flat_map(|route| METHODS.map(|m| (route, m))) {
            let name = format!("{method} {route}");
            if !names.contains(&name) {
                let target = route.replace(['{', '}', '*'], "");
                let status = client.send(method, &target, "", b"").status;
                if status != 405 {
                    violations.push(format!("{name}: no entry, and status {status} is not 405"));
                }
            }
        }
        violations
    }

    /// The route that serves a URL: a literal segment takes precedence over a parameter.
    fn route_for(&self, target: &str) -> Option<&str> {
        let path = target.split('?').next().unwrap();
        let segments: Vec<&str> = path.split('/').collect();
        let matching = self.routes.keys().filter(|route| {
            let parts: Vec<&str> = route.split('/').collect();
            let is_tail = route.contains("{*") && parts.len() < segments.len();
            let matches = |(part, segment): (&&str, &&str)| {
                part == segment || part.starts_with('{') && !segment.is_empty()
            };
            (is_tail || parts.len() == segments.len()) && parts.iter().zip(&segments).all(matches)
        });
        let literals = |route: &&String| -> Vec<bool> {
            route.split('/').map(|part| !part.starts_with('{')).collect()
        };
        matching.max_by_key(literals).map(String::as_str)
    }
}

fn route_of(entry: &Entry) -> Option<&str> {
    entry.name.split_once(' ').map(|(_, route)| route).filter(|route| route.starts_with('/'))
}

/// The names in the inventory that an entry covers.
fn covered_by(entry: &Entry) -> Vec<String> {
    let mut names = vec![route_of(entry).unwrap_or(&entry.name).to_owned()];
    let parts = rpc::PARTS.iter().filter(|(whole, _)| *whole == entry.name);
    names.extend(parts.map(|(_, part)| (*part).to_owned()));
    if entry.interface == Interface::Console
        && (entry.name.ends_with("{*page}") || entry.name == "GET /console/")
    {
        let page = entry.target.split('?').next().unwrap().strip_prefix("/console/").unwrap();
        let (first, rest) = page.split_once('/').map_or((page, ""), |(first, _)| (first, "/*"));
        names.push(format!("page {first}{rest}"));
    }
    names
}

/// The text after the first `start`, up to the next `end`.
fn between<'a>(source: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = source.split_once(start).unwrap_or_else(|| panic!("{start} is gone"));
    rest.split_once(end).unwrap().0
}

fn quoted(source: &str) -> impl Iterator<Item = &str> {
    source.split('"').skip(1).step_by(2)
}

fn console_pages() -> Vec<String> {
    let arms = between(CONSOLE_PAGES, "match (first, rest) {", "_ =>").lines();
    let patterns = arms.filter_map(|line| Some(line.split_once("=>")?.0));
    let pages = patterns.flat_map(|pattern| pattern.split('|')).map(|pattern| {
        match quoted(pattern).collect::<Vec<_>>()[..] {
            [first, ""] => format!("page {first}"),
            [first] => format!("page {first}/*"),
            _ => format!("page {}", pattern.trim()),
        }
    });
    pages.collect()
}

fn rpc_methods() -> Vec<String> {
    let (mut methods, mut interface) = (Vec::new(), None);
    for line in RPC_SCHEMA.lines() {
        let words: Vec<&str> = line.split('#').next().unwrap().split_whitespace().collect();
        match (&words[..], interface) {
            (["interface", name, ..], _) => interface = Some(*name),
            (["}"], _) => interface = None,
            ([method, ordinal, ..], Some(name)) if ordinal.starts_with('@') => {
                methods.push(format!("RPC {name}.{method}"));
            }
            _ => {}
        }
    }
    methods
}

/// Lists each DIMSE operation, or each of its SOP classes if the dispatch distinguishes them.
fn dimse_services() -> Vec<String> {
    let word = |text: &'static str| text.split(|c: char| !c.is_alphanumeric() && c != '_').next();
    let variants = between(DIMSE_COMMANDS, "enum Operation {", "}").lines();
    let variants = variants.filter_map(|line| word(line.trim()));
    let dispatch = between(DIMSE_DISPATCH, "match message.command.operation() {", "\n    }\n");
    let mut services = Vec::new();
    for operation in variants.filter(|name| !name.is_empty() && !NO_SERVICES.contains(name)) {
        let arms = dispatch.split("Operation::").filter(|arm| word(arm) == Some(operation));
        let classes = arms.flat_map(|arm| arm.split("uids::").skip(1).filter_map(word));
        let count = services.len();
        services.extend(classes.map(|class| format!("DIMSE {operation} {class}")));
        if services.len() == count {
            services.push(format!("DIMSE {operation}"));
        }
    }
    services
}

/// Lists the HL7 query types, with one item per `QBP` trigger, plus `ADT` and `ORU` to represent
/// writes.
fn hl7_queries() -> Vec<String> {
    let types = quoted(between(HL7_QUERIES, "const QUERIES", "];")).filter(|name| *name != "QBP");
    let triggers = quoted(between(HL7_QUERIES, "let known = [", "];")).step_by(2);
    let triggers = triggers.map(|trigger| format!("HL7 QBP^{trigger}"));
    types.chain(["ADT", "ORU"]).map(|name| format!("HL7 {name}")).chain(triggers).collect()
}

fn sql_tables() -> Vec<String> {
    let views = node_lake::views::all(None).into_iter().map(|view| view.shape);
    let shapes = node_lake::tables::all().into_iter().chain(views).chain(node_lake::omop::shapes());
    let shapes = shapes.chain([node_lake::tables::lake_snapshot()]);
    let names = shapes.map(|shape| shape.name).chain(["measure".into(), "registry".into()]);
    names.map(|name| format!("SQL {name}")).collect()
}
