//! Converts the practitioners, organisations, locations and devices that participate in a document.

use schema_conversion::DraftName;
use serde_json::{Value, json};

use crate::document::{Document, reference, short_digest};
use crate::source::{id_name, id_parts, prune_empty};
use crate::xml::Element;

/// The elements that contain the person in a role.
const PERSONS: [&str; 6] = [
    "assignedPerson",
    "associatedPerson",
    "informationRecipient",
    "relatedPerson",
    "guardianPerson",
    "playingEntity",
];
/// The elements that contain the organisation that a role represents.
const ORGANIZATIONS: [&str; 5] = [
    "representedOrganization",
    "representedCustodianOrganization",
    "receivedOrganization",
    "scopingOrganization",
    "guardianOrganization",
];
/// The code systems of specialties, as opposed to roles in this document.
const SPECIALTY_SYSTEMS: [&str; 2] = ["2.16.840.1.113883.6.101", "2.16.840.1.113883.5.53"];

/// References to the actors in a role. Each is null if the document does not specify it.
#[derive(Clone)]
pub(crate) struct Party {
    /// A practitioner, or the patient.
    pub(crate) person: Value,
    pub(crate) organization: Value,
    pub(crate) device: Value,
}

impl Party {
    /// Returns the first available of the person, the organisation and the device.
    pub(crate) fn any_actor(self) -> Value {
        let all = [self.person, self.organization, self.device];
        all.into_iter().find(|one| !one.is_null()).unwrap_or_default()
    }

    /// Returns the person, falling back to the organisation.
    pub(crate) fn person_or_organization(self) -> Value {
        if self.person.is_null() { self.organization } else { self.person }
    }
}

impl<'a> Document<'a> {
    /// Adds the actors of the role inside an `author`, `performer`, `participant` or similar
    /// element.
    pub(crate) fn party(&mut self, participation: &'a Element) -> Party {
        const ROLES: [&str; 6] = [
            "assignedAuthor",
            "assignedEntity",
            "associatedEntity",
            "participantRole",
            "intendedRecipient",
            "assignedCustodian",
        ];
        let role = participation.elements().find(|child| ROLES.contains(&&*child.name));
        let Some(role) = role else {
            return Party { person: Value::Null, organization: Value::Null, device: Value::Null };
        };
        let organization = role.elements().find(|child| ORGANIZATIONS.contains(&&*child.name));
        let organization = organization.map(|one| self.organization(one)).unwrap_or_default();
        let device =
            role.child("assignedAuthoringDevice").map(|device| self.software(role, device));
        let person = self.person_of(role);
        if !person.is_null() && self.person != person {
            self.add_practitioner_role(role, &person, &organization);
        }
        Party { person, organization, device: device.unwrap_or_default() }
    }

    fn person_of(&mut self, role: &'a Element) -> Value {
        if role.children("id").filter_map(id_name).any(|id| self.person_ids.contains(&id)) {
            return self.person.clone();
        }
        let person = role.elements().find(|child| PERSONS.contains(&&*child.name));
        let names = person.map(|person| self.source.names(person)).unwrap_or_default();
        // An identifier without an extension usually identifies an organisation.
        let ids = role.children("id").filter(|id| id.attribute("extension").is_some());
        let ids: Vec<&Element> = ids.filter(|id| id_parts(id).is_some()).collect();
        let world = ids.first().and_then(|id| id_name(id)).map(DraftName::World);
        if names.is_empty() {
            // Without a name, refer to the practitioner only if one with this identifier was
            // already added.
            let built = world.filter(|name| self.find_resource("Practitioner", name).is_some());
            return built.map(|name| staff(&name, "")).unwrap_or_default();
        }
        let display = display(&names);
        let identifiers: Vec<Value> =
            ids.into_iter().filter_map(crate::source::identifier).collect();
        let mut resource = prune_empty(json!({
            "resourceType": "Practitioner",
            "identifier": identifiers,
            "name": names,
            "telecom": self.source.telecoms(role),
            "address": self.source.addresses(role),
        }));
        let is_other = |name: &DraftName| {
            let built = self.find_resource("Practitioner", name);
            built.is_some_and(|built| {
                name_match_key(&built["name"]) != name_match_key(&resource["name"])
            })
        };
        let name = world.filter(|name| !is_other(name));
        if name.is_none()
            && let Some(members) = resource.as_object_mut()
        {
            // Drop an identifier that already belongs to a different practitioner.
            members.remove("identifier");
        }
        let name = name.unwrap_or_else(|| by_content(&resource));
        self.add_shared(name, role, resource, &display)
    }

