//! Care sites and locations: organisations, wards and addresses.

use serde_json::Value;

use super::fhir::{items, text};
use super::mapper::{Mapped, MappingInput};
use super::row::OmopRowBuilder;

/// The attributes of a location other than its address.
#[derive(Default)]
pub(super) struct Place<'a> {
    /// The name, for locations that are not home addresses.
    name: Option<&'a str>,
    position: Option<&'a Value>,
}

pub(super) fn organization(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let place = Place { name: text(resource, "name"), position: None };
    let location = address(work, &resource["address"][0], place, out);
    site(work, location, &resource["type"][0], out);
}

/// Maps a FHIR Location, such as a ward, to both a care site and a location.
pub(super) fn location(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let place = Place { name: text(resource, "name"), position: resource.get("position") };
    let location = address(work, &resource["address"], place, out);
    site(work, location, &resource["physicalType"], out);
}

fn site(work: &MappingInput<'_>, location: Option<i64>, kind: &Value, out: &mut Mapped) {
    let resource = work.resource;
    let mut draft = OmopRowBuilder::new("care_site");
    draft.set("care_site_id", work.id());
    draft.set("care_site_name", text(resource, "name")).set("location_id", location);
    draft.set("care_site_source_value", text(resource, "id"));
    let code = text(&kind["coding"][0], "code").or_else(|| text(kind, "text"));
    draft.set("place_of_service_source_value", code).set("place_of_service_concept_id", 0);
    out.add(draft);
}

/// Adds the row for an address and returns its id. Street lines are included only for named
/// locations.
pub(super) fn address(
    work: &MappingInput<'_>,
    address: &Value,
    place: Place<'_>,
    out: &mut Mapped,
) -> Option<i64> {
    let is_place = place.name.is_some();
    let is_location = work.resource["resourceType"] == "Location";
    if !address.is_object() && !is_location {
        return None;
    }
    let id = work.id()?;
    let mut draft = OmopRowBuilder::new("location");
    draft.set("location_id", id).set("location_source_value", place.name);
    if is_place {
        let mut lines = items(&address["line"]).filter_map(Value::as_str);
        draft.set("address_1", lines.next()).set("address_2", lines.next());
    }
    draft.set("city", text(address, "city")).set("county", text(address, "district"));
    // The field holds two letters, as in the United States. Truncating a longer name could denote a
    // different place.
    let state = text(address, "state").filter(|state| state.chars().count() <= 2);
    let zip = text(address, "postalCode").map(|zip| zip.replace(['-', ' '], ""));
    draft.set("state", state).set("zip", zip);
    draft.set("country_source_value", text(address, "country"));
    if let Some(position) = place.position {
        draft.set("latitude", position["latitude"].clone());
        draft.set("longitude", position["longitude"].clone());
    }
    out.add(draft);
    Some(id)
}
