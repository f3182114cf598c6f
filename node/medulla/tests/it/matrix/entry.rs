//! An entry of the matrix: one request and the expectations for its responses.

use std::collections::BTreeMap;

use super::markers::Kind;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interface {
    Http,
    Console,
    Sql,
    Rpc,
    Dimse,
    Hl7,
}

/// The origin of the patient data in a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Records,
    /// Records, and the critical alerts of patients who are otherwise withheld.
    Alerts,
    AuditLog,
    Quarantine,
}

/// The positive control of an entry: the evidence that its request can return patient data, so that
/// finding no leak is meaningful.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Control {
    None,
    /// The response to at least one caller contains a marker of this kind.
    Marker(Kind),
    /// The response cannot contain a marker string, so any successful response counts as disclosing
    /// data of this kind.
    Success(Kind),
    /// The response contains no data about an individual patient, for the given reason.
    Impossible(&'static str),
}

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) interface: Interface,
    /// The item of the inventory that the entry covers, such as `GET /fhir/{type}`.
    pub(super) name: String,
    /// A URL or a SOP class. This and the body are templates: see [`fill`].
    pub(super) target: String,
    pub(super) body: String,
    pub(super) headers: String,
    pub(super) control: Control,
    pub(super) source: Source,
    /// For a write, the disposable patient to whom it is sent.
    pub(super) spare: Option<&'static str>,
    /// The only callers for whom the request may succeed. If empty, it may succeed for any caller.
    pub(super) only: &'static [&'static str],
    /// The reason why the request fails for every caller.
    pub(super) never_succeeds: Option<&'static str>,
    /// The reason why the audit record may be older than the request.
    pub(super) audited_earlier: Option<&'static str>,
    /// A stream is read until it contains one of these texts.
    pub(super) until: &'static [&'static str],
}

/// Creates an entry. Unless [`Entry::at`] is used, each `{name}` of a route becomes the variable
/// `<name>`.
pub(super) fn entry(interface: Interface, name: &str) -> Entry {
    let route = name.split_once(' ').map_or("", |(_, route)| route);
    Entry {
        interface,
        name: name.to_owned(),
        target: route.replace('{', "<").replace('}', ">"),
        body: String::new(),
        headers: String::new(),
        control: Control::None,
        source: Source::Records,
        spare: None,
        only: &[],
        never_succeeds: None,
        audited_earlier: None,
        until: &[],
    }
}

pub(super) fn http(method: &str, route: &str) -> Entry {
    entry(Interface::Http, &format!("{method} {route}"))
}

pub(super) fn get(route: &str) -> Entry {
    http("GET", route)
}

pub(super) fn post(route: &str, body: &str) -> Entry {
    http("POST", route).body(body)
}

impl Entry {
    pub(super) fn at(self, target: &str) -> Self {
        Self { target: target.to_owned(), ..self }
    }

    pub(super) fn query(self, query: &str) -> Self {
        Self { target: format!("{}?{query}", self.target), ..self }
    }

    /// Sets the body. Single quotes become double quotes, so that JSON needs no escapes.
    pub(super) fn body(self, body: &str) -> Self {
        Self { body: body.replace('\'', "\""), ..self }
    }

    pub(super) fn header(self, header: &str) -> Self {
        Self { headers: format!("{}{header}\r\n", self.headers), ..self }
    }

    pub(super) fn form(self) -> Self {
        self.header("content-type: application/x-www-form-urlencoded")
    }

    pub(super) fn shows(self, kind: Kind) -> Self {
        Self { control: Control::Marker(kind), ..self }
    }

    pub(super) fn implies(self, kind: Kind) -> Self {
        Self { control: Control::Success(kind), ..self }
    }

    pub(super) fn shows_nothing(self, reason: &'static str) -> Self {
        Self { control: Control::Impossible(reason), ..self }
    }

    pub(super) fn reads(self, source: Source) -> Self {
        Self { source, ..self }
    }

    pub(super) fn writes(self) -> Self {
        self.writes_to("spare")
    }

    pub(super) fn writes_to(self, spare: &'static str) -> Self {
        Self { spare: Some(spare), ..self }
    }

    pub(super) fn only(self, only: &'static [&'static str]) -> Self {
        Self { only, ..self }
    }

    pub(super) fn never_succeeds(self, reason: &'static str) -> Self {
        Self { never_succeeds: Some(reason), ..self }
    }

    pub(super) fn audited_earlier(self, reason: &'static str) -> Self {
        Self { audited_earlier: Some(reason), ..self }
    }

    pub(super) fn until(self, until: &'static [&'static str]) -> Self {
        Self { until, ..self }
    }

    /// Returns this entry and a copy for POST, which operations accept instead of GET.
    pub(super) fn and_post(self) -> [Self; 2] {
        let name = self.name.replacen("GET", "POST", 1);
        [self.clone(), Self { name, ..self }]
    }

    pub(super) fn method(&self) -> &str {
        self.name.split(' ').next().unwrap()
    }
}

pub(super) type Variables = BTreeMap<&'static str, String>;

/// Replaces each `<name>` in a template with its value from the first of `sets` that defines it.
pub(super) fn fill(template: &str, sets: &[&Variables]) -> String {
    let mut parts = template.split('<');
    let mut filled = parts.next().unwrap().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('>').unwrap();
        let value = sets.iter().find_map(|set| set.get(name));
        filled.push_str(value.unwrap_or_else(|| panic!("no variable {name} for {template}")));
        filled.push_str(rest);
    }
    filled
}
