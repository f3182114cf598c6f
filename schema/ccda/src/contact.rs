//! Converts person names, addresses and telecom details.

use serde_json::{Value, json};

use crate::source::{Source, prune_empty};
use crate::xml::Element;

/// Returns the text of a name or address part, unless it is empty.
fn part(element: &Element) -> Option<String> {
    Some(element.words()).filter(|words| !words.is_empty())
}

fn parts(element: &Element, name: &'static str) -> Vec<String> {
    element.children(name).filter_map(part).collect()
}

fn is_marked(element: &Element, qualifier: &str) -> bool {
    let marks = element.attribute("qualifier").unwrap_or_default();
    marks.split_whitespace().any(|mark| mark == qualifier)
}

impl Source<'_> {
    /// Converts names to `HumanName`s. A given name with the qualifier `CL` (call me) becomes a
    /// separate nickname.
    pub(crate) fn names(&self, element: &Element) -> Vec<Value> {
        let mut all = Vec::new();
        for name in element.children("name") {
            all.extend(self.name(name));
            let calls = name.children("given").filter(|given| is_marked(given, "CL"));
            for call in calls.filter_map(part) {
                all.push(json!({ "use": "nickname", "given": [call] }));
            }
        }
        all
    }

    fn name(&self, name: &Element) -> Option<Value> {
        let given = name.children("given").filter(|given| !is_marked(given, "CL"));
        let given: Vec<String> = given.filter_map(part).collect();
        let families: Vec<&Element> = name.children("family").collect();
        let family = parts(name, "family").join(" ");
        if given.is_empty() && family.is_empty() {
            return part(name).map(|text| json!({ "text": text }));
        }
        let is_maiden = !families.is_empty() && families.iter().all(|part| is_marked(part, "BR"));
        let is_used = |code| {
            let uses = name.attribute("use").unwrap_or_default();
            uses.split_whitespace().any(|one| one == code)
        };
        let used = match () {
            () if is_maiden => "maiden",
            () if is_used("C") => "official",
            () if is_used("L") => "usual",
            () if is_used("A") || is_used("P") => "nickname",
            () => "",
        };
        Some(prune_empty(json!({
            "use": used,
            "family": family,
            "given": given,
            "prefix": parts(name, "prefix"),
            "suffix": parts(name, "suffix"),
            "period": self.period(name.child("validTime")),
        })))
    }

    /// Converts addresses to `Address`es.
    pub(crate) fn addresses(&self, element: &Element) -> Vec<Value> {
        let all = element.children("addr").map(|address| self.address(address));
        all.filter(|address| !address.is_null()).collect()
    }

    /// Converts one address to an `Address`. Returns null if it is empty.
    pub(crate) fn address(&self, address: &Element) -> Value {
        let mut lines = parts(address, "streetAddressLine");
        let street = ["houseNumber", "direction", "streetName", "streetNameType"];
        let street: Vec<String> =
            street.into_iter().flat_map(|name| parts(address, name)).collect();
        lines.extend((!street.is_empty()).then(|| street.join(" ")));
        lines.extend(
            ["additionalLocator", "unitID", "postBox"]
                .into_iter()
                .flat_map(|name| parts(address, name)),
        );
        let one = |name| address.child(name).and_then(part);
        let mut converted = prune_empty(json!({
            "line": lines,
            "city": one("city"),
            "district": one("county"),
            "state": one("state"),
            "postalCode": one("postalCode"),
            "country": one("country"),
        }));
        if converted.is_null() {
            let Some(text) = part(address) else { return Value::Null };
            converted = json!({ "text": text });
        }
        for code in address.attribute("use").unwrap_or_default().split_whitespace() {
            match code {
                "H" | "HP" | "HV" => converted["use"] = json!("home"),
                "WP" | "DIR" | "PUB" => converted["use"] = json!("work"),
                "TMP" => converted["use"] = json!("temp"),
                "BAD" => converted["use"] = json!("old"),
                "PST" => converted["type"] = json!("postal"),
                "PHYS" => converted["type"] = json!("physical"),
                _ => {}
            }
        }
        converted["period"] = self.period(address.child("useablePeriod"));
        prune_empty(converted)
    }

    /// Converts telecom elements to `ContactPoint`s.
    pub(crate) fn telecoms(&self, element: &Element) -> Vec<Value> {
        element.children("telecom").filter_map(telecom).collect()
    }
}

fn telecom(element: &Element) -> Option<Value> {
    let value = element.attribute("value")?;
    let (scheme, rest) = value.split_once(':').unwrap_or(("", value));
    let (system, value) = match scheme.trim().to_ascii_lowercase().as_str() {
        "tel" => ("phone", rest),
        "fax" | "x-text-fax" => ("fax", rest),
        "mailto" => ("email", rest),
        "sms" => ("sms", rest),
        "http" | "https" | "ftp" => ("url", value),
        "" if value.contains('@') => ("email", value),
        "" if value.bytes().filter(u8::is_ascii_digit).count() > 4 => ("phone", value),
        _ => ("other", value),
    };
    let value = value.trim().trim_start_matches("//");
    if value.is_empty() {
        return None;
    }
    let mut used = "";
    for code in element.attribute("use").unwrap_or_default().split_whitespace() {
        used = match code {
            "H" | "HP" | "HV" if used.is_empty() => "home",
            "WP" | "DIR" | "PUB" | "AS" if used.is_empty() => "work",
            "TMP" => "temp",
            "BAD" => "old",
            "MC" | "PG" => "mobile",
            _ => used,
        };
    }
    Some(prune_empty(json!({ "system": system, "value": value, "use": used })))
}
