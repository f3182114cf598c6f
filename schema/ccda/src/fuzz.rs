//! The entry point shared by the fuzz target and the smoke test. It checks invariants on arbitrary
//! bytes.

use std::collections::BTreeSet;

use schema_conversion::{ConversionContext, PART_RESOURCES_MAX, parse_draft_link};
use schema_types::time::Timestamp;
use serde_json::Value;

/// Converts `bytes` as a document and checks the invariants.
///
/// # Panics
/// Panics if an invariant is violated, which is a bug in this crate.
pub fn fuzz_entry(bytes: &[u8]) {
    let reading = ConversionContext {
        source: "fuzz",
        received_at: Timestamp::from_unix_seconds(1_795_392_000),
        east_seconds: &|_| 3_600,
    };
    let Ok(parts) = crate::read(bytes, &reading) else { return };
    for part in parts {
        assert!(part.drafts.len() <= PART_RESOURCES_MAX, "too many resources for one transaction");
        let names: BTreeSet<_> =
            part.drafts.iter().map(|draft| (draft.resource_type(), &draft.name)).collect();
        assert_eq!(names.len(), part.drafts.len(), "two resources have the same name");
        for draft in &part.drafts {
            let mut references = Vec::new();
            gather(draft.resource.expose(), &mut references);
            for reference in references {
                let target = parse_draft_link(reference).map(|(kind, name)| {
                    names.iter().any(|(known, one)| *known == kind && **one == name)
                });
                assert_ne!(target, Some(false), "a reference has no target");
            }
        }
    }
}

fn gather<'a>(value: &'a Value, references: &mut Vec<&'a str>) {
    match value {
        Value::Object(members) => {
            references.extend(members.get("reference").and_then(Value::as_str));
            members.values().for_each(|member| gather(member, references));
        }
        Value::Array(items) => items.iter().for_each(|item| gather(item, references)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