    /// Adds a `PractitionerRole` that links a person to a role and an organisation.
    fn add_practitioner_role(&mut self, role: &'a Element, person: &Value, organization: &Value) {
        let codes = self.source.concept(role.child("code"));
        if codes.is_null() && organization.is_null() {
            return;
        }
        let system = role.child("code").and_then(|code| code.attribute("codeSystem"));
        let is_trade = system.is_some_and(|system| SPECIALTY_SYSTEMS.contains(&system));
        let codes: Vec<Value> = (!codes.is_null()).then_some(codes).into_iter().collect();
        let resource = prune_empty(json!({
            "resourceType": "PractitionerRole",
            "practitioner": person,
            "organization": organization,
            (if is_trade { "specialty" } else { "code" }): codes,
        }));
        self.add_shared(by_content(&resource), role, resource, "");
    }

    /// Adds an organisation. Returns null if it has neither a name nor an identifier.
    pub(crate) fn organization(&mut self, element: &'a Element) -> Value {
        let name = self.source.words(element.child("name").or_else(|| element.child("desc")));
        let identifiers = self.source.identifiers(element);
        if name.is_none() && identifiers.is_empty() {
            return Value::Null;
        }
        let world = element.children("id").find_map(id_name).map(DraftName::World);
        let display = name.clone().unwrap_or_default();
        let whole = element.at("asOrganizationPartOf/wholeOrganization");
        let whole = whole.map(|whole| self.organization(whole)).unwrap_or_default();
        let kind = self.source.concept(element.child("standardIndustryClassCode"));
        let resource = prune_empty(json!({
            "resourceType": "Organization",
            "identifier": identifiers,
            "type": [kind],
            "name": name,
            "telecom": self.source.telecoms(element),
            "address": self.source.addresses(element),
            "partOf": whole,
        }));
        let name = world.unwrap_or_else(|| by_content(&resource));
        self.add_shared(name, element, resource, &display)
    }

    /// Adds the authoring software as a `Device`.
    fn software(&mut self, role: &'a Element, device: &'a Element) -> Value {
        let model = self.source.words(device.child("manufacturerModelName"));
        let software = self.source.words(device.child("softwareName"));
        let display = software.clone().or_else(|| model.clone()).unwrap_or_default();
        let name = software.map(|name| json!({ "name": name, "type": "manufacturer-name" }));
        let resource = prune_empty(json!({
            "resourceType": "Device",
            "identifier": self.source.identifiers(role),
            "deviceName": [name],
            "modelNumber": model,
            "type": self.source.concept(device.child("code")),
        }));
        self.add_shared(by_content(&resource), role, resource, &display)
    }

    /// Adds a `Location` from a `participantRole`, or from a `healthCareFacility` with its
    /// `location`.
    pub(crate) fn add_location(&mut self, role: &'a Element) -> Value {
        let place = role.child("location").or_else(|| role.child("playingEntity"));
        let name = self.source.words(place.and_then(|place| place.child("name")));
        let mut addresses = self.source.addresses(role);
        addresses.extend(place.map(|place| self.source.addresses(place)).unwrap_or_default());
        let owner = role.child("serviceProviderOrganization");
        let owner = owner.map(|owner| self.organization(owner)).unwrap_or_default();
        let display = name.clone().or_else(|| owner["display"].as_str().map(str::to_owned));
        let resource = prune_empty(json!({
            "resourceType": "Location",
            "identifier": self.source.identifiers(role),
            "name": display,
            "type": [self.source.concept(role.child("code"))],
            "telecom": self.source.telecoms(role),
            "address": addresses.into_iter().next(),
            "managingOrganization": owner,
        }));
        if resource.as_object().is_none_or(|members| members.len() < 2) {
            return Value::Null;
        }
        let world = role.children("id").find_map(id_name).map(DraftName::World);
        let name = world.unwrap_or_else(|| by_content(&resource));
        self.add_shared(name, role, resource, display.as_deref().unwrap_or_default())
    }

