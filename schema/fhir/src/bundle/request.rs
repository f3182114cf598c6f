//! Parses the request of a Bundle entry (method, target and conditions) and checks it against the
//! entry's resource.

use std::fmt;

use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::{BundleEntry, BundleKind, if_match_version, local_tail};
use crate::error::FhirError;
use crate::primitive::is_id;
use crate::resource::Resource;
use crate::tables::resource_type;

/// The request method of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    /// Deletes a resource.
    Delete,
    /// Creates a resource.
    Post,
    /// Creates or replaces a resource with a given id.
    Put,
    /// Changes part of a resource.
    Patch,
    /// Reads or searches.
    Get,
}

impl Method {
    /// Whether the method changes a resource.
    #[must_use]
    pub const fn changes(self) -> bool {
        match self {
            Self::Delete | Self::Post | Self::Put | Self::Patch => true,
            Self::Get => false,
        }
    }

    pub(super) const fn rank(self) -> u8 {
        match self {
            Self::Delete => 0,
            Self::Post => 1,
            Self::Put | Self::Patch => 2,
            Self::Get => 3,
        }
    }

    fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "DELETE" => Self::Delete,
            "POST" => Self::Post,
            "PUT" => Self::Put,
            "PATCH" => Self::Patch,
            "GET" | "HEAD" => Self::Get,
            _ => return None,
        })
    }
}

/// The target in `request.url`. `Debug` prints only the variant and the resource type (PHI-1).
#[derive(Clone, PartialEq, Eq)]
pub enum Target {
    /// `Type`.
    Type(&'static str),
    /// `Type/id`.
    Instance {
        /// The FHIR type.
        resource_type: &'static str,
        /// The logical id.
        id: String,
    },
    /// `Type?query`: a search, or a conditional change.
    Conditional {
        /// The FHIR type.
        resource_type: &'static str,
        /// The query after `?`, still percent-encoded.
        query: String,
    },
    /// Any other GET target, such as `metadata` or `Patient/1/_history`.
    Other(String),
}

impl Target {
    /// Returns the resource type, if the URL has one.
    #[must_use]
    pub const fn resource_type(&self) -> Option<&'static str> {
        match self {
            Self::Type(name) => Some(name),
            Self::Instance { resource_type, .. } | Self::Conditional { resource_type, .. } => {
                Some(resource_type)
            }
            Self::Other(_) => None,
        }
    }

    pub(super) const fn needs_id(&self, method: Method) -> bool {
        match self {
            Self::Type(_) | Self::Conditional { .. } => method.changes(),
            Self::Instance { .. } | Self::Other(_) => false,
        }
    }

    fn from_url(url: &str) -> Self {
        let (path, query) = match url.split_once('?') {
            Some((path, query)) => (path, Some(query)),
            None => (url, None),
        };
        let mut parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
        if path.contains("://") {
            let start = parts.iter().position(|part| resource_type(part).is_some());
            parts.drain(..start.unwrap_or(parts.len()));
        }
        let known = parts.first().and_then(|name| resource_type(name));
        match (known, parts.as_slice(), query) {
            (Some(resource_type), [_], Some(query)) => {
                Self::Conditional { resource_type, query: query.to_owned() }
            }
            (Some(name), [_], None) => Self::Type(name),
            (Some(resource_type), [_, id], None) if is_id(id) => {
                Self::Instance { resource_type, id: (*id).to_owned() }
            }
            _ => Self::Other(url.to_owned()),
        }
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let form = match self {
            Self::Type(_) => "Type",
            Self::Instance { .. } => "Instance",
            Self::Conditional { .. } => "Conditional",
            Self::Other(_) => "Other",
        };
        write!(formatter, "{form}({})", self.resource_type().unwrap_or("?"))
    }
}