    /// Adds a resource that is not specific to the patient, such as an organisation. If the
    /// document describes it several times, the first description is kept.
    pub(crate) fn add_shared(
        &mut self,
        name: DraftName,
        of: &Element,
        resource: Value,
        display: &str,
    ) -> Value {
        let kind = resource["resourceType"].as_str().unwrap_or_default().to_owned();
        if self.find_resource(&kind, &name).is_none() {
            self.insert(kind.clone(), name.clone(), of, resource);
        }
        reference(&schema_conversion::link(&kind, &name), display)
    }

    /// Adds a `RelatedPerson` for a relative or other personal contact of the patient.
    pub(crate) fn relative(&mut self, role: &'a Element) -> Value {
        let person = role.elements().find(|child| PERSONS.contains(&&*child.name));
        let names = person.map(|person| self.source.names(person)).unwrap_or_default();
        if names.is_empty() {
            return Value::Null;
        }
        let display = display(&names);
        let relation = self.source.concept(role.child("code"));
        let class = role.attribute("classCode").filter(|_| relation.is_null());
        let class = class.map(|class| json!({ "coding": [code_of_role(class)] }));
        let resource = json!({
            "resourceType": "RelatedPerson",
            "identifier": self.source.identifiers(role),
            "patient": self.person,
            "relationship": [relation, class],
            "name": names,
            "telecom": self.source.telecoms(role),
            "address": self.source.addresses(role),
        });
        let mut reference = self.add(role, resource);
        reference["display"] = json!(display);
        reference
    }

    /// Returns the recorder and the recorded time: the latest author who is a person, and the
    /// earliest author time.
    pub(crate) fn recorder_and_time(
        &mut self,
        elements: [Option<&'a Element>; 2],
    ) -> (Value, Option<String>) {
        let authors = elements.into_iter().flatten().map(|element| element.children("author"));
        let mut authors = authors.map(Iterator::collect::<Vec<_>>);
        let authors = authors.find(|authors| !authors.is_empty()).unwrap_or_default();
        let (mut recorder, mut latest, mut earliest) = (Value::Null, None, None);
        for author in authors {
            let person = self.party(author).person;
            let time = self.source.time(author.child("time"));
            if !person.is_null() && (recorder.is_null() || time > latest) {
                recorder = person;
                latest.clone_from(&time);
            }
            if earliest.is_none() || time.is_some() && time < earliest {
                earliest = time;
            }
        }
        (recorder, earliest)
    }
}

fn code_of_role(class: &str) -> Value {
    schema_conversion::coding("http://terminology.hl7.org/CodeSystem/v3-RoleClass", class, "")
}

fn staff(name: &DraftName, display: &str) -> Value {
    reference(&schema_conversion::link("Practitioner", name), display)
}

/// Derives a `DraftName` from the content, so that identical content from one sender maps to the
/// same resource.
pub(crate) fn by_content(resource: &Value) -> DraftName {
    DraftName::Sender(short_digest(resource.to_string().as_bytes()))
}

/// Returns the family name and first initial. Titles and middle names are ignored because they
/// vary.
fn name_match_key(names: &Value) -> Option<(String, Option<char>)> {
    let first = names.get(0)?;
    let name = first["family"].as_str().or_else(|| first["text"].as_str())?;
    let given = first["given"][0].as_str().and_then(|given| given.to_lowercase().chars().next());
    Some((name.to_lowercase(), given))
}

/// Formats a name for display.
pub(crate) fn display(names: &[Value]) -> String {
    let Some(name) = names.first() else { return String::new() };
    if let Some(text) = name["text"].as_str() {
        return text.to_owned();
    }
    let list = |member: &str| {
        let parts = name[member].as_array().into_iter().flatten().filter_map(Value::as_str);
        parts.map(str::to_owned).collect::<Vec<_>>()
    };
    let family = name["family"].as_str().map(str::to_owned);
    let parts = [list("prefix"), list("given"), family.into_iter().collect(), list("suffix")];
    parts.concat().join(" ")
}