pub(super) fn entry(
    kind: BundleKind,
    index: usize,
    value: &Value,
    resource: Option<Resource>,
) -> Result<BundleEntry, FhirError> {
    let place = format!("Bundle.entry[{index}]");
    let refuse = |reason: &str| FhirError::new(ErrorCode::FhirBundle, &place, reason);
    let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
    let full_url = text("/fullUrl");
    let request = value.get("request");
    let (method, target) = match (kind, request, &resource) {
        (BundleKind::Collection, None, Some(resource)) => implied_request(resource),
        (BundleKind::Collection, _, _) => {
            return Err(refuse("an entry of a collection must have a resource and no request"));
        }
        (BundleKind::Transaction | BundleKind::Batch, None, _) => {
            return Err(refuse("bdl-3: request is missing"));
        }
        (BundleKind::Transaction | BundleKind::Batch, Some(_), _) => {
            let method = text("/request/method").unwrap_or_default();
            let method =
                Method::from_name(&method).ok_or_else(|| refuse("method is not supported"))?;
            (method, Target::from_url(&text("/request/url").unwrap_or_default()))
        }
    };
    let if_match = match text("/request/ifMatch") {
        Some(tag) => Some(if_match_version(&tag, &format!("{place}.request.ifMatch"))?),
        None => None,
    };
    let id = match &target {
        Target::Instance { id, .. } => Some(id.clone()),
        Target::Type(_) | Target::Conditional { .. } | Target::Other(_) => None,
    };
    let if_none_exist = text("/request/ifNoneExist");
    let known = [text("/request/ifNoneMatch"), text("/request/ifModifiedSince")];
    let entry = BundleEntry {
        index,
        full_url,
        method,
        target,
        if_none_exist,
        if_match,
        known,
        resource,
        id,
    };
    // A collection is not checked: it contains copies of resources, so its URLs may belong to other
    // servers.
    if kind != BundleKind::Collection {
        check_consistency(&entry, &place)?;
    }
    Ok(entry)
}

fn implied_request(resource: &Resource) -> (Method, Target) {
    let resource_type = resource.resource_type();
    match resource.id() {
        Some(id) => (Method::Put, Target::Instance { resource_type, id: id.to_owned() }),
        None => (Method::Post, Target::Type(resource_type)),
    }
}

/// Checks that the method, URL, fullUrl and resource are consistent.
fn check_consistency(entry: &BundleEntry, place: &str) -> Result<(), FhirError> {
    let refuse = |reason: &str| Err(FhirError::new(ErrorCode::FhirBundle, place, reason));
    let unsupported = |reason: &str| {
        Err(FhirError::new(ErrorCode::FhirInteraction, &format!("{place}.request.url"), reason))
    };
    match (entry.method, &entry.target) {
        (Method::Get, _)
        | (Method::Post, Target::Type(_))
        | (Method::Delete | Method::Patch, Target::Instance { .. } | Target::Conditional { .. })
        | (Method::Put, Target::Instance { .. } | Target::Conditional { .. }) => {}
        (Method::Post, _) => return unsupported("POST needs the URL of a resource type"),
        (Method::Put | Method::Patch | Method::Delete, _) => {
            return unsupported("PUT, PATCH and DELETE need the URL of a resource");
        }
    }
    let wants_body = matches!(entry.method, Method::Post | Method::Put | Method::Patch);
    if wants_body != entry.resource.is_some() {
        return refuse("POST, PUT and PATCH need a resource; GET and DELETE must have none");
    }
    let Some(resource) = entry.resource.as_ref().filter(|_| entry.method != Method::Patch) else {
        return Ok(());
    };
    if entry.target.resource_type() != Some(resource.resource_type()) {
        return refuse("resourceType does not match request.url");
    }
    // A body without an id takes the id from the URL, as on other servers.
    let other_id = resource.id().is_some_and(|id| entry.id.as_deref().is_some_and(|url| url != id));
    if entry.method == Method::Put && other_id {
        return refuse("the id of the resource does not match request.url");
    }
    // Bundle rule: fullUrl must not contradict the resource's id. `urn:` URLs imply no id.
    let tail = entry.full_url.as_deref().and_then(local_tail);
    if let (Some(tail), Some(id)) = (tail, resource.id())
        && tail != format!("{}/{id}", resource.resource_type())
    {
        return refuse("fullUrl disagrees with the type or id of the resource");
    }
    Ok(())
}
